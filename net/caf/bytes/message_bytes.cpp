#include "net/caf/bytes/message_bytes.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <concepts>
#include <cstdint>
#include <limits>
#include <sstream>
#include <string_view>
#include <type_traits>

#include <caf/binary_serializer.hpp>

#include <paxtor/detail/named_fields.hpp>
#include <paxtor/error.hpp>

#include "net/caf/bytes/handle_bytes.hpp"
#include "net/caf/bytes/handle_spotter.hpp"
#include "net/caf/bytes/message_layout.hpp"
#include "net/caf/remoting/sent_actors.hpp"

#if CAF_VERSION_MAJOR >= 1
#include "net/caf/bytes/named_types.hpp"
#endif

namespace paxtor::net {

namespace {

/// `message` was read from `bytes`, and has left `rest` of them.
caf::error check_layout(const caf::message& message, std::string_view bytes, std::string_view rest,
                        tail_check is_tail, const auto& has_layout) {
  if (!has_user_type(message))
    return {};
  // What Paxtor 0.2.0 has stored has no layout. Then only the length can tell.
  const auto sent = take_layout(bytes);
  if (sent ? has_layout(*sent) : rest.empty() || (is_tail != nullptr && is_tail(rest)))
    return {};
  return make_error(errc::invalid, std::string{changed_type_text});
}

bool has_named_handle(caf::actor_system& sys, const written_handles& handles) {
  return std::ranges::any_of(
    handles, [&](const auto& written) { return named_handle_at(sys, written) != nullptr; });
}

void note_handle(caf::actor_system& sys, written_handles& handles, written_handle written) {
  if (written.id == 0)
    return;
  if (written.node == sys.node())
    sent_actors::claim(sys, written.id);
  handles.push_back(std::move(written));
}

} // namespace

#if CAF_VERSION_MAJOR < 1

namespace {

using namespace std::string_view_literals;

/// The start of a message of one type: type number 0, the name's length, and the name. Saved
/// replies and arguments have it, so it must never change.
constexpr auto float_prefix =
  "\0\0\x3f@<>+infinity, NaN or subnormal number, which needs Paxtor 0.3.0"sv;
static_assert(float_prefix.size() == 3 + std::size_t{float_prefix[2]});

/// The trailer has one bit for each float or double that is zero, set if it is negative. Then come
/// the number of those bytes, lowest byte first, and this mark.
constexpr auto signs_mark = "\xffpx-zero"sv;
constexpr std::size_t signs_size_bytes = 4;

template <class Float>
using float_bits = std::conditional_t<std::is_same_v<Float, float>, std::uint32_t, std::uint64_t>;

/// Empty if `bytes` do not end with a trailer.
std::string_view zero_signs_in(std::string_view bytes) {
  take_layout(bytes);
  if (bytes.size() < signs_size_bytes + signs_mark.size() || !bytes.ends_with(signs_mark))
    return {};
  const auto end = bytes.size() - signs_mark.size() - signs_size_bytes;
  std::size_t size = 0;
  for (std::size_t i = 0; i < signs_size_bytes; ++i)
    size |= std::size_t{static_cast<unsigned char>(bytes[end + i])} << (8 * i);
  return size <= end ? bytes.substr(end - size, size) : std::string_view{};
}

/// In CAF's form, highest byte first. CAF's own functions take four calls for each number.
template <std::integral Integer>
caf::error transfer(caf::binary_serializer& sink, Integer& value) {
  auto& out = sink.buf();
  const auto bits = static_cast<std::make_unsigned_t<Integer>>(value);
#pragma GCC unroll 8
  for (auto left = sizeof(Integer); left > 0; --left)
    out.push_back(static_cast<char>(bits >> (8 * (left - 1))));
  sink.seek(out.size());
  return {};
}

template <std::integral Integer>
caf::error transfer(caf::binary_deserializer& source, Integer& value) {
  const auto bytes = unread_bytes(source);
  if (bytes.size() < sizeof(Integer))
    return caf::sec::end_of_stream;
  std::uint64_t bits = 0;
#pragma GCC unroll 8
  for (std::size_t i = 0; i < sizeof(Integer); ++i)
    bits = bits << 8U | static_cast<unsigned char>(bytes[i]);
  value = static_cast<Integer>(bits);
  source.skip(sizeof(Integer));
  return {};
}

caf::error transfer(auto& binary, auto& value) {
  return binary.apply(value);
}

/// Passes all but floating-point values on to CAF's `Binary` inspector, and notes their layout.
/// Writer and reader share it, because both must arrive at the same hash.
template <class Base, class Binary>
class layout_inspector : public Base {
public:
  template <class... Args>
  explicit layout_inspector(executor* context, Args&... args) : Base(context), caf_(args...) {}

