#pragma once

/// \file
/// Voters and standbys whose membership changes, and agents, joined by links that deliver at once
/// unless one end is down. Nothing is relayed: agents find the leader by hints.
/// Time goes on by hand.

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/storage/memory_store.hpp"
#include "test/support/ground/voter.hpp"

namespace paxtor::session::test {

using namespace std::chrono_literals;

class membership_world {
public:
  /// Voters a, b, c with the ids 1, 2, 3.
  /// `old`: the state that their stores begin with, if any. `down`: these do not run.
  explicit membership_world(founding_options how = {.first_start = true},
                            const registry::machine* old = nullptr,
                            const std::vector<voter_id>& down = {})
      : options(how) {
    found(3, old);
    for (const auto id : down)
      kill(id);
    REQUIRE(until([this] { return leader().has_value(); }));
  }

  /// With agents n0, n1 and so on. The voters know the time of day, which is `wall`.
  membership_world(std::size_t voters, std::size_t agents) : has_wall_clock_(true) {
    found(voters);
    for (std::size_t i = 0; i < agents; ++i) {
      node_info info;
      info.id = id_of(i);
      info.name = "n" + std::to_string(i);
      agents_.try_emplace(info.id, info, lease_options{}, voters_now(), generator{i + 1}, now);
    }
  }

  /// A blank store if the id is new; else what it kept. `at`: not at its usual address.
  void start(voter_id id, const std::string& name, const std::string& at = {}) {
    auto& one = all_[id];
    one.name = name;
    if (!one.store)
      one.store = std::make_unique<storage::memory_store>(id);
    auto state = one.store->load().state;
    lease_options leases{.founding = options};
    leases.alone = promises[id];
    one.x.emplace(state, initial_, timing_for(3s), bounds, leases,
                  generator{id.value * 7 + ++starts_}, now);
    one.x->introduce(name, at.empty() ? address(id) : at);
    // What its links' hellos tell in production.
    one.x->ask_of(voters_now());
  }

  void kill(voter_id id) {
    all_.at(id).x.reset();
    for (auto& [ignored, x] : agents_)
      x.link_down(now, id);
  }

  /// Its writes are not durable until they are let go.
  void hold_disk(voter_id id) { held_.insert(id); }
  void release_disk(voter_id id) { held_.erase(id); }

  void run(duration by) {
    for (auto end = now + by; now < end; now += 5ms) {
      if (has_wall_clock_)
        unix_ms = static_cast<std::uint64_t>(wall().time_since_epoch().count());
      for (auto& [id, one] : all_)
        if (one.x)
          one.x->tick(now, unix_ms);
      for (auto& [id, x] : agents_)
        x.tick(now);
      settle();
    }
  }

  void settle() {
    for (bool busy = true; busy;) {
      busy = false;
      for (auto& [id, x] : all_)
        if (x.x)
          busy = pump(id, x) || busy;
      for (auto& [id, x] : agents_)
        busy = pump(id, x) || busy;
    }
  }

  bool until(const std::function<bool()>& done, duration within = 20s) {
    for (auto end = now + within; now < end && !done();)
      run(5ms);
    return done();
  }

  [[nodiscard]] std::optional<voter_id> leader() const {
    for (const auto& [id, one] : all_)
      if (one.x && one.x->state().leading && one.x->get_proposer().settled())
        return id;
    return std::nullopt;
  }

  [[nodiscard]] ground::voter& at(voter_id id) { return *all_.at(id).x; }

  void kill_node(std::size_t i) { agents_.erase(id_of(i)); }
  [[nodiscard]] agent& node(std::size_t i) { return agents_.at(id_of(i)); }

  template <class T>
  std::vector<T> heard(std::size_t i) {
    std::vector<T> result;
    for (auto& x : notices_[id_of(i)])
      if (auto* y = std::get_if<T>(&x))
        result.push_back(*y);
    return result;
  }

  std::vector<granted> grants(std::size_t i) {
    std::vector<granted> result;
    for (auto& x : heard<completion>(i))
      if (auto* y = std::get_if<granted>(&x))
        result.push_back(*y);
    return result;
  }

  std::vector<event> events(voter_id of) {
    std::vector<event> result;
    for (const auto& x : events_[of])
      result.push_back(x.what);
    return result;
  }

  [[nodiscard]] wall_time wall() const {
    return wall_time{std::chrono::duration_cast<std::chrono::milliseconds>(now.time_since_epoch())};
  }

  /// The leader's answer now.
  voter_set ask(change_voters what) {
    REQUIRE(until([this] { return leader().has_value(); }));
    what.id = ++questions_;
    at(*leader()).step(now, operator_node, what);
    settle();
    REQUIRE(answers_.count(what.id) == 1);
    return answers_.at(what.id);
  }

  /// Asks until it is done or refused; the last answer.
  voter_set change(const change_voters& what, duration within = 20s) {
    voter_set last;
    (void)until(
      [&] {
        last = ask(what);
        return last.state != change_state::waiting;
      },
      within);
    return last;
  }

