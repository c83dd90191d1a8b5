#include "actors/durable/durable_types.hpp"

#include <utility>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/config_value.hpp>
#include <caf/settings.hpp>

#include <paxtor/error.hpp>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "net/caf/runtime/type_facts.hpp"

namespace paxtor::actors {

namespace {

constexpr const char* verify_key = "paxtor-verify-saves";

} // namespace

void note_durable_type(caf::actor_system_config& cfg, const std::string& name,
                       const durable_type& type) {
  net::add_type_fact(cfg, name, type);
}

std::map<std::string, durable_type> durable_types(const caf::actor_system& sys) {
  return net::type_facts<durable_type>(sys);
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
    if (type.schema > 1 && !type.has_upgrade)
      return refuse("schema " + std::to_string(type.schema)
                    + " needs an `upgrade` function that converts older state. If that state is "
                      "valid as it is, write `.upgrade = [](nlohmann::json&, std::uint64_t) {}`");
    if (type.remember_ms < 1)
      return refuse("`remember` must be at least 1 ms");
    if (type.job_threads < 1 || type.job_threads > 1024)
      return refuse("choose `job_threads` from 1 to 1024");
    for (const auto& [job, pause_ms] : type.first_job_pauses_ms)
      if (pause_ms < 1 || pause_ms > 3'600'000)
        return refuse("give the job '" + job + "' a first pause from 1 ms to 1 hour");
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