  [[nodiscard]] std::uint32_t layout() const { return layout_.value(); }
  void report_to(handle_spotter& spotter) { spotter_ = &spotter; }

  caf::error begin_object(std::uint16_t& number, std::string& name) override {
    return caf_.begin_object(number, name);
  }
  caf::error end_object() override { return caf_.end_object(); }
  caf::error begin_sequence(std::size_t& size) override {
    note_mark(layout_hash::sequence_begins);
    return caf_.begin_sequence(size);
  }
  caf::error end_sequence() override {
    note_mark(layout_hash::sequence_ends);
    return caf_.end_sequence();
  }
  caf::error apply_raw(std::size_t size, void* data) override {
    layout_.add(static_cast<std::uint32_t>(size));
    note_mark(layout_hash::raw);
    return caf_.apply_raw(size, data);
  }

protected:
  caf::error apply_impl(std::int8_t& value) override { return pass(value); }
  caf::error apply_impl(std::uint8_t& value) override { return pass(value); }
  caf::error apply_impl(std::int16_t& value) override { return pass(value); }
  caf::error apply_impl(std::uint16_t& value) override { return pass(value); }
  caf::error apply_impl(std::int32_t& value) override { return pass(value); }
  caf::error apply_impl(std::uint32_t& value) override { return pass(value); }
  caf::error apply_impl(std::int64_t& value) override { return pass(value); }
  caf::error apply_impl(std::uint64_t& value) override { return pass(value); }
  caf::error apply_impl(std::string& value) override { return pass(value); }
  caf::error apply_impl(std::u16string& value) override { return pass(value); }
  caf::error apply_impl(std::u32string& value) override { return pass(value); }

  caf::error pass(auto& value) {
    auto problem = transfer(caf_, value);
    if (!problem)
      note(value);
    return problem;
  }

  [[nodiscard]] Binary& binary() { return caf_; }

  void note(const auto& value) {
    layout_.add_value(value);
    if (spotter_ != nullptr)
      spotter_->on_value(value);
  }

private:
  void note_mark(layout_hash::mark mark) {
    layout_.add(mark);
    if (spotter_ != nullptr)
      spotter_->on_other();
  }

  handle_spotter* spotter_ = nullptr;
  Binary caf_;
  layout_hash layout_;
};

/// CAF's serializer, except for floating-point values. For a normal number, CAF's form is IEEE 754.
class float_writer final : public layout_inspector<caf::serializer, caf::binary_serializer> {
public:
  float_writer(executor* context, byte_buffer& out) : layout_inspector(context, context, out) {}

  [[nodiscard]] bool needs_prefix() const { return needs_prefix_; }
  [[nodiscard]] bool has_zeros() const { return zeros_ > 0; }

  [[nodiscard]] std::string trailer() const {
    if (signs_.empty())
      return {};
    auto result = signs_;
    for (std::size_t i = 0; i < signs_size_bytes; ++i)
      result += static_cast<char>(signs_.size() >> (8 * i));
    return result.append(signs_mark);
  }

protected:
  using layout_inspector::apply_impl;

