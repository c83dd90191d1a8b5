#include "net/caf/bytes/interfaces.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#include <paxtor/config.hpp>

#include "net/caf/bytes/named_types.hpp"

namespace paxtor::net {

namespace {

/// A config can hold no function. So this group has a number in `interface_sources` for each type.
constexpr char interfaces_group[] = "paxtor-interfaces";

class interface_sources {
public:
  static interface_sources& instance() {
    static interface_sources sources;
    return sources;
  }

  [[nodiscard]] std::int64_t number_of(detail::interface_source source) {
    const std::lock_guard guard{mutex_};
    auto known = std::ranges::find(all_, source);
    if (known == all_.end())
      known = all_.insert(known, source);
    return known - all_.begin();
  }

  [[nodiscard]] detail::interface_source at(std::int64_t number) {
    const std::lock_guard guard{mutex_};
    return all_.at(static_cast<std::size_t>(number));
  }

private:
  std::mutex mutex_;
  std::vector<detail::interface_source> all_;
};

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
  const auto& groups = caf::content(sys.config());
  const auto group = groups.find(interfaces_group);
  if (group == groups.end())
    return {};
  const auto& numbers = caf::get<caf::config_value::dictionary>(group->second);
  const auto number = numbers.find(type);
  if (number == numbers.end())
    return {};
  const auto source =
    interface_sources::instance().at(caf::get<caf::config_value::integer>(number->second));
  return portable_interface(sys, source(sys));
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
  cfg.content[std::string{net::interfaces_group}].as_dictionary().insert_or_assign(
    name, caf::config_value{net::interface_sources::instance().number_of(source)});
}
