#include "net/caf/durable/content_hash.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <link.h>

#include <caf/actor_system.hpp>
#include <caf/config.hpp>
#if CAF_VERSION_MAJOR >= 1
#include <caf/binary_deserializer.hpp>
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
#include "net/caf/durable/field_outline.hpp"
#include "net/caf/durable/orderless_hash.hpp"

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

bool rewrite_element(caf::actor_system& sys, const content& message, std::size_t index,
                     std::string_view bytes, byte_buffer& out) {
  const auto& type = caf::detail::global_meta_object(message.type_at(index));
  std::vector<std::max_align_t> room(type.padded_size / sizeof(std::max_align_t) + 1);
  type.default_construct(room.data());
  const std::unique_ptr<void, void (*)(void*)> value{room.data(), type.destroy};
  caf::binary_deserializer source{sys, bytes.data(), bytes.size()};
  caf::binary_serializer sink{out};
  return type.load_binary(source, value.get()) && type.save_binary(sink, value.get());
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

/// A standard unordered container with two items or more changes its order when it is read, because
/// the item that is inserted last does not become its last. So the element has none if this holds.
bool survives_reading(caf::actor_system& sys, const content& message, std::size_t index,
                      std::string_view bytes) {
  byte_buffer again;
  try {
    return rewrite_element(sys, message, index, bytes, again)
           && bytes == std::string_view{reinterpret_cast<const char*>(again.data()), again.size()};
  } catch (...) {
    return false;
  }
}

struct comparable_element {
  /// The same for equal values.
  std::string bytes{};
  /// As `field_outline::paths`. None: another build may have other bytes for an equal value.
  std::optional<std::set<std::uint64_t>> paths = std::set<std::uint64_t>{};
};

/// For a type whose fields have no known names: a container, or a struct with `inspect`.
comparable_element comparable_by_layout(const content& message, std::size_t index,
                                        const std::string& bytes, bool keeps_order) {
  comparable_element made{keeps_order ? bytes : std::string{}, std::nullopt};
  try {
    const auto [hash, layout] = orderless_hash(message, index);
    if (!keeps_order)
      made.bytes = std::to_string(hash);
    // Another build may have an unordered container in the place of an ordered one.
    if (layout && is_user_type(message, index))
      made.paths = std::set{lasting_digest(std::to_string(*layout) + (keeps_order ? "" : " sum"))};
    return made;
  } catch (...) {
    return made;
  }
}

comparable_element comparable(caf::actor_system& sys, const content& message, std::size_t index) {
#if CAF_VERSION_MAJOR < 1
  // Without an actor system, CAF writes nothing of a message within this one.
  const auto text_of = [&sys](const caf::message& inner) {
    return inner.empty() ? std::string{}
                         : std::to_string(hashes_of(sys, inner.content(), 0).content);
  };
  if (message.match_element<caf::message>(index))
    return {text_of(message.get_as<caf::message>(index)), std::nullopt};
  if (message.match_element<caf::error>(index)) {
    const auto& error = message.get_as<caf::error>(index);
    return {error ? text_of(caf::make_message(error.category(), error.code(), error.context()))
                  : std::string{},
            std::nullopt};
  }
#endif
  const auto bytes = bytes_of_element(message, index);
  // Another message within this one may have structs too.
  const bool may_have_structs = is_user_type(message, index)
                                || message.match_element<caf::message>(index)
                                || message.match_element<caf::error>(index);
  if (!may_have_structs || bytes == "")
    return {bytes.value_or("")};
  if (!bytes)
    return {{}, std::nullopt};
  const auto keeps_order = [&] { return survives_reading(sys, message, index, *bytes); };
  const auto* shape = shape_of_element(message, index);
  if (shape == nullptr)
    return comparable_by_layout(message, index, *bytes, keeps_order());
  field_outline outline{*shape};
  if (outline.has_fixed_order())
    return {*bytes, outline.paths()};
  auto decoded = named_fields_in(*bytes);
  if (!decoded)
    return {{}, std::nullopt};
  auto fields = decoded.take();
  outline.sort(fields, keeps_order);
  return {encode_cbor(std::move(fields)).take(), outline.paths()};
}

/// A file without a C++ symbol has no message type. The C library loads such files when it needs
/// them, for a character set or to resolve a name, so one build would not always have the same.
bool has_cpp_symbol(const dl_phdr_info& file) {
  // NOLINTBEGIN(performance-no-int-to-ptr,cppcoreguidelines-pro-type-union-access)
  ElfW(Addr) names = 0;
  std::size_t size = 0;
  for (const auto& segment : std::span{file.dlpi_phdr, file.dlpi_phnum}) {
    if (segment.p_type != PT_DYNAMIC)
      continue;
    for (const auto* entry = reinterpret_cast<const ElfW(Dyn)*>(file.dlpi_addr + segment.p_vaddr);
         entry->d_tag != DT_NULL; ++entry) {
      if (entry->d_tag == DT_STRTAB)
        names = entry->d_un.d_ptr;
      else if (entry->d_tag == DT_STRSZ)
        size = entry->d_un.d_val;
    }
  }
  // Not every loader relocates this address.
  const auto* text =
    reinterpret_cast<const char*>(names < file.dlpi_addr ? names + file.dlpi_addr : names);
  // NOLINTEND(performance-no-int-to-ptr,cppcoreguidelines-pro-type-union-access)
  return std::string_view{text, size}.find(std::string_view{"\0_Z", 3}) != std::string_view::npos;
}

/// Appends the sizes of a loaded file's segments, and its notes, which have the linker's build id.
int describe_loaded_file(dl_phdr_info* file, std::size_t /*size*/, void* description) {
  auto& text = *static_cast<std::string*>(description);
  // The first file is the program, which may be linked statically.
  if (!text.empty() && !has_cpp_symbol(*file))
    return 0;
  for (const auto& segment : std::span{file->dlpi_phdr, file->dlpi_phnum}) {
    text += std::to_string(segment.p_memsz);
    if (segment.p_type == PT_NOTE) // NOLINTNEXTLINE(performance-no-int-to-ptr)
      text.append(reinterpret_cast<const char*>(file->dlpi_addr + segment.p_vaddr),
                  segment.p_memsz);
  }
  return 0;
}

} // namespace

std::uint64_t lasting_digest(std::string_view bytes) {
  std::uint64_t digest = 0;
  for (const char byte : sha256(bytes).substr(0, sizeof digest))
    digest = digest << 8U | static_cast<unsigned char>(byte);
  return digest;
}

message_hashes hashes_of(caf::actor_system& sys, const content& message, std::size_t first) {
  std::string local;
  std::string lasting;
  auto form = std::to_string(caf_version / 100);
  bool has_form = true;
  for (auto index = first; index < message.size(); ++index) {
    const auto [bytes, paths] = comparable(sys, message, index);
    local += type_label(message, index) + bytes;
    has_form = has_form && paths;
    if (!has_form)
      continue;
    const auto name = portable_text(sys, name_of(sys, message, index));
    lasting.append(name).append(1, ' ').append(bytes);
    // An empty struct stands for an atom, so its name is content.
    for (const auto path : *paths)
      form += ' ' + name + ' ' + std::to_string(path);
  }
  const auto hash = std::hash<std::string>{}(local);
  if (!has_form)
    return {hash};
  return {hash, static_cast<std::uint32_t>(lasting_digest(form)) << 2U | 2U,
          lasting_digest(lasting)};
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
