#pragma once

/// \file
/// The cluster as one node sees it.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>

#include <caf/actor.hpp>
#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/expected.hpp>
#include <caf/is_typed_actor.hpp>
#include <caf/message.hpp>
#include <nlohmann/json_fwd.hpp>

#include <paxtor/config.hpp>
#include <paxtor/detail/request_checks.hpp>
#include <paxtor/detail/request_timeout.hpp>
#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>
#include <paxtor/grant.hpp>
#include <paxtor/key.hpp>
#include <paxtor/once.hpp>
#include <paxtor/options.hpp>
#include <paxtor/reports.hpp>

namespace paxtor {

namespace actors {

class node;

} // namespace actors

class admin;

/// The cluster as a node sees it. Cheap to copy, safe to use from any thread. The requests return
/// what CAF's `request` returns: use `.then` or `.await` in a behavior, `.receive` with a
/// scoped_actor. `self` is the actor that asks: it becomes the owner of locks and owned entries.
/// Answers are the structs of <paxtor/reports.hpp>; the value of an entry is a `document`. What
/// operators call is in <paxtor/admin.hpp>.
class cluster {
public:
  cluster() = default;
  explicit cluster(std::shared_ptr<actors::node> impl) : impl_(std::move(impl)) {}

  /// The cluster that this actor system has joined, or joins now; empty if there is none. For a
  /// singleton, say, which may start before `join` has returned.
  [[nodiscard]] static cluster of(caf::actor_system& sys);

  /// Waits until `self` is the only owner of the key (or of all keys, atomically) in the cluster.
  /// With `lock_options::holders`, it is one of at most that many.
  /// Answers a `grant`. Reentrant; first come, first served; released only by the end of `self`.
  /// `self` must be an actor of the actor system that joined. If the node loses the cluster, `self`
  /// is killed before its lease ends. An actor that blocks (scoped_actor, blocking_actor) cannot be
  /// killed: if it has not ended by then, the process is. What `self` has spawned goes on, unless
  /// it is adopted: `paxtor::adopt(self, child)`. The members of an actor's class may be
  /// destroyed after the next owner has begun: what it must find closed, close in `on_exit`.
  /// ERRORS: deadlock, timed_out, busy, ownership_lost, overloaded, not_joined, invalid.
  template <class Self>
  auto lock(Self&& self, const keys& what, const lock_options& options = {}) const {
    return submit(self, detail::lock_call(what, options));
  }

  /// Runs `fn(grant)` in a short-lived actor that holds the key(s), and answers what it returns
  /// (nothing for void: `.then([] { ... })`). The lock is released when fn is done. fn may block:
  /// each call has a thread from the start, also while it waits for the lock. fn must not touch the
  /// state of `self`. What fn starts, actors or threads, does not end with the lock: wait for it in
  /// fn. A call inside fn gets the keys of the enclosing calls again, one call at a time. A key
  /// that `self` holds is a deadlock.
  /// An orderly stop of the node lets fn finish within its grace period, and fails waiting calls.
  /// ERRORS: as lock, and caf::exit_reason::unhandled_exception if fn throws (CAF 1.x:
  /// caf::sec::runtime_error).
  template <class Self, class Fn>
  auto with_lock(Self&& self, const keys& what, Fn fn, const lock_options& options = {}) const {
    auto* asker = detail::self_pointer(self);
    auto& sys = asker->home_system();
    const auto job = std::make_shared<std::optional<detail::lock_job<Fn>>>(detail::lock_job<Fn>{
      agent(sys), detail::lock_call(what, options, asker->address()), std::move(fn)});
    caf::actor worker;
    try {
      worker = sys.template spawn<caf::detached>(detail::lock_worker<Fn>, job);
    } catch (const std::system_error&) {
      job->reset();
      worker = detail::no_thread(sys);
    }
    return detail::request(asker, worker, detail::run_atom::value);
  }

  /// Replaces the saved state of the lock `k`, which `self` must hold. Null erases it. Answers a
  /// `save_report` when a majority has it on disk; wait for that before the holder ends. A holder
  /// that has lost the lock can never write, even if it was frozen.
  /// ERRORS: ownership_lost: `self` does not hold the lock; invalid: the value is over 1 MiB as
  /// CBOR, or deeper than 100 levels; full; timed_out; outcome_unknown.
  template <class Self>
  auto save(Self&& self, const key& k, const nlohmann::json& value,
            const ask_options& options = {}) const {
    return submit(self, detail::save_call(nullptr, k, value, options));
  }

  /// Reads the saved state of the lock `k`. Anybody may, and the read is linearizable. Answers a
  /// `document`, whose `found` is false if there is none.
  template <class Self>
  auto load(Self&& self, const key& k, const ask_options& options = {}) const {
    return submit(self, detail::load_call(nullptr, k, options));
  }

