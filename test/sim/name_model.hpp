#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// What a name or an entry that is not there is said to be.
inline constexpr const char* nothing_there = "nothing";

/// Whether the node has the type and the labels, and reads state of this schema.
[[nodiscard]] bool can_host(const registry::open_session& host,
                            const registry::singleton_spec& what, std::uint64_t schema = 0);

/// Where the log says that singletons are: each name is started only after its end before is an
/// entry, on a node that can host it (R5), and nobody is sent to another place. Naive, and written
/// apart from the registry.
class name_model {
public:
  struct life {
    session_id host;
    token grant;
    local_actor_id actor; ///< not valid() while it starts
    registry::singleton_spec spec{};
    bool for_message = false;
  };

  /// Null if no node has the singleton.
  [[nodiscard]] const life* find(const term& name) const;
  [[nodiscard]] bool runs_under(const term& name, token grant) const {
    return find(name) != nullptr && find(name)->grant == grant;
  }

  /// `host`: what the session said of its node when it opened.
  /// `for_message`: it may take the spare room of a full host (C18).
  [[nodiscard]] verdict started_by_order(index at, session_id to,
                                         const registry::open_session& host,
                                         const registry::start_singleton& what,
                                         bool for_message = false);

  /// It moves, to a place that was chosen before it has ended.
  void moves(const term& name) { moving_.insert(name.text()); }
  /// Until it runs again, hosts that could not start it are passed over.
  void start_failed(const term& name) { failed_.insert(name.text()); }
  /// The last entry started something on a node that votes.
  [[nodiscard]] bool started_with_voters() const { return !with_voters_.empty(); }
  /// Could another host it (R5)? `hosts`: the nodes that may be given singletons.
  [[nodiscard]] verdict placed(const std::vector<const registry::open_session*>& hosts);

  /// Its node says that it runs.
  void runs(session_id host, const term& name, token grant, local_actor_id actor);
  /// Its node says that it ended, or could not be started.
  void ended(session_id host, const term& name, token grant);
  void end_session(session_id who);
  /// B1: the `begin` entry orders anew each start that no host has confirmed.
  void forget_unstarted();

  /// Somebody is told where it lives.
  [[nodiscard]] verdict located(const registry::location& where) const;

  /// One line, equal to that of the answer to query_name.
  [[nodiscard]] std::string text(const std::string& name) const;

  /// The names that changed since this was last asked.
  [[nodiscard]] std::set<std::string> take_touched() { return std::exchange(touched_, {}); }

private:
  std::map<std::string, life> all_;
  std::set<std::string> touched_;
  std::set<std::string> moving_;
  std::set<std::string> failed_;
  /// What the last entry started on nodes that vote.
  std::vector<registry::start_singleton> with_voters_;
};

/// The same line, of the answer to a query_name.
[[nodiscard]] std::string text_of(const std::optional<singleton_report>& what);

/// Entries as the log says: the first put of a key stays until its owner ends, if it has one.
class entry_model {
public:
  [[nodiscard]] verdict put(owner_id from, const registry::put& what, const std::string& answered);
  void end_owner(owner_id who);
  void end_session(session_id who);

  /// The value under `bucket/key`, or "nothing".
  [[nodiscard]] std::string text(const std::string& place) const;
  [[nodiscard]] std::size_t size() const { return all_.size(); }

  /// The places that changed since this was last asked.
  [[nodiscard]] std::set<std::string> take_touched() { return std::exchange(touched_, {}); }

private:
  struct entry {
    std::string value;
    bool owned = false;
    owner_id owner;
  };

  template <class Ends>
  void erase(Ends&& ends);

  std::map<std::string, entry> all_;
  std::set<std::string> touched_;
};

/// The same, of the answer to a query_get.
[[nodiscard]] std::string text_of(const std::optional<stored_entry>& what);

} // namespace paxtor::sim
