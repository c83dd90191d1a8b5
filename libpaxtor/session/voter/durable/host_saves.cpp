#include "libpaxtor/session/voter/durable/host_saves.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

host_save::finding judge_host_save(const registry::save& command,
                                   const std::optional<stored_state>& first_page) {
  using enum host_save::finding;
  if (!first_page || command.if_version != first_page->version)
    return is_outdated;
  const auto stored = registry::cell_of(*first_page);
  const auto is_row_that_stays = [&command](const auto& part) {
    const auto& name = part.first;
    return registry::is_followed_row(name)
           || (name.starts_with(registry::inbox_prefix) && !command.parts.contains(name));
  };
  const bool may_end_extension = first_page->next_part.empty() && first_page->tag.empty()
                                 && std::ranges::none_of(stored.parts, is_row_that_stays);
  const auto before = stored.extension.value_or(registry::cell_extension{});
  const auto& after = command.extension;
  const bool keeps_extension =
    after ? stored.extension && after->wake_ms == before.wake_ms && after->tag == before.tag
          : may_end_extension;
  if ((command.schema != stored.schema || command.alarm_ms != stored.alarm_ms
       || command.tidy_ms != stored.tidy_ms || !keeps_extension)
      && !canary("HOST_SAVES_ANYTHING"))
    return changes_more;
  // A stop writes this text, and leaves the version as it is.
  return after && after->stuck != before.stuck ? is_outdated : only_erases_answers;
}

} // namespace paxtor::session