  caf::error apply_impl(float& value) override { return write_float(value); }
  caf::error apply_impl(double& value) override { return write_float(value); }

  /// CAF writes it as text, but cannot read "inf" and "nan".
  caf::error apply_impl(long double& value) override {
    needs_prefix_ = needs_prefix_ || !std::isfinite(value);
    return pass(value);
  }

private:
  template <class Float>
  caf::error write_float(Float value) {
    note(value);
    auto bits = std::bit_cast<float_bits<Float>>(value);
    if ((bits << 1U) == 0) {
      if (bits != 0) {
        signs_.resize(zeros_ / 8 + 1);
        signs_.back() = static_cast<char>(signs_.back() | (1 << (zeros_ % 8)));
      }
      ++zeros_;
      bits = 0;
    } else if (!std::isnormal(value)) {
      needs_prefix_ = true;
    }
    return transfer(binary(), bits);
  }

  std::string signs_;
  std::size_t zeros_ = 0;
  bool needs_prefix_ = false;
};

/// Reads what `float_writer` or CAF's serializer has written, and advances `source`.
class float_reader final : public layout_inspector<caf::deserializer, caf::binary_deserializer&> {
public:
  explicit float_reader(caf::binary_deserializer& source)
      : layout_inspector(source.context(), source),
        signs_(zero_signs_in(unread_bytes(source))),
        has_prefix_(skip_float_prefix(source)) {}

protected:
  using layout_inspector::apply_impl;

  caf::error apply_impl(float& value) override { return read_float(value); }
  caf::error apply_impl(double& value) override { return read_float(value); }

  caf::error apply_impl(long double& value) override {
    using limits = std::numeric_limits<long double>;
    note(value);
    std::string text;
    if (auto problem = binary().apply(text))
      return problem;
    const long double sign = text.starts_with('-') ? -1 : 1;
    if (text.ends_with("inf"))
      value = std::copysign(limits::infinity(), sign);
    else if (text.ends_with("nan"))
      value = std::copysign(limits::quiet_NaN(), sign);
    else
      std::istringstream{text} >> value;
    return {};
  }

private:
  template <class Float>
  caf::error read_float(Float& value) {
    note(value);
    float_bits<Float> bits = 0;
    auto problem = transfer(binary(), bits);
    if (bits == 0)
      value = next_zero_is_negative() ? -Float{0} : Float{0};
    else if (value = std::bit_cast<Float>(bits); !has_prefix_ && !std::isnormal(value))
      value = caf::detail::unpack754(bits);
    return problem;
  }

  bool next_zero_is_negative() {
    const auto at = zeros_++;
    return at / 8 < signs_.size() && (signs_[at / 8] & (1 << (at % 8))) != 0;
  }

