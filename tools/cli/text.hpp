#pragma once

/// \file
/// Text for terminals: times, colours, tables. What people type is read by libpaxtor/base/text.hpp,
/// here as in the library.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

#include "actors/common/report_text.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::tools {

using actors::show_duration;
using actors::show_size;
using paxtor::join_text;
using paxtor::nearest;
using paxtor::parse_duration;
using paxtor::printable;
using paxtor::split;
using paxtor::trimmed;

/// Columns that UTF-8 `text` takes in a terminal, escape sequences left out.
[[nodiscard]] std::size_t columns(std::string_view text);

/// `text` with spaces up to `width` columns.
[[nodiscard]] std::string pad(std::string text, std::size_t width, bool right = false);

/// How text looks on a terminal: colours only where a person sees them (a tty, no NO_COLOR, TERM
/// not dumb).
class style {
public:
  /// For output to the file descriptor `fd`.
  explicit style(int fd);

  [[nodiscard]] std::string bold(std::string_view text) const { return wrap("1", text); }
  [[nodiscard]] std::string dim(std::string_view text) const { return wrap("2", text); }
  [[nodiscard]] std::string red(std::string_view text) const { return wrap("31", text); }
  [[nodiscard]] std::string green(std::string_view text) const { return wrap("32", text); }
  [[nodiscard]] std::string yellow(std::string_view text) const { return wrap("33", text); }
  /// One of ten colours that differ from their neighbours.
  [[nodiscard]] std::string hue(int number, std::string_view text) const;

private:
  [[nodiscard]] std::string wrap(std::string_view code, std::string_view text) const;

  bool colour_ = false;
};

/// Columns of text for people: a dim heading, columns two spaces apart.
class table {
public:
  /// A heading that starts with '>' is of a column that is aligned to the right.
  explicit table(std::vector<std::string> headings);

  /// What others have written in a cell cannot steer the terminal. REQUIRES: as many cells as
  /// headings.
  void add(std::vector<std::string> cells);

  [[nodiscard]] bool empty() const { return rows_.empty(); }
  [[nodiscard]] std::size_t size() const { return rows_.size(); }

  void print(std::ostream& out) const;

private:
  std::vector<std::string> headings_;
  std::vector<bool> right_;
  std::vector<std::vector<std::string>> rows_;
};

} // namespace paxtor::tools