  /// The same two calls in the name of the owner of `held`, for any actor of its actor system, such
  /// as a scoped_actor in the function of with_lock. They fail at once when that owner is stopped.
  template <class Self>
  auto save(Self&& self, const grant& held, const key& k, const nlohmann::json& value,
            const ask_options& options = {}) const {
    return submit(self, detail::save_call(&held, k, value, options));
  }

  template <class Self>
  auto load(Self&& self, const grant& held, const key& k, const ask_options& options = {}) const {
    return submit(self, detail::load_call(&held, k, options));
  }

  /// An ordinary actor handle for the singleton `k`. Nothing starts until the first message; then
  /// the cluster agrees on a node that has the actor type `type`
  /// (paxtor::add_actor_type or add_durable_type) and starts it there with `args`, once.
  /// Each request gets exactly one answer or error, also without a time-out: not_delivered (it may
  /// be sent again), outcome_unknown (the singleton, its node or the link to it ended before the
  /// answer came), or why no singleton can be started. One that timed out may still be carried out.
  /// Sent to another node of the cluster, it is the handle that `name` would return there.
  /// Before `join`, it logs an error and returns a null handle. With `always_on`, the call itself
  /// starts the singleton, and the handle may be dropped.
  caf::actor name(const key& k, const std::string& type, caf::message args = {},
                  const name_options& options = {}) const {
    return caf::actor_cast<caf::actor>(named(k, type, std::move(args), options, nullptr));
  }

  /// The same for statically typed actors. A request is answered with type_mismatch, and nothing
  /// else happens, if the actor that runs does not have that message in its interface. The
  /// cluster prefers a host that has the whole interface.
  template <class Handle>
  Handle name(const key& k, const std::string& type, caf::message args = {},
              const name_options& options = {}) const {
    static_assert(std::is_same_v<Handle, caf::actor> || caf::is_typed_actor<Handle>::value,
                  "name<H>: H is caf::actor or a caf::typed_actor");
    return caf::actor_cast<Handle>(
      named(k, type, std::move(args), options, detail::interface_of_handle<Handle>));
  }

  /// Sends `args...` with a new idempotency key to a durable singleton's handle. A handler that
  /// begins with `paxtor::once` gets that key.
  /// It sends the request again through any fail-over until `timeout`, and the request counts once.
  /// One that is sent again may be overtaken by later ones. The singleton's `current_sender` is
  /// not `self`.
  /// ERRORS: those of `name` and of the handler. After outcome_unknown or CAF's request_timeout,
  /// the request may have been carried out, or may still be, but at most once.
  template <class Self, class Handle, class... Args>
  auto request_once(Self&& self, const Handle& singleton, detail::request_timeout timeout,
                    Args&&... args) const {
    auto* asker = detail::self_pointer(self);
    auto [relay, key] = relay_to(
      asker->home_system(), caf::actor_cast<caf::strong_actor_ptr>(singleton), timeout.value());
    using target = typename detail::handle_for<Handle, once, Args...>::type;
    if constexpr (decltype(detail::check_request<target, once, Args...>())::value)
      return detail::request_within(asker, caf::actor_cast<target>(std::move(relay)),
                                    timeout.value(), std::move(key), std::forward<Args>(args)...);
    else
      return detail::no_response{};
  }

  /// As request_once, but it draws no key, and works for any singleton. The handler may run several
  /// times, so use it for reads, and for requests that begin with a `paxtor::once` of your own.
  template <class Self, class Handle, class... Args>
  auto request_retrying(Self&& self, const Handle& singleton, detail::request_timeout timeout,
                        Args&&... args) const {
    auto* asker = detail::self_pointer(self);
    auto relay = relay_to(asker->home_system(), caf::actor_cast<caf::strong_actor_ptr>(singleton),
                          timeout.value(), asker->id())
                   .first;
    using target = typename detail::handle_for<Handle, Args...>::type;
    if constexpr (decltype(detail::check_request<target, Args...>())::value)
      return detail::request_within(asker, caf::actor_cast<target>(std::move(relay)),
                                    timeout.value(), std::forward<Args>(args)...);
    else
      return detail::no_response{};
  }

  /// Where the singleton lives; starts it if needed. Answers `whereabouts`.
  /// ERRORS: no_host, type_mismatch, start_failed, not_joined, invalid; timed_out at the deadline,
  /// after which the singleton may still start.
  template <class Self>
  auto whereis(Self&& self, const key& k, const std::string& type, const caf::message& args = {},
               const name_options& options = {}, const ask_options& wait = {}) const {
    auto& sys = detail::self_pointer(self)->home_system();
    return submit(self, detail::whereis_call(sys, k, type, args, options, wait));
  }

