#pragma once

/// \file
/// D6: voters tell each other the checksums of their cells, and of the singletons that these have
/// started. One that a majority contradicts stops.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/messages.hpp"

namespace paxtor::session {

/// Voters are seldom at the same entry, so each one notes its checksum at the same few entries. The
/// checksum after its last entry counts too, which compares an idle cluster.
class state_comparison {
public:
  static constexpr std::uint64_t note_every = 4096;
  static constexpr std::size_t max_noted = 32;

  /// The own checksums after this entry.
  struct point {
    index entry;
    std::uint64_t cells = 0;
    std::uint64_t singletons = 0;
  };

  [[nodiscard]] static bool notes(index entry) { return entry.value % note_every == 0; }
  void note(const point& own);
  /// A snapshot of another voter has replaced the own state.
  void forget_own() { cells_.own = singletons_.own = {}; }

  [[nodiscard]] paxos::compare_state message(const point& now) const;
  /// False: it is malformed, or its sender does not vote.
  [[nodiscard]] bool hear(voter_id from, const paxos::compare_state& message,
                          const paxos::configuration& voters);

  /// An entry after which a majority of the voters has one checksum, and this voter another.
  [[nodiscard]] std::optional<index> contradicted(const point& now,
                                                  const paxos::configuration& voters);

private:
  using checksums = std::map<index, std::uint64_t>;

  /// One kind of checksum.
  struct series {
    checksums own;
    std::map<voter_id, checksums> others;

    void note(index entry, std::uint64_t checksum);
    [[nodiscard]] checksums with(index entry, std::uint64_t checksum) const;
    [[nodiscard]] std::optional<index> contradicted(index now, std::uint64_t checksum,
                                                    const paxos::configuration& voters);
  };

  series cells_;
  series singletons_;
};

} // namespace paxtor::session
