#pragma once

/// \file
/// Callers that add to one durable counter without a pause, while a test replaces nodes.

#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "test/system/cluster/kept_nodes.hpp"

namespace paxtor::test {

class durable_load {
public:
  static constexpr auto counter = "durable";

  explicit durable_load(const kept_nodes& nodes) : nodes_(nodes) {}

  /// Starts one more caller.
  void begin(const std::string& name, const std::string& program);

  /// Waits until each caller has had more answers. With `host`, they must come from that node.
  void await_progress(const std::string& host = {});

  /// Ends the load. No request has failed, and each has counted exactly once.
  void check();

private:
  struct caller {
    std::unique_ptr<process> node;
    /// Null for a request without an answer. `mutex_` guards it.
    std::vector<nlohmann::json> answers;
    std::jthread thread;
  };

  void call_until(const std::stop_token& stop, caller& self);

  const kept_nodes& nodes_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<caller>> callers_;
};

} // namespace paxtor::test
