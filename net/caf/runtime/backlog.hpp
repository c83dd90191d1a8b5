#pragma once

/// \file
/// Counts the messages that wait for one instance or one link.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <caf/mailbox_element.hpp>

#include "libpaxtor/session/singleton/backlog_bound.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/telemetry/memory_gauge.hpp"

namespace paxtor::net {

/// What a waiting message takes beside its content.
inline constexpr std::size_t waiting_message_bytes = 256;

[[nodiscard]] inline bool wants_answer(const caf::mailbox_element& message) {
  return message.mid.is_request() && message.sender;
}

/// True for the messages of CAF itself, which a full queue takes too.
[[nodiscard]] bool steers_actor(const caf::mailbox_element& message);

/// True if its sender would not hear of its loss. A request gets an error.
[[nodiscard]] bool is_lost_silently(const caf::mailbox_element& message);

/// Does nothing unless `message` wants an answer. It keeps its sender.
void answer_overloaded(caf::mailbox_element& message, const std::string& why, executor* context);

/// The same for all instances and links of a node.
struct mailbox_settings {
  session::backlog_bound bound;
  /// One-way messages to this key were dropped. Any thread calls it.
  std::function<void(const std::string& key, std::uint64_t count, const std::string& why)>
    on_dropped;
  /// The actors that `parent` has adopted. Any thread calls it.
  std::vector<caf::strong_actor_ptr> (*children_of)(const caf::abstract_actor& parent) = nullptr;
};

/// Any thread may use it. Its byte count is also its reference count, so that a message costs two
/// atomic operations and not four: make it with `new`, and keep a `share` of one byte.
class backlog {
public:
  /// Its bytes count while it lives.
  class share {
  public:
    share() = default;
    explicit share(backlog* queue, std::uint64_t bytes = 1) : queue_(queue), bytes_(bytes) {
      if (queue_ != nullptr)
        queue_->add(bytes_);
    }
    share(const share& other) : share(other.queue_, other.bytes_) {}
    share(share&& other) noexcept
        : queue_(std::exchange(other.queue_, nullptr)), bytes_(other.bytes_) {}
    share& operator=(share other) noexcept {
      std::swap(queue_, other.queue_);
      std::swap(bytes_, other.bytes_);
      return *this;
    }
    ~share() {
      if (queue_ != nullptr)
        queue_->remove(bytes_);
    }

    [[nodiscard]] backlog* get() const { return queue_; }
    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  private:
    backlog* queue_ = nullptr;
    std::uint64_t bytes_ = 0;
  };

  /// For messages to another node that come from no named handle.
  backlog() = default;
  /// `key` is empty for a link. `is_second`: its messages have waited in a handle before.
  backlog(std::string key, std::shared_ptr<const mailbox_settings> settings, bool is_second = false)
      : key_(std::move(key)), settings_(std::move(settings)), is_second_(is_second) {}
  backlog(const backlog&) = delete;
  backlog& operator=(const backlog&) = delete;
  virtual ~backlog() = default;

  void add(std::uint64_t bytes);
  void remove(std::uint64_t bytes);

  /// 0 if no message waits.
  [[nodiscard]] std::uint64_t bytes() const {
    const auto counted = bytes_.load(std::memory_order_relaxed);
    return counted < waiting_message_bytes ? 0 : counted;
  }
  [[nodiscard]] session::backlog_allowance allowance() const {
    return is_second_ ? memory_gauge::allowance().for_admitted() : memory_gauge::allowance();
  }
  [[nodiscard]] bool has_room() const { return allowance().has_room(bytes()); }
  /// The calls below need it.
  [[nodiscard]] bool is_for_singletons() const { return settings_ != nullptr; }
  /// Answers a request with `overloaded`, or reports a one-way message as dropped.
  void turn_away(caf::mailbox_element& message, const std::string& why, executor* context) const;

  [[nodiscard]] const std::string& key() const { return key_; }
  [[nodiscard]] const mailbox_settings& settings() const { return *settings_; }

private:
  std::string key_;
  std::shared_ptr<const mailbox_settings> settings_;
  bool is_second_ = false;
  std::atomic<std::uint64_t> bytes_ = 0;
};

} // namespace paxtor::net
