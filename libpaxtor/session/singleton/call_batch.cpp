#include "libpaxtor/session/singleton/call_batch.hpp"

#include <array>
#include <span>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/singleton/call_terms.hpp"

namespace paxtor::session {

namespace {

// Where the fields of an item's head begin.
constexpr std::size_t item_number_at = 1;
constexpr std::size_t item_target_at = 9;
constexpr std::size_t item_length_at = 17;

void write_item_field(std::span<char> field, std::uint64_t value) {
  for (auto& byte : field) {
    byte = static_cast<char>(value & 0xffU);
    value >>= 8U;
  }
}

std::uint64_t read_item_field(std::string_view field) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < field.size(); ++i)
    value |= std::uint64_t{static_cast<unsigned char>(field[i])} << (8 * i);
  return value;
}

} // namespace

std::optional<call_item> take_call_item(std::string_view& batch) {
  if (batch.size() < call_item::head_bytes)
    return std::nullopt;
  const auto length = read_item_field(batch.substr(item_length_at, 4));
  if (length > batch.size() - call_item::head_bytes)
    return std::nullopt;
  const call_item item{
    static_cast<call_item::kind>(batch.front()), read_item_field(batch.substr(item_number_at, 8)),
    read_item_field(batch.substr(item_target_at, 8)), batch.substr(call_item::head_bytes, length)};
  batch.remove_prefix(call_item::head_bytes + length);
  return item;
}

void call_batcher::add(const call_item& item) {
  if (item.what == call_item::kind::hint && !item.content.starts_with(end_wait_prefix)) {
    hints_.emplace(item.target, item.content);
    return;
  }
  if (item.what == call_item::kind::call && !canary("CALL_LEAVES_HINTS"))
    for (auto [hint, end] = hints_.equal_range(item.target); hint != end; hint = hints_.erase(hint))
      append({call_item::kind::hint, 0, item.target, hint->second});
  append(item);
}

void call_batcher::release_hints() {
  for (const auto& [target, hint] : std::exchange(hints_, {}))
    append({call_item::kind::hint, 0, target, hint});
}

void call_batcher::append(const call_item& item) {
  if (batches_.empty()
      || batches_.back().size() + call_item::head_bytes + item.content.size() > batch_bytes)
    batches_.emplace_back();
  std::array<char, call_item::head_bytes> head{static_cast<char>(item.what)};
  const std::span fields{head};
  write_item_field(fields.subspan(item_number_at, 8), item.number);
  write_item_field(fields.subspan(item_target_at, 8), item.target);
  write_item_field(fields.subspan(item_length_at), item.content.size());
  batches_.back().append(head.data(), head.size()).append(item.content);
}

} // namespace paxtor::session
