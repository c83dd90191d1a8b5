#pragma once

/// \file
/// What a program's code says about its actor types. These facts belong to a config, but are not in
/// its content: `--dump-config` would print them, and that file would override the next release.

#include <any>
#include <map>
#include <string>
#include <typeindex>

#include <caf/fwd.hpp>

namespace paxtor::net {

/// Lets `add_type_fact` reach a system that runs already with this config.
void keep_type_facts(caf::actor_system_config& cfg);

/// An actor type has one fact of each C++ type. A later one replaces the earlier one.
void add_type_fact(caf::actor_system_config& cfg, const std::string& type, std::any fact);

[[nodiscard]] std::map<std::string, std::any> type_facts(const caf::actor_system& sys,
                                                         std::type_index kind);

/// By the name of their actor type. Any thread.
template <class Fact>
[[nodiscard]] std::map<std::string, Fact> type_facts(const caf::actor_system& sys) {
  std::map<std::string, Fact> facts;
  for (const auto& [type, fact] : type_facts(sys, typeid(Fact)))
    facts.emplace(type, std::any_cast<Fact>(fact));
  return facts;
}

} // namespace paxtor::net
