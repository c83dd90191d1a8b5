#include "libpaxtor/registry/interface_codes.hpp"

#include <algorithm>

#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

namespace {

constexpr std::size_t code_letters = 6;
constexpr std::string_view interface_mark = "@paxtor.interface:";

} // namespace

std::string interface_codes(const std::set<std::string>& signatures) {
  std::set<std::string> codes;
  for (const auto& signature : signatures) {
    std::string code;
    for (auto hash = hash_text(signature); code.size() < code_letters; hash /= 26)
      code += static_cast<char>('a' + hash % 26);
    codes.insert(code);
  }
  std::string joined;
  for (const auto& code : codes)
    joined += code;
  return joined.substr(0, max_interface_bytes);
}

std::string_view heeded_interface(std::string_view codes, std::uint64_t level) {
  // A voter of 0.2.0 skips the field, and all voters must reach the same state.
  return codes.substr(0, level >= interface_level ? max_interface_bytes : 0);
}

std::size_t missing_messages(std::string_view offered, std::string_view wanted) {
  std::size_t missing = 0;
  for (; wanted.size() >= code_letters; wanted.remove_prefix(code_letters)) {
    const auto code = wanted.substr(0, code_letters);
    while (offered.size() >= code_letters && offered < code)
      offered.remove_prefix(code_letters);
    if (!offered.starts_with(code))
      ++missing;
  }
  return missing;
}

bool interface_grows(std::string_view before, std::string_view after) {
  return after.size() > before.size() && missing_messages(after, before) == 0;
}

std::string interface_tag(std::string_view type, std::string_view codes) {
  return std::string{type}.append(interface_mark).append(codes);
}

bool is_interface_tag(std::string_view type) {
  return type.find(interface_mark) != std::string_view::npos;
}

std::string_view offered_interface(const std::vector<std::string>& types, std::string_view type) {
  const auto head = interface_tag(type, {});
  const auto tag = std::ranges::lower_bound(types, head);
  if (tag == types.end() || !tag->starts_with(head))
    return {};
  return std::string_view{*tag}.substr(head.size());
}

} // namespace paxtor::registry
