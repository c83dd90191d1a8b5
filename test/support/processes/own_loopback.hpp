#pragma once

#include <cstdio>
#include <cstdlib>
#include <string>

#include <fcntl.h>
#include <sched.h>
#include <unistd.h>

namespace paxtor::test {

/// A network namespace of this thread, and of the threads and processes that it starts, with a
/// loopback of its own. `made` is false where that is not allowed: it needs root, and ip.
class own_loopback {
public:
  own_loopback() : before_(::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)) {
    made = before_ >= 0 && ::unshare(CLONE_NEWNET) == 0
           && std::system("ip link set lo up mtu 16384 2>/dev/null") == 0;
  }
  ~own_loopback() {
    if (before_ >= 0) {
      (void)::setns(before_, CLONE_NEWNET);
      ::close(before_);
    }
  }
  own_loopback(const own_loopback&) = delete;
  own_loopback& operator=(const own_loopback&) = delete;

  /// From now on all links share this rate ("80mbit").
  [[nodiscard]] static bool slow_down(const std::string& rate) {
    return std::system(
             ("tc qdisc add dev lo root tbf rate " + rate + " burst 512kb latency 50ms").c_str())
           == 0;
  }

  /// Resets all its connections, and says how many. 0: there was none, or the kernel cannot.
  [[nodiscard]] static int cut_all() {
    int count = 0;
    if (auto* cut = ::popen("ss --kill -Htn state established 2>/dev/null", "r")) {
      for (int c = std::fgetc(cut); c != EOF; c = std::fgetc(cut))
        count += c == '\n' ? 1 : 0;
      (void)::pclose(cut);
    }
    return count;
  }

  bool made = false;

private:
  int before_;
};

} // namespace paxtor::test
