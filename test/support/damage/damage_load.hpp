#pragma once

/// \file
/// A host in the test's own process, which knows the right answer to everything that it asks.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace paxtor::test {

/// Hosts the storm's bank with a teller, and *sleepers*: durable singletons with a known version,
/// which have more state together than the smallest cache holds. A call repeats a request that
/// fails. ERRORS: throws std::runtime_error for a wrong answer, or if none comes within `patience`.
class damage_load {
public:
  /// Joins, and saves all sleepers. `supervise` is called before each try of a request.
  damage_load(const std::string& voters, std::uint64_t seed, std::chrono::milliseconds patience,
              std::function<void()> supervise);
  ~damage_load();
  damage_load(const damage_load&) = delete;
  damage_load& operator=(const damage_load&) = delete;

  /// Wakes some sleepers, and changes enough of them to cause a merge. Some set an alarm.
  void visit_sleepers();
  /// Checks that due alarms ring, that the entries keep their values, and that each list and an
  /// export have all sleepers. It wakes none.
  void check_reads();
  /// Pauses the teller, audits the bank, and judges its books. Returns the number of transfers.
  std::size_t audit();
  /// The texts that an export must contain now.
  [[nodiscard]] std::vector<std::string> saved_texts() const;

  /// Calls `done` until it returns true. `goal` is for the error.
  void await(const std::string& goal, const std::function<bool()>& done);
  void move_leader(const std::string& name);
  [[nodiscard]] std::string leader();
  /// Waits until three voters are alive and none copies state. Returns the id of this one.
  std::uint64_t await_voter(const std::string& name);

private:
  struct host;
  std::unique_ptr<host> host_;
};

} // namespace paxtor::test
