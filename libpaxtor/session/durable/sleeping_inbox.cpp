#include "libpaxtor/session/durable/sleeping_inbox.hpp"

#include "libpaxtor/session/durable/message_order.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

std::optional<registry::save> save_that_forgets(const stored_state& first_page,
                                                const std::vector<std::string>& ids) {
  const bool is_whole = first_page.next_part.empty();
  auto command = save_without_change(first_page);
  for (const auto& id : ids)
    if (auto name = std::string{inbox_prefix} + id; !is_whole || first_page.parts.contains(name))
      command.parts.emplace(std::move(name), blob{});
  // An import needs the version that it has left, and brings its own answers.
  if (command.parts.empty() || first_page.schema == registry::unfinished_import_schema)
    return std::nullopt;

  // As its instance would, this ends the extension with the last row.
  std::size_t bytes = 0;
  bool keeps_rows = !is_whole;
  for (const auto& [name, part] : first_page.parts) {
    bytes += registry::part_size(name, part.size());
    keeps_rows = keeps_rows || (is_row_name(name) && !command.parts.contains(name));
  }
  if (!keeps_rows && bytes <= registry::max_cell_bytes)
    command.extension.reset();
  return command;
}

} // namespace paxtor::session
