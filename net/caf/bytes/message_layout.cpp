#include "net/caf/bytes/message_layout.hpp"

#include <cmath>
#include <cstddef>
#include <vector>

#include <caf/deserializer.hpp>
#include <caf/detail/ieee_754.hpp>
#include <caf/error.hpp>

#include <paxtor/detail/named_fields.hpp>
#include <paxtor/once.hpp>

#include "net/caf/bytes/counting_serializer.hpp"
#include "net/caf/bytes/handle_spotter.hpp"

namespace paxtor::net {

namespace {

/// Follows the hash, which has its lowest byte first.
constexpr std::string_view layout_mark = "\xffpx-form";
constexpr std::size_t layout_bytes = 4;

} // namespace

bool is_user_type(const content& message, std::size_t index) {
#if CAF_VERSION_MAJOR < 1
  return message.type(index).first == 0 && !message.match_element<once>(index);
#else
  return message.type_at(index) >= caf::first_custom_type_id && !message.match_element<once>(index);
#endif
}

bool has_user_type(const caf::message& message) {
  for (std::size_t i = 0; i < message.size(); ++i) {
    if (is_user_type(message, i)
        || (message.match_element<caf::message>(i)
            && has_user_type(message.get_as<caf::message>(i))))
      return true;
    if (message.match_element<caf::error>(i))
      if (const auto& error = message.get_as<caf::error>(i);
          error && has_user_type(error.context()))
        return true;
  }
  return false;
}

void append_layout(std::string& trailer, std::uint32_t layout) {
  for (std::size_t i = 0; i < layout_bytes; ++i)
    trailer += static_cast<char>(layout >> (8 * i));
  trailer += layout_mark;
}

std::optional<std::uint32_t> take_layout(std::string_view& bytes) {
  if (bytes.size() < layout_bytes + layout_mark.size() || !bytes.ends_with(layout_mark))
    return std::nullopt;
  const auto start = bytes.size() - layout_mark.size() - layout_bytes;
  std::uint32_t layout = 0;
  for (std::size_t i = 0; i < layout_bytes; ++i)
    layout |= std::uint32_t{static_cast<unsigned char>(bytes[start + i])} << (8 * i);
  bytes = bytes.substr(0, start);
  return layout;
}

#if CAF_VERSION_MAJOR >= 1

namespace {

/// What `layout_writer` and `layout_reader` share. The functions return true, as CAF expects.
class layout_notes {
public:
  /// A type id is a position in a list, and may mean another type in the next release.
  [[nodiscard]] std::uint32_t finish(const caf::message& message) {
    for (std::size_t i = 0; i < message.size(); ++i) {
      if (!is_user_type(message, i))
        continue;
      auto name = caf::query_type_name(message.type_at(i));
      // The id of such a type stands for its namespace, which differs between a test's releases.
      if (message.type_at(i) >= detail::first_named_number)
        name.remove_prefix(name.rfind(':') + 1);
      layout_.add_name(name);
    }
    return layout_.value();
  }

protected:
  bool note(const auto& item) {
    layout_.add_value(item);
    return true;
  }

  bool note_mark(layout_hash::mark mark) {
    layout_.add(mark);
    return true;
  }

  /// `form` tells plain, optional and variant fields apart.
  bool note_field(std::string_view name, std::uint32_t form) {
    layout_.add_name(name);
    layout_.add(form);
    return true;
  }

  bool note_raw(std::size_t size) {
    layout_.add(static_cast<std::uint32_t>(size));
    return note_mark(layout_hash::raw);
  }

private:
  layout_hash layout_;
};

class layout_writer final : public counting_serializer,
                            public layout_notes,
                            public detail::ignores_strings {
public:
  layout_writer(caf::actor_system& sys, handle_spotter* spotter)
      : counting_serializer(sys), spotter_(spotter) {}

  [[nodiscard]] const char* fault() const { return fault_; }

  bool begin_object(caf::type_id_t type, std::string_view /*name*/) override {
    if (spotter_ != nullptr)
      spotter_->on_object(type);
    return true;
  }
  bool begin_field(std::string_view name) override { return note_field(name, 0); }
  bool begin_field(std::string_view name, bool) override { return note_field(name, 1); }
  bool begin_field(std::string_view name, type_ids, std::size_t) override {
    return note_field(name, 2);
  }
  bool begin_field(std::string_view name, bool, type_ids, std::size_t) override {
    return note_field(name, 3);
  }
  bool begin_sequence(std::size_t) override { return note_mark(layout_hash::sequence_begins); }
  bool end_sequence() override { return note_mark(layout_hash::sequence_ends); }
  bool value(std::byte item) override { return note(item); }
  bool value(bool item) override { return note(item); }
  bool value(std::int8_t item) override { return note(item); }
  bool value(std::uint8_t item) override { return spot(item); }
  bool value(std::int16_t item) override { return note(item); }
  bool value(std::uint16_t item) override { return note(item); }
  bool value(std::int32_t item) override { return note(item); }
  bool value(std::uint32_t item) override { return spot(item); }
  bool value(std::int64_t item) override { return note(item); }
  bool value(std::uint64_t item) override { return spot(item); }
  bool value(float item) override { return check(item); }
  bool value(double item) override { return check(item); }
  bool value(long double item) override { return check(item); }
  bool value(std::string_view item) override { return note(item); }
  bool value(const std::u16string& item) override { return note(item); }
  bool value(const std::u32string& item) override { return note(item); }
  bool value(caf::span<const std::byte> raw) override { return note_raw(raw.size()); }
  bool list(const std::vector<bool>& bits) override { return note_raw(bits.size()); }

private:
  bool spot(auto number) {
    if (spotter_ != nullptr)
      spotter_->on_value(number);
    return note(number);
  }

  bool check(auto number) {
    if (std::fpclassify(number) == FP_SUBNORMAL
        && caf::detail::unpack754(caf::detail::pack754(number)) != number)
      fault_ = "CAF 1.x cannot send a subnormal floating-point number: round it to zero";
    return note(number);
  }

  bool check(long double number) {
    if (!std::isfinite(number))
      fault_ = "CAF 1.x cannot send a long double that is infinite or NaN: send it as a double";
    return note(number);
  }

  handle_spotter* spotter_;
  const char* fault_ = nullptr;
};

class layout_reader final : public caf::deserializer, public layout_notes {
public:
  using type_ids = caf::span<const caf::type_id_t>;

