#pragma once

/// \file
/// The hub's inside: see hub.hpp for what it is and the messages it takes.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/response_promise.hpp>
#include <caf/result.hpp>
#include <nlohmann/json_fwd.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/join/founding_guard.hpp"
#include "libpaxtor/session/join/rival_watch.hpp"
#include "net/caf/own_actor.hpp"
#include "net/links/connector.hpp"
#include "net/links/guardian_server.hpp"
#include "net/links/hub.hpp"
#include "net/links/user_wires.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/transport.hpp"

namespace paxtor::net {

/// Owned by CAF; ends with stop_atom.
///
/// I27 a node is in the peers exactly while it is in links_, and every link_up is followed by one
/// link_down or the hub's end.
/// I28 a target has at most one attempt under way.
class hub_actor : public own_actor {
public:
  hub_actor(caf::actor_config& cfg, std::shared_ptr<peer_table> peers, hub_options options,
            std::unique_ptr<certificates> tls, caf::actor broker);

  caf::behavior make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "paxtor.hub"; }

  /// Any thread, before messages flow.
  [[nodiscard]] bool open_port(const endpoint& where, std::string& why);
  [[nodiscard]] std::uint16_t port() const { return port_; }

protected:
  [[nodiscard]] bool takes_from_afar(const caf::mailbox_element& what) const override;

private:
  using clock = std::chrono::steady_clock;

  enum class phase : std::uint8_t { waiting, dialing, greeting, linked };

  /// Somebody to stay connected with.
  struct target {
    std::string name; ///< empty for link_to
    endpoint address;
    /// The log and this node's settings may name two: they take turns until one answers.
    std::optional<endpoint> other;
    std::string other_problem;
    std::size_t first_address = 0; ///< as in connector::call
    phase state = phase::waiting;
    clock::time_point next_try;
    std::chrono::milliseconds backoff{0};
    connection_ptr link;
    paxtor::node_id node;
    std::optional<clock::time_point> forget_at;
    std::string last_problem;
    /// Who asked for a way to this node, and has not heard what came of it.
    std::vector<std::pair<paxtor::node_id, caf::response_promise>> asked;
  };

  struct link {
    session::hello_frame hello;
    connection_ptr by;
    clock::time_point since;
  };

  /// The other side has ended its link. Its users' messages may still be on their way: link_down is
  /// told behind them, or then.
  struct ending {
    session::hello_frame hello;
    clock::time_point until;
  };

  // -- links (hub_links.cpp) ----------------------------------------------------------------------
  void on_frame(const connection_ptr& from, const std::string& bytes);
  void on_hello(const connection_ptr& from, session::hello_frame hello);
  void on_closed(const connection_ptr& which, const std::string& why);
  void adopt(const connection_ptr& by, session::hello_frame hello);
  /// `cut`: it is no use to wait for what may still come.
  void drop_link(paxtor::node_id node, const std::string& why, bool cut);
  /// Tells link_down of a node whose link has ended.
  void finish(paxtor::node_id node);
  void refuse(const connection_ptr& whom, const session::hello_frame& theirs,
              const std::string& why);
  void tell_refused(const std::string& what);
  void greet(const connection_ptr& whom);
  /// It has said hello, or has gone. False: it was no stranger.
  bool forget_stranger(const connection_ptr& whom);
  void greet_all();
  void on_listening(const std::string& where);
  void publish_self(bool first);
  /// Whether the other side's certificate has the name that it says; else it is told, and cut.
  [[nodiscard]] bool is_certified(const connection_ptr& from, const session::hello_frame& hello);
  /// Whether another voter answers than was asked for there: then it is called again, later.
  [[nodiscard]] bool is_another(const connection_ptr& from, const session::hello_frame& hello);
  /// As far as is known; at first, whom this node was told.
  [[nodiscard]] bool names_voter(const std::string& name) const;
  /// Whether a hello is of the node that the connection was made for, and names no voter that
  /// another node is linked as.
  [[nodiscard]] bool is_genuine(const connection_ptr& from,
                                const session::hello_frame& hello) const;
  /// Whether a second connection with a linked node takes the place of the first.
  [[nodiscard]] bool replaces(const connection_ptr& fresh, const link& known) const;
  void choose(cluster_id id);
  /// Why there is no cluster for this node, or none that can go on; empty: nothing is in the way.
  void hindered(std::string why);
  /// It is known: further hellos say so, and who says otherwise is linked no more.
  void set_cluster(cluster_id id);
  /// What linked nodes of this cluster say of its voters.
  void take_home_voters();
  /// The cluster whose word on the voters counts.
  [[nodiscard]] cluster_id home() const {
    return options_.self.cluster.valid() ? options_.self.cluster : chosen_;
  }
  /// Takes over who votes, if that is news.
  void take_voters(const session::voters_now& news);
  void tell(const caf::message& event, bool formation_too);
  [[nodiscard]] std::string status() const;

