// R14: which locks are delayed when their owner ends, and that part of the image.

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/locks/locks.hpp"

namespace paxtor::registry {

void locks::want_delay(lock_it key, owner_id owner, std::uint64_t delay_ms) {
  if (delay_ms == 0)
    return;
  auto& wanted = wanted_delays_[owner][key->first];
  wanted = std::max(wanted, delay_ms);
}

std::uint64_t locks::delay_of(std::string_view key, owner_id owner) const {
  const auto of_owner = wanted_delays_.find(owner);
  if (of_owner == wanted_delays_.end())
    return 0;
  const auto wanted = of_owner->second.find(key);
  return wanted != of_owner->second.end() ? wanted->second : 0;
}

bool locks::has_delay(lock_it key, owner_id owner) const {
  return delay_of(key->first, owner) != 0;
}

void locks::waive_delays(owner_it me) {
  const auto found = wanted_delays_.find(me->first);
  if (found == wanted_delays_.end() || canary("EVERY_END_IS_DELAYED"))
    return;
  // A lock that has ended with its session keeps its delay, however far `reap` has come.
  if (remains_.contains({me->first.session, {}}))
    std::erase_if(found->second, [&](const auto& wanted) {
      return !is_free(holding(locks_.find(wanted.first), me)->record->second);
    });
  else
    found->second.clear();
  if (found->second.empty())
    wanted_delays_.erase(found);
}

std::uint64_t locks::take_delay(lock_it key, owner_id owner) {
  auto& wanted = wanted_delays_.at(owner);
  const auto delay_ms = wanted.extract(key->first).mapped();
  if (wanted.empty())
    wanted_delays_.erase(owner);
  return delay_ms;
}

void locks::start_delay(lock_it key, owner_id owner, const seat& held) {
  const auto delay_ms = take_delay(key, owner);
  if (canary("DEAD_OWNER_HAS_NO_DELAY"))
    return;
  seats_.take_slot(key->second, held.slot, held.holders);
  delays_.add({key->first, held.slot, held.holders, delay_ms, false, owner.session});
}

session_id locks::end_delays(index at, std::vector<grant_note>& notes) {
  std::vector<lock_it> touched;
  session_id dead;
  while (delays_.has_due() && touched.size() < reaped_at_once()) {
    const auto due = delays_.take_due();
    dead = touched.empty() || dead == due.session ? due.session : session_id{};
    touched.push_back(locks_.find(due.key));
    seats_.release_slot(touched.back()->second, due.slot);
  }
  serve(at, touched, notes);
  return dead;
}

void locks::save_delays(image_writer& out) const {
  out.number(wanted_delays_.size());
  for (const auto& [owner, wanted] : wanted_delays_) {
    out.id(owner.session);
    out.id(owner.actor);
    out.number(wanted.size());
    for (const auto& [key, delay_ms] : wanted) {
      out.text(key);
      out.number(delay_ms);
    }
  }
  const auto running = delays_.list();
  out.number(running.size());
  for (const auto& delayed : running) {
    out.text(delayed.key);
    out.number(delayed.holders - 1);
    out.number(delayed.slot);
    out.number(delayed.left_ms);
    out.number(delayed.started ? 1 : 0);
    out.id(delayed.session);
  }
}

bool locks::load_delays(image_reader& in) {
  for (auto owners = in.count(); in.ok() && owners > 0; --owners) {
    const owner_id owner{in.id<session_id>(), in.id<local_actor_id>()};
    for (auto keys = in.count(); in.ok() && keys > 0; --keys) {
      const auto key = load_key(in.text(max_term_bytes));
      if (key == locks_.end() || !holding(key, owners_.find(owner)))
        return false;
      want_delay(key, owner, in.number_upto(max_lock_delay_ms));
    }
  }
  for (auto slots = in.count(); in.ok() && slots > 0; --slots) {
    const auto key = load_key(in.text(max_term_bytes));
    const auto holders = static_cast<std::uint32_t>(in.number_upto(max_holders - 1)) + 1;
    const auto slot = static_cast<std::uint32_t>(in.number_upto(holders - 1));
    if (key == locks_.end() || !seats_.take_slot(key->second, slot, holders))
      return false;
    delays_.add({key->first, slot, holders, in.number_upto(max_lock_delay_ms),
                 in.number_upto(1) == 1, in.id<session_id>()});
  }
  return in.ok();
}

} // namespace paxtor::registry