  [[nodiscard]] std::string names() {
    std::string result;
    for (const auto& who : at(*leader()).get_learner().voters().members)
      result += who.name;
    return result;
  }

  /// Something is decided.
  bool commit() {
    if (!until([this] { return leader().has_value(); }))
      return false;
    const auto first = leader();
    registry::open_session what;
    what.node = node_id{1000 + ++sessions_};
    what.name = "n" + std::to_string(sessions_);
    const auto before = at(*first).get_learner().last_index();
    at(*first).step(now, what.node, submit{{encode(registry::command{what})}});
    return until([&] {
      const auto l = leader();
      return l && at(*l).get_learner().last_index() > before;
    });
  }

  static node_id id_of(std::size_t agent_number) { return node_id{200 + agent_number}; }
  static std::string name_of(voter_id id) { return {static_cast<char>('a' + id.value - 1)}; }
  static std::string address(voter_id id) { return "10.0.0." + std::to_string(id.value) + ":4800"; }

  time_point now{1h};
  paxos::limits bounds;
  /// For each voter from its next start on.
  founding_options options{.first_start = true};
  /// S11: what each voter shares with its node from its next start on.
  std::map<voter_id, std::shared_ptr<sole_voter>> promises;
  /// The time of day; 0: not known.
  std::uint64_t unix_ms = 0;
  /// Agents that reach nobody.
  std::map<node_id, bool> cut;

private:
  struct one {
    std::string name;
    std::unique_ptr<storage::memory_store> store;
    std::vector<paxos::write> writing;
    std::optional<ground::voter> x;
  };

  static constexpr node_id operator_node{500};

  [[nodiscard]] std::vector<voter_id> voters_now() const {
    std::vector<voter_id> result;
    const auto l = leader();
    const auto& voters = l ? all_.at(*l).x->get_learner().voters() : initial_;
    for (const auto& who : voters.members)
      result.push_back(who.id);
    return result;
  }

  void found(std::size_t voters, const registry::machine* old = nullptr) {
    for (std::uint64_t i = 1; i <= voters; ++i)
      initial_.members.push_back({voter_id{i}, name_of(voter_id{i}), {}});
    for (const auto& who : initial_.members) {
      if (old != nullptr) {
        const paxos::write_snapshot image{slot{1}, old->standing().last, initial_, old->image()};
        auto& store = all_[who.id].store = std::make_unique<storage::memory_store>(who.id);
        REQUIRE(store->append({{write_id{1}, {image, paxos::write_truncate{slot{1}}}}}).ok());
      }
      start(who.id, who.name);
    }
  }

  bool pump(node_id id, agent& from) {
    auto out = from.take_output();
    for (auto& y : out.notices)
      notices_[id].push_back(std::move(y));
    for (auto& y : out.send)
      if (auto i = all_.find(y.voter); i != all_.end() && i->second.x && !cut[id])
        i->second.x->step(now, id, std::move(y.what));
    return !out.send.empty() || !out.notices.empty();
  }

  bool pump(voter_id id, one& from) {
    auto out = from.x->take_output();
    bool busy = !out.send.empty() || !out.to_nodes.empty() || !out.to_voters.empty();
    events_[id].insert(events_[id].end(), out.events.begin(), out.events.end());
    for (auto& what : out.writes)
      from.writing.push_back(std::move(what));
    if (!from.writing.empty() && held_.count(id) == 0) {
      busy = true;
      REQUIRE(from.store->append(from.writing).ok());
      from.x->persisted(now, from.writing.back().id);
      from.writing.clear();
    }
    for (auto& y : out.send)
      for (auto to : y.to)
        if (auto i = all_.find(to); i != all_.end() && i->second.x)
          i->second.x->step(now, paxos::envelope{id, to, y.to_role, y.what});
    for (auto& y : out.to_voters)
      if (auto i = all_.find(y.voter); i != all_.end() && i->second.x)
        i->second.x->step(now, node_id{id.value + 100}, y.what);
    for (auto& y : out.to_nodes)
      if (auto* answer = std::get_if<read_answer>(&y.what); answer && y.node == operator_node) {
        registry::report told;
        REQUIRE(registry::decode(answer->what, told));
        answers_[answer->id] = std::get<voter_set>(told);
      } else if (auto i = agents_.find(y.node); i != agents_.end() && !cut[y.node]) {
        i->second.step(now, id, y.what);
      }
    return busy;
  }

  paxos::configuration initial_;
  std::map<voter_id, one> all_;
  std::map<node_id, agent> agents_;
  std::map<node_id, std::vector<notice>> notices_;
  std::map<voter_id, std::vector<registry::told_event>> events_;
  bool has_wall_clock_ = false;
  std::set<voter_id> held_;
  std::map<std::uint64_t, voter_set> answers_;
  std::uint64_t questions_ = 0;
  std::uint64_t sessions_ = 0;
  std::uint64_t starts_ = 0;
};

} // namespace paxtor::session::test
