#include "net/caf/durable/content_hash.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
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

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/digest.hpp"
#include "net/caf/bytes/counting_serializer.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/bytes/message_layout.hpp"
#include "net/caf/bytes/named_types.hpp"
#include "net/caf/bytes/user_content.hpp"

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

/// None: the element has an actor handle, or cannot be serialized.
std::optional<std::string> bytes_of_element(const content& message, std::size_t index) {
  byte_buffer bytes;
  try {
    if (!write_element(message, index, bytes))
      return std::nullopt;
  } catch (...) {
    return std::nullopt;
  }
  return std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// A PAXTOR_MESSAGE is one string of CBOR. The last byte of its length is the first below 128.
result<nlohmann::json> named_fields_in(std::string_view bytes) {
  const auto length_ends =
    std::ranges::find_if(bytes, [](unsigned char byte) { return byte < 128; });
  if (length_ends == bytes.end())
    return problem{"it is no string"};
  return decode_cbor(std::string_view{length_ends + 1, bytes.end()});
}

/// Adds a hash of the path to each field within `value`, whose own path has the hash `path`.
void add_field_paths(const nlohmann::json& value, std::uint64_t path,
                     std::set<std::uint64_t>& paths) {
  if (!value.is_structured())
    return;
  for (auto part = value.begin(); part != value.end(); ++part) {
    const auto inner =
      value.is_object()
        ? *paths.insert(lasting_digest(std::to_string(path) + '.' + part.key())).first
        : path;
    add_field_paths(*part, inner, paths);
  }
}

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
  for (auto index = first; index < message.size(); ++index)
    text += type_label(message, index) + bytes_of_element(message, index).value_or("");
  return std::hash<std::string>{}(text);
}

std::uint64_t lasting_digest(std::string_view bytes) {
  std::uint64_t digest = 0;
  for (const char byte : sha256(bytes).substr(0, sizeof digest))
    digest = digest << 8U | static_cast<unsigned char>(byte);
  return digest;
}

lasting_hash lasting_hash_of(caf::actor_system& sys, const content& message, std::size_t first) {
  auto form = std::to_string(caf_version / 100);
  std::string text;
  for (auto index = first; index < message.size(); ++index) {
    const auto name = portable_text(sys, name_of(sys, message, index));
    const auto bytes = bytes_of_element(message, index);
    text += name + ' ' + bytes.value_or("");
    // Another message within this one may have structs too.
    const bool is_nested =
      message.match_element<caf::message>(index) || message.match_element<caf::error>(index);
    if (!is_nested && (!is_user_type(message, index) || bytes == ""))
      continue;
    const auto fields = named_fields_in(bytes.value_or(""));
    if (!fields || !fields->is_object())
      return {};
    std::set<std::uint64_t> paths;
    add_field_paths(*fields, 0, paths);
    // An empty struct stands for an atom, so its name is content.
    for (const auto path : paths)
      form += ' ' + name + ' ' + std::to_string(path);
  }
  return {static_cast<std::uint32_t>(lasting_digest(form)) << 2U | 2U, lasting_digest(text)};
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
