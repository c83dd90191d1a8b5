#include "actors/http/exchange.hpp"

#include <chrono>
#include <cstdio>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/json.hpp"

namespace paxtor::http {

std::string date_now() {
  using namespace std::chrono;
  constexpr const char* week[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  constexpr const char* year[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const auto now = floor<seconds>(system_clock::now());
  const auto day = floor<days>(now);
  const year_month_day date{day};
  const hh_mm_ss time{now - day};
  char text[64];
  std::snprintf(text, sizeof(text), "%s, %02u %s %d %02d:%02d:%02d GMT",
                week[weekday{day}.c_encoding()], static_cast<unsigned>(date.day()),
                year[static_cast<unsigned>(date.month()) - 1], static_cast<int>(date.year()),
                static_cast<int>(time.hours().count()), static_cast<int>(time.minutes().count()),
                static_cast<int>(time.seconds().count()));
  return text;
}

reply refusal(int status, const std::string& problem) {
  return {status, "application/json", json_text({{"error", problem}, {"status", status}}) + "\n"};
}

} // namespace paxtor::http
