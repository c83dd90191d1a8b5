#include "libpaxtor/session/durable/receipts.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

namespace {

std::string receipt_part(std::string_view key) {
  std::string name;
  name.reserve(registry::receipt_prefix.size() + key.size());
  name.append(registry::receipt_prefix).append(key);
  return name;
}

} // namespace

bool request_hash::contradicts(const request_hash& other) const {
  const bool has_same_form = form != 0 && form == other.form && !canary("ONLY_ONE_BUILD_COMPARES");
  if (has_same_form && lasting == other.lasting)
    return false;
  // Two texts may be one message: one leaves a default out, or lists a set in another order.
  if (build != 0 && content == other.content)
    return false;
  return has_same_form || (build != 0 && build == other.build);
}

receipts::receipts(const registry::cell& stored) {
  for (const auto& [name, bytes] : stored.parts) {
    if (!name.starts_with(registry::receipt_prefix))
      continue;
    receipt content;
    if (!paxtor::decode(bytes.view(), content))
      content = {stored.tidy_ms};
    insert(name.substr(registry::receipt_prefix.size()),
           {std::move(content), 0, registry::part_size(name, bytes.size())});
  }
}

auto receipts::find(std::string_view key) const -> const entry* {
  const auto known = by_key_.find(key);
  return known != by_key_.end() ? &known->second : nullptr;
}

void receipts::insert(const std::string& key, entry added) {
  auto& until_ms = added.content.until_ms;
  until_ms = std::clamp<std::uint64_t>(until_ms, 1, registry::latest_alarm_ms);
  const auto [place, is_new] = by_key_.emplace(key, std::move(added));
  PAXTOR_CHECK("C6", is_new);
  by_expiry_.emplace(place->second.content.until_ms, place->first);
  bytes_ += place->second.bytes;
}

void receipts::add(const std::string& key, receipt content, std::uint64_t save) {
  if (content.reply && content.reply->size() > max_kept_reply_bytes)
    content.reply.reset();
  auto name = receipt_part(key);
  auto bytes = encode_blob(content);
  insert(key, {std::move(content), save, registry::part_size(name, bytes.size())});
  added_bytes_ += registry::wire_size(name, bytes.size());
  changes_.insert_or_assign(std::move(name), std::move(bytes));
}

void receipts::forget(std::string_view key, std::uint64_t next_save) {
  if (const auto closed = closed_.find(key); closed != closed_.end()) {
    closed_by_expiry_.erase({closed->second, closed->first});
    closed_.erase(closed);
    return;
  }
  const auto known = by_key_.find(key);
  if (known == by_key_.end() || known->second.save >= next_save || !may_erase())
    return;
  erased_bytes_ += registry::wire_size(registry::receipt_prefix, key.size());
  changes_.insert_or_assign(receipt_part(key), blob{});
  bytes_ -= known->second.bytes;
  by_expiry_.erase({known->second.content.until_ms, known->first});
  by_key_.erase(known);
}

void receipts::close(const key_range& keys, std::uint64_t next_save) {
  for (auto next = by_key_.lower_bound(keys.first);
       next != by_key_.end() && next->first < keys.end() && closed_.size() < max_closed_keys
       && may_erase();) {
    const auto known = next++;
    if (known->second.save >= next_save)
      continue;
    auto key = known->first;
    const auto until_ms = known->second.content.until_ms;
    forget(key, next_save);
    if (!canary("LATE_TRY_RUNS_AGAIN"))
      closed_by_expiry_.emplace(until_ms, closed_.emplace(std::move(key), until_ms).first->first);
  }
}

void receipts::forget_expired(std::uint64_t now_ms, std::uint64_t next_save) {
  while (!closed_by_expiry_.empty() && closed_by_expiry_.begin()->first <= now_ms)
    forget(closed_by_expiry_.begin()->second, next_save);
  for (auto next = by_expiry_.begin();
       next != by_expiry_.end() && next->first <= now_ms && may_erase();)
    forget((next++)->second, next_save);
}

std::uint64_t receipts::last_expiry_ms() const {
  return by_expiry_.empty() ? 0 : by_expiry_.rbegin()->first;
}

} // namespace paxtor::session
