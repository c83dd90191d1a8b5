#include "net/caf/bytes/handle_bytes.hpp"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>
#include <caf/binary_serializer.hpp>

#include <paxtor/error.hpp>

#include "net/caf/remoting/modules.hpp"

namespace paxtor::net {

namespace {

// CAF writes a handle as the actor's id, the kind of its node id, a process id and a host id.
constexpr std::size_t actor_id_bytes = 8;
constexpr std::size_t process_id_bytes = 4;
constexpr std::size_t host_id_bytes = 20;
#if CAF_VERSION_MAJOR < 1
constexpr std::size_t node_kind_bytes = 8;
constexpr auto usual_node_kind = static_cast<std::uint64_t>(caf::atom("default"));
#else
constexpr std::size_t node_kind_bytes = 1;
constexpr std::uint64_t usual_node_kind = 1;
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

/// Null unless it is a named handle of this node.
caf::strong_actor_ptr named_handle_at(caf::actor_system& sys, const written_handle& written) {
  // CAF has registered it when it wrote it.
  auto found = written.node == sys.node() ? sys.registry().get(written.id) : nullptr;
  return found && dynamic_cast<named_handle*>(found->get()) != nullptr ? found : nullptr;
}

} // namespace

std::vector<written_handle> handles_in(std::string_view bytes) {
  // Process ids are below 2^24.
  static const auto& pattern =
    *new std::string{big_endian_bytes(usual_node_kind, node_kind_bytes) + '\0'};
  std::vector<written_handle> handles;
  for (std::size_t at = 0; at + whole_handle_bytes <= bytes.size(); ++at) {
    const auto rest = bytes.substr(at + actor_id_bytes);
    const void* found = ::memmem(rest.data(), rest.size(), pattern.data(), pattern.size());
    if (found == nullptr)
      break;
    at += static_cast<std::size_t>(static_cast<const char*>(found) - rest.data());
    const auto handle = bytes.substr(at, whole_handle_bytes);
    if (handle.size() < whole_handle_bytes)
      break;
    // A host id is a hash or random. An array of small numbers is not.
    const auto host_bytes = handle.substr(whole_handle_bytes - host_id_bytes);
    if (std::ranges::count_if(host_bytes, [](unsigned char byte) { return byte < 2; }) > 8)
      continue;
    caf::node_id::default_data::host_id_type host;
    std::ranges::copy(host_bytes, host.begin());
    const auto process = big_endian_number(handle.substr(process_id_offset, process_id_bytes));
    handles.push_back({at, caf::make_node_id(static_cast<std::uint32_t>(process), host),
                       big_endian_number(handle.substr(0, actor_id_bytes))});
  }
  return handles;
}

std::string named_handles_trailer(caf::actor_system& sys, std::string_view message) {
  std::string trailer;
  for (const auto& written : handles_in(message)) {
    if (const auto handle = named_handle_at(sys, written)) {
      const auto definition = static_cast<named_handle*>(handle->get())->definition();
      trailer += big_endian_bytes(written.offset);
      trailer += big_endian_bytes(definition.size());
      trailer += definition;
    }
  }
  // A user's text that looks like a trailer must not be the last one.
  if (!trailer.empty() || message.find(named_handles_mark) != std::string_view::npos)
    trailer.append(big_endian_bytes(trailer.size())).append(named_handles_mark);
  return trailer;
}

void blank_named_handles(caf::actor_system& sys, byte_buffer& message) {
  for (const auto& written : handles_in(text_view(message))) {
    if (!named_handle_at(sys, written))
      continue;
    // An earlier release then refuses a handle of an unknown node. Zeros would be a null handle.
    std::memset(&message[written.offset], 1, actor_id_bytes);
    std::memset(&message[written.offset + process_id_offset], 1, process_id_bytes + host_id_bytes);
  }
}

bool ends_with_named_handles(std::string_view bytes) {
  return bytes.size() >= trailer_number_bytes + named_handles_mark.size()
         && bytes.ends_with(named_handles_mark);
}

caf::error resolve_named_handles(caf::actor_system& sys, std::string& message, std::size_t size) {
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
    byte_buffer written;
    caf::binary_serializer sink{sys, written};
    (void)sink.apply(handle);
    std::ranges::copy(text_view(written).substr(0, whole_handle_bytes), &message[offset]);
  }
  return {};
}

} // namespace paxtor::net
