// R9: what the crash handler learns of the actor that its thread runs.

#include "net/caf/runtime/running_actor.hpp"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <future>
#include <memory>
#include <mutex>

#include <pthread.h>
#include <sys/resource.h>

#include <caf/all.hpp>
#include <doctest/doctest.h>

#include "net/caf/runtime/types.hpp"

namespace running_actor_test {

using namespace std::chrono_literals;
using paxtor::net::running_actor;

namespace {

struct prepared_config : caf::actor_system_config {
  prepared_config() {
    set(paxtor::net::option_prefix + "scheduler.max-threads", std::size_t{1});
    paxtor::net::prepare_threads_for_crashes(*this);
  }
};

/// An actor that stays in its first turn until `ask` is called.
class paused_actor {
public:
  explicit paused_actor(caf::actor_system& system) {
    const auto entered = std::make_shared<std::promise<void>>();
    auto has_entered = entered->get_future();
    actor_ = system.spawn([entered, asked = asked_.get_future().share(), answer = answer_] {
      entered->set_value();
      asked.wait();
      answer->set_value(paxtor::net::actor_of_this_thread());
    });
    REQUIRE(has_entered.wait_for(40s) == std::future_status::ready);
  }

  [[nodiscard]] caf::actor_id id() const { return actor_.id(); }

  /// The actor calls `actor_of_this_thread`.
  [[nodiscard]] std::future<running_actor> ask() {
    auto result = answer_->get_future();
    asked_.set_value();
    return result;
  }

private:
  std::promise<void> asked_;
  std::shared_ptr<std::promise<running_actor>> answer_ =
    std::make_shared<std::promise<running_actor>>();
  caf::actor actor_;
};

#if CAF_VERSION_MAJOR < 1
caf::detail::shared_spinlock& lock_of_ids(caf::logger& logger);

template <auto Lock>
struct lock_access {
  friend caf::detail::shared_spinlock& lock_of_ids(caf::logger& logger) { return logger.*Lock; }
};
template struct lock_access<&caf::logger::aids_lock_>;
#endif

} // namespace

TEST_CASE("running actor: CAF's threads name their actor, and other threads name none") {
  prepared_config config;
  caf::actor_system system{config};
  paused_actor actor{system};
  auto answer = actor.ask();
  REQUIRE(answer.wait_for(40s) == std::future_status::ready);
  const auto found = answer.get();
  CHECK(found.id == actor.id());
  CHECK(found.belongs_to(system));
  const caf::scoped_actor self{system};
  CHECK(paxtor::net::actor_of_this_thread().id == 0);
}

// A sanitizer sets its own signal stacks.
#ifndef PAXTOR_SANITIZED
TEST_CASE("running actor: under a limit of address space, a signal stack takes none") {
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_AS, &before) == 0);
  const rlimit limited{std::min(before.rlim_cur, RLIM_INFINITY / 2), before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_AS, &limited) == 0);
  stack_t signal_stack{};
  void* own_stack = nullptr;
  {
    prepared_config config;
    caf::actor_system system{config};
    system.spawn([&] {
      ::sigaltstack(nullptr, &signal_stack);
      pthread_attr_t attributes;
      std::size_t size = 0;
      ::pthread_getattr_np(::pthread_self(), &attributes);
      ::pthread_attr_getstack(&attributes, &own_stack, &size);
      ::pthread_attr_destroy(&attributes);
    });
  }
  REQUIRE(::setrlimit(RLIMIT_AS, &before) == 0);
  CHECK(signal_stack.ss_size > 0);
  CHECK(signal_stack.ss_sp == own_stack);
}
#endif

#if CAF_VERSION_MAJOR < 1
TEST_CASE("running actor: the crash handler goes on if CAF's table of ids stays locked") {
  prepared_config config;
  caf::actor_system system{config};
  paused_actor actor{system};
  // A thread that crashes while it adds its entry leaves the lock like this.
  const std::lock_guard guard{lock_of_ids(system.logger())};
  auto answer = actor.ask();
  REQUIRE(answer.wait_for(40s) == std::future_status::ready);
  CHECK(answer.get().id == 0);
}
#endif

} // namespace running_actor_test
