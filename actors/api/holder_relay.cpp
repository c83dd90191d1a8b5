// cluster::observe: an actor for each observation, which passes the agent's reports on.

#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/event_based_actor.hpp>

#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>

#include "actors/client/call.hpp"

namespace paxtor::detail {

namespace {

/// Ends with its observer, or after the agent's first error. It asks for the next report only when
/// the observer has handled the last one.
class holder_relay : public caf::event_based_actor {
public:
  holder_relay(caf::actor_config& cfg, caf::actor agent, const caf::actor& observer, const key& k)
      : caf::event_based_actor(cfg),
        agent_(std::move(agent)),
        observer_(caf::actor_cast<caf::actor_addr>(observer)),
        next_(k.ok() ? make_call(next_holders{term::from_canonical(k.text())}, {})
                     : invalid_call(k.problem())),
        last_{.key = k.text()} {
    set_down_handler([this](const caf::down_msg&) { quit(); });
    monitor(observer);
  }

  const char* name() const override { return "paxtor.observe"; }

  caf::behavior make_behavior() override {
    ask();
    return {}; // It lives as long as it waits for an answer.
  }

  void on_exit() override { agent_ = nullptr; }

private:
  void ask() {
    request(agent_, caf::infinite, next_)
      .then(
        [this](const holder_report& report) {
          last_ = report;
          if (const auto observer = caf::actor_cast<caf::actor>(observer_))
            request(observer, caf::infinite, report)
              .then([this] { ask(); }, [this](const caf::error&) { quit(); });
        },
        [this](const caf::error& error) {
          last_.current = false;
          last_.problem = describe(error);
          if (const auto observer = caf::actor_cast<caf::actor>(observer_))
            send(observer, last_);
        });
  }

  caf::actor agent_;
  /// Weak, so that observing keeps no actor alive.
  caf::actor_addr observer_;
  call next_;
  holder_report last_;
};

} // namespace

void start_observing(caf::actor agent, const caf::actor& observer, const key& k) {
  // Hidden, so that the actor system does not wait for it.
  observer->home_system().spawn<holder_relay, caf::hidden>(std::move(agent), observer, k);
}

} // namespace paxtor::detail
