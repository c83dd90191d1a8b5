#pragma once

/// \file
/// The saves and loads of a node's durable singletons, on their way through its agent (C3).

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/session/client/agent.hpp"

namespace paxtor::session {

/// Saves and loads each have these bounds. They share a link and a window with the node's renewals
/// and locks. One that is larger than `bytes` goes alone.
struct save_limits {
  std::size_t bytes = std::size_t{4} << 20U;
  std::size_t requests = registry::max_window / 2;
  /// The pause while the agent has no room for requests.
  duration retry = std::chrono::milliseconds{10};
  /// As in registry::query_state.
  std::size_t page_bytes = 0;
};

/// For the instance that saved: `durable_instance::on_saved`, unless `code` says why not.
struct save_result {
  local_actor_id instance;
  index version{};
  errc code = errc::none;
  std::string detail{};
};

/// For the host: `on_state_loaded`, or `on_spawn_failed` if `problem` is not empty.
struct load_result {
  term name;
  token grant;
  registry::cell state{};
  std::string problem{};
};

/// Runs beside the agent, on its thread. Each save and each load gets exactly one result. It fails
/// only if the registry refuses it or the session is over.
///
/// I171 a singleton's cell is loaded only when none of its saves is under way.
class save_queue {
public:
  using output = std::variant<save_result, load_result>;

  /// REQUIRES: `node` outlives this.
  explicit save_queue(agent& node, save_limits limits = {}) : agent_(node), limits_(limits) {}

  /// REQUIRES: the singleton has no other save under way.
  void save(time_point now, local_actor_id instance, registry::save command);
  /// For host_output::load_state. REQUIRES: the saves of the singleton's earlier instances came
  /// before.
  void load(time_point now, const term& name, token grant, std::uint64_t bytes);

  /// The agent's completions. False: the request is somebody else's.
  bool on_failed(time_point now, const failed& outcome);
  bool on_replied(time_point now, const replied& outcome);
  void on_session_down(time_point now);

  void tick(time_point now);
  [[nodiscard]] std::optional<time_point> next_wake() const { return paused_until_; }
  [[nodiscard]] std::vector<output> take_output() { return std::exchange(output_, {}); }
  /// R6: nothing is kept.
  [[nodiscard]] bool empty() const;

private:
  struct job {
    term name;
    token grant;
    std::size_t bytes = 0;
    local_actor_id instance{};
    /// nullopt: it is a load. Once it is open, the agent has its content.
    std::optional<registry::save> command{};
    /// The pages that a load has got so far.
    stored_state pages{};
  };

  struct lane {
    std::deque<job> waiting;
    std::map<request_id, job> open;
    std::size_t open_bytes = 0;
  };

  void advance(time_point now, lane& jobs);
  [[nodiscard]] std::optional<job> take_open(request_id id);
  void on_page(job load, const std::optional<stored_state>& page);
  void fail(const job& ended, errc code, std::string detail);
  void finish_save(const job& ended, save_result outcome);

  agent& agent_;
  save_limits limits_;
  lane saves_;
  lane loads_;
  /// The singletons that have a save under way, each with the load that waits for it.
  std::map<std::pair<token, term>, std::optional<job>> saving_;
  std::optional<time_point> paused_until_;
  std::vector<output> output_;
};

} // namespace paxtor::session
