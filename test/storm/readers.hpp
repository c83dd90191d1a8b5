#pragma once

/// \file
/// A worker's readers of the feed. They follow the bank for the whole life of the process, each
/// with its own filter and pace, and record each moment at which they are current (moments.hpp).

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "test/storm/singleton.hpp"
#include "tools/cli/client.hpp"

namespace paxtor::storm {

class feed_reader_thread;

class feed_readers {
public:
  /// The readers of all workers leave copies for each other in `shared_file`. `write` is called
  /// from several threads.
  feed_readers(tools::client& node, std::string life, const std::string& shared_file,
               line_writer write);
  ~feed_readers();
  feed_readers(const feed_readers&) = delete;
  feed_readers& operator=(const feed_readers&) = delete;
  feed_readers(feed_readers&&) = delete;
  feed_readers& operator=(feed_readers&&) = delete;

  /// Waits until each reader has exactly the keys, versions and values that the cluster lists. A
  /// new reader takes part, so the judge compares all rows and messages with a fresh copy. Adds to
  /// `report["failed"]` if that takes longer than `patience`.
  void probe(std::chrono::milliseconds patience, nlohmann::json& report) const;

private:
  tools::client& node_;
  std::string life_;
  line_writer write_;
  std::vector<std::unique_ptr<feed_reader_thread>> readers_;
};

} // namespace paxtor::storm
