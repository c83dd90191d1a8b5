#pragma once

/// \file
/// How `paxtor snapshot save` asks its node's agent for one part of a backup. Not public API.

#include <chrono>
#include <utility>

#include <paxtor/cluster.hpp>
#include <paxtor/message_type.hpp>

#include "libpaxtor/registry/reports.hpp"

namespace paxtor::detail {

/// The agent answers with a `registry::backup_part`.
/// ERRORS: timed_out, not_joined, overloaded; invalid if the leader is too old to serve backups.
struct backup_request {
  registry::backup_cursor cursor;
  std::chrono::milliseconds deadline{};

  /// Sends this request from `self`, and returns what CAF's `request` returns.
  template <class Self>
  auto send(const cluster& node, Self&& self) const {
    return node.ask(std::forward<Self>(self), *this);
  }
};

} // namespace paxtor::detail

PAXTOR_MESSAGE_TYPE(paxtor::detail::backup_request)
PAXTOR_MESSAGE_TYPE(paxtor::registry::backup_part)
