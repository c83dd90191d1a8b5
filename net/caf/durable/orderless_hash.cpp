#include "net/caf/durable/orderless_hash.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeindex>
#include <utility>
#include <vector>

#include <caf/config.hpp>
#include <caf/serializer.hpp>
#if CAF_VERSION_MAJOR >= 1
#include <caf/detail/meta_object.hpp>
#endif

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json_order.hpp"
#include "net/caf/bytes/counting_serializer.hpp"

namespace paxtor::net {

namespace {

/// Hashes each sequence as the sum of its items. A serializer does not see where an item ends.
class sequence_hasher {
public:
  template <class T>
  void add(const T& value) {
    values_.push_back({typeid(T), hash_of(value)});
    sum_of_all_ += chain(0, values_.back().hash);
  }

  void begin(std::size_t items) { open_.push_back({values_.size(), items}); }

  void end() {
    if (open_.empty())
      return;
    const auto [start, items] = open_.back();
    open_.pop_back();
    const auto values = std::span{values_}.subspan(start);
    const auto stride = values_per_item(values, items);
    std::uint64_t sum = items;
    std::uint64_t item = 0;
    for (std::size_t i = 0; i < values.size(); ++i) {
      // All items begin with the same type. So a cut before each value of it is made in any order.
      if (stride != 0 ? i % stride == 0 : values[i].type == values[0].type)
        sum += std::exchange(item, 0);
      item = chain(item, values[i].hash);
    }
    values_.erase(values_.begin() + static_cast<std::ptrdiff_t>(start), values_.end());
    values_.push_back({typeid(sequence), sum + item});
  }

  [[nodiscard]] std::uint64_t result() const {
    // CAF 0.17 never ends the sequence of a std::vector<bool>, and then the ends do not match.
    if (!open_.empty())
      return sum_of_all_;
    std::uint64_t hash = 0;
    for (const auto& value : values_)
      hash = chain(hash, value.hash);
    return hash;
  }

private:
  struct hashed_value {
    std::type_index type;
    std::uint64_t hash;
  };
  struct sequence {
    std::size_t start;
    std::size_t items;
  };

  template <class T>
  static std::uint64_t hash_of(const T& value) {
    if constexpr (std::is_same_v<T, std::string_view>) {
      // A PAXTOR_MESSAGE within the element is one string of CBOR.
      if (auto fields = decode_cbor(value); fields && fields->is_object()) {
        auto sorted = fields.take();
        sort_arrays(sorted);
        return std::hash<std::string>{}(encode_cbor(std::move(sorted)).take());
      }
    }
    return std::hash<T>{}(value);
  }

  static std::uint64_t chain(std::uint64_t before, std::uint64_t next) {
    const std::array both{before, next};
    return std::hash<std::string_view>{}({reinterpret_cast<const char*>(both.data()), sizeof both});
  }

  /// 0: the items may differ in length. An optional or a variant begins with a byte.
  static std::size_t values_per_item(std::span<const hashed_value> values, std::size_t items) {
    if (items == 0 || values.size() % items != 0)
      return 0;
    const auto stride = values.size() / items;
    for (std::size_t i = 0; i < values.size(); ++i)
      if (values[i].type == typeid(std::uint8_t) || values[i].type != values[i % stride].type)
        return 0;
    return stride;
  }

  std::vector<hashed_value> values_;
  std::vector<sequence> open_;
  std::uint64_t sum_of_all_ = 0;
};

#if CAF_VERSION_MAJOR < 1

class orderless_serializer final : public caf::serializer {
public:
  explicit orderless_serializer(sequence_hasher& hasher) : hasher_(hasher) {}

  caf::error begin_object(std::uint16_t& /*number*/, std::string& name) override {
    return apply_impl(name);
  }
  caf::error end_object() override { return {}; }
  caf::error begin_sequence(std::size_t& size) override {
    hasher_.begin(size);
    return {};
  }
  caf::error end_sequence() override {
    hasher_.end();
    return {};
  }
  caf::error apply_raw(std::size_t size, void* data) override {
    return add(std::string_view{static_cast<const char*>(data), size});
  }

protected:
  caf::error apply_impl(std::int8_t& item) override { return add(item); }
  caf::error apply_impl(std::uint8_t& item) override { return add(item); }
  caf::error apply_impl(std::int16_t& item) override { return add(item); }
  caf::error apply_impl(std::uint16_t& item) override { return add(item); }
  caf::error apply_impl(std::int32_t& item) override { return add(item); }
  caf::error apply_impl(std::uint32_t& item) override { return add(item); }
  caf::error apply_impl(std::int64_t& item) override { return add(item); }
  caf::error apply_impl(std::uint64_t& item) override { return add(item); }
  caf::error apply_impl(float& item) override { return add(item); }
  caf::error apply_impl(double& item) override { return add(item); }
  caf::error apply_impl(long double& item) override { return add(item); }
  caf::error apply_impl(std::string& item) override { return add(std::string_view{item}); }
  caf::error apply_impl(std::u16string& item) override { return add(item); }
  caf::error apply_impl(std::u32string& item) override { return add(item); }

private:
  caf::error add(const auto& item) {
    hasher_.add(item);
    return {};
  }

  sequence_hasher& hasher_;
};

#else

class orderless_serializer final : public counting_serializer {
public:
  explicit orderless_serializer(sequence_hasher& hasher) : hasher_(hasher) {}

  bool begin_field(std::string_view) override { return true; }
  bool begin_field(std::string_view, bool is_present) override {
    return choose(is_present ? 1 : 0);
  }
  bool begin_field(std::string_view, type_ids, std::size_t index) override { return choose(index); }
  bool begin_field(std::string_view, bool is_present, type_ids, std::size_t index) override {
    return choose(is_present ? index + 1 : 0);
  }
  bool begin_sequence(std::size_t size) override {
    hasher_.begin(size);
    return true;
  }
  bool end_sequence() override {
    hasher_.end();
    return true;
  }
  bool value(std::byte item) override { return add(item); }
  bool value(bool item) override { return choose(item ? 1 : 0); }
  bool value(std::int8_t item) override { return add(item); }
  bool value(std::uint8_t item) override { return add(item); }
  bool value(std::int16_t item) override { return add(item); }
  bool value(std::uint16_t item) override { return add(item); }
  bool value(std::int32_t item) override { return add(item); }
  bool value(std::uint32_t item) override { return add(item); }
  bool value(std::int64_t item) override { return add(item); }
  bool value(std::uint64_t item) override { return add(item); }
  bool value(float item) override { return add(item); }
  bool value(double item) override { return add(item); }
  bool value(long double item) override { return add(item); }
  bool value(std::string_view item) override { return add(item); }
  bool value(const std::u16string& item) override { return add(item); }
  bool value(const std::u32string& item) override { return add(item); }
  bool value(caf::span<const std::byte> raw) override {
    return add(std::string_view{reinterpret_cast<const char*>(raw.data()), raw.size()});
  }

private:
  bool add(const auto& item) {
    hasher_.add(item);
    return true;
  }
  bool choose(std::size_t index) { return add(static_cast<std::uint8_t>(index)); }

  sequence_hasher& hasher_;
};

#endif

} // namespace

std::uint64_t orderless_hash(const content& message, std::size_t index) {
  sequence_hasher hasher;
  orderless_serializer sink{hasher};
#if CAF_VERSION_MAJOR < 1
  (void)message.save(index, sink);
#else
  (void)caf::detail::global_meta_object(message.type_at(index))
    .save(sink, message.cdata().at(index));
#endif
  return hasher.result();
}

} // namespace paxtor::net
