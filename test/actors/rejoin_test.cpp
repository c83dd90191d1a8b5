// Leaving and joining again in one process: what the end of the first stay proves, and what is left
// of it.

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <stdlib.h>

#include <paxtor/message_type.hpp>

#include "actors/config/data_dir.hpp"
#include "test/actors/folder.hpp"
#include "test/actors/nodes.hpp"

PAXTOR_MESSAGE_TYPE(std::shared_ptr<void>)

namespace rejoin_test {

using namespace test;
using paxtor::errc;
using paxtor::grant;
using paxtor::actors::data_dir;

namespace {

/// Whoever drops the last copy of a message with it waits until it is let go.
struct obstacle {
  std::shared_ptr<std::promise<void>> passed = std::make_shared<std::promise<void>>();

  [[nodiscard]] std::shared_ptr<void> stone() const {
    return {nullptr, [free = passed->get_future().share()](void*) { free.wait(); }};
  }
};

} // namespace

TEST_CASE(
  "leave, then join: a strict owner of a session that was lost keeps the directory's lock") {
  // F4, F5: who has that lock may say that all owners of the process, or of the stay, before have
  // ended, and a strict lock is free at once.
  folder f;
  nodes cluster{1, 1000ms};
  auto options = cluster.client_options("x");
  options.data_dir = f.path;
  auto& x = cluster.add(options);
  options.join_timeout = 1500ms;
  {
    // It blocks, so it ends by itself alone.
    caf::scoped_actor strict{*x.sys};
    const auto held = wait<grant>(x.api.lock(strict, "pear", {.kind = paxtor::ownership::strict}));
    REQUIRE(held.ok());
    cluster[0].stop();
    CHECK(eventually([&] { return !x.api.status().lease.valid; }));
    x.api.leave();
    const auto again = paxtor::join(*x.sys, options);
    REQUIRE_FALSE(again);
    CHECK(again.error() == errc::timed_out);
    CHECK(paxtor::describe(again.error()).find("are still running") != std::string::npos);
    CHECK_FALSE(data_dir::open(f.path, "y"));
  }
  // It has ended, so the directory is free for the next stay; which finds no cluster here.
  const auto again = paxtor::join(*x.sys, options);
  REQUIRE_FALSE(again);
  CHECK(paxtor::describe(again.error()).find("no link to a") != std::string::npos);
  // Nobody was told of the end: the life is there for whoever can tell.
  const auto left = data_dir::open(f.path, "y");
  REQUIRE(left);
  CHECK_FALSE((*left)->ended().empty());
}

TEST_CASE("leave, then join: an answer of the agent that somebody keeps does not keep the node") {
  folder f;
  nodes cluster{1};
  auto options = cluster.client_options("x");
  options.data_dir = f.path;
  auto& x = cluster.add(options);
  caf::strong_actor_ptr agent;
  caf::scoped_actor self{*x.sys};
  x.api.get(self, "bucket", "key")
    .receive([&](const paxtor::document&) { agent = self->current_sender(); },
             ::test::only_note_error);
  REQUIRE(agent);
  x.api.leave();
  const auto again = paxtor::join(*x.sys, options);
  INFO((again ? std::string{} : paxtor::describe(again.error())));
  REQUIRE(again);
  x.api = *again;
  // It left in good order: there is nothing to prove of the first stay.
  CHECK(wait<grant>(x.api.lock(self, "apple")).ok());
}

TEST_CASE("a node does not end while its agent is too busy to say that no owner lives") {
  // F2, F4: a grant may be on the way to it, whose owner needs the watchdog, and the lock of the
  // directory.
  folder f;
  nodes cluster{1, 1000ms};
  auto options = cluster.client_options("x");
  options.data_dir = f.path;
  auto& x = cluster.add(options);
  caf::actor agent;
  {
    caf::scoped_actor self{*x.sys};
    x.api.get(self, "bucket", "key")
      .receive(
        [&](const paxtor::document&) {
          agent = caf::actor_cast<caf::actor>(self->current_sender());
        },
        ::test::only_note_error);
  }
  REQUIRE(agent);
  const obstacle way;
  caf::anon_send(std::exchange(agent, {}), way.stone());
  // Longer than all that the end of a node waits for by the clock: a ttl, and twice 2 s.
  const auto start = std::chrono::steady_clock::now();
  std::atomic<bool> free = false;
  std::thread look{[&] {
    while (!free && std::chrono::steady_clock::now() - start < 6s) {
      std::this_thread::sleep_for(50ms);
      free = bool{data_dir::open(f.path, "y")};
    }
    way.passed->set_value();
  }};
  // Here, and not there: CAF's system waits for threads that have had an actor of it.
  x.stop();
  look.join();
  CHECK_FALSE(free);
  CHECK(data_dir::open(f.path, "y"));
}

} // namespace rejoin_test
