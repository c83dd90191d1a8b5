#pragma once

#include <memory>
#include <string>
#include <type_traits>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/node/node_core.hpp"
#include "test/sim/actor_model.hpp"
#include "test/sim/erase_model.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;

/// A node in its process: the watchdog, the model actors, and session::node_core, which it drives
/// as the agent's actor does.
class node_side final : private session::node_driver {
public:
  node_side(sim_context& all, process& home, generator random);

  void start();
  void receive(const session::voter_frame& what);
  void receive(process_number from, const letter& what) { actors_->receive(from, what); }
  void link(voter_id voter, bool up);
  void voters_are(const session::voters_now& voters);
  /// L5: `why` is not empty while its voters belong to another cluster.
  void replaced(const std::string& why);
  void leave();
  /// An operator here wants the node of this name empty of singletons, or not any more.
  void drain(const std::string& name, bool on, duration patience);
  /// Another command of an operator.
  void order(const registry::command& command, duration patience);
  void erase(const term& name) { erases_.begin(name); }

  /// The process dies at this instant.
  void process_ended();

  /// Calls the agent, then carries out what it wants done.
  template <class F>
  auto use(F&& f) {
    if constexpr (std::is_void_v<decltype(f(get_agent(), now()))>) {
      f(get_agent(), now());
      drain();
    } else {
      auto result = f(get_agent(), now());
      drain();
      return result;
    }
  }

  /// Like use() for requests, which go to the whole node. The request is known before its
  /// completion can come.
  template <class F>
  session::request_id request(const std::string& what, F&& f) {
    auto id = f(*core_, now());
    asked(id, what);
    drain();
    return id;
  }

  [[nodiscard]] node_id id() const { return id_; }
  [[nodiscard]] std::uint64_t capacity() const { return capacity_; }
  /// F4: what a certificate of this life's end must show.
  [[nodiscard]] const std::string& secret() const { return secret_; }
  [[nodiscard]] session_id session() const { return core_->get_agent().session(); }
  [[nodiscard]] voter_id leader() const { return core_->get_agent().leader(); }
  [[nodiscard]] bool leaving() const { return core_->is_leaving(); }
  [[nodiscard]] bool left() const { return left_; }
  /// It left while all was calm, and no actor of it lives any more.
  [[nodiscard]] bool ended() const { return ended_; }
  [[nodiscard]] actor_model& actors() { return *actors_; }
  [[nodiscard]] session::agent& get_agent() { return core_->get_agent(); }
  [[nodiscard]] session::node_core& core() { return *core_; }
  [[nodiscard]] time_point now() const;

private:
  void asked(session::request_id id, const std::string& what);
  void drain();
  void on_lease(time_point now) override;
  void on_frame(voter_id to, session::node_frame frame) override;
  void on_notice(session::node_notice news) override;
  void completed(const session::completion& outcome);
  /// L5: the voters of a replaced cluster will not answer, so no request may wait for them.
  void check_nothing_waits();
  void after_leaving();
  void end_program();
  void wake();
  void watch_until(time_point end);

  sim_context& all_;
  process& home_;
  generator random_;
  node_id id_;
  std::string secret_;
  std::uint64_t capacity_ = 0;
  std::unique_ptr<actor_model> actors_;
  std::unique_ptr<session::node_core> core_;
  erase_model erases_{all_, home_, *this};
  bool draining_ = false;
  /// What the checks of L5 know, apart from the node's own memory.
  bool told_replaced_ = false;
  bool lost_session_ = false;
  bool left_ = false;
  bool ended_ = false;
  time_point watched_{};
  moment wake_at_ = moment::max();
};

} // namespace paxtor::sim
