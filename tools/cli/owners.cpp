#include "tools/cli/owners.hpp"

#include <algorithm>
#include <ctime>

#include <unistd.h>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

std::string format(const char* how, const std::tm& when) {
  char text[64];
  return {text, std::strftime(text, sizeof text, how, &when)};
}

std::tm local(wall_time when) {
  // Not `to_time_t`: its nanoseconds end in the year 2262, and an alarm may be later.
  const std::time_t seconds =
    std::chrono::floor<std::chrono::seconds>(when.time_since_epoch()).count();
  std::tm result{};
  ::localtime_r(&seconds, &result);
  return result;
}

} // namespace

wall_time now() {
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

std::string note_of(const std::string& command) {
  constexpr std::size_t most = 100;
  char host[65] = {};
  ::gethostname(host, sizeof host - 1);
  auto name = command.substr(command.rfind('/') + 1);
  // A name may have any bytes; a note is text.
  if (name.size() > most || !is_utf8(name))
    name = "a command";
  const auto place = is_utf8(host) ? " on " + std::string{host} : std::string{};
  return name + " (pid " + std::to_string(::getpid()) + place + ")";
}

std::string name_of(const owner_info& who) {
  return who.note.empty() ? "actor " + std::to_string(who.actor) : printable(who.note);
}

std::string show_owner(const owner_info& who) {
  return name_of(who) + (who.note.empty() ? " of node " : ", node ") + printable(who.node);
}

std::string show_time(wall_time when) {
  const auto then = local(when);
  const auto today = local(now());
  const bool same_day = then.tm_yday == today.tm_yday && then.tm_year == today.tm_year;
  return format(same_day ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", then);
}

std::string show_since(const std::optional<wall_time>& when) {
  return when ? ", since " + show_time(*when) + " (" + show_age(when) + ")" : std::string{};
}

std::optional<wall_time> first_alarm(const stored_state& state) {
  const auto wake = registry::shown_wake_time(state.wake_at);
  return state.alarm && wake ? std::min(state.alarm, wake) : std::max(state.alarm, wake);
}

std::string warning_of(const stored_state& state) {
  if (!state.near_limit)
    return state.stuck;
  return "it has more than 80 % of its size limit"
         + (state.stuck.empty() ? "" : "; " + state.stuck);
}

std::string show_alarm(const stored_state& state) {
  const auto alarm = first_alarm(state);
  const auto left = *alarm - now();
  std::string when = left.count() > 0 ? "in " + show_duration(left) : "due";
  if (state.stopped)
    when = "stopped: it waits for a message";
  else if (is_overdue(alarm))
    when = "overdue by " + show_duration(-left);
  return show_time(*alarm) + " (" + when + ")";
}

} // namespace paxtor::tools
