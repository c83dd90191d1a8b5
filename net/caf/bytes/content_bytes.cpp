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
  void count(const content& message, std::size_t index) { write_element(message, index, written_); }

  [[nodiscard]] std::size_t bytes() const { return written_.size(); }

private:
  byte_buffer written_;
};

#else

class byte_counter final : public counting_serializer {
public:
  void count(const content& message, std::size_t index) {
    (void)caf::detail::global_meta_object(message.type_at(index))
      .save(*this, message.cdata().at(index));
  }

  /// Stops at an actor handle.
  bool begin_object(caf::type_id_t, std::string_view name) override { return name != "actor"; }
};

#endif

} // namespace

std::size_t content_bytes(const caf::mailbox_element& element) {
  byte_counter counter;
  for (std::size_t index = 0; index < element.content().size(); ++index) {
    try {
      counter.count(element.content(), index);
    } catch (...) {
      continue; // The broker reports it, if the message goes to another node.
    }
  }
  return counter.bytes();
}

} // namespace paxtor::net
