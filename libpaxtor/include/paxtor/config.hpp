#pragma once

/// \file
/// Setting up a node. All options are CAF options of the category "paxtor": on the command line
/// (--paxtor.name=a; --long-help shows all), in the program's config file, or set in code. What is
/// given in none of these is taken from the environment (PAXTOR_NAME), as `paxtor` does.

#include <set>
#include <string>
#include <type_traits>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/expected.hpp>

#include <paxtor/detail/factories.hpp>
#include <paxtor/node_options.hpp>

namespace paxtor {

/// Adds Paxtor's options, message types and error texts, and loads CAF's I/O module. Call it in
/// your config's constructor. docs/reference/caf.md lists all that it changes.
void load(caf::actor_system_config& cfg);

/// As `load`, with other defaults than node_options{}: members that differ from it. A member
/// that has its usual value counts as not given, so the environment may still set it. To pin such
/// a value, use `cfg.set("paxtor.insecure", false)`.
void load(caf::actor_system_config& cfg, const node_options& defaults);

/// The options as parsed. ERRORS: errc::invalid, with the option and what to do.
[[nodiscard]] caf::expected<node_options> options_of(const caf::actor_system_config& cfg);

/// The last argument of `add_actor_type`.
struct actor_type_options {
  /// The type itself says when it has finished. In a move or passivation, its exit message comes
  /// right behind its mailbox and the replies that it owes. The host does not wait for its own
  /// requests, locks, streams or children. If these matter, trap the exit message, and quit when
  /// they are done. CAF 1.x does not show a stored response promise, so that needs the same.
  bool quits_when_ready = false;
  /// Lets `node_options::rebalance_after` move instances of this type, as it moves durable ones.
  /// An instance loses what it has only in memory when it moves.
  bool rebalance = false;
};

namespace detail {

/// CAF 0.17 knows the names of a handle's messages only when the actor system runs.
using interface_source = std::set<std::string> (*)(caf::actor_system&);

/// Lets the node tell the cluster which messages its singletons of this type handle.
void note_interface(caf::actor_system_config& cfg, const std::string& name,
                    interface_source source);

void note_options(caf::actor_system_config& cfg, const std::string& name,
                  actor_type_options options);

template <class Handle>
std::set<std::string> interface_of_handle(caf::actor_system& sys) {
  return sys.message_types<Handle>();
}

template <class Function, class... Rest>
std::set<std::string> interface_of_function(caf::actor_system& sys) {
#ifdef CAF_VERSION_MAJOR
  if constexpr (requires { typename Function::handle_type; })
    return sys.message_types<typename Function::handle_type>();
  else
    return sys.message_types<caf::infer_handle_from_fun_t<Function>>();
#else
  return sys.message_types<typename caf::infer_handle_from_fun<Function>::type>();
#endif
}

} // namespace detail

/// As `cfg.add_actor_type`. Needed with CAF 1.x, which tells nobody what types there are.
/// It takes a function, or `caf::actor_from_state<State>` and a `caf::type_list_v` with the
/// arguments of each constructor. `remote_spawn` cannot start such a type.
template <class... Ts>
void add_actor_type(caf::actor_system_config& cfg, const std::string& name, Ts&&... xs) {
  detail::add_function_type(cfg, name, std::forward<Ts>(xs)...);
  detail::note_interface(cfg, name, detail::interface_of_function<std::decay_t<Ts>...>);
}

/// The same with options, for a function.
template <class Function>
void add_actor_type(caf::actor_system_config& cfg, const std::string& name, Function&& function,
                    actor_type_options options) {
  add_actor_type(cfg, name, std::forward<Function>(function));
  detail::note_options(cfg, name, options);
}

/// The same with options, for a state class with one constructor.
template <class State, class Arguments>
void add_actor_type(caf::actor_system_config& cfg, const std::string& name, State&& state,
                    Arguments&& arguments, actor_type_options options) {
  add_actor_type(cfg, name, std::forward<State>(state), std::forward<Arguments>(arguments));
  detail::note_options(cfg, name, options);
}

/// As `cfg.add_actor_type<Actor>`, for a class whose constructor takes `Args` behind the config.
template <class Actor, class... Args>
void add_actor_type(caf::actor_system_config& cfg, const std::string& name) {
  detail::add_class_type<Actor, std::remove_cvref_t<Args>...>(cfg, name);
  using handle = typename caf::infer_handle_from_class<Actor>::type;
  detail::note_interface(cfg, name, detail::interface_of_handle<handle>);
}

/// The same with options.
template <class Actor, class... Args>
void add_actor_type(caf::actor_system_config& cfg, const std::string& name,
                    actor_type_options options) {
  add_actor_type<Actor, Args...>(cfg, name);
  detail::note_options(cfg, name, options);
}

namespace detail {

/// Where nodes look for their guardian's program last. Returns true.
bool set_program_folder(const char* folder);

#ifdef PAXTOR_PROGRAM_FOLDER
/// The CMake package knows where it was found, whatever the prefix was when it was built.
inline const bool program_folder_known = set_program_folder(PAXTOR_PROGRAM_FOLDER);
#endif

} // namespace detail

} // namespace paxtor
