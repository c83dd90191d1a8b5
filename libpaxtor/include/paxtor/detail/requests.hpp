#pragma once

/// \file
/// What `cluster` and `admin` send to this node's session agent. Nothing here is for users.

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <caf/actor.hpp>
#include <caf/behavior.hpp>
#include <caf/error.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/message.hpp>
#include <caf/response_promise.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_actor_pointer.hpp>
#include <caf/unit.hpp>

#include <paxtor/detail/json_abi.hpp>
#include <paxtor/follow_options.hpp>
#include <paxtor/grant.hpp>
#include <paxtor/key.hpp>
#include <paxtor/message_type.hpp>
#include <paxtor/options.hpp>
#include <paxtor/reports.hpp>

namespace paxtor::detail {

struct call_body;
struct call_sender;

/// One request to the agent. It holds the registry's command or query, or the error that the caller
/// gets for its arguments.
struct call {
  std::shared_ptr<const call_body> body;
};

// One for each function of `cluster` and `admin`.
[[nodiscard]] call lock_call(const keys& wanted, const lock_options& options,
                             caf::actor_addr waiter = {});
[[nodiscard]] call whereis_call(caf::actor_system& sys, const key& name, const std::string& type,
                                const caf::message& args, const name_options& options,
                                const ask_options& wait);
PAXTOR_JSON_ABI
[[nodiscard]] call put_call(std::string bucket, const key& k, const nlohmann::json& value,
                            const put_options& options);
PAXTOR_JSON_ABI
[[nodiscard]] call get_call(const std::string& bucket, const key& k, const ask_options& options);
[[nodiscard]] call list_locks_call(const list_options& page);
[[nodiscard]] call list_names_call(const list_options& page);
[[nodiscard]] call list_entries_call(const std::string& bucket, const list_options& page);
[[nodiscard]] call list_buckets_call(const list_options& page);
[[nodiscard]] call erase_entry_call(std::string bucket, const key& k, const erase_options& options);
[[nodiscard]] call why_call(const key& k, const ask_options& options);
[[nodiscard]] call events_call(const event_options& page);
[[nodiscard]] call history_call(const key& k, const history_options& options);
[[nodiscard]] call members_call(const ask_options& options);
[[nodiscard]] call counts_call(const ask_options& options);
[[nodiscard]] call voters_call(voter_wish wish, const ask_options& options);
[[nodiscard]] call force_release_call(const key& k, std::string by, const ask_options& options,
                                      std::string node = {});
[[nodiscard]] call drain_call(std::string node, const drain_options& options);
[[nodiscard]] call stop_singleton_call(const key& name, const ask_options& options);
[[nodiscard]] call redefine_singleton_call(caf::actor_system& sys, const key& name,
                                           const std::string& type, const caf::message& args,
                                           const name_options& options, const ask_options& wait);
[[nodiscard]] call restart_singleton_call(const key& name, const ask_options& options);
[[nodiscard]] call move_singleton_call(const key& name, std::string node,
                                       const ask_options& options);
[[nodiscard]] call lift_quarantine_call(const key& name, const ask_options& options);
[[nodiscard]] call rebalance_call(const rebalance_options& options);
[[nodiscard]] call erase_singleton_call(const key& name, const ask_options& options);
// `held` is null if the caller itself is the holder.
PAXTOR_JSON_ABI
[[nodiscard]] call load_call(const grant* held, const key& k, const ask_options& options);
PAXTOR_JSON_ABI
[[nodiscard]] call save_call(const grant* held, const key& k, const nlohmann::json& value,
                             const ask_options& options);
[[nodiscard]] call get_state_call(state_kind kind, const key& k, const ask_options& options);
[[nodiscard]] call get_state_page_call(const stored_state& page, const ask_options& options);
[[nodiscard]] call list_states_call(state_kind kind, bool with_parts, const list_options& page);
[[nodiscard]] call import_state_call(const stored_state& state, const state_options& options);
[[nodiscard]] call erase_state_call(state_kind kind, const key& k, const state_options& options);
[[nodiscard]] call set_state_quota_call(std::uint64_t bytes, const ask_options& options);

/// Sends `event_list`s to `watcher` until it ends, or this node has left.
void start_watch(caf::actor agent, const caf::actor& watcher, std::string prefix);
/// The same with `holder_report`s.
void start_observing(caf::actor agent, const caf::actor& observer, const key& k);
/// The same with `change_list`s.
void start_following(caf::actor agent, const caf::actor& reader, const follow_options& options,
                     bool hides_other_types = false);

template <class Self>
Self* self_pointer(Self* self) {
  return self;
}

inline caf::blocking_actor* self_pointer(const caf::scoped_actor& self) {
  return self.operator->();
}

#ifdef CAF_VERSION_MAJOR
/// For a typed actor's `pointer_view`.
template <class... Signatures>
caf::scheduled_actor* self_pointer(const caf::typed_actor_pointer<Signatures...>& self) {
  return self.internal_ptr();
}

template <class Request>
auto request(caf::scheduled_actor* self, const caf::actor& receiver, Request message) {
  return caf::event_based_mail(caf::dynamically_typed{}, self, std::move(message))
    .request(receiver, caf::infinite);
}

template <class Handle, class... Args>
auto request_within(caf::scheduled_actor* self, const Handle& receiver,
                    std::chrono::milliseconds timeout, Args&&... args) {
  return caf::event_based_mail(caf::dynamically_typed{}, self, std::forward<Args>(args)...)
    .request(receiver, timeout);
}
#endif

template <class Other>
caf::blocking_actor* self_pointer(const Other&) {
  static_assert(std::is_void_v<Other>,
                "the first argument must be the requesting actor, which becomes the owner: `self` "
                "in a behavior, or a scoped_actor. A handle (caf::actor) is not enough: make the "
                "call inside that actor");
  return nullptr;
}

} // namespace paxtor::detail

