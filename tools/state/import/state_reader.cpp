#include "tools/state/import/state_reader.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <nlohmann/json.hpp>

#include "actors/api/durable/state_calls.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/export/export_fields.hpp"
#include "tools/state/export/state_file.hpp"
#include "tools/state/export/state_rows.hpp"
#include "tools/state/import/json_records.hpp"
#include "tools/state/import/rounding.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

/// One byte of CBOR takes up to 14 as text: an empty byte string, with its comma.
constexpr std::size_t max_import_line_bytes = std::size_t{16} << 20;
/// More than the value, the key and the fields of any state that a cluster can store.
constexpr std::size_t max_import_items = registry::max_cell_bytes + max_term_bytes;

void read_parts(stored_state& state, const std::string& name, const json& field) {
  if (!field.is_object())
    refuse_line('"' + name + "\" must be an object");
  for (auto part = field.begin(); part != field.end(); ++part)
    add_part(state, name == "parts" ? part.key() : hex_field(name, part.key()),
             hex_field(part.key(), *part));
}

void read_field(stored_state& state, const std::string& name, const json& field) {
  if (name == "kind") {
    if (field != "singleton" && field != "lock")
      refuse_line(R"("kind" must be "singleton" or "lock")");
    state.kind = field == "lock" ? state_kind::lock : state_kind::singleton;
  } else if (name == "key") {
    const auto canonical = term::from_json(field);
    if (!canonical)
      refuse_line(canonical.why());
    state.key = canonical->text();
  } else if (name == "value") {
    const auto bytes = encode_cbor(from_plain_json(field));
    if (!bytes)
      refuse_line(bytes.why());
    add_part(state, std::string{registry::value_part}, *bytes);
  } else if (name == "schema") {
    if (!field.is_number_unsigned())
      refuse_line("\"schema\" must be a whole number");
    state.schema = field.get<std::uint64_t>();
  } else if (name == "stopped") {
    if (!field.is_boolean())
      refuse_line("\"stopped\" must be true or false");
    state.stopped = field.get<bool>();
  } else if (name == "type") {
    state.type = string_field(name, field);
  } else if (name == "tag") {
    state.tag = string_field(name, field);
  } else if (name == "alarm") {
    state.alarm = time_field(name, field);
  } else if (name == "tidy_at") {
    state.tidy_at = time_field(name, field);
  } else if (name == "spec") {
    state.spec = hex_field(name, field);
  } else if (name == "parts" || name == "hex_parts") {
    read_parts(state, name, field);
  } else if (name == "erased") {
    if (field != true)
      refuse_line(R"("erased" must be true, or be left out)");
  } else if (name != "version" && name != "at") { // See `origin_of_line`.
    refuse_line("unknown field \"" + name + '"');
  }
}

stored_state state_of_line(const json& line) {
  if (!line.contains("kind") || !line.contains("key"))
    refuse_line(R"(a state needs "kind" and "key")");
  if (line.contains("bytes") && line.contains("receipts"))
    refuse_line("'paxtor state list' or 'get' wrote this: use 'paxtor state export'");
  stored_state state;
  for (auto field = line.begin(); field != line.end(); ++field)
    read_field(state, field.key(), *field);
  return state;
}

/// All its rows have been read.
void complete_state(stored_state& state) {
  normalize_rows(state);
  if (!state.alarm && !state.tidy_at && !state.wake_at)
    state.spec.clear(); // The cluster keeps it only for these.
  for (const auto& page : pages_of(state))
    if (const auto command = actors::import_command(page); !command)
      refuse_line(command.why());
}

/// The type lets --restart hold a singleton that does not run.
void check_erasure(const stored_state& state) {
  if (state != stored_state{.kind = state.kind, .key = state.key, .type = state.type}
      || state.type.empty() != (state.kind == state_kind::lock))
    refuse_line(
      R"(a state with "erased" has exactly its "kind", its "key", and a singleton's "type")");
}

/// Quotes the text around a syntax error, and names its line if the record begins in another.
std::string describe_syntax_error(const std::string& text, std::size_t at, std::size_t first_line) {
  constexpr std::size_t context_bytes = 24;
  const auto before = std::string_view{text}.substr(0, at);
  const auto line_start = before.rfind('\n') + 1;
  const auto line_end = std::min(text.find('\n', at), text.size());
  const auto breaks = static_cast<std::size_t>(std::ranges::count(before, '\n'));
  const auto place = breaks == 0 ? "" : " in line " + std::to_string(first_line + breaks);
  if (!is_utf8(text.substr(line_start, line_end - line_start)))
    return "the text" + place + " is not UTF-8: save the file with that encoding";
  const auto from = std::max(line_start, at - std::min(at, context_bytes));
  return "not valid JSON" + place + ", near '"
         + text.substr(from, std::min(line_end, at + context_bytes) - from) + "'";
}

