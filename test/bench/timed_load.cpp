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

cost_meter::cost_meter(client& node, std::vector<pid_t> processes)
    : node_(node), processes_(std::move(processes)), first_index_(last_index()) {
  // The singletons of the row before may still be ending. A cluster in use never rests.
  for (int looks = 0; looks < 20; ++looks) {
    std::this_thread::sleep_for(milliseconds{50});
    if (const auto before = std::exchange(first_index_, last_index()); before == first_index_)
      break;
  }
  // Reading /proc takes time and allocates, so it comes first here, and last in `add_to`.
  first_wakeups_ = wakeups_of_threads(processes_);
  first_allocations_ = counted_allocations(processes_.size());
  first_seconds_ = processor_seconds(processes_);
}

void cost_meter::add_to(nlohmann::json& row) const {
  const auto requests = row.value("answered", 0.0);
  if (requests <= 0)
    return;
  if (!processes_.empty()) {
    row["cpu_us_per_request"] = (processor_seconds(processes_) - first_seconds_) * 1e6 / requests;
    if (const auto calls = counted_allocations(processes_.size()); calls && first_allocations_)
      row["allocations_per_request"] = static_cast<double>(*calls - *first_allocations_) / requests;
  }
  if (!first_wakeups_.empty()) {
    // Thread by thread, because one that has ended takes its count with it.
    std::uint64_t wakeups = 0;
    for (const auto& [thread, count] : wakeups_of_threads(processes_))
      wakeups += count - (first_wakeups_.contains(thread) ? first_wakeups_.at(thread) : 0);
    row["wakeups_per_request"] = static_cast<double>(wakeups) / requests;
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
