#include "net/caf/runtime/options.hpp"

#include <fstream>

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

/// Whether this process's command line has `flag=...`, or `flag` before a word that means off.
bool is_given_a_value(const std::string& flag) {
  std::ifstream words{"/proc/self/cmdline"};
  std::string before;
  for (std::string word; std::getline(words, word, '\0') && word != "--"; before = word)
    if (word.starts_with(flag + "=") || (before == flag && (word == "off" || word == "false")))
      return true;
  return false;
}

} // namespace

void add_option(caf::actor_system_config& cfg, const std::string& category, const std::string& name,
                const std::string& help, bool is_flag) {
  // CAF 0.17 refuses a flag's value, and takes `--flag=` for `--flag`. All versions take
  // `--flag off` for `--flag`. So there it is no flag, and CAF reads its value or misses it.
  is_flag = is_flag && !is_given_a_value("--" + category + "." + name);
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
