#include "test/bench/follow.hpp"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <iostream>
#include <limits>
#include <memory>
#include <stdexcept>
#include <thread>
#include <utility>
#include <vector>

#include <caf/after.hpp>
#include <caf/scoped_actor.hpp>

#include <paxtor/admin.hpp>

#include "test/bench/closed_loop.hpp"
#include "test/bench/kills.hpp"
#include "test/bench/mirror_process.hpp"
#include "test/bench/timed_load.hpp"
#include "test/support/processes/bank.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

constexpr std::chrono::seconds feed_patience{60};
/// Between two saves whose way to a reader is timed.
constexpr milliseconds timed_save_rest{20};
constexpr std::uint64_t loaded_accounts = 256;
constexpr std::uint64_t loaded_counters = 64;
/// So many of the loaded counters have a follower.
constexpr std::uint64_t busy_followers = 4;
constexpr std::uint64_t counter_importers = 1000;
constexpr const char* count_of_singletons = "SELECT count(*) FROM singletons";

/// Three voters, which also host the singletons, and this process as their client.
struct feed_cluster {
  explicit feed_cluster(const follow_bench_options& how)
      : nodes({"a", "b", "c"}, {}, -1, how.store_under), here(join_test_cluster(nodes, "3s")) {}

  test_cluster nodes;
  std::unique_ptr<client> here;
};

