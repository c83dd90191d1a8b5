#pragma once

/// \file
/// Put-once entries: the value chosen first stays, until its owner ends or an operator erases it.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

struct erase_entry;

/// The most entries in all buckets. Beyond, a put is refused as invalid.
inline constexpr std::size_t max_kv_entries = std::size_t{1} << 20;
/// The most bytes of their keys and values. Each voter has them in memory, and in its snapshots.
inline constexpr std::size_t max_kv_bytes = std::size_t{256} << 20;

class kv {
public:
  struct entry {
    std::string value;
    std::optional<owner_id> owner;
    index since;
  };
  struct bucket : std::map<term, entry> {
    std::size_t bytes = 0; ///< of its keys and values
    /// R23: the id and the key of each entry whose key has quotes that its id has not.
    std::set<std::pair<std::string, term>> quoted;
  };

  /// The cluster has reached this feature level.
  void use_level(std::uint64_t level) { level_ = level; }

  /// Chooses `value` unless there is one already. Null: the store is full. REQUIRES: what is there
  /// is no entry whose owner has ended.
  const entry* put(index at, const std::string& name, const term& key, const std::string& value,
                   std::optional<owner_id> owner);

  void apply(const erase_entry& cmd, const command_context& context);
  static void repeat(const erase_entry& cmd, const session& from, answer& reply);
  [[nodiscard]] static std::uint64_t effort(const erase_entry& cmd, std::uint64_t batch_limit);

  /// R23: the entry of the key, or else that of another spelling, with the key that it has.
  [[nodiscard]] const bucket::value_type* find(const std::string& name, const term& key) const;
  /// The same without the key.
  [[nodiscard]] const entry* get(const std::string& name, const term& key) const;
  /// Null if it is empty. It may have entries that are not there any more: see `has_ended`.
  [[nodiscard]] const bucket* list(const std::string& name) const;

  /// S5: from here on nobody sees an entry of this owner (actor 0: of the whole session); `reap`
  /// erases them.
  void end(owner_id who);
  /// S5: erases at most `most` entries of what has ended in this session.
  void reap(session_id who, std::uint64_t most);
  /// S5: erases the entry if its owner has ended. Returns that one's session; not valid(): none.
  session_id reap(const std::string& name, const term& key);
  /// Who has ended, and of whose entries some wait for `reap`; actor 0: the whole session.
  [[nodiscard]] const std::set<owner_id>& to_reap() const { return to_reap_; }
  [[nodiscard]] bool has_to_reap(session_id who) const;
  /// Its owner has ended: to everybody it is as if it were not there.
  [[nodiscard]] bool has_ended(const entry& x) const {
    return x.owner
           && (to_reap_.contains(*x.owner) || to_reap_.contains(owner_id{x.owner->session, {}}));
  }

  [[nodiscard]] std::size_t size() const { return size_; }
  /// Entries of this owner (actor 0: of the whole session); counts to 1000 at most.
  [[nodiscard]] std::uint64_t count(owner_id who) const;
  [[nodiscard]] std::size_t owned() const { return owned_.size(); }
  [[nodiscard]] const std::map<std::string, bucket>& all() const { return buckets_; }

  /// V2: applies puts as the build 19d7842 did, which had no limit in bytes.
  void lift_limits(bool lifted) { unlimited_ = lifted; }
  /// V2: gives each entry without an owner its key in today's form, or else a spare key.
  void migrate_keys(std::vector<key_collision>& collisions);

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;

  void save(image_writer& out) const;
  /// REQUIRES: empty.
  [[nodiscard]] bool load(image_reader& in);

private:
  struct owned_entry {
    owner_id owner;
    index since; // unique: an entry of the log makes one entry here
    std::map<std::string, bucket>::iterator where;
    bucket::iterator what;

    bool operator<(const owned_entry& x) const {
      return owner != x.owner ? owner < x.owner : since < x.since;
    }
  };

  using owned_it = std::set<owned_entry>::iterator;
  /// Of this owner (actor 0: of the session); none: owned_.end().
  [[nodiscard]] owned_it first_of(owner_id who) const;
  owned_it erase(owned_it one);
  /// Leaves `owned_` to the caller.
  void remove(std::map<std::string, bucket>::iterator where, bucket::iterator pos);
  const entry* add(const std::string& name, const term& key, entry what);

  std::map<std::string, bucket> buckets_;
  std::set<owned_entry> owned_;
  std::set<owner_id> to_reap_;
  std::size_t size_ = 0;
  std::size_t bytes_ = 0;
  std::uint64_t level_ = 0;
  bool unlimited_ = false;
};

} // namespace paxtor::registry
