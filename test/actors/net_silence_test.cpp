// Cuts: the network swallows everything for a while, and nobody gets a FIN or a reset.

#include <atomic>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "test/actors/net_help.hpp"

namespace net_silence_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in result{};
  result.sin_family = AF_INET;
  result.sin_port = htons(port);
  result.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return result;
}

/// Passes bytes on between whoever connects to it and `to`; while it is cut it swallows them, and
/// takes no connections on.
class relay {
public:
  explicit relay(std::uint16_t to) : to_(to) {
    listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    auto here = loopback(0);
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&here), sizeof(here)) == 0);
    REQUIRE(::listen(listener_, 16) == 0);
    socklen_t size = sizeof(here);
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&here), &size);
    port_ = ntohs(here.sin_port);
    thread_ = std::thread{[this] { run(); }};
  }

  ~relay() {
    stop_ = true;
    thread_.join();
    for (auto [x, y] : pairs_) {
      ::close(x);
      ::close(y);
    }
    ::close(listener_);
  }

  [[nodiscard]] std::uint16_t port() const { return port_; }
  void cut(bool on) { cut_ = on; }
  /// Keeps back what `to` says after it has taken a call.
  void hold(bool on) { hold_ = on; }
  [[nodiscard]] bool holds_something() const { return holds_something_; }

private:
  void run() {
    while (!stop_) {
      std::vector<pollfd> waits;
      if (!cut_)
        waits.push_back({listener_, POLLIN, 0});
      for (auto [x, y] : pairs_) {
        waits.push_back({x, POLLIN, 0});
        waits.push_back({y, POLLIN, 0});
      }
      ::poll(waits.data(), waits.size(), 5);
      std::size_t at = 0;
      auto fresh = !cut_ && !waits.empty() && waits[0].fd == listener_;
      if (fresh && waits[at++].revents != 0)
        take_one();
      std::vector<std::pair<int, int>> still;
      for (std::size_t i = 0; i < pairs_.size(); ++i) {
        auto [x, y] = pairs_[i];
        auto known = at + 2 * i + 1 < waits.size();
        auto alive =
          !known || (pass(x, y, waits[at + 2 * i]) && pass_back(y, x, waits[at + 2 * i + 1]));
        if (alive) {
          still.push_back(pairs_[i]);
        } else {
          ::close(x);
          ::close(y);
        }
      }
      pairs_ = std::move(still);
    }
  }

  void take_one() {
    auto x = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    auto y = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    auto there = loopback(to_);
    if (x < 0 || ::connect(y, reinterpret_cast<sockaddr*>(&there), sizeof(there)) != 0) {
      ::close(x);
      ::close(y);
      return;
    }
    pairs_.emplace_back(x, y);
    taken_.erase(y);
  }

  bool pass_back(int from, int to, const pollfd& seen) {
    if (seen.revents == 0 || taken_.insert(from).second || !hold_)
      return pass(from, to, seen);
    holds_something_ = true;
    std::this_thread::sleep_for(2ms);
    return true;
  }

  /// False: one side has closed, and the other may know (not during a cut).
  bool pass(int from, int to, const pollfd& seen) const {
    if (seen.revents == 0)
      return true;
    char buffer[65536];
    if (cut_) {
      // Neither data nor ends get through; what is swallowed is lost, as in a network that never
      // heals this connection.
      return ::recv(from, buffer, sizeof(buffer), MSG_DONTWAIT) != 0 || (::usleep(2000), true);
    }
    auto got = ::recv(from, buffer, sizeof(buffer), MSG_DONTWAIT);
    if (got <= 0)
      return got < 0 && errno == EAGAIN;
    return ::send(to, buffer, static_cast<std::size_t>(got), MSG_NOSIGNAL) == got;
  }

  std::uint16_t to_;
  int listener_ = -1;
  std::uint16_t port_ = 0;
  std::atomic<bool> cut_ = false;
  std::atomic<bool> hold_ = false;
  std::atomic<bool> holds_something_ = false;
  std::atomic<bool> stop_ = false;
  /// The sockets to `to` on which it has taken the call.
  std::set<int> taken_;
  std::vector<std::pair<int, int>> pairs_;
  std::thread thread_;
};

constexpr auto silence = 1500ms;

void notices_silence(net::hub_options& options) {
  options.silent_after = silence;
}

std::string some_frame() {
  return session::encode_frame(session::refuse_frame{"as everybody may say"});
}

} // namespace

TEST_CASE(
  "silence: a cut takes the link down on both sides, and it is back soon after the network is") {
  linked_node a{hello_of("a", 1), {}, {}, notices_silence};
  relay between{a.listen()};
  linked_node b{hello_of("b", 2), {{"a", at(between.port())}}, {}, notices_silence};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  for (int round = 1; round <= 3; ++round) {
    between.cut(true);
    // CAF by itself would not notice.
    REQUIRE(eventually([&] { return a.peers->all().empty() && b.peers->all().empty(); }));
    between.cut(false);
    REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
    auto before = a.frames->count("frame");
    REQUIRE(b.peers->to_node(node_id{1}, net::peer_table::wrap(some_frame())));
    CHECK(eventually([&] { return a.frames->count("frame") == before + 1; }));
  }
  CHECK(b.notes->count("down") == 3);
}

TEST_CASE("silence: a link that is quiet but alive stays up") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  linked_node b{hello_of("b", 2), {{"a", at(port)}}, {}, notices_silence};
  REQUIRE(eventually([&] { return b.linked_with(1); }));
  // Three times as long as silence is suffered.
  CHECK_FALSE(eventually([&] { return b.notes->count("down") > 0; }, 3 * silence));
}

TEST_CASE("silence: a hello that changes while two calls cross reaches the peer") {
  const auto of_a = hello_of("a", 3);
  auto of_b = hello_of("b", 2);
  of_b.voter = voter_id{22};
  linked_node a{of_a};
  relay between{a.listen()};
  between.hold(true);
  linked_node b{of_b, {{"a", at(between.port())}}, {}, [](net::hub_options& options) {
                  options.dial_timeout = 60s;
                }};
  REQUIRE(eventually([&] { return between.holds_something(); }));
  // It stands for the call of a, which a gives up because b has the smaller id.
  linked_node crossing{of_a, {{"b", at(b.listen())}}};
  REQUIRE(eventually([&] { return b.linked_with(3); }));
  const auto knows_voters = [](const linked_node& node) {
    const auto peer = node.peers->find(node_id{2});
    return peer && peer->hello.voters.known();
  };
  const paxos::configuration voters{{{voter_id{11}, "a"}, {of_b.voter, "b"}}};
  caf::anon_send(b.hub, net::voters_atom::value, session::voters_now{paxtor::slot{5}, voters});
  REQUIRE(eventually([&] { return knows_voters(crossing); }));
  SUBCASE("the answer arrives first") {}
  SUBCASE("the end of the other call arrives first") {
    crossing.stop();
    REQUIRE(eventually([&] { return b.notes->has("down", "a"); }));
  }
  between.hold(false);
  CHECK(eventually([&] { return knows_voters(a); }));
}

} // namespace net_silence_test
