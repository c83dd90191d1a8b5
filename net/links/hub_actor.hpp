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

#include <paxtor/message_type.hpp>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/join/address_hints.hpp"
#include "libpaxtor/session/join/joining.hpp"
#include "net/caf/runtime/own_actor.hpp"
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

  enum class link_end : std::uint8_t {
    silent,   ///< The wire may outlive it.
    closed,   ///< By the peer or the network. The same, and users' messages may still come.
    rejected, ///< By this node, or with its wire. The wire ends at once.
  };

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
    /// A hint has led to the peer, so its name may not.
    bool is_hinted = false;
  };

  /// A call to a hint's address, from its handshake until the answer to the hello.
  struct hinted_call {
    std::uint64_t id = 0;
    clock::time_point until;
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
  void adopt(const connection_ptr& by, const session::hello_frame& hello);
  void drop_link(paxtor::node_id node, const std::string& why, link_end how);
  /// Tells link_down of a node whose link has ended.
  void finish(paxtor::node_id node);
  void refuse(const connection_ptr& whom, paxtor::node_id node,
              const session::link_refusal& refusal);
  /// False: it has told that a short time ago.
  bool tell_refused(const std::string& what);
  [[nodiscard]] session::hello_frame with_secret(session::hello_frame hello) const;
  void greet(const connection_ptr& whom, voter_id meant_for = {});
  /// It has said hello, or has gone. False: it was no stranger.
  bool forget_stranger(const connection_ptr& whom);
  void greet_all();
  [[nodiscard]] session::connection_use use_of(const connection_ptr& which) const;
  void on_listening(const std::string& where, const std::string& bound_to);
  void publish_self();
  /// Whether the other side's certificate has the name that it says; else it is told, and cut.
  [[nodiscard]] bool is_certified(const connection_ptr& from, const session::hello_frame& hello);
  /// Whether another voter answers than was asked for there: then it is called again, later.
  [[nodiscard]] bool is_another(const connection_ptr& from, const session::hello_frame& hello);
  /// Whether a hello is of the node that the connection was made for, and names no voter that
  /// another node is linked as.
  [[nodiscard]] bool is_genuine(const connection_ptr& from,
                                const session::hello_frame& hello) const;
  [[nodiscard]] static session::second_connection as_second(const connection_ptr& fresh,
                                                            const link& known);
  [[nodiscard]] session::hello_origin origin_of(const connection_ptr& from,
                                                const session::hello_frame& hello) const;
  void tell(const caf::message& event);
  [[nodiscard]] hub_counters status() const;

  // -- driving session::joining (hub_joining.cpp) -------------------------------------------------
  /// Moves what `joining` owns out of the options.
  [[nodiscard]] static session::join_setup take_join_setup(hub_options& options);
  [[nodiscard]] static time_point join_now();
  /// Reports the state of the calls, and returns when `joining` or the hints need the next tick.
  [[nodiscard]] clock::time_point join_due();
  void report_calls();
  void report_revocations();
  /// Carries out what `joining` wants done, until it wants nothing more.
  void follow_joining();
  void carry_out(session::join_effect effect);
  void on_cluster_known(const session::cluster_known& known);
  void on_became_client();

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

  // -- driving session::address_hints (hub_hints.cpp) ---------------------------------------------
  [[nodiscard]] static session::address_kind kind_of(const std::string& address);
  /// The hints for a hello on this connection.
  [[nodiscard]] std::vector<session::address_hint> hints_for(connection& whom) const;
  /// Learns from a hello that has made a link, or has come on one.
  void take_hints(connection& from, const session::hello_frame& hello,
                  const std::vector<session::address_hint>& hints);
  void on_hint_dialed(std::uint64_t id, const connection_ptr& by);
  /// Whether a hint has led this node or the sender astray: then the connection is cut.
  [[nodiscard]] bool is_misled(const connection_ptr& from, const session::hello_frame& hello);
  /// Does nothing unless it is a hinted call.
  void end_hinted_call(const connection_ptr& which, session::hint_outcome outcome);

  // -- hub_actor.cpp ------------------------------------------------------------------------------
  void probe(const session::address_probe& host);
  void try_target(std::uint64_t id, target& one);
  void try_hint(const session::hint_call& call);
  /// Makes a connection for users' messages.
  void dial_wire(paxtor::node_id node, std::uint64_t ticket, const endpoint& where);
  /// On the connector's thread.
  [[nodiscard]] bool keeps_wire(paxtor::node_id peer) const;
  void tick();
  void arm();
  void look_at_links(clock::time_point now);
  void stop();

  std::shared_ptr<peer_table> peers_;
  hub_options options_;
  session::joining join_;
  session::address_hints hints_{kind_of};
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
  /// The listener's IP address, which may be a wildcard, and its port.
  std::optional<endpoint> bound_to_;

  std::map<std::uint64_t, target> targets_;
  std::uint64_t last_target_ = 0;
  std::map<connection_ptr, hinted_call> hinted_calls_;
  std::map<paxtor::node_id, link> links_;
  std::map<paxtor::node_id, ending> ending_;
  /// Accepted connections that have not said hello, and until when they may take.
  std::map<connection_ptr, clock::time_point> ungreeted_;
  /// These, and those on their way here from the connector.
  std::atomic<std::size_t> strangers_at_door_ = 0;
  /// Why links were refused, and when that was told.
  std::map<std::string, clock::time_point> told_;

  /// Before it this process may have slept: then silence proves nothing about others.
  clock::time_point awake_since_;
  clock::time_point next_ping_;
  clock::time_point wake_at_;
  std::uint64_t wake_number_ = 0;
  bool stopped_ = false;
  log_limiter bad_frames_;
  log_limiter turned_away_{std::chrono::seconds{10}};
  log_limiter backups_differ_{std::chrono::seconds{15}};
  log_limiter duplicate_names_;
  std::uint64_t relayed_ = 0;
  std::uint64_t reached_self_ = 0;
  /// A hub lives until it is told to stop, whoever forgets its handle.
  caf::strong_actor_ptr keep_;
};

} // namespace paxtor::net

// With CAF 1.x the spelling makes the type id. Without the leading colons it is control_report's.
PAXTOR_MESSAGE_TYPE(::paxtor::net::connection_ptr)
