/// The cluster of one size of a part, and how its steps are measured.

#include <algorithm>
#include <stdexcept>
#include <thread>
#include <vector>

#include <unistd.h>

#include "test/bench/scale.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

/// Requests for locks that are sent before those before them wait: a node may have 65,536 commands
/// under way.
constexpr std::uint64_t most_at_once = 10'000;

constexpr std::chrono::seconds status_patience{10};

double each(double now, double before, std::uint64_t count) {
  return (now - before) / static_cast<double>(count);
}

} // namespace

/// What the nodes say of themselves, all together.
struct scale_run::picture {
  double voter_bytes = 0; ///< the largest voter's
  double voter_peak_bytes = 0;
  double process_bytes = 0;
  double entries = 0;   ///< commands in the log
  double elections = 0; ///< the highest round of a ballot
  double least_lease_ms = 1e9;
  double sessions_lost = 0;

  void add(const json& status) {
    least_lease_ms = std::min(least_lease_ms, status.value("lease_left_least_ms", least_lease_ms));
    sessions_lost += status.value("fences", 0.0);
    const json::json_pointer index{"/log/learner/last_index"};
    const json::json_pointer ballot{"/log/proposer/ballot"};
    if (status.contains(index))
      entries = std::max(entries, status[index].get<double>());
    // "ROUND.VOTER"
    if (status.contains(ballot))
      elections = std::max(elections, std::stod(status[ballot].get<std::string>()));
  }
};

scale_run::scale_run(const scale_options& how, const progress_text& say, json about, json& rows)
    : how_(how),
      say_(say),
      about_(std::move(about)),
      rows_(rows),
      nodes_({"a", "b", "c"}, {"--ttl", how.ttl}, -1, how.store_under),
      here_(join_test_cluster(nodes_, how.ttl)),
      others_(*here_, json{"scale", "others"}, probe_rest) {}

test_cluster& scale_run::empty_cluster() {
  using words = std::vector<std::string>;
  if (!empty_)
    empty_.emplace(words{"a", "b", "c"}, words{"--ttl", how_.ttl}, -1, how_.store_under);
  return *empty_;
}

auto scale_run::look(pid_t whose) -> picture {
  picture result;
  for (const auto& member : nodes_.members()) {
    if (!member->child().running())
      continue;
    const auto answer = member->ask({{"op", "status"}}, status_patience);
    if (!answer.contains("status"))
      continue;
    result.add(answer["status"]);
    if (answer["status"].value("role", "") != "voter")
      continue;
    const auto pid = member->child().pid();
    result.voter_bytes = std::max(result.voter_bytes, static_cast<double>(resident_bytes(pid)));
    result.voter_peak_bytes =
      std::max(result.voter_peak_bytes, static_cast<double>(peak_resident_bytes(pid)));
  }
  json own = here_->api().status();
  own.update(here_->api().counters());
  result.add(own);
  result.process_bytes = static_cast<double>(resident_bytes(whose));
  return result;
}

void scale_run::step(const std::string& what, pid_t whose, const std::function<void()>& begin,
                     const std::function<std::uint64_t()>& done) {
  const auto before = look(whose);
  (void)others_.take();
  const auto start = clock::now();
  const auto seconds = [start] {
    return std::chrono::duration<double>(clock::now() - start).count();
  };
  begin();
  std::vector<double> tenths; // when each was done
  std::uint64_t count = 0;
  double next_line = 2;
  double took = 0;
  std::string why;
  while (why.empty()) {
    try {
      count = std::min(done(), size());
    } catch (const std::runtime_error& err) {
      why = err.what();
    }
    took = seconds();
    while (tenths.size() < 10 && count * 10 >= size() * (tenths.size() + 1))
      tenths.push_back(took);
    if (count >= size())
      break;
    if (took > static_cast<double>(how_.patience.count()))
      why = "it took too long";
    if (took >= next_line) {
      say_(about_["part"].get<std::string>() + ", " + what + ": " + std::to_string(count) + " of "
           + std::to_string(size()));
      next_line += 2;
    }
    std::this_thread::sleep_for(milliseconds{1});
  }
  const auto waits = others_.take();
  const auto after = look(whose);
  // Each lock of the probe is an entry, and its release is another.
  const auto its_own = 2 * static_cast<double>(waits.count());
  auto row = about_;
  row.update({{"what", what},
              {"done", count},
              {"seconds", took},
              {"others", waits.summary()},
              {"elections", after.elections - before.elections},
              {"lease_left_least_ms", after.least_lease_ms},
              {"voter_peak_mib", after.voter_peak_bytes / (1 << 20)},
              {"sessions_lost", after.sessions_lost}});
  if (count > 0) {
    row["each_us"] = took * 1'000'000 / static_cast<double>(count);
    row["entries_each"] = each(after.entries, before.entries + its_own, count);
    row["voter_bytes_each"] = each(after.voter_bytes, before.voter_bytes, count);
    if (whose != 0)
      row["process_bytes_each"] = each(after.process_bytes, before.process_bytes, count);
  }
  // Against the first.
  if (tenths.size() == 10 && tenths[9] > tenths[8])
    row["last_tenth_rate"] = tenths[0] / (tenths[9] - tenths[8]);
  rows_.push_back(row);
  if (!why.empty())
    throw std::runtime_error(what + ": stopped at " + std::to_string(count) + " of "
                             + std::to_string(size()) + " after " + show_micros(took * 1'000'000)
                             + ": " + why);
}

void scale_run::kill_voters(const std::string& label, pid_t measured) {
  const auto restart = [this] {
    for (const auto* name : {"a", "b", "c"})
      nodes_.member(name).child().kill_now();
    (void)others_.take();
    for (const auto* name : {"a", "b", "c"})
      nodes_.start_again(name);
  };
  step(label, measured, restart, [this] { return others_.heard() ? size() : 0; });
}

std::uint64_t scale_run::waiting() {
  const auto answer =
    await<cluster_counts>(here_->system(), status_patience, [this](caf::event_based_actor* self) {
      return here_->api().counts(self);
    });
  return answer ? answer->waiters : 0;
}

void scale_run::queue(const std::string& what,
                      const std::function<void(std::uint64_t, std::uint64_t)>& ask) {
  std::uint64_t asked = 0;
  step(
    what, getpid(), [] {},
    [&] {
      const auto there = waiting();
      if (there >= asked && asked < size()) {
        const auto next = std::min(most_at_once, size() - asked);
        ask(asked, next);
        asked += next;
      }
      return there;
    });
}

void scale_run::locks(const std::string& what, lock_probe& chain, std::uint64_t items) {
  (void)chain.take();
  std::this_thread::sleep_for(std::chrono::seconds{1});
  add_waits(what, chain.take(), items);
}

void scale_run::add_waits(const std::string& what, const samples& waits, std::uint64_t items) {
  auto row = about_;
  row.update({{"what", what},
              {"done", size()},
              {"others", waits.summary()},
              {"voter_peak_mib", look(0).voter_peak_bytes / (1 << 20)},
              {"each_us", waits.percentile(0.5) / static_cast<double>(items)}});
  rows_.push_back(row);
}

} // namespace paxtor::tools
