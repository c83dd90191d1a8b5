#pragma once

/// \file
/// A worker's part in a pool of 4 and in a leader election, both with a lock delay. Its owners hold
/// for seconds, so partitions and kills meet them. history.hpp has the records.

#include <chrono>
#include <memory>
#include <string>

#include <caf/actor.hpp>
#include <nlohmann/json.hpp>

#include "test/storm/singleton.hpp"
#include "tools/cli/client.hpp"

namespace paxtor::storm {

/// Observes the leader as long as it lives. Between `start` and `stop` it also has one candidate
/// and two users of the pool.
class contest {
public:
  /// `life` names this process, and is the note of its candidates.
  contest(tools::client& node, std::string life, line_writer write);
  ~contest();
  contest(const contest&) = delete;
  contest& operator=(const contest&) = delete;
  contest(contest&&) = delete;
  contest& operator=(contest&&) = delete;

  /// REQUIRES: `busy` is 0.
  void start();
  void stop();
  /// The owners that still wait or hold.
  [[nodiscard]] int busy() const;

  /// Becomes the leader. Adds to `report["failed"]` unless the observer says so within `patience`.
  void probe_observer(std::chrono::milliseconds patience, nlohmann::json& report) const;

  struct shared;

private:
  std::shared_ptr<shared> shared_;
  caf::actor observer_;
};

} // namespace paxtor::storm
