// A backup's download from a leader, and the rule by which restored voters form a cluster.

#include <doctest/doctest.h>

#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/paxos/formation.hpp"
#include "libpaxtor/paxos/seed.hpp"
#include "libpaxtor/session/voter/applier.hpp"
#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "test/unit/paxos_help.hpp"

namespace paxtor::session::backup_test {

using namespace paxos::test;

namespace {

/// The applier of a voter whose log has one put in each slot, with a snapshot every 20 slots.
class serving_voter {
public:
  explicit serving_voter(voter_id id, bool legacy = false)
      : log_(blank(id), three(), {}, small_limits(), now_) {
    if (legacy)
      log_.expect_legacy_log();
    registry::open_session open;
    open.node = node_id{50};
    open.name = "writer";
    decide(value(encode(registry::command{open})));
  }

  void decide(const paxos::batch& slot_value) {
    const auto next = log_.get_learner().decided_upto().next();
    log_.step(now_, d, paxos::learned_values{next, {slot_value}, next});
    log_.tick(now_);
    for (auto out = log_.take_output(); !out.empty(); out = log_.take_output()) {
      if (out.want_snapshot)
        log_.snapshot_made(out.want_snapshot->upto,
                           make_image(*out.want_snapshot).value_or(blob{}));
      for (const auto& write : out.writes)
        log_.persisted(write.id);
    }
  }

  void put(int count) {
    for (int i = 0; i < count; ++i) {
      registry::put entry;
      ++puts_;
      entry.from = {session_id{1}, seq{puts_}, seq{puts_}};
      entry.bucket = "b";
      entry.key = term::from_canonical(std::to_string(puts_));
      entry.value = "\"a value\"";
      decide(value(encode(registry::command{entry})));
    }
  }

  /// Lets so much time pass that the learner forgets every download.
  void idle() {
    for (int i = 0; i < 3; ++i)
      log_.tick(now_ += std::chrono::minutes{1});
  }

  /// Passes a confirmed read to the applier, and returns the parts that it sends.
  std::vector<registry::backup_part> read(registry::backup_cursor cursor, slot confirmed_upto) {
    cursor.max_bytes = 64;
    leader_news news;
    news.reads.push_back({node_id{7}, 1, registry::query_counts{0, cursor}, confirmed_upto, {}});
    log_.hear(news);
    std::vector<registry::backup_part> parts;
    for (const auto& sent : log_.take_output().to_nodes) {
      registry::report report;
      REQUIRE(registry::decode(std::get<read_answer>(sent.what).what, report));
      parts.push_back(std::get<registry::backup_part>(report));
    }
    return parts;
  }

  void serve(backup_download& download) {
    download.add(read(download.cursor(), log_.get_learner().decided_upto()).at(0));
  }

  void serve_all(backup_download& download) {
    for (int i = 0; i < 1000 && !download.complete(); ++i)
      serve(download);
    REQUIRE(download.complete());
  }

  [[nodiscard]] blob image() const { return log_.machine().image(); }
  [[nodiscard]] const paxos::learner& learner() const { return log_.get_learner(); }

private:
  static paxos::limits small_limits() {
    paxos::limits bounds;
    bounds.snapshot_entries = 20;
    bounds.slots_kept = 2;
    return bounds;
  }

  time_point now_ = start;
  applier log_;
  std::uint64_t puts_ = 0;
};

blob image_of(const backup_download& download) {
  const auto state = download.replay_all();
  REQUIRE_MESSAGE(state, state.why());
  return state->image;
}

std::uint64_t entries_in(const blob& image) {
  registry::machine state;
  REQUIRE(state.restore(image));
  return state.ask(registry::query_counts{}).entries;
}

/// One of the voters a, b and c, with a store that holds `seed` unless that is empty.
struct founder {
  founder(const std::string& name, voter_id id, const std::string& seed)
      : node_name(name), store(seeded(id, seed)), rule(name, {"a", "b", "c"}, store) {}

