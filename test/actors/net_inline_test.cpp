// Actors that the transport's thread runs when they are idle and the work is little.

#include <array>
#include <atomic>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include <sys/socket.h>

#include "net/caf/runtime/inline_actor.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/transport/transport.hpp"
#include "test/actors/net_help.hpp"

namespace net_inline_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

/// What a probe did; written by whatever thread runs it, without a mutex on purpose: that only one
/// does is what is tested (by ThreadSanitizer too).
struct diary {
  struct line {
    std::string text;
    std::thread::id by;
  };
  std::vector<line> lines;
  std::atomic<std::size_t> count{0};
  std::atomic<int> inside{0};
  std::atomic<bool> overlap{false};
  /// A handler of "wait" stays until this is set.
  std::promise<void> go_on;
};

constexpr auto burst = std::size_t{100};

class probe final : public net::inline_actor {
public:
  probe(caf::actor_config& cfg, std::shared_ptr<diary> notes)
      : net::inline_actor(cfg), notes_(std::move(notes)), go_on_(notes_->go_on.get_future()) {}

  caf::behavior make_behavior() override {
    return {
      [this](net::frame_atom, const std::string& text) { note(text); },
      [this](net::status_atom) { return std::to_string(notes_->count); },
      [this](net::stop_atom) { end(); },
    };
  }

private:
  void note(const std::string& text) {
    if (++notes_->inside != 1)
      notes_->overlap = true;
    notes_->lines.push_back({text, std::this_thread::get_id()});
    if (text == "wait")
      go_on_.wait();
    if (text == "end")
      end();
    if (text == "much" && is_away() && go_home())
      send(this, net::frame_atom::value, "the rest of it");
    if (text == "burst")
      for (std::size_t i = 0; i < burst; ++i)
        send(this, net::frame_atom::value, "one of many");
    --notes_->inside;
    ++notes_->count;
  }

  std::shared_ptr<diary> notes_;
  std::future<void> go_on_;
};

/// Probes, and connections that bring them frames.
class two_ends {
public:
  ~two_ends() {
    links.stop();
    CHECK(net::stop_and_wait(here, probes, 10s));
    probes.clear();
  }

  /// Returns the far end of a connection with the probe.
  net::connection_ptr add(const std::shared_ptr<diary>& notes) {
    probes.push_back(net::spawn_own_thread<probe>(here, notes));
    std::array<int, 2> ends{};
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) == 0);
    auto make = [](int fd) { return std::make_shared<net::connection>(net::channel{fd}, 0); };
    links.adopt(make(ends[0]), std::make_shared<to_probe>(probes.back(), io_thread_));
    // Both ends: what the socket does not take at once leaves by the thread.
    auto far = make(ends[1]);
    links.adopt(far, std::make_shared<to_probe>(probes.back(), io_thread_));
    ask(probes.back());
    return far;
  }

  /// Returns when it has answered, and rests again: whoever finds it idle runs it.
  void ask(const caf::actor& whom) {
    caf::scoped_actor self{here, true};
    self->request(whom, 10s, net::status_atom::value)
      .receive([](const std::string&) {}, [](const caf::error& error) { FAIL(describe(error)); });
    auto* asked = dynamic_cast<caf::scheduled_actor*>(caf::actor_cast<caf::abstract_actor*>(whom));
    REQUIRE(eventually([&] { return asked->mailbox().blocked(); }));
  }

  [[nodiscard]] std::thread::id io_thread() const { return *io_thread_; }

  node_config config;
  caf::actor_system here{config};
  std::vector<caf::actor> probes;

private:
  using thread_id = std::shared_ptr<std::atomic<std::thread::id>>;

  class to_probe final : public net::receiver {
  public:
    to_probe(caf::actor whom, thread_id by) : whom_(std::move(whom)), by_(std::move(by)) {}
    void heard(const net::connection_ptr&, net::mailbox, std::string frame) override {
      *by_ = std::this_thread::get_id();
      caf::anon_send(whom_, net::frame_atom::value, std::move(frame));
    }
    void closed(const net::connection_ptr&, const std::string&) override {}

  private:
    caf::actor whom_;
    thread_id by_;
  };

  thread_id io_thread_ = std::make_shared<std::atomic<std::thread::id>>();
  net::transport links;
};

/// `count` lines are there; they may be read until something is sent again.
bool has(const diary& notes, std::size_t count) {
  return eventually([&] { return notes.count == count; });
}

} // namespace

TEST_CASE("inline: a small frame of another node is handled where it arrives, all else is not") {
  two_ends both;
  auto notes = std::make_shared<diary>();
  auto far = both.add(notes);
  far->send(net::mailbox::agent, std::string(net::small_frame, 's'));
  REQUIRE(has(*notes, 1));
  both.ask(both.probes[0]);
  far->send(net::mailbox::agent, std::string(net::small_frame + 1, 'b'));
  REQUIRE(has(*notes, 2));
  both.ask(both.probes[0]);
  caf::anon_send(both.probes[0], net::frame_atom::value, std::string{"local"});
  REQUIRE(has(*notes, 3));
  CHECK(notes->lines[0].by == both.io_thread());
  CHECK(notes->lines[1].by != both.io_thread());
  CHECK(notes->lines[2].by == notes->lines[1].by);
}

