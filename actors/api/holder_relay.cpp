// cluster::observe: an actor for each observation, which passes the agent's reports on.

#include <utility>

#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>

#include "actors/api/reader_relay.hpp"
#include "actors/client/call.hpp"

namespace paxtor::detail {

namespace {

/// Ends with its observer, or after the agent's first error. It asks for the next report only when
/// the observer has answered the last one.
class holder_relay : public reader_relay {
public:
  holder_relay(caf::actor_config& cfg, caf::actor agent, const caf::actor& observer, const key& k)
      : reader_relay(cfg, observer),
        agent_(std::move(agent)),
        next_(k.ok() ? make_call(next_holders{term::from_canonical(k.text())}, {})
                     : invalid_call(k.problem())),
        last_{.key = k.text()} {}

  const char* name() const override { return "paxtor.observe"; }

  caf::behavior make_behavior() override {
    ask();
    return retry_handlers();
  }

  void on_exit() override { agent_ = nullptr; }

private:
  void on_handled() override { ask(); }
  /// A newer report replaces the failed one, which would name a former holder.
  void on_failed() override { ask(); }

  void ask() {
    if (std::exchange(is_asking_, true))
      return;
    request(agent_, caf::infinite, next_)
      .then(
        [this](const holder_report& report) {
          is_asking_ = false;
          last_ = report;
          pass_on(caf::make_message(last_));
        },
        [this](const caf::error& error) {
          last_.current = false;
          last_.problem = describe(error);
          pass_on(caf::make_message(last_), true);
        });
  }

  caf::actor agent_;
  bool is_asking_ = false;
  call next_;
  holder_report last_;
};

} // namespace

void start_observing(caf::actor agent, const caf::actor& observer, const key& k) {
  // Hidden, so that the actor system does not wait for it.
  observer->home_system().spawn<holder_relay, caf::hidden>(std::move(agent), observer, k);
}

} // namespace paxtor::detail
