#include <paxtor/config.hpp>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <caf/config_value.hpp>
#include <caf/settings.hpp>

#include <paxtor/error.hpp>
#include <paxtor/once.hpp>

#include "actors/api/module.hpp"
#include "actors/config/option_table.hpp"
#include "actors/config/typed_input.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/idle_workers.hpp"
#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/options.hpp"
#include "net/caf/runtime/running_actor.hpp"
#include "net/caf/runtime/type_facts.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor {

namespace detail {

void add_error_renderer(caf::actor_system_config& cfg);

namespace {

using nlohmann::json;

/// Where `load` keeps node_options::guardian_awaits. It is no option: only code has descriptors.
/// The key differs in each process, so that a dumped config does not replace them.
std::string awaits_key() {
  static const auto process = net::secret_actor_id();
  return "paxtor-guardian-awaits-" + std::to_string(process);
}

/// The group where `load` notes the options that the program has set in code.
constexpr char from_code_group[] = "paxtor-from-code";

void add_options(caf::actor_system_config& cfg) {
  std::vector<std::string> names;
  for (const auto& one : actors::all_options()) {
    net::add_option(cfg, "paxtor", one.dashed(), one.explain(one.usual.library), one.is_flag());
    names.push_back(one.dashed());
  }
  // CAF's --help shows the global options alone. This one is only there to be shown.
  net::add_option(cfg, "global", "paxtor.OPTION",
                  "one of " + join_text(names, ", ") + "; --long-help explains them", false);
}

/// What CAF has read, as the table wants it.
json json_of(const caf::config_value& value) {
  if (const auto* list = caf::get_if<caf::config_value::list>(&value)) {
    auto result = json::array();
    for (const auto& item : *list)
      result.push_back(json_of(item));
    return result;
  }
  if (const auto* group = caf::get_if<caf::config_value::dictionary>(&value)) {
    auto result = json::object();
    for (const auto& [name, item] : *group)
      result[name] = json_of(item);
    return result;
  }
  if (const auto* number = caf::get_if<caf::config_value::integer>(&value))
    return *number;
  if (const auto* number = caf::get_if<caf::config_value::real>(&value))
    return *number;
  if (const auto* flag = caf::get_if<bool>(&value))
    return *flag;
  if (const auto* text = caf::get_if<std::string>(&value))
    return *text;
  // What CAF knows by its look.
  if (const auto* time = caf::get_if<caf::timespan>(&value))
    return duration_text(std::chrono::duration_cast<std::chrono::milliseconds>(*time));
#if CAF_VERSION_MAJOR < 1
  if (const auto* atom = caf::get_if<caf::atom_value>(&value))
    return to_string(*atom);
#endif
  return to_string(value);
}

} // namespace

} // namespace detail

void load(caf::actor_system_config& cfg) {
  // It may be called twice, by a base class and a derived one.
  if (net::has_option(cfg, "paxtor", "join-timeout"))
    return;
  detail::add_error_renderer(cfg);
  detail::add_options(cfg);
#if CAF_VERSION_MAJOR < 1
  cfg.add_message_type<once>("paxtor::once");
#endif
  net::let_urgent_messages_overtake(cfg);
  net::prepare_threads_for_crashes(cfg);
  net::let_idle_workers_sleep(cfg);
  net::keep_type_facts(cfg);
  net::load_middleman(cfg);
  net::load_module<actors::module>(cfg);
}

void load(caf::actor_system_config& cfg, const node_options& defaults) {
  load(cfg);
  const node_options usual;
  for (const auto& one : actors::all_options()) {
    const auto value = one.write(defaults);
    if (value == one.write(usual))
      continue;
    // A list is read from its JSON as well.
    for (const std::string group : {"paxtor", detail::from_code_group})
      caf::put(cfg.content, group + "." + one.dashed(),
               value.is_string() ? value.get<std::string>() : value.dump());
  }
  if (!defaults.guardian_awaits.empty())
    cfg.content[detail::awaits_key()] = caf::config_value{defaults.guardian_awaits};
}

caf::expected<node_options> options_of(const caf::actor_system_config& cfg) {
  node_options result;
  const caf::config_value::dictionary none;
  const auto* values = &none;
  const auto& all = caf::content(cfg);
  if (const auto awaits = all.find(detail::awaits_key()); awaits != all.end())
    detail::json_of(awaits->second).get_to(result.guardian_awaits);
  if (const auto group = all.find("paxtor"); group != all.end()) {
    values = caf::get_if<caf::config_value::dictionary>(&group->second);
    if (values == nullptr)
      return make_error(errc::invalid, "the config's 'paxtor' is not a group of options");
  }
  for (const auto& one : actors::all_options()) {
    const auto variable = one.variable();
    const char* const text = std::getenv(variable.c_str());
    if (text == nullptr || *text == '\0' || values->count(one.dashed()) != 0)
      continue;
    if (auto why = one.read(text, result); !why.empty())
      return make_error(errc::invalid, variable + ": " + why);
  }
  for (const auto& [name, value] : *values) {
    auto member = name;
    std::replace(member.begin(), member.end(), '-', '_');
    const auto* const known = actors::find_option(member);
    if (known == nullptr || known->dashed() != name)
      return make_error(errc::invalid, "there is no option paxtor." + name + ": "
                                         + actors::suggest_option(name, true));
    if (auto why = known->read(detail::json_of(value), result); !why.empty())
      return make_error(errc::invalid, "paxtor." + name + ": " + why);
  }
  return result;
}

void actors::warn_of_ignored_variables(const caf::actor_system_config& cfg,
                                       const node_options& chosen) {
  // The node has not set up the log yet.
  const auto open_log = [&chosen] { open_log_as(chosen); };
  for (const auto& warning : misspelt_variables()) {
    open_log();
    net::log(net::level::warn, warning);
    // A misspelt PAXTOR_VOTERS ends the program before the log's thread would run.
    net::flush_log(std::chrono::milliseconds{100});
  }
  const auto& all = caf::content(cfg);
  const auto group = all.find(detail::from_code_group);
  if (group == all.end())
    return;
  const auto from_code = detail::json_of(group->second);
  for (const auto& one : all_options()) {
    const auto is_chosen = [&](const nlohmann::json& value) {
      auto other = chosen;
      return one.read(value, other).empty() && other == chosen;
    };
    const char* const text = std::getenv(one.variable().c_str());
    if (text == nullptr || *text == '\0' || is_chosen(text) || !from_code.contains(one.dashed())
        || !is_chosen(from_code[one.dashed()]))
      continue;
    open_log();
    net::log(net::level::warn, one.variable() + " is ignored, because the program sets this option",
             {{"override_with", "--paxtor." + one.dashed()}});
  }
}

} // namespace paxtor
