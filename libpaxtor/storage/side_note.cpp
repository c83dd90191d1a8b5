#include "libpaxtor/storage/side_note.hpp"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <random>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"

namespace paxtor::storage {

namespace {

constexpr const char* prefix = "voter.note-";

[[noreturn]] void fail(const std::string& database, const std::string& path) {
  throw db_error(database + ": its marker file, " + path + ": " + std::strerror(errno)
                 + "; check write permission and free space");
}

} // namespace

bool same_file(const file_identity& x, const file_identity& y) {
  return x.inode == y.inode && (x.born_ns == 0 || y.born_ns == 0 || x.born_ns == y.born_ns);
}

file_identity identify(const std::string& path) {
  struct statx about {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &about) != 0)
    throw db_error(path + ": the system does not report the file's identity");
  file_identity result{about.stx_ino, 0};
  if ((about.stx_mask & STATX_BTIME) != 0)
    result.born_ns =
      static_cast<std::uint64_t>(about.stx_btime.tv_sec) * 1'000'000'000 + about.stx_btime.tv_nsec;
  return result;
}

side_note::side_note(const std::string& database)
    : database_(database), directory_(std::filesystem::path{database}.parent_path().string()) {
  if (directory_.empty())
    directory_ = ".";
}

std::string side_note::path_of(std::uint64_t number) const {
  return directory_ + "/" + prefix + hex_text(number);
}

std::vector<std::uint64_t> side_note::all() const {
  std::vector<std::uint64_t> result;
  std::error_code problem;
  for (const auto& entry : std::filesystem::directory_iterator{directory_, problem}) {
    const auto name = entry.path().filename().string();
    const auto digits = std::string_view{name}.substr(std::min(name.size(), std::strlen(prefix)));
    std::uint64_t number = 0;
    const auto [end, bad] =
      std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
    if (name.starts_with(prefix) && bad == std::errc{} && name == prefix + hex_text(number))
      result.push_back(number);
  }
  if (problem)
    throw db_error(database_ + ": its directory cannot be read: " + problem.message());
  return result;
}

bool side_note::next_is(std::uint64_t number) const {
  std::ifstream in{next_path()};
  std::string text;
  return std::getline(in, text) && text == hex_text(number);
}

std::string side_note::check(const record& said) const {
  auto others = all();
  const auto gone = std::erase(others, said.number);
  std::erase(others, said.before);
  // Before anything else, for this is what a restored directory shows.
  if (!others.empty())
    return "its marker file, " + path_of(others.front()) + ", is from a later stop or start";
  if (said.number == 0)
    return {};
  if (gone == 0 && !next_is(said.number))
    return "its marker file, " + path_of(said.number) + ", is missing";
  const auto path = gone != 0 ? path_of(said.number) : next_path();
  return same_file(identify(path), said.file)
           ? std::string{}
           : "its marker file, " + path + ", is not the file that the voter created";
}

side_note::record side_note::prepare(const record& before) const {
  std::random_device source;
  record result;
  while (result.number == 0)
    result.number = (std::uint64_t{source()} << 32) | source();
  result.before = before.number;
  const auto path = next_path();
  if (::unlink(path.c_str()) != 0 && errno != ENOENT)
    fail(database_, path);
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0)
    fail(database_, path);
  const auto text = hex_text(result.number) + "\n";
  const auto written = ::write(fd, text.data(), text.size());
  const bool good = written == static_cast<ssize_t>(text.size()) && ::fsync(fd) == 0;
  // A short write is a full disk.
  const auto why = written >= 0 && written < static_cast<ssize_t>(text.size()) ? ENOSPC : errno;
  ::close(fd);
  if (!good) {
    errno = why;
    fail(database_, path);
  }
  sync_directory();
  result.file = identify(path);
  return result;
}

void side_note::settle(const record& said) const {
  if (said.number == 0)
    return;
  const auto path = path_of(said.number);
  if (next_is(said.number)) {
    if (::rename(next_path().c_str(), path.c_str()) != 0)
      fail(database_, path);
    sync_directory();
  }
  if (said.before != 0 && ::unlink(path_of(said.before).c_str()) != 0 && errno != ENOENT)
    fail(database_, path_of(said.before));
}

void side_note::replace_all(const record& said) const {
  for (const auto number : all())
    if (number != said.number && ::unlink(path_of(number).c_str()) != 0)
      fail(database_, path_of(number));
  settle(said);
}

void side_note::sync_directory() const {
  const int fd = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0)
    fail(database_, directory_);
  const bool good = ::fsync(fd) == 0;
  const auto why = errno;
  ::close(fd);
  if (!good) {
    errno = why;
    fail(database_, directory_);
  }
}

} // namespace paxtor::storage
