#pragma once

/// \file
/// The last line of an export has two digests of each state. The first tells an import whether the
/// state was edited in the file, and the second whether it has changed in the cluster.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <paxtor/reports.hpp>

namespace paxtor::tools {

/// A larger export has no digests, because its last line would be too long for an import.
inline constexpr std::size_t max_digested_states = 500'000;

/// Collects the digests of the states that an export writes.
class digest_writer {
public:
  /// REQUIRES: `state` has all its parts.
  void add(const stored_state& state);
  /// In hex. None: there were more than `max_digested_states`.
  [[nodiscard]] std::optional<std::string> text() const;

private:
  std::size_t states_ = 0;
  std::string bytes_;
};

/// Compares the states of a file with its digests. A file may hold several exports.
class digest_checker {
public:
  /// Takes the file's states in their order, with all their rows.
  void add(const stored_state& state);
  /// An export begins or ends. `digests` are those of its last line, as bytes, if it has any.
  /// THROWS: a `failure` if they have the wrong length.
  void on_boundary(const std::optional<std::string>& digests);

  /// Equal for files with the same states in the same order. 32 hexadecimal digits.
  [[nodiscard]] std::string file_id() const;
  /// True if the digests prove that no state was edited. `number` counts the states from 1.
  [[nodiscard]] bool is_as_exported(std::uint64_t number) const {
    return !is_edited_ && has_digests(number);
  }
  /// True if some state of the file was edited, and `in_cluster` is not what was exported under its
  /// key. `number` counts the file's states from 1. False for a state without digests.
  [[nodiscard]] bool would_lose_change(std::uint64_t number, const stored_state& in_cluster) const;

private:
  [[nodiscard]] bool has_digests(std::uint64_t number) const;

  std::uint64_t states_ = 0;
  std::string file_digest_;
  /// The number of the last state before the boundary, and the first digests of those behind it.
  std::uint64_t boundary_ = 0;
  std::vector<std::uint64_t> unchecked_;
  bool is_edited_ = false;
  /// The first and the last number of the states of each export that has digests.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> covered_;
  /// The second digests of all exports, sorted.
  std::vector<std::uint64_t> exported_;
};

} // namespace paxtor::tools
