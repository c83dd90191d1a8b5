#include "libpaxtor/registry/locks/wait_graph.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::registry {

namespace {

enum class progress { more, exhausted, met };

/// What an owner waits for, one key at a time: there may be very many.
class waits_of {
public:
  /// With `nested`, also what the requests inside it wait for.
  explicit waits_of(owner_it who, const nested_waits* nested = nullptr) : who_(who) {
    if (nested != nullptr) {
      inner_ = nested->lower_bound({who->first, {}});
      inner_end_ = nested->upper_bound({who->first, index{~std::uint64_t{0}}});
    }
  }

  [[nodiscard]] owner_it who() const { return who_; }

  /// Null: that was all.
  const wait* next() {
    while (current_ == nullptr || key_ == current_->missing.size()) {
      key_ = 0;
      if (who_->second.extra && own_ < who_->second.extra->waits.size())
        current_ = who_->second.extra->waits[own_++].get();
      else if (inner_ != inner_end_)
        current_ = (inner_++)->second;
      else
        return nullptr;
    }
    return &current_->missing[key_++];
  }

private:
  owner_it who_;
  std::size_t own_ = 0;
  nested_waits::const_iterator inner_{};
  nested_waits::const_iterator inner_end_{};
  const request* current_ = nullptr;
  std::size_t key_ = 0;
};

/// Breadth first over "waits for". Finds the path to one of `goals`.
class forward_search {
public:
  forward_search(const lock_graph& graph, const std::vector<owner_it>& goals,
                 const std::vector<lock_it>& wanted)
      : graph_(graph), goals_(goals) {
    for (auto key : wanted)
      add_segment(nobody_, key, key->second.queue ? key->second.queue->end() : place_it{},
                  index{~std::uint64_t{0}});
  }

  progress step() {
    if (open_.empty()) {
      if (found_.empty())
        return progress::exhausted;
      if (const auto* x = found_.front().next())
        add_segment(found_.front().who(), x->key, x->where, x->where->since);
      else
        found_.pop_front();
      return progress::more;
    }
    auto& here = open_.front();
    owner_it next = nobody_;
    if (!here.holder_done) {
      here.holder_done = true;
      next = here.key->second.who;
      const auto& seats = graph_.seats->of(here.key->second);
      here.next_seat = seats.begin();
      here.seats_left = canary("CYCLES_SKIP_SEATS") ? 0 : seats.size();
    } else if (here.seats_left > 0) {
      --here.seats_left;
      next = (here.next_seat++)->second.record->second.who;
    } else if (here.key->second.queue && here.at != here.stop) {
      next = here.at->who;
      ++here.at;
    } else {
      open_.pop_front();
      return progress::more;
    }
    if (next == nobody_ || next == here.from)
      return progress::more;
    if (std::ranges::find(goals_, next) != goals_.end()) {
      met_ = next->first;
      last_ = {here.from, here.key};
      return progress::met;
    }
    auto from = here.from;
    auto key = here.key;
    if (parents_.emplace(next->first, via{from, key}).second
        && !has_ended(*graph_.ended, next->first))
      found_.emplace_back(next, graph_.nested);
    return progress::more;
  }

  /// REQUIRES: step() said met.
  [[nodiscard]] std::vector<cycle_hop> path() const {
    std::vector<cycle_hop> result;
    auto hop = last_;
    for (; hop.from != nobody_; hop = parents_.at(hop.from->first))
      result.push_back({hop.from->first, hop.key});
    result.push_back({met_, hop.key});
    std::reverse(result.begin(), result.end());
    return result;
  }

private:
  struct via {
    owner_it from;
    lock_it key;
  };

  /// The owner of `key` and the places in [at, stop): what `from` waits for there.
  struct segment {
    owner_it from;
    lock_it key;
    place_it at;
    place_it stop;
    bool holder_done = false;
    seat_map::const_iterator next_seat{};
    std::size_t seats_left = 0;
  };

  struct mark {
    place_it upto;
    index since;
  };

  void add_segment(owner_it from, lock_it key, place_it stop, index since) {
    auto [seen, fresh] = walked_.try_emplace(&*key, mark{stop, since});
    if (fresh) {
      auto begin = key->second.queue ? key->second.queue->begin() : place_it{};
      open_.push_back({from, key, begin, stop});
    } else if (seen->second.since < since) {
      open_.push_back({from, key, seen->second.upto, stop, true});
      seen->second = mark{stop, since};
    }
  }