  static paxos::recovered seeded(voter_id id, const std::string& seed) {
    auto state = blank(id);
    if (!seed.empty())
      state.seed = paxos::write_snapshot{slot{40}, index{90}, {}, blob{seed}};
    return state;
  }

  void hear(const founder& peer) {
    rule.step(peer.rule.report());
    for (auto all = rule.take_writes(); !all.empty(); all = rule.take_writes())
      for (const auto& write : all) {
        store.formation = std::get<paxos::write_formation>(write.ops.at(0));
        last_write = write.ops;
        rule.persisted(write.id);
      }
  }

  void restart() { rule = paxos::formation{node_name, {"a", "b", "c"}, store}; }
  [[nodiscard]] bool formed() const { return rule.state() == paxos::formation::phase::formed; }

  std::string node_name;
  paxos::recovered store;
  paxos::formation rule;
  std::vector<paxos::write_op> last_write;
};

std::deque<founder> founders(const std::vector<std::string>& seeds) {
  std::deque<founder> all;
  all.emplace_back("a", a, seeds.at(0));
  all.emplace_back("b", b, seeds.at(1));
  all.emplace_back("c", c, seeds.at(2));
  return all;
}

void exchange_reports(std::deque<founder>& all, int rounds = 4) {
  for (int round = 0; round < rounds; ++round)
    for (auto& from : all)
      for (auto& to : all)
        if (&from != &to)
          to.hear(from);
}

} // namespace

TEST_CASE("backup: the download replays to the leader's state, with and without a snapshot") {
  for (const int puts : {0, 5, 19, 20, 47}) {
    CAPTURE(puts);
    serving_voter leader{a};
    leader.put(puts);
    backup_download download;
    leader.serve_all(download);
    CHECK(download.restarts() == 0);
    CHECK(image_of(download) == leader.image());
    CHECK(download.replay_all()->upto == leader.learner().decided_upto());
    CHECK(download.replay_all()->last == leader.learner().last_index());
  }
}

TEST_CASE("backup: a log that an earlier release began is replayed from its own origin") {
  serving_voter leader{a, true};
  serving_voter regular{a};
  leader.put(5);
  regular.put(5);
  REQUIRE(leader.image() != regular.image());
  backup_download download;
  leader.serve_all(download);
  CHECK(image_of(download) == leader.image());
}

TEST_CASE("backup: no part is sent before the slot of the confirmed read is decided") {
  serving_voter leader{a};
  leader.put(3);
  CHECK(leader.read({}, slot{5}).empty());
  CHECK(leader.read({}, slot{4}).at(0).decided_upto == slot{4});
}

TEST_CASE("backup: the download ends although the leader keeps writing and taking snapshots") {
  serving_voter leader{a};
  leader.put(47);
  backup_download download;
  for (int i = 0; i < 1000 && !download.complete(); ++i) {
    leader.serve(download);
    leader.put(3);
  }
  REQUIRE(download.complete());
  CHECK(leader.learner().stored_upto() > slot{60});
  CHECK(download.restarts() == 0);
  CHECK(entries_in(image_of(download)) >= 47);
}

TEST_CASE("backup: the download survives a change of leader at any point") {
  for (const int other_puts : {47, 90}) {
    for (int parts = 1;; ++parts) {
      CAPTURE(parts);
      serving_voter first{a};
      serving_voter second{b};
      first.put(47);
      second.put(other_puts);
      backup_download download;
      for (int i = 0; i < parts && !download.complete(); ++i)
        first.serve(download);
      if (download.complete())
        break;
      const bool had_snapshot = download.cursor().next.valid();
      second.serve_all(download);
      CHECK(download.restarts() == (had_snapshot && other_puts == 47 ? 0 : 1));
      CHECK(entries_in(image_of(download)) == (other_puts == 47 ? 47 : 79));
    }
  }
}

TEST_CASE("backup: a download that stalls does not keep the leader's log, and starts over") {
  serving_voter leader{a};
  leader.put(10);
  backup_download download;
  leader.serve(download);
  leader.put(49);
  CHECK(leader.learner().log_first() == slot{1});
  leader.idle();
  CHECK(leader.learner().log_first() > slot{50});
  leader.serve_all(download);
  CHECK(download.restarts() == 1);
  CHECK(image_of(download) == leader.image());
}

TEST_CASE("backup: a log entry of a newer version is an error, and is never skipped") {
  serving_voter leader{a};
  leader.decide(value("no command of this version"));
  backup_download download;
  leader.serve_all(download);
  CHECK(download.replay_all().why().find("newer version") != std::string::npos);
}

TEST_CASE("backup: a leader that knows no backups reads the request as one for the counts") {
  const registry::query request = registry::query_counts{0, registry::backup_cursor{}};
  std::vector<std::uint64_t> fields;
  REQUIRE(decode(encode(registry::query_counts{}), fields));
  CHECK(fields.size() == 1);
  CHECK_FALSE(registry::is_answer_to(request, cluster_counts{}));
  CHECK(registry::is_answer_to(request, registry::backup_part{}));
  CHECK_FALSE(registry::is_answer_to(registry::query_counts{}, registry::backup_part{}));
}

TEST_CASE("restore: voters with the same seed form a cluster whose first snapshot it is") {
  auto all = founders({"state", "state", "state"});
  exchange_reports(all);
  for (const auto& voter : all) {
    REQUIRE(voter.formed());
    // An older cluster must not stop one that the operator has restored.
    CHECK_FALSE(voter.rule.founder());
    // One write, so that no crash leaves a formed voter without the snapshot.
    REQUIRE(voter.last_write.size() == 3);
    const auto& snapshot = std::get<paxos::write_snapshot>(voter.last_write[1]);
    CHECK(snapshot.image.view() == "state");
    CHECK(snapshot.voters == three());
    CHECK(std::get<paxos::write_truncate>(voter.last_write[2]).upto == slot{40});
    const auto state = voter.rule.start_state(voter.store);
    CHECK_FALSE(state.seed);
    CHECK(state.truncated_upto == slot{40});
    CHECK(encode(state.snapshot) == encode(snapshot));
  }
}

TEST_CASE("restore: a restart after the pledge does not count as formed") {
  auto all = founders({"state", "state", "state"});
  all[0].hear(all[1]);
  all[0].hear(all[2]);
  all[0].restart();
  CHECK(all[0].rule.state() == paxos::formation::phase::pledged);
  exchange_reports(all);
  CHECK(all[0].formed());
  CHECK(all[0].last_write.size() == 3);
}

TEST_CASE("restore: no cluster forms if one voter has another seed, or none") {
  for (const std::string odd_seed : {"other", ""}) {
    auto all = founders({"state", "state", odd_seed});
    exchange_reports(all);
    for (const auto& voter : all)
      CHECK(voter.rule.state() == paxos::formation::phase::gathering);
    CHECK(all[0].rule.seed_conflict(all[1].rule.report()).empty());
    CHECK(all[0].rule.seed_conflict(all[2].rule.report()).starts_with("voter 'c' was"));
    CHECK(all[2].rule.seed_conflict(all[0].rule.report()).starts_with("voter 'a' was"));
  }
}

TEST_CASE("restore: a seeded store never joins a cluster that formed without it") {
  for (const std::string running_seed : {"state", ""}) {
    auto all = founders({running_seed, running_seed, running_seed});
    exchange_reports(all);
    founder restored{"c", d, "state"};
    founder empty{"c", d, ""};
    for (auto* late : {&restored, &empty}) {
      late->hear(all[0]);
      late->hear(all[1]);
    }
    CHECK(restored.rule.state() == paxos::formation::phase::gathering);
    CHECK(restored.rule.seed_conflict(all[0].rule.report()).find("empty data directory")
          != std::string::npos);
    CHECK(empty.formed());
  }
}

} // namespace paxtor::session::backup_test
