#include "test/bench/timed_load.hpp"

#include <atomic>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "test/bench/allocations.hpp"
#include "test/bench/bench.hpp"

namespace paxtor::tools {

namespace {

/// What the callers of one row share.
struct timed_callers {
  closed_loop::step ask;
  std::atomic<std::uint64_t> next{0};
  std::atomic<bool> measuring{false};
  std::atomic<bool> stopping{false};
  std::atomic<int> alive{0};

  std::mutex mutex;
  samples times;
  std::int64_t answered = 0;
  std::string error;
};

/// Asks again as soon as it has an answer.
void keep_asking(caf::event_based_actor* self, const std::shared_ptr<timed_callers>& shared,
                 std::uint64_t caller) {
  if (shared->stopping) {
    --shared->alive;
    return;
  }
  const auto asked = clock::now();
  shared->ask(self, caller, shared->next++, [=](const caf::error& error) {
    {
      const std::lock_guard guard{shared->mutex};
      if (error) {
        shared->error = describe(error);
        --shared->alive;
        return;
      }
      ++shared->answered;
      if (shared->measuring)
        shared->times.add(micros(clock::now() - asked));
    }
    keep_asking(self, shared, caller);
  });
}

/// The voluntary context switches of each thread of these processes, by the thread's id.
std::map<std::string, std::uint64_t> wakeups_of_threads(const std::vector<pid_t>& pids) {
  constexpr std::string_view field = "voluntary_ctxt_switches:";
  std::map<std::string, std::uint64_t> result;
  for (const auto pid : pids) {
    std::error_code ended;
    for (const auto& thread :
         std::filesystem::directory_iterator{"/proc/" + std::to_string(pid) + "/task", ended}) {
      std::ifstream status{thread.path() / "status"};
      for (std::string line; std::getline(status, line);)
        if (line.starts_with(field))
          result[thread.path().filename()] = std::stoull(line.substr(field.size()));
    }
  }
  return result;
}

} // namespace

double processor_seconds(const std::vector<pid_t>& pids) {
  double sum = 0;
  for (const auto pid : pids) {
    clockid_t of_process{};
    timespec used{};
    if (clock_getcpuclockid(pid, &of_process) != 0 || clock_gettime(of_process, &used) != 0)
      throw std::runtime_error{"a measured process has ended"};
    sum += static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
  }
  return sum;
}

cost_meter::cost_meter(client& node, const std::vector<pid_t>& processes)
    : node_(node), first_index_(last_index()) {
  // The singletons of the row before may still be ending. A cluster in use never rests.
  for (int looks = 0; looks < 20; ++looks) {
    std::this_thread::sleep_for(milliseconds{50});
    if (const auto before = std::exchange(first_index_, last_index()); before == first_index_)
      break;
  }
  // Reading /proc takes time and allocates, so it comes first here, and last in `add_to`.
  for (const auto pid : processes)
    processes_.push_back({pid, wakeups_of_threads({pid}), instruction_count{pid}});
  first_allocations_ = counted_allocations(processes_.size());
  for (auto& process : processes_)
    process.seconds = processor_seconds({process.pid});
}

void cost_meter::add_to(nlohmann::json& row) const {
  const auto requests = row.value("answered", 0.0);
  if (requests <= 0)
    return;
  const auto add = [&](std::size_t process, const char* field, double amount) {
    row["by_process"][process][field] = amount / requests;
    row[field] = row.value(field, 0.0) + (amount / requests);
  };
  for (std::size_t i = 0; i < processes_.size(); ++i) {
    const auto& process = processes_[i];
    add(i, "cpu_us_per_request", (processor_seconds({process.pid}) - process.seconds) * 1e6);
    if (const auto count = process.instructions.read())
      add(i, "instructions_per_request", static_cast<double>(*count));
  }
  if (const auto calls = counted_allocations(processes_.size());
      calls && first_allocations_ && !processes_.empty())
    row["allocations_per_request"] = static_cast<double>(*calls - *first_allocations_) / requests;
  for (std::size_t i = 0; i < processes_.size(); ++i) {
    // Thread by thread, because one that has ended takes its count with it.
    const auto& first = processes_[i].wakeups;
    std::uint64_t wakeups = 0;
    for (const auto& [thread, count] : wakeups_of_threads({processes_[i].pid}))
      wakeups += count - (first.contains(thread) ? first.at(thread) : 0);
    add(i, "wakeups_per_request", static_cast<double>(wakeups));
  }
  if (const auto index = last_index(); index && first_index_)
    row["entries_per_request"] = static_cast<double>(*index - *first_index_) / requests;
}

std::optional<std::uint64_t> cost_meter::last_index() const {
  const auto counts = await<cluster_counts>(
    node_.system(), save_patience, [this](auto* self) { return node_.api().counts(self); });
  return counts ? std::optional{counts->last_index} : std::nullopt;
}

nlohmann::json run_timed_load(client& node, int callers, milliseconds time,
                              const closed_loop::step& ask) {
  const auto shared = std::make_shared<timed_callers>();
  shared->ask = ask;
  shared->alive = callers;
  for (int caller = 0; caller < callers; ++caller)
    node.system().spawn(keep_asking, shared, static_cast<std::uint64_t>(caller));
  std::this_thread::sleep_for(time / 5);
  const auto start = clock::now();
  shared->measuring = true;
  std::this_thread::sleep_for(time);
  shared->measuring = false;
  const auto seconds = std::chrono::duration<double>(clock::now() - start).count();
  shared->stopping = true;
  const auto deadline = clock::now() + save_patience;
  while (shared->alive > 0 && clock::now() < deadline)
    std::this_thread::sleep_for(milliseconds{1});

  const std::lock_guard guard{shared->mutex};
  auto row = shared->times.summary();
  row["per_s"] = static_cast<double>(shared->times.count()) / seconds;
  row["answered"] = shared->answered;
  if (!shared->error.empty() || shared->alive > 0)
    row["error"] = shared->error.empty() ? "a request was not answered" : shared->error;
  return row;
}

} // namespace paxtor::tools
