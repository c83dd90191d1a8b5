#include "libpaxtor/storage/draft_file.hpp"

#include <cerrno>
#include <cstdlib>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libpaxtor/storage/directory_sync.hpp"

namespace paxtor::storage {

namespace {

constexpr std::size_t draft_copy_bytes = std::size_t{1} << 20U;

void close_keeping_errno(int fd) {
  const int cause = errno;
  ::close(fd);
  errno = cause;
}

bool copy_file_content(int source, int target) {
  std::vector<char> block(draft_copy_bytes);
  for (off_t done = 0;;) {
    const auto count = ::pread(source, block.data(), block.size(), done);
    if (count <= 0)
      return count == 0;
    const auto written = ::write(target, block.data(), static_cast<std::size_t>(count));
    if (written < 0)
      return false;
    done += written;
  }
}

} // namespace

draft_file::~draft_file() {
  if (stream_ != nullptr)
    std::fclose(stream_);
  if (!name_.empty())
    ::unlink(name_.c_str());
}

bool draft_file::open() {
  int fd = ::open(target_.parent_path().c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd < 0) {
    auto name = target_.string() + ".part-XXXXXX";
    fd = ::mkostemp(name.data(), O_CLOEXEC);
    if (fd < 0)
      return false;
    ::unlink(name.c_str());
  }
  stream_ = ::fdopen(fd, "wb");
  if (stream_ == nullptr)
    close_keeping_errno(fd);
  return stream_ != nullptr;
}

bool draft_file::link_to_name() {
  struct stat status {};
  if (::fstat(::fileno(stream_), &status) != 0)
    return false;
  auto name = target_.string() + ".part-" + std::to_string(status.st_ino);
  const auto nameless = "/proc/self/fd/" + std::to_string(::fileno(stream_));
  if (::linkat(AT_FDCWD, nameless.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) != 0)
    return false;
  name_ = std::move(name);
  return true;
}

bool draft_file::copy_to_name() {
  auto name = target_.string() + ".part-XXXXXX";
  const int fd = ::mkostemp(name.data(), O_CLOEXEC);
  if (fd < 0)
    return false;
  name_ = std::move(name);
  const bool copied = copy_file_content(::fileno(stream_), fd) && ::fsync(fd) == 0;
  close_keeping_errno(fd);
  return copied;
}

bool draft_file::replace_target() {
  if ((!link_to_name() && !copy_to_name()) || ::rename(name_.c_str(), target_.c_str()) != 0)
    return false;
  name_.clear();
  return sync_directory(target_.parent_path());
}

} // namespace paxtor::storage
