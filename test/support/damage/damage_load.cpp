#include "test/support/damage/damage_load.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <thread>

#include <caf/scoped_actor.hpp>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>

#include "libpaxtor/base/random.hpp"
#include "test/storm/teller.hpp"
#include "test/support/processes/bank.hpp"
#include "test/support/processes/books.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::test {

namespace {

using namespace std::chrono_literals;
using visit_atom = paxtor::detail::atom<"visit">;

constexpr std::uint64_t sleeper_count = 600;
constexpr std::chrono::milliseconds one_try = 5s;

std::string sleeper_name(std::uint64_t number) {
  return "sleeper-" + std::to_string(number);
}

/// The value of a sleeper, and then the rows of its map. Small values share a page, large ones
/// overflow it, and the largest rows are spilled (D8).
std::vector<std::string> texts_of(std::uint64_t number, std::uint64_t version) {
  std::vector<std::size_t> sizes{number % 4 == 0 ? 6000U : 600U};
  if (number % 10 == 1)
    sizes.insert(sizes.end(), {100, 9000, 9000});
  std::vector<std::string> texts;
  texts.reserve(sizes.size());
  for (const auto size : sizes)
    texts.push_back("<" + sleeper_name(number) + " version " + std::to_string(version) + " part "
                    + std::to_string(texts.size()) + ">"
                    + std::string(size, static_cast<char>('a' + version % 26)));
  return texts;
}

struct sleeper_state {
  std::uint64_t version = 0;
  std::string text;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(sleeper_state, version, text)

/// A visit answers the version that it has found, or -1 if the texts are not of that version. It
/// saves `version` if that is newer, so it may be repeated. The tag shows if an alarm has rung.
caf::behavior sleeper(durable<sleeper_state>* self) {
  const auto rows = self->map<std::size_t, std::string>("rows");
  self->on_alarm([self](wall_time) { self->set_tag("quiet"); });
  return {[=](visit_atom, std::uint64_t number, std::uint64_t version,
              std::int64_t alarm_ms) -> std::int64_t {
    const auto found = self->state().version;
    std::vector texts{self->state().text};
    for (auto& row : rows.scan())
      texts.push_back(std::move(row.second));
    if (found != 0 && texts != texts_of(number, found))
      return -1;
    if (version > found) {
      texts = texts_of(number, version);
      self->edit() = {version, texts.front()};
      for (std::size_t row = 1; row < texts.size(); ++row)
        rows.put(row, texts[row]);
      self->set_tag(alarm_ms != 0 ? "set" : "quiet");
      if (alarm_ms != 0)
        self->set_alarm(wall_time{std::chrono::milliseconds{alarm_ms}});
    }
    return static_cast<std::int64_t>(found);
  }};
}

void require_right(bool right, const std::string& problem) {
  if (!right)
    throw std::runtime_error{"wrong answer: " + problem};
}

wall_time wall_now() {
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

} // namespace

struct damage_load::host {
  struct known_sleeper {
    std::uint64_t version = 0;
    /// Until a list has shown that it has rung.
    std::optional<wall_time> alarm;
  };

  host(const std::string& voters, std::uint64_t seed, std::chrono::milliseconds limit,
       std::function<void()> before_try)
      : random(seed), patience(limit), supervise(std::move(before_try)), node(join(voters)) {}

  static std::unique_ptr<tools::client> join(const std::string& voters) {
    node_options options;
    options.name = "host";
    options.listen = "127.0.0.1:0";
    options.voters = tools::split(voters, ',');
    // The watchdog would end the whole test if the lease were lost.
    options.ttl = 60s;
    options.join_timeout = 60s;
    options.guardian = false;
    options.log_level = "error";
    caf::error problem;
    auto joined = tools::client::join(options, problem, [](caf::actor_system_config& config) {
      tools::add_bank(config);
      add_durable_type(config, "sleeper", sleeper, {.idle = 50ms});
    });
    if (!joined)
      throw std::runtime_error{describe(problem)};
    return joined;
  }

  void await(const std::string& goal, const std::function<bool()>& done) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    last_error = "none";
    for (supervise(); !done(); supervise()) {
      if (std::chrono::steady_clock::now() > deadline)
        throw std::runtime_error{"stuck: waited for " + goal + "; last error: " + last_error};
      std::this_thread::sleep_for(20ms);
    }
  }

