#include "net/caf/content_hash.hpp"

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include <link.h>

#include <caf/actor_system.hpp>
#include <caf/config.hpp>
#if CAF_VERSION_MAJOR >= 1
#include <caf/binary_serializer.hpp>
#include <caf/detail/meta_object.hpp>
#endif

#include "net/caf/counting_serializer.hpp"
#include "net/caf/message_bytes.hpp"
#include "net/caf/named_types.hpp"

namespace paxtor::net {

namespace {

#if CAF_VERSION_MAJOR < 1

std::string type_label(const content& message, std::size_t index) {
  const auto [number, info] = message.type(index);
  return info != nullptr ? info->name() : std::to_string(number);
}

#else

std::string type_label(const content& message, std::size_t index) {
  return std::to_string(message.type_at(index));
}

/// Fails at an actor handle.
class handle_finder final : public counting_serializer {
public:
  bool begin_object(caf::type_id_t, std::string_view name) override { return name != "actor"; }
};

bool write_element(const content& message, std::size_t index, byte_buffer& out) {
  const auto& type = caf::detail::global_meta_object(message.type_at(index));
  handle_finder finder;
  caf::binary_serializer sink{out};
  return type.save(finder, message.cdata().at(index))
         && type.save_binary(sink, message.cdata().at(index));
}

#endif

/// Appends the sizes of a loaded file's segments, and its notes, which have the linker's build id.
int describe_loaded_file(dl_phdr_info* file, std::size_t /*size*/, void* description) {
  if (std::string_view{file->dlpi_name}.starts_with("linux-")) // It belongs to the kernel.
    return 0;
  auto& text = *static_cast<std::string*>(description);
  for (const auto& segment : std::span{file->dlpi_phdr, file->dlpi_phnum}) {
    text += std::to_string(segment.p_memsz);
    if (segment.p_type == PT_NOTE) // NOLINTNEXTLINE(performance-no-int-to-ptr)
      text.append(reinterpret_cast<const char*>(file->dlpi_addr + segment.p_vaddr),
                  segment.p_memsz);
  }
  return 0;
}

} // namespace

std::uint64_t content_hash(const content& message, std::size_t first) {
  std::string text;
  for (auto index = first; index < message.size(); ++index) {
    text += type_label(message, index);
    byte_buffer bytes;
    try {
      if (write_element(message, index, bytes))
        text.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    } catch (...) {
      continue;
    }
  }
  return std::hash<std::string>{}(text);
}

std::uint32_t build_hash(const caf::actor_system& sys) {
  static const auto hash = [] {
    std::string description;
    dl_iterate_phdr(describe_loaded_file, &description);
    return std::hash<std::string>{}(description);
  }();
  const auto release = std::hash<std::string_view>{}(release_prefix(sys.config()));
  return static_cast<std::uint32_t>(hash ^ release) | 1U;
}

} // namespace paxtor::net
