#include "libpaxtor/session/voter/durable/cell_gate.hpp"

#include <algorithm>
#include <optional>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/registry/durable/row_page.hpp"

namespace paxtor::session {

namespace {

using row_ranges = std::vector<prefetch_order::range>;

/// What a request takes beside its bytes.
constexpr std::size_t held_overhead = 512;

prefetch_order::range one_row(state_kind kind, const term& key, bool with_parts) {
  return {registry::row_key(kind, key.text()), 1, with_parts};
}

/// Owners save what they have read before, so their rows are in memory.
std::optional<prefetch_order::range> rows_for(const registry::command& command) {
  if (const auto* resolve = std::get_if<registry::resolve>(&command))
    return one_row(state_kind::singleton, resolve->name, true);
  if (const auto* order = std::get_if<registry::control>(&command))
    return one_row(state_kind::singleton, order->name, true);
  if (const auto* save = std::get_if<registry::save>(&command); save && save->by_operator)
    return one_row(save->kind, save->key, !save->replace);
  return std::nullopt;
}

prefetch_order::range rows_for(const registry::query_changes& feed) {
  constexpr auto most = registry::max_feed_page_bytes / registry::cell_overhead;
  const auto& filter = feed.filter;
  const auto& from = feed.from;
  const bool wants_rows = filter.key == registry::all_rows_key;
  if (!filter.key.empty() && !wants_rows)
    return {registry::row_key(state_kind::singleton, filter.key), 1, true};
  if (from.since.valid() && !from.next_key)
    return {from.next_change.key, most, false, {}, from.next_change.number};
  if (wants_rows)
    return {from.next_key.value_or(""), most, true};
  const auto first = std::max(from.next_key.value_or(""), registry::key_head(filter.prefix));
  return {registry::row_key(state_kind::singleton, first), most, true, {.type = filter.type}};
}

row_ranges rows_for(const registry::query& query) {
  if (const auto* feed = std::get_if<registry::query_changes>(&query))
    return {rows_for(*feed)};
  if (const auto* state = std::get_if<registry::query_state>(&query))
    return {one_row(state->kind, state->key, true)};
  if (const auto* why = std::get_if<registry::query_why>(&query))
    return {one_row(state_kind::singleton, why->key, false),
            one_row(state_kind::lock, why->key, false)};
  if (const auto* list = std::get_if<registry::query_states>(&query)) {
    const auto from = std::max(list->after, registry::key_head(list->prefix));
    return {{registry::row_key(list->kind, from), std::min(list->limit, registry::max_listed) + 2,
             list->with_parts, list->wanted}};
  }
  return {};
}

/// A lock's holder may end right after its save, and the save must not fall behind that end.
bool may_lag(const registry::command& command) {
  const auto* save = std::get_if<registry::save>(&command);
  return save != nullptr && !save->actor.valid();
}

template <class Queue>
bool has_from(const Queue& queue, node_id node) {
  return std::ranges::any_of(queue, [node](const auto& held) { return held.from == node; });
}

std::pair<session_id, seq> number_of(const registry::command& command) {
  const auto& origin = *registry::origin_of(command);
  return {origin.session, origin.number};
}

} // namespace

void cell_gate::submit(node_id from, registry::command command, std::string bytes,
                       bool deferrable) {
  auto rows = cells_stored_ ? rows_for(command) : std::nullopt;
  if (!rows && !(lags() && may_lag(command)))
    return propose(from, std::move(command), std::move(bytes), deferrable);
  const auto number = number_of(command);
  if (held_.contains(number))
    return;
  const auto size = 2 * bytes.size() + held_overhead;
  held_request held{from, held_command{std::move(command), std::move(bytes)}, size, next_.ticket};
  if (!reserve(held))
    return;
  held_.insert(number);
  if (!rows)
    return pass_unless_lagging(std::move(held));
  next_.ranges.push_back(std::move(*rows));
  reading_.push_back(std::move(held));
}

void cell_gate::read(node_id from, session::read&& request) {
  auto rows = cells_stored_ ? rows_for(request.what) : row_ranges{};
  // F8: a probe that overtook its node's requests would make the node send them again.
  const bool is_probe = paxos::loss_probe::is_id(request.id);
  if (rows.empty() && !(is_probe && (has_from(reading_, from) || has_from(lagging_, from))))
    return pass_read(from, std::move(request));
  const auto size = held_overhead + (rows.empty() ? 0 : 3 * rows.front().from.size());
  held_request held{from, std::move(request), size, next_.ticket};
  if (!reserve(held))
    return;
  if (rows.empty() && reading_.empty())
    return pass_unless_lagging(std::move(held));
  if (rows.empty())
    held.ticket = reading_.back().ticket;
  next_.ranges.insert(next_.ranges.end(), rows.begin(), rows.end());
  reading_.push_back(std::move(held));
}

bool cell_gate::reserve(const held_request& held) {
  if (held_bytes_ + held.bytes > max_held_bytes) {
    io_.say_overloaded(held.from);
    return false;
  }
  held_bytes_ += held.bytes;
  return true;
}

void cell_gate::start_prefetch() {
  if (!next_.ranges.empty())
    io_.out.prefetch = std::exchange(next_, {.ticket = next_.ticket + 1});
}

void cell_gate::on_prefetched(std::uint64_t ticket) {
  for (; !reading_.empty() && reading_.front().ticket <= ticket; reading_.pop_front())
    pass_unless_lagging(std::move(reading_.front()));
}

void cell_gate::on_applied(const applied_note& note) {
  cells_stored_ = note.cells_stored;
  merges_lag_ = note.merges_lag;
  release_unless_lagging();
}

void cell_gate::on_pressure(const store_pressure& pressure) {
  pressure_ = pressure;
  release_unless_lagging();
}

void cell_gate::release_unless_lagging() {
  if (lags() || lagging_.empty() || canary("HELD_SAVES_STAY"))
    return;
  for (auto& held : std::exchange(lagging_, {}))
    pass(std::move(held));
}

void cell_gate::pass_unless_lagging(held_request&& held) {
  const auto* command = std::get_if<held_command>(&held.request);
  const bool waits = command != nullptr
                       ? lags() && may_lag(command->command)
                       : paxos::loss_probe::is_id(std::get<session::read>(held.request).id)
                           && has_from(lagging_, held.from);
  if (waits)
    lagging_.push_back(std::move(held));
  else
    pass(std::move(held));
}

void cell_gate::pass(held_request&& held) {
  held_bytes_ -= held.bytes;
  auto* command = std::get_if<held_command>(&held.request);
  if (command == nullptr)
    return pass_read(held.from, std::move(std::get<session::read>(held.request)));
  held_.erase(number_of(command->command));
  propose(held.from, std::move(command->command), std::move(command->bytes), false);
}

void cell_gate::propose(node_id from, registry::command command, std::string bytes,
                        bool deferrable) {
  auto* save = std::get_if<registry::save>(&command);
  if (save != nullptr && pressure_.room != disk_room::enough) {
    save->room = pressure_.room;
    bytes = encode(command);
  }
  proposals_.submit(from, std::move(command), std::move(bytes), deferrable);
}

void cell_gate::pass_read(node_id from, session::read&& request) {
  // A read sees the commands that reached the leader before it, unless they are held back here.
  proposals_.flush();
  lessor_.on_read(from, std::move(request));
}

void cell_gate::end_epoch() {
  for (auto* queue : {&reading_, &lagging_})
    for (const auto& held : std::exchange(*queue, {}))
      io_.say_not_leading(held.from);
  held_.clear();
  held_bytes_ = 0;
  next_.ranges.clear();
}

} // namespace paxtor::session
