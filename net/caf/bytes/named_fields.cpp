#include <paxtor/detail/named_fields.hpp>

#include <exception>
#include <stdexcept>
#include <utility>

#include <paxtor/error.hpp>

#include "libpaxtor/base/cbor.hpp"

namespace paxtor::detail {

namespace {

thread_local const enum_watch* innermost_enum_watch = nullptr;

} // namespace

enum_watch::enum_watch() : outer_(std::exchange(innermost_enum_watch, this)) {}

enum_watch::~enum_watch() {
  innermost_enum_watch = outer_;
}

bool enum_watch::exists() {
  return innermost_enum_watch != nullptr;
}

void enum_watch::note_text(const std::string& why) {
  for (const auto* watch = innermost_enum_watch; watch != nullptr; watch = watch->outer_)
    if (watch->why_.empty())
      watch->why_ = why;
}

void enum_watch::note(const char* type, std::int64_t value) {
  if (innermost_enum_watch != nullptr)
    note_text("the value " + std::to_string(value) + " of the enum " + type
              + " would be read as its first value: list it in NLOHMANN_JSON_SERIALIZE_ENUM");
}

void enum_watch::run_check(enum_check check, const void* value) {
  if (innermost_enum_watch == nullptr)
    return;
  // The check also converts members that are not saved, and no watch may hear of those.
  const auto* const watch = std::exchange(innermost_enum_watch, nullptr);
  std::string why;
  try {
    check(value);
  } catch (const std::exception& error) {
    why = error.what();
  } catch (...) {
    why = "the conversion of an enum has thrown";
  }
  innermost_enum_watch = watch;
  note_text(why);
}

void begin_fields(nlohmann::json& object) {
  object = nlohmann::json::object();
}

void write_field(nlohmann::json& object, const char* name, const void* field, json_writer write) {
  try {
    write(object[name], field);
  } catch (...) {
    // `object` may still be in its constructor, and then nlohmann::json 3.11.2 never frees it.
    object = nullptr;
    throw;
  }
}

void read_field(const nlohmann::json& object, const char* name, void* field, json_reader read) {
  if (!object.is_object())
    throw std::runtime_error{std::string{"type must be a struct, but is "} + object.type_name()};
  const auto found = object.find(name);
  if (found == object.end())
    return;
  try {
    read(*found, field);
  } catch (const std::exception& error) {
    throw std::runtime_error{std::string{"field '"} + name + "': " + error.what()};
  }
}

void require_same(const nlohmann::json& sent, const void* value, json_writer write) {
  nlohmann::json again;
  write(again, value);
  // The library takes -1 for equal to the highest unsigned number.
  if (again != sent || (sent.is_number() && (again.get<double>() < 0) != (sent.get<double>() < 0)))
    throw std::runtime_error{"its type cannot hold "
                             + to_plain_json(sent).dump(-1, ' ', true).substr(0, 100)};
}

void refuse_enum(std::int64_t value, const nlohmann::json& written, std::int64_t read) {
  throw std::runtime_error{"the value " + std::to_string(value) + " of an enum is written as "
                           + to_plain_json(written).dump(-1, ' ', true).substr(0, 100)
                           + ", which is read as " + std::to_string(read)
                           + ": give it a name of its own in NLOHMANN_JSON_SERIALIZE_ENUM"};
}

caf::error pack_fields(const void* value, cbor_putter put, json_writer write, std::string& bytes,
                       enum_check check) {
  try {
    if (check != nullptr)
      check(value);
  } catch (const std::exception& error) {
    return make_error(errc::invalid, error.what());
  }
  const enum_watch enums;
  if (auto direct = cbor_writer::write(put, value); direct && enums.why().empty()) {
    bytes = std::move(direct->bytes);
    return {};
  }
  try {
    nlohmann::json object;
    write(object, value);
    if (!enums.why().empty())
      return make_error(errc::invalid, enums.why());
    auto encoded = encode_cbor(std::move(object));
    if (!encoded)
      return make_error(errc::invalid, encoded.why());
    bytes = encoded.take();
    return {};
  } catch (const std::exception& error) {
    return make_error(errc::invalid, std::string{"to_json threw: "} + error.what());
  }
}

caf::error unpack_fields(const std::string& bytes, void* value, cbor_taker take, json_reader read) {
  if (cbor_reader::read(bytes, take, value, cbor_reader::losses::allowed))
    return {};
  const auto object = decode_cbor(bytes);
  if (!object)
    return make_error(errc::invalid, "only the reader declares the type with PAXTOR_MESSAGE: give "
                                     "the struct a new name when you convert it");
  try {
    read(*object, value);
    return {};
  } catch (const std::exception& error) {
    return make_error(errc::invalid,
                      std::string{error.what()} + ": deploy the reader first, or use a new field");
  }
}

std::string show_fields(std::string_view name, const void* value, json_writer write) {
  std::string bytes;
  (void)pack_fields(value, nullptr, write, bytes);
  const auto object = decode_cbor(bytes);
  return std::string{name} + (object ? to_plain_json(*object).dump() : "{?}");
}

} // namespace paxtor::detail
