#pragma once

/// \file
/// Makes the instances of a singleton's type from a message of arguments.

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/message_handler.hpp>

#ifdef CAF_VERSION_MAJOR
#include <caf/actor_from_state.hpp>
#else
#include <caf/rtti_pair.hpp>
#endif

namespace paxtor::detail {

#ifdef CAF_VERSION_MAJOR
using parameter_list = std::vector<caf::type_id_t>;
#else
using parameter_list = std::vector<caf::rtti_pair>;
#endif

template <class... Args>
parameter_list parameters_of() {
#ifdef CAF_VERSION_MAJOR
  return {caf::type_id_v<std::decay_t<Args>>...};
#else
  return {caf::make_rtti_pair<std::decay_t<Args>>()...};
#endif
}

/// Leaves out `self`.
template <class Result, class Self, class... Args>
parameter_list parameters_of_function(const std::function<Result(Self*, Args...)>* /*type*/) {
  return parameters_of<Args...>();
}

template <class Result, class... Args>
parameter_list parameters_of_function(const std::function<Result(Args...)>* /*type*/) {
  return parameters_of<Args...>();
}

/// For the error about other arguments. There is one list for each constructor.
void note_parameters(caf::actor_system_config& cfg, const std::string& name,
                     std::vector<parameter_list> lists);

/// As `cfg.add_actor_factory`, for the type of a singleton.
void add_actor_factory(caf::actor_system_config& cfg, const std::string& name,
                       caf::actor_factory factory);

/// A message matches no reference, so this gives `function` parameters that are values.
template <class Function, class Result, class... Args>
auto taking_values(Function function, const std::function<Result(Args...)>* /*type*/) {
  return [function = std::move(function)](std::decay_t<Args>... args) mutable -> Result {
    return function(std::forward<Args>(args)...);
  };
}

#ifndef CAF_VERSION_MAJOR

template <class Actor, class... Args>
caf::strong_actor_ptr spawn_instance(caf::actor_system& sys, caf::actor_config& config,
                                     Args&&... args) {
  return caf::actor_cast<caf::strong_actor_ptr>(
    sys.spawn_class<Actor, caf::no_spawn_options>(config, std::forward<Args>(args)...));
}

template <class Function>
void add_function_type(caf::actor_system_config& cfg, const std::string& name, Function function) {
  const typename caf::infer_handle_from_fun<Function>::fun_type* const type = nullptr;
  cfg.add_actor_type(name, detail::taking_values(std::move(function), type));
  add_actor_factory(cfg, name, cfg.actor_factories.extract(name).mapped());
  note_parameters(cfg, name, {detail::parameters_of_function(type)});
}

template <class Actor, class... Args>
void add_class_type(caf::actor_system_config& cfg, const std::string& name) {
  cfg.add_actor_type<Actor, const Args&...>(name);
  add_actor_factory(cfg, name, cfg.actor_factories.extract(name).mapped());
  note_parameters(cfg, name, {parameters_of<Args...>()});
}

#else

/// A host knows an instance by such an id, from its constructor on.
[[nodiscard]] caf::actor_id next_instance_id(caf::actor_system& sys);

/// As `sys.spawn`, which lets nobody choose the id.
template <class Actor, class... Args>
caf::strong_actor_ptr spawn_instance(caf::actor_system& sys, caf::actor_config& config,
                                     Args&&... args) {
  if constexpr (std::is_base_of_v<caf::blocking_actor, Actor>)
    config.add_flag(caf::abstract_actor::is_detached_flag);
  auto made = caf::make_actor<Actor, caf::strong_actor_ptr>(next_instance_id(sys), sys.node(), &sys,
                                                            config, std::forward<Args>(args)...);
  static_cast<Actor*>(made->get())->launch(config.sched, /*lazy=*/false, /*hide=*/false);
  return made;
}

template <class Actor, class... Args>
inline constexpr bool is_made_from = std::is_constructible_v<Actor, caf::actor_config&, Args...>;

template <class State, class Base, class... Args>
inline constexpr bool is_made_from<caf::stateful_actor<State, Base>, Args...> =
  std::disjunction_v<std::is_constructible<State, Args...>,
                     std::is_constructible<State, caf::stateful_actor<State, Base>*, Args...>>;

/// Null if the message has other types.
template <class Actor, class... Args>
caf::strong_actor_ptr construct_instance(caf::actor_system& sys, caf::actor_config& config,
                                         caf::message& args, caf::type_list<Args...> /*types*/) {
  caf::strong_actor_ptr made;
  caf::message_handler construct{[&](Args... values) {
    if constexpr (is_made_from<Actor, Args&...>)
      made = detail::spawn_instance<Actor>(sys, config, values...);
    else
      made = detail::spawn_instance<Actor>(sys, config, std::decay_t<Args>(values)...);
  }};
  construct(args);
  return made;
}

template <class... Args>
parameter_list parameters_in(caf::type_list<Args...> /*types*/) {
  return parameters_of<Args...>();
}

template <class Actor, class... Lists>
void add_constructors(caf::actor_system_config& cfg, const std::string& name) {
  add_actor_factory(
    cfg, name, [](caf::actor_system& sys, caf::actor_config& config, caf::message& args) {
      caf::strong_actor_ptr made;
      (void)(... || (made = detail::construct_instance<Actor>(sys, config, args, Lists{})));
      using handle = caf::infer_handle_from_class_t<Actor>;
      return caf::actor_factory_result{made, sys.message_types<handle>()};
    });
  note_parameters(cfg, name, {detail::parameters_in(Lists{})...});
}

template <class Actor, class... Args>
void add_class_type(caf::actor_system_config& cfg, const std::string& name) {
  add_constructors<Actor, caf::type_list<const Args&...>>(cfg, name);
}

template <class State, class... Lists>
void add_function_type(caf::actor_system_config& cfg, const std::string& name,
                       caf::actor_from_state_t<State> /*tag*/, Lists... /*constructors*/) {
  using actor = caf::stateful_actor<State, typename caf::actor_from_state_t<State>::base_type>;
  if constexpr (sizeof...(Lists) > 0)
    add_constructors<actor, Lists...>(cfg, name);
  else if constexpr (std::is_constructible_v<State> || std::is_constructible_v<State, actor*>)
    add_class_type<actor>(cfg, name);
  else
    static_assert(std::is_void_v<State>, "the constructor of this state class takes arguments "
                                         "after self: add caf::type_list_v<their types...>");
}

/// The parameter at `Index` of an actor's function, of which the first `Skipped` are `self`.
template <class Parameter, std::size_t Index, std::size_t Skipped>
Parameter argument_for([[maybe_unused]] caf::local_actor* self,
                       [[maybe_unused]] const caf::message& args) {
  if constexpr (Index < Skipped)
    return static_cast<Parameter>(self);
  else
    return args.get_as<Parameter>(Index - Skipped);
}

template <class Trait, class Function, class... Parameters>
caf::behavior run_function(Function& function, caf::local_actor* self, const caf::message& args,
                           caf::type_list<Parameters...> /*types*/) {
  const auto call = [&]<std::size_t... Index>(std::index_sequence<Index...>) {
    [[maybe_unused]] constexpr std::size_t skipped =
      Trait::mode == caf::spawn_mode::function_with_selfptr ? 1 : 0;
    return function(detail::argument_for<std::decay_t<Parameters>, Index, skipped>(self, args)...);
  };
  if constexpr (std::is_convertible_v<typename Trait::result_type, typename Trait::behavior_type>) {
    return std::move(call(std::index_sequence_for<Parameters...>{}).unbox());
  } else {
    call(std::index_sequence_for<Parameters...>{});
    return {};
  }
}

template <class Function>
void add_function_type(caf::actor_system_config& cfg, const std::string& name, Function function) {
  using trait = caf::infer_handle_from_fun_trait_t<Function>;
  const typename trait::fun_type* const type = nullptr;
  const auto parameters = detail::parameters_of_function(type);
  auto factory = [parameters, prototype = detail::taking_values(std::move(function), type)](
                   caf::actor_system& sys, caf::actor_config& config,
                   caf::message& args) -> caf::actor_factory_result {
    if (const auto given = args.types(); parameter_list(given.begin(), given.end()) != parameters)
      return {};
    config.init_fun =
      caf::actor_config::init_fun_type{[copy = prototype, args](caf::local_actor* self) mutable {
        return detail::run_function<trait>(copy, self, args, typename trait::arg_types{});
      }};
    return {detail::spawn_instance<typename trait::impl>(sys, config),
            sys.message_types<typename trait::type>()};
  };
  add_actor_factory(cfg, name, std::move(factory));
  note_parameters(cfg, name, {parameters});
}

#endif

} // namespace paxtor::detail
