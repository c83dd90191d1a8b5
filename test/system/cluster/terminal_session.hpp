#pragma once

#include <array>
#include <memory>
#include <string>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <pty.h>
#include <unistd.h>

#include "test/system/cluster/support.hpp"

namespace paxtor::test {

/// A terminal whose session leader is bash with a script. In that, "$@" is `paxtor ARGS`.
class terminal_session {
public:
  terminal_session(const marked& mark, const words& args, const std::string& shell_flags,
                   const std::string& script) {
    std::array<char, 128> name{};
    REQUIRE(openpty(&master_, &slave_, name.data(), nullptr, nullptr) == 0);
    fcntl(master_, F_SETFL, O_NONBLOCK);
    fcntl(master_, F_SETFD, FD_CLOEXEC);
    fcntl(slave_, F_SETFD, FD_CLOEXEC);
    const auto start = std::string{"exec setsid -c bash "} + shell_flags
                       + " -c \"$SCRIPT\" x \"$@\" <>" + name.data() + " >&0 2>&0";
    shell_ = mark.start_under({"env", "SCRIPT=" + script, "sh", "-c", start, "x"}, args);
  }
  ~terminal_session() {
    close(master_);
    close(slave_);
  }
  terminal_session(const terminal_session&) = delete;
  terminal_session& operator=(const terminal_session&) = delete;

  void type(const std::string& keys) const {
    REQUIRE(write(master_, keys.data(), keys.size()) == static_cast<ssize_t>(keys.size()));
  }

  /// Whether the terminal shows this in time.
  bool shows(const std::string& text) {
    const bool shown = eventually(in_time, [&] {
      std::array<char, 4096> some{};
      for (ssize_t size = 0; (size = read(master_, some.data(), some.size())) > 0;)
        screen_.append(some.data(), static_cast<std::size_t>(size));
      return contains(screen_, text);
    });
    if (!shown)
      MESSAGE("the terminal shows: " << screen_);
    return shown;
  }

  [[nodiscard]] process& shell() { return *shell_; }

private:
  int master_ = -1;
  /// Without a process at the other end, reading the master fails.
  int slave_ = -1;
  std::unique_ptr<process> shell_;
  std::string screen_;
};

} // namespace paxtor::test
