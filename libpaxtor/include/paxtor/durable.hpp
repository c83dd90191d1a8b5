#pragma once

/// \file
/// Durable singletons: actors whose state is saved in the cluster's log, and outlives any crash.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/behavior.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_behavior.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/config.hpp>
#include <paxtor/detail/callback_actor.hpp>
#include <paxtor/detail/field_cbor.hpp>
#include <paxtor/detail/field_enums.hpp>
#include <paxtor/detail/field_image.hpp>
#include <paxtor/detail/json_abi.hpp>
#include <paxtor/detail/request_checks.hpp>
#include <paxtor/durable_job.hpp>
#include <paxtor/durable_map.hpp>
#include <paxtor/json_call.hpp>
#include <paxtor/key.hpp>
#include <paxtor/message.hpp>
#include <paxtor/once.hpp>
#include <paxtor/reports.hpp>
#include <paxtor/singleton_context.hpp>
#include <paxtor/trace.hpp>

namespace paxtor {

/// The settings of one durable type. `join` refuses values that are out of range.
struct durable_options {
  /// Passivates an instance that has had no message for this long, unless its alarm is as near.
  /// nullopt: never. `name_options::idle_timeout` and `always_on` take precedence. At least 1 ms.
  std::optional<std::chrono::milliseconds> idle = std::chrono::minutes{2};
  /// How long an idempotency key is remembered. At least 1 ms.
  std::chrono::milliseconds remember = std::chrono::hours{1};
  /// The version of the state's format, 1 to 1,000,000. Raise it when older code must not read what
  /// this code writes: the cluster gives no state to a host with a lower schema.
  std::uint64_t schema = 1;
  /// Called once before state of the lower schema `from` is read. It converts `state` to `schema`.
  /// If it throws, the start fails and the saved state stays as it is. A `schema` above 1 needs
  /// this or `upgrade_row`: give an empty function if older state is valid as it is.
  std::function<void(nlohmann::json& state, std::uint64_t from)> upgrade{};
  /// Refuses a struct, a row or a durable message as `invalid` if it would not load as it is.
  /// That costs one decoding, except for a struct or row that has only numbers, strings, their
  /// standard containers and PAXTOR_MESSAGEs of these. Also compares the struct after each handler,
  /// so that a change without `edit()` is saved. The test kit does both even if this is false.
  bool verify_saves = true;
  /// Saved fields that T lacks are written back at any depth, and the start fails if such a field
  /// is in a list, or T lacks an enum value. If false, all of these are dropped but top-level
  /// fields.
  bool keep_unknown = true;
  /// Saves in this lower schema, so that the release before can still run every key. A key that has
  /// a higher one already is saved in `schema`. It needs `downgrade`.
  std::optional<std::uint64_t> write_schema{};
  /// Converts `state` from `schema` to `to`, before each such save. The save is refused as
  /// `invalid` if this throws, or if `upgrade` does not bring the same state back.
  std::function<void(nlohmann::json& state, std::uint64_t to)> downgrade{};
  /// Called with arguments that the type's function does not take, and returns those to start with.
  /// An alarm, a move or an old caller may still bring the arguments of an earlier release.
  std::function<caf::message(const caf::message& args)> upgrade_arguments{};
  /// As `upgrade` and `downgrade`, for one row of a map. A row keeps its schema until it is put
  /// again, so the first runs at each read of an older row. Without them, rows need no conversion.
  std::function<void(const std::string& map, nlohmann::json& row, std::uint64_t from)>
    upgrade_row{};
  std::function<void(const std::string& map, nlohmann::json& row, std::uint64_t to)>
    downgrade_row{};
  /// What `run_job` can run, by name.
  std::map<std::string, durable_job> jobs{};
  /// So many jobs of this type run at once on one host, and the others wait. 1 to 1,024.
  std::size_t job_threads = 8;
  /// What `paxtor call` and HTTP clients may send, by name: see `json_call`. A name has 1 to 64
  /// letters, digits, '_' and '-'.
  std::map<std::string, durable_call> calls{};
  /// A handler that throws, or reaches a limit, is undone, and the singleton goes on. If it throws
  /// the error of `make_app_error`, that error is its answer. The struct is encoded after each
  /// handler that edits it.
  ///
  /// If false, nothing is undone, and the struct is encoded once for each save. Any exception, also
  /// a `state_error`, then ends the instance and drops the unsaved changes of all its handlers.
  bool transactional = true;
  /// A call's argument may have fields that its types lack, so that this release serves the clients
  /// of a later one. A misspelt field then goes unnoticed, and the right one has its default.
  bool ignore_unknown_fields = false;
  /// All types share one set of keys, so a call could take a key that is meant for another type.
  /// With this, calls reach only the keys that are texts with this beginning, or arrays whose first
  /// element is one. Programs may still use any key. At most 64 bytes.
  std::string call_key_prefix{};
  /// As in actor_type_options. `quit` then still waits for the last save, but not for the replies
  /// to the instance's own requests, nor for its jobs.
  bool quits_when_ready = false;
};

/// Says which handler of `on_answer` gets an answer. That handler can read `id` by `answer_id`.
struct answer_to {
  answer_to(const char* name) : handler(name) {}
  answer_to(std::string name, std::string answer_id = {},
            std::optional<std::chrono::milliseconds> answer_timeout = std::nullopt)
      : handler(std::move(name)), id(std::move(answer_id)), timeout(answer_timeout) {}