  std::string_view signs_;
  std::size_t zeros_ = 0;
  bool has_prefix_;
};

} // namespace

caf::error write_message(caf::actor_system& sys, const caf::message& message, byte_buffer& out,
                         std::string& trailer, written_handles* handles) {
  const auto start = out.size();
  written_handles found;
  const auto on_found = [&](const caf::node_id& node, caf::actor_id id) {
    note_handle(sys, found, {out.size() - start, node, id});
  };
  handle_spotter spotter{std::cref(on_found)};
  float_writer sink{sys.dummy_execution_unit(), out};
  sink.report_to(spotter);
  // Not sink(message), which loses the error.
  if (auto problem = message.save(sink))
    return problem;
  if (sink.needs_prefix()) {
    out.insert(out.begin() + static_cast<std::ptrdiff_t>(start), float_prefix.begin(),
               float_prefix.end());
    for (auto& written : found)
      written.end += float_prefix.size();
  }
  const auto bytes = text_view(out).substr(start);
  trailer =
    named_handles_trailer(sys, bytes, found, sink.has_zeros() && !zero_signs_in(bytes).empty());
  trailer += sink.trailer();
  if (has_user_type(message))
    append_layout(trailer, sink.layout());
  if (handles != nullptr)
    *handles = std::move(found);
  return {};
}

static plain_message inspect_plain(caf::actor_system& sys, const caf::message& message) {
  plain_message plain;
  if (write_message(sys, message, plain.bytes, plain.trailer, &plain.handles))
    return {};
  // A peer could have a number and a node id echoed. Only CAF's reader tells those from a handle.
  if (std::ranges::any_of(plain.handles,
                          [&](const auto& written) { return written.node != sys.node(); })) {
    const auto read = read_handles(sys, text_view(plain.bytes), payload_part::message);
    for (auto& written : plain.handles)
      if (const auto same = std::ranges::lower_bound(read, written.end, {}, &written_handle::end);
          written.node != sys.node() && (same == read.end() || same->id != written.id))
        written.id = 0;
  }
  if (text_view(plain.bytes).starts_with(float_prefix)) {
    plain.prefix = float_prefix;
    plain.bytes.erase(plain.bytes.begin(), plain.bytes.begin() + float_prefix.size());
  } else if (!has_named_handle(sys, plain.handles)) {
    plain.bytes.clear();
  }
  return plain;
}

void skip_part(caf::binary_deserializer& source, payload_part part, handle_spotter& spotter) {
  float_reader reader{source};
  reader.report_to(spotter);
  spotter.on_other();
  stages behind;
  caf::message content;
  (void)(part == payload_part::stage_list ? reader(behind) : reader(content));
}

static caf::error read_values(caf::binary_deserializer& source, caf::message& out,
                              tail_check is_tail) {
  const auto bytes = unread_bytes(source);
  float_reader reader{source};
  if (auto problem = out.load(reader))
    return problem;
  return check_layout(out, bytes, unread_bytes(source), is_tail, [&](std::uint32_t sent) {
    if (sent == reader.layout())
      return true;
    // An `inspect` may read its bytes by other calls than it writes them.
    byte_buffer unused;
    float_writer sink{source.context(), unused};
    return !out.save(sink) && sent == sink.layout();
  });
}

bool skip_float_prefix(caf::binary_deserializer& source) {
  if (!unread_bytes(source).starts_with(float_prefix))
    return false;
  source.skip(float_prefix.size());
  return true;
}

bool is_safe_for_caf(caf::actor_system& sys, const caf::message& message) {
  byte_buffer bytes;
  float_writer sink{sys.dummy_execution_unit(), bytes};
  try {
    return !message.save(sink) && !sink.needs_prefix();
  } catch (...) {
    return false;
  }
}

bool write_element(const content& message, std::size_t index, byte_buffer& out) {
  // Without an actor system, CAF refuses to write an actor handle.
  float_writer sink{nullptr, out};
  return !message.save(index, sink);
}

bool rewrite_element(caf::actor_system& sys, const content& message, std::size_t index,
                     std::string_view bytes, byte_buffer& out) {
  const auto* type = message.type(index).second;
  const auto value = type != nullptr ? sys.types().make_value(*type) : nullptr;
  const auto marked = std::string{float_prefix}.append(bytes);
  caf::binary_deserializer source{nullptr, marked.data(), marked.size()};
  float_reader reader{source};
  float_writer sink{nullptr, out};
  return value && !value->load(reader) && !value->save(sink);
}

#else

namespace {

/// An `inspect` may fail and set no error.
caf::error error_of(const auto& inspector) {
  return inspector.get_error() ? inspector.get_error() : caf::make_error(caf::sec::runtime_error);
}

message_survey survey_with_handles(caf::actor_system& sys, const caf::message& message,
                                   written_handles& handles) {
  handle_spotter spotter{[&](const caf::node_id& node, caf::actor_id id) {
    note_handle(sys, handles, {0, node, id});
  }};
  return survey(sys, message, &spotter);
}

} // namespace

caf::error write_message(caf::actor_system& sys, const caf::message& message, byte_buffer& out,
                         std::string& trailer, written_handles* handles) {
  written_handles found;
  const auto [layout, fault] = survey_with_handles(sys, message, found);
  if (fault != nullptr)
    return make_error(errc::invalid, fault);
  const auto start = out.size();
  caf::binary_serializer sink{sys, out};
  if (!message.save(sink))
    return error_of(sink);
  // CAF's binary writer has no hook, so only a reader can tell where they are.
  if (has_named_handle(sys, found))
    found = read_handles(sys, text_view(out).substr(start), payload_part::message);
  if (const auto prefix = release_prefix(sys.config()); !prefix.empty())
    convert_type_ids(prefix, out, start, type_numbers::portable);
  trailer = named_handles_trailer(sys, text_view(out).substr(start), found);
  if (has_user_type(message))
    append_layout(trailer, layout);
  if (handles != nullptr)
    *handles = std::move(found);
  return {};
}

static plain_message inspect_plain(caf::actor_system& sys, const caf::message& message) {
  plain_message plain;
  (void)survey_with_handles(sys, message, plain.handles);
  if (has_named_handle(sys, plain.handles)
      && write_message(sys, message, plain.bytes, plain.trailer))
    plain.bytes.clear();
  return plain;
}

void skip_part(caf::binary_deserializer& source, payload_part part, handle_spotter& spotter) {
  if (caf::message content; part == payload_part::message)
    (void)make_spotting_reader(source, spotter)->apply(content);
}

static caf::error read_values(caf::binary_deserializer& source, caf::message& out,
                              tail_check is_tail) {
  auto& sys = *source.context();
  caf::binary_deserializer reader{sys, source.remainder()};
  byte_buffer converted;
  if (const auto prefix = release_prefix(sys.config()); !prefix.empty()) {
    converted.assign(source.remainder().begin(), source.remainder().end());
    convert_type_ids(prefix, converted, 0, type_numbers::local);
    reader.reset(converted);
  }
  const auto bytes = unread_bytes(reader);
  if (!out.load(reader))
    return error_of(reader);
  source.skip(bytes.size() - reader.remaining());
  return check_layout(out, bytes, unread_bytes(source), is_tail, [&](std::uint32_t sent) {
    // A value may differ from the one that was sent, as by the order of an unordered map.
    caf::binary_deserializer again{sys, bytes.data(), bytes.size()};
    return sent == survey(sys, out).layout || sent == read_layout(again);
  });
}

#endif

plain_message write_plain_message(caf::actor_system& sys, const caf::message& message) {
  plain_message plain;
  try {
    plain = inspect_plain(sys, message);
  } catch (...) {
    return {}; // CAF's own writer meets the same exception.
  }
  for (const auto& written : plain.handles)
    if (written.node == sys.node())
      sent_actors::keep(sys, written.id);
  return plain;
}

caf::error read_message(caf::binary_deserializer& source, caf::message& out, tail_check is_tail) {
  const auto bytes = unread_bytes(source);
  auto head = bytes;
  take_layout(head);
#if CAF_VERSION_MAJOR < 1
  if (const auto signs = zero_signs_in(bytes); !signs.empty())
    head = {bytes.data(), signs.data()};
#endif
  if (!ends_with_named_handles(head))
    return read_values(source, out, is_tail);
  std::string resolved{bytes};
#if CAF_VERSION_MAJOR < 1
  auto& sys = source.context()->system();
  caf::binary_deserializer reader{source.context(), resolved.data(), resolved.size()};
#else
  auto& sys = *source.context();
  caf::binary_deserializer reader{sys, resolved.data(), resolved.size()};
#endif
  std::vector<caf::strong_actor_ptr> handles;
  if (auto problem = resolve_named_handles(sys, resolved, head.size(), handles))
    return problem;
  auto problem = read_values(reader, out, is_tail);
  source.skip(bytes.size() - reader.remaining());
  return problem;
}

} // namespace paxtor::net
