#pragma once

/// \file
/// The options of `cluster::follow`.

#include <optional>
#include <string>

#include <paxtor/key.hpp>

namespace paxtor {

/// Which durable singletons a feed has: those that fit all that is given.
struct follow_options {
  std::string type{};
  /// As list_options::prefix.
  std::string prefix{};
  std::optional<paxtor::key> key{};
  /// The `cursor` of the last `change_list` that the reader has applied, with the same filter.
  /// Empty: the feed begins with a copy of all that fits.
  std::string after{};
};

} // namespace paxtor
