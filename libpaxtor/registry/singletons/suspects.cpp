#include "libpaxtor/registry/singletons/suspects.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "libpaxtor/registry/singletons/failure_policy.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

namespace {

/// Up to this many suspects of one death are spread over the hosts. Of more, only the youngest gets
/// a host without the others, so that a large fail-over stays balanced.
constexpr std::size_t max_separated = 16;

/// Puts the likeliest culprits first: those with the most deaths, and of these the youngest.
/// Returns how many are in order, which is `most` if there are so many.
std::size_t sort_likeliest(std::vector<name_it>& suspects, std::size_t most) {
  const auto count = std::min(suspects.size(), most);
  const auto rank = [](name_it entry) {
    return std::tie(entry->second.failures.deaths, entry->second.grant, entry->first);
  };
  std::partial_sort(suspects.begin(), suspects.begin() + static_cast<std::ptrdiff_t>(count),
                    suspects.end(), [&rank](name_it x, name_it y) { return rank(y) < rank(x); });
  return count;
}

void separate_suspects(names& records, const sessions& hosts, std::vector<name_it>& suspects,
                       const session& former, bool crashed) {
  const auto separated =
    sort_likeliest(suspects, suspects.size() > max_separated ? 1 : max_separated);
  std::vector<session_id> taken;
  for (std::size_t rank = 0; rank < suspects.size(); ++rank) {
    const auto entry = suspects[rank];
    auto failures = entry->second.failures;
    failures.avoid = taken;
    const auto* next = rank < separated ? choose_host(hosts, entry->first, records.needs_of(entry),
                                                      {{&former.id, 1}, taken})
                                        : nullptr;
    if (next != nullptr) {
      // A second death among the voters can cost the cluster its majority.
      if (rank == 0 && crashed && votes(former) && votes(*next))
        failures.deaths = max_deaths;
      else if (std::ranges::find(taken, next->id) == taken.end())
        taken.push_back(next->id);
    }
    records.set_failures(entry, std::move(failures));
  }
}

} // namespace

void count_deaths(names& records, const sessions& hosts, std::vector<name_it> suspects,
                  const session& host, end_reason reason, host_end kind) {
  // Networks are silent more often than singletons crash, so silence may cost only a few.
  if (kind == host_end::silence)
    suspects.resize(sort_likeliest(suspects, max_separated));
  std::vector<name_it> placed_again;
  for (const auto entry : suspects) {
    auto failures = entry->second.failures;
    if (failures.silent_node.valid() && hosts.is_here(failures.silent_node) && failures.deaths > 0)
      --failures.deaths;
    failures.silent_node = reason == end_reason::expired ? host.node : node_id{};
    failures.proven = false;
    failures.death_counted = true;
    if (++failures.deaths < max_deaths)
      placed_again.push_back(entry);
    records.set_failures(entry, std::move(failures));
  }
  separate_suspects(records, hosts, placed_again, host, kind == host_end::crash);
}

} // namespace paxtor::registry
