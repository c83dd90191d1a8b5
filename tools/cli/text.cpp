#include "tools/cli/text.hpp"

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ostream>
#include <utility>

#include <unistd.h>

#include "libpaxtor/base/characters.hpp"

namespace paxtor::tools {

std::size_t columns(std::string_view text) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\033') {
      while (i < text.size() && text[i] != 'm')
        ++i;
    } else if (!is_continuation(text[i])) {
      ++count;
    }
  }
  return count;
}

std::string pad(std::string text, std::size_t width, bool right) {
  const auto have = columns(text);
  if (have < width) {
    if (right)
      text.insert(0, width - have, ' ');
    else
      text.append(width - have, ' ');
  }
  return text;
}

style::style(int fd) {
  const char* no_color = std::getenv("NO_COLOR");
  const char* term = std::getenv("TERM");
  // https://no-color.org: present and not empty.
  colour_ = isatty(fd) != 0 && (no_color == nullptr || *no_color == '\0')
            && (term == nullptr || std::string_view{term} != "dumb");
}

std::string style::wrap(std::string_view code, std::string_view text) const {
  if (!colour_)
    return std::string{text};
  std::string result = "\033[";
  result += code;
  result += 'm';
  result += text;
  result += "\033[0m";
  return result;
}

std::string style::hue(int number, std::string_view text) const {
  static constexpr const char* codes[] = {"36", "33", "35", "32", "34",
                                          "31", "96", "93", "95", "92"};
  return wrap(codes[static_cast<unsigned>(number) % 10], text);
}

table::table(std::vector<std::string> headings) : headings_(std::move(headings)) {
  for (auto& heading : headings_) {
    right_.push_back(heading.starts_with('>'));
    if (right_.back())
      heading.erase(0, 1);
  }
}

void table::add(std::vector<std::string> cells) {
  for (auto& cell : cells)
    cell = printable(cell);
  cells.resize(headings_.size());
  rows_.push_back(std::move(cells));
}

void table::print(std::ostream& out) const {
  std::vector<std::size_t> widths;
  for (std::size_t i = 0; i < headings_.size(); ++i) {
    auto width = columns(headings_[i]);
    for (const auto& row : rows_)
      width = std::max(width, columns(row[i]));
    widths.push_back(width);
  }
  const auto line = [&](const std::vector<std::string>& cells) {
    std::string text;
    for (std::size_t i = 0; i < cells.size(); ++i) {
      if (i > 0)
        text += "  ";
      text += pad(cells[i], widths[i], right_[i]);
    }
    text.erase(text.find_last_not_of(' ') + 1);
    return text;
  };
  out << style{STDOUT_FILENO}.dim(line(headings_)) << '\n';
  for (const auto& row : rows_)
    out << line(row) << '\n';
}

} // namespace paxtor::tools
