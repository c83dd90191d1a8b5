#include "net/guardian/child_marks.hpp"

#include <array>
#include <csignal>
#include <string>
#include <thread>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/guardian/ward.hpp"

namespace child_marks_test {

namespace guardian = paxtor::guardian;

namespace {

/// A process that lives until it is killed, or this object ends.
class sleeper {
public:
  /// `prepare` runs in the new process. With `is_daemon`, its parent has ended.
  template <class Prepare>
  sleeper(bool is_daemon, Prepare prepare) {
    std::array<int, 2> life{};
    std::array<int, 2> stay{};
    REQUIRE(::pipe(life.data()) == 0);
    REQUIRE(::pipe(stay.data()) == 0);
    pid_ = ::fork();
    if (pid_ == 0) {
      if (is_daemon && (::setsid() < 0 || ::fork() != 0))
        ::_exit(0);
      prepare();
      ::close(stay[1]);
      char byte = 0;
      ::_exit(::write(life[1], &byte, 1) == 1 && ::read(stay[0], &byte, 1) == 0 ? 0 : 1);
    }
    ::close(life[1]);
    ::close(stay[0]);
    life_ = paxtor::net::channel{life[0]};
    stay_ = paxtor::net::channel{stay[1]};
    char byte = 0;
    REQUIRE(::read(life_.fd(), &byte, 1) == 1);
  }
  explicit sleeper(bool is_daemon = false) : sleeper(is_daemon, [] {}) {}
  sleeper(const sleeper&) = delete;
  sleeper& operator=(const sleeper&) = delete;
  ~sleeper() {
    stay_ = {};
    ::waitpid(pid_, nullptr, 0);
  }

  [[nodiscard]] bool lives() const { return !life_.has(POLLHUP); }

private:
  pid_t pid_ = -1;
  paxtor::net::channel life_;
  paxtor::net::channel stay_;
};

} // namespace

TEST_CASE("F10: the processes that were started between two marks are killed, and no others") {
  if (!guardian::child_marks::are_possible()) {
    MESSAGE("skipped: the hard limit of file locks is set");
    return;
  }
  guardian::child_marks marks;
  const auto page = std::make_shared<guardian::shared_page>();
  marks.publish_in(page);
  (void)marks.advance();
  const sleeper earlier;
  const auto first = marks.advance();
  const sleeper child;
  const sleeper daemon{true};
  const auto last = marks.advance();
  const sleeper locker{false, [&marks] {
                         for (int generation = 0; generation < 3; ++generation) {
                           marks.start_over();
                           (void)marks.advance();
                         }
                       }};
  CHECK((*page)->last_mark == last);
  const paxtor::net::channel self{guardian::open_pidfd(::getpid())};
  for (int round = 0; round < 10'000 && !guardian::kill_marked(first, last, self.fd()); ++round)
    ::poll(nullptr, 0, 2);
  CHECK(earlier.lives());
  CHECK_FALSE(child.lives());
  CHECK_FALSE(daemon.lives());
  CHECK_FALSE(locker.lives());
  (void)marks.advance();
  const sleeper later;
  CHECK(guardian::kill_marked(first, last, -1));
  CHECK(later.lives());
}

TEST_CASE("F10: a marked process is killed also if its first thread has ended") {
  if (!guardian::child_marks::are_possible()) {
    MESSAGE("skipped: the hard limit of file locks is set");
    return;
  }
  guardian::child_marks marks;
  const auto mark = marks.advance();
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    std::thread{[] { ::sleep(120); }}.detach();
    ::syscall(SYS_exit, 0);
  }
  (void)marks.advance();
  const auto status_file = "/proc/" + std::to_string(child) + "/status";
  while (guardian::read_file_at(AT_FDCWD, status_file.c_str()).find("\nState:\tZ")
         == std::string::npos)
    ::poll(nullptr, 0, 1);
  CHECK_FALSE(guardian::kill_marked(mark, mark, -1));
  ::kill(child, SIGTERM);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WTERMSIG(status) == SIGKILL);
}

} // namespace child_marks_test
