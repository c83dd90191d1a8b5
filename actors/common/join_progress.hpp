#pragma once

/// \file
/// What `join` waits for, and what it says if it waited in vain.

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <caf/error.hpp>

namespace paxtor::actors {

/// Written by the session agent, read by the thread that joins (or leaves). Thread-safe.
class join_progress {
public:
  enum class outcome : std::uint8_t { joined, refused, timed_out };

  void linked(const std::string& node);
  void unlinked(const std::string& node);
  /// S10: the join fails as soon as the holder of this node's name is known to be running.
  void yield_name();
  /// The last attempt to link with this voter failed. True if the log should say so now: this node
  /// has joined, and a certificate is refused since.
  bool no_link(const std::string& voter, std::string why);
  /// A peer refused this node, or the other way round.
  void turned_away(const std::string& why);
  /// Who votes, by the cluster's own word: not all of them have to be in this node's settings.
  void voters_are(std::vector<std::string> names);
  void formed();
  /// Too few voters say of which cluster they are, or have its log; empty: not so any more.
  void hindered(std::string why);
  /// This node's voters now belong to another cluster; empty: they no longer do.
  void replaced(std::string why);
  /// CAF's I/O thread is blocked; empty: it works again.
  void io_stalled(std::string why);
  void joined();
  /// For good: no use to wait on. False if it has joined already.
  bool refused(caf::error why);
  /// For now: waiting may help, as a dead predecessor's session runs out. False if that is known.
  bool name_taken(std::string detail, std::chrono::milliseconds free_within);
  /// The agent asks for no session any more. `told`: the cluster has heard of every end. The first
  /// word counts.
  void left(bool told);
  /// F4: after the order to leave: every owner and singleton has ended.
  void ended();

  [[nodiscard]] outcome wait(std::chrono::milliseconds timeout);
  /// S10: waits for `name_free_within`, unless the name's holder turns out to be running.
  [[nodiscard]] outcome wait_for_name();
  [[nodiscard]] bool wait_left(std::chrono::milliseconds timeout);
  [[nodiscard]] bool wait_ended(std::chrono::milliseconds timeout);
  /// It has left, and the cluster has heard of every end.
  [[nodiscard]] bool told() const;

  /// After a wait that failed: the error for the caller, who knows the voters that were given.
  [[nodiscard]] caf::error explain(const std::vector<std::string>& given, const std::string& self,
                                   std::chrono::milliseconds waited) const;

  /// Why the node `self`, which has joined, may have no lease.
  [[nodiscard]] std::string problem(const std::string& self) const;
  /// As last set by `replaced`.
  [[nodiscard]] std::string why_replaced() const;
  /// As last set by `io_stalled`.
  [[nodiscard]] std::string why_io_stalled() const;
  /// S10: how much longer the session of this node's previous process may keep its name.
  [[nodiscard]] std::chrono::milliseconds name_free_within() const;
  /// V3: a majority of the voters is linked, and the feature level is too old to serve at.
  [[nodiscard]] bool awaits_level() const;
  /// All of the given voters are linked, and nothing but time keeps them from founding a cluster.
  [[nodiscard]] bool about_to_found(const std::vector<std::string>& given,
                                    const std::string& self) const;

private:
  /// Those of `voters` that have no link.
  [[nodiscard]] std::vector<std::string> unlinked_of(const std::vector<std::string>& voters,
                                                     const std::string& self) const;
  [[nodiscard]] std::string cause(const std::vector<std::string>& voters,
                                  const std::string& self) const;
  /// Why there is no link to these, one after the other; those with one reason together.
  [[nodiscard]] std::string reasons_for(const std::vector<std::string>& silent) const;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::set<std::string> links_;
  std::map<std::string, std::string> problems_;
  std::set<std::string> refusals_;
  std::vector<std::string> voters_;
  std::optional<caf::error> refused_;
  std::string taken_;
  std::chrono::milliseconds name_free_within_{0};
  std::string hindrance_;
  std::string replaced_;
  std::string io_stalled_;
  bool yields_name_ = false;
  bool formed_ = false;
  bool joined_ = false;
  bool left_ = false;
  bool told_ = false;
  bool ended_ = false;
};

} // namespace paxtor::actors
