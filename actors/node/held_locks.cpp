#include "actors/node/held_locks.hpp"

#include <algorithm>
#include <vector>

#include <caf/scoped_actor.hpp>

#include <paxtor/detail/requests.hpp>

#include "actors/client/call.hpp"
#include "actors/common/locked_calls.hpp"

namespace paxtor::actors {

namespace {

/// `lock` is listed for `holder`, so that node holds it or waits for it.
bool is_held_by(const lock_report& lock, const std::string& holder) {
  const auto is_there = [&holder](const owner_info& owner) { return owner.node == holder; };
  // A list leaves out some holders of a widely shared lock.
  return std::ranges::any_of(lock.holders(), is_there)
         || (lock.shared_count > lock.shared_by.size()
             && std::ranges::none_of(lock.waiting, is_there));
}

} // namespace

std::string held_locks(const node& asker, const std::string& holder,
                       std::chrono::milliseconds patience) {
  using clock = std::chrono::steady_clock;
  const auto agent = asker.agent();
  if (!agent)
    return {};
  const caf::scoped_actor self{agent->home_system(), true};
  const auto end = clock::now() + patience;
  std::vector<std::string> keys;
  list_options page{.node = holder};
  for (bool has_more = true;
       has_more && keys.size() <= max_named_lock_keys && clock::now() < end;) {
    has_more = false;
    page.deadline = std::chrono::ceil<std::chrono::milliseconds>(end - clock::now());
    self->request(agent, caf::infinite, detail::list_locks_call(page))
      .receive(
        [&](const lock_list& found) {
          for (const auto& lock : found.locks)
            if (is_held_by(lock, holder))
              keys.push_back(lock.key);
          page.after = found.next;
          has_more = !found.next.empty();
        },
        [](const caf::error&) {});
  }
  return first_lock_keys(keys);
}

} // namespace paxtor::actors