  explicit layout_reader(caf::binary_deserializer& source, handle_spotter* spotter = nullptr)
      : caf::deserializer(*source.context()), caf_(source), spotter_(spotter) {}

  bool fetch_next_object_type(caf::type_id_t&) override { return false; }
  bool begin_object(caf::type_id_t type, std::string_view) override {
    if (spotter_ != nullptr)
      spotter_->on_object(type);
    return true;
  }
  bool end_object() override { return true; }
  bool begin_field(std::string_view name) override { return note_field(name, 0); }
  bool begin_field(std::string_view name, bool& is_present) override {
    return note_field(name, 1) && caf_.begin_field(name, is_present);
  }
  bool begin_field(std::string_view name, type_ids types, std::size_t& index) override {
    return note_field(name, 2) && caf_.begin_field(name, types, index);
  }
  bool begin_field(std::string_view name, bool& is_present, type_ids types,
                   std::size_t& index) override {
    return note_field(name, 3) && caf_.begin_field(name, is_present, types, index);
  }
  bool end_field() override { return true; }
  bool begin_tuple(std::size_t) override { return true; }
  bool end_tuple() override { return true; }
  bool begin_sequence(std::size_t& size) override {
    return note_mark(layout_hash::sequence_begins) && caf_.begin_sequence(size);
  }
  bool end_sequence() override { return note_mark(layout_hash::sequence_ends); }
  bool value(std::byte& item) override { return read(item); }
  bool value(bool& item) override { return read(item); }
  bool value(std::int8_t& item) override { return read(item); }
  bool value(std::uint8_t& item) override { return read(item); }
  bool value(std::int16_t& item) override { return read(item); }
  bool value(std::uint16_t& item) override { return read(item); }
  bool value(std::int32_t& item) override { return read(item); }
  bool value(std::uint32_t& item) override { return read(item); }
  bool value(std::int64_t& item) override { return read(item); }
  bool value(std::uint64_t& item) override { return read(item); }
  bool value(float& item) override { return read(item); }
  bool value(double& item) override { return read(item); }
  bool value(long double& item) override { return read(item); }
  bool value(std::string& item) override { return read(item); }
  bool value(std::u16string& item) override { return read(item); }
  bool value(std::u32string& item) override { return read(item); }
  bool value(caf::span<std::byte> raw) override { return note_raw(raw.size()) && caf_.value(raw); }
  bool list(std::vector<bool>& bits) override { return caf_.value(bits) && note_raw(bits.size()); }

private:
  bool read(auto& item) {
    if (!note(item) || !caf_.value(item))
      return false;
    if (spotter_ != nullptr)
      spotter_->on_value(item);
    return true;
  }

  caf::binary_deserializer& caf_;
  handle_spotter* spotter_;
};

} // namespace

message_survey survey(caf::actor_system& sys, const caf::message& message,
                      handle_spotter* spotter) {
  layout_writer writer{sys, spotter};
  (void)message.save(writer);
  return {writer.finish(message), writer.fault()};
}

std::unique_ptr<caf::deserializer> make_spotting_reader(caf::binary_deserializer& source,
                                                        handle_spotter& spotter) {
  return std::make_unique<layout_reader>(source, &spotter);
}

std::uint32_t read_layout(caf::binary_deserializer& source) {
  layout_reader reader{source};
  caf::message message;
  (void)message.load(reader);
  return reader.finish(message);
}

#endif

} // namespace paxtor::net
