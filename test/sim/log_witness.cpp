#include "test/sim/log_witness.hpp"

#include <stdexcept>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "test/sim/journal.hpp"

namespace paxtor::sim {

namespace {

/// Who compares images that is no voter.
constexpr voter_id nobody{};

std::uint64_t draw_of(index at) {
  digest pick;
  pick.mix(at.value);
  return pick.value();
}

} // namespace

void log_witness::continue_from(const log_past& past) {
  for (const auto& value : past.values) {
    // The earlier cluster's witness has accepted these entries.
    if (const auto bad = apply_next(value))
      throw std::runtime_error{"the log of a backup is judged anew: " + bad->what};
    if (!past.restored_after.contains(upto_))
      continue;
    if (const auto image = session::first_image(state_.image()); !image || !state_.restore(*image))
      throw std::runtime_error{"the image of a backup cannot be read"};
    judged_.pause();
  }
}

verdict log_witness::follow() {
  while (upto_ < log_.chosen_upto()) {
    if (auto bad = apply_next(log_.chosen(upto_.next())->value))
      return bad;
    if (auto bad = look())
      return bad;
  }
  return {};
}

verdict log_witness::apply_next(const blob& value) {
  upto_ = upto_.next();
  std::vector<paxos::entry> entries;
  // As learners do: garbage is empty everywhere.
  if (!paxos::entries_of(value, entries))
    return {};
  for (const auto& what : entries) {
    if (auto bad = apply(what))
      return bad;
    if (auto bad = judged_.looks_at_cells(last_, state_))
      return bad;
  }
  return {};
}

verdict log_witness::apply(const paxos::entry& what) {
  last_ = paxos::index_after(last_, what);
  registry::outcome result;
  if (what.unix_ms != 0)
    judged_.told().time_is_known();
  const bool was_blank = state_.standing().phase == registry::cluster_phase::blank;
  const bool was_reaped = !state_.has_to_reap();
  if (!session::apply_entry(state_, {last_, upto_, what}, result))
    return {};
  if (was_blank)
    judged_.founded_at(level());
  if (what.kind == paxos::entry_kind::begin) {
    if (auto bad = supervision_.began(result))
      return bad;
    return judged_.began(last_, result, !state_.has_to_reap());
  }
  if (registry::awaits_begin(state_.standing().phase))
    judged_.pause();
  if (what.kind == paxos::entry_kind::epoch) {
    if (ballot by; decode(what.data, by))
      judged_.began_epoch(by);
    last_epoch_entry_ = last_;
    return judged_.told().told(result.told, !state_.has_to_reap());
  }
  if (what.kind == paxos::entry_kind::configure)
    return judged_.told().told(result.told, !state_.has_to_reap());
  registry::command done;
  if (what.kind != paxos::entry_kind::command || !decode(what.data, done))
    return {};
  if (auto bad = check_level(done))
    return bad;
  if (auto bad = check_rights(done))
    return bad;
  if (auto bad = judged_.applied(last_, done, result, !state_.has_to_reap()))
    return bad;
  if (auto bad = balance_.applied(done, result))
    return bad;
  // An old log follows other rules for singletons.
  if (level() >= registry::oldest_served_level) {
    if (auto bad = judged_.placed_at_once(done, result))
      return bad;
    if (auto bad = supervision_.applied(done, result, judged_.sessions(), was_reaped))
      return bad;
  }
  // R7; now and then, since it costs more than the entry.
  if (const auto& key = judged_.last_key(); !key.empty() && draw_of(last_) % 4 == 1)
    return judged_.looks_at(state_, key);
  return {};
}

verdict log_witness::check_level(const registry::command& done) const {
  const auto* wish = std::get_if<registry::open_session>(&done);
  if (wish == nullptr || level() >= registry::oldest_served_level
      || judged_.sessions().epoch() == old_epoch_)
    return {};
  return wrong("level", "entry " + to_string(last_) + " admits " + wish->name + " at level "
                          + std::to_string(level()));
}

verdict log_witness::check_rights(const registry::command& done) const {
  const auto* record = std::get_if<registry::record_call>(&done);
  if (record != nullptr && !record->operator_name.empty() && no_operators_.contains(record->node))
    return wrong("operators", "entry " + to_string(last_) + " names the operator "
                                + record->operator_name + " for a node that is none");
  const auto* origin = registry::origin_of(done);
  const auto* sender = origin != nullptr ? judged_.sessions().find(origin->session) : nullptr;
  if (sender == nullptr || !no_operators_.contains(sender->node))
    return {};
  if (const auto call = registry::operator_call_of(done, sender->name); !call.empty())
    return wrong("operators", "by entry " + to_string(last_) + ", " + sender->name + " may " + call
                                + ", though it is no operator");
  return {};
}

verdict log_witness::look() {
  const auto draw = draw_of(last_);
  if (draw % 8 == 2)
    if (auto bad = judged_.looks(state_))
      return bad;
  if (draw % 4 == 3)
    if (auto bad = supervision_.looks(state_, judged_.sessions()))
      return bad;
  if (!picked_for_images(last_))
    return {};
  const auto image = state_.image();
  if (draw % 32 == 0) {
    state_.check_all();
    registry::machine copy;
    // L4: what is written is read again, and is the same.
    if (!copy.restore(image) || copy.image() != image)
      return wrong("image",
                   "the image after index " + to_string(last_) + " does not come back as it was");
  }
  return log_.image(nobody, last_, digest_of(image.view()));
}

bool picked_for_images(index at) {
  return draw_of(at) % 8 == 0;
}

std::optional<stored_state> log_witness::state_of(const term& name) const {
  const auto page = [&](const std::string& next) {
    return state_.ask(registry::query_state{state_kind::singleton, name, next});
  };
  auto all = page({});
  while (all && !all->next_part.empty())
    if (!registry::append_page(*all, page(all->next_part)))
      return std::nullopt;
  return all;
}

} // namespace paxtor::sim
