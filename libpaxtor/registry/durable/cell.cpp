#include "libpaxtor/registry/durable/cell.hpp"

#include <algorithm>
#include <optional>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

std::size_t counted_size(const stored_state& state) {
  auto size = cell_overhead + state.key.size() + state.type.size() + state.spec.size();
  for (const auto& [name, bytes] : state.parts)
    size += part_size(name, bytes.size());
  return size;
}

cell cell_of(const stored_state& report) {
  const auto in_ms = [](const std::optional<wall_time>& when) {
    return when ? static_cast<std::uint64_t>(when->time_since_epoch().count()) : 0;
  };
  cell result{index{report.version}, report.schema, in_ms(report.alarm), in_ms(report.tidy_at)};
  for (const auto& [name, bytes] : report.parts)
    result.parts.emplace_hint(result.parts.end(), name, blob{bytes});
  if (report.extended)
    result.extension = {in_ms(report.wake_at), report.tag, report.stuck};
  return result;
}

std::optional<wall_time> shown_wake_time(const std::optional<wall_time>& stored) {
  return stored != wall_time{std::chrono::milliseconds{latest_alarm_ms}} ? stored : std::nullopt;
}

bool append_page(stored_state& pages, const std::optional<stored_state>& next) {
  if (!next || (next->version != pages.version && !canary("PAGES_OF_TWO_VERSIONS")))
    return false;
  pages.parts.insert(next->parts.begin(), next->parts.end());
  pages.next_part = next->next_part;
  return true;
}

std::uint64_t wake_time(std::uint64_t alarm_ms, std::uint64_t tidy_ms) {
  return alarm_ms == 0 || tidy_ms == 0 ? std::max(alarm_ms, tidy_ms) : std::min(alarm_ms, tidy_ms);
}

std::string schema_tag(std::string_view type, std::uint64_t schema) {
  return std::string{type} + "@" + std::to_string(schema);
}

} // namespace paxtor::registry
