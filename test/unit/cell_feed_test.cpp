// D9 on the voters: a reader that applies the feed has the cluster's state whenever it is current.

#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/registry/cells/recent_erasures.hpp"
#include "libpaxtor/registry/cells/recent_saves.hpp"
#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "libpaxtor/session/durable/feed_changes.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "test/unit/cell_replica.hpp"
#include "test/unit/cluster_world.hpp"

namespace cell_feed_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;
namespace node_side = paxtor::session;

namespace {

/// A singleton as users see it. The values are JSON texts.
struct seen_state {
  std::string type;
  std::string value;
  std::map<std::pair<std::string, std::string>, std::string> rows;
  std::set<std::string> messages;
  std::string tag;

  void clear(const std::string& map) {
    std::erase_if(rows, [&](const auto& row) { return map.empty() || row.first.first == map; });
  }
  bool operator==(const seen_state&) const = default;
};
using seen_states = std::map<std::string, seen_state>;

/// Saves states as their instances would, and keeps what users should see of them.
struct writer : recorded_log {
  explicit writer(std::uint64_t level = newest_level) : real(0, false, level) {
    first_image = real.reg.image();
    first = real.at;
  }

  void log(const command& next) {
    commands.push_back(next);
    told.push_back(told_by(real.apply(next)));
    if (const auto* saved = std::get_if<save>(&next); saved && saved->kind == state_kind::singleton)
      versions[saved->key.text()] = real.at.value;
  }

  node_side::row_table& rows_of(const std::string& name) {
    return tables.try_emplace(name, cell_parts{}, sweep_bytes).first->second;
  }
  seen_state& truth_of(const std::string& name) { return truth[key(name).text()]; }

  void put(const std::string& name, const std::string& map, int row, std::size_t bytes) {
    const nlohmann::json value = std::string(bytes, 'x') + std::to_string(real.at.value);
    rows_of(name).put(*node_side::name_of_row(map, row), blob{*encode_cbor(value)}, 1);
    truth_of(name).rows[{map, std::to_string(row)}] = value.dump();
  }

  void erase_row(const std::string& name, const std::string& map, int row) {
    rows_of(name).erase(*node_side::name_of_row(map, row));
    truth_of(name).rows.erase({map, std::to_string(row)});
  }

  void clear(const std::string& name, const std::string& map) {
    rows_of(name).clear(map.empty() ? std::string{map_prefix} : node_side::prefix_of_map(map));
    truth_of(name).clear(map);
  }

  /// Sends a message, answers it, or forgets it.
  void set_message(const std::string& name, std::uint64_t number, std::optional<bool> answered) {
    const auto row = node_side::name_of_message(number);
    if (answered)
      rows_of(name).put(row,
                        node_side::content_of_message({.receiver = "job", .answered = *answered}));
    else
      rows_of(name).erase(row);
    if (answered == false)
      truth_of(name).messages.insert(paxtor::hex_text(number));
    else
      truth_of(name).messages.erase(paxtor::hex_text(number));
  }

  void save_state(const std::string& name, const std::string& type = "job", bool replace = false,
                  std::size_t receipt_bytes = 0) {
    auto& state = truth_of(name);
    save cmd{real.from(real.caller), state_kind::singleton, key(name), {}, {}, true};
    (void)rows_of(name).end_turn();
    cmd.parts = rows_of(name).take_changes();
    if (!keeps_values || state.value.empty())
      state.value =
        (value_bytes == 0 ? nlohmann::json(real.at.value)
                          : nlohmann::json(std::string(value_bytes, 'v') + to_string(real.at)))
          .dump();
    cmd.parts["value"] = blob{*encode_cbor(nlohmann::json::parse(state.value))};
    cmd.parts["once:a"] = blob{std::string(receipt_bytes, 'r')};
    cmd.replace = replace;
    if (auto hidden = hidden_types.extract(name))
      state.type = hidden.mapped();
    cmd.type = state.type = state.type.empty() ? type : state.type;
    cmd.schema = 1;
    cmd.extension.emplace().tag = state.tag;
    log(cmd);
    REQUIRE(real.last.answers.at(0).what.code == status::ok);
  }

