#pragma once

/// \file
/// The guard's own process, and the orders that it takes: see guard.hpp.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/lock_runner/descendants.hpp"

namespace paxtor::tools {

/// Holder -> guard, over a pipe: 'R' run (value 1: in the holder's process group), 'L' live until,
/// 'S' signal, 'K' kill. `length` bytes of text follow 'R': variables, each ended by a NUL.
struct guard_order {
  char what;
  char unused[3]; ///< zeros
  std::uint32_t length;
  std::int64_t value;
};

/// Bytes of text that an order may have: more than the kernel lets a program's variables have.
inline constexpr std::size_t max_order_text = std::size_t{1} << 20;

/// Takes bytes as they come, gives whole orders. Bounded: what is no order is never kept.
class order_reader {
public:
  enum class outcome : std::uint8_t { none, order, no_order };

  void add(std::string_view bytes) { held_.append(bytes); }
  /// `no_order` from then on, once it was said.
  [[nodiscard]] outcome next(guard_order& order, std::string& text);

private:
  std::string held_;
};

/// The guard's ends of its pipes, none of which block, and a signalfd for SIGCHLD.
struct guard_ends {
  int in = -1;
  int out = -1;
  int gone = -1;
  int signals = -1;
};

/// Never throws; returns when nothing of the command is alive (G3).
int guard_main(std::vector<std::string> command, guard_ends ends,
               const descendants& below) noexcept;

} // namespace paxtor::tools
