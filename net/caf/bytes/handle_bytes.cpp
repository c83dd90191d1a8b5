#include "net/caf/bytes/handle_bytes.hpp"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/proxy_registry.hpp>

#if CAF_VERSION_MAJOR < 1
#include <caf/scoped_execution_unit.hpp>
#endif

#include <paxtor/error.hpp>

#include "net/caf/bytes/handle_spotter.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/sent_actors.hpp"

namespace paxtor::net {

namespace {

// CAF writes a handle as the actor's id, the kind of its node id, a process id and a host id.
constexpr std::size_t actor_id_bytes = 8;
constexpr std::size_t process_id_bytes = 4;
constexpr std::size_t host_id_bytes = 20;
#if CAF_VERSION_MAJOR < 1
constexpr std::size_t node_kind_bytes = 8;
#else
constexpr std::size_t node_kind_bytes = 1;
#endif
constexpr std::size_t process_id_offset = actor_id_bytes + node_kind_bytes;
constexpr std::size_t whole_handle_bytes = process_id_offset + process_id_bytes + host_id_bytes;

/// The trailer has the offset of each handle, the size of its definition, and the definition. Then
/// come the size of all that, and this mark.
constexpr std::string_view named_handles_mark = "\xffpx-name";
constexpr std::size_t trailer_number_bytes = 4;

std::string big_endian_bytes(std::uint64_t number, std::size_t size = trailer_number_bytes) {
  std::string bytes;
  while (size-- > 0)
    bytes += static_cast<char>(number >> (8 * size));
  return bytes;
}

std::uint64_t big_endian_number(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes)
    number = number << 8U | static_cast<unsigned char>(byte);
  return number;
}

/// CAF asks it for each handle of another node, right after it has read the node id.
class handle_noter final : public caf::proxy_registry::backend {
public:
  explicit handle_noter(written_handles& found) : found_(&found) {}

  caf::strong_actor_ptr make_proxy(caf::node_id node, caf::actor_id id) override {
    if (!found_->empty() && found_->back().node == node)
      found_->back().id = id;
    return nullptr;
  }

  void set_last_hop(caf::node_id* /*hop*/) override {}

private:
  written_handles* found_;
};

} // namespace

caf::strong_actor_ptr named_handle_at(caf::actor_system& sys, const written_handle& written) {
  // CAF has registered it when it wrote it.
  auto found = written.node == sys.node() ? sys.registry().get(written.id) : nullptr;
  return found && dynamic_cast<named_handle*>(found->get()) != nullptr ? found : nullptr;
}

written_handles read_handles(caf::actor_system& sys, std::string_view bytes, payload_part part) {
  written_handles found;
  handle_noter noter{found};
  caf::proxy_registry no_proxies{sys, noter};
#if CAF_VERSION_MAJOR < 1
  caf::scoped_execution_unit context{&sys};
  context.proxy_registry_ptr(&no_proxies);
  caf::binary_deserializer source{&context, bytes.data(), bytes.size()};
#else
  caf::binary_deserializer source{sys, bytes.data(), bytes.size()};
  auto* const proxies = caf::proxy_registry::current();
  caf::proxy_registry::current(&no_proxies);
#endif
  handle_spotter spotter{[&](const caf::node_id& node, caf::actor_id id) {
    found.push_back({bytes.size() - source.remaining(), node, node == sys.node() ? id : 0});
  }};
  try {
    skip_part(source, part, spotter);
  } catch (...) {
    // The node that delivers the message reports it.
  }
#if CAF_VERSION_MAJOR >= 1
  caf::proxy_registry::current(proxies);
#endif
  return found;
}

std::string named_handles_trailer(caf::actor_system& sys, std::string_view message,
                                  const written_handles& handles, bool is_needed) {
  std::string trailer;
  for (const auto& written : handles) {
    if (const auto handle = named_handle_at(sys, written)) {
      const auto definition = static_cast<named_handle*>(handle->get())->definition();
      trailer += big_endian_bytes(written.end - whole_handle_bytes);
      trailer += big_endian_bytes(definition.size());
      trailer += definition;
    }
  }
  // A user's text that looks like a trailer must not be the last one. Arguments are compared with
  // stored ones byte by byte, so the mark counts wherever it is.
  if (is_needed || !trailer.empty()
      || ::memmem(message.data(), message.size(), named_handles_mark.data(),
                  named_handles_mark.size())
           != nullptr)
    trailer.append(big_endian_bytes(trailer.size())).append(named_handles_mark);
  return trailer;
}

void blank_named_handles(caf::actor_system& sys, byte_buffer& message,
                         const written_handles& handles) {
  for (const auto& written : handles) {
    if (written.node != sys.node())
      continue;
    if (!named_handle_at(sys, written)) {
      sent_actors::keep(sys, written.id);
      continue;
    }
    const auto offset = written.end - whole_handle_bytes;
    // Stored arguments have these bytes. Zeros would be a null handle.
    std::memset(&message[offset], 1, actor_id_bytes);
    std::memset(&message[offset + process_id_offset], 1, process_id_bytes + host_id_bytes);
  }
}

bool ends_with_named_handles(std::string_view bytes) {
  return bytes.size() >= trailer_number_bytes + named_handles_mark.size()
         && bytes.ends_with(named_handles_mark);
}

caf::error resolve_named_handles(caf::actor_system& sys, std::string& message, std::size_t size,
                                 std::vector<caf::strong_actor_ptr>& handles) {
  const auto damaged = [] { return make_error(errc::invalid, "a named handle in it is damaged"); };
  const auto end = size - named_handles_mark.size() - trailer_number_bytes;
  const auto length = big_endian_number(message.substr(end, trailer_number_bytes));
  if (length > end)
    return damaged();
  auto* const module = links_module::of(sys);
  auto entries = std::string_view{message}.substr(end - length, length);
  const auto take = [&entries](std::size_t bytes) {
    const auto head = entries.substr(0, bytes);
    entries.remove_prefix(head.size());
    return head;
  };
  while (!entries.empty()) {
    const auto offset = big_endian_number(take(trailer_number_bytes));
    const auto definition = take(big_endian_number(take(trailer_number_bytes)));
    if (offset + whole_handle_bytes > end - length)
      return damaged();
    auto handle = module != nullptr ? module->named(definition) : nullptr;
    if (!handle)
      return make_error(errc::invalid,
                        "this node cannot use a named handle in it: send the singleton's key");
    handles.push_back(handle);
    sent_actors::claim(sys, handle->id());
    byte_buffer written;
    caf::binary_serializer sink{sys, written};
    (void)sink.apply(handle);
    std::ranges::copy(text_view(written).substr(0, whole_handle_bytes), &message[offset]);
  }
  return {};
}

} // namespace paxtor::net