  std::string handler;
  std::string id;
  /// After this time, the request or job is given up as by `cancel_request`. The error for one that
  /// has not run is then `timed_out`. At least 1 ms.
  std::optional<std::chrono::milliseconds> timeout{};
};

/// How many more bytes a singleton may save. The first is as of the struct's last save.
struct state_room {
  std::size_t value = 0;
  std::size_t rows = 0;
};

/// The state of a singleton that has only an alarm and idempotency keys.
struct no_state {};

class durable_actor;

template <class Class, class T, class... Args>
struct durable_class;

namespace detail {

class job_pool;

template <class Handler>
concept takes_no_time =
  !std::is_convertible_v<Handler, std::function<void(wall_time)>> && std::is_invocable_v<Handler>;

/// What one instance is made with.
struct durable_setup {
  std::shared_ptr<const durable_options> options;
  std::set<std::string> interface;
  std::function<caf::behavior(durable_actor*)> make_behavior{};
  std::shared_ptr<job_pool> jobs{};
};

} // namespace detail

/// The part of `durable<T>` that does not depend on T. Only the actor itself may call it.
///
/// **The reply gate.** A reply leaves only when all changes so far are on the disks of a majority,
/// whether a handler returns it, a response promise delivers it, or a delegate sends it. The actor
/// handles more messages meanwhile, and their changes share the next save. The gate does not hold
/// back `send`, `request`, a delegated message, or any other side effect: use `after_save`.
///
/// A handler that throws is undone (see `durable_options::transactional`), and a returned error
/// undoes nothing. A save that the cluster refuses ends the actor, and the callers that wait hear
/// `full` or `invalid`. The calls for maps, named alarms, the tag, durable messages and jobs throw
/// `state_error`.
class durable_actor : public detail::callback_actor {
public:
  ~durable_actor() override;
  durable_actor(const durable_actor&) = delete;
  durable_actor& operator=(const durable_actor&) = delete;
  durable_actor(durable_actor&&) = delete;
  durable_actor& operator=(durable_actor&&) = delete;

  /// Runs `action` in this actor once the current handler's changes, and all earlier ones, are
  /// saved. It runs at most once: not at all if the actor ends before.
  void after_save(std::function<void()> action);

  /// Lets the caller wait: `return self->not_yet();` in a handler that returns a `caf::result`. The
  /// handler's changes are undone, and it runs again after this key's next change, until the call's
  /// timeout. The caller then gets `timed_out`. Calls with JSON, `request_once` and
  /// `request_retrying` wait, and a plain request gets `busy` at once. Such a handler must return
  /// its reply: it has no sender to make a promise to.
  /// ERRORS: throws `state_error` unless this is a request or call to a `transactional` type, or if
  /// the undo would drop a job, a durable message, an alarm, an `after_save` or a `.then`.
  [[nodiscard]] caf::error not_yet();