PAXTOR_MESSAGE_TYPE(paxtor::detail::call)
PAXTOR_MESSAGE_TYPE(paxtor::lock_report)
PAXTOR_MESSAGE_TYPE(paxtor::holder_report)
PAXTOR_MESSAGE_TYPE(paxtor::change_list)
PAXTOR_MESSAGE_TYPE(paxtor::lock_list)
PAXTOR_MESSAGE_TYPE(paxtor::name_list)
PAXTOR_MESSAGE_TYPE(paxtor::member_list)
PAXTOR_MESSAGE_TYPE(paxtor::entry_list)
PAXTOR_MESSAGE_TYPE(paxtor::cluster_counts)
PAXTOR_MESSAGE_TYPE(paxtor::node_status)
PAXTOR_MESSAGE_TYPE(paxtor::voter_set)
PAXTOR_MESSAGE_TYPE(paxtor::drain_report)
PAXTOR_MESSAGE_TYPE(paxtor::release_report)
PAXTOR_MESSAGE_TYPE(paxtor::event_list)
PAXTOR_MESSAGE_TYPE(paxtor::key_history)
PAXTOR_MESSAGE_TYPE(paxtor::control_report)
PAXTOR_MESSAGE_TYPE(paxtor::rebalance_report)
PAXTOR_MESSAGE_TYPE(std::optional<paxtor::stored_state>)
PAXTOR_MESSAGE_TYPE(paxtor::state_list)
PAXTOR_MESSAGE_TYPE(paxtor::save_report)
PAXTOR_MESSAGE_TYPE(paxtor::bucket_list)
PAXTOR_MESSAGE_TYPE(paxtor::erase_report)

