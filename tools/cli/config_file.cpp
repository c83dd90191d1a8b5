#include "tools/cli/config_file.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <map>

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::tools {

namespace {

/// "FILE:LINE:COLUMN" of a byte offset.
std::string position(const std::string& file, std::string_view text, std::size_t offset) {
  offset = std::min(offset, text.size());
  const auto before = text.substr(0, offset);
  const auto line = 1 + std::count(before.begin(), before.end(), '\n');
  const auto start = before.rfind('\n');
  const auto column = offset - (start == std::string_view::npos ? 0 : start + 1) + 1;
  return file + ":" + std::to_string(line) + ":" + std::to_string(column);
}

/// Where the token that ends at `end` starts, if it is a string: parsers complain about its end.
std::size_t start_of_token(std::string_view text, std::size_t end) {
  if (end >= text.size() || end == 0 || text[end] != '"')
    return end;
  const auto quote = text.rfind('"', end - 1);
  return quote == std::string_view::npos
             || text.substr(quote, end - quote).find('\n') != std::string_view::npos
           ? end
           : quote;
}

struct key_place {
  std::string key;
  std::size_t line = 1;
};

/// The keys of the outermost object with their lines. False, and `twice` set, if an object, however
/// deep, names one of its members twice. REQUIRES: `text` is valid JSON, and an object.
bool places_of_keys(std::string_view text, std::vector<key_place>& out, key_place& first,
                    key_place& twice) {
  // What is open: an object's keys with their lines; an array has none.
  std::vector<std::map<std::string, std::size_t>> seen;
  std::vector<bool> is_object;
  std::size_t line = 1;
  bool want_key = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\n') {
      ++line;
    } else if (c == '{' || c == '[') {
      seen.emplace_back();
      is_object.push_back(c == '{');
      want_key = c == '{';
    } else if (c == '}' || c == ']') {
      seen.pop_back();
      is_object.pop_back();
    } else if (c == ',') {
      want_key = is_object.back();
    } else if (c == '"') {
      const auto start = i++;
      while (i < text.size() && text[i] != '"')
        i += text[i] == '\\' ? 2 : 1;
      if (!want_key)
        continue;
      want_key = false;
      auto key = nlohmann::json::parse(text.substr(start, i + 1 - start)).get<std::string>();
      const auto [place, fresh] = seen.back().emplace(key, line);
      if (!fresh) {
        first = {key, place->second};
        twice = {std::move(key), line};
        return false;
      }
      if (seen.size() == 1)
        out.push_back({std::move(key), line});
    }
  }
  return true;
}

/// nlohmann's "[json.exception...] parse error at line 1, column 2: TEXT": only TEXT.
std::string reason_of(const std::string& what) {
  const auto bracket = what.find("] ");
  auto text = bracket == std::string::npos ? what : what.substr(bracket + 2);
  const auto colon = text.find(": ");
  if (text.starts_with("parse error") && colon != std::string::npos)
    text = text.substr(colon + 2);
  return shortened(text);
}

/// Names the usual causes of a syntax error at `offset`. Empty: it is none of them.
std::string usual_cause(std::string_view text, std::size_t offset) {
  if (trimmed(text).empty())
    return R"(the file is empty: write one object, such as {"name": "a"})";
  if (offset >= text.size())
    return {};
  const char found = text[offset];
  if (found == '/' || found == '#')
    return "comments are not allowed: remove this one";
  if (found == '\'')
    return "write texts in double quotes";
  if ((found == '}' || found == ']') && trimmed(text.substr(0, offset)).ends_with(','))
    return std::string{"remove the comma before this '"} + found + "'";
  return {};
}

/// Empty if it was read. A pipe is read to its end too (a shell's `<(...)`), but it must not hang
/// a program, nor a device fill it.
std::string read_whole(const std::string& file, std::string& text) {
  const int fd = ::open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
  if (fd < 0)
    return std::strerror(errno);
  std::string problem;
  std::array<char, 4096> piece{};
  for (bool more = true; more && problem.empty();) {
    const auto n = ::read(fd, piece.data(), piece.size());
    const auto why = errno;
    if (n > 0) {
      text.append(piece.data(), static_cast<std::size_t>(n));
      if (text.size() > max_config_bytes)
        problem = "it is larger than " + std::to_string(max_config_bytes) + " bytes";
      continue;
    }
    struct stat about {};
    const bool pipe = ::fstat(fd, &about) == 0 && S_ISFIFO(about.st_mode);
    // Nothing at all in a pipe: nobody has written to it yet.
    if (n == 0 && (!pipe || !text.empty())) {
      more = false;
    } else if (n == 0 || why == EAGAIN || why == EINTR) {
      pollfd wait{fd, POLLIN, 0};
      const auto came = ::poll(&wait, 1, static_cast<int>(config_patience.count()));
      if (came == 0)
        problem = "no data arrived for " + std::to_string(config_patience.count() / 1000) + " s";
      else if (came > 0 && n == 0 && (wait.revents & POLLIN) == 0)
        more = false;
    } else {
      problem = std::strerror(why);
    }
  }
  ::close(fd);
  return problem;
}

} // namespace

result<std::vector<config_entry>> parse_config(const std::string& file, std::string_view text) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return problem{file + ":1: the file is in UTF-16: save it as UTF-8"};
  // The parser takes a zero byte for the end of the text, and would ignore all behind it.
  if (const auto zero = text.find('\0'); zero != std::string_view::npos)
    return problem{position(file, text, zero)
                   + ": not JSON: it contains a NUL byte; is this a text file?"};
  if (const auto deep = find_too_deep(text, max_config_depth); deep != std::string_view::npos)
    return problem{position(file, text, deep) + ": nested deeper than "
                   + std::to_string(max_config_depth)
                   + " levels: an option takes a plain value or a list of texts"};
  nlohmann::json value;
  try {
    value = nlohmann::json::parse(text);
  } catch (const nlohmann::json::parse_error& err) {
    const auto offset = err.byte > 0 ? err.byte - 1 : 0;
    const auto cause = usual_cause(text, offset);
    return problem{position(file, text, start_of_token(text, offset))
                   + ": not JSON: " + (cause.empty() ? reason_of(err.what()) : cause)};
  } catch (const nlohmann::json::exception& err) {
    // A number that is too large: the error has no place, but quotes the number.
    const auto reason = reason_of(err.what());
    const auto open = reason.find('\'');
    const auto close = reason.rfind('\'');
    const auto found =
      open < close ? text.find(reason.substr(open + 1, close - open - 1)) : std::string_view::npos;
    return problem{position(file, text, found == std::string_view::npos ? 0 : found)
                   + ": not JSON: " + reason};
  }
  if (!value.is_object())
    return problem{file + ":1: expected one JSON object, such as {\"name\": \"a\"}"};
  std::vector<key_place> places;
  key_place first;
  key_place twice;
  if (!places_of_keys(text, places, first, twice))
    return problem{file + ":" + std::to_string(twice.line) + ": \"" + shortened(twice.key)
                   + "\" appears twice (first in line " + std::to_string(first.line)
                   + "): keep one"};
  std::vector<config_entry> entries;
  for (const auto& place : places)
    entries.push_back({place.key, value.at(place.key), file + ":" + std::to_string(place.line)});
  return entries;
}

result<std::vector<config_entry>> read_config(const std::string& file) {
  std::string text;
  if (const auto why = read_whole(file, text); !why.empty())
    return problem{"cannot read the config file " + file + ": " + why};
  return parse_config(file, text);
}

} // namespace paxtor::tools
