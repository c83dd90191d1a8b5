#include "net/caf/durable/arguments_json.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"

namespace paxtor::net {

namespace {

enum class argument_kind : std::uint8_t { boolean, real, integer, natural, text, atom, other };

struct argument_form {
  argument_kind kind = argument_kind::other;
  /// Of a value with a fixed length.
  std::size_t bytes = 0;
};

struct builtin_argument {
  std::string_view name_in_caf0;
  argument_form form;
};

/// In the order of their type ids in CAF 1.x.
constexpr std::array<builtin_argument, 13> builtin_arguments{{
  {"bool", {argument_kind::boolean, 1}},
  {"double", {argument_kind::real, 8}},
  {"float", {argument_kind::real, 4}},
  {"@i16", {argument_kind::integer, 2}},
  {"@i32", {argument_kind::integer, 4}},
  {"@i64", {argument_kind::integer, 8}},
  {"@i8", {argument_kind::integer, 1}},
  {"@ldouble", {argument_kind::text, 0}},
  {"@u16", {argument_kind::natural, 2}},
  {"@u32", {argument_kind::natural, 4}},
  {"@u64", {argument_kind::natural, 8}},
  {"@u8", {argument_kind::natural, 1}},
  {"@str", {argument_kind::text, 0}},
}};

/// Reads CAF's binary form. After the first call that lacks bytes, `ok` is false for good.
class argument_reader {
public:
  explicit argument_reader(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] bool ok() const { return ok_; }
  void fail() { ok_ = false; }

  std::string_view take(std::uint64_t count) {
    ok_ = ok_ && count <= rest_.size();
    const auto taken = rest_.substr(0, ok_ ? count : 0);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  /// The highest byte comes first.
  std::uint64_t take_number(std::size_t bytes) {
    std::uint64_t number = 0;
    for (const char byte : take(bytes))
      number = number << 8U | static_cast<unsigned char>(byte);
    return number;
  }

  /// Seven bits in each byte, the lowest first.
  std::uint64_t take_size() {
    std::uint64_t size = 0;
    for (unsigned shift = 0; shift < 35; shift += 7) {
      const auto byte = take_number(1);
      size |= (byte & 0x7fU) << shift;
      if (byte < 0x80)
        return size;
    }
    fail();
    return 0;
  }

  std::string_view take_text() { return take(take_size()); }

private:
  std::string_view rest_;
  bool ok_ = true;
};

/// Takes the text up to the next separator off `list`.
std::string_view take_listed(std::string_view& list, std::string_view separator) {
  const auto item = list.substr(0, list.find(separator));
  list.remove_prefix(std::min(list.size(), item.size() + separator.size()));
  return item;
}

/// CAF 0.17 begins with two zero bytes, and the names of the types: "@<>+@atom+@i32".
std::vector<argument_form> take_forms_of_caf0(argument_reader& in) {
  in.take(2);
  auto names = in.take_text();
  // The prefix of a message with such a number (message_bytes.hpp).
  if (names.starts_with("@<>+infinity, ")) {
    in.take(2);
    names = in.take_text();
  }
  if (take_listed(names, "+") != "@<>")
    in.fail();
  std::vector<argument_form> forms;
  while (!names.empty()) {
    const auto name = take_listed(names, "+");
    const auto* known = std::ranges::find(builtin_arguments, name, &builtin_argument::name_in_caf0);
    forms.push_back(known != builtin_arguments.end() ? known->form
                    : name == "@atom"                ? argument_form{argument_kind::atom, 8}
                                                     : argument_form{});
  }
  return forms;
}

/// CAF 1.x begins with the type ids. An atom is an empty struct, which only its name tells.
std::vector<argument_form> take_forms_of_caf1(argument_reader& in, std::string_view types) {
  std::vector<argument_form> forms;
  for (auto left = in.take_size(); left > 0 && in.ok(); --left) {
    const auto id = in.take_number(2);
    const bool is_atom = take_listed(types, ", ").ends_with("_atom");
    forms.push_back(id < builtin_arguments.size() ? builtin_arguments.at(id).form
                    : is_atom                     ? argument_form{argument_kind::atom, 0}
                                                  : argument_form{});
  }
  return forms;
}

nlohmann::json take_argument(argument_reader& in, argument_form form, std::string_view type) {
  const auto bits = in.take_number(form.bytes);
  const auto unused_bits = 64 - 8 * form.bytes;
  switch (form.kind) {
    case argument_kind::boolean:
      return bits != 0;
    case argument_kind::real:
      return form.bytes == sizeof(double)
               ? std::bit_cast<double>(bits)
               : static_cast<double>(std::bit_cast<float>(static_cast<std::uint32_t>(bits)));
    case argument_kind::integer:
      return static_cast<std::int64_t>(bits << unused_bits) >> unused_bits;
    case argument_kind::natural:
      return bits;
    case argument_kind::text:
      return std::string{in.take_text()};
    case argument_kind::atom:
      return std::string{type};
    case argument_kind::other:
      break;
  }
  // A PAXTOR_MESSAGE is one string, which holds its fields as CBOR.
  auto fields = decode_cbor(in.take_text());
  if (fields && fields->is_object())
    return fields.take();
  in.fail();
  return nullptr;
}

} // namespace

nlohmann::json arguments_as_json(std::string_view bytes, std::string_view types) {
  auto arguments = nlohmann::json::array();
  if (bytes.empty())
    return arguments;
  argument_reader in{bytes};
  const bool is_caf0 = bytes.starts_with(std::string_view{"\0\0", 2});
  const auto forms = is_caf0 ? take_forms_of_caf0(in) : take_forms_of_caf1(in, types);
  if (!in.ok())
    return nullptr;
  for (const auto form : forms) {
    auto value = take_argument(in, form, take_listed(types, ", "));
    // CAF 1.x writes an infinity with the other sign.
    if (!is_caf0 && value.is_number_float() && std::isinf(value.get<double>()))
      value = -value.get<double>();
    arguments.push_back(in.ok() ? to_plain_json(value) : nlohmann::json{});
  }
  return arguments;
}

} // namespace paxtor::net
