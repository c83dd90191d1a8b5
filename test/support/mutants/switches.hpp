#pragma once

/// \file
/// The switches that mutants.py puts into a copy of the sources. MUTANT in the environment is the
/// number of the one that is on. MUTANTS_REACHED names a file with one byte for each mutant, which
/// is set when that mutant would have made a difference.

#include <cstdlib>
#include <type_traits>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

// An unsigned value is compared with a literal, which has become an int parameter here.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wsign-compare"

namespace paxtor::mutants {

inline constexpr std::size_t max_mutants = 1 << 16;

inline int chosen_mutant() {
  const char* text = std::getenv("MUTANT");
  return text == nullptr ? -1 : static_cast<int>(std::strtol(text, nullptr, 10));
}

/// Returns null if nothing is recorded.
inline char* map_notes() {
  const char* path = std::getenv("MUTANTS_REACHED");
  const int fd = path == nullptr ? -1 : ::open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0)
    return nullptr;
  void* const notes = ::mmap(nullptr, max_mutants, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  ::close(fd);
  return notes == MAP_FAILED ? nullptr : static_cast<char*>(notes);
}

// Before main, because a test may change its user or use up its descriptors.
inline const int chosen = chosen_mutant();
inline char* const reached = map_notes();

/// Returns `condition`, or false if this mutant is on.
constexpr bool holds(int number, bool condition) {
  if (std::is_constant_evaluated() || !condition)
    return condition;
  if (reached != nullptr)
    reached[number] = 1;
  return number != chosen;
}

/// `a <= b` becomes `a < boundary{number} <= b`, so that nobody has to parse the operands.
struct boundary {
  int number;
};

/// Its operators take an rvalue, so that they win against those of std::optional.
template <class Left>
struct left_operand {
  const Left& left;
  int number;

  /// Returns whether both sides are equal and this mutant is on.
  template <class Right>
  [[nodiscard]] constexpr bool flips(const Right& right) const {
    return !(left < right) && !(right < left) && !holds(number, true);
  }
  template <class Right>
  constexpr bool operator<(const Right& right) && {
    return (left < right) != flips(right);
  }
  template <class Right>
  constexpr bool operator<=(const Right& right) && {
    return (left <= right) != flips(right);
  }
  template <class Right>
  constexpr bool operator>(const Right& right) && {
    return (left > right) != flips(right);
  }
  template <class Right>
  constexpr bool operator>=(const Right& right) && {
    return (left >= right) != flips(right);
  }
};

template <class Left>
constexpr left_operand<Left> operator<(const Left& left, boundary site) {
  return {left, site.number};
}

} // namespace paxtor::mutants

#pragma GCC diagnostic pop
