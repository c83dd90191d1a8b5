#include "actors/durable/call_shares.hpp"

#include <algorithm>

namespace paxtor::actors {

namespace {

std::size_t room_of_host(std::size_t limit, std::size_t of_all, std::size_t of_host) {
  const auto share = (limit - std::min(limit, of_all - of_host)) * 3 / 4;
  return share - std::min(share, of_host);
}

} // namespace

auto call_shares::take(const claim& call) -> verdict {
  const auto load_in = [](const auto& loads, const auto& name) {
    const auto found = loads.find(name);
    return found == loads.end() ? load{} : found->second;
  };
  const auto host = load_in(hosts_, call.host);
  const load room{room_of_host(max_calls_, total_.calls, host.calls),
                  room_of_host(max_open_argument_bytes, total_.bytes, host.bytes)};
  if (room.calls == 0 || call.bytes > room.bytes)
    return verdict::host_is_full;
  if (const auto key = load_in(keys_, call.key); key.calls >= room.calls || key.bytes > room.bytes)
    return verdict::key_is_full;
  for (auto* counted : {&total_, &hosts_[call.host], &keys_[call.key]}) {
    ++counted->calls;
    counted->bytes += call.bytes;
  }
  return verdict::taken;
}

void call_shares::release(const claim& call) {
  const auto release_in = [&call](auto& loads, const auto& name) {
    const auto found = loads.find(name);
    found->second.bytes -= call.bytes;
    if (--found->second.calls == 0)
      loads.erase(found);
  };
  release_in(hosts_, call.host);
  release_in(keys_, call.key);
  --total_.calls;
  total_.bytes -= call.bytes;
}

bool call_shares::begin_wait(const claim& call) {
  if (waiters_.calls >= max_waiters()
      || waiters_.bytes + call.bytes > max_open_argument_bytes * 3 / 4)
    return false;
  release(call);
  for (auto* counted : {&total_, &waiters_}) {
    ++counted->calls;
    counted->bytes += call.bytes;
  }
  return true;
}

void call_shares::end_wait(const claim& call) {
  for (auto* counted : {&total_, &waiters_}) {
    --counted->calls;
    counted->bytes -= call.bytes;
  }
}

} // namespace paxtor::actors
