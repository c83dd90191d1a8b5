#include "libpaxtor/session/durable/sleeping_inbox.hpp"

#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

std::optional<registry::save> save_that_forgets(const stored_state& first_page,
                                                const std::vector<std::string>& ids) {
  const auto stored = registry::cell_of(first_page);
  const bool is_whole = first_page.next_part.empty();
  registry::save command{.from = {},
                         .key = term::from_canonical(first_page.key),
                         .by_operator = true,
                         .if_version = first_page.version,
                         .schema = stored.schema,
                         .alarm_ms = stored.alarm_ms,
                         .tidy_ms = stored.tidy_ms,
                         .extension = stored.extension};
  for (const auto& id : ids)
    if (auto name = std::string{inbox_prefix} + id; !is_whole || stored.parts.contains(name))
      command.parts.emplace(std::move(name), blob{});
  // An import needs the version that it has left, and brings its own answers.
  if (command.parts.empty() || stored.schema == registry::unfinished_import_schema)
    return std::nullopt;

  // As its instance would, this ends the extension with the last row.
  std::size_t bytes = 0;
  bool keeps_rows = !is_whole;
  for (const auto& [name, part] : stored.parts) {
    bytes += registry::part_size(name, part.size());
    keeps_rows = keeps_rows || (is_row_name(name) && !command.parts.contains(name));
  }
  if (!keeps_rows && bytes <= registry::max_cell_bytes)
    command.extension.reset();
  return command;
}

} // namespace paxtor::session
