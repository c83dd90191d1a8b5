#pragma once

/// \file
/// A bank whose accounts are durable singletons. A transfer is booked out together with a payment
/// in the account's outbox. The account's alarm sends that payment, under an idempotency key, until
/// the other account has booked it in. `durable_transfer_atom` leaves all that to Paxtor.

#include <cstdint>
#include <functional>
#include <string>

#include <caf/actor.hpp>
#include <caf/actor_system_config.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/message_type.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::tools {

/// (once, transfer_atom, string id, string to, int64 cents, int64 pid) answers the number of the
/// booking, as a uint64; 0: the account has too little. The process with this pid does not send the
/// payment, so the alarm stays set for as long as the account lives there.
using transfer_atom = paxtor::detail::atom<"transfer">;
/// The same without the pid, at feature level 2. The payment waits in a map until a named alarm
/// sends it as a durable request. An answer for a payment that is gone would book it out again.
using durable_transfer_atom = paxtor::detail::atom<"transferD">;
/// (statement_atom) answers JSON as a string: `cents`, the number of bookings `booked`, the latest
/// of them as `journal`, and the `outbox`.
using statement_atom = paxtor::detail::atom<"statement">;
/// (archive_atom, uint64 number) drops the bookings up to this one from the journal. Answers true.
using archive_atom = paxtor::detail::atom<"archive">;
/// (ballast_atom, uint64 bytes) makes the account's state so much larger. Each booking drops three
/// quarters of the ballast, so only its next few saves are large.
using ballast_atom = paxtor::detail::atom<"ballast">;

void add_bank(caf::actor_system_config& config);
/// All accounts but the one named "awake" fall asleep after a moment.
[[nodiscard]] caf::actor account_of(const cluster& api, const std::string& name);

/// Carries out an order of `demo-node`, and answers {"id":1,"value":..} or {"id":1,"error":".."}:
///
///   {"op":"bank","id":1,"account":"a"}     the statement
///   {.., "to":"b","cents":5,"key":"t1"}    a transfer; "held_in":PID keeps it in the outbox
///   {.., "freeze":5}                       the handler stops its process with SIGSTOP. After the
///                                          thaw it books these cents, if any, and answers
void take_bank_order(client& node, const nlohmann::json& order,
                     const std::function<void(const nlohmann::json&)>& say);

} // namespace paxtor::tools
