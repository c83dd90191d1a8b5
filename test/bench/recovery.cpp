/// Many locks are held: how long a voter that was killed needs until it serves again, how long a
/// blank standby needs, and how long others wait meanwhile.

#include <optional>
#include <stdexcept>
#include <thread>

#include "test/bench/kills.hpp"
#include "test/support/processes/held_locks.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

constexpr std::chrono::minutes recovery_time{5};

/// Polls `done`; throws after `recovery_time`.
template <class Predicate>
void wait_until(const std::string& what, Predicate done) {
  const auto deadline = clock::now() + recovery_time;
  while (!done()) {
    if (clock::now() > deadline)
      throw std::runtime_error("timed out waiting until " + what);
    std::this_thread::sleep_for(milliseconds{1});
  }
}

/// The last slot that a node knows to be decided, and all before it; 0 while it reads its store.
std::uint64_t decided_upto(test_member& node) {
  const auto answer = node.ask({{"op", "status"}}, recovery_time);
  const json::json_pointer field{"/status/log/learner/decided_upto"};
  return answer.contains(field) ? answer[field].get<std::uint64_t>() : 0;
}

/// Waits until `node` has what `leader` has now. (It is always some slots behind: a follower hears
/// of decisions with the next heartbeat.)
void wait_caught_up(test_member& node, test_member& leader) {
  const auto goal = decided_upto(leader);
  wait_until("node " + node.name + " has caught up", [&] { return decided_upto(node) >= goal; });
}

json seconds_since(clock::time_point start) {
  return std::chrono::duration<double>(clock::now() - start).count();
}

class recovery_run {
public:
  recovery_run(const recovery_options& how, const progress_text& say)
      : how_(how),
        say_(say),
        nodes_{{"a", "b", "c"}, {"--ttl", how.ttl}, -1, how.store_under},
        here_(join_test_cluster(nodes_, how.ttl)),
        probe_(*here_, json{"bench", "probe"}) {}

  json measure() {
    json result{{"locks", how_.locks}, {"ttl", how_.ttl}};
    result["taking"] = take_locks();
    for (int run = 0; run < how_.runs; ++run)
      result["follower_again"].push_back(follower_again(run));
    result["slots"] = fill_slots();
    result["all_again"] = all_again();
    result["standby"] = standby();
    result["owners_ended"] = held_->ended();
    return result;
  }

private:
  json take_locks() {
    const auto start = clock::now();
    (void)probe_.take();
    held_.emplace(*here_, lock_range{{"bench", "held"}, 0, how_.locks});
    auto next_line = start + std::chrono::seconds{2};
    while (held_->granted() < how_.locks) {
      if (held_->ended() > 0)
        throw std::runtime_error("a lock was not granted: " + held_->error());
      std::this_thread::sleep_for(milliseconds{1});
      if (clock::now() >= next_line) {
        say_(std::to_string(held_->granted()) + " of " + std::to_string(how_.locks)
             + " locks are held");
        next_line += std::chrono::seconds{2};
      }
    }
    return {{"seconds", seconds_since(start)}, {"waits", probe_.take().summary()}};
  }

  /// SIGKILL, and another process on the same data directory: until it has its session, and until
  /// it knows all that is decided.
  json follower_again(int run) {
    const auto leader = leader_of(nodes_);
    const auto& all = nodes_.members();
    const auto number = static_cast<std::size_t>(run) % all.size();
    const auto name =
      all[number]->name != leader ? all[number]->name : all[(number + 1) % all.size()]->name;
    (void)probe_.take();
    const auto start = clock::now();
    auto& again = nodes_.start_again(name);
    again.require_ready(recovery_time);
    json row{{"node", name}, {"ready_seconds", seconds_since(start)}};
    wait_caught_up(again, nodes_.member(leader));
    row["caught_up_seconds"] = seconds_since(start);
    row["waits"] = probe_.take().summary();
    say_("follower " + name + " serves again after "
         + show_seconds(row["caught_up_seconds"].get<double>()));
    return row;
  }

  /// Makes the log longer, a command or two a slot: what a leader recovers after a kill of all. At
  /// most as long as until the next snapshot, of course.
  std::uint64_t fill_slots() {
    auto& leader = nodes_.member(leader_of(nodes_));
    const auto before = decided_upto(leader);
    auto filled = std::uint64_t{0};
    auto next_line = clock::now();
    wait_until("the log was filled", [&] {
      filled = decided_upto(leader) - before;
      if (how_.slots > 0 && clock::now() >= next_line) {
        say_(std::to_string(filled) + " of " + std::to_string(how_.slots) + " slots are filled");
        next_line += std::chrono::seconds{2};
      }
      return filled >= how_.slots;
    });
    return filled;
  }

  json all_again() {
    const auto before = held_->ended();
    for (const auto& one : nodes_.members())
      one->child().kill_now();
    (void)probe_.take();
    const auto start = clock::now();
    for (const auto* name : {"a", "b", "c"})
      nodes_.start_again(name);
    wait_until("locks are granted again", [&] { return probe_.heard(); });
    json row{{"granted_seconds", seconds_since(start)}};
    for (const auto& one : nodes_.members())
      one->require_ready(recovery_time);
    row["ready_seconds"] = seconds_since(start);
    row["owners_ended"] = held_->ended() - before;
    say_("all voters were killed: a lock is granted again after "
         + show_seconds(row["granted_seconds"].get<double>()));
    return row;
  }

  json standby() {
    const auto leader = leader_of(nodes_);
    (void)probe_.take();
    const auto start = clock::now();
    auto& blank = nodes_.start_standby("d");
    blank.require_ready(recovery_time);
    wait_caught_up(blank, nodes_.member(leader));
    json row{{"seconds", seconds_since(start)}, {"waits", probe_.take().summary()}};
    say_("a blank standby has caught up after " + show_seconds(row["seconds"].get<double>()));
    return row;
  }

  static std::string show_seconds(double seconds) { return show_micros(seconds * 1'000'000); }

  const recovery_options& how_;
  const progress_text& say_;
  test_cluster nodes_;
  std::unique_ptr<client> here_;
  lock_probe probe_;
  std::optional<held_locks> held_;
};

} // namespace

json bench_recovery(const recovery_options& how, const progress_text& say) {
  return recovery_run{how, say}.measure();
}

} // namespace paxtor::tools
