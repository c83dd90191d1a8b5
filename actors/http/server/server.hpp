#pragma once

/// \file
/// One event loop owns all connections of a port. It is not the loop that carries leases.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actors/http/server/connection.hpp"
#include "actors/http/server/handshake_queue.hpp"
#include "actors/http/server/responder.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::http {

/// Queries that run at once, each on a thread. More are told to come again.
inline constexpr std::size_t max_answers = 48;
/// How long a node that stops is unready before it closes its port, and how long it then waits for
/// an idle connection to make the call whose response announces the close.
inline constexpr std::chrono::seconds stop_notice{1};
/// Between two lines of the log about one limit.
inline constexpr std::chrono::seconds overload_log_interval{10};

struct server_options : service {
  net::channel listener{};
  /// Both run on the loop, perhaps twice. After the first, the handler refuses new calls. After the
  /// second, it has also answered the open ones, and has no timer left.
  net::task refuse_calls = [] {};
  net::task end_calls = [] {};
  /// Runs on the loop before those. A call that waits for a change must not hold up the stop.
  net::task end_waits = [] {};
  std::shared_ptr<server_counts> counts = std::make_shared<server_counts>();
};

class server {
public:
  using clock = connection::clock;

  /// ERRORS: throws std::runtime_error if there is no thread to be had.
  explicit server(server_options options);
  /// Closes all connections, and waits for the queries that run.
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  /// The node stops. Blocks until each caller has had its last answer, but not beyond `end`. If
  /// the process `exits`, the port closes first: proxies and clients try the next node after a
  /// refused connection, but not after a 503 to a POST.
  void finish_calls(clock::time_point end, bool exits);
  /// Ends the streams in order. A signal that ends the process runs no destructor.
  void end_streams();

private:
  friend class responder;
  using connection_id = std::uint64_t;
  using by_age = std::set<std::pair<clock::time_point, connection_id>>;

  struct client {
    client(server& owner, connection_id id, net::channel socket);

    connection link;
    /// Its part of `service::room`.
    usage counted{};
    /// Its place in `evictable_`.
    std::optional<clock::time_point> evictable_since{};
    /// Its place in `idle_`.
    std::optional<clock::time_point> idle_since{};
    bool awaits_handshake = false;
    bool is_in_use = false;
  };

  /// Calls `action` with the connection, unless that has ended. Then it updates all counts and
  /// lists, and destroys a closed connection. Every change of a connection passes here.
  template <class Action>
  void with_connection(connection_id id, const Action& action);
  void account_for(connection_id id, client& changed);

  /// False: no client waits, or there is no room for it.
  bool accept_one();
  [[nodiscard]] bool has_room() const;
  [[nodiscard]] bool make_room();
  /// False: none has been idle for `idle_gives_way_after`.
  bool close_longest_idle();
  void count_descriptors();
  /// Closes connections that do nothing, until the process has its reserve.
  void free_reserve();
  /// Counts and logs `answer` if it is a 503, and `asked` is no probe.
  void count_refusal(const request& asked, const reply& answer);
  void pause_accepting();
  void shake_hands();
  /// Ends the connections that are late, or no longer trusted.
  void sweep();
  void start_query(std::function<reply()> query, const responder& to);

  /// Runs `work` on the loop, and waits for it.
  void run_on_loop(const net::task& work);
  void close_port();
  /// False: some are still open at `end`.
  bool await_callers(clock::time_point end);
  [[nodiscard]] std::vector<connection_id> callers() const;

  server_options options_;
  net::event_loop loop_;
  /// None once the port is closed.
  std::optional<net::watcher> incoming_;
  std::optional<net::timer> pause_;
  std::optional<net::timer> sweeper_;
  std::unordered_map<connection_id, client> clients_;
  connection_id last_id_ = 0;
  by_age evictable_;
  /// Those that were kept open, and are between two requests.
  by_age idle_;
  /// Since when clients wait in the kernel's queue for want of room.
  std::optional<clock::time_point> full_since_;
  /// While this is not empty, a task for `shake_hands` is posted.
  handshake_queue handshakes_;
  /// Each has a thread of its own. Those that are done go when the next begins.
  std::vector<std::future<void>> queries_;
  std::map<refusal_reason, net::log_limiter> refusal_logs_;
  net::log_limiter shortage_log_{overload_log_interval};
};

} // namespace paxtor::http