/// All have 16 digits, so their order is that of their numbers, in which an import is quickest.
json followed_key(std::uint64_t number) {
  return json{"follow", std::uint64_t{1'000'000'000'000'000} + number};
}

caf::actor followed_counter(client& node, std::uint64_t number) {
  return node.api().name(followed_key(number), "durable-counter");
}

/// Returns the count that it has saved.
std::int64_t increment(caf::scoped_actor& self, const caf::actor& counter) {
  std::int64_t count = 0;
  caf::error error;
  self->request(counter, feed_patience, inc_atom::value)
    .receive([&](std::int64_t value, const std::string&) { count = value; },
             [&](const caf::error& why) { error = why; });
  if (error)
    throw std::runtime_error{"a save has failed: " + describe(error)};
  return count;
}

/// Imports the counters from `first` to before `end`, with 100 bytes of state each.
void import_counters(client& node, std::uint64_t first, std::uint64_t end,
                     const progress_text& say) {
  const auto value = json::to_cbor({{"count", 1}, {"padding", std::string(100, 'x')}});
  stored_state blank;
  blank.type = "durable-counter";
  blank.schema = 1;
  blank.parts["value"].assign(value.begin(), value.end());
  const auto import_one = [api = node.api(), blank, first](caf::event_based_actor* self,
                                                           std::uint64_t, std::uint64_t number,
                                                           const closed_loop::on_answer& done) {
    auto state = blank;
    state.key = followed_key(first + number).dump();
    admin{api}
      .import_state(self, state, {.deadline = feed_patience})
      .then([done](const save_report&) { done({}); }, [done](const caf::error& why) { done(why); });
  };
  const closed_loop importers{node, counter_importers, import_one, end - first};
  for (int polls = 1; first + importers.answered() < end; ++polls) {
    if (polls % 500 == 0)
      say("imported " + std::to_string(first + importers.answered()) + " of " + std::to_string(end)
          + " keys");
    std::this_thread::sleep_for(milliseconds{10});
  }
}

/// Each caller increments `each` counters of its own, from `first` on.
closed_loop::step counter_increments(client& node, std::uint64_t first, std::uint64_t each) {
  std::vector<caf::actor> counters;
  counters.reserve(loaded_counters * each);
  for (std::uint64_t i = 0; i < loaded_counters * each; ++i)
    counters.push_back(followed_counter(node, first + i));
  return [counters, each](caf::event_based_actor* self, std::uint64_t caller, std::uint64_t number,
                          const closed_loop::on_answer& done) {
    self->request(counters[caller * each + number % each], feed_patience, inc_atom::value)
      .then([done](std::int64_t, const std::string&) { done({}); },
            [done](const caf::error& why) { done(why); });
  };
}

/// Each caller orders transfers of a cent from its own account to the next one.
closed_loop::step bank_transfers(client& node) {
  const auto name = [](std::uint64_t number) {
    return "account-" + std::to_string(number % loaded_accounts);
  };
  std::vector<caf::actor> accounts;
  accounts.reserve(loaded_accounts);
  for (std::uint64_t i = 0; i < loaded_accounts; ++i)
    accounts.push_back(account_of(node.api(), name(i)));
  return
    [api = node.api(), accounts, name](caf::event_based_actor* self, std::uint64_t caller,
                                       std::uint64_t number, const closed_loop::on_answer& done) {
      api
        .request_once(self, accounts[caller], feed_patience, durable_transfer_atom::value,
                      std::to_string(number), name(caller + 1), std::int64_t{1})
        .then(
          [done, account = accounts[caller]](std::uint64_t booking) {
            // Else the journal, and with it each save, would grow all the time.
            if (booking % 16 == 1)
              caf::anon_send(account, archive_atom::value, booking);
            done({});
          },
          [done](const caf::error& why) { done(why); });
    };
}

/// The rounds of one side of a comparison.
class save_rounds {
public:
  /// Adds a round, after a warm-up of a fifth of its time.
  void measure(feed_cluster& where, std::uint64_t first_counter, milliseconds time,
               const std::vector<pid_t>& readers = {}, std::uint64_t counters_per_caller = 1) {
    std::vector<pid_t> voters;
    for (const auto& member : where.nodes.members())
      voters.push_back(member->child().pid());
    const closed_loop load{*where.here, loaded_counters,
                           counter_increments(*where.here, first_counter, counters_per_caller)};
    std::this_thread::sleep_for(time / 5);
    const auto start = clock::now();
    const auto saves_before = load.answered();
    const auto voters_before = processor_seconds(voters);
    const auto readers_before = processor_seconds(readers);
    do
      std::this_thread::sleep_for(time);
    while (load.answered() == saves_before);
    const auto seconds = std::chrono::duration<double>(clock::now() - start).count();
    const auto saves = static_cast<double>(load.answered() - saves_before);
    const auto voter_seconds = processor_seconds(voters) - voters_before;
    last_rate_ = saves / seconds;
    rates_.add(last_rate_);
    voter_cores_.add(voter_seconds / seconds);
    voter_us_.add(voter_seconds * 1e6 / saves);
    reader_cores_.add((processor_seconds(readers) - readers_before) / seconds);
    voter_bytes_ = 0;
    for (const auto pid : voters)
      voter_bytes_ = std::max(voter_bytes_, resident_bytes(pid));
  }

  [[nodiscard]] double last_rate() const { return last_rate_; }

  /// The medians, and the largest voter's memory after the last round.
  [[nodiscard]] json summary() const {
    return {{"saves_per_s", rates_.percentile(0.5)},
            {"voter_cores", voter_cores_.percentile(0.5)},
            {"voter_us_per_save", voter_us_.percentile(0.5)},
            {"reader_cores", reader_cores_.percentile(0.5)},
            {"voter_bytes", voter_bytes_}};
  }

private:
  samples rates_;
  samples voter_cores_;
  samples voter_us_;
  samples reader_cores_;
  double last_rate_ = 0;
  std::uint64_t voter_bytes_ = 0;
};

/// The sides take turns, and each begins every other round, because a machine's speed drifts.
json saves_in_turn(const follow_bench_options& how,
                   const std::function<void(save_rounds&)>& without_readers,
                   const std::function<void(save_rounds&)>& with_readers) {
  save_rounds without;
  save_rounds with;
  samples ratios;
  for (int round = 0; round < how.rounds; ++round) {
    how.say("round " + std::to_string(round + 1) + " of " + std::to_string(how.rounds));
    if (round % 2 == 0)
      without_readers(without);
    with_readers(with);
    if (round % 2 != 0)
      without_readers(without);
    ratios.add(with.last_rate() / without.last_rate());
  }
  return {
    {"without", without.summary()}, {"with", with.summary()}, {"ratio", ratios.percentile(0.5)}};
}

/// Handles one page, if one comes in time. Returns the last count in it, or 0.
std::int64_t receive_count(caf::scoped_actor& self, milliseconds time) {
  change_list page;
  self->receive([&](change_list& received) { page = std::move(received); },
                caf::after(time) >> [] {});
  if (page.error != errc::none)
    throw std::runtime_error{"the feed has failed: " + page.problem};
  std::int64_t count = 0;
  for (const auto& change : page.changes)
    if (change.kind == change_kind::singleton)
      count = json::parse(change.value).at("count").get<std::int64_t>();
  return count;
}

void await_count(caf::scoped_actor& self, std::int64_t count) {
  const auto deadline = clock::now() + feed_patience;
  while (receive_count(self, feed_patience) < count)
    if (clock::now() > deadline)
      throw std::runtime_error{"a follower has not got a save"};
}

struct first_copy {
  double took_us = 0;
  std::uint64_t peak_bytes = 0;
  std::uint64_t file_bytes = 0;
};

/// `query` counts the keys in the file of `paxtor state COMMAND`.
first_copy time_first_copy(const feed_cluster& where, const std::string& parent,
                           const char* command, const char* query, std::uint64_t keys) {
  first_copy copy;
  const auto start = clock::now();
  mirror_process reader{where.nodes, parent, mirror_process::lifetime::until_current, command};
  // The last reading counts. One before the exec is of this process, and one after the end is 0.
  while (reader.runs_after(milliseconds{5}))
    if (const auto bytes = peak_resident_bytes(reader.pid()); bytes != 0)
      copy.peak_bytes = bytes;
  copy.took_us = micros(clock::now() - start);
  reader.await_number(query, static_cast<std::int64_t>(keys));
  copy.file_bytes = std::filesystem::file_size(reader.file());
  return copy;
}

json line_of_followers(process& followers) {
  auto line = followers.read_json(feed_patience);
  if (!line)
    throw std::runtime_error{"the process of the followers does not answer"};
  return *line;
}

} // namespace

json bench_follow_latency(const follow_bench_options& how) {
  const feed_cluster where{how};
  caf::scoped_actor self{where.here->system()};
  const auto counter = followed_counter(*where.here, 0);
  where.here->api().follow(self, {.key = followed_key(0)});
  await_count(self, increment(self, counter));
  samples waits;
  for (const auto end = clock::now() + how.time(); waits.count() == 0 || clock::now() < end;) {
    (void)receive_count(self, timed_save_rest);
    const auto count = increment(self, counter);
    const auto replied = clock::now();
    await_count(self, count);
    waits.add(micros(clock::now() - replied));
  }
  return waits.summary();
}

json bench_mirror_lag(const follow_bench_options& how) {
  const feed_cluster where{how};
  mirror_process mirror{where.nodes, how.mirror_under, mirror_process::lifetime::until_destroyed};
  caf::scoped_actor self{where.here->system()};
  const auto counter = followed_counter(*where.here, 0);
  const auto time_lag = [&] {
    const auto count = increment(self, counter);
    const auto replied = clock::now();
    mirror.await_number("SELECT max(json_extract(value, '$.count')) FROM singletons "
                        "WHERE type = 'durable-counter'",
                        count);
    return micros(clock::now() - replied);
  };
  (void)time_lag();
  const closed_loop load{*where.here, loaded_accounts, bank_transfers(*where.here)};
  std::this_thread::sleep_for(how.time() / 5);
  json result;
  for (const char* half : {"first_half", "second_half"}) {
    const auto start = clock::now();
    const auto before = load.answered();
    samples lags;
    while (lags.count() == 0 || clock::now() < start + how.rounds * how.time()) {
      std::this_thread::sleep_for(timed_save_rest);
      lags.add(time_lag());
    }
    result[half] = lags.summary();
    result[half]["transfers_per_s"] =
      static_cast<double>(load.answered() - before) * 1e6 / micros(clock::now() - start);
  }
  return result;
}

json bench_followed_saves(const follow_bench_options& how) {
  feed_cluster where{how};
  import_counters(*where.here, 0, how.followers, how.say);
  const auto first_loaded = how.followers - std::min(how.followers, busy_followers);
  std::uint64_t changes = 0;
  const auto with_readers = [&](save_rounds& side) {
    mirror_process mirror{where.nodes, how.mirror_under, mirror_process::lifetime::until_destroyed};
    mirror.await_number(count_of_singletons, static_cast<std::int64_t>(how.followers));
    process_options options;
    options.pipe_stdin = true;
    process followers{
      {own_program(), "followers", std::to_string(how.followers), "--voters", where.nodes.voters()},
      options};
    (void)line_of_followers(followers);
    side.measure(where, first_loaded, how.time(), {mirror.pid(), followers.pid()});
    if (!mirror.runs_after(milliseconds{0}))
      throw std::runtime_error{"the mirror has ended"};
    followers.close_stdin();
    changes += line_of_followers(followers).at("changes").get<std::uint64_t>();
    followers.wait(feed_patience);
  };
  auto result = saves_in_turn(
    how, [&](save_rounds& side) { side.measure(where, first_loaded, how.time()); }, with_readers);
  result["followers"] = how.followers;
  result["followed_changes"] = changes;
  return result;
}

json bench_first_copy(const follow_bench_options& how) {
  const feed_cluster where{how};
  json rows = json::array();
  std::uint64_t imported = 0;
  for (const auto keys : {how.keys / 10, how.keys}) {
    import_counters(*where.here, std::exchange(imported, keys), keys, how.say);
    how.say("copying " + std::to_string(keys) + " keys");
    const auto mirror =
      time_first_copy(where, how.mirror_under, "mirror", count_of_singletons, keys);
    const auto archive =
      time_first_copy(where, how.mirror_under, "archive", "SELECT states FROM archive", keys);
    rows.push_back({{"keys", keys},
                    {"seconds", mirror.took_us / 1e6},
                    {"each_us", mirror.took_us / static_cast<double>(keys)},
                    {"mirror_peak_bytes", mirror.peak_bytes},
                    {"archive_us", archive.took_us},
                    {"archive_peak_bytes", archive.peak_bytes},
                    {"archive_file_bytes", archive.file_bytes}});
  }
  return rows;
}

json bench_archived_saves(const follow_bench_options& how) {
  feed_cluster where{how};
  // An archive writes each key once a second at most, so a few busy keys would cost it nothing.
  const auto each = std::clamp<std::uint64_t>(how.keys / loaded_counters, 1, 64);
  const auto without_archive = [&](save_rounds& side) {
    side.measure(where, 0, how.time(), {}, each);
  };
  const auto with_archive = [&](save_rounds& side) {
    mirror_process archive{where.nodes, how.mirror_under, mirror_process::lifetime::until_destroyed,
                           "archive"};
    archive.await_number("SELECT last_moment FROM archive", 1);
    side.measure(where, 0, how.time(), {archive.pid()}, each);
    // It has kept up: a moment in every other second at least.
    archive.await_number("SELECT last_moment FROM archive",
                         std::max<std::int64_t>(2, how.time() / std::chrono::seconds{2} + 1));
  };
  // Starts the singletons.
  save_rounds warm_up;
  without_archive(warm_up);
  return saves_in_turn(how, without_archive, with_archive);
}

json bench_stalled_reader(const follow_bench_options& how) {
  // Two clusters, because what a reader costs might add up over all rounds. The end of either one
  // kills all child processes, so both clients leave first.
  feed_cluster unread{how};
  feed_cluster stalled{how};
  json result;
  {
    caf::scoped_actor reader{stalled.here->system()};
    stalled.here->api().follow(reader);
    await_count(reader, increment(reader, followed_counter(*stalled.here, 0)));
    result = saves_in_turn(
      how, [&](save_rounds& side) { side.measure(unread, 0, how.time()); },
      [&](save_rounds& side) { side.measure(stalled, 0, how.time()); });
  }
  unread.here.reset();
  return result;
}

void run_key_followers(client& node, std::uint64_t count) {
  struct totals {
    std::atomic<std::uint64_t> current{0};
    std::atomic<std::uint64_t> changes{0};
  };
  const auto all = std::make_shared<totals>();
  const auto follower = [all, count, api = node.api()](caf::event_based_actor* self,
                                                       std::uint64_t number) -> caf::behavior {
    api.follow(self, {.key = followed_key(number)});
    return {[all, count, was_current = false](const change_list& page) mutable {
      if (was_current)
        all->changes += page.changes.size();
      else if (was_current = page.current; was_current && ++all->current == count)
        std::cout << json{{"current", count}}.dump() << '\n' << std::flush;
    }};
  };
  std::vector<caf::actor> followers;
  followers.reserve(count);
  for (std::uint64_t number = 0; number < count; ++number)
    followers.push_back(node.system().spawn(follower, number));
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  std::cout << json{{"changes", all->changes.load()}}.dump() << '\n' << std::flush;
  for (const auto& actor : followers)
    caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
}

} // namespace paxtor::tools
