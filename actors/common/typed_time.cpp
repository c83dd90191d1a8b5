#include "actors/common/typed_time.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <ctime>
#include <optional>
#include <string_view>

#include "libpaxtor/base/text.hpp"

namespace paxtor::actors {

namespace {

/// Each call consumes a part of the text. If it returns false, it has consumed nothing.
class time_scanner {
public:
  explicit time_scanner(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool at_end() const { return rest_.empty(); }

  bool skip(std::string_view word) {
    const bool found = rest_.starts_with(word);
    rest_.remove_prefix(found ? word.size() : 0);
    return found;
  }

  bool number(std::size_t digits, int most, int& out) {
    const auto part = rest_.substr(0, digits);
    if (part.size() != digits || part.find_first_not_of("0123456789") != std::string_view::npos)
      return false;
    const auto value = std::stoi(std::string{part});
    if (value > most)
      return false;
    out = value;
    return skip(part);
  }

private:
  std::string_view rest_;
};

struct typed_time {
  std::tm fields{};
  std::chrono::milliseconds fraction{};
  /// East of UTC.
  std::optional<std::chrono::minutes> offset;
};

bool scan_date(time_scanner& in, std::tm& out) {
  int year = 0;
  int month = 0;
  if (!in.number(4, 9999, year) || !in.skip("-") || !in.number(2, 12, month) || !in.skip("-")
      || !in.number(2, 31, out.tm_mday))
    return false;
  out.tm_year = year - 1900;
  out.tm_mon = month - 1;
  return (std::chrono::year{year} / month / out.tm_mday).ok();
}

bool scan_clock(time_scanner& in, typed_time& out) {
  auto& fields = out.fields;
  if ((!in.number(2, 23, fields.tm_hour) && !in.number(1, 9, fields.tm_hour)) || !in.skip(":")
      || !in.number(2, 59, fields.tm_min))
    return false;
  if (in.skip(":") && !in.number(2, 60, fields.tm_sec))
    return false;
  if (in.skip(".")) {
    for (int digit = 0, unit = 100; in.number(1, 9, digit); unit /= 10)
      out.fraction += std::chrono::milliseconds{digit * unit};
  }
  return true;
}

bool scan_zone(time_scanner& in, typed_time& out) {
  in.skip(" ");
  if (in.skip("Z") || in.skip("UTC")) {
    out.offset.emplace(0);
  } else if (const bool west = in.skip("-"); west || in.skip("+")) {
    int hours = 0;
    int minutes = 0;
    if (!in.number(2, 23, hours))
      return false;
    in.skip(":");
    in.number(2, 59, minutes);
    out.offset.emplace((hours * 60 + minutes) * (west ? -1 : 1));
  }
  return in.at_end();
}

std::optional<typed_time> scan_time(std::string_view text, wall_time now) {
  typed_time found;
  if (time_scanner in{text}; scan_date(in, found.fields)) {
    const bool complete =
      in.at_end()
      || ((in.skip("T") || in.skip(" ")) && scan_clock(in, found) && scan_zone(in, found));
    return complete ? std::optional{found} : std::nullopt;
  }
  const auto seconds = std::chrono::system_clock::to_time_t(now);
  ::localtime_r(&seconds, &found.fields);
  found.fields.tm_sec = 0;
  time_scanner in{text};
  return scan_clock(in, found) && in.at_end() ? std::optional{found} : std::nullopt;
}

} // namespace

result<wall_time> parse_past_time(const std::string& text, wall_time now, missing_zone zone) {
  if (const auto ago = parse_duration(trimmed(text)))
    return now - *ago;
  auto found = scan_time(trimmed(text), now);
  if (!found)
    return problem{"'" + shortened(text)
                   + "' is not a time: write a duration such as 90min, or a time such as "
                   + (zone == missing_zone::local ? "2026-01-31, '2026-01-31 03:12' or " : "")
                   + "2026-01-31T03:12:11Z"};
  if (!found->offset && zone == missing_zone::refused)
    return problem{"'" + text + "' has no time zone: write a time such as 2026-01-31T03:12:11Z"};
  // The C library finds out whether it was summer time.
  found->fields.tm_isdst = -1;
  const std::chrono::seconds seconds{found->offset ? ::timegm(&found->fields)
                                                   : std::mktime(&found->fields)};
  const wall_time time{seconds + found->fraction - found->offset.value_or(std::chrono::minutes{})};
  return std::max(time, wall_time{});
}

} // namespace paxtor::actors
