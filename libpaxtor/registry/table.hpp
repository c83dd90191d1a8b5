#pragma once

/// \file
/// The contract between the machine and its tables: sessions, locks, singletons, entries and cells.

#include <concepts>
#include <cstdint>
#include <string>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;
struct session;

/// Each table audits, saves and loads itself. `audit` returns the broken invariant, or null.
template <class Table>
concept state_table = requires(Table& table, image_reader& in, image_writer& out) {
  { std::as_const(table).audit() } -> std::same_as<const char*>;
  std::as_const(table).save(out);
  { table.load(in) } -> std::same_as<bool>;
};

/// What a table gets with a command. The machine has validated the command, found its session open,
/// and made sure that it was not applied before (R1).
struct command_context {
  /// The command's position in the log.
  index at;
  session& from;
  /// S5: the most items that one entry may work on.
  std::uint64_t batch_limit = 0;
  /// Its `code` is `ok` until the table changes it.
  answer& reply;
  effect_list& effects;
};

/// A table takes a command that has an origin by declaring `apply` for it. It may also declare:
/// - `void repeat(const Command&, const session& from, answer& reply) const`: completes the answer
///   to a repeat from the state. `reply` has the first answer's code, token and detail. A command
///   with a `reply` type needs it, because reports are not remembered.
/// - `std::uint64_t effort(const Command&, std::uint64_t batch_limit) const`: the work beyond that
///   of one lock command.
template <class Table, class Command>
concept applies = requires(Table& table, const Command& cmd, const command_context& context) {
  table.apply(cmd, context);
};

template <class Table, class Command>
concept repeats = requires(const Table& table, const Command& cmd, const session& from,
                           answer& reply) {
  table.repeat(cmd, from, reply);
};

/// Why a command was refused; the code is `ok` if it was not.
struct refusal {
  status code = status::ok;
  std::string detail{};
};

/// Makes `reply` carry the command's report.
inline void accept_with(answer& reply, const report& result) {
  reply.code = status::ok;
  reply.detail.clear();
  reply.value = encode(result);
}

/// Makes `reply` a refusal. The caller gets `errc_of(code)` and `detail`, which says what to do.
inline void refuse_with(answer& reply, status code, std::string detail) {
  reply.code = code;
  reply.detail = std::move(detail);
}

} // namespace paxtor::registry
