#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_io.hpp"

namespace paxtor::session {

struct acquire_request {
  registry::acquire command;
  std::optional<time_point> deadline;
  /// Set once the registry has queued it, under this number.
  seq queued_as{};
  /// The deadline has passed, or it was cancelled: it ends as withdrawn unless the grant came
  /// first.
  bool withdrawing = false;
  bool withdraw_sent = false;
  time_point give_up{};
  std::string why{};
};

struct resolve_request {
  term name;
  registry::singleton_spec spec;
  std::optional<time_point> deadline{};
};

/// Any other command: it is sent in the session, and answered once.
struct command_request {
  /// Never null. The command_queue shares it.
  std::shared_ptr<registry::command> command;
  std::optional<time_point> deadline;
  /// An earlier session has sent it, and ended before the answer.
  bool sent_before = false;
};

/// A question, a proof of another's end (F4), or a wish for other voters (L6): sent again until it
/// is answered.
struct ask_request {
  std::variant<registry::query, registry::certify_end, change_voters> what;
  std::optional<time_point> deadline;
  time_point sent_at{};
  unsigned tries = 0;
};

using request = std::variant<acquire_request, resolve_request, command_request, ask_request>;

/// Whose request it is, if it is an actor's.
[[nodiscard]] std::optional<local_actor_id> actor_of(const request& what);

/// Until when it may take; nullopt: for ever.
[[nodiscard]] std::optional<time_point> deadline_of(const request& what);

/// V1: the feature level that its command needs.
[[nodiscard]] std::uint64_t level_needed(const request& asked);

/// The requests of a node that have no outcome yet. Owned by the agent.
///
/// I20 each gets exactly one outcome.
class request_table {
public:
  /// One more fails as `overloaded`. (command_queue::max_backlog bounds those among them that are
  /// not yet sent.)
  static constexpr std::size_t max_requests = 1'000'000;

  /// REQUIRES: `io` outlives this.
  explicit request_table(agent_io& io) : io_(io) {}

  [[nodiscard]] request_id next_id() { return last_ = last_.next(); }
  /// `asker`: the actor of this node that waits for the outcome. Not valid(): none is known.
  const request& add(request_id id, request what, local_actor_id asker);
  /// Null: it has its outcome.
  [[nodiscard]] request* find(request_id id);
  [[nodiscard]] std::size_t size() const { return all_.size(); }
  /// In the order they were asked for.
  [[nodiscard]] std::vector<request_id> ids() const;

  // REQUIRES, for these three: it has no outcome.
  void complete(request_id id, completion what);
  void fail(request_id id, errc code, std::string detail);
  /// nullopt: the cluster's reply is not of the type that the request wants.
  void reply(request_id id, std::optional<registry::report> result);

  /// Those of this actor: its locks and the entries that it owns.
  [[nodiscard]] std::set<request_id> of_actor(local_actor_id actor) const;
  /// True if its command has an `overwritten_key`, and its owner has written that key again since.
  [[nodiscard]] bool is_superseded(request_id id) const;
  /// Those that one of these actors waits for. It looks at all requests.
  [[nodiscard]] std::vector<request_id> asked_by(const std::set<local_actor_id>& askers) const;
  /// The resolve_request `id` waits to hear where its singleton lives, from now on.
  void await_name(request_id id, const term& name) { of_names_.insert({name, id}); }
  /// Those that wait to hear where this singleton lives.
  [[nodiscard]] std::set<request_id> of_name(const term& name) const;
  [[nodiscard]] bool is_awaited(const term& name) const;
  /// Each is an ask_request.
  [[nodiscard]] const std::set<request_id>& asks() const { return asks_; }

  /// V1: holds a request back until a renewal numbered above `last_renewal` has told the level.
  void hold_for_level(request_id id, std::uint64_t last_renewal) {
    held_.try_emplace(id, last_renewal);
  }
  [[nodiscard]] bool is_held(request_id id) const { return held_.contains(id); }
  /// Takes those that waited for the answer to this renewal, in the order they were asked for.
  [[nodiscard]] std::vector<request_id> take_held(std::uint64_t renewal);

  /// The registry queued this acquire under `number`.
  void queued(request_id id, seq number);
  /// Not valid(): none.
  [[nodiscard]] request_id queued_as(seq number) const;
  /// The session is over, and so are its queues.
  void unqueue_all();

  /// An acquire is withdrawn: it has no outcome before the cluster says which, until `give_up`.
  void withdraw(request_id id, time_point give_up, std::string why);
  /// Takes one whose deadline has passed; not valid(): there is none.
  [[nodiscard]] request_id take_due();
  [[nodiscard]] std::optional<time_point> next_deadline() const;

private:
  struct entry {
    request asked;
    local_actor_id asker;
  };

  agent_io& io_;
  request_id last_;
  std::map<request_id, entry> all_;
  std::set<std::pair<time_point, request_id>> deadlines_;
  std::set<std::pair<local_actor_id, request_id>> of_actors_;
  std::set<std::pair<term, request_id>> of_names_;
  /// The latest command of each owner and `overwritten_key`, while it has no outcome.
  std::map<std::pair<local_actor_id, term>, request_id> latest_writes_;
  std::set<request_id> asks_;
  std::map<request_id, std::uint64_t> held_;
  std::map<seq, request_id> queued_;
};

} // namespace paxtor::session
