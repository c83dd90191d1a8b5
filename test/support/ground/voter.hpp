#pragma once

#include <array>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/paxos/acceptor.hpp"
#include "libpaxtor/session/voter/applier.hpp"
#include "libpaxtor/session/voter/leader_side.hpp"

namespace paxtor::ground {

struct voter_output {
  /// To other voters; what passes between the own roles was delivered inside.
  std::vector<paxos::outgoing> send;
  std::vector<session::to_node> to_nodes;
  std::vector<session::to_voter> to_voters;
  std::vector<session::leader_output::relay> relays;
  std::vector<paxos::write> writes;
  /// What the log has told people; questions about it are answered with the present.
  std::vector<registry::told_event> events;
};

/// How the roles of a voter take turns.
struct turns {
  /// Draws whose turn it is, and how much of its mailbox it takes. None: one after the other, all
  /// that has come.
  std::optional<generator> order;
  /// How often, in percent, a turn comes later: then voter::busy() is true.
  unsigned late_percent = 0;
};

/// A whole voter in one thread: the objects that the actors of a voter own in production (acceptor,
/// leader side, applier), each with a mailbox of its own. Writes of all roles share one sequence of
/// ids here.
class voter {
public:
  voter(const paxos::recovered& state, const paxos::configuration& initial,
        const paxos::timing& times, const paxos::limits& bounds,
        const session::lease_options& leases, generator random, time_point now,
        std::size_t effect_bytes = session::registrar::max_effect_bytes, turns how = {},
        registry::cell_storage cells = {});

  voter(const voter&) = delete;
  voter& operator=(const voter&) = delete;

  /// From another voter.
  void step(time_point now, const paxos::envelope& message);
  void step(time_point now, const session::node_frame& frame,
            const session::certificate_identity& certificate = {});
  void step(time_point now, node_id from, session::node_message message);
  /// `unix_ms`: see leader_side.
  void tick(time_point now, std::uint64_t unix_ms = 0);
  /// All writes up to and including `id` are durable.
  void persisted(time_point now, write_id id);

  void introduce(std::string name, std::string address);
  void ask_of(const std::vector<voter_id>& voters);
  void set_seal(paxos::process_seal seal) { leader_.set_seal(std::move(seal)); }
  /// L7: it should run on while get_proposer().hands_over().
  void retire(time_point now);

  /// Delays the applier's `log_news` to the leader side, while the learner's messages to the
  /// proposer go on. In production, the leader side can take a turn between the two.
  void hold_log_news() { holds_log_news_ = true; }
  void release_log_news();

  /// The threads that write and read the cell store have work.
  [[nodiscard]] bool writes_cells() const { return cell_writer_.has_value(); }
  [[nodiscard]] bool reads_cells() const { return !cell_reads_.empty(); }
  /// One transaction, and one read. Each REQUIRES that there is such work.
  void write_cells(time_point now);
  void read_cells(time_point now);

  /// Lets the roles take their turns, and hands out what they want.
  [[nodiscard]] voter_output take_output();
  /// Somebody's turn is still to come: call take_output() again a little later.
  [[nodiscard]] bool busy() const;

  [[nodiscard]] session::grant_terms terms() const { return leader_.terms(); }
  [[nodiscard]] const paxos::leadership& state() const { return leader_.state(); }
  [[nodiscard]] const paxos::acceptor& get_acceptor() const { return acceptor_; }
  [[nodiscard]] const paxos::proposer& get_proposer() const { return leader_.get_proposer(); }
  [[nodiscard]] const paxos::learner& get_learner() const { return applier_.get_learner(); }
  [[nodiscard]] const session::applier& get_applier() const { return applier_; }
  /// The last entry that is applied to machine().
  [[nodiscard]] index applied() const { return applier_.applied(); }
  [[nodiscard]] const registry::machine& machine() const { return applier_.machine(); }

private:
  using input = std::function<void()>;
  using mailbox = std::deque<input>;

  [[nodiscard]] mailbox& box_of(paxos::role role) {
    return boxes_.at(static_cast<std::size_t>(role));
  }
  void put(paxos::role to, voter_id from, const paxos::message& message);
  void run();
  [[nodiscard]] std::optional<paxos::role> next();
  void turn(paxos::role role);
  void turn_of_acceptor();
  void turn_of_leader();
  void turn_of_applier();
  void tell_leader(const session::log_news& news);
  void route(std::vector<paxos::outgoing> all);
  void write(paxos::role role, std::vector<paxos::write> all);
  /// L4: one tick later, so the log has moved on, as it has in production.
  void make_snapshot();

  voter_id self_;
  time_point now_;
  turns how_;
  registry::cell_storage cells_;
  paxos::acceptor acceptor_;
  session::leader_side leader_;
  session::applier applier_;
  std::array<mailbox, 3> boxes_;
  /// By this voter's ids: whose write it is, and its id there.
  std::map<write_id, std::pair<paxos::role, write_id>> writing_;
  write_id last_write_;
  std::optional<paxos::snapshot_task> making_;
  /// I50: the registry's own image after the task's last slot.
  std::optional<blob> expected_;
  std::optional<session::cell_writer> cell_writer_;
  std::deque<session::cell_read> cell_reads_;
  bool holds_log_news_ = false;
  std::vector<session::log_news> held_log_news_;
  voter_output out_;
};

} // namespace paxtor::ground