  /// Sets handlers for the messages that the behavior takes neither with nor without their
  /// idempotency key. They get the message without it. Put the catch-all of CAF 1.x here,
  /// `[](const caf::message&) {}`: in the behavior, it takes such messages from their handlers.
  void set_fallback(caf::behavior handlers);

  /// Sets the handler of the alarm. It gets the time that the alarm was set to. The alarm is unset
  /// by the same save that has the handler's changes. So those happen exactly once, although the
  /// handler may run again after a crash. If it throws, its changes of the state are undone, and it
  /// runs again after a pause of 1 s, which doubles up to 5 minutes. An alarm without a handler
  /// pauses in the same way.
  void on_alarm(std::function<void(wall_time due)> handler);
  template <detail::takes_no_time Handler>
  void on_alarm(const Handler& /*handler*/) {
    static_assert(std::is_void_v<Handler>, "the handler of an alarm gets the time that it was set "
                                           "to: add the parameter paxtor::wall_time");
  }
  /// Replaces the singleton's one alarm, which is saved like the state. The cluster starts a
  /// singleton that does not run when its alarm is due. A time after the year 9999 counts as the
  /// end of that year. An alarm that is due at the start rings before one that the actor's function
  /// sets.
  template <class Duration>
  void set_alarm(std::chrono::sys_time<Duration> due) {
    set_alarm_to(alarm_time(due));
  }
  void cancel_alarm();
  [[nodiscard]] std::optional<wall_time> alarm() const;
  /// The host's time of day. The test kit can advance it.
  [[nodiscard]] wall_time now() const;

  /// Named alarms: one for each kind and id, with the guarantees of the one above. Each runs in a
  /// turn of its own, and one that fails pauses only itself.
  void on_alarm(const std::string& kind,
                std::function<void(const std::string& id, wall_time due)> handler);
  template <class Duration>
  void set_alarm(const std::string& kind, const std::string& id,
                 std::chrono::sys_time<Duration> due) {
    set_alarm_to(kind, id, alarm_time(due));
  }
  void cancel_alarm(const std::string& kind, const std::string& id);
  [[nodiscard]] std::optional<wall_time> alarm(const std::string& kind,
                                               const std::string& id) const;

  /// The map with this name, which is empty at first. The name is saved with its rows.
  template <class Key, class Value>
  [[nodiscard]] durable_map<Key, Value> map(std::string name) {
    return {*core_, std::move(name)};
  }
  [[nodiscard]] state_room room() const;

  /// Saves a short text, such as "open", by which `cluster::list_states` finds this singleton. An
  /// empty one removes it.
  void set_tag(const std::string& text);
  [[nodiscard]] std::string tag() const;

  /// Saves a message with this handler's changes. It then takes effect exactly once in `receiver`,
  /// a durable singleton's handle from `cluster::name`, through any crash, sleep or deploy. The
  /// messages to one receiver keep their order. If its handler returns an error, the sender keeps
  /// it until an operator retries or drops it.
  template <class Handle, class... Args>
  void send_durably(const Handle& receiver, Args&&... args) {
    send_checked(nullptr, receiver, std::forward<Args>(args)...);
  }
  /// The same, and what the receiver's handler returns takes effect here exactly once.
  template <class Handle, class... Args>
  void request_durably(const answer_to& answer, const Handle& receiver, Args&&... args) {
    send_checked(&answer, receiver, std::forward<Args>(args)...);
  }
  /// Once this handler's changes are saved, runs the job of `durable_options::jobs` with this name.
  /// Its result takes effect exactly once, in the handler of `on_answer` with the same name.
  template <class... Args>
  void run_job(const answer_to& job, Args&&... args) {
    if constexpr (decltype(detail::check_request<caf::actor, Args...>())::value)
      queue_job(job, caf::make_message(std::forward<Args>(args)...));
  }
  /// Gives up the durable requests and jobs that have this handler and id, and have had no answer.
  /// Returns whether there was one. Each still gets exactly one outcome, in a later turn:
  /// - its answer, if it has run already;
  /// - the error `not_delivered`, if it has not run and never will;
  /// - the error `outcome_unknown`, if 5 s have not been enough to find that out.
  bool cancel_request(const answer_to& answer);
  /// Sets the handlers of the answers with this name. Call it in the actor's function, because an
  /// answer may reach a later instance. If they throw, their changes are undone, and they rerun.
  template <class OnValue>
  void on_answer(const std::string& name, OnValue on_value,
                 const std::function<void(const caf::error&)>& on_error) {
    auto take = [on_value = std::move(on_value)]([[maybe_unused]] caf::message& values) mutable {
      if constexpr (std::is_invocable_v<OnValue>) {
        on_value();
        return true;
      } else {
        return call_with(caf::behavior{on_value}, values);
      }
    };
    set_answer_handlers(name, std::move(take), on_error);
  }
  /// In such a handler: the `answer_to::id` of its request.
  [[nodiscard]] const std::string& answer_id() const;

