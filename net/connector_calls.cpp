// Calls to other nodes: all addresses of a host, one beside the other if it takes long.

#include <cerrno>
#include <utility>

#include <sys/socket.h>

#include "net/connector.hpp"
#include "net/transport/link.hpp"

namespace paxtor::net {

void connector::dial(std::uint64_t id, std::string_view what, std::uint64_t caller, endpoint where,
                     std::chrono::milliseconds timeout) {
  {
    std::lock_guard guard{mutex_};
    orders_.push_back({id, what, caller, std::move(where), timeout});
  }
  wake();
}

void connector::take_orders() {
  std::vector<order> orders;
  {
    std::lock_guard guard{mutex_};
    orders.swap(orders_);
  }
  for (const auto& one : orders)
    look_up_apart(one.where, [one, box = found_](addresses where) {
      std::lock_guard guard{box->mutex};
      if (!box->open)
        return;
      box->all.emplace_back(one, std::move(where));
      ring(box->bell);
    });
  decltype(found_->all) found;
  {
    std::lock_guard guard{found_->mutex};
    found.swap(found_->all);
  }
  for (auto& [one, where] : found)
    begin(one, std::move(where));
}

void connector::begin(const order& what, addresses found) {
  if (!found.list) {
    events_.dial_failed(what.id, what.what, found.why);
    return;
  }
  auto& [order, made] = calls_[{what.what, what.id}];
  order = what;
  made = {std::move(found), nullptr, {}, 0, {}, false};
  made.next = made.found.list.get();
  try_next(what, made);
}

void connector::try_next(const order& what, call& one) {
  while (one.next != nullptr) {
    const auto& to = *std::exchange(one.next, one.next->ai_next);
    channel socket{open_socket(to.ai_family)};
    if (socket.fd() < 0) {
      one.problem = "cannot open a socket: " + errno_text(errno);
      continue;
    }
    prepare(socket.fd());
    const auto where = to_string(what.where);
    if (::connect(socket.fd(), to.ai_addr, to.ai_addrlen) != 0 && errno != EINPROGRESS) {
      one.problem = "cannot connect to " + where + ": " + errno_text(errno);
      continue;
    }
    begun_.push_back(
      {{std::move(socket), where, securing(), what.what, what.caller, clock::now() + what.timeout},
       {what.what, what.id}});
    ++one.open;
    one.next_at = clock::now() + next_address_after;
    return;
  }
  if (one.open > 0)
    return;
  const auto why = one.problem;
  const auto self = one.ourselves;
  calls_.erase({what.what, what.id});
  if (self)
    events_.reached_self(what.id, what.what);
  else
    events_.dial_failed(what.id, what.what, why);
}

void connector::give_up(const call_key& which, const std::string& why) {
  const auto known = calls_.find(which);
  if (known == calls_.end())
    return;
  auto& [what, one] = known->second;
  --one.open;
  one.problem = why;
  // `what` goes with the call.
  try_next(order{what}, one);
}

void connector::try_more(clock::time_point now) {
  std::vector<call_key> due;
  for (const auto& [id, one] : calls_)
    if (one.second.next != nullptr && now >= one.second.next_at)
      due.push_back(id);
  for (const auto& id : due) {
    auto& [what, one] = calls_.at(id);
    try_next(order{what}, one);
  }
}

} // namespace paxtor::net