TEST_CASE("connection: a small frame may leave with the next one, but few wait at a time") {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) == 0);
  net::connection near{net::channel{ends[0]}, 0};
  net::channel far{ends[1]};
  const auto arrived = [&far] {
    std::string bytes(100'000, '\0');
    std::size_t size = 0;
    (void)far.receive(bytes.data(), bytes.size(), size);
    return bytes.substr(0, size);
  };
  const auto to = net::mailbox::agent;
  near.send(to, "answer", net::leaves::with_next);
  CHECK(arrived().empty());
  near.send(to, "grant");
  CHECK(arrived() == net::framed(to, "answer") + net::framed(to, "grant"));
  for (int i = 0; i < 20; ++i)
    near.send(to, std::string(1000, 'g'), net::leaves::with_next);
  CHECK_FALSE(arrived().empty());
}

TEST_CASE("inline: what turns out to be much work is gone on with on the own thread") {
  two_ends both;
  auto notes = std::make_shared<diary>();
  auto far = both.add(notes);
  far->send(net::mailbox::agent, std::string{"much"});
  REQUIRE(has(*notes, 2));
  both.ask(both.probes[0]);
  far->send(net::mailbox::agent, std::string{"little"});
  REQUIRE(has(*notes, 3));
  CHECK(notes->lines[0].by == both.io_thread());
  CHECK(notes->lines[1].text == "the rest of it");
  CHECK(notes->lines[1].by != both.io_thread());
  CHECK(notes->lines[2].by == both.io_thread());
}

TEST_CASE("inline: from all sides, one thread at a time, each message once and in order") {
  constexpr std::size_t each = 2000;
  two_ends both;
  auto notes = std::make_shared<diary>();
  auto far = both.add(notes);
  std::vector<std::thread> senders;
  for (std::size_t who = 0; who < 4; ++who)
    senders.emplace_back([who, &far, &both] {
      for (std::size_t i = 0; i < each; ++i) {
        auto text = std::to_string(who) + ":" + std::to_string(i) + ":";
        // Some are too much for the transport's thread, and it must not overtake them.
        text.resize(i % 7 == 0 ? net::small_frame + 1 : 20, '.');
        if (who % 2 == 0)
          far->send(net::mailbox::agent, text);
        else
          caf::anon_send(both.probes[0], net::frame_atom::value, std::move(text));
        if (i % 16 == 0)
          std::this_thread::yield();
      }
    });
  for (auto& one : senders)
    one.join();
  REQUIRE(has(*notes, 4 * each));
  CHECK_FALSE(notes->overlap);
  std::map<std::string, std::size_t> next;
  for (const auto& line : notes->lines) {
    const auto colon = line.text.find(':');
    REQUIRE(std::stoul(line.text.substr(colon + 1)) == next[line.text.substr(0, colon)]++);
  }
}

TEST_CASE("inline: the transport's thread waits for no actor that is busy") {
  two_ends both;
  auto busy = std::make_shared<diary>();
  auto idle = std::make_shared<diary>();
  auto far_busy = both.add(busy);
  auto far_idle = both.add(idle);
  caf::anon_send(both.probes[0], net::frame_atom::value, std::string{"wait"});
  REQUIRE(eventually([&] { return busy->inside == 1; }));
  far_busy->send(net::mailbox::agent, std::string{"behind it"});
  far_idle->send(net::mailbox::agent, std::string{"beside it"});
  REQUIRE(has(*idle, 1));
  CHECK(busy->count == 0);
  busy->go_on.set_value();
  REQUIRE(has(*busy, 2));
  CHECK(busy->lines[1].by == busy->lines[0].by);
  CHECK(busy->lines[1].by != both.io_thread());
}

TEST_CASE("inline: of a burst the transport's thread leaves most to the actor's own") {
  two_ends both;
  auto notes = std::make_shared<diary>();
  auto far = both.add(notes);
  far->send(net::mailbox::agent, std::string{"burst"});
  REQUIRE(has(*notes, 1 + burst));
  CHECK(notes->lines.front().by == both.io_thread());
  CHECK(notes->lines.back().by != both.io_thread());
}

TEST_CASE("inline: an actor may end while the transport's thread runs it") {
  two_ends both;
  auto notes = std::make_shared<diary>();
  auto far = both.add(notes);
  caf::scoped_actor self{both.here, true};
  self->monitor(both.probes[0]);
  far->send(net::mailbox::agent, std::string{"end"});
  auto ended = false;
  self->receive([&](const caf::down_msg&) { ended = true; },
                caf::after(10s) >> [] { FAIL("its end is told to nobody"); });
  CHECK(ended);
  CHECK(notes->lines.front().by == both.io_thread());
  auto refused = false;
  self->request(both.probes[0], 10s, net::frame_atom::value, std::string{"late"})
    .receive([](const caf::message&) {}, [&](const caf::error&) { refused = true; });
  CHECK(refused);
}

} // namespace net_inline_test
