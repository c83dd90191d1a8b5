#include "actors/config/written_for.hpp"

#include <algorithm>
#include <atomic>

#include <paxtor/config.hpp>

#include "libpaxtor/base/text.hpp"

namespace paxtor {

namespace {

/// As in PAXTOR_REQUESTED_RELEASE. 0: the program has asked for no version.
constinit std::atomic<int> requested_release = 0;

/// A program that names no release keeps working as it did with this one.
constexpr int unnamed_release = release_number(0, 8);

} // namespace

bool detail::request_release(int number) {
  requested_release = std::max(requested_release.load(), number);
  return true;
}

result<actors::release_policies> actors::policies_for(const std::string& written_for) {
  const int named = written_for.empty() ? requested_release.load() : parse_release(written_for);
  if (named == 0 && !written_for.empty())
    return problem{"'" + written_for + "' is not a release of Paxtor: give one such as 0.4.0"};
  const int release = named != 0 ? named : unnamed_release;
  const bool knows_0_5 = release >= release_number(0, 5);
  const bool knows_0_6 = release >= release_number(0, 6);
  const bool knows_0_8 = release >= release_number(0, 8);
  const bool knows_0_9 = release >= release_number(0, 9);
  return release_policies{.handle_is_sender = knows_0_5,
                          .app_errors_refuse = knows_0_5,
                          .feed_omits_values = knows_0_5,
                          .waits_for_all_work = knows_0_6,
                          .mailboxes_follow_memory = knows_0_6,
                          .refuses_catch_all = named >= release_number(0, 7),
                          .reset_keeps_owners = release != release_number(0, 6),
                          .handle_is_one_queue = release != release_number(0, 7),
                          .keeps_http_connections = knows_0_8,
                          .subscription_is_activity = knows_0_8,
                          .passivation_ends_await = release != release_number(0, 8),
                          .moves_need_probe = knows_0_9,
                          .offers_are_brief = knows_0_9,
                          .drain_watches_lease = knows_0_9,
                          .closes_idle_connections = knows_0_9,
                          .sheds_calls_without_key = knows_0_9};
}

} // namespace paxtor
