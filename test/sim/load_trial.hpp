#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "test/sim/links.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// F7 and F8, after the calm. All links become narrow, and perhaps all disks slow. One node then
/// writes and reads so much that each hop takes longer than a ttl. Nothing fails meanwhile, so the
/// leader and all sessions must stay, and no process may get much more data than it needs.
class load_trial {
public:
  load_trial(sim_context& all, process_list& processes, generator random)
      : all_(all), processes_(processes), random_(random) {}

  /// `since`: when the calm began. Does nothing if the run's delays alone may cost a leader.
  void run(moment since);

private:
  /// Notes the leader and the sessions. False: the cluster is not at rest.
  [[nodiscard]] bool note_state();
  void throttle(duration per_piece);
  /// Runs until all requests are answered, and all voters have applied them.
  void await_answers();
  void check_state();
  /// Counts how often two ttls of the writer pass without an answer.
  void watch_silence();
  /// `repeats`: how often F8 lets the writer send its commands again.
  void check_bytes(std::size_t repeats);
  [[nodiscard]] bool has_used_relay() const;
  void run_until(moment end);
  void fail(const std::string& problem);

  sim_context& all_;
  process_list& processes_;
  generator random_;
  process* leader_ = nullptr;
  process* writer_ = nullptr;
  ballot epoch_;
  std::uint64_t answers_ = 0;
  moment silent_since_{};
  std::size_t silences_ = 0;
  /// By the number of the process.
  std::vector<session_id> sessions_;
};

} // namespace paxtor::sim
