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
  /// An abbreviation such as "cet". An `offset` takes precedence.
  std::string zone_name;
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

std::tm day_in_zone_of(const typed_time& found, wall_time now) {
  const auto seconds =
    std::chrono::system_clock::to_time_t(now + found.offset.value_or(std::chrono::minutes{}));
  std::tm today{};
  (found.offset ? ::gmtime_r : ::localtime_r)(&seconds, &today);
  return today;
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
  const auto today = day_in_zone_of(found, now);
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

/// The position of a name, which may be cut to three letters. -1: it is none of them.
int find_calendar_name(std::string_view names, std::string_view word) {
  const auto all = split(names, ' ');
  const auto found = std::ranges::find_if(
    all, [word](const std::string& name) { return word == name || word == name.substr(0, 3); });
  return found == all.end() ? -1 : static_cast<int>(found - all.begin());
}

/// Collects the words of a time in any order, since each tool has its own.
class time_words {
public:
  /// False: it is no part of a time, or that part was given before.
  bool add(std::string_view word) {
    word.remove_suffix(word.ends_with(',') ? 1 : 0);
    return add_number(word) || add_name(word);
  }

  [[nodiscard]] std::optional<typed_time> finish(wall_time now) {
    auto& fields = time_.fields;
    if (!has_clock_ || (half_day_ >= 0 && (fields.tm_hour == 0 || fields.tm_hour > 12)))
      return std::nullopt;
    if (half_day_ >= 0)
      fields.tm_hour = (fields.tm_hour % 12) + (12 * half_day_);
    const auto today = day_in_zone_of(time_, now);
    if (year_ < 0 && month_ < 0 && day_ < 0) {
      month_ = today.tm_mon;
      day_ = today.tm_mday;
    }
    // In January, a log's December is that of the last year.
    if (year_ < 0)
      year_ = 1900 + today.tm_year - (month_ > today.tm_mon ? 1 : 0);
    const auto date = std::chrono::year{year_} / (month_ + 1) / std::max(day_, 0);
    if (!date.ok()
        || (weekday_ >= 0 && std::cmp_not_equal(std::chrono::weekday{date}.c_encoding(), weekday_)))
      return std::nullopt;
    fields.tm_year = year_ - 1900;
    fields.tm_mon = month_;
    fields.tm_mday = day_;
    return time_;
  }

private:
  static bool set_once(int& part, int value) { return std::exchange(part, value) < 0; }

  bool add_number(std::string_view word) {
    std::string dashed{word};
    std::ranges::replace(dashed, '/', '-');
    std::tm date{};
    if (time_scanner in{dashed}; scan_date(in, date) && in.at_end())
      return set_once(year_, date.tm_year + 1900) && set_once(month_, date.tm_mon)
             && set_once(day_, date.tm_mday);
    int number = 0;
    if (time_scanner in{word}; in.number(4, 9999, number) && in.at_end())
      return set_once(year_, number);
    if (time_scanner in{word}; (in.number(2, 31, number) || in.number(1, 9, number)) && in.at_end())
      return set_once(day_, number);
    if (time_scanner in{word}; !has_clock_ && scan_clock(in, time_))
      return has_clock_ = scan_zone(in, time_);
    time_scanner in{word.substr(word.size() > 3 && word.starts_with("gmt") ? 3 : 0)};
    typed_time zone;
    if (time_.offset || !scan_zone(in, zone))
      return false;
    time_.offset = zone.offset;
    return true;
  }

  bool add_name(std::string_view word) {
    constexpr std::string_view months = "january february march april may june july august "
                                        "september october november december";
    constexpr std::string_view days = "sunday monday tuesday wednesday thursday friday saturday";
    for (const auto& [part, names] : {std::pair{&month_, months}, std::pair{&weekday_, days},
                                      std::pair{&half_day_, std::string_view{"am pm"}}})
      if (const auto position = find_calendar_name(names, word); position >= 0)
        return set_once(*part, position);
    const auto is_letter = [](char letter) { return letter >= 'a' && letter <= 'z'; };
    return has_clock_ && word.size() >= 3 && word.size() <= 4
           && std::ranges::all_of(word, is_letter) && std::exchange(time_.zone_name, word).empty();
  }

  typed_time time_;
  bool has_clock_ = false;
  /// -1: not given. Months and weekdays count from 0.
  int year_ = -1;
  int month_ = -1;
  int day_ = -1;
  int weekday_ = -1;
  int half_day_ = -1;
};

std::optional<typed_time> scan_pasted_time(std::string text, wall_time now) {
  if (auto iso = scan_time(text, now))
    return iso;
  // JavaScript explains its offset in brackets, and web servers write 31/Jan/2026:03:12:11.
  if (text.ends_with(')') && text.find(" gmt") != std::string::npos)
    text.resize(std::min(text.size(), text.find('(')));
  if (text.size() > 11 && text[2] == '/' && text[6] == '/' && text[11] == ':')
    text[2] = text[6] = text[11] = ' ';
  time_words words;
  for (const auto& word : split(text, ' '))
    if (!words.add(word))
      return std::nullopt;
  return words.finish(now);
}

/// Seconds, or milli-, micro- or nanoseconds since 1970. From 2001 to 2286, their lengths differ.
std::optional<wall_time> scan_unix_time(std::string_view text) {
  text.remove_prefix(text.starts_with('@') ? 1 : 0);
  std::string digits{text};
  if (digits.size() > 10 && digits[10] == '.')
    digits.erase(10, 1);
  else if (digits.size() < 10 || digits.size() > 19 || digits.size() % 3 != 1)
    return std::nullopt;
  if (digits.find_first_not_of("0123456789") != std::string::npos)
    return std::nullopt;
  digits.resize(13, '0');
  return wall_time{std::chrono::milliseconds{std::stoll(digits)}};
}

/// Abbreviations are not unique: IST is India, Ireland and Israel. So only the local ones count.
std::optional<wall_time> resolve_in_named_zone(const typed_time& typed) {
  for (const int summer : {0, 1}) {
    auto fields = typed.fields;
    fields.tm_isdst = summer;
    if (std::mktime(&fields) != -1 && fields.tm_hour == typed.fields.tm_hour
        && fields.tm_min == typed.fields.tm_min
        && plain_time_text(fields.tm_zone) == typed.zone_name)
      return resolve_typed_time(typed, summer).first;
  }
  return std::nullopt;
}

/// As in 01/02/2026 or 1.2.26.
bool begins_with_day_and_month(std::string_view text) {
  time_scanner in{text};
  const auto skip_part = [&in] {
    int number = 0;
    return (in.number(2, 31, number) || in.number(1, 9, number))
           && (in.skip("/") || in.skip(".") || in.skip("-"));
  };
  const bool has_first = skip_part();
  return has_first && skip_part();
}

} // namespace

