#pragma once

/// \file
/// Options of an actor system's config, as the user wrote them.

#include <string>

#include <caf/fwd.hpp>

namespace paxtor::net {

/// Adds the option `category`.`name`. A flag needs no value on a command line. CAF drops values of
/// the wrong type from config files without a word; so any is taken, for somebody else to judge.
void add_option(caf::actor_system_config& cfg, const std::string& category, const std::string& name,
                const std::string& help, bool is_flag);

[[nodiscard]] bool has_option(caf::actor_system_config& cfg, const std::string& category,
                              const std::string& name);

} // namespace paxtor::net
