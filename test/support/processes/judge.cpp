#include "test/support/processes/judge.hpp"

#include <algorithm>
#include <set>

#include "test/support/processes/books.hpp"

namespace paxtor::storm {

namespace {

constexpr std::size_t most_lines = 100;

std::string text_ms(boot_time time) {
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(time).count();
  return std::to_string(us / 1000) + "." + std::to_string(us % 1000 / 100) + " ms";
}

std::string who(const ownership& one) {
  return one.life + (one.token != 0 ? " (token " + std::to_string(one.token) + ")" : "");
}

struct excuse {
  const ownership* who = nullptr;
  bool stall = false;
  /// How long it lasted after its thaw.
  boot_time ran_on{};
};

class bench {
public:
  bench(const history& all, const judge_options& options) : all_(all), options_(options) {}

  verdict run() {
    for (const auto& line : all_.problems)
      complain(line);
    std::map<std::string, std::vector<ownership>> by_key;
    for (const auto& one : all_.owners) {
      auto owner = one;
      count(owner);
      if (owner.end && (owner.killed || died(owner)))
        *owner.end += options_.outlive;
      // It has been complained of.
      if (owner.end)
        by_key[owner.key].push_back(owner);
    }
    for (auto& [key, owners] : by_key) {
      judge_key(key, owners);
      judge_delays(key, owners);
    }
    std::map<std::pair<std::string, std::string>, std::vector<sighting>> by_observer;
    for (const auto& one : all_.sightings)
      by_observer[{one.life, one.key}].push_back(one);
    const std::vector<ownership> none;
    for (const auto& [observer, reports] : by_observer) {
      const auto owners = by_key.find(observer.second);
      judge_observer(reports, owners != by_key.end() ? owners->second : none);
    }
    result_.keys = by_key.size();
    result_.tokens = tokens_.size();
    result_.entries = all_.entries.size();
    return std::move(result_);
  }

private:
  void complain(const std::string& line) {
    if (result_.wrong.size() < most_lines)
      result_.wrong.push_back(line);
  }

  void count(const ownership& one) {
    ++(one.token != 0 ? result_.ownerships : result_.lives);
    if (one.token != 0)
      tokens_.insert(one.token);
    if (one.strict)
      ++result_.strict;
    if (one.killed)
      ++result_.killed;
    if (died(one))
      ++result_.died;
  }

  /// It ended with its process.
  [[nodiscard]] bool died(const ownership& one) const {
    const auto life = all_.lives.find(one.life);
    return one.end && life != all_.lives.end() && life->second.dead == one.end;
  }

  void judge_key(const std::string& key, std::vector<ownership>& owners) {
    std::sort(owners.begin(), owners.end(), [](const ownership& a, const ownership& b) {
      return std::pair{a.begin, a.token} < std::pair{b.begin, b.token};
    });
    // Those that had not ended when the one before began.
    std::vector<const ownership*> open;
    // The one with the highest token so far.
    const ownership* highest = nullptr;
    for (const auto& next : owners) {
      std::erase_if(open, [&](const ownership* one) { return *one->end <= next.begin; });
      for (const auto* one : open)
        judge_pair(key, *one, next);
      open.push_back(&next);
      if (next.token == 0)
        continue;
      if (highest != nullptr && next.token == highest->token)
        complain(key + ": one token, two owners: " + who(*highest) + " and " + who(next));
      else if (highest != nullptr && next.token < highest->token
               && !excused(next, next.begin, next.begin))
        complain(key + ": " + who(next) + " began " + text_ms(next.begin - highest->begin)
                 + " after " + who(*highest) + ", and has the lower token");
      if (highest == nullptr || next.token > highest->token)
        highest = &next;
    }
  }

  /// R14. `owners` are in the order of their beginnings.
  void judge_delays(const std::string& key, const std::vector<ownership>& owners) {
    for (auto dead = owners.begin(); dead != owners.end(); ++dead) {
      // The delay of a frozen owner may begin before the owner has ended.
      if (dead->delay == boot_time{0} || !(dead->killed || died(*dead))
          || was_frozen(dead->life, *dead->end, *dead->end))
        continue;
      const auto next = std::find_if(dead, owners.end(),
                                     [&](const ownership& one) { return one.token > dead->token; });
      if (next == owners.end())
        continue;
      ++result_.delays;
      if (next->begin < *dead->end + dead->delay)
        complain(key + ": " + who(*next) + " began " + text_ms(next->begin - *dead->end)
                 + " after the end of " + who(*dead) + ", whose lock delay is "
                 + text_ms(dead->delay));
    }
  }

