#pragma once

/// \file
/// Rule L5 as one state machine: how a node finds, founds or rejoins its cluster.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/join/admission.hpp"
#include "libpaxtor/session/join/cluster_choice.hpp"
#include "libpaxtor/session/join/founding_guard.hpp"
#include "libpaxtor/session/join/hellos.hpp"
#include "libpaxtor/session/join/join_messages.hpp"
#include "libpaxtor/session/join/list_watch.hpp"
#include "libpaxtor/session/join/rival_watch.hpp"

namespace paxtor::session {

struct join_setup {
  /// The node's hello. With `voter`, the store supplies its id, cluster, voters and openings.
  hello_frame self;
  /// The entries of its --voters list, without the node itself.
  std::vector<paxos::member> listed;
  /// Only on a voter or standby.
  std::optional<voter_start> voter;
  /// How long a voter with a blank store listens before it may found; zero with first_start.
  duration founding_wait{};
  address_match same_address = nullptr;
  /// The driver's times: a peer that lives is heard at least so often, and a call takes at most so
  /// long.
  duration ping_every{};
  duration dial_timeout{};
};

/// How the driver's calls to one voter stand.
struct call_state {
  /// The last attempt has failed.
  bool failed = false;
  /// The node that is linked under the voter's name; not valid() if there is none.
  node_id linked{};

  bool operator==(const call_state&) const = default;
};

/// Who made the connection on which a hello has arrived.
enum class hello_origin : std::uint8_t {
  caller,     ///< the peer
  callee,     ///< this node, and the peer has the name that was expected there, if any
  unexpected, ///< this node, and the peer has another name
};

/// A hello has arrived from a node that is linked by another connection.
struct second_connection {
  node_id peer;
  /// True if this node has made the connection: the second one, and that of the link.
  bool is_own_call = false;
  bool link_is_own_call = false;
  /// The time since the link came up, and since its last byte arrived.
  duration link_age{};
  duration link_silence{};
};

/// What a connection is to the driver.
enum class connection_use : std::uint8_t {
  link,           ///< it carries the link with the peer
  open_call,      ///< this node has made it, and waits for the peer's hello
  overtaken_call, ///< the same, but the peer's own call has made a link meanwhile
  peers_call,     ///< the peer has made it, and it carries no link yet
};

struct hello_ruling {
  hello_verdict verdict = hello_verdict::link;
  /// Set with hello_verdict::refuse.
  link_refusal refusal{};
};

/// For `paxtor status`: this node's warnings, and those in the hellos of its voters.
struct join_warnings {
  std::vector<std::string> lines;
  /// The other nodes whose --voters list is out of date.
  std::vector<std::string> outdated_lists;
};

/// Owns a node's hello, judges those of its peers, chooses its cluster, and decides whether its
/// store may found a cluster, start voting, or must stop (L5). Pure. The hub drives it in
/// production, and test/sim/join_side in the simulator.
///
/// The driver makes the connections and writes the store. It reports what happens, then calls
/// `take_output` and carries out the effects in order, until there are none.
///
/// I131 a node's cluster never changes once its hello names one.
class joining {
public:
  /// A join that is blocked for longer is logged.
  static constexpr std::chrono::seconds blocked_for{2};
  /// A rival cluster is logged again after this time.
  static constexpr std::chrono::minutes rival_reminder{1};

  joining(join_setup setup, time_point now);

  // -- from the links -----------------------------------------------------------------------------

  /// The node's port is open, and peers reach it at `endpoint`.
  void listening(time_point now, const std::string& endpoint);

  /// What the node's revocation lists hold now, as in its hello.
  void revocations_are(std::uint64_t count, std::uint64_t digest);

  /// Returns whether the hello names this node's store, or one that another node is linked with.
  [[nodiscard]] bool is_impostor(const hello_frame& hello) const;

  /// Returns whether the second connection takes over the link. If so, the driver judges its hello
  /// as usual, and closes the first one on `link`. If not, it closes the second one.
  [[nodiscard]] bool replaces_link(const second_connection& second) const;

  /// Returns whether the driver sends `greeting` on a connection before it links by it. Changed
  /// hellos go only to links and open calls, so the peer may lack the latest one.
  [[nodiscard]] static bool needs_greeting(connection_use use);

  /// Judges a hello. On `link`, the driver calls `linked` unless it has no room for the peer.
  /// REQUIRES: drop_voter_claims was applied to it.
  [[nodiscard]] hello_ruling judge(time_point now, const hello_frame& hello, hello_origin origin);

  /// Notes a hello that may forbid founding. `judge` does so too. The driver calls it for a voter
  /// that it turns away only because its certificate needs an entry in this node's list.
  void heard(const hello_frame& hello);

