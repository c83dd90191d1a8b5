/// \file
/// The callers that wait at the queue, as docs/guide/waiting.md advises. web.py has those of HTTP.

#include "test/rehearsal/service/ledger.hpp"
#include "test/rehearsal/service/service.hpp"

namespace rehearsal {

namespace {

/// It outlasts every fault.
constexpr std::chrono::minutes long_wait{10};
/// About the time until a poller's turn, so that timeouts and tasks often meet.
constexpr std::chrono::milliseconds short_wait{1000};
/// A wait may end a tenth of its timeout early. The rest is for the rounding of clocks.
constexpr std::int64_t least_wait_us = std::chrono::microseconds{short_wait}.count() * 85 / 100;
/// After an error, or the answer of a host that cannot wait.
constexpr std::chrono::milliseconds waiter_pause{200};
constexpr std::int64_t changes_per_goal = 10;

enum class waiter_kind : std::uint8_t { patient_poller, hasty_poller, goal };

/// It always has one call open.
class waiter : public caf::event_based_actor {
public:
  waiter(caf::actor_config& config, waiter_kind kind)
      : caf::event_based_actor(config), kind_(kind) {}

  caf::behavior make_behavior() override {
    send(this, caf::tick_atom_v);
    return {[this](caf::tick_atom) {
      if (kind_ == waiter_kind::goal)
        await_goal(out_.next_id("wait", "queue"));
      else if (kind_ == waiter_kind::patient_poller)
        poll_patiently(out_.next_id("poll", "queue"));
      else
        poll_hastily(out_.next_id("poll", "queue"));
    }};
  }

private:
  void go_on(bool after_pause) {
    delayed_send(this, after_pause ? waiter_pause : std::chrono::milliseconds{1}, caf::tick_atom_v);
  }

  void on_task(const std::string& id, const std::string& task) {
    record("took", id, task);
    go_on(task.empty());
  }

  void on_failure(const std::string& id, const caf::error& error) {
    record_failure(id, error);
    go_on(true);
  }

  void await_goal(const std::string& id) {
    cluster_.request_retrying(this, out_.named("queue"), long_wait, reach_atom{}, id, goal_)
      .then(
        [this, id](std::int64_t count) {
          record("answered", id, count < 0 || count >= goal_ ? "" : "a count below its goal");
          if (count >= 0)
            goal_ = count + changes_per_goal;
          go_on(count < 0);
        },
        [this, id](const caf::error& error) { on_failure(id, error); });
  }

  void poll_patiently(const std::string& id) {
    cluster_.request_once(this, out_.named("queue"), long_wait, take_atom{}, id)
      .then([this, id](const std::string& task) { on_task(id, task); },
            [this, id](const caf::error& error) { on_failure(id, error); });
  }

  /// It trusts `timed_out`, and goes on with a new key.
  void poll_hastily(const std::string& id) {
    const auto began_us = now_us();
    cluster_
      .request_retrying(this, out_.named("queue"), short_wait, paxtor::once{id}, take_atom{}, id)
      .then([this, id](const std::string& task) { on_task(id, task); },
            [this, id, began_us](const caf::error& error) {
              const bool is_not_done = paxtor::code_of(error) == paxtor::errc::timed_out;
              const bool is_unknown = error == caf::sec::request_timeout
                                      || paxtor::code_of(error) == paxtor::errc::outcome_unknown;
              if (!is_not_done && !is_unknown)
                return on_failure(id, error);
              if (now_us() - began_us < least_wait_us)
                record("early", id, "- " + paxtor::describe(error));
              if (is_unknown)
                return repeat_poll(id);
              record("expired", id);
              go_on(false);
            });
  }

  /// The first attempt may have taken a task, so this one has its key, and waits for an answer.
  void repeat_poll(const std::string& id) {
    cluster_
      .request_retrying(this, out_.named("queue"), long_wait, paxtor::once{id}, take_atom{}, id)
      .then([this, id](const std::string& task) { on_task(id, task); },
            [this, id](const caf::error& error) { on_failure(id, error); });
  }

  waiter_kind kind_;
  paxtor::cluster cluster_ = paxtor::cluster::of(system());
  outbox out_{this};
  std::int64_t goal_ = 0;
};

} // namespace

void spawn_waiters([[maybe_unused]] caf::actor_system& system) {
  for (const auto kind :
       {waiter_kind::patient_poller, waiter_kind::hasty_poller, waiter_kind::goal})
    system.spawn<waiter>(kind);
}

} // namespace rehearsal
