#include "net/caf/runtime/options.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/config_option.hpp>
#include <caf/config_option_set.hpp>
#include <caf/config_value.hpp>

namespace paxtor::net {

namespace {

/// CAF offers its option set to derived configs alone.
struct option_door : caf::actor_system_config {
  static caf::config_option_set& of(caf::actor_system_config& cfg) {
    return cfg.*(&option_door::custom_options_);
  }
};

/// Takes any value. CAF tells flags by their type's name.
template <bool Flag>
const caf::config_option::meta_state* as_written() {
#if CAF_VERSION_MAJOR < 1
  // No option has a place of its own to store its value in, or to get it from.
  static const caf::config_option::meta_state result{
    [](const caf::config_value&) { return caf::error{}; }, nullptr, nullptr,
    [](void*, caf::string_view text) -> caf::expected<caf::config_value> {
      return caf::config_value{std::string{text.begin(), text.end()}};
    },
    Flag ? "boolean" : "value"};
#else
  static const caf::config_option::meta_state result{
    [](void*, caf::config_value&) { return caf::error{}; },
    [](const void*) { return caf::config_value{}; }, Flag ? "bool" : "value"};
#endif
  return &result;
}

} // namespace

void add_option(caf::actor_system_config& cfg, const std::string& category, const std::string& name,
                const std::string& help, bool is_flag) {
#if CAF_VERSION_MAJOR < 1
  const auto& names = name;
#else
  // Else CAF takes a variable of the environment rather than what a file or the code says.
  const auto names = name + ",,";
#endif
  option_door::of(cfg).add(
    caf::config_option{category, names, help, is_flag ? as_written<true>() : as_written<false>()});
}

bool has_option(caf::actor_system_config& cfg, const std::string& category,
                const std::string& name) {
  return option_door::of(cfg).qualified_name_lookup(category, name) != nullptr;
}

} // namespace paxtor::net
