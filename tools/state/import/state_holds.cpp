#include "tools/state/import/state_holds.hpp"

#include <algorithm>
#include <string>
#include <thread>

#include "actors/client/call.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/state/import/hold_rounds.hpp"

namespace paxtor::tools {

namespace {

/// Each takes a log entry every few seconds.
constexpr std::size_t max_held_keys = 10'000;
constexpr std::chrono::milliseconds hold_interval{registry::hold_ms / 3};

bool has_host_still(const std::optional<singleton_report>& singleton) {
  // One whose host has just died shows as starting, on no node.
  return singleton && (singleton->session != 0 || singleton->state == singleton_state::starting);
}

registry::control end_of_hold(const registry::control& hold, bool restarts) {
  using registry::control_action;
  return {{}, hold.name, restarts ? control_action::restart : control_action::release, {}};
}

} // namespace

registry::control hold_for(const stored_state& singleton) {
  return {{},
          term::from_canonical(singleton.key),
          registry::control_action::hold,
          {},
          {},
          registry::singleton_spec{singleton.type, {}, {}}};
}

std::vector<registry::control> holds_for(state_spool& spool) {
  std::vector<registry::control> holds;
  spool.for_each([&holds](const spooled_state& next) {
    if (next.state.kind != state_kind::singleton)
      return;
    if (holds.size() == max_held_keys)
      throw failure{"--restart takes at most " + std::to_string(max_held_keys)
                      + " singletons. Nothing was imported; export fewer keys, or stop the hosts "
                        "and import without it",
                    exit_usage};
    holds.push_back(hold_for(next.state));
  });
  return holds;
}

std::vector<caf::expected<control_report>>
state_holds::send(const std::vector<registry::control>& orders,
                  std::chrono::milliseconds patience) const {
  return ask_all<control_report>(
    *node_, orders, [&](caf::scoped_actor& self, const registry::control& order) {
      return detail::call_sender::send(node_->api(), self,
                                       detail::make_call(registry::command{order}, patience));
    });
}

void state_holds::send_holds(hold_phase phase, const std::string& consequence) {
  if (is_interrupted_)
    throw failure{"interrupted. " + consequence, exit_failure};
  std::vector<registry::control> orders;
  for (const auto& entry : keys_)
    if (entry.phase == phase)
      orders.push_back(entry.hold);
  const auto answers = send(orders, patience_);
  auto next = answers.begin();
  for (auto& entry : keys_) {
    if (entry.phase != phase)
      continue;
    if (const auto& answer = *next++) {
      entry.phase = has_host_still(answer->singleton) ? hold_phase::ending : hold_phase::held;
      entry.was_running = entry.was_running || entry.phase == hold_phase::ending;
    } else if (const auto code = code_of(answer.error());
               code == errc::outcome_unknown || code == errc::timed_out) {
      entry.phase = hold_phase::ending;
    }
  }
  for (const auto& answer : answers)
    if (!answer)
      throw failure{describe(answer.error()) + ". " + consequence, status_of(answer.error())};
}

void state_holds::send_releases(hold_phase phase) {
  std::vector<registry::control> orders;
  for (auto& entry : keys_) {
    if (entry.phase != phase)
      continue;
    orders.push_back(end_of_hold(entry.hold, entry.was_running));
    entry.phase = hold_phase::free;
  }
  // A key that has been stopped meanwhile refuses its restart.
  for (const auto& answer : send(orders, patience_))
    if (!answer && code_of(answer.error()) != errc::invalid)
      throw failure{answer.error()};
}

void state_holds::await_ends(const std::string& consequence) {
  using std::chrono::milliseconds;
  using std::chrono::steady_clock;
  constexpr milliseconds first_pause{10};
  send_holds(hold_phase::free, consequence);
  hold_rounds rounds{keys_.size(), patience_};
  const auto began = steady_clock::now();
  auto repeated_at = began;
  for (auto pause = first_pause;; pause = std::min(pause * 2, milliseconds{250})) {
    const auto running = std::ranges::count(keys_, hold_phase::ending, &held_key::phase);
    switch (rounds.on_poll(steady_clock::now() - began, static_cast<std::size_t>(running))) {
      case hold_rounds::step::done:
        return;
      case hold_rounds::step::give_up:
        throw failure{
          "the instance of "
            + std::ranges::find(keys_, hold_phase::ending, &held_key::phase)->hold.name.text()
            + " has not ended. " + consequence + "; see paxtor why, or raise --timeout",
          exit_timed_out};
      case hold_rounds::step::release_ended:
        send_releases(hold_phase::held);
        pause = first_pause;
        break;
      case hold_rounds::step::hold_all:
        send_holds(hold_phase::free, consequence);
        pause = first_pause;
        break;
      case hold_rounds::step::wait:
        break;
    }
    std::this_thread::sleep_for(pause);
    if (steady_clock::now() - repeated_at >= hold_interval) {
      repeated_at = steady_clock::now();
      send_holds(hold_phase::held, consequence);
    }
    send_holds(hold_phase::ending, consequence);
  }
}

void state_holds::take(const std::vector<registry::control>& holds,
                       const std::string& consequence) {
  std::vector<registry::control> releases;
  for (const auto& hold : holds) {
    keys_.push_back({hold});
    releases.push_back(end_of_hold(hold, false));
  }
  on_signal_.emplace([this, releases] {
    is_interrupted_ = true;
    (void)send(releases, std::chrono::seconds{3});
  });
  await_ends(consequence);
  repeater_ = std::async(std::launch::async, [this, holds, ended = ended_.get_future()] {
    while (ended.wait_for(hold_interval) == std::future_status::timeout && !is_interrupted_)
      (void)send(holds, patience_);
  });
}

void state_holds::release() {
  try {
    if (repeater_.valid()) {
      ended_.set_value();
      repeater_ = {};
    }
    send_releases(hold_phase::held);
    send_releases(hold_phase::ending);
  } catch (const std::exception& error) {
    complain(std::string{"warning: the singletons may be held for 30 s more: "} + error.what(),
             exit_ok);
  }
  on_signal_.reset();
}

} // namespace paxtor::tools