  /// As an instance's `erase`, but with its messages: the cell stays for its receipts.
  void keep_only_receipts(const std::string& name) {
    const auto state = real.query(query_state{state_kind::singleton, key(name)});
    if (!state)
      return;
    save cmd{real.from(real.caller), state_kind::singleton, key(name), {}, {}, true};
    for (const auto& [part, bytes] : state->parts)
      cmd.parts[part] = blob{};
    cmd.parts["once:a"] = blob{std::string(state->bytes % 2 == 0 ? 140'000 : 1, 'r')};
    cmd.schema = 1;
    cmd.extension.emplace();
    log(cmd);
    forget(name);
    hidden_types[name] = state->type;
  }

  void forget(const std::string& name) {
    tables.erase(name);
    hidden_types.erase(name);
    truth.erase(key(name).text());
  }

  void erase(const std::string& name) {
    forget(name);
    save cmd{real.from(real.caller), state_kind::singleton, key(name), {}, {}, true};
    cmd.replace = true;
    log(cmd);
  }

  void add_entry(generator& random) {
    const auto name = "k" + std::to_string(random.below(3)) + std::to_string(random.below(2));
    const auto pick = random.below(100);
    if (pick < 8)
      return pick < 4 ? erase(name) : keep_only_receipts(name);
    if (pick < 14)
      return log(reap{random.between(1, 3)});
    // A stop moves a cell's stamp, and keeps its version.
    if (pick >= 92)
      return log(control{real.from(real.caller), key(name), control_action::stop, {}});
    if (pick < 18) {
      save cmd{real.from(real.caller), state_kind::lock, key(name), {}, {}, true};
      cmd.parts["value"] = blob{std::string(random.below(2), 'l')};
      return log(cmd);
    }
    const bool replace = pick < 24;
    if (replace)
      forget(name);
    for (auto left = random.below(6); left > 0; --left)
      change_a_row(name, random);
    keeps_values = random.chance(70);
    value_bytes = random.chance(60) ? 1500 : 0;
    if (random.chance(10))
      truth_of(name).tag = to_string(real.at);
    save_state(name, random.chance(60) ? "job" : "task", replace, random.chance(4) ? 140'000 : 0);
  }

  void change_a_row(const std::string& name, generator& random) {
    const std::string map = random.chance(70) ? "a" : "b";
    const auto row = static_cast<int>(random.below(8));
    const auto pick = random.below(100);
    if (pick < 55)
      put(name, map, row, random.chance(30) ? 3000 : 3);
    else if (pick < 75)
      erase_row(name, map, row);
    else if (pick < 81)
      clear(name, random.chance(30) ? "" : map);
    else
      set_message(name, random.below(3),
                  pick < 94 ? std::optional{random.chance(30)} : std::nullopt);
  }

  /// By default one save erases one hidden row, so a mark stays for many saves.
  std::size_t sweep_bytes = 1;
  /// A save changes a value only if its singleton has none.
  bool keeps_values = false;
  /// Not 0: a new value is a text that is a little longer.
  std::size_t value_bytes = 0;
  cluster_world real;
  std::map<std::string, node_side::row_table> tables;
  seen_states truth;
  std::map<std::string, std::uint64_t> versions;
  /// Of the cells that have only receipts.
  std::map<std::string, std::string> hidden_types;
};

constexpr std::array kind_names{"reset",     "singleton", "erase",   "row",
                                "erase_row", "clear",     "message", "erase_message"};

struct reader {
  explicit reader(feed_filter wanted = {}) : filter(std::move(wanted)) {}

  void apply(const state_change& change) {
    if (change.kind == change_kind::reset) {
      ++resets;
      return states.clear();
    }
    if (change.kind == change_kind::erase) {
      states.erase(change.key);
      return;
    }
    REQUIRE(change.version >= std::exchange(versions[change.key], change.version));
    auto& state = states[change.key];
    if (change.replaces_rows)
      state = {};
    state.type = change.type;
    if (change.kind == change_kind::singleton)
      std::tie(state.value, state.tag) = std::tie(change.value, change.tag);
    else if (change.kind == change_kind::row)
      state.rows[{change.map, change.row}] = change.value;
    else if (change.kind == change_kind::erase_row)
      state.rows.erase({change.map, change.row});
    else if (change.kind == change_kind::clear)
      state.clear(change.map);
    else if (change.kind == change_kind::message)
      state.messages.insert(change.row);
    else
      state.messages.erase(change.row);
  }

  /// A position names only keys of the filter, and only rows that the feed shows of them.
  void check_names(const feed_position& next, const writer& log) const {
    const auto fits = [&](const std::string& name) {
      const auto state = log.truth.find(name);
      const bool has_other_type = state != log.truth.end() && state->second.type != filter.type;
      return name.starts_with('"' + filter.prefix) && (filter.key.empty() || name == filter.key)
             && (filter.type.empty() || !has_other_type);
    };
    if (next.next_key && !next.next_key->empty() && next.next_key != position.next_key)
      REQUIRE(fits(*next.next_key));
    const auto& row = next.next_change.key;
    if (row.empty() || row == position.next_change.key)
      return;
    if (is_part_row(row))
      REQUIRE(row.find("once:") == std::string::npos);
    else
      REQUIRE((kind_of_row(row) == state_kind::singleton && fits(key_of_row(row).text())));
  }

  /// Reads one page. If that is current, it checks all that the reader has.
  std::vector<state_change> read(const machine& voter, const writer& log,
                                 std::uint64_t page_bytes = 0) {
    if (is_old)
      position.shortcuts = {};
    const auto page = voter.ask(query_changes{filter, position, 1, page_bytes, !is_old});
    bytes += paxtor::encode(page).size();
    behind = page.behind;
    REQUIRE((behind == 0) == page.current);
    check_names(page.next, log);
    auto changes = node_side::changes_of(page);
    for (const auto& change : changes)
      apply(change);
    position = page.next;
    current = page.current;
    if (!current)
      return changes;
    REQUIRE(position.since == log.real.at);
    auto expected = log.truth;
    std::erase_if(expected, [this](const auto& state) {
      return (!filter.type.empty() && state.second.type != filter.type)
             || (!filter.key.empty() && state.first != filter.key)
             || !state.first.starts_with('"' + filter.prefix);
    });
    REQUIRE((states == expected));
    for (const auto& [name, state] : states)
      REQUIRE(versions.at(name) == log.versions.at(name));
    return changes;
  }

  /// Reads until it is current, and returns the kinds and keys of what it got.
  std::string catch_up(const machine& voter, const writer& log, std::uint64_t page_bytes = 0) {
    std::string got;
    for (int page = 0; page < 10'000 && (page == 0 || !current); ++page)
      for (const auto& change : read(voter, log, page_bytes))
        got += kind_names.at(static_cast<std::size_t>(change.kind))
               + (" " + change.key + change.row + "; ");
    REQUIRE(current);
    return got;
  }

  feed_filter filter;
  feed_position position;
  seen_states states;
  std::map<std::string, std::uint64_t> versions;
  bool current = false;
  unsigned resets = 0;
  std::uint64_t behind = 0;
  /// Of all its pages.
  std::size_t bytes = 0;
  /// Its node, or the leader, runs 0.4.0.
  bool is_old = false;
};

/// Returns how often a reader was current.
unsigned run_readers(std::uint64_t seed) {
  generator random{seed};
  writer log{2};
  log.sweep_bytes = seed % 2 == 0 ? 1 : 40;
  std::deque<cell_replica> voters;
  for (int i = 0; i < 2; ++i)
    voters.emplace_back(log, random, seed % 3 == 0 ? 2 : 5000);
  std::vector<reader> readers{reader{},
                              reader{},
                              reader{{.type = "job"}},
                              reader{{.prefix = "k1"}},
                              reader{{.key = key("k00").text()}},
                              reader{{.type = "task", .key = key("k11").text()}}};
  for (auto left = random.below(40); left > 0; --left)
    log.add_entry(random);
  log.log(set_level{newest_level, log.real.reg.epoch()});
  unsigned currents = 0;
  for (int step = 0; step < 300; ++step) {
    log.add_entry(random);
    for (auto& voter : voters) {
      for (auto turns = random.below(8); turns > 0 && (voter.merge || random.chance(10)); --turns)
        voter.work();
      if (random.chance(2)) {
        voter.store->crash(random);
        *voter.scrub = {};
        voter.restart();
      }
      while (voter.apply_next(log)) {
      }
    }
    // Each reader pauses for a third of the time.
    for (std::size_t i = 0; i < readers.size(); ++i) {
      auto& one = readers[i];
      if (random.chance(2))
        one = reader{one.filter};
      for (auto pages = (step / 15 + i) % 3 == 0 ? 0 : random.below(5); pages > 0; --pages) {
        one.is_old = random.chance(10);
        (void)one.read(voters[random.below(2)].state, log, random.between(1, 1 << (i % 3 + 11)));
        currents += one.current ? 1 : 0;
      }
    }
  }
  for (auto& one : readers)
    (void)one.catch_up(voters.front().state, log, 1);
  CHECK(voters.front().state.image() == log.real.reg.image());
  voters.back().state.check_all();
  return currents;
}

/// A voter that is driven by hand.
struct one_voter {
  explicit one_voter(std::uint64_t level = newest_level) : log(level) {}

  const machine& applied() {
    while (voter.apply_next(log)) {
    }
    return voter.state;
  }

  void merge() {
    (void)applied();
    for (int merges = 0; merges < 2; merges += voter.merge ? 0 : 1)
      voter.work();
  }

  std::string news_for(reader& one) { return one.catch_up(applied(), log); }

  generator random{1};
  writer log;
  cell_replica voter{log, random, 1'000'000'000};
};

} // namespace

TEST_CASE(
  "D9: readers with any filter, voter and pace have the exact state when they are current") {
  unsigned currents = 0;
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    CAPTURE(seed);
    currents += run_readers(seed);
  }
  CHECK(currents > 10'000);
}

TEST_CASE("D9: a changed row of a large map costs that row, before and after a merge") {
  one_voter w;
  for (int row = 0; row < 500; ++row)
    w.log.put("hall", "seats", row, 10);
  w.log.save_state("hall");
  w.merge();
  reader all;
  reader late{{.key = key("hall").text()}};
  (void)w.news_for(all);
  (void)w.news_for(late);
  w.log.put("hall", "seats", 3, 10);
  w.log.erase_row("hall", "seats", 4);
  w.log.save_state("hall");
  const auto* const expected = R"(singleton "hall"; row "hall"3; erase_row "hall"4; )";
  CHECK(w.news_for(all) == expected);
  w.merge();
  CHECK(w.news_for(late) == expected);
  CHECK(w.news_for(all).empty());
}

TEST_CASE("D9: a clear comes before the rows, and none that it hides has its value") {
  one_voter w;
  for (int row = 0; row < 5; ++row)
    w.log.put("hall", "seats", row, 9000);
  w.log.save_state("hall");
  reader all;
  (void)w.news_for(all);
  for (const int row : {3, 2}) {
    w.log.put("hall", "seats", row, 10);
    w.log.save_state("hall");
  }
  w.log.clear("hall", "seats");
  w.log.save_state("hall");
  CHECK(w.news_for(all) == R"(singleton "hall"; clear "hall"; )");
}

TEST_CASE("D9: a clear is one change, however many saves erase its rows") {
  for (const int rows : {30, 300})
    for (const std::size_t sweep_bytes : {1000, 100'000})
      for (const bool keeps_up : {true, false}) {
        CAPTURE(rows);
        CAPTURE(sweep_bytes);
        CAPTURE(keeps_up);
        one_voter w;
        w.log.sweep_bytes = sweep_bytes;
        w.log.keeps_values = true;
        w.log.value_bytes = 2000;
        for (int row = 0; row < rows; ++row)
          w.log.put("hall", "seats", row, 10);
        w.log.put("hall", "other", 1, 10);
        w.log.save_state("hall");
        w.merge();
        reader all;
        (void)w.news_for(all);
        w.log.clear("hall", "seats");
        w.log.put("hall", "seats", 7, 10);
        std::string got;
        do {
          w.log.save_state("hall");
          got += keeps_up ? w.news_for(all) : "";
        } while (w.log.rows_of("hall").has_hidden());
        w.merge();
        got += all.catch_up(w.applied(), w.log, 3000);
        // Each later save tells only its version.
        const std::string version = R"(erase_message "hall"; )";
        while (got.ends_with(version))
          got.resize(got.size() - version.size());
        CHECK(got == R"(clear "hall"; row "hall"7; )");
      }
}

TEST_CASE("D9: a save that erases hidden rows still tells the erasures that a reader needs") {
  one_voter w;
  w.log.sweep_bytes = 100;
  for (int row = 0; row < 12; ++row)
    w.log.put("hall", "seats", row, 10);
  w.log.put("hall", "other", 1, 9000);
  w.log.save_state("hall");
  reader all;
  (void)w.news_for(all);
  auto late = all;
  w.log.clear("hall", "seats");
  for (const int row : {100, 101})
    w.log.put("hall", "seats", row, 10);
  w.log.save_state("hall");
  (void)w.news_for(all);
  w.log.erase_row("hall", "seats", 100);
  w.log.save_state("hall");
  CHECK(w.news_for(all) == R"(singleton "hall"; erase_row "hall"100; )");
  while (w.log.rows_of("hall").has_hidden())
    w.log.save_state("hall");
  // The mark is gone, and pages of one row show no clear.
  (void)late.catch_up(w.applied(), w.log, 1);
}

TEST_CASE("D9: a changed row costs its own size beside a large value, in a small or large map") {
  for (const int rows : {5, 300}) {
    CAPTURE(rows);
    one_voter w;
    w.log.keeps_values = true;
    w.log.value_bytes = 20'000;
    for (int row = 0; row < rows; ++row)
      w.log.put("hall", "seats", row, 10);
    w.log.save_state("hall");
    w.merge();
    w.voter.restart();
    std::vector readers{reader{}, reader{{.key = key("hall").text()}}};
    const auto news = [&](const std::string& expected) {
      for (auto& one : readers)
        CHECK(w.news_for(one) == expected);
    };
    for (auto& one : readers)
      (void)w.news_for(one);
    auto old = readers.front();
    old.is_old = true;
    w.log.put("hall", "seats", 3, 10);
    w.log.erase_row("hall", "seats", 4);
    w.log.save_state("hall");
    news(R"(row "hall"3; erase_row "hall"4; )");
    CHECK(w.news_for(old).starts_with("singleton"));
    w.log.save_state("hall", "job", false, 10);
    w.log.log(control{w.log.real.from(w.log.real.caller), key("hall"), control_action::stop, {}});
    news(R"(erase_message "hall"; )");
    w.log.truth_of("hall").tag = "full";
    w.log.save_state("hall");
    news(R"(singleton "hall"; )");
  }
}

TEST_CASE("D9: a reader that is faster than the writes becomes current, although values changed") {
  for (const int rows : {5, 300}) {
    CAPTURE(rows);
    one_voter w;
    w.log.value_bytes = 20'000;
    const auto save_each = [&w](int changed_rows) {
      for (const char* name : {"a", "b", "c"}) {
        for (int row = 0; row < changed_rows; ++row)
          w.log.put(name, "seats", row, 10);
        w.log.save_state(name);
      }
    };
    save_each(rows);
    reader all;
    (void)w.news_for(all);
    all.bytes = 0;
    save_each(1);
    w.log.keeps_values = true;
    // Each value fills a page, and each singleton's row moves on before each page.
    for (int page = 0; page < 4; ++page) {
      save_each(1);
      (void)all.read(w.applied(), w.log, 10'000);
    }
    CHECK(all.current);
    CHECK(all.bytes < 65'000);
  }
}

TEST_CASE("D9: a reader gets a value that it has passed on a voter that did not remember it") {
  one_voter w;
  w.log.value_bytes = 2000;
  w.log.save_state("hall");
  w.merge();
  reader all;
  (void)w.news_for(all);
  for (const char* name : {"hall", "a", "b", "c"})
    w.log.save_state(name);
  w.log.keeps_values = true;
  w.log.save_state("hall");
  w.merge();
  w.voter.restart();
  for (int page = 0; page < 2; ++page)
    (void)all.read(w.applied(), w.log, 1);
  CHECK(all.catch_up(w.log.real.reg, w.log).starts_with(R"(singleton "hall"; )"));
}

TEST_CASE("D9: a voter remembers the parts of a bounded number of saves") {
  kept_cell cell;
  cell.content.parts["value"] = blob{std::string(2000, 'v')};
  recent_saves saves;
  std::uint64_t entry = 1;
  const auto save = [&](const std::string& name, const std::string& part) {
    saves.add(name, paxtor::index{entry}, paxtor::index{entry + 1}, {part}, cell);
    ++entry;
  };
  for (std::size_t part = 0; part < recent_saves::max_remembered_parts; ++part)
    save("a", std::to_string(part));
  CHECK(saves.places().empty());
  for (std::size_t i = 0; i < recent_saves::max_remembered_save_bytes / 4000; ++i) {
    save(std::to_string(i) + std::string(4000, 'k'), "value");
    save("busy", "value");
  }
  CHECK(saves.find("0" + std::string(4000, 'k')) == nullptr);
  REQUIRE(saves.find("busy") != nullptr);
  CHECK(saves.find("busy")->parts.begin()->second.value < 2000);
}

TEST_CASE("D9: a cursor names no key and no row outside its filter, wherever a page ends") {
  for (const auto& filter : {feed_filter{.prefix = "public"}, feed_filter{.type = "job"}}) {
    one_voter w;
    w.log.save_state("public-0");
    reader follower{filter};
    (void)w.news_for(follower);
    for (const std::string name : {"public-1", "public-2", "secret-1", "secret-2"}) {
      for (const int row : {1, 2})
        w.log.put(name, name, row, name.ends_with("1") ? 9000 : 1);
      w.log.save_state(name, name.starts_with("public") ? "job" : "task", false, 140'000);
    }
    for (auto one : {follower, reader{filter}}) {
      do {
        (void)one.read(w.applied(), w.log, 1);
        CHECK(paxtor::encode(one.position).find("secret") == std::string::npos);
      } while (!one.current);
    }
  }
}

TEST_CASE("D9: one page takes a reader past a thousand saves of busy singletons, merged or not") {
  one_voter w;
  const auto save_each = [&w](int row) {
    for (int i = 0; i < 100; ++i) {
      const auto name = "k" + std::to_string(i);
      w.log.put(name, "transfers", row, row == 0 ? 9000 : 20);
      w.log.save_state(name, "job", false, 100'000);
    }
  };
  save_each(0);
  w.merge();
  reader all;
  (void)w.news_for(all);
  for (int row = 1; row <= 10; ++row) {
    if (row == 8)
      w.merge();
    save_each(row);
  }
  CHECK(all.read(w.applied(), w.log).size() == 1100);
  CHECK(all.current);
}

TEST_CASE("D9: a page is bounded, whatever has changed and however little of it fits") {
  one_voter w;
  reader none{{.prefix = "other"}};
  reader one{{.key = key("other").text()}};
  (void)w.news_for(none);
  (void)w.news_for(one);
  for (int i = 0; i < 200; ++i)
    w.log.save_state("k" + std::to_string(i));
  CHECK(none.read(w.applied(), w.log, 1000).empty());
  CHECK_FALSE(none.current);
  // The follower of a key looks at no other.
  CHECK(one.read(w.applied(), w.log, 1).empty());
  CHECK(one.current);
  CHECK(reader{}.read(w.applied(), w.log, 1000).size() < 6);
}

TEST_CASE("D9: the follower of a large map gets its value although a stop has moved its stamp") {
  one_voter w;
  w.log.put("hall", "seats", 1, 9000);
  w.log.save_state("hall");
  w.merge();
  reader one{{.key = key("hall").text()}};
  (void)w.news_for(one);
  for (const char* name : {"hall", "a", "b", "c"})
    w.log.save_state(name);
  w.log.log(control{w.log.real.from(w.log.real.caller), key("hall"), control_action::stop, {}});
  w.merge();
  CHECK(one.catch_up(w.applied(), w.log, 1) == R"(singleton "hall"; )");
}

TEST_CASE("D9: the follower of a large map looks at no other row while it keeps up") {
  one_voter w;
  w.log.put("hall", "seats", 1, 9000);
  w.log.save_state("hall");
  w.merge();
  reader one{{.key = key("hall").text()}};
  (void)w.news_for(one);
  for (int i = 0; i < 200; ++i) {
    w.log.save_state("k" + std::to_string(i));
    if (i == 100)
      w.merge();
  }
  w.log.put("hall", "seats", 2, 10);
  w.log.save_state("hall");
  CHECK(one.read(w.applied(), w.log, 2000).size() == 2);
  CHECK(one.current);
  // No page is made on a thread that must not wait.
  CHECK(effort(query{query_changes{one.filter}}) >= effort_of_reading);
}

TEST_CASE("D9: a page of an import cannot give a state another type") {
  writer log;
  log.save_state("a", "job");
  save page{log.real.from(log.real.caller), state_kind::singleton, key("a"), {}, {}, true};
  page.type = "task";
  page.schema = 1;
  CHECK(log.real.ask(page).code == status::type_mismatch);
}

TEST_CASE("D9: a prefix also finds the arrays that begin with it") {
  world w;
  const auto caller = w.join("caller");
  for (const char* name :
       {R"("car")", R"("cart/1")", R"("cart/2")", R"("d")", R"(["cart",2])", R"(["d",2])"}) {
    save cmd{w.from(caller), state_kind::singleton, term::from_canonical(name), {}, {}, true};
    cmd.parts["value"] = blob{"\xff"};
    cmd.type = "job";
    cmd.schema = 1;
    REQUIRE(w.ask(cmd).code == status::ok);
  }
  std::string got;
  for (feed_page page; !page.current;) {
    page = w.reg.ask(query_changes{{.prefix = "cart"}, page.next, 1, 1});
    for (const auto& change : node_side::changes_of(page))
      got += change.key + change.value;
  }
  CHECK(got == R"("cart/1"{"$bytes":"ff"}"cart/2"{"$bytes":"ff"}["cart",2]{"$bytes":"ff"})");
}

TEST_CASE("D9: a map of level 2 is followed row by row from its next save on") {
  one_voter w{2};
  for (int row = 0; row < 5; ++row)
    w.log.put("hall", "seats", row, 3000);
  w.log.save_state("hall");
  w.log.log(set_level{newest_level, w.log.real.reg.epoch()});
  reader all;
  (void)w.news_for(all);
  // The first two rows were in the cell's row.
  w.log.erase_row("hall", "seats", 0);
  w.log.save_state("hall");
  CHECK(w.news_for(all) == R"(singleton "hall"; erase_row "hall"0; row "hall"1; )");
  w.log.save_state("hall");
  CHECK(w.news_for(all) == R"(singleton "hall"; )");
}

TEST_CASE("D9: an erased map leaves no row behind, not even its owner row") {
  one_voter w;
  w.log.put("hall", "seats", 1, 9000);
  w.log.save_state("hall");
  SUBCASE("its last row is erased") {
    w.log.erase_row("hall", "seats", 1);
    w.log.save_state("hall");
  }
  SUBCASE("it is replaced") {
    w.log.forget("hall");
    w.log.save_state("hall", "job", true);
  }
  w.log.erase("hall");
  w.log.log(reap{});
  CHECK(section_of(w.applied().image()).totals.rows() == 0);
}

TEST_CASE("D9: a reader begins again if the voter cannot know what was erased since its cursor") {
  one_voter w;
  w.log.save_state("a");
  reader all;
  SUBCASE("the voter has restarted from an image that has all cells") {
    w.log.save_state("b");
    (void)w.news_for(all);
    w.log.erase("a");
    w.voter.snapshot = w.applied().image();
    w.voter.restart();
  }
  SUBCASE("it has merged a snapshot without cells") {
    w.merge();
    (void)w.news_for(all);
    w.log.erase("a");
    w.merge();
  }
  SUBCASE("its store has forgotten the erased row") {
    w.log.save_state("b");
    w.merge();
    (void)w.news_for(all);
    w.log.erase("a");
    w.merge();
    w.voter.store->forget_erased(1);
  }
  SUBCASE("the cursor is ahead of the log") {
    (void)w.news_for(all);
    all.position.since = w.log.real.at.next();
  }
  CHECK(w.news_for(all).starts_with("reset"));
}

TEST_CASE("D9: a feed of one type erases a key that has another type now, and names no other") {
  one_voter w;
  w.log.save_state("a", "job");
  w.log.save_state("b", "task");
  w.merge();
  reader jobs{{.type = "job"}};
  (void)w.news_for(jobs);
  w.log.erase("a");
  w.log.save_state("a", "task");
  w.log.erase("b");
  w.log.save_state("c", "task");
  SUBCASE("while the voter remembers") {
    CHECK(w.news_for(jobs) == R"(erase "a"; )");
  }
  SUBCASE("but all changed ones after a restart") {
    w.merge();
    w.voter.restart();
    CHECK(w.news_for(jobs) == R"(erase "a"; erase "b"; erase "c"; )");
  }
}

TEST_CASE("D9: a feed that hides other types begins again, rather than name their keys") {
  one_voter w;
  w.log.save_state("a", "job");
  w.log.save_state("stays", "job");
  w.merge();
  reader jobs{{.type = "job", .hides_other_types = true}};
  (void)w.news_for(jobs);
  const auto restart = [&w] {
    w.merge();
    w.voter.restart();
  };
  SUBCASE("while the voter remembers") {
    w.log.erase("a");
    w.log.save_state("secret", "task");
    CHECK(w.news_for(jobs) == R"(erase "a"; )");
  }
  SUBCASE("after a restart") {
    w.log.erase("a");
    w.log.save_state("secret", "task");
    restart();
    CHECK(w.news_for(jobs) == R"(reset ; singleton "stays"; )");
  }
  SUBCASE("but not if only its own type has changed") {
    w.log.save_state("a", "job");
    restart();
    CHECK(w.news_for(jobs) == R"(singleton "a"; )");
  }
}

TEST_CASE("D9: a voter remembers a bounded number of erasures, and knows since when") {
  recent_erasures erasures;
  for (std::uint64_t i = 1; i <= recent_erasures::max_remembered_erasures + 2; ++i)
    erasures.add(paxtor::index{i}, i == 1 || i == 5 ? "a" : "b", "job");
  CHECK(erasures.may_have("c", "job", paxtor::index{1}));
  CHECK_FALSE(erasures.may_have("c", "job", paxtor::index{2}));
  CHECK(erasures.may_have("a", "job", paxtor::index{4}));
  CHECK_FALSE(erasures.may_have("a", "job", paxtor::index{5}));
  CHECK_FALSE(erasures.may_have("a", "task", paxtor::index{4}));
}

TEST_CASE("D9: the feed has values as JSON, and neither receipts nor alarms") {
  writer log;
  log.put("a", "seats", 7, 0);
  log.rows_of("a").put(*node_side::name_of_row("", "alarm"), blob{"due"});
  log.rows_of("a").put(node_side::name_of_message(1),
                       node_side::content_of_message({.receiver = R"(["b",1])",
                                                      .spec = blob{"spec"},
                                                      .queued_ms = 5,
                                                      .id = "7-1",
                                                      .types = "(i32)"}));
  log.truth_of("a").messages.insert("0000000000000001");
  const auto version = std::to_string(log.real.at.value);
  log.save_state("a", "job", false, 10);
  const auto saved = log.real.at.value;
  const auto* const message =
    R"j({"error":null,"id":"7-1","job":null,"queued_ms":5,"to":["b",1],"types":"(i32)"})j";
  const std::vector<state_change> expected{
    {change_kind::reset},
    {change_kind::singleton, R"("a")", "job", "", saved, 1, "", "", version, true},
    {change_kind::row, R"("a")", "job", "", saved, 1, "seats", "7", '"' + version + '"'},
    {change_kind::message, R"("a")", "job", "", saved, 0, "", "0000000000000001", message}};
  CHECK((reader{}.read(log.real.reg, log) == expected));
}

TEST_CASE("D9: a singleton that has only a tag is in the feed") {
  writer log;
  const auto save_tag = [&log](const std::string& tag) {
    save cmd{log.real.from(log.real.caller), state_kind::singleton, key("a"), {}, {}, true};
    cmd.parts["once:a"] = blob{"receipt"};
    cmd.type = "job";
    cmd.schema = 1;
    cmd.extension.emplace().tag = tag;
    log.log(cmd);
    REQUIRE(log.real.last.answers.at(0).what.code == status::ok);
  };
  save_tag("open");
  log.truth_of("a").type = "job";
  log.truth_of("a").value = "null";
  log.truth_of("a").tag = "open";
  reader follower;
  const auto copy = follower.read(log.real.reg, log);
  REQUIRE(copy.size() == 2);
  CHECK(copy.back().tag == "open");
  save_tag("");
  log.forget("a");
  CHECK((follower.read(log.real.reg, log)
         == std::vector<state_change>{{change_kind::erase, R"("a")"}}));
}

TEST_CASE("a list with values has each value, and no other part") {
  writer log;
  log.put("a", "seats", 1, 9000);
  log.save_state("a", "job", false, 10);
  const auto page = log.real.reg.ask(query_states{.with_parts = true, .only_value = true});
  REQUIRE(page.states.size() == 1);
  CHECK(page.states.front().parts.size() == 1);
  CHECK(node_side::plain_value_text(page.states.front().parts.at("value"))
        == log.truth_of("a").value);
}

} // namespace cell_feed_test
