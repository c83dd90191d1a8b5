#include "net/caf/durable/orderless_hash.hpp"

#include <bit>
#include <cmath>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include <caf/config.hpp>
#include <caf/serializer.hpp>
#if CAF_VERSION_MAJOR >= 1
#include <caf/detail/meta_object.hpp>
#include <caf/type_id.hpp>
#endif

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json_order.hpp"
#include "libpaxtor/base/random.hpp"
#include "net/caf/bytes/counting_serializer.hpp"

namespace paxtor::net {

namespace {

/// Hashes each sequence as the sum of its items. A serializer does not see where an item ends.
/// It uses no `std::hash`, because all builds must agree.
class sequence_hasher {
public:
  template <class T>
  void add(const T& value) {
    hashed_value made{type_of<T>(), hash_of(value), type_of<T>()};
    if constexpr (std::is_same_v<T, std::string_view>)
      look_into(value, made);
    sum_of_all_ += chain(0, made.hash);
    sum_of_shapes_ += made.shape;
    values_.push_back(std::move(made));
  }

  void begin(std::size_t items) {
    open_.push_back({values_.size(), items});
    sum_of_shapes_ += type_of<sequence>();
  }

  void end() {
    if (open_.empty())
      return;
    const auto [start, items] = open_.back();
    open_.pop_back();
    const auto values = std::span{values_}.subspan(start);
    const auto stride = values_per_item(values, items);
    has_uneven_items_ = has_uneven_items_ || (stride == 0 && !values.empty());
    hashed_value whole{type_of<sequence>(), items, type_of<sequence>()};
    std::uint64_t item = 0;
    std::uint64_t shape = 0;
    for (std::size_t i = 0; i < values.size(); ++i) {
      // All items begin with the same type. So a cut before each value of it is made in any order.
      if (stride != 0 ? i % stride == 0 : values[i].type == values[0].type) {
        whole.hash += std::exchange(item, 0);
        whole.shape += std::exchange(shape, 0);
      }
      item = chain(item, values[i].hash);
      shape = chain(shape, values[i].shape);
      if (stride != 0)
        add_places(values[i], chain(stride, i % stride), whole.places);
    }
    whole.hash += item;
    whole.shape += shape;
    values_.erase(values_.begin() + static_cast<std::ptrdiff_t>(start), values_.end());
    values_.push_back(std::move(whole));
  }

  void note_message() { has_message_ = true; }

  [[nodiscard]] orderless_hashes result() const {
    // CAF 0.17 never ends the sequence of a std::vector<bool>, and then the ends do not match.
    orderless_hashes made{sum_of_all_, sum_of_shapes_};
    if (open_.empty()) {
      made.content = 0;
      std::uint64_t layout = 0;
      for (const auto& value : values_) {
        made.content = chain(made.content, value.hash);
        // If items may differ in length, only the number of values shows a new field.
        layout = chain(layout, has_uneven_items_ ? value.shape : fold(value.type, value.places));
      }
      made.layout = layout;
    }
    if (has_message_)
      made.layout.reset();
    return made;
  }

private:
  using place_set = std::set<std::uint64_t>;

  struct hashed_value {
    std::uint64_t type = 0;
    std::uint64_t hash = 0;
    /// As `hash`, but of the type of each value within.
    std::uint64_t shape = 0;
    /// Which types are where in an item, however many items there are.
    place_set places{};
  };
  struct sequence {
    std::size_t start;
    std::size_t items;
  };

  static std::uint64_t chain(std::uint64_t before, std::uint64_t next) {
    return generator{generator{before}.next() ^ next}.next();
  }

  static std::uint64_t fold(std::uint64_t hash, const auto& all) {
    for (const auto one : all)
      hash = chain(hash, hash_of(one));
    return hash;
  }

  template <class T>
  static std::uint64_t hash_of(const T& value) {
    if constexpr (std::is_floating_point_v<T>) {
      // The sum makes -0 a 0. The rest is what only a long double has.
      const auto rounded = static_cast<double>(value) + 0.0;
      const auto rest = static_cast<double>(value - static_cast<T>(rounded));
      return chain(std::bit_cast<std::uint64_t>(rounded),
                   std::isfinite(rest) ? std::bit_cast<std::uint64_t>(rest + 0.0) : 0);
    } else if constexpr (std::is_same_v<T, char>) {
      return static_cast<unsigned char>(value);
    } else if constexpr (std::is_scalar_v<T>) {
      return static_cast<std::uint64_t>(value);
    } else {
      return fold(value.size(), value);
    }
  }

  template <class T>
  static std::uint64_t type_of() {
    static const auto hash = hash_of(std::string_view{typeid(T).name()});
    return hash;
  }

  static void add_places(const hashed_value& value, std::uint64_t place, place_set& places) {
    places.insert(chain(place, value.type));
    for (const auto inner : value.places)
      places.insert(chain(place, inner));
  }

  static void add_names(const nlohmann::json& value, std::uint64_t path, hashed_value& made) {
    if (!value.is_structured())
      return;
    for (auto part = value.begin(); part != value.end(); ++part) {
      auto inner = path;
      if (value.is_object()) {
        inner = chain(path, hash_of(part.key()));
        made.places.insert(inner);
        made.shape += inner;
      }
      add_names(*part, inner, made);
    }
  }

  /// A PAXTOR_MESSAGE within the element is one string of CBOR.
  static void look_into(std::string_view text, hashed_value& made) {
    auto fields = decode_cbor(text);
    if (!fields || !fields->is_object())
      return;
    auto sorted = fields.take();
    add_names(sorted, 0, made);
    sort_arrays(sorted);
    made.hash = hash_of(encode_cbor(std::move(sorted)).take());
  }

  /// 0: the items may differ in length. An optional or a variant begins with a byte.
  static std::size_t values_per_item(std::span<const hashed_value> values, std::size_t items) {
    if (items == 0 || values.size() % items != 0)
      return 0;
    const auto stride = values.size() / items;
    for (std::size_t i = 0; i < values.size(); ++i)
      if (values[i].type == type_of<std::uint8_t>() || values[i].type != values[i % stride].type)
        return 0;
    return stride;
  }

  std::vector<hashed_value> values_;
  std::vector<sequence> open_;
  std::uint64_t sum_of_all_ = 0;
  std::uint64_t sum_of_shapes_ = 0;
  bool has_uneven_items_ = false;
  bool has_message_ = false;
};

#if CAF_VERSION_MAJOR < 1

class orderless_serializer final : public caf::serializer {
public:
  explicit orderless_serializer(sequence_hasher& hasher) : hasher_(hasher) {}

  caf::error begin_object(std::uint16_t& /*number*/, std::string& name) override {
    hasher_.note_message();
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

  bool begin_object(caf::type_id_t type, std::string_view) override {
    if (type == caf::type_id_v<caf::message>)
      hasher_.note_message();
    return true;
  }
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

orderless_hashes orderless_hash(const content& message, std::size_t index) {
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
