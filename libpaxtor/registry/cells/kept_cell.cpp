#include "libpaxtor/registry/cells/kept_cell.hpp"

#include <utility>

#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/image.hpp"

namespace paxtor::registry {

namespace {

constexpr char lock_row_mark = 'l';
constexpr char singleton_row_mark = 's';

bool can_be_woken(const kept_cell& kept) {
  singleton_spec spec;
  return decode(kept.spec.view(), spec) && spec.type == kept.type
         && spec.activate != activation::always;
}

void save_times(image_writer& out, const kept_cell& kept) {
  out.id(kept.content.version);
  for (const auto number :
       {kept.content.schema, kept.content.alarm_ms, kept.content.tidy_ms, kept.at})
    out.number(number);
}

void load_times(image_reader& in, kept_cell& kept) {
  kept.content.version = in.id<index>();
  kept.content.schema = in.number_upto(unfinished_import_schema);
  kept.content.alarm_ms = in.number_upto(latest_alarm_ms);
  kept.content.tidy_ms = in.number_upto(latest_alarm_ms);
  kept.at = in.number();
}

void save_definition(image_writer& out, const kept_cell& kept) {
  out.number(kept.stopped ? 1 : 0);
  out.text(kept.type);
  out.text(kept.spec.view());
}

void load_definition(image_reader& in, kept_cell& kept) {
  kept.stopped = in.number_upto(1) == 1;
  kept.type = in.text(max_text_bytes);
  kept.spec = in.bytes(max_cell_bytes);
}

void save_extension(image_writer& out, const std::optional<cell_extension>& extension) {
  out.number(extension ? 1 : 0);
  if (!extension)
    return;
  out.number(extension->wake_ms);
  out.text(extension->tag);
  out.text(extension->stuck);
}

std::optional<cell_extension> load_extension(image_reader& in) {
  if (in.number_upto(1) == 0)
    return std::nullopt;
  return cell_extension{in.number_upto(latest_alarm_ms), std::string{in.text(max_tag_bytes)},
                        std::string{in.text(max_text_bytes)}};
}

void save_parts(image_writer& out, const cell_parts& parts) {
  out.number(parts.size());
  for (const auto& [name, bytes] : parts) {
    out.text(name);
    out.text(bytes.view());
  }
}

cell_parts load_parts(image_reader& in) {
  cell_parts parts;
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    const auto name = in.text(max_text_bytes);
    const auto bytes = in.bytes(max_cell_bytes);
    // One state has one image, so the names must rise.
    if (bytes.empty() || (!parts.empty() && parts.rbegin()->first >= name))
      in.fail();
    parts.emplace_hint(parts.end(), name, bytes);
  }
  return parts;
}

bool sums_fit_parts(const kept_cell& kept) {
  kept_cell counted;
  for (const auto& [name, part] : kept.content.parts)
    counted.count_part(name, part.size());
  return counted.part_bytes + kept.spilled_bytes == kept.part_bytes
         && counted.value_bytes == kept.value_bytes
         && (kept.spill.valid() ? counted.receipts <= kept.receipts
                                : counted.receipts == kept.receipts);
}

} // namespace

void kept_cell::count_part(std::string_view name, std::size_t bytes) {
  part_bytes += part_size(name, bytes);
  receipts += name.starts_with(receipt_prefix) ? 1 : 0;
  value_bytes += name == value_part ? part_size(name, bytes) : 0;
}

void kept_cell::uncount_part(std::string_view name, std::size_t bytes) {
  part_bytes -= part_size(name, bytes);
  receipts -= name.starts_with(receipt_prefix) ? 1 : 0;
  value_bytes -= name == value_part ? part_size(name, bytes) : 0;
}

std::size_t quota_size(const term& key, const kept_cell& kept) {
  return cell_overhead + key.text().size() + kept.type.size() + kept.spec.size() + kept.part_bytes;
}

bool is_well_formed(state_kind kind, const kept_cell& kept) {
  if (kind == state_kind::lock)
    return kept.type.empty() && kept.content.schema == 0 && kept.wake_ms() == 0 && kept.spec.empty()
           && !kept.awake && !kept.stopped && !kept.content.extension && !kept.spill.valid();
  return !kept.type.empty() && kept.content.schema != 0
         && (kept.wake_ms() == 0 ? kept.spec.empty() : can_be_woken(kept));
}