std::string warning_about_past_time(const std::string& text) {
  const auto unit = text.find_first_not_of("0123456789. \t\"[");
  if (unit == std::string::npos || text[unit] != 'M' || text.find_first_of("iIsS", unit) == unit + 1
      || !scan_time_ago(plain_time_text(text)))
    return {};
  return "the M in '" + shortened(text)
         + "' is read as minutes, and not as months: write 1min or 30d";
}

result<wall_time> parse_past_time(const std::string& text, wall_time now, missing_zone zone) {
  const auto plain = plain_time_text(text);
  if (const auto ago = scan_time_ago(plain))
    return now - *ago;
  if (const auto time = scan_unix_time(plain))
    return *time;
  const auto quoted = "'" + shortened(text) + "'";
  const auto found = scan_pasted_time(plain, now);
  if (!found && begins_with_day_and_month(plain))
    return problem{quoted + " is ambiguous, because the order of day and month varies: write the "
                   + "date as in 2026-01-31"};
  if (!found)
    return problem{quoted + " is not a time: write a duration such as 90min, or a time such as "
                   + (zone == missing_zone::local ? "2026-01-31, '2026-01-31 03:12' or " : "")
                   + "2026-01-31T03:12:11Z"};
  if (!found->offset && !found->zone_name.empty()) {
    if (const auto time =
          zone == missing_zone::local ? resolve_in_named_zone(*found) : std::nullopt)
      return *time;
    return problem{quoted + " is ambiguous, because zones share their abbreviations: write an "
                   + "offset such as +01:00"};
  }
  if (!found->offset && zone == missing_zone::refused)
    return problem{"'" + text + "' has no time zone: write a time such as 2026-01-31T03:12:11Z"};
  // The C library finds out whether it was summer time.
  return resolve_typed_time(*found, -1).first;
}

result<std::vector<wall_time>> readings_of_past_time(const std::string& text, wall_time now) {
  if (const auto typed = scan_pasted_time(plain_time_text(text), now);
      typed && typed->zone_name.empty()) {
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
