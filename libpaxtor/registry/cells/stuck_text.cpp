#include "libpaxtor/registry/cells/stuck_text.hpp"

#include <algorithm>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

namespace {

constexpr std::string_view before_stuck_error = " in the outbox): ";
constexpr std::string_view before_other_cause = "; also: ";

} // namespace

std::string cause_of(std::string_view error) {
  std::string cause;
  while (!error.empty()) {
    const auto closing = error.front() == '"' ? error.find('"', 1) : std::string_view::npos;
    const auto digits = std::min(error.find_first_not_of("0123456789"), error.size());
    if (closing != std::string_view::npos)
      cause += "\"...\"";
    else
      cause += digits > 0 ? '#' : error.front();
    error.remove_prefix(closing != std::string_view::npos ? closing + 1
                                                          : std::max<std::size_t>(digits, 1));
  }
  return cause;
}

std::string stuck_text(const std::string& oldest, const std::string& error,
                       const std::set<std::string>& causes) {
  auto text = oldest + ": " + brief(error);
  const auto named = cause_of(error);
  for (const auto& cause : causes)
    if (const auto more = std::string{before_other_cause} + brief(cause);
        cause != named && text.size() + more.size() <= max_text_bytes)
      text += more;
  return text;
}

std::vector<std::string> causes_in(std::string_view stuck) {
  if (const auto at = stuck.find(before_stuck_error); at != std::string_view::npos)
    stuck.remove_prefix(at + before_stuck_error.size());
  std::vector<std::string> causes;
  while (!stuck.empty()) {
    const auto end = stuck.find(before_other_cause);
    causes.push_back(cause_of(stuck.substr(0, end)));
    stuck.remove_prefix(end != std::string_view::npos ? end + before_other_cause.size()
                                                      : stuck.size());
  }
  return causes;
}

} // namespace paxtor::registry
