#pragma once

/// \file
/// The one table of a node's options. From it follow CAF's options (`load`), and the flags,
/// variables, config file keys and help of the program `paxtor`, and docs/reference/options.md. All
/// of them, and `join`, take and refuse the same values, and say the same about them. Includes no
/// CAF.

#include <chrono>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/node_options.hpp>

namespace paxtor::actors {

/// A node that stays; a command that holds something meanwhile; or any command's short stay as a
/// client node. Each has the options of those behind it.
enum class stay : std::uint8_t { node, owner, command };

struct option {
  using member =
    std::variant<std::string node_options::*, std::vector<std::string> node_options::*,
                 std::uint64_t node_options::*, std::chrono::milliseconds node_options::*,
                 bool node_options::*, auto_switch node_options::*>;

  /// An option's defaults, as people type them. Empty: a text or a list that is empty.
  struct defaults {
    /// In a user's program. `node_options` shows it to its readers; a test keeps both equal.
    std::string_view library{};
    /// In the program `paxtor`, by `stay`. Empty: as in the library.
    std::string_view node{}, owner{}, command{};

    [[nodiscard]] std::string_view of(stay kind) const;
  };

  /// The member's: "join_timeout".
  std::string_view name;
  member where;
  /// The last that has it.
  stay scope;
  /// What a value looks like: "HOST:PORT".
  std::string_view form;
  defaults usual;
  std::string_view help;
  /// What is wrong with a text, or with an entry of a list; empty: nothing.
  std::string (*fault)(const std::string&) = nullptr;
  /// Of a TIME in milliseconds, of a SIZE in bytes, and of a list's length.
  std::int64_t least = 0;
  std::int64_t most = std::numeric_limits<std::int64_t>::max();

  /// "join-timeout": as on command lines.
  [[nodiscard]] std::string dashed() const;

  /// "PAXTOR_JOIN_TIMEOUT": as in the environment.
  [[nodiscard]] std::string variable() const;

  /// True for a switch that its name turns on, without a value.
  [[nodiscard]] bool is_flag() const;

  /// True if the value names a file or a directory.
  [[nodiscard]] bool is_path() const;

  /// Help with bounds, and with `default_value` unless it is empty or a flag's.
  [[nodiscard]] std::string explain(std::string_view default_value) const;

  /// Sets the member. A text will do for each type, as people type it: "3s", "on", "a=1,b=2".
  /// Returns what is wrong with the value and what to write instead, for whoever says where it
  /// stands; empty: nothing.
  [[nodiscard]] std::string read(const nlohmann::json& value, node_options& out) const;

  /// What `read` takes.
  [[nodiscard]] nlohmann::json write(const node_options& from) const;

  /// As `read`, of a value that was set in code.
  [[nodiscard]] std::string check(const node_options& of) const;
};

/// Opens the log of this process with the level and the format of `options`.
void open_log_as(const node_options& options);

/// All options; of the members of node_options only guardian_awaits is none.
[[nodiscard]] std::span<const option> all_options();

/// The table's defaults for a stay of the program `paxtor`.
[[nodiscard]] node_options default_options(stay kind);

/// Null if there is none of that name.
[[nodiscard]] const option* find_option(std::string_view name);

/// What somebody may have meant who wrote a name that does not exist. `dashed`: where names
/// are written as flags are.
[[nodiscard]] std::string suggest_option(std::string_view typed, bool dashed = false);

} // namespace paxtor::actors
