// Random damage to the files of one voter at a time must give no wrong answer, and need no
// operator. docs/internals/storm.md has the rounds, the checks and the variables.

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <stdexcept>
#include <utility>

#include <doctest/doctest.h>

#include "libpaxtor/base/random.hpp"
#include "test/support/damage/damage_load.hpp"
#include "test/system/cluster/kept_nodes.hpp"

namespace damage_test {

using namespace paxtor::test;
using paxtor::generator;
namespace fs = std::filesystem;

namespace {

constexpr std::uint64_t rounds_per_victim = 6;
constexpr std::uint64_t rounds_per_audit = 60;
constexpr std::size_t page_bytes = 4096;
/// A voter that exits so often in one round does not come back by itself.
constexpr std::size_t most_exits = 10;

std::string setting(const std::string& name, const std::string& otherwise = {}) {
  const auto* text = std::getenv(("PAXTOR_DAMAGE_" + name).c_str());
  return text != nullptr ? text : otherwise;
}

/// Any file, but mostly a database or its WAL.
fs::path pick_file(const fs::path& dir, generator& random) {
  const std::map<std::string, std::size_t> weights{
    {"state.db", 16}, {"state.db-wal", 8}, {"voter.db", 6}, {"voter.db-wal", 6}};
  std::vector<fs::path> files;
  for (const auto& entry : fs::recursive_directory_iterator{dir}) {
    const auto weight = weights.find(entry.path().filename());
    if (entry.is_regular_file() && entry.file_size() > 1)
      files.insert(files.end(), weight != weights.end() ? weight->second : 1, entry.path());
  }
  if (auto only = dir / setting("FILE"); std::ranges::count(files, only) != 0)
    return only;
  std::ranges::sort(files);
  return files.at(random.below(files.size()));
}

std::string read_at(std::fstream& file, std::size_t offset, std::size_t size) {
  std::string bytes(size, '\0');
  file.seekg(static_cast<std::streamoff>(offset)).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

/// The end of a WAL's frames that have the salts of its header.
std::size_t used_wal_bytes(std::fstream& file, std::size_t size) {
  constexpr std::size_t frame_bytes = 24 + page_bytes;
  std::size_t end = 32;
  while (end + frame_bytes <= size && read_at(file, end + 8, 8) == read_at(file, 16, 8))
    end += frame_bytes;
  return std::min(end, size);
}

/// Returns where it has changed the file. Empty: the bytes were like that already.
std::string change_bytes(const fs::path& path, const std::string& kind, generator& random) {
  std::fstream file{path, std::ios::binary | std::ios::in | std::ios::out};
  std::size_t size = fs::file_size(path);
  if (contains(path.filename(), "wal") && random.chance(90))
    size = used_wal_bytes(file, size);
  const auto page = std::min(page_bytes, size / 2);
  // Damage to rows is the easiest to detect. So prefer the first pages, which have the schema and
  // the roots, and the leaves of indexes, whose first byte is 10.
  const auto aim = random.below(4);
  const auto pick_page = [&] {
    std::size_t offset = 0;
    for (int tries = aim == 0 ? 200 : 1; tries > 0; --tries) {
      offset = page * random.below(std::min(size / page, aim == 1 ? 24 : size));
      if (read_at(file, offset, 1)[0] == 10)
        break;
    }
    return offset;
  };
  const auto first = pick_page();
  const auto before = read_at(file, first, page);
  auto after = std::string(page, '\0');
  auto place = "offset " + std::to_string(first);
  if (kind == "flip") {
    // No row's checksum covers a page's header. Its byte 4 has the number of rows.
    const std::array bits{random.below(8 * page), random.below(128), random.between(32, 39)};
    const auto bit = bits[random.below(bits.size())] % (8 * page);
    after = before;
    after[bit / 8] = static_cast<char>(after[bit / 8] ^ (1 << bit % 8));
    place = "offset " + std::to_string(first + bit / 8) + " bit " + std::to_string(bit % 8);
  } else if (kind == "swap") {
    const auto second = pick_page();
    after = read_at(file, second, page);
    file.seekp(static_cast<std::streamoff>(second)) << before;
    place += " and " + std::to_string(second);
  }
  if (!(file.seekp(static_cast<std::streamoff>(first)) << after << std::flush))
    throw std::runtime_error{"cannot damage " + path.string()};
  return after != before ? place : "";
}

/// How often each outcome came, by file and by kind of damage.
using outcome_counts = std::map<std::string, std::map<std::string, int>>;

/// Three voters under a service manager. ERRORS: a finding is a std::runtime_error.
class damaged_cluster {
public:
  explicit damaged_cluster(outcome_counts& counts) : counts_(counts) {}

  void start(std::uint64_t seed) {
    load_.emplace(nodes_.voters, seed, patience_, [this] { supervise(); });
    // Only a restarted voter has the preload library, and the command line of all later starts.
    for (const auto& name : nodes_.names) {
      victim_ = name;
      stop_victim(SIGTERM);
      begin_victim();
      await_victim();
    }
  }

  void choose_victim(generator& random) {
    victim_ = nodes_.names[random.below(3)];
    await_victim();
  }

  void run_round(generator random) {
    const bool leads = random.chance(50);
    const bool leads_afterwards = random.chance(70);
    const auto state = words{"running", "running", "stopped", "killed"}[random.below(4)];
    const auto kind = words{"flip", "flip", "zero", "swap", "read"}[random.below(5)];
    if (leads)
      load_->move_leader(victim_);
    else if (load_->leader() == victim_)
      load_->move_leader(victim_ == "a" ? "b" : "a");
    std::cout << victim_ << (leads ? " leader " : " follower ") << state << ", " << kind << ' ';

    // A running voter stands still meanwhile, or the damage could also undo one of its writes.
    if (state == "running")
      victim().signal(SIGSTOP);
    else
      stop_victim(state == "stopped" ? SIGTERM : SIGKILL);
    const auto file = setting("OFF").empty() ? damage(kind, random) : "nothing";
    if (state == "running")
      victim().signal(SIGCONT);
    else
      begin_victim();

    await_victim();
    if (leads_afterwards)
      load_->move_leader(victim_);
    load_->visit_sleepers();
    load_->check_reads();
    fs::remove(unreadable_);
    await_victim();
    const bool read_failed = fs::remove(unreadable_ + ".failed");
    count({file, kind, state}, kind == "read" && !read_failed ? "not read" : "not noticed");
  }

  /// Damage may be latent, and only one disk may be bad at a time.
  void await_repair() {
    std::cout << victim_ << " is inspected";
    milliseconds scrub_time{0};
    load_->await(victim_ + " to repair itself", [&] {
      stop_victim(SIGTERM);
      const auto inspected = run({"store", "inspect", nodes_.dir(victim_)});
      begin_victim();
      await_victim();
      // It can lead only when it has caught up.
      load_->move_leader(victim_);
      if (inspected.status == 0)
        return true;
      logs_[victim_] += "store inspect: " + inspected.err;
      std::cout << ", damaged";
      load_->check_reads();
      // It may only have been stopped during a copy. Otherwise its scrub needs some seconds.
      victim().wait(std::exchange(scrub_time, 5s));
      await_victim();
      return false;
    });
    count({"(inspection)"}, "not noticed");
  }

  void check_everything() {
    for (const auto& name : nodes_.names) {
      load_->move_leader(name);
      load_->check_reads();
    }
    const auto backup = nodes_.files.file("backup");
    fs::remove(backup);
    must_run({"snapshot", "save", backup, "--voters", nodes_.voters, "--timeout", "60s"});
    must_run({"snapshot", "inspect", backup});
    const auto exported = must_run({"state", "export", "--from", backup});
    for (const auto& text : load_->saved_texts())
      if (!contains(exported, text))
        throw std::runtime_error{"wrong answer: the backup lacks " + text.substr(0, 40)};
    const auto transfers = load_->audit();
    CHECK(transfers > 0);
    std::cout << "all voters and a backup are right, and so are " << transfers << " transfers";
  }

  /// Prints the end of the victim's log, and keeps the files if that is asked for.
  void report(std::uint64_t round) {
    const auto& log = logs_[victim_];
    std::cout << log.substr(log.size() - std::min<std::size_t>(log.size(), 1500)) << std::flush;
    if (setting("KEEP").empty())
      return;
    const auto kept = fs::path{setting("KEEP")} / ("round-" + std::to_string(round));
    fs::create_directories(kept);
    for (const auto& name : nodes_.names) {
      std::ofstream{kept / (name + ".log")} << logs_[name];
      std::error_code ignored;
      fs::copy(nodes_.dir(name), kept / name, fs::copy_options::recursive, ignored);
    }
  }

private:
  process& victim() { return *nodes_.running[victim_]; }

  /// Returns the file's name, without the number that some have.
  std::string damage(const std::string& kind, generator& random) {
    for (int tries = 0; tries < 1000; ++tries) {
      const auto path = pick_file(nodes_.dir(victim_), random);
      const auto place = kind == "read" ? "EIO" : change_bytes(path, kind, random);
      if (place.empty())
        continue;
      if (kind == "read")
        fs::create_symlink(path, unreadable_);
      const std::string name = path.lexically_relative(nodes_.dir(victim_));
      std::cout << name << ' ' << place << std::flush;
      return name.ends_with("-wal") || name.ends_with("-shm") ? name
                                                              : name.substr(0, name.find('-'));
    }
    throw std::runtime_error{"cannot damage any file"};
  }

  void begin_victim() {
    nodes_.begin(victim_, {},
                 {"PAXTOR_FIRST_START=off", "LD_PRELOAD=" PAXTOR_FAILING_DISK,

                  "PAXTOR_TEST_UNREADABLE=" + unreadable_});
    ready_ = false;
  }

  void stop_victim(int signal) {
    victim().signal(signal);
    const auto status = victim().wait(patience_);
    if (!status)
      throw std::runtime_error{"stuck: " + victim_ + " does not stop"};
    read_log(victim_);
    if (*status != 0 && *status != 128 + signal)
      note_exit(*status);
  }

  void note_exit(int status) {
    exits_.push_back(status);
    if (status != 69 && status != 70)
      throw std::runtime_error{"crashed: " + victim_ + " exited with " + std::to_string(status)};
    if (exits_.size() >= most_exits)
      throw std::runtime_error{"needs an operator: " + victim_ + " keeps exiting with "
                               + std::to_string(status)};
  }

  void read_log(const std::string& name) {
    const auto text = nodes_.running[name]->read_errors(1ms);
    logs_[name] += text;
    copied_ = copied_ || (name == victim_ && contains(text, "copying all saved state"));
  }

  /// Starts the victim again if it has exited. Its reads fail only until then.
  void supervise() {
    for (const auto& name : nodes_.names) {
      const auto status = nodes_.running[name]->wait(0ms);
      read_log(name);
      if (!status)
        continue;
      if (name != victim_)
        throw std::runtime_error{"crashed: the whole voter " + name + " exited with "
                                 + std::to_string(*status) + "\n" + logs_[name]};
      note_exit(*status);
      fs::remove(unreadable_);
      begin_victim();
    }
  }

  void await_victim() {
    load_->await(victim_ + " to be ready", [&] {
      if (const auto line = victim().read_json(1ms))
        ready_ = line->value("ready", false);
      return ready_;
    });
    const auto id = load_->await_voter(victim_);
    const auto before = std::exchange(ids_[victim_], id);
    rejoined_ = rejoined_ || (before != 0 && before != id);
  }

  /// Prints and counts what the victim has done since the last call.
  void count(const words& rows, std::string result) {
    if (rejoined_)
      result = "rejoined as a new voter";
    else if (copied_)
      result = "copied the state";
    else if (!exits_.empty())
      result = "exited and came back";
    std::cout << ": " << result;
    for (const auto status : std::exchange(exits_, {}))
      std::cout << ", exit " << status;
    for (const auto& row : rows)
      ++counts_[row][result];
    rejoined_ = copied_ = false;
  }

  [[nodiscard]] outcome run(const words& args) const {
    const auto child = nodes_.mark.start(args, {}, nodes_.usual_program);
    auto out = child->read_all(in_time);
    return {child->wait(in_time).value_or(-1), std::move(out), child->read_errors(1s)};
  }

  std::string must_run(const words& args) const {
    auto result = run(args);
    if (result.status != 0)
      throw std::runtime_error{"failed: " + args[0] + " " + args[1] + ": " + result.err};
    return std::move(result.out);
  }

  outcome_counts& counts_;
  const milliseconds patience_ = std::chrono::seconds{std::stoi(setting("PATIENCE", "60"))};
  kept_nodes nodes_{{"--state-cache", "1MiB", "--max-ttl", "60s", "--log-level", "info"},
                    "node",
                    {},
                    setting("PROGRAM", PAXTOR_PROGRAM)};
  const std::string unreadable_ = nodes_.files.file("unreadable");
  std::map<std::string, std::string> logs_;
  std::map<std::string, std::uint64_t> ids_;
  std::string victim_;
  bool ready_ = true;
  std::vector<int> exits_;
  bool copied_ = false;
  bool rejoined_ = false;
  std::optional<damage_load> load_;
};

/// Runs a step that prints one line, and adds its time.
void timed(const std::string& label, const std::function<void()>& step) {
  const auto start = clock::now();
  std::cout << label << ": ";
  step();
  std::cout << " (" << static_cast<int>(1000 * seconds_since(start)) << " ms)\n" << std::flush;
}

} // namespace

TEST_CASE("damage: one voter's damaged files give no wrong answer, and need no operator") {
  const auto seed = std::stoull(setting("SEED", "1"));
  const auto rounds = std::stoull(setting("ROUNDS", "12"));
  std::cout << "seed " << seed << ", " << rounds << " rounds\n";
  generator random{seed};
  outcome_counts counts;
  // After a finding, a new cluster takes the remaining rounds.
  for (std::uint64_t round = 0; round < rounds;) {
    damaged_cluster cluster{counts};
    timed("start", [&] { cluster.start(random.next()); });
    try {
      for (std::uint64_t own = 1; round < rounds; ++own) {
        const bool last = ++round == rounds;
        if (own % rounds_per_victim == 1)
          cluster.choose_victim(random);
        timed("round " + std::to_string(round), [&] { cluster.run_round(random.fork()); });
        if (last || own % rounds_per_victim == 0)
          timed("repair", [&] { cluster.await_repair(); });
        if (last || own % rounds_per_audit == 0)
          timed("audit", [&] { cluster.check_everything(); });
      }
    } catch (const std::runtime_error& finding) {
      const std::string text = finding.what();
      std::cout << "\nFOUND " << text << '\n';
      cluster.report(round);
      ++counts["(findings)"][text.substr(0, text.find(':'))];
      FAIL_CHECK("seed " << seed << ", round " << round << ": " << text);
    }
  }
  for (const auto& [row, results] : counts)
    std::cout << row << ": " << nlohmann::json(results).dump() << '\n';
}

} // namespace damage_test
