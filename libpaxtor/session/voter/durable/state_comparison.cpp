#include "libpaxtor/session/voter/durable/state_comparison.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

void state_comparison::note(const point& own) {
  cells_.note(own.entry, own.cells);
  singletons_.note(own.entry, own.singletons);
}

paxos::compare_state state_comparison::message(const point& now) const {
  return {blob{paxtor::encode(cells_.with(now.entry, now.cells))},
          blob{paxtor::encode(singletons_.with(now.entry, now.singletons))}};
}

bool state_comparison::hear(voter_id from, const paxos::compare_state& message,
                            const paxos::configuration& voters) {
  const auto read = [](const blob& bytes, checksums& told) {
    return decode(bytes.view(), told) && told.size() <= max_noted + 1;
  };
  checksums cells;
  checksums singletons;
  if (!voters.contains(from) || !read(message.checksums, cells)
      || (!message.singletons.empty() && !read(message.singletons, singletons)))
    return false;
  cells_.others[from] = std::move(cells);
  singletons_.others[from] = std::move(singletons);
  return true;
}

std::optional<index> state_comparison::contradicted(const point& now,
                                                    const paxos::configuration& voters) {
  if (const auto entry = cells_.contradicted(now.entry, now.cells, voters);
      entry || canary("SINGLETONS_NOT_COMPARED"))
    return entry;
  return singletons_.contradicted(now.entry, now.singletons, voters);
}

void state_comparison::series::note(index entry, std::uint64_t checksum) {
  own[entry] = checksum;
  if (own.size() > max_noted)
    own.erase(own.begin());
}

auto state_comparison::series::with(index entry, std::uint64_t checksum) const -> checksums {
  auto all = own;
  all[entry] = checksum;
  return all;
}

std::optional<index> state_comparison::series::contradicted(index now, std::uint64_t checksum,
                                                            const paxos::configuration& voters) {
  std::erase_if(others, [&voters](const auto& other) { return !voters.contains(other.first); });
  const auto needed = canary("ONE_VOTER_CONTRADICTS") ? 1 : voters.majority();
  for (const auto& [entry, mine] : with(now, checksum)) {
    std::map<std::uint64_t, std::size_t> votes;
    for (const auto& [voter, told] : others)
      if (const auto same = told.find(entry);
          same != told.end() && same->second != mine && ++votes[same->second] >= needed)
        return entry;
  }
  return std::nullopt;
}

} // namespace paxtor::session
