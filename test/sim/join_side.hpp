#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/join/joining.hpp"
#include "test/sim/model_store.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;

/// Drives session::joining in one life of a process, as hub and supervisor do in production. It
/// calls the voters, carries hellos and formation reports over connections that keep their order,
/// and writes the store. It holds no rule of L5.
class join_side {
public:
  /// `store`: null on a client node.
  join_side(sim_context& all, process& home, model_store* store, generator random);

  void start();
  /// Closes all connections, as the kernel does.
  void process_ended();
  /// The own log names these voters.
  void log_names(const session::voters_now& voters);
  void level_applied(std::uint64_t level);

  [[nodiscard]] bool is_linked(process_number peer) const { return links_.contains(peer); }
  /// Returns whether it is linked with every voter that it calls.
  [[nodiscard]] bool reaches_all_voters() const;
  /// A cut has broken one of its connections, and it has not noticed that yet.
  [[nodiscard]] bool has_broken_connection() const;
  /// The node has said that its cluster was replaced.
  [[nodiscard]] bool replaced() const { return replaced_; }
  [[nodiscard]] const session::joining& get() const { return join_; }

private:
  struct connection_end {
    process* home = nullptr;
    std::uint64_t life = 0;
    /// nullopt: the other end has closed.
    std::deque<std::optional<session::frame>> inbox{};
    moment last_arrival{};
    moment last_heard{};
    bool closed = false;
  };

  struct connection {
    connection_end caller;
    connection_end callee;
    /// A cut has swallowed something, so nothing arrives any more.
    bool broken = false;
    /// Its caller has been linked by another connection while it waited for the answer.
    bool overtaken = false;
  };
  using connection_ptr = std::shared_ptr<connection>;

  struct link {
    connection_ptr by;
    node_id node;
    voter_id voter;
    moment since;
  };

  struct call {
    /// It is in the list or votes. Otherwise only the own store names it.
    bool named = false;
    /// It is called again when its link breaks.
    bool lasting = true;
    bool under_way = false;
    bool failed = false;
    duration backoff{};
    moment next_try{};
  };

  [[nodiscard]] connection_end& near_end(connection& wire) const;
  [[nodiscard]] connection_end& far_end(connection& wire) const;
  [[nodiscard]] bool is_cut_from(const process& peer) const;
  [[nodiscard]] session::connection_use use_of(const connection_ptr& wire) const;
  [[nodiscard]] session::second_connection as_second(const connection& wire,
                                                     const link& known) const;

  void dial(process_number number);
  void call_failed(process_number number, bool refused);
  void send(const connection_ptr& wire, std::optional<session::frame> frame);
  void receive(const connection_ptr& wire);
  void on_hello(const connection_ptr& wire, session::hello_frame hello);
  void adopt(const connection_ptr& wire, const session::hello_frame& hello);
  void refuse(const connection_ptr& wire, const session::link_refusal& refusal);
  void close(connection_ptr wire, bool refused = false);
  void close_silent();

  void tick();
  void arm();
  void follow();
  void carry_out(const session::join_effect& effect);
  void carry_out(const session::voter_order& order);
  void follow_voters(const paxos::configuration& voters);
  void write_next();
  void finish_write();
  /// L5: no store founds a cluster after an older one has called it.
  void check_founding(const session::store_formation& order);
  void note(const std::string& text);

  sim_context& all_;
  process& home_;
  model_store* store_;
  generator random_;
  session::joining join_;
  std::vector<connection_ptr> open_;
  std::map<process_number, link> links_;
  std::map<process_number, call> calls_;
  /// The first one is being written.
  std::deque<session::voter_order> disk_;
  moment wake_at_ = moment::max();
  /// A caller has shown a cluster that counts on this node and has voters outside its list.
  bool claimed_ = false;
  bool replaced_ = false;
  bool ended_ = false;
};

} // namespace paxtor::sim