  /// Resets the state to its default, erases the saved value, all maps and the tag, and cancels all
  /// alarms. Idempotency keys stay until they expire, and durable messages until they have arrived.
  /// Requests and jobs from before still run, but `on_answer` does not get their answers. The
  /// `.then` of an earlier handler fails if it changes the state.
  /// ERRORS: throws `state_error` if over 2 MiB of requests and jobs wait for their answers.
  void erase();

  /// The singleton's key: `self->key().as<std::string>()`.
  [[nodiscard]] paxtor::key key() const { return paxtor::key::from(singleton()); }
  /// The instance's key, lease and reason to stop, and `retire`.
  [[nodiscard]] const singleton_context& singleton() const;
  /// The fencing token, for other systems. Saves are fenced without it.
  [[nodiscard]] std::uint64_t token() const { return singleton().token(); }

  /// Takes no more messages, and ends the actor when its last save is answered.
  void quit(caf::error reason = {});

#ifdef CAF_VERSION_MAJOR
  /// A delegate, or a pointer to a base class, shows a stand-in that takes replies to the gate.
  [[nodiscard]] caf::strong_actor_ptr& current_sender();
#endif

  /// These would bypass the gate. Keep the actor's mode in its state.
  void become(const auto&...) = delete;
  void unbecome() = delete;
  void set_default_handler(const auto&) = delete;

  [[nodiscard]] const char* name() const override {
    return "paxtor.durable";
  }
  [[nodiscard]] std::set<std::string> message_types() const override;
  void on_exit() final;

protected:
  durable_actor(caf::actor_config& cfg, detail::durable_setup setup);

  /// Reads the saved value into `state`. ERRORS: throws if it cannot, which fails the start.
  void load_value(void* state, const detail::direct_codec* codec, detail::image_walker walk);
  void note_edit();

private:
  friend class detail::durable_core;
  template <class, class, class...>
  friend struct durable_class;

  caf::behavior make_behavior() final;
  void after_callback() final;
  void set_alarm_to(wall_time due);
  void set_alarm_to(const std::string& kind, const std::string& id, wall_time due);

  template <class Duration>
  [[nodiscard]] static wall_time alarm_time(std::chrono::sys_time<Duration> due) {
    // In milliseconds, a time such as sys_days::max() would overflow.
    const std::chrono::duration<double, std::milli> since_1970 = due.time_since_epoch();
    if (since_1970.count() > 1e15)
      return wall_time::max();
    return since_1970.count() > 0 ? std::chrono::ceil<std::chrono::milliseconds>(due) : wall_time{};
  }

  template <class Handle, class... Args>
  void send_checked(const answer_to* answer, const Handle& receiver, Args&&... args) {
    static_assert(
      sizeof...(Args) > 0 && !(std::is_same_v<std::decay_t<Args>, once> || ...),
      "a durable message is not empty, and needs no paxtor::once: it counts once anyway");
    // A handler that begins with a key gets the id of the message.
    using checked =
      std::conditional_t<detail::takes_message<Handle, once, Args...>, caf::actor, Handle>;
    if constexpr (decltype(detail::check_request<checked, Args...>())::value)
      queue_message(answer, caf::actor_cast<caf::strong_actor_ptr>(receiver),
                    caf::make_message(std::forward<Args>(args)...));
  }
  void queue_message(const answer_to* answer, const caf::strong_actor_ptr& receiver,
                     const caf::message& body);
  void queue_job(const answer_to& job, const caf::message& args);
  void set_answer_handlers(const std::string& name, std::function<bool(caf::message&)> on_value,
                           std::function<void(const caf::error&)> on_error);
  /// False: the handler does not take these values.
  [[nodiscard]] static bool call_with(caf::behavior handler, caf::message& values);
  void keep_until_exit(std::shared_ptr<void> object);

