#include "actors/durable/json_request.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/key_prefix.hpp"

namespace paxtor::actors {

namespace {

constexpr std::string_view call_tag_mark = "@paxtor.call:";
constexpr std::string_view key_prefix_mark = "@paxtor.keys:";
/// Every list of the members carries the tags.
constexpr std::size_t max_example_bytes = 400;

const char* name_of_outcome(call_outcome outcome) {
  if (outcome == call_outcome::done)
    return "done";
  return outcome == call_outcome::not_done ? "not_done" : "unknown";
}

std::string key_prefix_among(const std::vector<std::string>& tags, std::string_view type) {
  const auto begin = key_prefix_tag(type, "");
  const auto tag =
    std::ranges::find_if(tags, [&](const auto& text) { return text.starts_with(begin); });
  return tag != tags.end() ? tag->substr(begin.size()) : "";
}

} // namespace

result<nlohmann::json> parse_argument(std::string_view text) {
  if (text.size() > max_json_bytes)
    return problem{"the argument has " + std::to_string(text.size()) + " bytes, and the limit is "
                   + std::to_string(max_json_bytes) + ": send less"};
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos)
    return nlohmann::json();
  auto value = parse_exact_json(text, max_argument_depth, double_texts::any_precision);
  if (!value)
    return problem{"the argument: " + shortened(value.why())};
  return value;
}

std::string json_line_of(const json_result& result) {
  if (result.status == 200)
    return printable_json(R"({"outcome":"done","reply":)" + result.text + "}");
  nlohmann::json error{{"outcome", name_of_outcome(result.outcome)},
                       {"error", result.text},
                       {"status", result.status},
                       {"code", nullptr}};
  if (!result.code.empty())
    error["code"] = result.code;
  return printable_json(json_text(error));
}

bool is_call_name(std::string_view name) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_'
           || c == '-';
  };
  return !name.empty() && name.size() <= max_call_name_bytes && std::ranges::all_of(name, fits);
}

std::string call_tag(std::string_view type, std::string_view call, std::string_view example) {
  auto tag = std::string{type}.append(call_tag_mark).append(call);
  if (!example.empty() && example.size() <= max_example_bytes)
    tag.append(" ").append(example);
  return tag;
}

std::string key_prefix_tag(std::string_view type, std::string_view prefix) {
  return std::string{type}.append(key_prefix_mark).append(prefix);
}

bool is_call_tag(std::string_view type) {
  return type.find(call_tag_mark) != std::string_view::npos
         || type.find(key_prefix_mark) != std::string_view::npos;
}

bool has_key_prefix(std::string_view key, const std::string& prefix) {
  return registry::begins_with(key, registry::key_head(prefix));
}

std::string describe_foreign_key(const std::string& type, std::string_view key,
                                 const std::string& prefix) {
  return "the type '" + shortened(type) + "' takes no calls for the key " + shortened(key)
         + ": use a key that begins with " + json_text(prefix) + ", or another type";
}

std::vector<offered_call> calls_offered_by(const member_list& nodes) {
  std::map<std::pair<std::string, std::string>, offered_call> by_name;
  for (const auto& node : nodes.members) {
    for (const auto& tag : node.types) {
      const auto mark = tag.find(call_tag_mark);
      if (mark == std::string::npos || !node.open)
        continue;
      const auto rest = tag.substr(mark + call_tag_mark.size());
      const auto space = rest.find(' ');
      const offered_call offer{tag.substr(0, mark), rest.substr(0, space),
                               space == std::string::npos ? "" : rest.substr(space + 1)};
      auto& known = by_name.try_emplace({offer.type, offer.call}, offer).first->second;
      known.hosts.push_back(node.node);
      known.key_prefixes.insert(key_prefix_among(node.types, offer.type));
    }
  }
  std::vector<offered_call> calls;
  calls.reserve(by_name.size());
  for (auto& [name, offer] : by_name) {
    std::ranges::sort(offer.hosts);
    calls.push_back(std::move(offer));
  }
  return calls;
}

nlohmann::json json_of_offer(const offered_call& offer) {
  const auto example = parse_argument(offer.example);
  return {{"type", offer.type},
          {"call", offer.call},
          {"example", example ? *example : nlohmann::json()},
          {"hosts", offer.hosts}};
}

std::string describe_missing_call(const json_request& request,
                                  const std::vector<offered_call>& calls) {
  std::vector<std::string> types;
  std::vector<std::string> names;
  for (const auto& offer : calls) {
    if (types.empty() || types.back() != offer.type)
      types.push_back(offer.type);
    if (offer.type == request.type)
      names.push_back(offer.call);
  }
  const auto type = "the type '" + shortened(request.type) + "'";
  if (!names.empty())
    return type + " has no call '" + shortened(request.call) + "': its calls are "
           + shortened(join_text(names, ", "));
  return "no running host offers calls of " + type + ": start one that has durable_options::calls"
         + (types.empty() ? "" : ", or choose one of " + shortened(join_text(types, ", ")));
}

} // namespace paxtor::actors
