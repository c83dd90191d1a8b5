#include "tools/state/export/state_file.hpp"

#include <nlohmann/json.hpp>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/export/export_fields.hpp"
#include "tools/state/export/state_rows.hpp"

namespace paxtor::tools {

std::string first_export_line(std::optional<wall_time> moment, bool is_live) {
  nlohmann::json line{{"begin", export_format},
                      {"format", export_version},
                      {"at", to_string(moment.value_or(now()))}};
  line[rounding_probe_field] = rounding_probe;
  line["live"] = is_live;
  return json_line(line);
}

std::string last_export_line(const digest_writer& digests) {
  // By hand, so that the line begins with "end".
  const auto text = digests.text();
  return R"({"end":")" + std::string{export_format} + (text ? R"(","digests":")" + *text : "")
         + "\"}";
}

std::string export_line(const stored_state& state) {
  using nlohmann::json;
  // By hand, so that the fields that people read come first.
  std::string line = R"({"kind":")" + to_string(state.kind) + '"';
  const auto add = [&line](const char* name, const json& value) {
    line += std::string{",\""} + name + "\":" + json_line(value);
  };
  add("key", json::parse(state.key));
  if (state.kind == state_kind::singleton)
    add("type", state.type);
  // A damaged state may have lost all its parts, but it has a version.
  if (state.version == 0 && is_erasure(state))
    return line + R"(,"erased":true})";
  if (state.kind == state_kind::singleton)
    add("schema", state.schema);
  json parts;
  json hex_parts;
  for (const auto& [name, bytes] : state.parts) {
    if (state.extended && name != registry::value_part)
      continue;
    if (const auto value = name == registry::value_part ? exact_plain_value(bytes) : std::nullopt)
      add("value", *value);
    else if (is_utf8(name))
      parts[name] = to_hex(bytes);
    else
      hex_parts[to_hex(name)] = to_hex(bytes);
  }
  if (!state.tag.empty())
    add("tag", state.tag);
  if (state.alarm)
    add("alarm", to_string(*state.alarm));
  if (state.stopped)
    add("stopped", true);
  if (state.tidy_at)
    add("tidy_at", to_string(*state.tidy_at));
  add("version", state.version);
  if (state.at)
    add("at", to_string(*state.at));
  if (!parts.is_null())
    add("parts", parts);
  if (!hex_parts.is_null())
    add("hex_parts", hex_parts);
  if (!state.spec.empty())
    add("spec", to_hex(state.spec));
  return line + '}' + (state.extended ? row_lines(state) : "");
}

} // namespace paxtor::tools
