// Which account owns the other end of a connection, and whether it is admitted.

#include <atomic>
#include <future>
#include <memory>
#include <string>

#include <doctest/doctest.h>
#include <poll.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/transport/account_gate.hpp"
#include "net/transport/endpoint.hpp"
#include "test/support/eventually.hpp"

namespace net_accounts_test {

using namespace paxtor;
using paxtor::test::eventually;
using status = net::socket_owner::status;

namespace {

/// Root can open a socket for any account. That tells the two ends apart.
uid_t callers_account() {
  constexpr uid_t spare = 4711;
  const auto before = static_cast<uid_t>(::setfsuid(spare));
  return static_cast<uid_t>(::setfsuid(before));
}

struct connected_pair {
  net::channel caller;
  net::channel accepted;

  /// Both stay closed if this machine lacks the address.
  connected_pair(const std::string& listens_at, const std::string& calls) {
    std::uint16_t port = 0;
    std::string why;
    const auto listener = net::open_listener({listens_at, 0}, port, why);
    if (listener.fd() < 0)
      return;
    const auto to = net::look_up({calls, port}).all.at(0);
    const auto before = static_cast<uid_t>(::setfsuid(callers_account()));
    caller = net::channel{::socket(to.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    ::setfsuid(before);
    if (caller.fd() < 0)
      return;
    REQUIRE(::connect(caller.fd(), to.get(), to.size) == 0);
    REQUIRE(eventually([&] { return listener.has(POLLIN); }));
    accepted = net::channel{::accept4(listener.fd(), nullptr, nullptr, SOCK_CLOEXEC)};
  }
};

net::socket_owners choose_each_source() {
  bool has_sock_diag = true;
  SUBCASE("by sock_diag") {}
  SUBCASE("by /proc") {
    has_sock_diag = false;
  }
  return has_sock_diag ? net::socket_owners{} : net::socket_owners{net::channel{}};
}

/// /proc skips a row if another socket is closed while it is read.
bool finds(net::socket_owners& owners, const net::channel& end, net::socket_owner expected) {
  return eventually([&] { return owners.owner_of_peer(end.fd()) == expected; });
}

net::socket_owner other_account(uid_t number) {
  return {status::known, ::geteuid() + number};
}

} // namespace

TEST_CASE("accounts: the kernel names the owner of the other end, in each address family") {
  auto owners = choose_each_source();
  const std::string mapped = "::ffff:127.0.0.1";
  const std::pair<std::string, std::string> ways[] = {{"127.0.0.1", "127.0.0.1"},
                                                      {"127.8.9.10", "127.8.9.10"},
                                                      {"::1", "::1"},
                                                      {"127.0.0.1", mapped},
                                                      {mapped, "127.0.0.1"}};
  for (const auto& way : ways) {
    const auto name = way.second + " to " + way.first;
    const connected_pair ends{way.first, way.second};
    if (ends.accepted.fd() < 0) {
      REQUIRE(name.find(':') != std::string::npos);
      MESSAGE("skipped: needs IPv6");
      continue;
    }
    CHECK_MESSAGE(finds(owners, ends.accepted, {status::known, callers_account()}), name);
    CHECK_MESSAGE(finds(owners, ends.caller, {status::known, ::geteuid()}), name);
  }
}

TEST_CASE("accounts: a closed socket is not root's, and one that only sends no more has an owner") {
  auto owners = choose_each_source();
  for (const bool resets : {false, true}) {
    connected_pair ends{"127.0.0.1", "127.0.0.1"};
    REQUIRE(::shutdown(ends.caller.fd(), SHUT_WR) == 0);
    REQUIRE(eventually([&] { return ends.accepted.has(POLLRDHUP); }));
    CHECK(finds(owners, ends.accepted, {status::known, callers_account()}));
    const linger how{resets ? 1 : 0, 0};
    REQUIRE(::setsockopt(ends.caller.fd(), SOL_SOCKET, SO_LINGER, &how, sizeof(how)) == 0);
    ends.caller = {};
    CHECK(owners.owner_of_peer(ends.accepted.fd()).found != status::known);
    CHECK(finds(owners, ends.accepted, {status::closed}));
  }
}

TEST_CASE("accounts: root, the own account and its group are admitted, and nobody else") {
  const auto member = std::make_shared<std::atomic<uid_t>>(other_account(1).uid);
  net::account_gate gate{
    [member](uid_t account, gid_t group) { return account == *member && group == ::getegid(); }};
  CHECK(gate.admits({status::known, 0}));
  CHECK(gate.admits({status::known, ::geteuid()}));
  CHECK(eventually([&] { return gate.admits(other_account(1)); }));
  CHECK_FALSE(gate.admits(other_account(2)));
  CHECK_FALSE(gate.admits({status::closed}));
  CHECK_FALSE(gate.admits({status::unknown}));
  *member = other_account(2).uid;
  CHECK(eventually([&] { return gate.admits(other_account(2)); }));
  CHECK(eventually([&] { return !gate.admits(other_account(1)); }));
}

TEST_CASE("accounts: while the account database cannot be read, its previous answers count") {
  const auto look_ups = std::make_shared<std::atomic<int>>(0);
  net::account_gate gate{
    [look_ups](uid_t, gid_t) { return ++*look_ups == 1 ? std::optional{true} : std::nullopt; }};
  CHECK(eventually([&] { return gate.admits(other_account(1)); }));
  CHECK(eventually([&] { return !gate.admits(other_account(1)) || *look_ups > 1; }));
  CHECK(gate.admits(other_account(1)));
  CHECK_FALSE(gate.admits(other_account(2)));
}

TEST_CASE("accounts: while the account database hangs, its previous answers count") {
  std::promise<void> recovery;
  const auto look_ups = std::make_shared<std::atomic<int>>(0);
  net::account_gate gate{[look_ups, recovered = recovery.get_future().share()](uid_t, gid_t) {
    if (++*look_ups > 1)
      recovered.wait();
    return true;
  }};
  CHECK(eventually([&] { return gate.admits(other_account(1)); }));
  CHECK(eventually([&] { return !gate.admits(other_account(1)) || *look_ups == 2; }));
  CHECK(gate.admits(other_account(1)));
  CHECK(gate.admits({status::known, ::geteuid()}));
  CHECK_FALSE(gate.admits(other_account(2)));
  CHECK(*look_ups == 2);
  recovery.set_value();
  CHECK(eventually([&] { return gate.admits(other_account(2)); }));
}

} // namespace net_accounts_test
