#pragma once

/// \file
/// What tells a voter's store from an older copy of it (L5): each opening of a durable store draws
/// a random number, keeps it in the store, and tells it to the other voters, who remember it.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/config.hpp"

namespace paxtor::paxos {

/// One opening of a store.
struct opening {
  std::uint64_t number = 0; ///< counts from 1; 0: none
  std::uint64_t nonce = 0;  ///< random

  bool operator==(const opening&) const = default;
  void fields(auto& archive) { archive(number, nonce); }
};

/// The openings of one store, as that store has them.
struct opening_chain {
  static constexpr std::size_t max_recent = 128;

  std::uint64_t number = 0;          ///< of the last one; 0: the store keeps none
  std::vector<std::uint64_t> recent; ///< nonces of the last ones, oldest first

  void add(std::uint64_t nonce);
  [[nodiscard]] opening last() const;
  /// False: it lacks that opening, so it is of an older state of the store, or of another line.
  /// True also for one that is more than `max_recent` openings back: nobody can tell.
  [[nodiscard]] bool holds(const opening& which) const;

  bool operator==(const opening_chain&) const = default;
  void fields(auto& archive) { archive(number, recent); }
};

/// What a voter remembers of another's store.
struct known_opening {
  voter_id voter;
  opening last;

  bool operator==(const known_opening&) const = default;
  void fields(auto& archive) { archive(voter, last); }
};

/// The part of a hello that says this. A build that knows nothing of openings leaves it out.
struct openings_note {
  bool said = false;
  opening_chain own;                ///< of the sender's store
  std::vector<known_opening> known; ///< what the sender remembers, durably if its store is durable

  bool operator==(const openings_note&) const = default;
  void fields(auto& archive) { archive(said, own, known); }
};

/// L5: true if the store of voter `id`, which says `its`, lacks an opening that whoever says
/// `theirs` remembers: it was restored from a copy, or rolled back.
[[nodiscard]] bool lacks_opening(voter_id id, const openings_note& its,
                                 const openings_note& theirs);

/// The latest opening of each voter that said hello. Pure.
///
/// I130 the opening that is remembered of a voter is replaced only by a later one of a chain that
///      holds it: so an old hello that comes late, or one of a restored store, changes nothing.
class opening_book {
public:
  /// Remembered at once; beyond, the one that has been heard of least recently goes. One that does
  /// not vote goes before any voter: its store may be new at each start.
  static constexpr std::size_t max_remembered = 64;

  explicit opening_book(std::vector<known_opening> known = {}) : known_(std::move(known)) {}

  /// Voter `id` says that its store has these openings. True: `known` has changed, and is to be
  /// made durable before it is told.
  [[nodiscard]] bool hear(voter_id id, const opening_chain& its, const configuration& voters = {});

  [[nodiscard]] const std::vector<known_opening>& known() const { return known_; }

private:
  std::vector<known_opening> known_;
};

/// Holds back the vote of a voter that has voted in an earlier opening of its store, until the
/// others have compared this opening with what they remember (L5). Pure.
///
/// It opens when a majority of the voters (this one counts, if it is one) remembers this very
/// opening, and either all of them do or the others have had `patience` to object. A peer whose
/// build knows nothing of openings counts as soon as it is heard. Once open it stays open.
class vote_gate {
public:
  /// `mine`: not said (number 0) for a store that has nothing to forget.
  vote_gate(voter_id self, opening mine, duration patience)
      : self_(self), mine_(mine), patience_(patience) {}

  /// Who votes, as far as known: by the own log, then by the word of others.
  void voters_are(const configuration& voters) { voters_ = voters; }
  void heard(voter_id peer, const openings_note& its);
  [[nodiscard]] bool open(time_point now);

private:
  voter_id self_;
  opening mine_;
  duration patience_;
  configuration voters_;
  std::set<voter_id> agreed_;
  std::optional<time_point> majority_since_;
  bool open_ = false;
};

} // namespace paxtor::paxos
