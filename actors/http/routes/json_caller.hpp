#pragma once

/// \file
/// The caller's side of a call with JSON. It needs none of the program's types, because the host
/// converts the argument and the reply (durable_calls.cpp).

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/expected.hpp>

#include <paxtor/cluster.hpp>

#include "actors/durable/call_shares.hpp"
#include "actors/durable/json_messages.hpp"
#include "actors/durable/json_request.hpp"
#include "actors/node/loop_requests.hpp"
#include "libpaxtor/session/durable/once_caller.hpp"
#include "net/transport/event_loop.hpp"

namespace paxtor::actors {

/// Makes many calls at once, and never blocks. Only its loop's thread uses and destroys it.
class json_caller {
public:
  using call_id = std::uint64_t;
  using result_handler = std::function<void(const json_result&)>;

  /// `max_calls`: see call_shares.
  json_caller(net::event_loop& loop, cluster api, std::size_t max_calls);

  /// Starts the singleton if needed, but only if a host has offered this call for this key.
  /// `on_result` runs once, perhaps before this returns, and may make the next call.
  /// `on_wait` runs if its handler says "not yet", and the call begins to wait (C21).
  /// `on_open` runs before the first try, unless the call is refused at once.
  void call(json_request request, result_handler on_result,
            std::function<void(call_id)> on_wait = {},
            const std::function<void(call_id)>& on_open = {});

  /// The client can read no result, so the handler must not begin. The call may have ended.
  void cancel(call_id id);

  /// The client of a waiting call has hung up. Its result still follows. The call may have ended.
  void end_wait(call_id id);
  /// The same for all calls, also those that begin to wait later, because the node stops.
  void end_waits();

  /// Ends all open calls, because the node stops.
  void give_up();

private:
  struct open_call {
    /// Without its argument, which is in `message`.
    json_request request;
    key name;
    caf::message message;
    call_shares::claim share;
    session::once_caller tries;
    result_handler on_result;
    /// Null until the first try.
    caf::actor singleton;
    std::unique_ptr<net::timer> timeout{};
    std::unique_ptr<net::timer> pause{};
    /// Its host has refused it, and it only waits for a new list of the offers.
    std::optional<json_result> refusal{};
    std::function<void(call_id)> on_wait{};
    std::shared_ptr<const session::call_notes> notes{};
    /// As loop_requests::send has returned it.
    std::uint64_t last_try = 0;
    bool is_waiter = false;
    bool is_cancelled = false;
  };

  /// By the latest list. None: a host takes the call.
  [[nodiscard]] std::optional<json_result> refusal_of(const json_request& request,
                                                      const key& name) const;
  /// The call goes on with a list that is asked for after now.
  void await_offers(call_id id);
  void ask_for_offers();
  void on_offers(const caf::expected<member_list>& nodes);
  void judge_by_offers(call_id id, const caf::error& list_error);
  /// A type without a host is only unavailable if it has saved state. Otherwise it is unknown.
  void search_state(const std::string& type, const std::string& after);
  void on_states(const std::string& type, const caf::expected<state_list>& page);

  [[nodiscard]] caf::actor handle_of(const std::string& type, const key& name);
  void send_try(call_id id);
  void on_reply(call_id id, const caf::message& reply);
  /// False: the node has no room for another waiter.
  [[nodiscard]] bool begin_wait(call_id id, open_call& open);
  void on_timeout(call_id id);
  /// Ends a call that has no reply.
  void abandon(call_id id, const caf::error& if_unsent, const caf::error& if_sent);
  void finish(call_id id, const json_result& result);

  /// Null: it has ended.
  [[nodiscard]] open_call* find(call_id id);
  /// Removes the calls that have ended, and returns the longest time that any other has left.
  [[nodiscard]] std::chrono::milliseconds keep_open_calls(std::vector<call_id>& ids);

  net::event_loop& loop_;
  const cluster api_;
  loop_requests requests_;
  call_shares shares_;
  bool ends_waits_ = false;
  std::map<call_id, open_call> calls_;
  call_id last_id_ = 0;

  /// The latest list. It saves each call a query to the leader.
  std::vector<offered_call> offered_;
  /// The types that the hosts in that list run, with or without calls.
  std::set<std::string> hosted_types_;
  /// Not empty while a query for the list is open. One at a time bounds the leader's work.
  std::vector<call_id> awaiting_this_list_;
  std::set<call_id> awaiting_next_list_;
  /// The calls that wait for `search_state`, by their type.
  std::map<std::string, std::vector<call_id>> searches_;

  /// The handles of the last moment, by type and key. The end of a handle wakes the node's agent,
  /// so a handle for each call would cost a wake-up.
  std::map<std::pair<std::string, std::string>, caf::actor> handles_;
  net::timer forget_handles_;
};

/// Makes one call, and blocks. Throws std::runtime_error if the process has no descriptors left.
[[nodiscard]] json_result call_with_json(const cluster& api, json_request request);

/// Asks the leader for the calls that the hosts offer now, and blocks. ERRORS: as cluster::members.
[[nodiscard]] caf::expected<std::vector<offered_call>>
list_offered_calls(caf::actor_system& sys, const cluster& api, std::chrono::milliseconds timeout);

} // namespace paxtor::actors
