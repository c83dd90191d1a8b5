#include "tools/state/state_holds.hpp"

#include <algorithm>
#include <string>
#include <thread>

#include "actors/client/call.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

/// Each takes a log entry every few seconds.
constexpr std::size_t max_held_keys = 1000;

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
    holds.push_back({{},
                     term::from_canonical(next.state.key),
                     registry::control_action::hold,
                     {},
                     {},
                     registry::singleton_spec{next.state.type, {}, {}}});
  });
  return holds;
}

bool has_host_still(const std::optional<singleton_report>& singleton) {
  // One whose host has just died shows as starting, on no node.
  return singleton && (singleton->session != 0 || singleton->state == singleton_state::starting);
}

} // namespace

std::vector<caf::expected<control_report>>
state_holds::send(const std::vector<registry::control>& orders) const {
  return ask_all<control_report>(
    *node_, orders, [this](caf::scoped_actor& self, const registry::control& order) {
      return detail::call_sender::send(node_->api(), self,
                                       detail::make_call(registry::command{order}, patience_));
    });
}

void state_holds::take(state_spool& spool) {
  using enum registry::control_action;
  using std::chrono::milliseconds;
  const auto deadline = std::chrono::steady_clock::now() + patience_;
  auto open = holds_for(spool);
  auto answers = send(open);
  for (std::size_t i = 0; i < open.size(); ++i)
    if (answers[i] || code_of(answers[i].error()) == errc::outcome_unknown)
      releases_.push_back({{},
                           open[i].name,
                           answers[i] && has_host_still(answers[i]->singleton) ? restart : release,
                           {}});
  repeater_ = std::async(std::launch::async, [this, open, ended = ended_.get_future()] {
    while (ended.wait_for(milliseconds{registry::hold_ms / 3}) == std::future_status::timeout)
      (void)send(open);
  });
  for (milliseconds pause{10};; pause = std::min(pause * 2, milliseconds{500})) {
    std::vector<registry::control> running;
    for (std::size_t i = 0; i < open.size(); ++i) {
      if (!answers[i])
        throw failure{describe(answers[i].error()) + ". Nothing was imported",
                      status_of(answers[i].error())};
      if (has_host_still(answers[i]->singleton))
        running.push_back(open[i]);
    }
    if (running.empty())
      return;
    if (std::chrono::steady_clock::now() >= deadline)
      throw failure{"the instance of " + running.front().name.text()
                      + " has not ended. Nothing was imported; see paxtor why, or raise --timeout",
                    exit_timed_out};
    std::this_thread::sleep_for(pause);
    open = std::move(running);
    answers = send(open);
  }
}

state_holds::~state_holds() {
  try {
    ended_.set_value();
    repeater_ = {};
    // A key that has been stopped meanwhile refuses its restart.
    for (const auto& answer : send(releases_))
      if (!answer && code_of(answer.error()) != errc::invalid)
        throw failure{answer.error()};
  } catch (const std::exception& error) {
    complain(std::string{"warning: the singletons may be held for 30 s more: "} + error.what(),
             exit_ok);
  }
}

} // namespace paxtor::tools
