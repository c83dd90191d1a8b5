#include "actors/common/join_progress.hpp"

#include <algorithm>
#include <utility>

#include <paxtor/error.hpp>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/join/old_releases.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::actors {

namespace {

/// Different refusals that are kept: anybody can cause them.
constexpr std::size_t max_refusals = 64;

std::string seconds(std::chrono::milliseconds x) {
  auto text = std::to_string(x.count() / 1000) + "." + std::to_string(x.count() % 1000 / 100);
  return text + " s";
}

/// The reason without what differs from voter to voter: its name, and the numbers of addresses.
std::string kind_of(std::string reason, const std::string& voter) {
  const auto name = "'" + voter + "'";
  for (auto at = reason.find(name); at != std::string::npos; at = reason.find(name, at))
    reason.erase(at, name.size());
  std::erase_if(reason, is_ascii_digit);
  return reason;
}

} // namespace

void join_progress::linked(const std::string& node) {
  std::lock_guard guard{mutex_};
  links_.insert(node);
  problems_.erase(node);
}

void join_progress::unlinked(const std::string& node) {
  std::lock_guard guard{mutex_};
  links_.erase(node);
}

bool join_progress::no_link(const std::string& voter, std::string why) {
  std::lock_guard guard{mutex_};
  const auto& problem = problems_[voter] = std::move(why);
  return joined_ && net::is_certificate_refusal(problem);
}

void join_progress::turned_away(const std::string& why) {
  std::lock_guard guard{mutex_};
  if (refusals_.size() < max_refusals)
    refusals_.insert(why);
}

void join_progress::voters_are(std::vector<std::string> names) {
  std::lock_guard guard{mutex_};
  voters_ = std::move(names);
}

void join_progress::formed() {
  std::lock_guard guard{mutex_};
  formed_ = true;
}

void join_progress::hindered(std::string why) {
  std::lock_guard guard{mutex_};
  hindrance_ = std::move(why);
}

void join_progress::replaced(std::string why) {
  std::lock_guard guard{mutex_};
  replaced_ = std::move(why);
}

std::string join_progress::why_replaced() const {
  std::lock_guard guard{mutex_};
  return replaced_;
}

void join_progress::io_stalled(std::string why) {
  std::lock_guard guard{mutex_};
  io_stalled_ = std::move(why);
}

std::string join_progress::why_io_stalled() const {
  std::lock_guard guard{mutex_};
  return io_stalled_;
}

void join_progress::joined() {
  std::lock_guard guard{mutex_};
  joined_ = true;
  changed_.notify_all();
}

bool join_progress::refused(caf::error why) {
  std::lock_guard guard{mutex_};
  refused_ = std::move(why);
  changed_.notify_all();
  return !joined_;
}

void join_progress::yield_name() {
  std::lock_guard guard{mutex_};
  yields_name_ = true;
}

bool join_progress::name_taken(std::string detail, std::chrono::milliseconds free_within) {
  std::lock_guard guard{mutex_};
  name_free_within_ = free_within;
  if (yields_name_ && !joined_ && free_within.count() == 0)
    refused_ = make_error(errc::name_taken, detail);
  changed_.notify_all();
  return std::exchange(taken_, std::move(detail)) != taken_;
}

std::chrono::milliseconds join_progress::name_free_within() const {
  std::lock_guard guard{mutex_};
  return name_free_within_;
}

void join_progress::left(bool told) {
  std::lock_guard guard{mutex_};
  if (!std::exchange(left_, true))
    told_ = told;
  changed_.notify_all();
}

void join_progress::ended() {
  std::lock_guard guard{mutex_};
  ended_ = true;
  changed_.notify_all();
}

bool join_progress::wait_ended(std::chrono::milliseconds timeout) {
  std::unique_lock guard{mutex_};
  return changed_.wait_for(guard, timeout, [this] { return ended_; });
}

bool join_progress::told() const {
  std::lock_guard guard{mutex_};
  return told_;
}

auto join_progress::wait(std::chrono::milliseconds timeout) -> outcome {
  std::unique_lock guard{mutex_};
  changed_.wait_for(guard, timeout, [this] { return joined_ || refused_ || left_; });
  if (joined_)
    return outcome::joined;
  return refused_ || left_ ? outcome::refused : outcome::timed_out;
}

auto join_progress::wait_for_name() -> outcome {
  {
    std::unique_lock guard{mutex_};
    changed_.wait_for(guard, name_free_within_, [this] {
      return joined_ || refused_ || left_ || name_free_within_.count() == 0;
    });
  }
  return wait({});
}

