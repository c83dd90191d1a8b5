#pragma once

#include <caf/config.hpp>

#if CAF_VERSION_MAJOR >= 1

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <caf/serializer.hpp>

namespace paxtor::net {

/// Visits each value of a message, and writes nothing. `bytes` estimates its binary size.
class counting_serializer : public caf::serializer {
public:
  using caf::serializer::serializer;

  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  using caf::serializer::value;
  using type_ids = caf::span<const caf::type_id_t>;

  bool begin_object(caf::type_id_t, std::string_view) override { return true; }
  bool end_object() override { return true; }
  bool begin_field(std::string_view) override { return true; }
  bool begin_field(std::string_view, bool) override { return add(1); }
  bool begin_field(std::string_view, type_ids, std::size_t) override { return add(1); }
  bool begin_field(std::string_view, bool, type_ids, std::size_t) override { return add(1); }
  bool end_field() override { return true; }
  bool begin_tuple(std::size_t) override { return true; }
  bool end_tuple() override { return true; }
  bool begin_sequence(std::size_t) override { return add(1); }
  bool end_sequence() override { return true; }
  bool value(std::byte) override { return add(1); }
  bool value(bool) override { return add(1); }
  bool value(std::int8_t) override { return add(1); }
  bool value(std::uint8_t) override { return add(1); }
  bool value(std::int16_t) override { return add(2); }
  bool value(std::uint16_t) override { return add(2); }
  bool value(std::int32_t) override { return add(4); }
  bool value(std::uint32_t) override { return add(4); }
  bool value(std::int64_t) override { return add(8); }
  bool value(std::uint64_t) override { return add(8); }
  bool value(float) override { return add(4); }
  bool value(double) override { return add(8); }
  bool value(long double) override { return add(16); }
  bool value(std::string_view text) override { return add(text.size()); }
  bool value(const std::u16string& text) override { return add(2 * text.size()); }
  bool value(const std::u32string& text) override { return add(4 * text.size()); }
  bool value(caf::span<const std::byte> raw) override { return add(raw.size()); }

private:
  bool add(std::size_t more) {
    bytes_ += more;
    return true;
  }

  std::size_t bytes_ = 0;
};

} // namespace paxtor::net

#endif