/// Never returns a problem: it throws.
result<json> parse_record(const json_record& record, std::size_t first_line) {
  std::size_t error_byte = 0;
  auto parsed = parse_exact_record(record.text, max_state_depth + 2, "value", error_byte);
  // After a missing bracket, a record runs on to a limit. Then the syntax error is the cause.
  const bool is_within = error_byte > 0 && error_byte < record.text.size();
  if (record.is_too_large && !is_within)
    refuse_line("the state is too large: a cluster stores at most "
                + show_size(registry::max_cell_bytes) + " under one key");
  if (error_byte > record.text.size())
    refuse_line("not valid JSON: the object is truncated, or lacks a closing quote or bracket");
  if (error_byte > 0)
    refuse_line(describe_syntax_error(record.text, error_byte - 1, first_line));
  if (!parsed)
    refuse_line(parsed.why());
  return parsed;
}

void check_export_version(const json& first_line) {
  const auto format = first_line.find("format");
  if (format == first_line.end() || !format->is_number_unsigned() || *format == 0)
    refuse_line(R"("format" must be the number )" + std::to_string(export_version));
  if (*format != export_version)
    refuse_line("a newer version of paxtor wrote this export: use that version");
}

/// `first_line` is that of the state's export, or an empty object.
state_origin origin_of_line(const json& first_line, const json& line, std::size_t line_number) {
  const auto began = text_in(first_line, "at");
  const bool was_saved_later =
    first_line.value("live", json{}) == true && text_in(line, "at") > began;
  const auto version = line.value("version", json{});
  return {was_saved_later ? std::string{state_origin::own_moment} + std::to_string(line_number)
                          : "at " + began,
          version.is_number_unsigned() ? version.get<std::uint64_t>() : 0};
}

} // namespace

bool read_export(std::istream& input, const std::string& name, state_spool& spool,
                 digest_checker& digests, const std::function<void(std::uint64_t)>& on_progress) {
  json_record_reader records{input, {max_import_line_bytes, max_import_items}};
  bool lacks_end = false;
  bool has_end = false;
  bool tool_rounds = false;
  auto first_line = json::object();
  // The state whose rows may follow, and its line. 0: there is none.
  stored_state state;
  std::size_t state_line = 0;
  state_origin origin;
  bool state_is_wrong = false;
  bool state_is_erased = false;
  const auto end_state = [&] {
    if (state_line == 0)
      return;
    state_is_wrong = true;
    digests.add(state);
    if (state_is_erased)
      check_erasure(state);
    else
      complete_state(state);
    if (const auto earlier = spool.add(state, state_line, origin))
      refuse_line("the key " + state.key + " is also in line " + std::to_string(*earlier));
    state_is_wrong = false;
    state_line = 0;
    state = {};
  };
  const auto read_line = [&](const json& line) {
    if (is_row_line(line))
      return add_row_line(state, line);
    end_state();
    if (text_in(line, "begin") == export_format) {
      if (lacks_end)
        refuse_line("the export before this line is truncated");
      check_export_version(line);
      first_line = line;
      tool_rounds = has_rounded_probe(json_line(line));
      digests.on_boundary(std::nullopt);
      lacks_end = true;
    } else if (text_in(line, "end") == export_format) {
      digests.on_boundary(line.contains("digests")
                            ? std::optional{hex_field("digests", line["digests"])}
                            : std::nullopt);
      lacks_end = false;
      has_end = true;
      first_line.clear();
    } else {
      state = state_of_line(line);
      state_line = records.line();
      origin = origin_of_line(first_line, line, state_line);
      origin.tool_rounds = tool_rounds;
      state_is_erased = line.contains("erased");
    }
  };
  try {
    while (const auto record = records.next()) {
      read_line(*parse_record(*record, records.line()));
      on_progress(records.bytes_read());
    }
    end_state();
    if (lacks_end)
      refuse_line("the export is truncated: its last line, " + json_line({{"end", export_format}})
                  + ", is missing");
    if (records.bytes_read() == 0)
      refuse_line("it is empty");
  } catch (const failure& error) {
    throw failure{name + ", line " + std::to_string(state_is_wrong ? state_line : records.line())
                    + ": " + shortened(error.what()) + ". Nothing was imported",
                  error.status};
  }
  return has_end;
}

} // namespace paxtor::tools
