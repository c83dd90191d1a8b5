#include <doctest/doctest.h>

#include <chrono>
#include <ctime>

#include "libpaxtor/session/client/command_queue.hpp"

namespace paxtor::session::command_queue_test {

using namespace std::chrono_literals;

namespace {

/// A queue at a time, and how many commands it sends.
struct sender {
  command_queue queue;
  time_point now{1h};

  void push(int count) {
    for (int i = 0; i < count; ++i)
      queue.push(registry::put{});
  }

  std::size_t send() {
    queue.send_again_if_due(now, 75ms, 500ms);
    return queue.take(now, session_id{1}, [](const auto&) { return false; }).size();
  }

  void answer(std::uint64_t first, std::uint64_t last) {
    for (auto i = first; i <= last; ++i)
      CHECK(queue.done(now, seq{i}));
  }
};

} // namespace

TEST_CASE("what a busy cluster has not come to yet is not sent again") {
  sender x;
  x.push(100);
  CHECK(x.send() == 100);
  for (std::uint64_t i = 0; i < 9; ++i) {
    x.now += 100ms;
    x.answer(10 * i + 1, 10 * i + 10);
    CHECK(x.send() == 0);
  }
  // No more answers: the last ones may be lost.
  x.now += 100ms;
  CHECK(x.send() == 0);
  x.now += 100ms;
  CHECK(x.send() == 10);
}

TEST_CASE("R18: a report of starts is patient only if nobody waits for any of them") {
  for (const bool second_can_wait : {false, true}) {
    sender x;
    x.queue.push_start({term{}, token{1}, local_actor_id{1}}, true);
    x.queue.push_start({term{}, token{2}, local_actor_id{2}}, second_can_wait);
    const auto sent = x.queue.take(x.now, session_id{1}, [](const auto&) { return false; });
    REQUIRE(sent.size() == 1);
    CHECK(sent[0].patient == second_can_wait);
  }
}

TEST_CASE("a command is sent again when later ones have been answered") {
  sender x;
  x.push(1);
  CHECK(x.send() == 1);
  std::size_t again = 0;
  for (std::uint64_t i = 2; i < 10 && again == 0; ++i) {
    x.now += 20ms;
    x.push(1);
    again = x.send() - 1;
    x.now += 20ms;
    x.answer(i, i);
  }
  CHECK(again == 1);
}

TEST_CASE("F8: overtaken commands are not sent again while their relay delivers earlier ones") {
  sender x;
  const auto send_to = [&](voter_id voter) {
    // A probe has just been answered.
    x.queue.send_again_if_due(x.now, 75ms, 500ms, x.now);
    return x.queue
      .take(
        x.now, session_id{1}, [](const auto&) { return false; }, voter)
      .size();
  };
  for (int i = 0; i < 3; ++i)
    x.queue.push(registry::put{{}, "bucket", {}, std::string(10'000, 'v'), {}});
  CHECK(send_to(voter_id{2}) == 3);
  x.queue.on_probe_sent(voter_id{3});
  for (std::uint64_t i = 1; i <= 2; ++i) {
    x.now += 5s;
    CHECK(send_to(voter_id{3}) == 0);
    x.answer(i, i);
  }
  x.now += 6s;
  CHECK(send_to(voter_id{3}) == 1);
}

TEST_CASE("many requests are given up in any order, and nothing of them is left") {
  sender x;
  constexpr std::uint64_t count = 60'000;
  for (std::uint64_t i = 1; i <= count; ++i)
    x.queue.push(registry::put{}, request_id{i});
  x.queue.push(registry::owner_exited{});
  CHECK(x.send() == registry::max_window);
  // Each looked for among all that wait, this took seconds.
  const auto began = std::clock();
  for (std::uint64_t i = count; i > registry::max_window + 1; --i)
    x.queue.drop(request_id{i});
  CHECK((std::clock() - began) / CLOCKS_PER_SEC < 2);
  CHECK_FALSE(x.queue.idle());
  x.answer(1, registry::max_window);
  CHECK(x.send() == 2);
  x.answer(registry::max_window + 1, registry::max_window + 2);
  CHECK(x.queue.idle());
  x.queue.push(registry::put{}, request_id{count + 1});
  x.queue.push(registry::put{}, request_id{count + 2});
  x.queue.drop(request_id{count + 1});
  CHECK(x.queue.start_over().size() == 1);
  CHECK(x.queue.idle());
}

} // namespace paxtor::session::command_queue_test