  lock_graph graph_;
  /// Also where the segments of the new request come from.
  owner_it nobody_ = graph_.owners->end();
  const std::vector<owner_it>& goals_;
  owner_id met_;
  std::deque<segment> open_;
  /// Owners whose own waits are to be followed, when `open_` is.
  std::deque<waits_of> found_;
  std::map<owner_id, via> parents_;
  // Asked for membership only, never walked: the order of addresses decides nothing.
  std::map<const void*, mark> walked_;
  via last_{};
};

/// Who waits, directly or not, for `starts`? Met: one of those that they are about to wait for.
class backward_search {
public:
  backward_search(const lock_graph& graph, std::vector<owner_it> starts,
                  const std::vector<lock_it>& wanted)
      : graph_(graph), wanted_(wanted), found_(std::move(starts)) {}

  progress step() {
    if (!open_.empty() && found_.empty()) {
      auto& here = open_.back();
      if (here.at == here.stop) {
        open_.pop_back();
        return progress::more;
      }
      found_.push_back((here.at++)->who);
    }
    if (!found_.empty()) {
      const auto next = found_.back();
      found_.pop_back();
      if (has_ended(*graph_.ended, next->first) || !seen_.insert(next->first).second)
        return progress::more;
      for (auto key : wanted_) {
        if (key->second.who == next || graph_.seats->find(key->second, next->first) != nullptr)
          return progress::met;
      }
      expand(next);
      return progress::more;
    }
    if (!holders_.empty()) {
      auto& here = holders_.back();
      auto key = here.next;
      if (key == graph_.no_lock || here.contended == 0) {
        holders_.pop_back();
        return progress::more;
      }
      here.next = key->second.next;
      if (key->second.queue || is_seat_name(key->first))
        --here.contended;
      key = graph_.seats->key_of(key);
      if (key->second.queue)
        add_segment(key, key->second.queue->begin(), index{0});
      return progress::more;
    }
    if (!waits_.empty()) {
      const auto* x = waits_.back().next();
      if (x == nullptr)
        waits_.pop_back();
      else if (std::find(wanted_.begin(), wanted_.end(), x->key) != wanted_.end())
        return progress::met;
      else if (auto behind = std::next(x->where); behind != x->key->second.queue->end())
        add_segment(x->key, behind, x->where->since.next());
      return progress::more;
    }
    return progress::exhausted;
  }

private:
  /// The places in [at, stop): all wait for one that was seen.
  struct segment {
    place_it at;
    place_it stop;
  };

  struct holder {
    lock_it next;
    std::uint32_t contended;
  };

  struct mark {
    place_it from;
    index since;
  };

  void expand(owner_it who) {
    if (who->second.contended != 0)
      holders_.push_back({who->second.held, who->second.contended});
    waits_.emplace_back(who);
    if (!who->second.extra)
      return;
    for (const auto& waiting : who->second.extra->waits)
      for (const auto id : waiting->enclosing)
        if (const auto outer = graph_.owners->find(id); outer != graph_.owners->end())
          found_.push_back(outer);
  }

  /// `since` is at or below that of `at`, and above that of the place before.
  void add_segment(lock_it key, place_it at, index since) {
    auto [seen, fresh] = walked_.try_emplace(&*key, mark{at, since});
    if (fresh) {
      open_.push_back({at, key->second.queue->end()});
    } else if (since < seen->second.since) {
      open_.push_back({at, seen->second.from});
      seen->second = mark{at, since};
    }
  }

  lock_graph graph_;
  const std::vector<lock_it>& wanted_;
  std::vector<owner_it> found_;
  std::vector<segment> open_;
  std::vector<holder> holders_;
  std::vector<waits_of> waits_;
  std::set<owner_id> seen_;
  std::map<const void*, mark> walked_;
};

} // namespace

std::optional<std::vector<cycle_hop>> find_cycle(const lock_graph& graph,
                                                 const std::vector<owner_it>& waiters,
                                                 const std::vector<lock_it>& wanted) {
  const std::vector<cycle_hop> none;
  if (wanted.empty() || canary("CYCLES_WAIT"))
    return none;
  forward_search forward{graph, waiters, wanted};
  backward_search backward{graph, waiters, wanted};
  auto behind = progress::more;
  for (std::size_t steps = 0; steps < max_cycle_steps; ++steps) {
    auto ahead = forward.step();
    if (ahead == progress::exhausted)
      return none;
    // The path is always the forward search's own, so that every replica names the same cycle.
    if (ahead == progress::met)
      return forward.path();
    if (behind == progress::more)
      behind = backward.step();
    if (behind == progress::exhausted)
      return none;
  }
  return std::nullopt;
}

} // namespace paxtor::registry
