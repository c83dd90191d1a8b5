#pragma once

/// \file
/// Notices node ids and handles while an inspector writes or reads a message. It follows the
/// inspector's typed calls, and never looks into a string or a block of bytes.
///
/// CAF 1.x names the type of each object. CAF 0.17 does not: there a node id is the atom "default",
/// a 32-bit number and 20 single bytes, and a handle is a 64-bit number and a node id.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <type_traits>
#include <utility>

#include <caf/actor_control_block.hpp>
#include <caf/config.hpp>
#include <caf/node_id.hpp>

namespace paxtor::net {

class handle_spotter {
public:
  /// It runs right behind the node id's last byte, before CAF registers or looks up the actor. The
  /// actor id is 0 if the node id is not part of a handle.
  using handler = std::function<void(const caf::node_id&, caf::actor_id)>;

  explicit handle_spotter(handler on_found) : on_found_(std::move(on_found)) {}

  /// Call it after each value.
  template <class T>
  void on_value([[maybe_unused]] const T& value) {
    const auto expected = std::exchange(next_, field::other);
    if constexpr (std::is_same_v<T, std::uint64_t>) {
#if CAF_VERSION_MAJOR < 1
      if (value == static_cast<std::uint64_t>(caf::atom("default")))
        return begin_node(expected);
#else
      if (expected != field::actor_id)
        return;
#endif
      actor_ = value;
      next_ = field::node;
    } else if constexpr (std::is_same_v<T, std::uint32_t>) {
      if (expected == field::process_id) {
        process_ = value;
        next_ = field::host_id;
      }
    } else if constexpr (std::is_same_v<T, std::uint8_t>) {
      if (expected != field::host_id)
        return;
      host_[host_size_++] = value;
      if (host_size_ < host_.size())
        next_ = field::host_id;
      else
        on_found_(caf::make_node_id(process_, host_), actor_);
    }
  }

  /// Call it at the bounds of a sequence, and for raw bytes.
  void on_other() {
    next_ = field::other;
  }

#if CAF_VERSION_MAJOR >= 1
  void on_object(caf::type_id_t type) {
    if (type == caf::type_id_v<caf::strong_actor_ptr>)
      next_ = field::actor_id;
    else if (type == caf::type_id_v<caf::hashed_node_id>)
      begin_node(next_);
  }
#endif

private:
  enum class field { other, actor_id, node, process_id, host_id };

  void begin_node(field expected) {
    if (expected != field::node)
      actor_ = 0;
    host_size_ = 0;
    next_ = field::process_id;
  }

  handler on_found_;
  field next_ = field::other;
  caf::actor_id actor_ = 0;
  std::uint32_t process_ = 0;
  caf::node_id::default_data::host_id_type host_{};
  std::size_t host_size_ = 0;
};

} // namespace paxtor::net