  // -- the cluster (hub_cluster.cpp) --------------------------------------------------------------
  /// L5: chooses this node's cluster while it has none, and else checks that it has a quorum.
  /// `refused`: the hello of a listed voter that belongs to another cluster.
  void decide(const session::hello_frame* refused = nullptr);
  void check_quorum();
  /// The sender advertises the address that this node's list gives for its name.
  [[nodiscard]] bool is_listed_address(const session::hello_frame& hello) const;
  [[nodiscard]] session::given_voter ask_listed(const std::string& name) const;
  [[nodiscard]] std::vector<session::given_voter> ask_all_listed() const;
  void listen_before_founding();
  /// Also tells the voter's supervisor whether it may found.
  [[nodiscard]] session::founding_guard::ruling
  guard_founding(const std::vector<session::given_voter>& given);
  void on_refused_hello(const connection_ptr& from, const session::hello_frame& hello);
  void check_rivals(clock::time_point now);
  /// Notes whether the sender's --voters list is out of date.
  void check_list(const session::hello_frame& hello);
  void check_all_lists();
  /// The timed part of the above; called at each tick.
  void review_cluster(clock::time_point now);
  /// options_.self with the current warnings.
  [[nodiscard]] session::hello_frame own_hello() const;
  /// Adds this node's warnings, and those in the hellos of its voters.
  void add_warnings(nlohmann::json& status) const;

  // -- targets (hub_targets.cpp) ------------------------------------------------------------------
  void add_target(std::string name, endpoint address, bool lasting);
  caf::result<std::string> link_to(paxtor::node_id node, const std::string& text);
  /// This target is linked, by whatever connection.
  void linked(target& one, paxtor::node_id node, const connection_ptr& by);
  /// Tells whoever asked for a way by this target what came of it.
  void tell_outcome(target& one);
  /// Stays connected with those that vote, and with no others for their sake.
  void follow_voters();
  void on_dialed(std::uint64_t id, const connection_ptr& by);
  void retry(target& one, const std::string& why);
  /// The next try goes to its other address, if it has one.
  static void take_turns(target& one);
  void retry_soon(target& one);
  [[nodiscard]] clock::duration jitter(std::chrono::milliseconds base);

  // -- hub_actor.cpp ------------------------------------------------------------------------------
  void try_target(std::uint64_t id, target& one);
  /// Makes a connection for users' messages.
  void dial_wire(paxtor::node_id node, std::uint64_t ticket, const endpoint& where);
  void tick();
  void arm();
  void look_at_links(clock::time_point now);
  void stop();

  std::shared_ptr<peer_table> peers_;
  hub_options options_;
  logger log_;
  caf::actor broker_;
  std::shared_ptr<wire_table> wires_ = std::make_shared<wire_table>();
  std::shared_ptr<guardian_server> guardians_;
  std::unique_ptr<transport> transport_;
  /// Gets the frames of nodes.
  std::shared_ptr<receiver> router_;
  std::unique_ptr<user_wires> users_;
  std::unique_ptr<connector> connector_;
  generator random_;
  std::atomic<std::uint16_t> port_ = 0;

  std::map<std::uint64_t, target> targets_;
  std::uint64_t last_target_ = 0;
  std::map<paxtor::node_id, link> links_;
  std::map<paxtor::node_id, ending> ending_;
  /// Accepted connections that have not said hello, and until when they may take.
  std::map<connection_ptr, clock::time_point> ungreeted_;
  /// These, and those on their way here from the connector.
  std::atomic<std::size_t> strangers_at_door_ = 0;
  /// Why links were refused, and when that was told.
  std::map<std::string, clock::time_point> told_;

  /// The voters that this node was given, by name.
  std::vector<std::string> given_;
  /// What more than half of them say; a node with a supervisor waits for its word, too.
  cluster_id chosen_;
  bool decide_soon_ = false;
  std::string hindrance_;
  std::string hindrance_logged_;
  clock::time_point hindered_since_;
  std::string conflict_;

  /// Only on a node that keeps a log and has started with an empty store.
  std::optional<session::founding_guard> founding_;
  std::optional<clock::time_point> founding_due_;
  bool may_found_ = false;
  bool founder_ = false;
  session::rival_watch rivals_;
  std::vector<std::string> rival_warnings_;
  clock::time_point next_rival_reminder_;
  std::string replaced_;
  /// The names of linked nodes, and of this one, whose --voters list is out of date.
  std::map<paxtor::node_id, std::string> outdated_;
  std::optional<clock::time_point> list_warning_due_;

  /// Before it this process may have slept: then silence proves nothing about others.
  clock::time_point awake_since_;
  clock::time_point next_ping_;
  clock::time_point wake_at_;
  std::uint64_t wake_number_ = 0;
  bool stopped_ = false;
  log_limiter bad_frames_;
  log_limiter turned_away_{std::chrono::seconds{10}};
  std::uint64_t relayed_ = 0;
  std::uint64_t reached_self_ = 0;
  /// A hub lives until it is told to stop, whoever forgets its handle.
  caf::strong_actor_ptr keep_;
};

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::net::connection_ptr)