  template <class Answer, class Request>
  std::optional<Answer> receive(Request request) {
    std::optional<Answer> result;
    std::move(request).receive([&](Answer& answer) { result = std::move(answer); },
                               [&](const caf::error& why) { last_error = describe(why); });
    return result;
  }

  template <class Answer, class Send>
  Answer ask(const std::string& goal, const Send& send) {
    std::optional<Answer> result;
    await(goal, [&] { return (result = receive<Answer>(send())).has_value(); });
    return std::move(*result);
  }

  /// Visits these sleepers at once, and brings each to its version in `versions`.
  void visit(const std::map<std::uint64_t, std::uint64_t>& versions) {
    const auto send = [&](std::uint64_t number) {
      const auto alarm = sleepers[number].alarm.value_or(wall_time{});
      return api.request_retrying(self, api.name(sleeper_name(number), "sleeper"), one_try,
                                  visit_atom::value, number, versions.at(number),
                                  std::int64_t{alarm.time_since_epoch().count()});
    };
    std::map<std::uint64_t, decltype(send(0))> requests;
    for (const auto& [number, version] : versions)
      requests.emplace(number, send(number));
    for (auto& [number, request] : requests) {
      // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy it.
      auto found = receive<std::int64_t>(std::move(request));
      if (!found)
        found = ask<std::int64_t>(sleeper_name(number), [&, n = number] { return send(n); });
      const auto before = std::exchange(sleepers[number].version, versions.at(number));
      require_right(std::cmp_equal(*found, before) || std::cmp_equal(*found, versions.at(number)),
                    sleeper_name(number) + " woke with version " + std::to_string(*found) + ", not "
                      + std::to_string(before) + " (0: empty, -1: wrong texts or rows)");
    }
  }

  /// All pages of a list of sleepers, by number.
  std::map<std::uint64_t, stored_state> list(list_options page, bool with_parts = false) {
    std::map<std::uint64_t, stored_state> all;
    page.limit = 1000;
    page.deadline = one_try;
    do {
      auto answer = ask<state_list>("a list", [&] {
        return with_parts ? admin{api}.export_states(self, state_kind::singleton, page)
                          : api.list_states(self, state_kind::singleton, page);
      });
      for (auto& state : answer.states) {
        const auto key = state.key;
        if (!key.starts_with("\"sleeper-"))
          require_right(key.starts_with("\"account-"), "a list has the unknown key " + key);
        else
          require_right(
            all.emplace(std::stoull(key.substr(key.find('-') + 1)), std::move(state)).second,
            "a list has " + key + " twice");
      }
      page.after = answer.next;
    } while (!page.after.empty());
    return all;
  }

  /// False: an alarm that was due at this time has not rung yet.
  bool check_list_by_type(wall_time due) {
    const auto listed = list({.type = "sleeper"});
    require_right(listed.size() == sleeper_count,
                  "the list by type has " + std::to_string(listed.size()) + " sleepers");
    bool all_rung = true;
    for (const auto& [number, state] : listed) {
      auto& alarm = sleepers.at(number).alarm;
      if (alarm && *alarm <= wall_now() && state.tag == "quiet")
        alarm.reset();
      require_right(state.alarm == alarm && state.tag == (alarm ? "set" : "quiet"),
                    state.key + " has a wrong alarm, or the wrong tag " + state.tag);
      if (alarm && *alarm <= due) {
        all_rung = false;
        last_error = "the alarm of " + state.key + " is overdue";
      }
    }
    return all_rung;
  }

  void check_tags_and_export() {
    const auto quiet = list({.tag = "quiet"});
    const auto exported = list({}, true);
    for (std::uint64_t number = 0; number < sleeper_count; ++number) {
      const auto name = sleeper_name(number);
      require_right(sleepers[number].alarm || quiet.contains(number),
                    "the list by tag lacks " + name);
      require_right(exported.contains(number), "the export lacks " + name);
      std::string bytes;
      for (const auto& part : exported.at(number).parts)
        bytes += part.second;
      for (const auto& text : texts_of(number, sleepers[number].version))
        require_right(bytes.find(text) != std::string::npos,
                      "the export lacks " + text.substr(0, text.find('>') + 1));
    }
  }

  /// Puts one more entry, and tries to replace an earlier one.
  void check_entries() {
    const auto put = [&](std::uint64_t number, std::uint64_t value) {
      return ask<document>("a put", [&] {
        return api.put(self, "damage", key{number}, nlohmann::json(value), {.deadline = one_try});
      });
    };
    const auto newest = entries++;
    require_right(put(newest, newest).value == newest, "a new entry has a value already");
    const auto earlier = random.below(entries);
    require_right(put(earlier, entries).value == earlier,
                  "the entry " + std::to_string(earlier) + " has changed");
  }

