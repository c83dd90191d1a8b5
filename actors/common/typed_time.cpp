#include "actors/common/typed_time.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <ctime>
#include <optional>
#include <string_view>
#include <utility>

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
  if (in.skip(".") || in.skip(",")) {
    for (int digit = 0, unit = 100; in.number(1, 9, digit); unit /= 10)
      out.fraction += std::chrono::milliseconds{digit * unit};
  }
  return true;
}

bool scan_zone(time_scanner& in, typed_time& out) {
  in.skip(" ");
  if (in.skip("z") || in.skip("utc") || in.skip("gmt")) {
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
      || ((in.skip("t") || in.skip(" ")) && scan_clock(in, found) && scan_zone(in, found));
    return complete ? std::optional{found} : std::nullopt;
  }
  if (time_scanner in{text}; !scan_clock(in, found) || !scan_zone(in, found))
    return std::nullopt;
  const auto seconds =
    std::chrono::system_clock::to_time_t(now + found.offset.value_or(std::chrono::minutes{}));
  std::tm today{};
  (found.offset ? ::gmtime_r : ::localtime_r)(&seconds, &today);
  found.fields.tm_year = today.tm_year;
  found.fields.tm_mon = today.tm_mon;
  found.fields.tm_mday = today.tm_mday;
  return found;
}

/// In lower case, with single spaces, and without the brackets or quotes of a log line.
std::string plain_time_text(std::string_view text) {
  text = trimmed(text);
  if (text.size() > 2
      && ((text.front() == '[' && text.back() == ']')
          || (text.front() == '"' && text.back() == '"')))
    text = text.substr(1, text.size() - 2);
  auto plain = join_text(split(text, ' '), " ");
  for (auto& letter : plain)
    if (letter >= 'A' && letter <= 'Z')
      letter = static_cast<char>(letter - 'A' + 'a');
  return plain;
}

/// Returns the unit as `parse_duration` reads it.
std::string_view short_time_unit(std::string_view word) {
  constexpr std::array<std::string_view, 7> words{"days", "hours",   "hrs", "minutes",
                                                  "mins", "seconds", "secs"};
  for (const auto plural : words)
    if (word == plural || word == plural.substr(0, plural.size() - 1))
      return word.substr(0, 1);
  return word;
}

std::optional<std::chrono::milliseconds> scan_time_ago(std::string_view text) {
  constexpr std::string_view digits = "0123456789.";
  constexpr std::string_view ago = " ago";
  if (const auto single = parse_duration(text == "now" ? "0s" : text))
    return *single;
  text.remove_suffix(text.ends_with(ago) ? ago.size() : 0);
  std::chrono::milliseconds sum{};
  do {
    const auto number = text.substr(0, text.find_first_not_of(digits));
    text.remove_prefix(number.size());
    const auto unit = text.substr(0, text.find_first_of(digits));
    text.remove_prefix(unit.size());
    const auto term = parse_duration(std::string{number}.append(short_time_unit(trimmed(unit))));
    if (!term || trimmed(unit).empty())
      return std::nullopt;
    sum += *term;
  } while (!text.empty());
  return sum;
}

/// `summer` is a `tm_isdst`. Returns the time, and whether summer time was in force then.
std::pair<wall_time, bool> resolve_typed_time(typed_time typed, int summer) {
  typed.fields.tm_isdst = summer;
  const std::chrono::seconds seconds{typed.offset ? ::timegm(&typed.fields)
                                                  : std::mktime(&typed.fields)};
  const wall_time time{seconds + typed.fraction - typed.offset.value_or(std::chrono::minutes{})};
  return {std::max(time, wall_time{}), typed.fields.tm_isdst > 0};
}

} // namespace

result<wall_time> parse_past_time(const std::string& text, wall_time now, missing_zone zone) {
  const auto plain = plain_time_text(text);
  if (const auto ago = scan_time_ago(plain))
    return now - *ago;
  const auto found = scan_time(plain, now);
  if (!found)
    return problem{"'" + shortened(text)
                   + "' is not a time: write a duration such as 90min, or a time such as "
                   + (zone == missing_zone::local ? "2026-01-31, '2026-01-31 03:12' or " : "")
                   + "2026-01-31T03:12:11Z"};
  if (!found->offset && zone == missing_zone::refused)
    return problem{"'" + text + "' has no time zone: write a time such as 2026-01-31T03:12:11Z"};
  // The C library finds out whether it was summer time.
  return resolve_typed_time(*found, -1).first;
}

result<std::vector<wall_time>> readings_of_past_time(const std::string& text, wall_time now) {
  if (const auto typed = scan_time(plain_time_text(text), now)) {
    const auto [as_summer, first_is_summer] = resolve_typed_time(*typed, 1);
    const auto [as_winter, second_is_summer] = resolve_typed_time(*typed, 0);
    // Elsewhere one reading confirms itself, and the other does not.
    if (first_is_summer != second_is_summer)
      return std::vector{std::min(as_summer, as_winter), std::max(as_summer, as_winter)};
  }
  const auto time = parse_past_time(text, now, missing_zone::local);
  if (!time)
    return problem{time.why()};
  return std::vector{*time};
}

} // namespace paxtor::actors
