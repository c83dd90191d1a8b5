#pragma once

/// \file
/// A registry with hosts that obey their orders, for tests.

#include <array>
#include <set>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/registry/singletons/failure_policy.hpp"
#include "libpaxtor/registry/singletons/mover.hpp"
#include "test/unit/registry_fixture.hpp"

namespace paxtor::registry::test {

inline constexpr const char* aborted = "killed by signal 6 (SIGABRT)";
inline constexpr const char* killed = "killed by signal 9 (SIGKILL)";
inline constexpr const char* unknown_end = "the process has ended; its exit status is unknown";

inline singleton_spec job(activation activate = activation::usual) {
  singleton_spec spec;
  spec.type = "job";
  spec.activate = activate;
  return spec;
}

/// A cluster whose hosts obey their orders when `settle` is called.
struct cluster_world : world {
  std::map<std::string, session_id> hosts;
  std::map<std::string, node_id> nodes;
  /// Hosts that cannot start anything.
  std::set<std::string> broken;
  /// Keys whose hosts decline each offer.
  std::set<term> busy_keys;
  std::map<session_id, std::size_t> obeyed;
  session_id caller;

  /// An older `level` is reached by a raise from level 0.
  explicit cluster_world(int count, bool voters = false, std::uint64_t level = newest_level)
      : world(level == newest_level ? level : 0) {
    if (level < newest_level)
      begin_epoch(1);
    caller = join("caller");
    if (level > reg.standing().level)
      apply(set_level{level, reg.epoch()});
    for (int i = 1; i <= count; ++i)
      add_host("h" + std::to_string(i), voters);
  }

  static std::string secret() { return std::string(min_secret_bytes, 's'); }

  void add_host(const std::string& name, bool voter = false, std::uint64_t nth = 1) {
    if (nth == 1)
      nodes[name] = node_id{next_node++};
    open_session opening{nodes.at(name), nth, name, {}, {"job", "task"}, {}, 0, sha256(secret())};
    if (voter)
      opening.labels[votes_label] = "yes";
    hosts[name] = ask(opening).opened;
    reap_all();
  }

  /// The image restores to the same image, whatever the state is.
  void check_image() const {
    machine copy;
    REQUIRE(copy.restore(reg.image()));
    CHECK(copy.image().view() == reg.image().view());
  }

  void reap_all() {
    while (reg.has_to_reap())
      apply(reap{});
    check_image();
  }

  void die(const std::string& name, const char* how, std::uint64_t culprit_hash = 0) {
    hosts.erase(name);
    apply(certify_end{nodes.at(name), {}, end_reason::process_died, secret(), how, culprit_hash});
    reap_all();
  }

  /// The singleton ends the process of its host, and only the guardian names it.
  void crash(const std::string& name) {
    die(host(name), aborted, culprit_hash_of(key(name).text()));
    settle();
  }

  void expire(const std::string& name) {
    apply(expire_session{hosts.extract(name).mapped(), reg.epoch()});
    reap_all();
  }

  /// As a leader does it: only while the registry needs the clock.
  void pass(std::uint64_t ms) {
    for (; ms >= 500 && reg.needs_clock(); ms -= 500) {
      apply(advance_clock{reg.epoch(), 500, ttl_ms});
      while (reg.has_to_reap())
        apply(reap{});
    }
    check_image();
  }

  void obey(const std::string& name, session_id host, const effect& order) {
    if (const auto* start = std::get_if<start_singleton>(&order)) {
      if (broken.contains(name))
        ask(start_failed{from(host), start->name, start->grant, "no database on " + name});
      else
        ask(started{from(host), start->name, start->grant, local_actor_id{start->grant.value}});
    } else if (const auto* end = std::get_if<hand_over>(&order)) {
      if (end->offer.valid() && busy_keys.contains(end->name))
        ask(move_declined{from(host), end->name, end->grant, end->offer, "a job runs"});
      else
        ask(singleton_exited{from(host), end->name, end->grant, false, "handed over"});
    }
  }

  void settle() {
    for (bool busy = true; std::exchange(busy, false);)
      for (const auto& [name, host] : hosts)
        for (auto& done = obeyed[host]; done < told[host].size(); busy = true)
          obey(name, host, effect{told[host][done++]});
    check_image();
  }

  answer use(const std::string& name, singleton_spec spec = job()) {
    return ask(resolve{from(caller), key(name), std::move(spec)});
  }

  void run(const std::string& name, singleton_spec spec = job()) {
    REQUIRE(use(name, std::move(spec)).code == status::starting);
    settle();
  }

  [[nodiscard]] std::optional<singleton_report> find(const std::string& name) const {
    return query(query_name{key(name)});
  }

  [[nodiscard]] singleton_report report(const std::string& name) const {
    const auto found = find(name);
    REQUIRE(found);
    return found.value_or(singleton_report{});
  }

  [[nodiscard]] std::string state(const std::string& name) const {
    static const std::array<std::string, 7> words{
      "starting", "running", "moving", "stopping", "backing_off", "waiting", "quarantined"};
    const auto found = find(name);
    return found ? words.at(static_cast<std::size_t>(found->state)) : "absent";
  }

  [[nodiscard]] std::string host(const std::string& name) const { return report(name).node; }

  void quit(const std::string& name) {
    const auto now = report(name);
    ask(singleton_exited{from(hosts.at(now.node)), key(name), token{now.token}, false, "done"});
  }

  template <class Report>
  Report answered(const command& order) {
    const auto reply = ask(order);
    REQUIRE(reply.code == status::ok);
    registry::report decoded;
    REQUIRE(decode(reply.value, decoded));
    return std::get<Report>(decoded);
  }

  drain_report drain(const std::string& name, bool retry = false) {
    return answered<drain_report>(registry::drain{from(caller), name, true, retry});
  }

  answer order(control_action action, const std::string& name, const std::string& node = {}) {
    return ask(control{from(caller), key(name), action, node});
  }

  void quarantine(const std::string& name) {
    crash(name);
    crash(name);
    REQUIRE(state(name) == "quarantined");
  }
};

} // namespace paxtor::registry::test