  /// The same for a handle from `name`. Answers `instance_whereabouts`, whose `instance` can be
  /// monitored. Like a message, it starts the singleton, and waits through a move or a back-off.
  /// The actor sees nothing of it. Keep `singleton`, or the connection to the host may be closed.
  /// ERRORS: those of `name`; CAF's request_timeout; invalid: it is another kind of handle.
  template <class Self, class Handle>
  auto whereis(Self&& self, const Handle& singleton, detail::request_timeout timeout) const
    requires(std::is_same_v<Handle, caf::actor> || caf::is_typed_actor<Handle>::value) {
    auto* asker = detail::self_pointer(self);
    return detail::request_within(
      asker, only_named(asker->home_system(), caf::actor_cast<caf::actor>(singleton)),
      timeout.value(), detail::whereis_atom::value);
  }

  /// Put-once: answers a `document` with the value that was chosen first, this one or an earlier
  /// one.
  template <class Self>
  auto put(Self&& self, std::string bucket, const key& k, const nlohmann::json& value,
           const put_options& options = {}) const {
    return submit(self, detail::put_call(std::move(bucket), k, value, options));
  }

  /// The questions below are answered by the leader, with all that was decided before they were
  /// asked (linearizable). ERRORS: timed_out, not_joined, overloaded, invalid.

  /// The value of an entry: a `document`, whose `found` is false if there is none.
  template <class Self>
  auto get(Self&& self, std::string bucket, const key& k, const ask_options& options = {}) const {
    return submit(self, detail::get_call(bucket, k, options));
  }

  /// Locks that are held or waited for, a page at a time. Answers a `lock_list`.
  template <class Self>
  auto list_locks(Self&& self, list_options which = {}) const {
    return submit(self, detail::list_locks_call(which));
  }

  /// Singletons. Answers a `name_list`.
  template <class Self>
  auto list_names(Self&& self, list_options which = {}) const {
    return submit(self, detail::list_names_call(which));
  }

  /// The entries of a bucket. Answers an `entry_list`.
  template <class Self>
  auto list_entries(Self&& self, std::string bucket, list_options which = {}) const {
    return submit(self, detail::list_entries_call(bucket, which));
  }

  /// The buckets whose name begins with the prefix. Answers a `bucket_list`.
  template <class Self>
  auto list_buckets(Self&& self, const list_options& page = {}) const {
    return submit(self, detail::list_buckets_call(page));
  }

  /// The saved states of singletons or of locks, without their parts, but with their values if
  /// `page.values` is set. Answers a `state_list`.
  template <class Self>
  auto list_states(Self&& self, state_kind kind, const list_options& page = {}) const {
    return submit(self, detail::list_states_call(kind, false, page));
  }

  /// Who holds the key, since which token, how long its node has been silent, who waits; and the
  /// singleton of that name. Answers a `lock_report`.
  template <class Self>
  auto why(Self&& self, const key& k, const ask_options& options = {}) const {
    return submit(self, detail::why_call(k, options));
  }

  /// What has happened: locks granted and freed, singletons, nodes, leaders, voters. Answers an
  /// `event_list`, in the order of the log.
  template <class Self>
  auto events(Self&& self, event_options which = {}) const {
    return submit(self, detail::events_call(which));
  }

  /// Who has the lock of this key, or runs as the singleton of that name, and who did before.
  /// Answers a `key_history`.
  template <class Self>
  auto history(Self&& self, const key& k, const history_options& options = {}) const {
    return submit(self, detail::history_call(k, options));
  }

  /// Sends `event_list`s to `self`, a few a second while something happens, from now on until it
  /// ends: `[](const paxtor::event_list& news) { .. }` takes them. `prefix`: see event_options. The
  /// next list comes when `self` has handled the one before, and begins where that ended, whoever
  /// leads then.
  template <class Self>
  void watch(Self&& self, std::string prefix = {}) const {
    auto* asker = detail::self_pointer(self);
    detail::start_watch(agent(asker->home_system()), caf::actor_cast<caf::actor>(asker),
                        std::move(prefix));
  }

  /// Sends `self` a `holder_report` with the holders of the lock `k`: now, after each change, and
  /// when this node loses or regains the cluster. Reports never go back. The next one comes when
  /// `self` has handled the one before, so it may skip a holder. This ends with `self`, or with a
  /// report that is not `current` if the key is invalid or this node leaves.
  template <class Self>
  void observe(Self&& self, const key& k) const {
    auto* asker = detail::self_pointer(self);
    detail::start_observing(agent(asker->home_system()), caf::actor_cast<caf::actor>(asker), k);
  }