namespace paxtor::detail {

using run_atom = detail::atom<"pxRun">;
/// A named handle itself answers this request, with `instance_whereabouts`.
using whereis_atom = detail::atom<"pxWhereIs">;

// CAF 1.x deprecates `request` and down handlers, and 0.17 has nothing else. The handle that `mail`
// returns is no replacement for that of `request`: programs could not call it as an lvalue.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

template <class Self, class Request>
auto request(Self* self, const caf::actor& receiver, Request message) {
  return self->request(receiver, caf::infinite, std::move(message));
}

template <class Self, class Handle, class... Args>
auto request_within(Self* self, const Handle& receiver, std::chrono::milliseconds timeout,
                    Args&&... args) {
  return self->request(receiver, timeout, std::forward<Args>(args)...);
}

/// Compares equal to caf::exit_reason::unhandled_exception (CAF 1.x: sec::runtime_error); `what` is
/// what the exception says.
[[nodiscard]] caf::error thrown(const char* what);

/// errc::ownership_lost.
[[nodiscard]] caf::error stopped();

/// The system had no thread for an actor, whose spawn threw. Answers requests with
/// errc::overloaded.
[[nodiscard]] caf::actor no_thread(caf::actor_system& sys);

/// While it lives, this thread runs the function of that lock_worker. A stop of the node then
/// knows a nested with_lock, and a `leave` that must not wait for its own caller.
struct locked_function_scope {
  explicit locked_function_scope(const caf::event_based_actor* worker);
  ~locked_function_scope();
  locked_function_scope(const locked_function_scope&) = delete;
  locked_function_scope& operator=(const locked_function_scope&) = delete;
};

/// What a lock_worker has to do. Shared with whoever spawns it: CAF never frees one that gets no
/// thread.
template <class Fn>
struct lock_job {
  caf::actor agent;
  call what;
  Fn fn;
};

/// The short-lived owner of with_lock: takes the lock, runs the job's `fn` on a thread of its own,
/// and ends, which releases. Then it answers.
template <class Fn>
caf::behavior lock_worker(caf::event_based_actor* self,
                          const std::shared_ptr<std::optional<lock_job<Fn>>>& job) {
  static_assert(std::is_invocable_v<Fn&, const grant&>, "with_lock: fn takes a paxtor::grant");
  using answer = std::invoke_result_t<Fn&, const grant&>;
  // Nobody waits for the answer any more: give up the place in the queue.
  self->set_down_handler([self](const caf::down_msg&) { self->quit(); });
  // CAF destroys last what was attached first: the node hears of this end, and then its caller may
  // ask for the same lock.
  auto last_word = std::make_shared<std::function<void()>>();
  const auto say = [last_word](void*) {
    if (*last_word)
      (*last_word)();
  };
  self->attach_functor([at_last = std::shared_ptr<void>{nullptr, say}] {});
  return {
    [=](run_atom) {
      const auto caller = caf::actor_cast<caf::actor_addr>(self->current_sender());
      if (caller)
        self->monitor(caller);
      auto promise = self->make_response_promise();
      // The node may stop this actor before it has read its grant.
      *last_word = [promise]() mutable { promise.deliver(stopped()); };
      const auto end_with = [=](auto... result) {
        *last_word = [=]() mutable { promise.deliver(std::move(result)...); };
        // Else the caller remembers this actor for as long as it lives.
        if (caller)
          self->demonitor(caller);
        self->quit();
      };
      self->request((*job)->agent, caf::infinite, (*job)->what)
        .then(
          [=](const grant& held) {
            try {
              const locked_function_scope scope{self};
              // What it holds goes before the lock.
              auto work = std::move((*job)->fn);
              if constexpr (std::is_void_v<answer>) {
                std::invoke(work, held);
                end_with(caf::unit);
              } else if constexpr (std::is_same_v<answer, caf::error>) {
                // None is no error.
                if (auto why = std::invoke(work, held))
                  end_with(std::move(why));
                else
                  end_with(caf::unit);
              } else {
                end_with(std::invoke(work, held));
              }
            } catch (const std::exception& ex) {
              end_with(thrown(ex.what()));
            } catch (...) {
              end_with(thrown("an exception that is not a std::exception"));
            }
          },
          [=](const caf::error& why) { end_with(why); });
      return promise;
    },
  };
}

#pragma GCC diagnostic pop

} // namespace paxtor::detail
