#pragma once

/// \file
/// The caller's side of `cluster::request_once` (C6).

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>
#include <caf/message_id.hpp>

#include <paxtor/errc.hpp>
#include <paxtor/trace.hpp>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/durable/drawn_keys.hpp"
#include "libpaxtor/session/durable/once_caller.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/caf/runtime/passive_actor.hpp"

namespace paxtor::actors {

/// Tells `rules` how a try has ended. `error` is empty if its reply has values.
[[nodiscard]] session::once_caller::step
step_after_reply(session::once_caller& rules, const caf::error& error, bool caller_waits);
/// The notes of a call that has `trace`. Null: it has none.
[[nodiscard]] std::shared_ptr<const session::call_notes> notes_with(const trace_context& trace);
/// C21: the notes for the further tries of a call that has had `first`, with a new ticket.
[[nodiscard]] session::call_notes
notes_for_wait(const std::shared_ptr<const session::call_notes>& first, time_point since);
/// errc::outcome_unknown. `why` is as in "its last try failed".
[[nodiscard]] caf::error may_have_been_done(const std::string& why);

/// Passes a request on to its singleton, sends it again when session::once_caller says so, and
/// passes the reply back. It runs on the threads of its senders.
///
/// A node has one for all calls, because CAF sends two more messages over a link for each new
/// sender. Thread-safe.
class once_relay final : public net::passive_actor, public net::call_source {
public:
  explicit once_relay(caf::actor_config& cfg);

  /// Returns a new idempotency key. A request to this actor that begins with it goes to `target`.
  /// `singleton` is null unless `target` is one of this node's handles for that name. If
  /// `keyless_caller` is not 0, that actor's next request goes to `target`, and needs no key.
  [[nodiscard]] std::string expect(caf::strong_actor_ptr target, const term* singleton,
                                   std::chrono::milliseconds timeout,
                                   caf::actor_id keyless_caller = 0);
  /// Sends one try of a durable message (C14). Any thread may call `done` with its reply or error,
  /// once. Unlike a request of the instance itself, this does not keep the instance from moving.
  void post(const caf::strong_actor_ptr& target, caf::message request,
            std::function<void(caf::message)> done);
  /// The same, but the caller must deliver or refuse the request. Null: the node has left.
  [[nodiscard]] caf::mailbox_element_ptr make_post(caf::message request,
                                                   std::function<void(caf::message)> done);
  /// As `post`, for a caller that is no actor. The try has terms, and `done` is also called if the
  /// node leaves. Returns the number of the try.
  std::uint64_t ask(const caf::strong_actor_ptr& target, caf::message request,
                    session::call_terms terms, std::function<void(caf::message)> done);
  /// C21: the caller of such a try, which waits at `target`, has hung up. Its reply still comes.
  void end_wait_of_try(const caf::strong_actor_ptr& target, std::uint64_t number);

  void take(caf::mailbox_element_ptr element, net::executor* context) override;
  [[nodiscard]] session::call_terms terms_of(caf::message_id id) override;
  /// The actor that waits for the reply to this try. 0: none does, as for a `post`.
  [[nodiscard]] caf::actor_id caller_of(caf::message_id id);

  /// F1: answers the open requests of these actors.
  void refuse_requests_of(const net::actor_set& callers);
  /// The node leaves: answers all requests, also later ones.
  void close();

  [[nodiscard]] const char* name() const override { return "paxtor.once"; }

private:
  struct call {
    caf::strong_actor_ptr target;
    session::once_caller rules;
    /// Not empty: the request lacks its key, which is this one.
    std::string unsent_key{};
    /// Null before the request has come, and after `refuse_requests_of`.
    caf::strong_actor_ptr caller{};
    caf::message_id id{};
    caf::message request{};
    /// A part of each try's message id. CAF 0.17 may answer a try twice, and a second retry could
    /// still wait in its handle when the call is closed.
    std::uint8_t try_number = 0;
    std::shared_ptr<const session::call_notes> notes{};
  };

  struct open_post {
    std::function<void(caf::message)> done;
    session::call_terms terms{};
    bool outlives_node = false;
  };

  /// Returns the hint for its singleton. REQUIRES: the mutex is held.
  [[nodiscard]] std::string close_key(const call& open);
  /// False: the reply is not for `post`.
  bool on_post_reply(std::uint64_t id, caf::message& reply);
  void on_request(caf::mailbox_element& element, net::executor* context);
  void on_reply(caf::mailbox_element& element, net::executor* context);
  void send_try(std::uint64_t number, net::executor* context);
  /// C21: the caller of a waiting call has ended.
  void end_wait_of_call(std::uint64_t number);
  void retry_after(std::uint64_t number, duration pause);
  static void give_up(const call& open, const std::string& why, net::executor* context);

  std::mutex mutex_;
  std::map<std::uint64_t, call> calls_;
  std::map<caf::actor_id, std::uint64_t> keyless_calls_;
  std::map<std::uint64_t, open_post> posts_;
  std::uint64_t last_post_ = 0;
  session::drawn_keys keys_;
  bool closed_ = false;
};

} // namespace paxtor::actors
