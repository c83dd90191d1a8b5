#include "net/transport/account_gate.hpp"

#include <algorithm>
#include <cerrno>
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

/// For the result of getpwuid_r or getgrgid_r. The others mean a missing or a large entry.
bool is_database_failure(int code) {
  return code != 0 && code != ENOENT && code != ESRCH && code != ERANGE;
}

} // namespace

std::optional<bool> is_group_member(uid_t account, gid_t group) {
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> texts(std::size_t{64} << 10U);
  if (is_database_failure(::getpwuid_r(account, &entry, texts.data(), texts.size(), &found)))
    return std::nullopt;
  if (found == nullptr)
    return false;
  const std::string account_name = entry.pw_name;
  int count = 64;
  std::vector<gid_t> groups;
  // A list that is too short gets the count that it needs.
  while (std::cmp_less(groups.size(), count)) {
    groups.resize(static_cast<std::size_t>(count));
    if (::getgrouplist(entry.pw_name, entry.pw_gid, groups.data(), &count) >= 0
        && std::count(groups.begin(), groups.begin() + count, group) > 0)
      return true;
  }
  // getgrouplist does not report that it could not read the groups.
  struct group listed {};
  struct group* has_entry = nullptr;
  if (is_database_failure(::getgrgid_r(group, &listed, texts.data(), texts.size(), &has_entry)))
    return std::nullopt;
  for (auto* const* name = has_entry != nullptr ? listed.gr_mem : nullptr;
       name != nullptr && *name != nullptr; ++name)
    if (*name == account_name)
      return true;
  return false;
}

account_gate::account_gate(member_test is_member) : is_member_(std::move(is_member)) {}

bool account_gate::is_root_or_own(uid_t account) {
  // Not remembered, because a program may drop its privileges after it has joined.
  return account == 0 || account == ::geteuid();
}

bool account_gate::admits(const socket_owner& peer) {
  if (peer.found != socket_owner::status::known)
    return false;
  if (is_root_or_own(peer.uid))
    return true;
  await_look_up();
  auto known = memberships_.find(peer.uid);
  if (!look_up_.answer.valid()
      && (known == memberships_.end()
          || clock::now() - known->second.asked_at >= membership_lasts)) {
    std::packaged_task<std::optional<bool>()> task{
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
    std::erase_if(memberships_, [](const auto& entry) { return !entry.second.is_member; });
  auto& known = memberships_[look_up_.account];
  known = {look_up_.answer.get().value_or(known.is_member), look_up_.began};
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
