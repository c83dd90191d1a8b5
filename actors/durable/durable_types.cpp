#include "actors/durable/durable_types.hpp"

#include <utility>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/config_value.hpp>
#include <caf/settings.hpp>

#include <paxtor/error.hpp>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/cell.hpp"

namespace paxtor::actors {

namespace {

/// Each type is a list in this group of the config, with the members of `durable_type` in their
/// order.
constexpr const char* durable_group = "paxtor-durable-types";
/// Each type is a list in this group too, with the name and the example of each call, and last
/// the prefix of their keys.
constexpr const char* durable_calls_group = "paxtor-durable-calls";
constexpr const char* verify_key = "paxtor-verify-saves";

} // namespace

void note_durable_type(caf::actor_system_config& cfg, const std::string& name,
                       const durable_type& type) {
  caf::config_value::list numbers;
  numbers.emplace_back(type.schema);
  numbers.emplace_back(type.remember_ms);
  numbers.emplace_back(type.write_schema);
  numbers.emplace_back(std::int64_t{type.has_upgrade});
  numbers.emplace_back(std::int64_t{type.has_downgrade});
  numbers.emplace_back(type.job_threads);
  if (type.idle_ms)
    numbers.emplace_back(*type.idle_ms);
  cfg.content[std::string{durable_group}].as_dictionary().insert_or_assign(
    name, caf::config_value{std::move(numbers)});
  caf::config_value::list texts;
  for (const auto& [call, example] : type.calls) {
    texts.emplace_back(call);
    texts.emplace_back(example);
  }
  texts.emplace_back(type.call_key_prefix);
  cfg.content[std::string{durable_calls_group}].as_dictionary().insert_or_assign(
    name, caf::config_value{std::move(texts)});
}

std::map<std::string, durable_type> durable_types(const caf::actor_system& sys) {
  std::map<std::string, durable_type> types;
  const auto& groups = caf::content(sys.config());
  const auto group = groups.find(std::string{durable_group});
  if (group == groups.end())
    return types;
  for (const auto& [name, value] : caf::get<caf::config_value::dictionary>(group->second)) {
    const auto& numbers = caf::get<caf::config_value::list>(value);
    const auto number = [&numbers](std::size_t at) {
      return caf::get<caf::config_value::integer>(numbers.at(at));
    };
    auto& type = types[name];
    type = {number(0), number(1), number(2), number(3) != 0, number(4) != 0, number(5)};
    if (numbers.size() > 6)
      type.idle_ms = number(6);
  }
  const auto& calls = groups.find(std::string{durable_calls_group})->second;
  for (const auto& [name, value] : caf::get<caf::config_value::dictionary>(calls)) {
    const auto& texts = caf::get<caf::config_value::list>(value);
    for (std::size_t at = 0; at + 1 < texts.size(); at += 2)
      types[name].calls[caf::get<std::string>(texts[at])] = caf::get<std::string>(texts[at + 1]);
    types[name].call_key_prefix = caf::get<std::string>(texts.back());
  }
  return types;
}

void verify_all_saves(caf::actor_system_config& cfg) {
  cfg.content.insert_or_assign(std::string{verify_key}, caf::config_value{true});
}

bool verifies_all_saves(const caf::actor_system& sys) {
  return caf::content(sys.config()).count(std::string{verify_key}) != 0;
}

caf::error check_durable_types(const caf::actor_system& sys) {
  for (const auto& [name, type] : durable_types(sys)) {
    const auto refuse = [prefix = "durable type '" + name + "': "](const std::string& problem) {
      return make_error(errc::invalid, prefix + problem);
    };
    if (type.schema < 1 || std::cmp_greater(type.schema, registry::max_schema))
      return refuse("choose a schema from 1 to " + std::to_string(registry::max_schema));
    if (type.write_schema < 1 || type.write_schema > type.schema)
      return refuse("choose a `write_schema` from 1 to its schema");
    if (type.write_schema < type.schema && !type.has_downgrade)
      return refuse("`write_schema` needs a `downgrade` function");
    if (type.remember_ms < 1)
      return refuse("`remember` must be at least 1 ms");
    if (type.job_threads < 1 || type.job_threads > 1024)
      return refuse("choose `job_threads` from 1 to 1024");
    if (type.idle_ms.value_or(1) < 1)
      return refuse("`idle` must be at least 1 ms, or std::nullopt to keep its instances running");
    if (type.call_key_prefix.size() > max_call_key_prefix_bytes || !is_utf8(type.call_key_prefix))
      return refuse("choose a `call_key_prefix` of at most "
                    + std::to_string(max_call_key_prefix_bytes) + " bytes of UTF-8");
    for (const auto& [call, example] : type.calls)
      if (!is_call_name(call))
        return refuse("'" + call + "' cannot name a call: use 1 to "
                      + std::to_string(max_call_name_bytes) + " letters, digits, '_' and '-'");
  }
  return {};
}

} // namespace paxtor::actors