  /// Returns whether a linked node counts as the voter of its name, so that the driver need not
  /// call that voter. A caller from another cluster may have the same name.
  [[nodiscard]] bool stands_for_its_name(const hello_frame& hello) const;

  /// A link is up, or the peer's hello has changed.
  void linked(time_point now, const hello_frame& hello);
  void unlinked(node_id node);

  /// The state of all calls to voters, by name.
  void calls_are(std::map<std::string, call_state> calls);

  /// A linked voter or standby has sent its formation report.
  void step(time_point now, const paxos::formation_report& report);

  // -- from the store and the roles ---------------------------------------------------------------

  void step(const formation_stored& done);
  void step(const openings_stored& done);
  void step(const level_applied& news);
  /// The node's own log names these voters.
  void log_names(time_point now, const voters_now& voters);

  // -- time and output ----------------------------------------------------------------------------

  /// Call it at `next_wake`, and at least once a second.
  void tick(time_point now);
  /// When `tick` and `take_output` have work that must not wait; `now` at the earliest.
  [[nodiscard]] std::optional<time_point> next_wake(time_point now) const;

  [[nodiscard]] std::vector<join_effect> take_output(time_point now);

  // -- state --------------------------------------------------------------------------------------

  /// What the node says of itself, without its warnings.
  [[nodiscard]] const hello_frame& self() const { return self_; }
  /// The hello to send.
  [[nodiscard]] hello_frame greeting() const;
  /// The node's --voters list.
  [[nodiscard]] const paxos::configuration& listed() const { return listed_; }
  /// Returns whether that list has this name.
  [[nodiscard]] bool is_listed(const std::string& name) const { return listed_.contains(name); }
  /// Returns whether a voter has this name. Until the voters are known, the list decides.
  [[nodiscard]] bool is_voter(const std::string& name) const;
  /// As in the last `join_blocked`.
  [[nodiscard]] const std::string& obstacle() const { return obstacle_; }
  [[nodiscard]] join_warnings warnings() const;

private:
  /// The cluster whose word on the voters counts.
  [[nodiscard]] cluster_id home() const { return self_.cluster.valid() ? self_.cluster : chosen_; }
  [[nodiscard]] bool has_listed_address(const hello_frame& hello) const;
  [[nodiscard]] given_voter ask_listed(const std::string& name) const;
  [[nodiscard]] std::vector<given_voter> ask_all_listed() const;
  [[nodiscard]] link_refusal refuse(const hello_frame& peer, std::string why, bool peer_called);

  /// Draws all conclusions from the inputs so far.
  void settle(time_point now);
  /// Chooses the cluster while the node has none, and else checks that it has a quorum.
  void decide(time_point now);
  founding_guard::ruling guard_founding(time_point now, const std::vector<given_voter>& given);
  void check_quorum(time_point now);
  /// V3: tells when a voter of the cluster has reached a level at which nodes serve. Until then,
  /// returns the highest level that one has told.
  [[nodiscard]] std::optional<std::uint64_t> follow_level();
  void check_rivals(time_point now);
  void report_conflict(std::string conflict);
  void set_obstacle(time_point now, std::string why);
  void follow_admission(time_point now);
  /// S8: has the store remember this, if it does not already.
  void remember_leases(const lease_memory& memory);

  void choose(time_point now, cluster_id cluster);
  void set_cluster(time_point now, cluster_id cluster);
  void take_voters(time_point now, const voters_now& voters);
  void take_home_voters(time_point now);

  hello_frame self_;
  /// The --voters list. The node itself comes last, without an address.
  paxos::configuration listed_;
  duration founding_wait_;
  duration ping_every_;
  duration dial_timeout_;
  std::map<node_id, hello_frame> linked_;
  std::map<std::string, call_state> calls_;

  /// The cluster that the list or the callers lead to. A blank store has yet to take it over.
  cluster_id chosen_;
  /// An input may have changed what `decide` finds.
  bool undecided_ = false;
  bool is_level_served_ = false;
  std::string conflict_;
  std::string obstacle_;
  std::optional<time_point> log_obstacle_at_;

  std::optional<admission> admission_;
  lease_memory leases_;
  /// The hello names the founders of the store's cluster.
  bool formed_ = false;
  /// Only while the store names no cluster.
  std::optional<founding_guard> guard_;
  std::optional<time_point> founding_due_;

  rival_watch rivals_;
  std::vector<std::string> rival_warnings_;
  time_point next_rival_reminder_;
  std::string replaced_;
  list_watch lists_;

  std::vector<join_effect> out_;
};

} // namespace paxtor::session
