#include "test/sim/state_checker.hpp"

#include <charconv>

namespace paxtor::sim {

namespace {

constexpr const char* state_is_kept = "state is kept";
constexpr const char* answers_of_state = "linearizable state";
constexpr const char* counts_once = "counts once";
constexpr const char* alarms_ring_once = "alarms";

/// So that a later turn alone makes no value larger.
constexpr std::size_t turn_digits = 12;

std::string about_turn(const cell_key& key, turn_id state) {
  return "turn " + std::to_string(state) + " of " + name_of_cell(key);
}

} // namespace

blob value_of_turn(turn_id state, std::size_t padding) {
  auto text = std::to_string(state);
  text.resize(turn_digits + padding, ' ');
  return blob{std::move(text)};
}

turn_id turn_of_value(std::string_view value) {
  turn_id state = 0;
  std::from_chars(value.data(), value.data() + value.size(), state);
  return state;
}

bool state_checker::is_empty(turn_id state) const {
  return state == 0 || turns_.at(state).change.erases;
}

bool state_checker::is_last(const history& past, turn_id state) const {
  return state == past.last || (state == 0 && is_empty(past.last));
}

// -- owners ---------------------------------------------------------------------------------------

turn_id state_checker::ran(const cell_key& key, turn change) {
  const turn_id id = turns_.size();
  if (!change.key.empty())
    remembered_[key].emplace(change.keep_until_ms, id);
  turns_.push_back({std::move(change)});
  return id;
}

void state_checker::read_clock(const cell_key& key, std::uint64_t now_ms) {
  auto& keys = remembered_[key];
  for (; !keys.empty() && keys.begin()->first <= now_ms; keys.erase(keys.begin()))
    turns_.at(keys.begin()->second).forgotten_from = turns_.size();
}

verdict state_checker::rings(const cell_key& key, turn_id state, std::uint64_t due_ms,
                             std::uint64_t now_ms) const {
  const auto about =
    "the alarm " + std::to_string(due_ms) + " rings after " + about_turn(key, state);
  if (turns_.at(state).change.alarm_ms != due_ms)
    return wrong(alarms_ring_once, about + ", but it has rung before, or was never set");
  if (now_ms < due_ms)
    return wrong(alarms_ring_once, about + " when its host's clock says " + std::to_string(now_ms));
  return {};
}

verdict state_checker::begins(const place& where, turn_id state) {
  const auto& past = histories_[where];
  if (is_last(past, state))
    return {};
  return wrong(state_is_kept, "an instance begins with " + about_turn(where.key, state)
                                + ", but the last save has turn " + std::to_string(past.last));
}

verdict state_checker::ends_in_order(const place& where, turn_id state) {
  if (histories_[where].replaced_at.contains(state))
    return {};
  return wrong(state_is_kept, "an instance ends in good order before "
                                + about_turn(where.key, state) + " is saved");
}

// -- what callers are told ------------------------------------------------------------------------

verdict state_checker::answered(const place& where, turn_id state, instant asked) {
  ++answers_;
  const auto& past = histories_[where];
  const auto found = past.replaced_at.find(state);
  if (found == past.replaced_at.end())
    return wrong(answers_of_state, about_turn(where.key, state) + " is told before it is saved");
  if (!is_last(past, state) && found->second <= asked)
    return wrong(answers_of_state, about_turn(where.key, state)
                                     + " is told, but it was replaced before the request was sent");
  return {};
}

void state_checker::read(turn_id state, const std::string& key) {
  reads_.emplace(state, key);
}

verdict state_checker::repeated(const place& where, turn_id state, const std::string& key) {
  ++answers_;
  if (!histories_[where].replaced_at.contains(state))
    return wrong(answers_of_state,
                 about_turn(where.key, state) + " is told to a repeat before it is saved");
  if (turns_.at(state).change.key != key && !reads_.contains({state, key}))
    return wrong(counts_once, "a repeat of " + key + " is told " + about_turn(where.key, state)
                                + ", which another request has made");
  return {};
}

verdict state_checker::refused(const place& where, turn_id change) {
  turns_.at(change).refused = true;
  if (!histories_[where].replaced_at.contains(change))
    return {};
  return wrong(answers_of_state, about_turn(where.key, change) + " is refused, but it is saved");
}

verdict state_checker::told_not_run(const place& where, const std::string& key) {
  auto& past = histories_[where];
  past.keys_not_run.insert(key);
  const auto counted = past.by_key.find(key);
  // Once the receipt is gone, the singleton takes a later try for the first.
  if (counted == past.by_key.end() || turns_.at(counted->second).forgotten_from != 0)
    return {};
  return wrong(counts_once, "the caller of " + key + " is told that it has not run, but "
                              + about_turn(where.key, counted->second) + " is saved");
}

// -- the log --------------------------------------------------------------------------------------

turn_id state_checker::state_in(const cell_change& change) {
  if (!change.value.empty())
    return turn_of_value(change.value.view());
  return emptied_.try_emplace({change.at, change.grant}, sent_[{change.key, change.grant}])
    .first->second;
}

verdict state_checker::saved(cluster_id cluster, const cell_change& change) {
  if (change.expired_ms != 0) {
    read_clock(change.key, change.expired_ms);
    return {};
  }
  if (change.is_ack)
    return {};
  ++now_;
  auto& past = histories_[{cluster, change.key}];
  if (change.by_operator) { // In the simulator, operators erase, and import only messages.
    past.replaced_at[past.last] = now_;
    past.last = 0;
    past.by_key.clear();
    return {};
  }
  const auto state = state_in(change);
  if (change.value.empty() != is_empty(state))
    return wrong(state_is_kept, about_turn(change.key, state) + " is saved with another value");
  if (!is_last(past, state))
    if (auto bad = advance(change.key, past, state))
      return bad;
  if (const auto set = turns_.at(state).change.alarm_ms; set != change.alarm_ms)
    return wrong(alarms_ring_once, about_turn(change.key, state) + " is saved with the alarm "
                                     + std::to_string(change.alarm_ms) + ", not "
                                     + std::to_string(set));
  return {};
}

verdict state_checker::advance(const cell_key& key, history& past, turn_id state) {
  std::vector<turn_id> added;
  for (auto id = state; !is_last(past, id); id = turns_.at(id).change.parent) {
    if (past.replaced_at.contains(id))
      return wrong(state_is_kept, about_turn(key, state) + " is saved, and lacks turn "
                                    + std::to_string(past.last) + ", which was saved before");
    added.insert(added.begin(), id);
  }
  if (is_empty(past.last))
    past.replaced_at[0] = now_;
  past.replaced_at[past.last] = now_;
  past.last = state;
  for (const auto id : added) {
    past.replaced_at[id] = now_;
    const auto& known = turns_.at(id);
    if (known.refused)
      return wrong(answers_of_state, about_turn(key, id) + " is saved, but it was refused");
    if (past.settled.contains(id))
      return wrong("honest errors", about_turn(key, id) + " is saved after a read has denied it");
    if (known.change.key.empty())
      continue;
    if (past.keys_not_run.contains(known.change.key))
      return wrong(counts_once, about_turn(key, id) + " is saved, but the caller of "
                                  + known.change.key + " was told that it has not run");
    const auto first = std::exchange(past.by_key[known.change.key], id);
    const auto forgotten_from = turns_.at(first).forgotten_from;
    if (first != 0 && (forgotten_from == 0 || id < forgotten_from))
      return wrong(counts_once, "the key " + known.change.key + " counts in turn "
                                  + std::to_string(first) + " and in " + about_turn(key, id));
  }
  return {};
}

} // namespace paxtor::sim
