#pragma once

/// \file
/// A worker's part in the storm's bank: it orders transfers, and audits the accounts in the calm.
/// test/support/processes has the accounts (bank.hpp) and the records (books.hpp).

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/random.hpp"
#include "test/storm/singleton.hpp"
#include "tools/cli/client.hpp"

namespace paxtor::storm {

/// By name. Each answers `tools::statement_atom` and `tools::archive_atom`.
using account_handles = std::map<std::string, caf::actor>;

/// Records and orders the transfer `id`, and passes the answer to `on_transfer_answered`.
using transfer_order =
  std::function<void(caf::event_based_actor* self, const cluster& api, const std::string& id,
                     generator& random, const line_writer& write)>;

/// The `transfer_order` for the accounts of bank.hpp.
void order_transfer(caf::event_based_actor* self, const cluster& api, const std::string& id,
                    generator& random, const line_writer& write);

/// Records the number of the booking, and lets the teller `self` go on.
void on_transfer_answered(caf::event_based_actor* self, const std::string& id,
                          const caf::expected<std::uint64_t>& booking, const line_writer& write);

/// An actor that orders one transfer after the other, until it is told to stop.
class teller {
public:
  /// `author` differs between all processes of a storm.
  teller(tools::client& node, const std::string& author, const line_writer& write,
         const transfer_order& order = order_transfer);
  ~teller() { stop(); }
  teller(const teller&) = delete;
  teller& operator=(const teller&) = delete;
  teller(teller&&) = delete;
  teller& operator=(teller&&) = delete;

  void stop() { flags_->stopping = true; }
  /// 1 while it still waits for an answer.
  [[nodiscard]] int busy() const { return flags_->ended ? 0 : 1; }

  struct flags {
    std::atomic<bool> stopping{false};
    std::atomic<bool> ended{false};
  };

private:
  std::shared_ptr<flags> flags_ = std::make_shared<flags>();
};

/// Makes the next saves of a random account large. The audit judges them like all others.
void add_ballast(tools::client& node);

/// Waits until the alarms have sent all payments, and records the statements of all accounts and
/// of `more_accounts`. Adds to `report["failed"]` if that takes longer than `patience`.
void audit_bank(tools::client& node, const line_writer& write, std::chrono::milliseconds patience,
                nlohmann::json& report, const account_handles& more_accounts = {});

} // namespace paxtor::storm
