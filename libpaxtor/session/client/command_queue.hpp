#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/client/resend_rule.hpp"

namespace paxtor::session {

/// Numbers the requests of the node's actors, from 1.
using request_id = strong<struct request_id_tag>;

/// A session's commands on their way (R1): those that wait for a number, and those that are
/// numbered and not answered. Owned by the agent.
///
/// I20 commands are numbered in the order they were asked for; the numbers that are not done span
///     at most registry::max_window.
class command_queue {
public:
  /// Commands that wait for a number. Requests beyond it are refused; what the node must report (an
  /// exit) is taken all the same: there is at most one per actor.
  static constexpr std::size_t max_backlog = 65536;

  struct item {
    /// Never null. Its request may share it, so that a save's parts are not copied.
    std::shared_ptr<registry::command> what;
    /// The request that it serves, if any.
    request_id request;
    bool ever_sent = false;
    bool to_send = true;
    time_point sent_at{};
    unsigned tries = 0;
    /// As it was last sent.
    std::size_t bytes = 0;
    /// The voter that it was last sent to. Not valid() once the link to that voter has gone down.
    voter_id sent_to{};
    /// A later probe went to another voter, and may arrive first.
    bool overtaken = false;
    /// A `started` that nobody waits for. It is patient when it is first sent.
    bool can_wait = false;
  };

  [[nodiscard]] bool full() const { return waiting() >= max_backlog; }
  [[nodiscard]] bool idle() const { return waiting() == 0 && open_.empty(); }
  /// Some commands wait, but few beside the many that are on their way.
  [[nodiscard]] bool has_small_batch(std::size_t busy_from) const {
    return open_.size() >= busy_from && waiting() > 0 && waiting() < open_.size() / 2;
  }

  void push(registry::command what, request_id request = {}) {
    push(std::make_shared<registry::command>(std::move(what)), request);
  }
  /// It changes only the command's origin.
  void push(std::shared_ptr<registry::command> what, request_id request = {});
  /// R16: adds the instance to a recent `started` that has no number yet, or else pushes one.
  void push_start(registry::started::instance start, bool can_wait);

  struct outgoing {
    std::string bytes;
    /// See submit::patient.
    bool patient = false;
  };

  /// Numbers what fits into the window, and returns all that is to be sent now, in order. `first`
  /// is told of each command that was never sent before, and says whether it is patient.
  std::vector<outgoing> take(time_point now, session_id session,
                             const std::function<bool(const item&)>& first, voter_id to = {});

  /// Another leader: everything that is unanswered goes out again.
  void send_again();
  /// What has been unanswered for too long goes out again (resend_rule). If that is bulk data, it
  /// must also be lost (see loss_probe). Returns true if a probe must tell that.
  bool send_again_if_due(time_point now, duration quick, duration slow,
                         time_point lost_before = time_point::min());
  /// A probe leaves for `voter`. It cannot tell whether commands that another voter relays are lost
  /// or slow. They count as lost only after two ttls without an answer to them or an earlier one.
  void on_probe_sent(voter_id voter);
  /// No command waits on the link to `voter` any more, so every probe can judge those sent there.
  void on_link_down(voter_id voter);

  [[nodiscard]] const item* find(seq number) const;
  /// The number of the command that serves `request`, if it has one and is not answered.
  [[nodiscard]] std::optional<seq> number_of(request_id request) const;

  /// The answer is here.
  [[nodiscard]] std::optional<item> done(time_point now, seq number);

  /// Never send (again) what serves `request`. Its number, if any, counts as done: the registry
  /// ignores it once it has seen a later done_below.
  void drop(request_id request);

  /// Drops what is not wanted any more, as if it were answered.
  void keep_if(const std::function<bool(const registry::command&)>& wanted);

  /// The session is over: forgets everything and numbers from 1. Returns what was not answered, in
  /// order.
  std::vector<item> start_over();

  /// When the oldest unanswered command is to be looked at.
  [[nodiscard]] std::optional<time_point> next_wake(duration quick) const;

private:
  [[nodiscard]] seq done_below() const;
  /// How many of the backlog are wanted.
  [[nodiscard]] std::size_t waiting() const { return wanted_.size() + reports_; }
  [[nodiscard]] bool is_wanted(const item& x) const {
    return !x.request.valid() || wanted_.count(x.request) != 0;
  }

  /// Those that were dropped stay until it is their turn, or until they are the most of it.
  std::deque<item> backlog_;
  std::set<request_id> wanted_; ///< the requests that the backlog serves
  std::size_t reports_ = 0;     ///< commands in it that serve none
  std::map<seq, item> open_;
  std::map<request_id, seq> by_request_;
  seq next_{1};
  /// Nothing below is to be sent.
  seq look_from_{1};
  std::optional<time_point> last_look_;
  resend_rule rule_;
  /// Hears only of the answers to overtaken commands, which show that their relay still delivers.
  resend_rule overtaken_rule_;
};

} // namespace paxtor::session