bool join_progress::wait_left(std::chrono::milliseconds timeout) {
  std::unique_lock guard{mutex_};
  return changed_.wait_for(guard, timeout, [this] { return left_; });
}

std::string join_progress::reasons_for(const std::vector<std::string>& silent) const {
  struct group {
    std::string kind;
    std::string names;
    std::string reason;
  };
  std::vector<group> groups;
  for (const auto& name : silent) {
    const auto known = problems_.find(name);
    const auto reason = known != problems_.end() ? known->second : "it has not answered yet";
    const auto kind = kind_of(reason, name);
    const auto same = std::find_if(groups.begin(), groups.end(),
                                   [&kind](const auto& one) { return one.kind == kind; });
    if (same == groups.end())
      groups.push_back({kind, name, reason});
    else
      same->names += ", " + name;
  }
  std::string result;
  for (const auto& one : groups)
    result += (result.empty() ? "" : ", ") + one.names + " (" + one.reason + ")";
  return result;
}

std::vector<std::string> join_progress::unlinked_of(const std::vector<std::string>& voters,
                                                    const std::string& self) const {
  std::vector<std::string> result;
  for (const auto& name : voters)
    if (name != self && links_.count(name) == 0)
      result.push_back(name);
  return result;
}

std::string join_progress::cause(const std::vector<std::string>& voters,
                                 const std::string& self) const {
  const auto silent = unlinked_of(voters, self);
  if (silent.empty()) {
    if (!hindrance_.empty())
      return hindrance_;
    return formed_ ? "all voters are linked, but no leader has answered yet: see their logs"
                   : "all voters are linked, but none reports a cluster yet: they may be founding "
                     "one, so try again, and else see their logs";
  }
  auto text = "no link to " + reasons_for(silent);
  const auto enough = silent.size() * 2 < voters.size();
  // A voter that refuses this node is not lost, and a forced cluster would split the real one.
  const auto lost = std::ranges::count_if(silent, [this](const std::string& name) {
    const auto known = problems_.find(name);
    return known == problems_.end()
           || !(refusals_.contains(known->second) || net::is_certificate_refusal(known->second)
                || net::is_early_close(known->second));
  });
  const auto quorum_is_lost = static_cast<std::size_t>(lost) * 2 >= voters.size();
  // Too few voters then only seem to belong to the cluster.
  if (!quorum_is_lost && !enough)
    return text;
  if (!hindrance_.empty())
    text += "; " + hindrance_;
  else if (quorum_is_lost && !voters_.empty())
    text += "; more than half of its voters must answer: " + join_text(voters_, ", ")
            + ". Start them, or if they are lost for good see `paxtor store force-new-cluster "
              "--help`";
  else if (enough && !formed_)
    text += "; a new cluster needs all of its initial voters once";
  return text;
}

std::string join_progress::problem(const std::string& self) const {
  std::lock_guard guard{mutex_};
  if (!io_stalled_.empty())
    return io_stalled_;
  return replaced_.empty() ? cause(voters_, self) : replaced_;
}

bool join_progress::awaits_level() const {
  std::lock_guard guard{mutex_};
  return session::tells_of_old_level(hindrance_);
}

bool join_progress::about_to_found(const std::vector<std::string>& given,
                                   const std::string& self) const {
  std::lock_guard guard{mutex_};
  return !formed_ && hindrance_.empty() && unlinked_of(given, self).empty();
}

caf::error join_progress::explain(const std::vector<std::string>& given, const std::string& self,
                                  std::chrono::milliseconds waited) const {
  std::lock_guard guard{mutex_};
  if (refused_)
    return *refused_;
  if (left_)
    return make_error(errc::not_joined, "the node was told to leave while it joined");
  if (!replaced_.empty())
    return make_error(errc::wrong_cluster, replaced_);
  if (!taken_.empty())
    return make_error(errc::name_taken, taken_);
  const auto& voters = voters_.empty() ? given : voters_;
  const auto silent = unlinked_of(voters, self);
  const auto enough = silent.size() * 2 < voters.size();
  const auto refused = std::any_of(silent.begin(), silent.end(), [this](const auto& name) {
    const auto known = problems_.find(name);
    return known != problems_.end() && refusals_.count(known->second) != 0;
  });
  return make_error(refused && !enough ? errc::wrong_cluster : errc::timed_out,
                    "the cluster was not joined within " + seconds(waited) + ": "
                      + cause(voters, self));
}

} // namespace paxtor::actors
