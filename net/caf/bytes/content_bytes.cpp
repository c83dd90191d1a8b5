#include "net/caf/bytes/content_bytes.hpp"

#include <caf/config.hpp>
#if CAF_VERSION_MAJOR >= 1
#include <string_view>

#include <caf/detail/meta_object.hpp>
#endif

#include "net/caf/bytes/counting_serializer.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

namespace {

#if CAF_VERSION_MAJOR < 1

class byte_counter {
public:
  bool count(const content& message, std::size_t index) {
    return write_element(message, index, written_);
  }

  [[nodiscard]] std::size_t bytes() const { return written_.size(); }

private:
  byte_buffer written_;
};

#else

class byte_counter final : public counting_serializer {
public:
  bool count(const content& message, std::size_t index) {
    return caf::detail::global_meta_object(message.type_at(index))
      .save(*this, message.cdata().at(index));
  }

  /// Stops at an actor handle.
  bool begin_object(caf::type_id_t, std::string_view name) override { return name != "actor"; }
};

#endif

/// False: it has left something out.
bool count_content(const content& message, byte_counter& counter) {
  bool is_whole = true;
  for (std::size_t index = 0; index < message.size(); ++index) {
    try {
      is_whole = counter.count(message, index) && is_whole;
    } catch (...) {
      is_whole = false; // The broker reports it, if the message goes to another node.
    }
  }
  return is_whole;
}

} // namespace

std::size_t content_bytes(const caf::mailbox_element& element) {
  byte_counter counter;
  count_content(element.content(), counter);
  return counter.bytes();
}

bool is_known_to_fit(const caf::mailbox_element& element, std::size_t bytes) {
  byte_counter counter;
  return count_content(element.content(), counter) && counter.bytes() <= bytes;
}

} // namespace paxtor::net
