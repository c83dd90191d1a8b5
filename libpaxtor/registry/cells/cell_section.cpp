#include "libpaxtor/registry/cells/cell_section.hpp"

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/image.hpp"

namespace paxtor::registry {

void save_section_front(image_writer& out, index stored_upto, const cell_totals& totals) {
  for (const auto number : {stored_upto.value, totals.cells, totals.bytes, totals.alarms,
                            totals.checksum, totals.part_rows, totals.near_limit, totals.stuck})
    out.number(number);
  out.number(totals.formats.size());
  for (const auto& [format, count] : totals.formats) {
    out.text(format.first);
    out.number(format.second);
    out.number(count);
  }
}

void save_section_row(image_writer& out, const cell_row& row) {
  out.text(row.key);
  for (const auto number : {row.stamp.value, row.alarm_ms, row.expiry_ms})
    out.number(number);
  out.text(row.head.view());
  out.text(row.parts.view());
}

void save_section_end(image_writer& out) {
  out.text({});
}

cell_section load_section(image_reader& in, index last, bool with_rows) {
  cell_section section{last, index{in.number_upto(last.value)}, {}, {}};
  auto& totals = section.totals;
  for (auto* number : {&totals.cells, &totals.bytes, &totals.alarms, &totals.checksum,
                       &totals.part_rows, &totals.near_limit, &totals.stuck})
    *number = in.number();
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    std::pair format{std::string{in.text(max_text_bytes)}, std::uint64_t{0}};
    format.second = in.number_upto(unfinished_import_schema);
    const auto count = in.number();
    if (count == 0 || (!totals.formats.empty() && totals.formats.rbegin()->first >= format))
      in.fail();
    totals.formats.emplace(std::move(format), count);
  }
  while (with_rows && in.ok()) {
    cell_row row{std::string{in.text(1 + max_term_bytes)}, {}};
    if (row.key.empty())
      break;
    row.stamp = index{in.number_upto(last.value)};
    row.alarm_ms = in.number();
    row.expiry_ms = in.number();
    row.head = in.bytes(2 * max_cell_bytes);
    row.parts = in.bytes(2 * max_cell_bytes);
    // One state has one image.
    if (row.stamp <= section.stored_upto || (row.erased() && !section.stored_upto.valid())
        || (!section.rows.empty() && section.rows.back().key >= row.key))
      in.fail();
    section.rows.push_back(std::move(row));
  }
  return section;
}

} // namespace paxtor::registry
