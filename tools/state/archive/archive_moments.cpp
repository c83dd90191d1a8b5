#include "tools/state/archive/archive_moments.hpp"

#include <algorithm>
#include <charconv>
#include <string_view>

#include "actors/common/typed_time.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::tools {

namespace {

constexpr std::string_view moment_word = "moment:";

archive_moment search_period(const moment_list& moments, const moment_list::period& period,
                             wall_time time) {
  auto found = period.first;
  for (auto end = period.last.number + 1; found.number + 1 < end;) {
    const auto middle = moments.read(found.number + (end - found.number) / 2);
    if (middle.first_seen <= time)
      found = middle;
    else
      end = middle.number;
  }
  return found;
}

/// REQUIRES: no period has `time`.
std::string name_nearest_moments(const std::vector<moment_list::period>& periods, wall_time time) {
  const archive_moment* before = nullptr;
  const archive_moment* after = nullptr;
  for (const auto& [first, last] : periods) {
    if (last.last_seen < time && (before == nullptr || last.last_seen > before->last_seen))
      before = &last;
    if (first.first_seen > time && (after == nullptr || first.first_seen < after->first_seen))
      after = &first;
  }
  const auto earlier = before != nullptr ? describe_moment(before->number, before->last_seen) : "";
  const auto later = after != nullptr ? describe_moment(after->number, after->first_seen) : "";
  if (earlier.empty())
    return "is too old: the archive begins with " + later;
  if (later.empty())
    return "is too new: the archive ends with " + earlier;
  return "is in a gap of the archive: give " + earlier + " or " + later;
}

std::optional<std::uint64_t> read_moment_number(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc{} && end == text.data() + text.size() ? std::optional{number}
                                                                  : std::nullopt;
}

} // namespace

archive_moment place_moment(const std::optional<archive_moment>& latest, archive_moment seen,
                            bool has_changes, std::chrono::milliseconds keep) {
  using std::chrono::milliseconds;
  seen.number = seen.period = latest ? latest->number + 1 : 1;
  if (!latest)
    return seen;
  const auto passed = seen.last_seen - latest->last_seen;
  const auto longest = std::max<milliseconds>(keep / 10, max_moment_distance);
  seen.age = latest->age + std::clamp<milliseconds>(passed, {}, longest);
  if (passed < milliseconds{} || passed > max_moment_distance || seen.cluster != latest->cluster)
    return seen;
  seen.period = latest->period;
  if (has_changes)
    return seen;
  auto longer = *latest;
  longer.last_seen = seen.last_seen;
  longer.age = seen.age;
  return longer;
}

std::string describe_moment(std::uint64_t number, wall_time time) {
  return std::string{moment_word} + std::to_string(number) + " (" + paxtor::to_string(time) + ")";
}

auto moment_list::periods() const -> std::vector<period> {
  std::vector<period> found;
  for (auto end = last; end >= first; end = found.back().first.number - 1) {
    const auto newest = read(end);
    found.push_back({read(std::clamp(newest.period, first, end)), newest});
  }
  std::ranges::reverse(found);
  return found;
}

result<archive_moment> moment_list::find(wall_time time) const {
  const auto all = periods();
  std::vector<std::string> names;
  archive_moment found;
  for (const auto& candidate : all) {
    // The next moment of an archive that runs is not overdue yet.
    const auto grace = candidate.last.number == last ? max_moment_distance : std::chrono::seconds{};
    if (time < candidate.first.first_seen || time > candidate.last.last_seen + grace)
      continue;
    found = search_period(*this, candidate, time);
    names.push_back(describe_moment(found.number, found.first_seen));
  }
  if (names.empty())
    return problem{paxtor::to_string(time) + " " + name_nearest_moments(all, time)};
  if (names.size() > 1)
    return problem{paxtor::to_string(time)
                   + " is ambiguous, because the archive's clock was set back: give "
                   + join_text(names, " or ")};
  return found;
}

result<archive_moment> moment_list::find_typed(const std::string& text, wall_time now) const {
  const auto word = trimmed(text);
  const auto refuse = [&](const std::string& why) {
    return problem{why + ". The archive has " + describe_moment(first, read(first).first_seen)
                   + " to " + describe_moment(last, read(last).last_seen)};
  };
  const auto quoted = "'" + shortened(text) + "'";
  if (word == "latest" || word == "oldest")
    return read(word == "latest" ? last : first);
  if (word.starts_with(moment_word)) {
    const auto number = read_moment_number(word.substr(moment_word.size())).value_or(0);
    if (number < first || number > last)
      return refuse("there is no " + quoted);
    return read(number);
  }
  // A Unix time is too large for a duration.
  if (word.find_first_not_of("0123456789.") == std::string_view::npos && parse_duration(word))
    return refuse(quoted + " is ambiguous: write 14:30 for a time, 90s for a duration ago, or "
                  + "moment:17 for a moment");
  const auto readings = actors::readings_of_past_time(text, now);
  if (!readings)
    return refuse(readings.why());
  if (readings->size() == 1)
    return find(readings->front());
  std::vector<std::string> names;
  for (const auto time : *readings) {
    const auto found = find(time);
    names.push_back(found ? describe_moment(found->number, time) : paxtor::to_string(time));
  }
  return refuse(quoted + " is ambiguous, because summer time began or ended then: give "
                + join_text(names, " or "));
}

} // namespace paxtor::tools
