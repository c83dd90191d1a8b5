#include "libpaxtor/storage/sync_mark.hpp"

#include <array>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <system_error>

#include <fcntl.h>
#include <unistd.h>

#include "libpaxtor/storage/sqlite_db.hpp"

namespace paxtor::storage {

namespace {

/// The salts, the frames as a big-endian number, and these 12 bytes again with all bits inverted.
using mark_bytes = std::array<char, 24>;
constexpr std::size_t mark_salt_bytes = 8;
constexpr std::size_t mark_half = 12;
/// Where the salts stand in the header of the log.
constexpr off_t salts_offset = 16;

std::string sync_mark_path(const std::string& database) {
  return std::filesystem::path{log_of(database)}.replace_filename("voter.synced");
}

} // namespace

std::optional<sync_mark> read_sync_mark(const std::string& database) {
  mark_bytes bytes{};
  if (!std::ifstream{sync_mark_path(database), std::ios::binary}.read(bytes.data(), bytes.size()))
    return std::nullopt;
  for (std::size_t i = 0; i < mark_half; ++i)
    if (bytes.at(i) != static_cast<char>(~bytes.at(mark_half + i)))
      return std::nullopt;
  sync_mark mark{std::string{bytes.data(), mark_salt_bytes}};
  for (auto i = mark_salt_bytes; i < mark_half; ++i)
    mark.frames = mark.frames << 8U | static_cast<unsigned char>(bytes.at(i));
  return mark;
}

void remove_sync_mark(const std::string& database) {
  std::error_code ignored;
  std::filesystem::remove(sync_mark_path(database), ignored);
}

sync_mark_writer::sync_mark_writer(const std::string& database)
    : log_(::open(log_of(database).c_str(), O_RDONLY | O_CLOEXEC)),
      mark_(::open(sync_mark_path(database).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) {}

sync_mark_writer::~sync_mark_writer() {
  for (const int descriptor : {log_, mark_})
    if (descriptor >= 0)
      ::close(descriptor);
}

void sync_mark_writer::synced(std::uint32_t frames) const {
  mark_bytes bytes{};
  if (::pread(log_, bytes.data(), mark_salt_bytes, salts_offset) != ssize_t{mark_salt_bytes})
    return;
  for (auto i = mark_half; i > mark_salt_bytes; --i, frames >>= 8U)
    bytes.at(i - 1) = static_cast<char>(frames);
  for (std::size_t i = 0; i < mark_half; ++i)
    bytes.at(mark_half + i) = static_cast<char>(~bytes.at(i));
  [[maybe_unused]] const auto written = ::pwrite(mark_, bytes.data(), bytes.size(), 0);
}

} // namespace paxtor::storage