  [[nodiscard]] virtual nlohmann::json state_to_json() const = 0;
  [[nodiscard]] virtual nlohmann::json default_json() const = 0;
  virtual void state_from_json(const nlohmann::json& value) = 0;
  virtual void reset_state() = 0;
  [[nodiscard]] virtual detail::enum_check state_enum_check() const = 0;
  /// Converts to a T and back. ERRORS: throws what `state_from_json` would.
  [[nodiscard]] virtual nlohmann::json round_trip(const nlohmann::json& value) const = 0;

  std::unique_ptr<detail::durable_core> core_;
};

/// The `self` of a durable singleton. T is default-constructible, and has nlohmann's `to_json` and
/// `from_json`. With NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT, new fields take their
/// defaults. For saved fields that T does not have, see `durable_options::keep_unknown`.
template <class T = no_state>
class durable final : public durable_actor {
public:
  durable(caf::actor_config& cfg, detail::durable_setup setup)
      : durable_actor(cfg, std::move(setup)) {
    load_value(std::addressof(state_), has_json() ? detail::direct_codec_of<T>() : nullptr,
               detail::walk_image<T>);
  }

  explicit durable(caf::actor_config& cfg) : durable_actor(cfg, {}) {
    static_assert(std::is_void_v<T>, "only the cluster starts a durable actor: register it with "
                                     "paxtor::add_durable_type, and reach it with cluster::name");
  }

  [[nodiscard]] const T& state() const { return state_; }

  /// The state, for a change that is saved after this handler. A later change through a kept
  /// reference is saved too (see `durable_options::verify_saves`). An undo and `erase` replace the
  /// struct's contents, and so end references into its containers.
  T& edit() {
    note_edit();
    return state_;
  }

private:
  /// A state that lacks its conversion gets one error, from `spawner_of`.
  static constexpr bool has_json() {
    if constexpr (std::is_empty_v<T>)
      return false;
    else
      return detail::json_convertible<T>;
  }

  [[nodiscard]] static nlohmann::json json_of([[maybe_unused]] const T& value) {
    if constexpr (has_json()) {
      detail::check_depth(value);
      return value;
    } else {
      return nlohmann::json::object();
    }
  }

  [[nodiscard]] nlohmann::json state_to_json() const override { return json_of(state_); }
  [[nodiscard]] nlohmann::json default_json() const override { return json_of(T()); }

  void state_from_json([[maybe_unused]] const nlohmann::json& value) override {
    if constexpr (has_json())
      state_ = value.template get<T>();
  }

  [[nodiscard]] nlohmann::json
  round_trip([[maybe_unused]] const nlohmann::json& value) const override {
    if constexpr (has_json())
      return json_of(value.template get<T>());
    else
      return default_json();
  }

  [[nodiscard]] detail::enum_check state_enum_check() const override {
    return detail::enum_check_of<T>();
  }

  void reset_state() override {
    // An assignment alone would let a string keep its memory.
    if constexpr (std::is_move_constructible_v<T>) {
      [[maybe_unused]] const T old(std::move(state_));
    }
    state_ = T();
  }

