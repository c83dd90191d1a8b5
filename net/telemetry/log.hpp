#pragma once

/// \file
/// The log of all floors that may log, and the end of a process that must not go on. One line per
/// event: first what happened in words, then its facts as key=value. Lines go to stderr, or to the
/// spdlog logger named "paxtor" if the program has registered one before it joins. Nobody waits for
/// whoever reads them: see `queue` in net/telemetry/log.cpp.

#include <chrono>
#include <concepts>
#include <cstdint>
#include <exception>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace paxtor::net {

enum class level : std::uint8_t { trace, debug, info, warn, error, off };

/// False unless `text` is one of trace, debug, info, warn, error, off.
[[nodiscard]] bool parse_level(std::string_view text, level& out);

/// `json`: each line is one object with the members time, level, message, and its facts as texts.
/// A logger that the program has registered always gets text, and a warning that says so.
enum class log_format : std::uint8_t { text, json };

/// For all nodes of this process.
void set_format(log_format format);

/// Opens the log of this process, and sets what all its nodes say. Before that lines go nowhere.
void set_level(level least);

/// From now on `take` gets each line of text first, on the log's thread. If it returns true, the
/// line goes nowhere else.
void divert_log(bool (*take)(level how, std::string_view text));

/// A fact of a line. Values with spaces are quoted.
struct fact {
  std::string_view key;
  std::string value;

  fact(std::string_view name, std::string text) : key(name), value(std::move(text)) {}
  fact(std::string_view name, std::string_view text) : key(name), value(text) {}
  fact(std::string_view name, const char* text) : key(name), value(text) {}
  template <std::integral T>
  fact(std::string_view name, T number) : key(name), value(std::to_string(number)) {}
};

/// Thread-safe; never throws, never waits for whoever reads the log.
void log(level how, std::string_view what, std::initializer_list<fact> facts = {}) noexcept;

/// A node's voice: every line carries its name.
class logger {
public:
  explicit logger(std::string node) : node_(std::move(node)) {}

  void debug(std::string_view what, std::initializer_list<fact> facts = {}) const {
    write(level::debug, what, facts);
  }
  void info(std::string_view what, std::initializer_list<fact> facts = {}) const {
    write(level::info, what, facts);
  }
  void warn(std::string_view what, std::initializer_list<fact> facts = {}) const {
    write(level::warn, what, facts);
  }
  void error(std::string_view what, std::initializer_list<fact> facts = {}) const {
    write(level::error, what, facts);
  }

private:
  void write(level how, std::string_view what, std::initializer_list<fact> facts) const noexcept;

  std::string node_;
};

/// For lines that a peer can cause: at most one in `every`, with the number of those left out.
class log_limiter {
public:
  explicit log_limiter(std::chrono::milliseconds every = std::chrono::seconds{1}) : every_(every) {}

  void log(level how, std::string_view what, std::initializer_list<fact> facts = {}) noexcept;

  /// All lines so far, logged or not.
  [[nodiscard]] std::uint64_t count() const { return count_; }

private:
  std::chrono::milliseconds every_;
  std::chrono::steady_clock::time_point next_{};
  std::uint64_t count_ = 0;
  std::uint64_t left_out_ = 0;
};

/// Waits until all lines so far are written, at most for `patience`. False: some are not.
bool flush_log(std::chrono::milliseconds patience) noexcept;

/// Makes an error line for stderr in the chosen format, with neither a lock nor an allocation.
/// REQUIRES: `message` is UTF-8 without control characters. `buffer` has room for twice its size,
/// and 128 more bytes.
[[nodiscard]] std::string_view format_last_line(std::string_view message,
                                                std::span<char> buffer) noexcept;

/// The exit status of `die`: the watchdog's, for it is the same kind of end.
inline constexpr int died_exit_status = 70;

/// Ends the process with one line on stderr and in the log: for what must not leave a half-dead
/// node behind. It ends within a second (then by SIGKILL) though nobody reads either of them.
[[noreturn]] void die(std::string_view who, std::string_view why) noexcept;

/// For an exception that nobody caught: the same by SIGABRT, since it is a fault of the program.
[[noreturn]] void die(std::string_view who, const std::exception_ptr& problem) noexcept;

/// The same for a broken invariant: a check_handler (libpaxtor/base/check.hpp).
[[noreturn]] void die_of_check(std::string_view invariant, std::string_view expression,
                               std::string_view file, int line);

} // namespace paxtor::net
