#include "libpaxtor/registry/deadlock.hpp"

#include <charconv>
#include <cstdint>
#include <system_error>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/term.hpp"

namespace paxtor::registry {

namespace {

nlohmann::json encode_wait(const deadlock_wait& wait) {
  // A key that was cut, or that a peer made up, is no JSON. It travels as a string.
  const auto key = nlohmann::json::parse(wait.key, nullptr, false);
  nlohmann::json result;
  result["owner"] = to_string(wait.owner);
  result["node"] = wait.node ? nlohmann::json(*wait.node) : nlohmann::json(nullptr);
  result["waits_for"] = key.is_discarded() ? nlohmann::json(wait.key) : key;
  result["token"] = wait.holds ? nlohmann::json(wait.holds->value) : nlohmann::json(nullptr);
  if (wait.shares)
    result["shares"] = true;
  return result;
}

/// Reads SESSION/ACTOR.
std::optional<owner_id> decode_owner(const std::string& text) {
  owner_id owner;
  const auto* end = text.data() + text.size();
  const auto session = std::from_chars(text.data(), end, owner.session.value);
  if (session.ec != std::errc{} || session.ptr == end || *session.ptr != '/')
    return std::nullopt;
  const auto actor = std::from_chars(session.ptr + 1, end, owner.actor.value);
  return actor.ec == std::errc{} && actor.ptr == end ? std::optional{owner} : std::nullopt;
}

std::optional<deadlock_wait> decode_wait(const nlohmann::json& item) {
  const auto owner = decode_owner(text_in(item, "owner"));
  const auto key = item.find("waits_for");
  if (!owner || key == item.end())
    return std::nullopt;
  deadlock_wait wait{.owner = *owner, .key = json_text(*key)};
  if (const auto node = item.find("node"); node != item.end() && node->is_string())
    wait.node = node->get<std::string>();
  if (const auto held = item.find("token"); held != item.end() && held->is_number_unsigned())
    wait.holds = token{held->get<std::uint64_t>()};
  wait.shares = item.contains("shares");
  return wait;
}

} // namespace

std::string encode_cycle(const deadlock_cycle& cycle) {
  auto items = nlohmann::json::array();
  for (const auto& wait : cycle.waits) {
    if (cycle.omitted > 0 && &wait == &cycle.waits.back())
      items.push_back({{"omitted", cycle.omitted}});
    items.push_back(encode_wait(wait));
  }
  return json_text(items);
}

std::optional<deadlock_cycle> decode_cycle(std::string_view detail) {
  // A key lies inside the list and its item.
  if (find_too_deep(detail, max_term_depth + 2) != std::string_view::npos)
    return std::nullopt;
  const auto items = nlohmann::json::parse(detail, nullptr, false);
  if (!items.is_array() || items.empty())
    return std::nullopt;
  deadlock_cycle cycle;
  for (std::size_t i = 0; i < items.size(); ++i) {
    const auto& item = items[i];
    const auto omitted = item.find("omitted");
    if (i + 2 == items.size() && omitted != item.end() && omitted->is_number_unsigned())
      cycle.omitted = omitted->get<std::size_t>();
    else if (auto wait = decode_wait(item))
      cycle.waits.push_back(std::move(*wait));
    else
      return std::nullopt;
  }
  return cycle;
}

} // namespace paxtor::registry
