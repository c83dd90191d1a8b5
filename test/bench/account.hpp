#pragma once

/// \file
/// The account of the benchmark's bank: a durable singleton as the manual teaches it.

#include <chrono>

#include <caf/actor_system_config.hpp>

#include <paxtor/message_type.hpp>

namespace paxtor::tools {

inline constexpr const char* bench_account_type = "bench-account";

/// A plain singleton. It answers (credit_atom), (income_atom) and (dissolve_atom) like an account.
inline constexpr const char* bench_purse_type = "bench-purse";

/// How many small structs a large account has.
inline constexpr int large_account_lines = 15'000;

/// All are answered with a std::int64_t. (once, credit_atom) adds a cent. (once, remit_atom, key)
/// sends one to that account with `send_durably`. (once, enlarge_atom) makes the account large.
using credit_atom = paxtor::detail::atom<"credit">;
using remit_atom = paxtor::detail::atom<"remit">;
using enlarge_atom = paxtor::detail::atom<"enlarge">;
/// (income_atom) answers how many cents it has got in either way. (dissolve_atom) answers the same,
/// erases the state and retires.
using income_atom = paxtor::detail::atom<"income">;
using dissolve_atom = paxtor::detail::atom<"dissolve">;
/// (audit_atom, text) adds a cent, and takes `audit_time`. (least_lease_atom) answers the least
/// that its host's lease had left, in ms.
using audit_atom = paxtor::detail::atom<"audit">;
using least_lease_atom = paxtor::detail::atom<"leastLease">;
inline constexpr std::chrono::milliseconds audit_time{2};
/// (statement_atom) answers as (income_atom), and takes `statement_time`.
using statement_atom = paxtor::detail::atom<"statement">;
inline constexpr std::chrono::milliseconds statement_time{100};

void add_bench_account(caf::actor_system_config& config);
/// The type at which the calls of `bench_waiters` wait.
void add_bench_turnstile(caf::actor_system_config& config);

} // namespace paxtor::tools
