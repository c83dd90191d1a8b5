#pragma once

/// \file
/// `paxtor lock --once` and `--state`: what one run of a command leaves for the next. It is the
/// saved state of the lock, an object with the members "marks" (an array of strings, the oldest
/// first), "file" (a string, or bytes) and "runs". Other members are kept.
///
/// A job with several keys saves under its first key, so another order of the keys must look under
/// each of them. A mark there may belong to another job, though. So "runs" has a digest of the mark
/// and of all keys for each of the last runs with several keys.

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "tools/cli/client.hpp"
#include "tools/cli/signals.hpp"
#include "tools/lock_runner/supervision.hpp"

namespace paxtor::tools {

inline constexpr std::size_t max_marks = 64;
inline constexpr std::size_t max_mark_bytes = 256;
/// Leaves room in the state for all marks.
inline constexpr std::size_t max_state_file_bytes = std::size_t{1000} << 10;

struct job_options {
  std::optional<std::string> mark;
  bool at_most_once = false;
  bool with_file = false;

  [[nodiscard]] bool uses_state() const { return mark || with_file; }
  /// What is wrong with the options, as one line; empty: nothing.
  [[nodiscard]] std::string problem() const;
  /// PAXTOR_STATE=..., as long as it will be when the command runs.
  [[nodiscard]] static std::string sample_variable();
};

/// Loads the state before the command runs, and saves it afterwards. While it waits for the
/// cluster, a signal ends the process. The state file is removed with this object.
class job_state {
public:
  /// `names` are the keys of `held` as they were typed. The state belongs to the first.
  job_state(job_options options, client& node, signals& incoming, grant held,
            std::vector<key> names);
  ~job_state();
  job_state(const job_state&) = delete;
  job_state& operator=(const job_state&) = delete;

  /// Returns a verdict if the command must not run. Otherwise it puts the file's path in the
  /// place of `sample_variable()`.
  [[nodiscard]] std::optional<verdict> begin(std::vector<std::string>& variables);

  /// Saves the mark and the file together, if `outcome` is a success. A command that was
  /// interrupted gets no mark. Returns the final verdict.
  [[nodiscard]] verdict finish(verdict outcome);

  /// For the history: "ran", "skipped" or "failed", then the mark, then the cause of a failure.
  /// Empty without a mark, and until there is a final verdict.
  [[nodiscard]] const std::string& summary() const { return summary_; }

private:
  /// These throw a `failure`.
  template <class Answer, class Ask>
  Answer request(const char* step, Ask ask);
  [[nodiscard]] document load(const key& name);
  void load();
  [[nodiscard]] bool has_run_in_other_order();
  void check_room(const nlohmann::json& next);
  void save(const nlohmann::json& next);
  void write_file();
  void read_file(nlohmann::json& next) const;

  void summarize(const std::string& result, const std::string& cause = {});
  [[nodiscard]] bool has_mark() const;
  [[nodiscard]] nlohmann::json with_mark() const;
  [[nodiscard]] std::string file() const;
  void remove_file() const;

  job_options options_;
  client& node_;
  signals& incoming_;
  grant held_;
  std::vector<key> names_;
  key name_;
  /// This run in "runs". Empty without a mark, or with one key.
  std::string run_digest_;
  /// As the cluster has it. An empty object stands for no state.
  nlohmann::json saved_ = nlohmann::json::object();
  std::string directory_;
  std::string summary_;
};

} // namespace paxtor::tools
