#pragma once

/// \file
/// The operator of the storm's bank. It drops the wallets' messages and sets the quota, with one
/// real `paxtor` command at a time. A command may fail because of a fault, and is then repeated.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "test/support/processes/history.hpp"
#include "test/support/processes/process.hpp"

namespace paxtor::storm {

/// In bytes, and whole KiB. The first is less than the accounts take.
inline constexpr std::uint64_t full_quota = 1024;
inline constexpr std::uint64_t usual_quota = std::uint64_t{8} << 30U;

class bank_operator {
public:
  using starter = std::function<std::unique_ptr<tools::process>(const std::vector<std::string>&)>;

  explicit bank_operator(starter start) : start_(std::move(start)) {}

  /// From now on it also drops sound payments and jobs, so that drops race with deliveries. From
  /// `lower_at` on it tries to lower the quota, and raises it a few seconds after it has succeeded.
  void begin_unrest(boot_time lower_at);
  /// From now on it drops only poison, and restores the quota.
  void begin_calm();
  /// Kills its command, and starts none before the next unrest.
  void stop();
  [[nodiscard]] bool has_set_quota() const { return quota_ == wanted_quota_; }
  [[nodiscard]] int times_lowered() const { return times_lowered_; }
  /// The status and the errors of the last command that has ended.
  [[nodiscard]] const std::string& last_words() const { return last_words_; }

  /// Call it every few milliseconds.
  void look(boot_time now);

private:
  enum class mode : std::uint8_t { stopped, unrest, calm };

  [[nodiscard]] std::vector<std::string> next_drop();

  starter start_;
  mode mode_ = mode::stopped;
  std::unique_ptr<tools::process> command_;
  /// The quota that `command_` sets.
  std::optional<std::uint64_t> new_quota_;
  /// None: not known, since a command that has failed may have set it.
  std::optional<std::uint64_t> quota_ = usual_quota;
  std::uint64_t wanted_quota_ = usual_quota;
  boot_time lower_at_ = boot_time::max();
  boot_time raise_at_ = boot_time::max();
  boot_time next_drop_at_{};
  std::uint64_t drops_ = 0;
  int times_lowered_ = 0;
  std::string last_words_;
};

} // namespace paxtor::storm
