#pragma once

#include <csignal>
#include <initializer_list>
#include <mutex>

namespace paxtor::tools {

/// Holds back signals in this thread while it lives, so that Ctrl-C leaves no temporary file.
class deferred_signals {
public:
  deferred_signals() {
    sigset_t ending;
    sigemptyset(&ending);
    for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGXFSZ})
      sigaddset(&ending, number);
    pthread_sigmask(SIG_BLOCK, &ending, &before_);
  }
  ~deferred_signals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  deferred_signals(const deferred_signals&) = delete;
  deferred_signals& operator=(const deferred_signals&) = delete;

  /// Another thread that ends the process for a signal locks this first.
  static std::recursive_mutex& mutex() {
    static std::recursive_mutex one;
    return one;
  }

private:
  std::lock_guard<std::recursive_mutex> guard_{mutex()};
  sigset_t before_{};
};

} // namespace paxtor::tools
