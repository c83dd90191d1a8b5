#pragma once

/// \file
/// R17: each worker also has plain CAF connections to the others, as an existing program would.

#include <atomic>
#include <chrono>
#include <filesystem>
#include <map>
#include <string>
#include <thread>

#include <caf/actor.hpp>
#include <nlohmann/json.hpp>

namespace paxtor::storm {

/// Publishes an actor, and keeps asking those of the other workers.
class own_network {
public:
  /// Each worker leaves its address in `folder`. Throws if it cannot publish.
  own_network(caf::actor_system& sys, std::string address, std::filesystem::path folder);
  ~own_network();
  own_network(const own_network&) = delete;
  own_network& operator=(const own_network&) = delete;

  /// In a calm, all other workers must answer. Otherwise it adds to the list `failed` in `result`.
  void probe(std::chrono::milliseconds patience, nlohmann::json& result) const;

private:
  void run(const std::stop_token& stop);
  [[nodiscard]] bool answers(const std::string& address);
  [[nodiscard]] caf::actor connect(const std::string& address);

  caf::actor_system* sys_;
  std::string address_;
  std::filesystem::path folder_;
  caf::actor echo_;
  std::map<std::string, caf::actor> peers_;
  /// Rounds in which all have answered.
  std::atomic<int> whole_rounds_ = 0;
  std::jthread thread_;
};

} // namespace paxtor::storm
