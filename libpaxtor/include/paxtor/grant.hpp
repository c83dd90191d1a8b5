#pragma once

/// \file
/// What the owner of a lock gets, and where a singleton lives.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_addr.hpp>

#include <paxtor/message_type.hpp>

#ifndef PAXTOR_NO_JSON_INCLUDE
#include <paxtor/document.hpp>
#endif

namespace paxtor {

namespace detail {

/// The node's lease, as the session agent publishes it: read by any thread without a lock.
class lease_view;

} // namespace detail

/// Proof that the actor that asked owns the keys until it exits. There is no unlock: the owner's
/// end is the release.
class grant {
public:
  grant() = default;
  grant(std::uint64_t token, std::vector<std::string> keys,
        std::shared_ptr<const detail::lease_view> lease, std::uint64_t session, bool strict,
        caf::actor_addr owner = {}, std::vector<std::uint32_t> slots = {});

  /// The fencing token: larger than that of every earlier owner of these keys. Store it with what
  /// you write, and refuse writes with a smaller one: the only defence against a process that was
  /// frozen and thawed. With shared holders, tokens grow only for each `slot`.
  [[nodiscard]] std::uint64_t token() const { return token_; }

  /// The keys, canonical JSON.
  [[nodiscard]] const std::vector<std::string>& keys() const { return keys_; }

  /// A number below `lock_options::holders` that no other holder of `keys()[position]` has now.
  /// It is 0 for an exclusive lock.
  [[nodiscard]] std::uint32_t slot(std::size_t position = 0) const {
    return position < slots_.size() ? slots_[position] : 0;
  }

  /// False once the owner has ended, or the node's session has been fenced: then the owner is being
  /// stopped. Reads local memory and clock: call it as often as you like, from any thread. Silence
  /// of the cluster takes nothing from a strict owner. It is false in a child of `fork`.
  /// In an orderly stop, it turns false for a function of `with_lock` halfway through the grace
  /// period. That function keeps its lock, and may still save, until it returns or the period ends.
  [[nodiscard]] bool valid() const;

  /// True once the node has begun an orderly stop. Work without an end of its own should return
  /// then, because the stop waits for a function of `with_lock`.
  [[nodiscard]] bool stopping() const;

  /// How long valid() stays true if the cluster is not heard from again: until then work may go on
  /// unasked. Zero once it is false; nanoseconds::max() for a strict owner.
  [[nodiscard]] std::chrono::nanoseconds time_left() const;

  /// The actor that owns the keys.
  [[nodiscard]] const caf::actor_addr& owner() const { return owner_; }

private:
  std::uint64_t token_ = 0;
  std::vector<std::string> keys_;
  std::shared_ptr<const detail::lease_view> lease_;
  std::uint64_t session_ = 0;
  bool strict_ = false;
  caf::actor_addr owner_;
  std::vector<std::uint32_t> slots_;
};

/// Where a singleton lives.
struct whereabouts {
  std::string node; ///< the node's name
  std::uint64_t node_id = 0;
  std::string endpoint; ///< host:port, or empty
  std::string type;     ///< the actor type
  std::uint64_t token = 0;
};

/// The same, with the instance that runs there.
struct instance_whereabouts : whereabouts {
  /// Monitor it: it ends with this instance, or with the connection to its host. Unlike a named
  /// handle, it does not follow a move or a restart.
  caf::actor instance;
};

/// The value of an entry, defined in <paxtor/document.hpp>.
struct document;

} // namespace paxtor

// Answers travel between actors of one process only, never over the wire.
PAXTOR_MESSAGE_TYPE(paxtor::grant)
PAXTOR_MESSAGE_TYPE(paxtor::whereabouts)
PAXTOR_MESSAGE_TYPE(paxtor::instance_whereabouts)