  T state_ = T();
};

namespace detail {

/// Returns null if the type does not take these arguments.
using durable_spawner = std::function<caf::strong_actor_ptr(
  caf::actor_system& sys, caf::actor_config& cfg, caf::message& args, durable_setup setup)>;

PAXTOR_JSON_ABI
void register_durable_type(caf::actor_system_config& cfg, const std::string& name,
                           durable_options options, durable_spawner spawner);

inline std::set<std::string> interface_of_behavior(caf::actor_system&, const caf::behavior*) {
  return {};
}

template <class... Signatures>
std::set<std::string> interface_of_behavior(caf::actor_system& sys,
                                            const caf::typed_behavior<Signatures...>*) {
  return sys.message_types<caf::typed_actor<Signatures...>>();
}

template <class Behavior, class T, class... Args>
durable_spawner spawner_of(std::function<Behavior(durable<T>*, Args...)> function) {
  static_assert(std::is_empty_v<T> || json_convertible<T>,
                "the state of a durable singleton must convert to JSON: add "
                "NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(type, its fields...) behind the "
                "struct, in its namespace");
  return [function = std::move(function)](caf::actor_system& sys, caf::actor_config& cfg,
                                          caf::message& args,
                                          durable_setup setup) -> caf::strong_actor_ptr {
    const auto bind = [&](const std::decay_t<Args>&... values) {
      setup.make_behavior = [function, values...](durable_actor* self) -> caf::behavior {
        return function(static_cast<durable<T>*>(self), values...).unbox();
      };
    };
    if constexpr (sizeof...(Args) > 0)
      (void)caf::behavior{bind}(args);
    else if (args.empty())
      bind();
    if (!setup.make_behavior)
      return nullptr;
    setup.interface = interface_of_behavior(sys, static_cast<const Behavior*>(nullptr));
    return detail::spawn_instance<durable<T>>(sys, cfg, std::move(setup));
  };
}

} // namespace detail

/// For a singleton that is a state class, as in CAF 1.x: give `durable_class<Class, T, Args...>{}`
/// to `add_durable_type`. At each start it makes a `Class` from a `durable<T>*` and the arguments,
/// and calls its `make_behavior`. The object lives until the actor ends. Only T is saved.
template <class Class, class T = no_state, class... Args>
struct durable_class {
  auto operator()(durable<T>* self, const Args&... args) const {
    const auto object = std::make_shared<Class>(self, args...);
    self->keep_until_exit(object);
    return object->make_behavior();
  }
};

/// Lets this program host durable singletons of the type `name`. `function` takes a `durable<T>*`,
/// and then the arguments that callers give to `cluster::name`. It returns a `caf::behavior`, or
/// the `behavior_type` of a typed actor. It runs at each start, after the state has been read. A
/// start that only sends messages or tidies up runs it when a caller, alarm or answer needs it.
template <class Function>
void add_durable_type(caf::actor_system_config& cfg, const std::string& name, Function function,
                      durable_options options = {}) {
  detail::durable_spawner spawner = detail::spawner_of(std::function{std::move(function)});
  detail::note_options(cfg, name, {.quits_when_ready = options.quits_when_ready});
  detail::register_durable_type(cfg, name, std::move(options), std::move(spawner));
  using signature = decltype(std::function{std::declval<Function>()});
  using behavior = typename signature::result_type;
  detail::note_parameters(cfg, name,
                          {detail::parameters_of_function(static_cast<const signature*>(nullptr))});
  detail::note_interface(cfg, name, [](caf::actor_system& sys) {
    return detail::interface_of_behavior(sys, static_cast<const behavior*>(nullptr));
  });
}

#ifdef CAF_VERSION_MAJOR
/// `caf::actor_from_state` does not name the saved struct. These two only say what to write.
template <class Class>
void add_durable_type(caf::actor_system_config& /*cfg*/, const std::string& /*name*/,
                      caf::actor_from_state_t<Class> /*tag*/,
                      const durable_options& /*options*/ = {}) {
  static_assert(
    std::is_void_v<Class>,
    "write paxtor::durable_class<Class, SavedStruct, Args...>{} in place of "
    "caf::actor_from_state, and let the constructor take a paxtor::durable<SavedStruct>*");
}

template <class Class, class... Args>
void add_durable_type(caf::actor_system_config& cfg, const std::string& name,
                      caf::actor_from_state_t<Class> tag, caf::type_list<Args...> /*arguments*/,
                      const durable_options& options = {}) {
  paxtor::add_durable_type(cfg, name, tag, options);
}
#endif

} // namespace paxtor