bool is_sound(state_kind kind, const kept_cell& kept, bool with_parts) {
  return (!with_parts || sums_fit_parts(kept)) && kept.part_bytes <= kept.max_bytes()
         && kept.spill.valid() == (kept.spilled_bytes != 0)
         && (kept.part_bytes != 0 || kept.wake_ms() != 0) && kept.content.version.valid()
         && is_well_formed(kind, kept);
}

void save_cell(image_writer& out, const kept_cell& kept) {
  save_times(out, kept);
  out.number(kept.awake ? 1 : 0);
  save_definition(out, kept);
  save_parts(out, kept.content.parts);
}

kept_cell load_cell(image_reader& in) {
  kept_cell kept;
  load_times(in, kept);
  kept.awake = in.number_upto(1) == 1;
  load_definition(in, kept);
  kept.content.parts = load_parts(in);
  for (const auto& [name, bytes] : kept.content.parts)
    kept.count_part(name, bytes.size());
  return kept;
}

std::string row_key(state_kind kind, std::string_view key) {
  std::string result(1, kind == state_kind::lock ? lock_row_mark : singleton_row_mark);
  return result.append(key);
}

state_kind kind_of_row(std::string_view key) {
  return key.starts_with(lock_row_mark) ? state_kind::lock : state_kind::singleton;
}

term key_of_row(std::string_view key) {
  return term::from_canonical(std::string{key.substr(1)});
}

blob head_of(const kept_cell& kept) {
  image_writer head;
  save_times(head, kept);
  save_definition(head, kept);
  for (const auto sum : {kept.part_bytes, kept.receipts, kept.value_bytes, kept.spilled_bytes})
    head.number(sum);
  head.number(kept.spill.value);
  save_extension(head, kept.content.extension);
  return blob{head.take()};
}

cell_row row_of(state_kind kind, const term& key, index stamp, const kept_cell* kept) {
  cell_row row{row_key(kind, key.text()), stamp};
  if (kept == nullptr)
    return row;
  row.alarm_ms = kept->active_alarm_ms();
  row.expiry_ms = kept->active_expiry_ms();
  row.head = head_of(*kept);
  image_writer parts;
  parts.reserve(kept->part_bytes - kept->spilled_bytes);
  save_parts(parts, kept->content.parts);
  row.parts = blob{parts.take()};
  return row;
}

std::optional<kept_cell> cell_of_row(const cell_row& row, bool with_parts) {
  kept_cell kept;
  image_reader head{row.head.view()};
  load_times(head, kept);
  load_definition(head, kept);
  kept.part_bytes = head.number_upto(max_extended_bytes);
  for (auto* sum : {&kept.receipts, &kept.value_bytes, &kept.spilled_bytes})
    *sum = head.number_upto(kept.part_bytes);
  kept.spill = index{head.number()};
  kept.content.extension = load_extension(head);
  if (!head.done())
    return std::nullopt;
  if (with_parts) {
    image_reader parts{row.parts.view()};
    kept.content.parts = load_parts(parts);
    if (!parts.done())
      return std::nullopt;
  }
  return kept;
}

row_labels labels_of(const cell_row& row) {
  if (row.erased())
    return {};
  if (is_part_row(row.key))
    return part_row_labels();
  const auto kept = cell_of_row(row, false);
  return kept ? kept->labels() : row_labels{};
}

bool is_valid_row(const cell_row& row) {
  if (is_part_row(row.key))
    return is_valid_part_row(row);
  if (!(row.key.starts_with(lock_row_mark) || row.key.starts_with(singleton_row_mark))
      || row.key.size() > 1 + max_term_bytes || !row.stamp.valid())
    return false;
  if (row.erased())
    return row.parts.empty() && row.alarm_ms == 0 && row.expiry_ms == 0;
  const auto kept = cell_of_row(row, true);
  return kept && is_sound(kind_of_row(row.key), *kept, true) && kept->content.version <= row.stamp
         && row.alarm_ms == kept->active_alarm_ms() && row.expiry_ms == kept->active_expiry_ms();
}

} // namespace paxtor::registry