  /// Sends `self` the saved state of durable singletons as `change_list`s: first a copy, unless
  /// there is a cursor, and then each change. It starts no singleton. A reader that applies all it
  /// gets has the cluster's state whenever a list is `current`. The next list comes when `self` has
  /// handled the one before, so it may skip a state that a later one has replaced. While nothing
  /// changes, an empty list comes every few seconds. This ends with `self`, or with a list that
  /// has `ended`.
  template <class Self>
  void follow(Self&& self, const follow_options& which = {}) const {
    auto* asker = detail::self_pointer(self);
    detail::start_following(agent(asker->home_system()), caf::actor_cast<caf::actor>(asker), which);
  }

  /// The nodes in the cluster. Answers a `member_list`.
  template <class Self>
  auto members(Self&& self, const ask_options& options = {}) const {
    return submit(self, detail::members_call(options));
  }

  /// How many nodes, locks, singletons and entries there are. Answers `cluster_counts`.
  template <class Self>
  auto counts(Self&& self, const ask_options& options = {}) const {
    return submit(self, detail::counts_call(options));
  }

  /// Who votes, and which standbys there are. Answers a `voter_set`.
  template <class Self>
  auto voters(Self&& self, const ask_options& options = {}) const {
    return submit(self, detail::voters_call({}, options));
  }

  /// This node's name, and the port it listens on (0: none).
  [[nodiscard]] std::string node_name() const;
  [[nodiscard]] std::uint16_t port() const;

  /// What this node knows of itself: leader, voters, lease. No round trip.
  [[nodiscard]] node_status status() const;

  /// All counters of this node's parts, as JSON, for whoever looks for a fault or reports one. What
  /// is in it may change with every version. No round trip.
  PAXTOR_JSON_ABI
  [[nodiscard]] nlohmann::json counters() const;

  /// Blocks until this node has left, at a signal or by a call on another thread. A singleton
  /// keeps no program alive, so a host ends its `main` with this. Do not call it from an actor.
  void serve() const;

  /// Leaves in good order. For up to 8 s, `with_lock` functions may finish, and singletons handle
  /// their mailboxes and get their exit messages, whether another host can take them or not. It
  /// waits as long for plain messages that this node has sent to singletons, stops what it owns,
  /// and closes its session within about a second. Then it waits up to 10 s until other nodes have
  /// read its queued messages and replies. Also done when the actor system ends, and before
  /// SIGTERM or Ctrl-C ends the process. Further requests fail with not_joined.
  void leave() const;

  /// Moves this node's singletons to other nodes when their work is done (see `admin::drain`),
  /// delivers what waits in its handles, then leaves. Blocks until then or for `grace`, and then as
  /// `leave` does. Call it from an ordinary thread, not from an actor or a signal handler.
  /// ERRORS, after which the node has left all the same: timed_out: singletons or messages were
  /// left or lost; ownership_lost: the node lost its lease first; not_joined: it had left before.
  caf::error drain_and_leave(std::chrono::milliseconds grace) const;

  explicit operator bool() const { return impl_ != nullptr; }

private:
  friend class admin;
  friend struct detail::call_sender;

  template <class Self>
  auto submit(Self&& self, detail::call what) const {
    auto* asker = detail::self_pointer(self);
    return detail::request(asker, agent(asker->home_system()), std::move(what));
  }

  [[nodiscard]] caf::actor_system* system() const;
  /// Answers not_joined to `asking` if there is no node, or none any more.
  [[nodiscard]] caf::actor agent(caf::actor_system& asking) const;
  /// `handle` if it is from `name`, and otherwise an actor that answers `invalid`.
  [[nodiscard]] static caf::actor only_named(caf::actor_system& asking, caf::actor handle);
  /// An actor that takes one request with this key, and passes it on to `singleton`. If
  /// `keyless_caller` is not 0, it takes that actor's next request instead.
  [[nodiscard]] std::pair<caf::strong_actor_ptr, once>
  relay_to(caf::actor_system& asking, caf::strong_actor_ptr singleton,
           std::chrono::milliseconds timeout, caf::actor_id keyless_caller = 0) const;
  /// `source` is null, or gives no message, for a handle that is not typed.
  [[nodiscard]] caf::strong_actor_ptr named(const key& k, const std::string& type,
                                            caf::message args, const name_options& options,
                                            detail::interface_source source) const;

  std::shared_ptr<actors::node> impl_;
};

/// Joins the cluster with the options in `cfg`: starts this node's actors, connects, waits until
/// the cluster has formed and this node's session is open (or join_timeout passes; it waits
/// longer for the session of a crashed process with this name).
/// ERRORS: invalid (which option), cannot_open (address in use, certificate missing),
/// wrong_cluster, name_taken, timed_out (says which voters did not answer, or that owners of this
/// actor system's stay before have not ended).
[[nodiscard]] caf::expected<cluster> join(caf::actor_system& sys,
                                          const caf::actor_system_config& cfg);

/// The same with options given in code.
[[nodiscard]] caf::expected<cluster> join(caf::actor_system& sys, const node_options& options);

} // namespace paxtor
