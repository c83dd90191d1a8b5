#pragma once

/// \file
/// Seeded saves of every shape, and voters that crash: for the readers of the feed of rows (D10).

#include <deque>
#include <map>
#include <string>

#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/registry/durable/row_page.hpp"
#include "test/unit/cell_replica.hpp"
#include "test/unit/cluster_world.hpp"

namespace paxtor::registry::test {

/// By `row_key`, with all parts.
using states_by_row = std::map<std::string, stored_state>;

struct row_feed_world {
  explicit row_feed_world(std::uint64_t seed) : random(seed) {
    log.first_image = real.reg.image();
    log.first = real.at;
    // Some voters soon forget erased rows, so that the feed resets.
    for (int i = 0; i < 2; ++i)
      voters.emplace_back(log, random, seed % 3 == 0 ? 2 : 5000);
  }

  void commit(const command& next) {
    log.commands.push_back(next);
    log.told.push_back(told_by(real.apply(next)));
  }

  [[nodiscard]] save blank_save(const std::string& name, state_kind kind = state_kind::singleton) {
    save cmd{real.from(real.caller), kind, key(name), {}, {}, true};
    if (kind == state_kind::singleton) {
      cmd.type = "job";
      cmd.schema = 1;
      cmd.extension.emplace();
    }
    return cmd;
  }

  /// An empty part is erased, and so is a state without parts.
  void save_parts(const std::string& name, const std::map<std::string, std::string>& parts) {
    auto cmd = blank_save(name);
    for (const auto& [part, bytes] : parts)
      cmd.parts[part] = blob{bytes};
    commit(cmd);
    REQUIRE(real.last.answers.at(0).what.code == status::ok);
  }

  void commit_any_entry() {
    const auto name = "k" + std::to_string(random.below(6));
    const auto pick = random.below(100);
    if (pick < 6)
      return commit(reap{random.between(1, 3)});
    if (pick < 12)
      return commit(control{real.from(real.caller), key(name), control_action::stop, {}});
    auto cmd = blank_save(name, pick < 24 ? state_kind::lock : state_kind::singleton);
    cmd.replace = random.chance(15);
    if (cmd.replace && random.chance(50))
      return commit(cmd);
    const auto any_bytes = [&] {
      return blob{random.chance(30)
                    ? ""
                    : std::string(random.chance(30) ? 3000 : 1, 'x') + to_string(real.at)};
    };
    if (!cmd.extension || random.chance(50))
      cmd.parts["value"] = any_bytes();
    for (auto left = cmd.extension ? random.below(5) : 0; left > 0; --left)
      cmd.parts[(random.chance(60) ? "map:" : "once:") + std::to_string(random.below(6))] =
        any_bytes();
    if (cmd.extension && random.chance(20)) {
      cmd.extension->tag = to_string(real.at);
      cmd.alarm_ms = latest_alarm_ms - random.below(1000);
      cmd.spec = encode_blob(job());
    }
    commit(cmd);
    REQUIRE(real.last.answers.at(0).what.code == status::ok);
  }

  /// One entry, after which the voters may merge, and the leader may be killed or step down.
  void step() {
    commit_any_entry();
    for (auto& voter : voters)
      for (auto turns = random.below(8); turns > 0 && (voter.merge || random.chance(10)); --turns)
        voter.work();
    const bool is_killed = random.chance(4);
    if (auto& voter = voters[leader]; is_killed) {
      voter.store->crash(random);
      *voter.scrub = {};
      voter.restart();
    }
    if (is_killed || random.chance(4))
      leader = random.below(voters.size());
    for (auto& voter : voters)
      while (voter.apply_next(log)) {
      }
  }

  [[nodiscard]] feed_page page_after(const feed_position& position, std::uint64_t page_bytes = 0) {
    while (voters[leader].apply_next(log)) {
    }
    return voters[leader].state.ask(
      query_changes{{.key = std::string{all_rows_key}}, position, 1, page_bytes});
  }

  /// As an export reads it from a registry that has no store and no feed.
  [[nodiscard]] states_by_row truth() const {
    states_by_row all;
    for (const auto kind : {state_kind::singleton, state_kind::lock}) {
      query_states page{kind, true};
      do {
        const auto list = real.query(page);
        for (const auto& state : list.states)
          all[row_key(kind, state.key)] = state;
        page.after = list.next;
      } while (!page.after.empty());
    }
    return all;
  }

  generator random;
  cluster_world real{0};
  recorded_log log;
  std::deque<cell_replica> voters;
  std::size_t leader = 0;
};

} // namespace paxtor::registry::test
