#pragma once

/// \file
/// Wallets: accounts of the storm's bank whose payments can be given up, by a deadline, a cancel or
/// an operator's drop. They need feature level 3. books.hpp has their records.
///
/// A payer trusts an error that says "has not run", and refunds at once. So a false one doubles the
/// money, which the audit finds. After `outcome_unknown`, the payer asks the payee to void the
/// payment. The payee either confirms that it has the money, or refuses that payment for ever.

#include <chrono>
#include <string>

#include <caf/actor_system_config.hpp>
#include <nlohmann/json.hpp>

#include "test/storm/teller.hpp"

namespace paxtor::storm {

void add_wallet_type(caf::actor_system_config& config);

[[nodiscard]] account_handles all_wallets(const cluster& api);

/// A `transfer_order` for payments of all kinds between wallets. The payee's handler always throws
/// for some of them, so they block their lane until `bank_operator` drops them.
void order_wallet_payment(caf::event_based_actor* self, const cluster& api, const std::string& id,
                          generator& random, const line_writer& write);

/// Lets payments queue up while the file `gate` exists, and lowers the quota below the usage. An
/// order must then fail with `full`, and all those payments must still arrive. Then it raises the
/// quota. Adds to `report["failed"]` if a step fails, or takes longer than `patience`.
void drain_backlog_at_quota(tools::client& node, const std::string& gate, const line_writer& write,
                            std::chrono::milliseconds patience, nlohmann::json& report);

} // namespace paxtor::storm