  voter_set voters() {
    return ask<voter_set>("the voters", [&] { return api.voters(self, {one_try}); });
  }

  void start_teller() { teller.emplace(*node, "teller", write_record); }

  generator random;
  std::chrono::milliseconds patience;
  std::function<void()> supervise;
  std::string last_error;
  std::vector<known_sleeper> sleepers{sleeper_count};
  std::uint64_t entries = 0;

  std::mutex records_mutex;
  std::vector<std::string> records;
  storm::line_writer write_record = [this](const std::string& line) {
    const std::lock_guard guard{records_mutex};
    records.push_back(line.substr(line.find(' ') + 1));
  };

  std::unique_ptr<tools::client> node;
  cluster api = node->api();
  caf::scoped_actor self{node->system()};
  std::optional<storm::teller> teller;
};

damage_load::damage_load(const std::string& voters, std::uint64_t seed,
                         std::chrono::milliseconds patience, std::function<void()> supervise)
    : host_(std::make_unique<host>(voters, seed, patience, std::move(supervise))) {
  constexpr std::uint64_t at_once = 100;
  for (std::uint64_t first = 0; first < sleeper_count; first += at_once) {
    std::map<std::uint64_t, std::uint64_t> versions;
    for (auto number = first; number < first + at_once; ++number)
      versions[number] = 1;
    host_->visit(versions);
  }
  host_->start_teller();
}

damage_load::~damage_load() = default;

void damage_load::visit_sleepers() {
  auto& random = host_->random;
  std::map<std::uint64_t, std::uint64_t> versions;
  while (versions.size() < 100) {
    const auto number = random.below(sleeper_count);
    auto& known = host_->sleepers[number];
    // A message would hide that an alarm does not wake its sleeper.
    if (known.alarm || versions.contains(number))
      continue;
    const bool changes = random.chance(75);
    versions[number] = known.version + (changes ? 1 : 0);
    if (changes && random.chance(15))
      known.alarm = wall_now() + std::chrono::milliseconds{random.between(500, 4000)};
  }
  host_->visit(versions);
}

void damage_load::check_reads() {
  await("the alarms", [&, due = wall_now()] { return host_->check_list_by_type(due); });
  host_->check_tags_and_export();
  host_->check_entries();
}

std::size_t damage_load::audit() {
  host_->teller->stop();
  await("the teller", [&] { return host_->teller->busy() == 0; });
  await("the audit", [&] {
    nlohmann::json report;
    storm::audit_bank(*host_->node, host_->write_record, 500ms, report);
    host_->last_error = report.dump();
    return report.is_null();
  });
  const auto verdict = storm::judge_books(host_->records);
  if (!verdict.wrong.empty())
    require_right(false, verdict.wrong.front());
  host_->start_teller();
  return verdict.transfers;
}

std::vector<std::string> damage_load::saved_texts() const {
  std::vector<std::string> all;
  for (std::uint64_t number = 0; number < sleeper_count; ++number)
    for (auto& text : texts_of(number, host_->sleepers[number].version))
      all.push_back(std::move(text));
  return all;
}

void damage_load::await(const std::string& goal, const std::function<bool()>& done) {
  host_->await(goal, done);
}

void damage_load::move_leader(const std::string& name) {
  await(name + " to lead", [&] {
    const auto answer =
      host_->receive<voter_set>(admin{host_->api}.move_leader(host_->self, name, {one_try}));
    if (answer)
      host_->last_error = answer->why;
    return answer && answer->state == change_state::done;
  });
}

std::string damage_load::leader() {
  for (const auto& voter : host_->voters().voters)
    if (voter.leads)
      return voter.node;
  return {};
}

std::uint64_t damage_load::await_voter(const std::string& name) {
  std::uint64_t id = 0;
  await(name + " to vote", [&] {
    const auto set = host_->voters();
    for (const auto& voter : set.voters)
      id = voter.node == name ? voter.voter : id;
    const auto works = [](const voter_status& voter) { return voter.alive && !voter.keys_copied; };
    return std::ranges::count_if(set.voters, works) == 3 && set.is_stored();
  });
  return id;
}

} // namespace paxtor::test
