#pragma once

/// \file
/// The idempotency keys that `request_once` draws, and how they are freed (C6).
///
/// A call is *closed* when its node will send it no more. Its receipt then only takes room. The
/// node says so in a hint, but hints are lost whenever an instance ends. So each new key also tells
/// the node's oldest open call to that singleton, which frees all receipts before it.

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libpaxtor/base/term.hpp"

namespace paxtor::session {

/// The keys from `first` up to, and without, `end()`.
struct key_range {
  /// A part of the text that has told of them.
  std::string_view first;
  std::array<char, 37> end_text{};

  [[nodiscard]] std::string_view end() const { return {end_text.data(), end_text.size()}; }
};

/// Draws the keys of one node, and knows which of their calls are open.
class drawn_keys {
public:
  /// The number of a call has at most so many bits.
  static constexpr unsigned number_bits = 48;

  /// `caller` is random.
  explicit drawn_keys(std::uint64_t caller) : caller_(caller) {}

  /// Begins a call, and returns its key. `singleton` is null unless each try goes straight to an
  /// instance of it. A try that can wait on its way could reach an instance that never knew the
  /// receipt, so such a key is freed only if no copy exists.
  [[nodiscard]] std::string open(const term* singleton);
  /// Ends a call, and returns the hint for its singleton. Empty: there is none.
  [[nodiscard]] std::string close(std::string_view key, bool copy_may_exist);
  /// Hints for the closed calls on both sides of an open one. If all calls that are refused for
  /// room send these, the singleton hears of every closed call.
  [[nodiscard]] std::vector<std::string> hints_around(std::string_view key) const;
  /// 0 if this node has not drawn the key.
  [[nodiscard]] std::uint64_t number_of(std::string_view key) const;

private:
  /// A hash of the singleton's name, and the call's number.
  using call = std::pair<std::uint64_t, std::uint64_t>;

  /// The hint for the closed calls just before this one. Empty: there are none.
  [[nodiscard]] std::string hint_before(call place) const;

  std::uint64_t caller_;
  std::uint64_t last_number_ = 0;
  std::set<call> open_;
};

/// True if a node has drawn the key for this singleton. A key that a handler has passed on to
/// another singleton counts as a user's own there.
[[nodiscard]] bool is_drawn_for(const term& singleton, std::string_view key);

/// The closed calls that a drawn key or a hint tells this singleton of.
[[nodiscard]] std::optional<key_range> closed_calls(const term& singleton, std::string_view text);

} // namespace paxtor::session
