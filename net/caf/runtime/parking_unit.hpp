#pragma once

#include <functional>
#include <memory>

#include <caf/fwd.hpp>

#include "net/caf/runtime/types.hpp"

#if CAF_VERSION_MAJOR < 1
#include <caf/scoped_execution_unit.hpp>
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1
/// Of an actor; none of CAF's. Later versions may take any bit, so they use `instance_id_base`.
inline constexpr int made_by_name_flag = 0x10000;
#endif

/// Keeps new actors from running until their flags are changed and their monitor is attached: a
/// singleton must not keep its system from ending (CAF waits for every actor that is not hidden,
/// and a singleton never ends by itself), nor end unwatched. Lives longer than what is made with
/// it: a blocking actor keeps it.
#if CAF_VERSION_MAJOR < 1
class parking_unit : public caf::scoped_execution_unit {
public:
  explicit parking_unit(caf::actor_system* sys) : caf::scoped_execution_unit(sys) {}

  void exec_later(caf::resumable* what) override { put(what); }
#else
class parking_unit : public caf::scheduler {
public:
  explicit parking_unit(caf::actor_system* sys) : sys_(sys) {}

  void schedule(caf::resumable* what) override { put(what); }
  void delay(caf::resumable* what) override { put(what); }
  void start() override {}
  void stop() override {}
#endif

  /// What this thread makes by name from now on waits.
  void park();

  /// This thread parks no more. What it has made runs when the last copy of the result is gone.
  /// `on_initialized` is called when the function or `make_behavior` of `actor` has returned or
  /// thrown. If `actor` is not parked, it is called without waiting for that.
  [[nodiscard]] std::shared_ptr<void> stop_parking(caf::abstract_actor* actor,
                                                   std::function<void()> on_initialized);

private:
  void put(caf::resumable* what);
  void run(caf::resumable* what);
  void initialize(caf::scheduled_actor* actor, std::function<void()> on_initialized);

#if CAF_VERSION_MAJOR >= 1
  caf::actor_system* const sys_;
#endif
};

} // namespace paxtor::net
