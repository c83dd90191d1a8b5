#include "actors/roles/storage_actor.hpp"

#include <algorithm>
#include <exception>
#include <variant>

#include "actors/common/boot_clock.hpp"
#include "net/caf/runtime/inline_actor.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// Bytes of one append: bounds how long its first order waits. By bytes, not by orders: a slow disk
/// must take all small ones that came during a sync with the next, or it falls behind for minutes.
constexpr std::size_t max_append_bytes = std::size_t{4} << 20;

std::size_t bytes_of(const paxos::write& what) {
  std::size_t result = 64; // of a row without its value
  for (const auto& op : what.ops)
    if (const auto* slot = std::get_if<paxos::write_accepted>(&op))
      result += slot->value.value.size();
  return result;
}

bool is_snapshot(const paxos::write& what) {
  return what.ops.size() == 1 && std::holds_alternative<paxos::write_snapshot>(what.ops.front());
}

} // namespace

storage_actor::storage_actor(caf::actor_config& cfg, std::string node_name,
                             std::shared_ptr<store_access> store,
                             std::shared_ptr<net::peer_table> peers)
    : net::own_actor(cfg),
      node_name_(std::move(node_name)),
      store_(std::move(store)),
      peers_(std::move(peers)) {}

void storage_actor::on_exit() {
  askers_.clear();
  slow_.clear();
  store_ = nullptr;
  peers_ = nullptr;
}

caf::behavior storage_actor::make_behavior() {
  set_exception_handler(
    [](std::exception_ptr& problem) -> caf::error { net::die("paxtor.storage", problem); });
  set_error_handler([](caf::error&) {});
  // The own vote is often the last one that a slot needs: what follows from it is done here.
  net::inline_actor::lend_this_thread();
  return {
    [this](const write_order& order) {
      take(order);
      if (waiting_bytes_ >= max_append_bytes || net::mailbox_drained(this))
        commit();
    },
    [this](part_atom) {
      // What has arrived meanwhile first: whoever is asked to accept waits for it.
      commit();
      write_part();
    },
    [this](net::stop_atom) { end(); },
  };
}

void storage_actor::take(const write_order& order) {
  if (order.writes.empty())
    return;
  asker from{current_sender(), order.told};
  const auto behind =
    std::find_if(slow_.begin(), slow_.end(), [&](const auto& x) { return x.from.who == from.who; });
  if (behind != slow_.end()) {
    behind->writes.insert(behind->writes.end(), order.writes.begin(), order.writes.end());
    return;
  }
  if (std::any_of(order.writes.begin(), order.writes.end(), is_snapshot)) {
    slow_.push_back({std::move(from), {order.writes.begin(), order.writes.end()}});
    if (slow_.size() == 1)
      send(this, part_atom::value);
    return;
  }
  for (const auto& one : order.writes)
    waiting_bytes_ += bytes_of(one);
  waiting_.insert(waiting_.end(), order.writes.begin(), order.writes.end());
  askers_.emplace_back(std::move(from), order.writes.back().id);
}

void storage_actor::check(const storage::result& outcome) const {
  // L1: nobody may be told of a write that is not durable; and what the disk holds is unknown now.
  if (!outcome.ok())
    net::die("the store of node " + node_name_, outcome.why);
}

void storage_actor::tell(const asker& whom, write_id upto) {
  if (whom.hook)
    whom.hook->written(upto);
  else
    send(caf::actor_cast<caf::actor>(whom.who), written{upto});
}

void storage_actor::commit() {
  if (askers_.empty())
    return;
  const auto since = boot_ns();
  check(store_->append(waiting_));
  peers_->numbers().disk.sync.observe(boot_ns() - since);
  for (const auto& [from, upto] : askers_)
    tell(from, upto);
  waiting_.clear();
  waiting_bytes_ = 0;
  askers_.clear();
}

void storage_actor::write_part() {
  auto& now = slow_.front();
  auto& what = now.writes.front();
  bool whole = true;
  if (is_snapshot(what)) {
    auto part = store_->write_part(std::get<paxos::write_snapshot>(what.ops.front()));
    check(part.outcome);
    whole = part.whole;
  } else {
    check(store_->append({what}));
  }
  if (whole) {
    tell(now.from, what.id);
    now.writes.pop_front();
    if (now.writes.empty())
      slow_.pop_front();
  }
  if (!slow_.empty())
    send(this, part_atom::value);
}

} // namespace paxtor::actors