  /// R13: the reports of one observer of an exclusive key, in the order of time.
  void judge_observer(const std::vector<sighting>& reports, const std::vector<ownership>& owners) {
    // The lowest token that a report may still have.
    std::uint64_t lowest = 0;
    std::uint64_t last_seen = 0;
    const sighting* before = nullptr;
    for (const auto& report : reports) {
      ++result_.reports;
      result_.unsure += report.current ? 0 : 1;
      const auto about = report.key + ": the observer in " + report.life + " at "
                         + std::to_string(report.at.count());
      for (const auto& owner : owners) {
        // An observer reads only after it has handled the report before.
        if (before != nullptr && owner.begin < before->at)
          lowest = std::max(lowest, owner.token);
        if (owner.token == report.token && owner.life != report.note)
          complain(about + " takes " + who(owner) + " for '" + report.note + "'");
      }
      if (report.token != 0 && report.token < lowest)
        complain(about + " goes back to token " + std::to_string(report.token));
      if (before != nullptr && is_late(*before, report.at, owners))
        complain(about + " has reported an old holder as current for "
                 + text_ms(report.at - before->at));
      last_seen = std::max(last_seen, report.token);
      // A holder that was seen to be gone does not come back.
      lowest = std::max(lowest, last_seen + (report.current && report.token == 0 ? 1 : 0));
      before = &report;
    }
  }

  /// True if `report` was the observer's last one until `next`, long after another owner began.
  [[nodiscard]] bool is_late(const sighting& report, boot_time next,
                             const std::vector<ownership>& owners) const {
    if (report.token == 0 || options_.observer_lag == boot_time{0})
      return false;
    const auto heir = std::ranges::find_if(
      owners, [&report](const ownership& one) { return one.token > report.token; });
    if (heir == owners.end())
      return false;
    const auto since = std::max(heir->begin, report.at);
    return next - since > options_.observer_lag && !was_frozen(report.life, since, next);
  }

  /// True if the process was frozen at some time in this span, or thawed a moment before it.
  [[nodiscard]] bool was_frozen(const std::string& name, boot_time from, boot_time until) const {
    const auto life = all_.lives.find(name);
    return life != all_.lives.end()
           && std::ranges::any_of(life->second.freezes, [&](const freeze& cold) {
                return cold.from <= until && cold.until + options_.thaw >= from;
              });
  }

  /// `b` began while `a` had not ended.
  void judge_pair(const std::string& key, const ownership& a, const ownership& b) {
    const auto until = std::min(*a.end, *b.end);
    // The frozen one must be the earlier owner; of singletons no token is known.
    auto why = a.token <= b.token ? excused(a, b.begin, until) : std::nullopt;
    if (!why && b.token <= a.token)
      why = excused(b, b.begin, until);
    if (!why) {
      complain(key + ": two owners for " + text_ms(until - b.begin) + ": " + who(a) + " from "
               + std::to_string(a.begin.count()) + " to " + std::to_string(a.end->count()) + ", "
               + who(b) + " from " + std::to_string(b.begin.count()));
      return;
    }
    const bool fresh = overtaken_.insert(why->who).second;
    if (fresh)
      ++(why->stall ? result_.after_stall : result_.after_thaw);
    result_.ran_on = std::max(result_.ran_on, why->ran_on);
  }

  /// That `one` was frozen all the time from `from` to `until`, or thawed a moment before.
  [[nodiscard]] std::optional<excuse> excused(const ownership& one, boot_time from,
                                              boot_time until) const {
    const auto life = all_.lives.find(one.life);
    // F5: only proof of its end takes a lock from a strict owner.
    if (one.strict || life == all_.lives.end())
      return std::nullopt;
    excuse result;
    result.who = &one;
    auto covered = from;
    for (const auto& cold : life->second.freezes) {
      if (cold.from > covered)
        break;
      if (cold.until + options_.thaw < covered)
        continue;
      result.stall = cold.stall;
      result.ran_on = std::max(boot_time{0}, *one.end - cold.until);
      covered = cold.until + options_.thaw;
      if (covered >= until)
        return result;
    }
    return std::nullopt;
  }

  const history& all_;
  const judge_options options_;
  verdict result_;
  std::set<std::uint64_t> tokens_;
  std::set<const ownership*> overtaken_;
};

} // namespace

verdict judge(const history& all, const judge_options& options) {
  auto result = bench{all, options}.run();
  const auto books = judge_books(all.bank);
  result.transfers = books.transfers;
  result.audits = books.audits;
  result.outcomes = books.outcomes;
  for (const auto& finding : books.wrong)
    if (result.wrong.size() < 100)
      result.wrong.push_back(finding);
  return result;
}

} // namespace paxtor::storm
