#include "net/caf/bytes/interfaces.hpp"

#include <algorithm>
#include <cstddef>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#include <paxtor/config.hpp>

#include "net/caf/bytes/named_types.hpp"
#include "net/caf/runtime/type_facts.hpp"

namespace paxtor::net {

namespace {

#if CAF_VERSION_MAJOR < 1

constexpr std::string_view request_begins = "caf::replies_to<";
constexpr std::string_view request_ends = ">::with<";

/// What a signature may have for this element.
std::vector<std::string> spellings_of(caf::actor_system& sys, const content& message,
                                      std::size_t index) {
  const auto type = message.type(index);
  const auto& name = sys.types().portable_name(type);
  if (message.match_element<caf::atom_value>(index))
    return {name, to_string(message.get_as<caf::atom_value>(index))};
  if (type.second != nullptr && name == sys.types().default_type_name())
    return {std::string{"<invalid-type[typeid "} + type.second->name() + "]>"};
  return {name};
}

#else

constexpr std::string_view request_begins = "(";
constexpr std::string_view request_ends = ") -> ";

std::vector<std::string> spellings_of(caf::actor_system& /*sys*/, const content& message,
                                      std::size_t index) {
  return {std::string{caf::query_type_name(message.type_at(index))}};
}

#endif

} // namespace

std::set<std::string> interface_of_type(caf::actor_system& sys, const std::string& type) {
  const auto sources = type_facts<detail::interface_source>(sys);
  const auto source = sources.find(type);
  if (source == sources.end())
    return {};
  return portable_interface(sys, source->second(sys));
}

bool matches_signature(caf::actor_system& sys, const content& message, std::string_view signature,
                       std::size_t first) {
  const auto take = [&signature](std::string_view head) {
    const bool is_there = signature.starts_with(head);
    signature.remove_prefix(is_there ? head.size() : 0);
    return is_there;
  };
  if (message.size() <= first || !take(request_begins))
    return false;
  for (auto i = first; i < message.size(); ++i) {
    const auto take_element = [&](const std::string& name) {
      return take(portable_text(sys, name).append(i + 1 < message.size() ? "," : request_ends));
    };
    if (std::ranges::none_of(spellings_of(sys, message, i), take_element))
      return false;
  }
  return true;
}

bool have_same_reply(std::string_view signature, std::string_view other) {
  const auto reply = signature.rfind(request_ends);
  return reply != std::string_view::npos && other.ends_with(signature.substr(reply));
}

} // namespace paxtor::net

void paxtor::detail::note_interface(caf::actor_system_config& cfg, const std::string& name,
                                    interface_source source) {
  net::add_type_fact(cfg, name, source);
}
