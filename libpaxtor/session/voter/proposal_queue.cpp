#include "libpaxtor/session/voter/proposal_queue.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

void proposal_queue::propose(const registry::command& command) {
  ends_ += registry::most_ended(command);
  append({.node = {}, .command = encode(command), .decoded = command});
}

void proposal_queue::submit(node_id from, registry::command command, std::string bytes,
                            bool deferrable) {
  ends_ += registry::most_ended(command);
  service_output::proposal next{from, std::move(bytes)};
  if (const auto* origin = registry::origin_of(command)) {
    next.session = origin->session;
    next.number = origin->number;
  }
  const auto kind = possible_delay(command, deferrable);
  next.decoded = std::move(command);
  if (!may_delay(kind))
    return append(std::move(next));
  delayed_kind_ = kind;
  delayed_.push_back(std::move(next));
}

void proposal_queue::flush() {
  auto& proposals = io_.out.proposals;
  proposals.insert(proposals.end(), std::make_move_iterator(delayed_.begin()),
                   std::make_move_iterator(delayed_.end()));
  delayed_.clear();
}

void proposal_queue::append(service_output::proposal next) {
  flush();
  auto& proposals = io_.out.proposals;
  proposals.push_back(std::move(next));
  if (canary("LATER_LEAVES_FIRST"))
    std::rotate(proposals.begin(), std::prev(proposals.end()), proposals.end());
}

void proposal_queue::begin_epoch() {
  // The registry also counts from the epoch's entry on. What is left of the previous epoch stands
  // behind that entry.
  ends_ = io_.out.proposals.size();
  contended_.assign(max_contended, {});
}

void proposal_queue::on_lock_wanted(const registry::lock_wanted& event) {
  if (io_.barrier_passed())
    contended_[event.key % max_contended] = {event.key, event.ends + event.owners};
}

void proposal_queue::on_applied(std::uint64_t waiting) {
  lock_waits_ = waiting;
  if (lock_waits_ > 0 && delayed_kind_ == delay::release)
    flush();
}

void proposal_queue::on_refused(const registry::command& command) {
  ends_ -= std::min(ends_, registry::most_ended(command));
}

void proposal_queue::check() const {
  PAXTOR_CHECK("I62", delayed_.empty()
                        || (io_.leadership.leading && io_.out.proposals.empty()
                            && (lock_waits_ == 0 || delayed_kind_ != delay::release)));
}

proposal_queue::delay proposal_queue::possible_delay(const registry::command& command,
                                                     bool deferrable) const {
  if (std::holds_alternative<registry::owner_exited>(command))
    return delay::release; // The only way to release.
  if (deferrable && std::holds_alternative<registry::started>(command))
    return delay::start;
  const auto* request = std::get_if<registry::acquire>(&command);
  return deferrable && request != nullptr && can_only_queue(*request) ? delay::waiter : delay::none;
}

bool proposal_queue::can_only_queue(const registry::acquire& request) const {
  // R12: it may get the key beside the owners that are counted here.
  if (request.co_holders != 0)
    return false;
  return std::any_of(request.keys.begin(), request.keys.end(), [this](const term& key) {
    const auto number = registry::key_number(key);
    const auto& known = contended_[number % max_contended];
    return known.key == number && ends_ < known.free_at;
  });
}

bool proposal_queue::may_delay(delay kind) const {
  if (!io_.out.proposals.empty() || delayed_.size() >= max_delayed
      || (!delayed_.empty() && delayed_kind_ != kind))
    return false;
  return kind == delay::waiter || kind == delay::start
         || (kind == delay::release && log_idle_ && lock_waits_ == 0);
}

} // namespace paxtor::session
