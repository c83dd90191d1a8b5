#include "tools/state/archive/output_spool.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <streambuf>
#include <string>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "net/transport/channel.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/temporary_directory.hpp"

namespace paxtor::tools {

namespace {

net::channel nameless_output_file() {
  auto path = temporary_directory() + "/paxtor-output-XXXXXX";
  net::channel file{::mkostemp(path.data(), O_CLOEXEC)};
  if (file.fd() >= 0)
    ::unlink(path.c_str());
  return file;
}

/// The buffer of `std::cout` while it lives.
class output_spool : public std::streambuf {
public:
  output_spool() : usual_(std::cout.rdbuf(this)) { reset_chunk(); }
  ~output_spool() override {
    if (output_spool::sync() == 0)
      print_file(no_limit_ms);
    std::cout.rdbuf(usual_);
    if (error_ == 0)
      return;
    std::cout.setstate(std::ios::badbit);
    errno = error_;
    flush_output(); // It keeps the cause.
  }
  output_spool(const output_spool&) = delete;
  output_spool& operator=(const output_spool&) = delete;

protected:
  int_type overflow(int_type next) override {
    if (sync() != 0)
      return traits_type::eof();
    return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
  }

  int sync() override {
    std::string_view text{pbase(), pptr()};
    reset_chunk();
    const bool is_taken = (print_file(0) && print(text, patience_ms)) || store(text)
                          || (print_file(last_patience_ms) && print(text, last_patience_ms));
    if (!is_taken && error_ == 0) {
      error_ = ENOSPC;
      mention("the reader of this output holds up the archive: write the output to a file, or set "
              "TMPDIR to a directory with room for twice its size");
    }
    errno = error_;
    return error_ == 0 ? 0 : -1;
  }

private:
  static constexpr int patience_ms = 1000;
  static constexpr int last_patience_ms = 60'000;
  static constexpr int no_limit_ms = -1;
  /// A pipe that is ready takes so much without blocking.
  using chunk = std::array<char, PIPE_BUF>;

  void reset_chunk() { setp(chunk_.data(), chunk_.data() + chunk_.size()); }

  /// Removes from `text` what stdout takes. Returns whether that was all.
  bool print(std::string_view& text, int wait_ms) {
    for (pollfd out{STDOUT_FILENO, POLLOUT, 0};
         !text.empty() && error_ == 0 && ::poll(&out, 1, wait_ms) != 0;) {
      if (const auto done = ::write(out.fd, text.data(), text.size()); done >= 0)
        text.remove_prefix(static_cast<std::size_t>(done));
      else if (errno != EINTR && errno != EAGAIN)
        error_ = errno;
    }
    return text.empty();
  }

  bool print_file(int wait_ms) {
    while (printed_ < stored_) {
      chunk bytes{};
      const auto size = std::min(bytes.size(), static_cast<std::size_t>(stored_ - printed_));
      if (std::cmp_not_equal(::pread(file_.fd(), bytes.data(), size, printed_), size))
        error_ = EIO;
      std::string_view rest{bytes.data(), size};
      const bool is_done = print(rest, wait_ms);
      printed_ += static_cast<off_t>(size - rest.size());
      if (!is_done)
        return false;
    }
    printed_ = stored_ = 0;
    return true;
  }

  bool store(std::string_view text) {
    if (error_ != 0)
      return false;
    if (file_.fd() < 0)
      file_ = nameless_output_file();
    // The archive may be on the same disk.
    struct statvfs disk {};
    if (::fstatvfs(file_.fd(), &disk) != 0
        || std::cmp_greater(stored_, std::uint64_t{disk.f_bavail} * disk.f_frsize)
        || ::pwrite(file_.fd(), text.data(), text.size(), stored_) != std::ssize(text))
      return false;
    stored_ += std::ssize(text);
    return true;
  }

  std::streambuf* usual_;
  chunk chunk_{};
  net::channel file_;
  /// Offsets in `file_`.
  off_t printed_ = 0;
  off_t stored_ = 0;
  int error_ = 0;
};

} // namespace

int with_spooled_output(const std::function<int()>& command) {
  output_spool spool;
  return command();
}

} // namespace paxtor::tools
