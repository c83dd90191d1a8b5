// cluster::watch: an actor for each watcher, which asks for events again and again.

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/exit_reason.hpp>

#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>
#include <paxtor/message_type.hpp>

#include "actors/api/reader_relay.hpp"

namespace paxtor::detail {

namespace {

using look_atom = detail::atom<"pxLook">;

/// Between two lists: a few a second are as many as anybody reads.
constexpr std::chrono::milliseconds look_every{250};
/// The most that one list has.
constexpr std::uint64_t at_once = 1000;
/// After an error that may pass.
constexpr std::chrono::milliseconds try_again{1000};

/// Ends with its watcher, or with the agent. It asks on only when the watcher has handled what it
/// got: so one that is slow has one list to come, however much happens, and is told in the next how
/// much it missed if that is not kept any more.
class event_watch : public reader_relay {
public:
  event_watch(caf::actor_config& cfg, caf::actor agent, const caf::actor& watcher,
              std::string prefix)
      : reader_relay(cfg, watcher), agent_(std::move(agent)) {
    behind_.prefix = std::move(prefix);
    monitor(agent_);
  }

  const char* name() const override { return "paxtor.watch"; }

  caf::behavior make_behavior() override {
    // The place of the latest event: what comes is behind it.
    behind_.limit = 1;
    ask([this](const event_list&) { delayed_send(this, look_every, look_atom::value); });
    return retry_handlers().or_else(
      [this](look_atom) { ask([this](const event_list& news) { tell(news); }); });
  }

  void on_exit() override {
    // Otherwise the agent would keep this actor's memory for as long as the node runs.
    demonitor(agent_);
    agent_ = nullptr;
  }

private:
  template <class Fn>
  void ask(Fn take) {
    request(agent_, caf::infinite, events_call(behind_))
      .then(
        [this, take](const event_list& news) {
          behind_.after_index = news.next_index;
          behind_.after_part = news.next_part;
          behind_.after_number = news.next_number;
          behind_.limit = at_once;
          take(news);
        },
        [this](const caf::error& why) {
          const auto code = code_of(why);
          if (code == errc::overloaded || code == errc::timed_out || code == errc::wrong_cluster)
            delayed_send(this, try_again, look_atom::value);
          else
            quit(); // This node has left.
        });
  }

  void tell(const event_list& news) {
    if (news.events.empty() && news.missed == 0)
      on_handled();
    else
      pass_on(caf::make_message(news));
  }

  void on_handled() override { delayed_send(this, look_every, look_atom::value); }

  caf::actor agent_;
  event_options behind_;
};

} // namespace

void start_watch(caf::actor agent, const caf::actor& watcher, std::string prefix) {
  // Hidden: an actor system ends when its other actors have, and this one ends with them.
  watcher->home_system().spawn<event_watch, caf::hidden>(std::move(agent), watcher,
                                                         std::move(prefix));
}

} // namespace paxtor::detail
