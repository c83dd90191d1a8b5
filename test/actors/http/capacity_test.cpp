// How many connections a server takes, and how keys and hosts share its open calls.

#include <cstddef>
#include <cstdint>
#include <string>

#include <doctest/doctest.h>

#include "actors/durable/call_shares.hpp"
#include "actors/durable/json_request.hpp"
#include "actors/http/server/capacity.hpp"
#include "actors/http/server/handshake_queue.hpp"

namespace http_capacity_test {

using paxtor::actors::call_shares;
using paxtor::http::capacity;
using paxtor::http::max_kept_connections;

namespace {

std::size_t fill_key(call_shares& shares, const call_shares::claim& call) {
  std::size_t count = 0;
  while (shares.take(call) == call_shares::verdict::taken)
    ++count;
  return count;
}

std::size_t fill_host(call_shares& shares, std::uint64_t host) {
  std::size_t count = 0;
  while (shares.take({host, std::to_string(host) + "/" + std::to_string(count)})
         == call_shares::verdict::taken)
    ++count;
  return count;
}

/// Links and guardians may take two fifths.
capacity with_file_limit(std::size_t files) {
  return capacity::for_descriptors(files - files / 5 * 2);
}

} // namespace

TEST_CASE("http capacity: connections leave the links their descriptors") {
  for (std::size_t files = 64; files <= 20'480; ++files) {
    const auto room = with_file_limit(files);
    REQUIRE((room.max_kept() > 0 && room.max_served() < room.max_sockets()));
    REQUIRE(room.max_sockets() + files / 5 * 2 + 30 <= files);
  }
  CHECK(with_file_limit(20'000).max_kept() == max_kept_connections);
  CHECK(with_file_limit(1024).max_kept() == 288);
  CHECK(with_file_limit(1024).max_served() == 360);
}

TEST_CASE("http capacity: half of the spare sockets stand in for idle connections") {
  const auto may_serve = [](std::size_t served, std::size_t idle) {
    auto room = with_file_limit(1024);
    room.update({}, {.served = served, .kept = 288, .idle = idle});
    return room.may_serve_beside_idle();
  };
  CHECK_FALSE(may_serve(360, 0));
  CHECK(may_serve(360, 1));
  CHECK_FALSE(may_serve(361, 1));
  CHECK(may_serve(395, 288));
  CHECK_FALSE(may_serve(396, 288));
}

TEST_CASE("http capacity: idle connections leave a reserve, and busy ones a quarter of it") {
  const auto room_with = [](std::size_t limit, std::size_t sockets, std::size_t free) {
    paxtor::http::descriptor_room room{limit};
    for (std::size_t i = 0; i < sockets; ++i)
      room.on_opened();
    room.on_counted(free);
    return room;
  };
  for (const std::size_t limit : {1024U, 1U << 20U}) {
    CHECK_FALSE(room_with(limit, 9, 64).is_short());
    CHECK(room_with(limit, 9, 63).is_short());
    CHECK(room_with(limit, 8, 17).may_open());
    CHECK_FALSE(room_with(limit, 8, 16).may_open());
  }
  // A program that takes nearly all descriptors itself still has a server.
  CHECK_FALSE(room_with(1024, 8, 0).is_short());
  CHECK(room_with(1024, 7, 0).may_open());
  CHECK_FALSE(room_with(128, 50, 8).is_short());
  // A count stops at `enough`, so only a new one may find a shortage.
  auto room = room_with(1024, 9, room_with(1024, 0, 0).enough());
  CHECK_FALSE(room.needs_count());
  while (!room.needs_count())
    room.on_opened();
  CHECK_FALSE(room.is_short());
}

TEST_CASE("call shares: slow keys leave room for the other keys of their host") {
  call_shares shares{max_kept_connections};
  CHECK(fill_key(shares, {1, "first"}) == 3750);
  CHECK(shares.take({1, "first"}) == call_shares::verdict::key_is_full);
  shares.release({1, "first"});
  CHECK(fill_key(shares, {1, "first"}) == 1);
  CHECK(fill_key(shares, {1, "second"}) == 1875);
  CHECK(fill_host(shares, 1) == 1875);
}

TEST_CASE("call shares: frozen hosts leave room for other hosts") {
  call_shares shares{max_kept_connections};
  CHECK(fill_host(shares, 1) == 7500);
  CHECK(shares.take({1, "new"}) == call_shares::verdict::host_is_full);
  CHECK(fill_host(shares, 2) == 1875);
  CHECK(fill_key(shares, {3, "healthy"}) > 200);
}

TEST_CASE("call shares: large arguments have shares too") {
  constexpr auto largest = paxtor::actors::max_json_bytes;
  call_shares shares{max_kept_connections};
  CHECK(fill_key(shares, {1, "slow", largest}) == 193);
  CHECK(fill_key(shares, {1, "healthy", largest}) == 96);
  // Release 0.7.0 took 64 such calls with any limit of files.
  call_shares few{with_file_limit(1024).max_kept()};
  CHECK(fill_key(few, {1, "busy", largest}) >= 64);
}

TEST_CASE("http, tls: the newest handshake goes first, but later clients delay none") {
  paxtor::http::handshake_queue due;
  for (const auto id : {2U, 3U, 1U})
    due.push(id);
  std::string order;
  for (std::uint64_t later = 4; !due.empty(); ++later) {
    order += std::to_string(due.pop());
    if (later <= 7)
      due.push(later);
  }
  CHECK(order == "3216547");
}

TEST_CASE("call shares: calls that have ended give all their room back") {
  for (const std::size_t bytes : {std::size_t{0}, paxtor::actors::max_json_bytes}) {
    call_shares shares{max_kept_connections};
    const call_shares::claim call{1, "busy", bytes};
    const auto room = fill_key(shares, call);
    // One stays open, so that the key and its host are not forgotten.
    for (std::size_t i = 1; i < room; ++i)
      shares.release(call);
    CHECK(fill_key(shares, call) == room - 1);
  }
}

TEST_CASE("C21: waiters with large arguments share a limit of bytes, and give their room back") {
  call_shares shares{max_kept_connections};
  const call_shares::claim call{1, "queue", paxtor::actors::max_json_bytes};
  const auto room = paxtor::actors::max_open_argument_bytes * 3 / 4 / call.bytes;
  for (int round = 0; round < 2; ++round) {
    for (std::size_t i = 0; i < room; ++i) {
      REQUIRE(shares.take(call) == call_shares::verdict::taken);
      REQUIRE(shares.begin_wait(call));
    }
    REQUIRE(shares.take(call) == call_shares::verdict::taken);
    REQUIRE_FALSE(shares.begin_wait(call));
    shares.release(call);
    for (std::size_t i = 0; i < room; ++i)
      shares.end_wait(call);
  }
}

} // namespace http_capacity_test
