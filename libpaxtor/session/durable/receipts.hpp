#pragma once

/// \file
/// The idempotency keys that a durable singleton remembers (C6).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/session/durable/drawn_keys.hpp"

namespace paxtor::session {

inline constexpr std::size_t max_idempotency_key_bytes = 256;
/// A longer reply is not kept. Its receipt still keeps the request from running again.
inline constexpr std::size_t max_kept_reply_bytes = std::size_t{16} << 10U;
/// An instance keeps so many keys of closed calls in memory. Beyond that, their receipts stay.
inline constexpr std::size_t max_closed_keys = 100'000;

/// The `request_hash::form` of a JSON call, whose `lasting` covers its name and its argument.
inline constexpr std::uint32_t json_call_form = 1;

/// Tells a repeat from another request that has the same key. If two hashes cannot be compared, the
/// request counts as a repeat, because a refusal would say that it has not been carried out.
struct request_hash {
  /// Of the handler's message. Two builds may hash one message differently. 0: there is none.
  std::uint32_t build = 0;
  std::uint64_t content = 0;
  /// Every build computes the same for one request, if it finds the same form. 0: there is none, as
  /// in the receipts of 0.3.0.
  std::uint32_t form = 0;
  std::uint64_t lasting = 0;

  [[nodiscard]] bool contradicts(const request_hash& other) const;
  bool operator==(const request_hash&) const = default;
  void fields(auto& archive) {
    archive(build, content, unless_default{form}, unless_default{lasting});
  }
};

/// What a receipt's part of the cell holds.
struct receipt {
  /// It is kept at least until this time of day, in ms since 1970.
  std::uint64_t until_ms = 0;
  /// Opaque. nullopt: the request has run, but its reply is not known.
  std::optional<blob> reply{};
  request_hash request{};
  void fields(auto& archive) { archive(until_ms, reply, unless_default{request}); }
};

/// The receipts of one instance, and how they differ from those in its last save.
class receipts {
public:
  struct entry {
    receipt content;
    /// The number of the save that has it, as reply_gate counts.
    std::uint64_t save = 0;
    std::size_t bytes = 0;
  };

  /// A receipt that cannot be read counts as one without a reply.
  explicit receipts(const registry::cell& stored);
  receipts(const receipts&) = delete;
  receipts& operator=(const receipts&) = delete;
  receipts(receipts&&) = default;
  receipts& operator=(receipts&&) = default;
  ~receipts() = default;

  [[nodiscard]] const entry* find(std::string_view key) const;
  /// REQUIRES: the key is not known.
  void add(const std::string& key, receipt content, std::uint64_t save);
  /// Does nothing unless the key's receipt is in a save before `next_save`.
  void forget(std::string_view key, std::uint64_t next_save);
  /// Forgets the receipts of calls that their node sends no more, under the same condition. A try
  /// that is still on its way can reach no later instance, so it is enough to keep its key in
  /// memory.
  void close(const key_range& keys, std::uint64_t next_save);
  /// True if `close` has forgotten the key's receipt before its time.
  [[nodiscard]] bool is_closed(std::string_view key) const { return closed_.contains(key); }
  /// Forgets the receipts whose time is over, under the same condition.
  void forget_expired(std::uint64_t now_ms, std::uint64_t next_save);

  /// What all receipts count towards the size of the cell.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::size_t size() const { return by_key_.size(); }
  /// When the last one expires. 0: there is none.
  [[nodiscard]] std::uint64_t last_expiry_ms() const;
  [[nodiscard]] bool has_changes() const { return !changes_.empty(); }
  /// The parts that the next save writes or erases.
  [[nodiscard]] registry::cell_parts take_changes() {
    added_bytes_ = erased_bytes_ = 0;
    return std::exchange(changes_, {});
  }
  /// The `wire_size` of the receipts that it writes.
  [[nodiscard]] std::size_t added_bytes() const { return added_bytes_; }

private:
  /// False: the next save erases as many as fit, so the others must stay for now.
  [[nodiscard]] bool may_erase() const { return erased_bytes_ < std::size_t{256} << 10U; }
  void insert(const std::string& key, entry added);

  std::map<std::string, entry, std::less<>> by_key_;
  /// The views refer to the keys of `by_key_`.
  std::set<std::pair<std::uint64_t, std::string_view>> by_expiry_;
  /// With the expiry of each. The views of the second set refer to these keys.
  std::map<std::string, std::uint64_t, std::less<>> closed_;
  std::set<std::pair<std::uint64_t, std::string_view>> closed_by_expiry_;
  registry::cell_parts changes_;
  std::size_t bytes_ = 0;
  std::size_t added_bytes_ = 0;
  std::size_t erased_bytes_ = 0;
};

} // namespace paxtor::session
