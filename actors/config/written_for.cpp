#include "actors/config/written_for.hpp"

#include <algorithm>
#include <atomic>

#include <paxtor/config.hpp>

#include "libpaxtor/base/text.hpp"

namespace paxtor {

namespace {

/// As in PAXTOR_REQUESTED_RELEASE. 0: the program has asked for no version.
constinit std::atomic<int> requested_release = 0;

constexpr int release_number(int major, int minor) {
  return 1000 * major + minor;
}

} // namespace

bool detail::request_release(int number) {
  requested_release = std::max(requested_release.load(), number);
  return true;
}

result<actors::release_policies> actors::policies_for(const std::string& written_for) {
  int release = requested_release;
  if (!written_for.empty()) {
    const auto is_number = [](const std::string& part) {
      return part.size() <= 3 && part.find_first_not_of("0123456789") == std::string::npos;
    };
    const auto parts = split(written_for, '.');
    const bool is_version =
      (parts.size() == 2 || parts.size() == 3) && std::ranges::all_of(parts, is_number);
    release = is_version ? release_number(std::stoi(parts[0]), std::stoi(parts[1])) : 0;
    if (release == 0)
      return problem{"'" + written_for + "' is not a release of Paxtor: give one such as 0.4.0"};
  }
  const bool knows_0_5 = release == 0 || release >= release_number(0, 5);
  const bool knows_0_6 = release == 0 || release >= release_number(0, 6);
  const bool knows_0_8 = release == 0 || release >= release_number(0, 8);
  const bool knows_0_9 = release == 0 || release >= release_number(0, 9);
  return release_policies{.handle_is_sender = knows_0_5,
                          .app_errors_refuse = knows_0_5,
                          .feed_omits_values = knows_0_5,
                          .waits_for_all_work = knows_0_6,
                          .mailboxes_follow_memory = knows_0_6,
                          .refuses_catch_all = release >= release_number(0, 7),
                          .reset_keeps_owners = release != release_number(0, 6),
                          .handle_is_one_queue = release != release_number(0, 7),
                          .keeps_http_connections = knows_0_8,
                          .subscription_is_activity = knows_0_8,
                          .passivation_ends_await = release != release_number(0, 8),
                          .probes_hosts = release != release_number(0, 8),
                          .sheds_calls_without_key = knows_0_9};
}

} // namespace paxtor
