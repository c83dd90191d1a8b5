#include "net/transport/account_gate.hpp"

#include <algorithm>
#include <stdexcept>
#include <utility>
#include <vector>

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include "net/transport/quiet_thread.hpp"

namespace paxtor::net {

namespace {

/// One user can have 65,536 subordinate ids.
constexpr std::size_t max_memberships = 1024;

} // namespace

bool is_group_member(uid_t account, gid_t group) {
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> texts(std::size_t{64} << 10U);
  if (::getpwuid_r(account, &entry, texts.data(), texts.size(), &found) != 0 || found == nullptr)
    return false;
  int count = 64;
  std::vector<gid_t> groups;
  // A list that is too short gets the count that it needs.
  while (std::cmp_less(groups.size(), count)) {
    groups.resize(static_cast<std::size_t>(count));
    if (::getgrouplist(entry.pw_name, entry.pw_gid, groups.data(), &count) >= 0)
      return std::count(groups.begin(), groups.begin() + count, group) > 0;
  }
  return false;
}

account_gate::account_gate(std::function<bool(uid_t, gid_t)> is_member)
    : is_member_(std::move(is_member)) {}

bool account_gate::admits(const socket_owner& peer) {
  if (peer.found != socket_owner::status::known)
    return false;
  // Not remembered, because a program may drop its privileges after it has joined.
  if (peer.uid == 0 || peer.uid == ::geteuid())
    return true;
  await_look_up();
  auto known = memberships_.find(peer.uid);
  if (!look_up_.answer.valid()
      && (known == memberships_.end()
          || clock::now() - known->second.asked_at >= membership_lasts)) {
    std::packaged_task<bool()> task{
      [ask = is_member_, account = peer.uid] { return ask(account, ::getegid()); }};
    look_up_ = {peer.uid, clock::now(), task.get_future()};
    try {
      quiet_thread(std::move(task)).detach();
    } catch (const std::runtime_error&) {
      look_up_.answer = {}; // The process has no thread left.
    }
    await_look_up();
    known = memberships_.find(peer.uid);
  }
  return known != memberships_.end() && known->second.is_member;
}

void account_gate::await_look_up() {
  if (!look_up_.answer.valid()
      || look_up_.answer.wait_until(look_up_.began + database_patience)
           != std::future_status::ready)
    return;
  if (memberships_.size() >= max_memberships)
    memberships_.clear();
  memberships_[look_up_.account] = {look_up_.answer.get(), look_up_.began};
}

std::string account_gate::describe_refusal(const socket_owner& peer) {
  switch (peer.found) {
    case socket_owner::status::known:
      break;
    case socket_owner::status::closed:
      return "has closed its socket, so its account is unknown";
    case socket_owner::status::unknown:
      return "has an account that the kernel does not name here: use certificates, or set the "
             "option insecure on this node to admit every account";
  }
  return "runs as uid " + std::to_string(peer.uid)
         + ", and without certificates this node admits only root, its own account (uid "
         + std::to_string(::geteuid()) + ") and the members of its group (gid "
         + std::to_string(::getegid())
         + "): run it as one of these, add its account to that group, or use certificates";
}

} // namespace paxtor::net
