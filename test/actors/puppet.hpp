#pragma once

/// \file
/// An actor that runs a test's functions, on any node of this process.

#include <deque>
#include <mutex>
#include <utility>

#include "test/actors/nodes.hpp"

namespace test::puppets {

using self_ptr = caf::event_based_actor*;
using step = std::function<void(self_ptr)>;

inline std::mutex steps_mutex;
inline std::deque<step> steps;

/// Returns the message that makes a puppet run this step, once.
inline int message_for(step run) {
  const std::lock_guard guard{steps_mutex};
  steps.push_back(std::move(run));
  return static_cast<int>(steps.size() - 1);
}

inline void run_step(self_ptr self, int number) {
  std::unique_lock guard{steps_mutex};
  const auto run = std::exchange(steps.at(static_cast<std::size_t>(number)), nullptr);
  guard.unlock();
  if (run)
    run(self);
}

inline caf::behavior puppet(self_ptr self) {
  return {[self](int number) { run_step(self, number); },
          [self](caf::get_atom, int number) { return run_step(self, number), true; }};
}

/// Runs one step in its constructor, and one in `on_exit`.
class puppet_class : public caf::event_based_actor {
public:
  puppet_class(caf::actor_config& cfg, int first, int last)
      : caf::event_based_actor(cfg), last_(last) {
    run_step(this, first);
  }
  caf::behavior make_behavior() override { return puppet(this); }
  void on_exit() override { run_step(this, last_); }

private:
  int last_;
};

inline const bool puppets_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "puppet", puppet);
    paxtor::add_actor_type<puppet_class, int, int>(cfg, "puppet-class");
  });
  return true;
}();

inline void tell(const caf::actor& actor, const step& run, int times = 1) {
  for (int i = 0; i < times; ++i)
    caf::anon_send(actor, message_for(run));
}

/// Returns when the step has run.
inline outcome<bool> ask(const caf::actor& actor, step run = {}) {
  const caf::scoped_actor self{actor->home_system()};
  return wait<bool>(self->request(actor, patience, caf::get_atom_v, message_for(std::move(run))));
}

/// The child has a thread of its own, so that it may block.
inline caf::actor adopt_puppet(self_ptr self) {
  auto child = self->spawn<caf::detached>(puppet);
  paxtor::adopt(self, child);
  return child;
}

inline caf::actor child_of(const caf::actor& parent) {
  caf::actor child;
  REQUIRE(ask(parent, [&](self_ptr self) { child = adopt_puppet(self); }).ok());
  return child;
}

inline bool has_ended(const caf::actor& actor) {
  return actor->getf(caf::abstract_actor::is_terminated_flag);
}

/// Holds actors in a step until the test opens it, or ends.
class gate {
public:
  ~gate() { open(); }
  void open() const { state_->is_open = true; }
  [[nodiscard]] step wait() const {
    return [state = state_](self_ptr) {
      state->is_reached = true;
      while (!state->is_open)
        std::this_thread::sleep_for(1ms);
    };
  }
  void await_arrival() const {
    REQUIRE(eventually([this] { return state_->is_reached.load(); }));
  }
  void hold(const caf::actor& actor) const {
    tell(actor, wait());
    await_arrival();
  }

private:
  struct flags {
    std::atomic<bool> is_reached, is_open;
  };
  std::shared_ptr<flags> state_ = std::make_shared<flags>();
};

/// A voter "a", and a node "host", which gets all singletons until it is drained.
struct stage {
  std::atomic<int> jobs = 0;
  const step job = [this](self_ptr) { ++jobs; };
  nodes cluster;
  node& voter = cluster[0];
  node& host;

  explicit stage(std::chrono::milliseconds move_timeout = 2min, std::chrono::milliseconds ttl = 8s)
      : cluster(1, ttl), host([&]() -> node& {
          auto options = cluster.client_options("host");
          options.move_timeout = move_timeout;
          return cluster.add(options);
        }()) {}

  void drain() {
    caf::scoped_actor self{*voter.sys};
    REQUIRE(wait<paxtor::drain_report>(paxtor::admin{voter.api}.drain(self, "host")).ok());
  }

  /// Gives a mistake its time: another singleton starts on the host, and is passivated.
  void let_time_pass() {
    const auto other = host.api.name("other", "puppet", {}, {.idle_timeout = 300ms});
    const auto context = context_of(other);
    REQUIRE(eventually([&] { return !context.valid(); }));
  }

  static paxtor::singleton_context context_of(const caf::actor& actor) {
    paxtor::singleton_context context;
    REQUIRE(ask(actor, [&](self_ptr self) { context = paxtor::singleton_context::of(self); }).ok());
    return context;
  }
};

} // namespace test::puppets
