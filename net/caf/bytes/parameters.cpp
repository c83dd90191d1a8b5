#include "net/caf/bytes/parameters.hpp"

#include <utility>
#include <vector>

#include <paxtor/detail/factories.hpp>

#include "libpaxtor/base/text.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/type_facts.hpp"

namespace paxtor::net {

namespace {

/// In the form of `names_of`.
std::string parameter_names([[maybe_unused]] caf::actor_system& sys,
                            const detail::parameter_list& parameters) {
  std::vector<std::string> names;
  names.reserve(parameters.size());
  for (const auto& parameter : parameters) {
#if CAF_VERSION_MAJOR < 1
    names.push_back(sys.types().portable_name(parameter));
#else
    names.emplace_back(caf::query_type_name(parameter));
#endif
  }
  return join_text(names, "+");
}

} // namespace

std::string argument_mismatch(caf::actor_system& sys, const std::string& type,
                              const caf::message& args) {
  const auto given = "does not take these arguments (" + names_of(sys, args) + ")";
  auto known = type_facts<std::vector<detail::parameter_list>>(sys);
  if (!known.contains(type))
    return given
           + ". A function from cfg.add_actor_type must take each by value, unlike one from "
             "paxtor::add_actor_type";
  std::vector<std::string> lists;
  for (const auto& parameters : known[type])
    lists.push_back("(" + parameter_names(sys, parameters) + ")");
  return given + ". It takes " + join_text(lists, " or ") + ", each by value or by reference";
}

} // namespace paxtor::net

void paxtor::detail::note_parameters(caf::actor_system_config& cfg, const std::string& name,
                                     std::vector<parameter_list> lists) {
  net::add_type_fact(cfg, name, std::move(lists));
}
