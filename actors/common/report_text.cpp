#include "actors/common/report_text.hpp"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <utility>

namespace paxtor::actors {

namespace {

std::chrono::milliseconds time_since(wall_time when) {
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now()) - when;
}

/// With a decimal point in every locale.
std::string fixed_text(double number, int decimals) {
  char text[32];
  return {text,
          std::to_chars(text, std::end(text), number, std::chars_format::fixed, decimals).ptr};
}

} // namespace

std::string show_duration(std::chrono::microseconds time) {
  const auto us = static_cast<double>(time.count());
  char text[32];
  if (time.count() == 0) // What people are told of the past is in milliseconds.
    return "< 1 ms";
  if (us < 1e3)
    std::snprintf(text, sizeof text, "%.0f us", us);
  else if (us < 1e4)
    return fixed_text(us / 1e3, 2) + " ms";
  else if (us < 1e6)
    std::snprintf(text, sizeof text, "%.0f ms", us / 1e3);
  else if (us < 12e7)
    return fixed_text(us / 1e6, 1) + " s";
  else {
    // The two largest units that say something.
    const auto seconds = static_cast<long>(us / 1e6);
    if (seconds < 3600)
      std::snprintf(text, sizeof text, "%ld min %ld s", seconds / 60, seconds % 60);
    else if (seconds < 86400)
      std::snprintf(text, sizeof text, "%ld h %ld min", seconds / 3600, seconds / 60 % 60);
    else
      std::snprintf(text, sizeof text, "%ld d %ld h", seconds / 86400, seconds / 3600 % 24);
  }
  return text;
}

std::string show_size(std::uint64_t bytes) {
  constexpr std::pair<const char*, int> units[] = {{" GiB", 30}, {" MiB", 20}, {" KiB", 10}};
  for (const auto& [unit, shift] : units)
    if (const auto tenths = (bytes * 10) >> shift; tenths >= 10)
      return std::to_string(tenths / 10)
             + (tenths % 10 != 0 ? "." + std::to_string(tenths % 10) : "") + unit;
  return std::to_string(bytes) + (bytes == 1 ? " byte" : " bytes");
}

std::string show_age(const std::optional<wall_time>& when) {
  return when ? show_duration(std::max(time_since(*when), std::chrono::milliseconds{0})) : "-";
}

bool is_overdue(const std::optional<wall_time>& alarm) {
  return alarm && time_since(*alarm) > std::chrono::seconds{10};
}

std::string show_state_usage(const cluster_counts& counts) {
  const auto percent =
    counts.state_quota == 0 ? 100 : counts.state_bytes * 100 / counts.state_quota;
  return std::to_string(counts.states) + (counts.states == 1 ? " key, " : " keys, ")
         + show_size(counts.state_bytes) + " of " + show_size(counts.state_quota) + " ("
         + std::to_string(percent) + " %)";
}

} // namespace paxtor::actors
