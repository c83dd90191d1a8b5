#include "libpaxtor/storage/log_check.hpp"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <fstream>
#include <functional>
#include <map>
#include <string_view>

#include "libpaxtor/storage/file_bytes.hpp"

namespace paxtor::storage {

namespace {

// https://www.sqlite.org/fileformat2.html#the_write_ahead_log
constexpr std::size_t header_bytes = 32;
constexpr std::size_t frame_header_bytes = 24;
constexpr std::uint32_t magic = 0x377f0682;
constexpr std::uint32_t max_page_bytes = 65536;

std::uint32_t number_at(std::string_view bytes, std::size_t at) {
  std::uint32_t result = 0;
  for (std::size_t i = at; i < at + 4; ++i)
    result = result << 8U | static_cast<unsigned char>(bytes[i]);
  return result;
}

/// SQLite's running checksum. The lowest bit of the magic number says how it reads the words.
class running_sum {
public:
  explicit running_sum(bool big_endian) : big_endian_(big_endian) {}

  void add(std::string_view bytes) {
    for (std::size_t i = 0; i + 8 <= bytes.size(); i += 8) {
      first_ += word(bytes, i) + second_;
      second_ += word(bytes, i + 4) + first_;
    }
  }

  [[nodiscard]] bool stands_at(std::string_view bytes, std::size_t at) const {
    return number_at(bytes, at) == first_ && number_at(bytes, at + 4) == second_;
  }

private:
  [[nodiscard]] std::uint32_t word(std::string_view bytes, std::size_t at) const {
    const auto value = number_at(bytes, at);
    return big_endian_ ? value : __builtin_bswap32(value);
  }

  bool big_endian_;
  std::uint32_t first_ = 0;
  std::uint32_t second_ = 0;
};

/// Passes each frame before the first torn one to `on_frame`.
log_state read_log(const std::string& file, const std::optional<sync_mark>& mark,
                   const std::function<void(std::string_view)>& on_frame) {
  std::ifstream in{file, std::ios::binary};
  if (!in && errno != ENOENT)
    throw read_error(file, errno);
  std::string header(header_bytes, '\0');
  if (!read_exactly(in, file, header) || (number_at(header, 0) | 1U) != (magic | 1U))
    return log_state::missing;
  running_sum sum{(number_at(header, 0) & 1U) != 0};
  sum.add(std::string_view{header}.substr(0, 24));
  const auto page_bytes = number_at(header, 8);
  if (!sum.stands_at(header, 24) || page_bytes > max_page_bytes)
    return log_state::missing;

  const auto salts = std::string_view{header}.substr(16, 8);
  std::string frame(frame_header_bytes + page_bytes, '\0');
  const std::string_view bytes{frame};
  bool torn = false;
  int commits_behind = 0;
  std::uint32_t frames = 0;
  std::uint32_t committed = 0;
  bool uncommitted = false;
  while (read_exactly(in, file, frame)) {
    // What the log held before it began anew has other salts.
    const bool ours = bytes.substr(8, 8) == salts;
    if (!torn) {
      sum.add(bytes.substr(0, 8));
      sum.add(bytes.substr(frame_header_bytes));
      torn = !ours || !sum.stands_at(bytes, 16);
    }
    // The last frame of a commit has the number of pages that the database has after it.
    const bool commits = number_at(bytes, 4) != 0;
    if (!torn) {
      on_frame(bytes);
      ++frames;
      committed = commits ? frames : committed;
    }
    // One damaged salt leaves the other.
    if (bytes.substr(8, 4) != salts.substr(0, 4) && bytes.substr(12, 4) != salts.substr(4))
      continue;
    uncommitted = torn || !commits;
    if (torn && commits && ++commits_behind > 1)
      return log_state::damaged;
  }
  if (mark && mark->salts == salts && committed < mark->frames)
    return log_state::damaged;
  return uncommitted ? log_state::torn : log_state::whole;
}

} // namespace

log_state check_log(const std::string& file, const std::optional<sync_mark>& mark) {
  return read_log(file, mark, [](std::string_view) {});
}

bool is_checkpointed(const std::string& file, const std::string& database) {
  std::ifstream in{database, std::ios::binary};
  // By page number: whether the database has the page as the log last wrote it.
  std::map<std::uint32_t, bool> committed;
  std::map<std::uint32_t, bool> pending;
  std::string stored;
  const auto state = read_log(file, read_sync_mark(database), [&](std::string_view frame) {
    const auto number = number_at(frame, 0);
    const auto page = frame.substr(frame_header_bytes);
    const auto size = static_cast<std::streamsize>(page.size());
    stored.resize(page.size());
    in.clear();
    in.seekg((std::streamoff{number} - 1) * size);
    pending[number] = read_exactly(in, database, stored) && stored == page;
    if (number_at(frame, 4) == 0)
      return;
    for (const auto& [written, same] : pending)
      committed[written] = same;
    pending.clear();
  });
  return (state == log_state::whole || state == log_state::torn)
         && std::ranges::all_of(committed, [](const auto& page) { return page.second; });
}

} // namespace paxtor::storage
