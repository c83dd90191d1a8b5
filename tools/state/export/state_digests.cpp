#include "tools/state/export/state_digests.hpp"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "tools/state/export/export_fields.hpp"
#include "tools/state/export/state_rows.hpp"

namespace paxtor::tools {

namespace {

constexpr std::size_t short_digest_bytes = 6;

struct state_digests {
  /// Of all that an import takes from the file.
  std::string whole;
  /// Without what changes while the singleton does not run: the idempotency keys, which expire,
  /// `stopped` and `spec`.
  std::string content;
};

void append_digested(std::string& text, std::string_view field) {
  text.append(std::to_string(field.size())).append(":").append(field);
}

std::string digested_time(const std::optional<wall_time>& time) {
  return time ? std::to_string(time->time_since_epoch().count()) : "";
}

/// Never change what this computes: an export of an earlier release would count as edited.
state_digests digests_of(stored_state state) {
  std::string content;
  std::string rest;
  // Not as a row, so that an export does not fail on a tag that an import would refuse.
  state.extended = state.extended || !state.tag.empty();
  append_digested(content, std::exchange(state.tag, {}));
  normalize_rows(state);
  for (const auto& field : {to_string(state.kind), state.key, state.type,
                            std::to_string(state.schema), digested_time(state.alarm)})
    append_digested(content, field);
  append_digested(rest, state.stopped ? "stopped" : "");
  append_digested(rest, state.spec);
  append_digested(rest, digested_time(state.tidy_at));
  for (const auto& [name, bytes] : state.parts) {
    auto& text = name.starts_with(registry::receipt_prefix) ? rest : content;
    append_digested(text, name);
    append_digested(text, bytes);
  }
  auto of_content = sha256(content);
  return {sha256(of_content + rest), std::move(of_content)};
}

std::uint64_t short_digest(std::string_view digest) {
  std::uint64_t number = 0;
  for (const char byte : digest.substr(0, short_digest_bytes))
    number = (number << 8U) | static_cast<unsigned char>(byte);
  return number;
}

} // namespace

void digest_writer::add(const stored_state& state) {
  if (++states_ > max_digested_states)
    return;
  const auto digests = digests_of(state);
  bytes_.append(digests.whole, 0, short_digest_bytes);
  bytes_.append(digests.content, 0, short_digest_bytes);
}

std::optional<std::string> digest_writer::text() const {
  if (states_ > max_digested_states)
    return std::nullopt;
  return to_hex(bytes_);
}

void digest_checker::add(const stored_state& state) {
  ++states_;
  const auto whole = digests_of(state).whole;
  file_digest_ = sha256(file_digest_ + whole);
  // One more than an export can have is enough to find an edit.
  if (unchecked_.size() <= max_digested_states)
    unchecked_.push_back(short_digest(whole));
}

void digest_checker::on_boundary(const std::optional<std::string>& digests) {
  const auto first = std::exchange(boundary_, states_) + 1;
  const auto found = std::exchange(unchecked_, {});
  if (!digests || found.empty())
    return;
  if (digests->size() % (2 * short_digest_bytes) != 0)
    refuse_line("\"digests\" is damaged: keep it as it was, or remove it");
  const auto earlier = std::ssize(exported_);
  std::vector<std::uint64_t> written;
  for (std::string_view rest{*digests}; !rest.empty(); rest.remove_prefix(2 * short_digest_bytes)) {
    written.push_back(short_digest(rest));
    exported_.push_back(short_digest(rest.substr(short_digest_bytes)));
  }
  std::ranges::sort(written);
  std::sort(exported_.begin() + earlier, exported_.end());
  std::ranges::inplace_merge(exported_, exported_.begin() + earlier);
  const auto was_written = [&written](std::uint64_t digest) {
    return std::ranges::binary_search(written, digest);
  };
  is_edited_ = is_edited_ || !std::ranges::all_of(found, was_written);
  covered_.emplace_back(first, states_);
}

std::string digest_checker::file_id() const {
  return to_hex(file_digest_.substr(0, digest_bytes / 2));
}

bool digest_checker::has_digests(std::uint64_t number) const {
  const auto range = std::ranges::partition_point(
    covered_, [number](const auto& numbers) { return numbers.second < number; });
  return range != covered_.end() && range->first <= number;
}

bool digest_checker::would_lose_change(std::uint64_t number, const stored_state& in_cluster) const {
  return is_edited_ && has_digests(number)
         && !std::ranges::binary_search(exported_, short_digest(digests_of(in_cluster).content));
}

} // namespace paxtor::tools
