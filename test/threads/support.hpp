#pragma once

/// \file
/// Clusters in this process, made with the C interface alone.

#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <doctest/doctest.h>

#include <paxtor/mutex.hpp>

namespace paxtor::thread_tests {

/// For what must happen. It is never used up in a test that passes.
inline constexpr int patience_ms = 120'000;

inline std::vector<std::string> alone() {
  return {"alone", "ttl=60s", "guardian=off", "log_level=error", "join_timeout=2min"};
}

/// A voter and a client node. When the voter leaves, the client has lost the cluster.
struct two_nodes {
  static std::string free_address() {
    const int probe = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    REQUIRE(::bind(probe, reinterpret_cast<sockaddr*>(&address), size) == 0);
    REQUIRE(::getsockname(probe, reinterpret_cast<sockaddr*>(&address), &size) == 0);
    ::close(probe);
    return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }

  /// A holder has an eighth of the ttl to release, also under a sanitizer.
  [[nodiscard]] std::vector<std::string> options(std::vector<std::string> own) const {
    own.insert(own.begin(), {"voters=v=" + address, "ttl=12s", "guardian=off", "log_level=error",
                             "join_timeout=2min"});
    return own;
  }

  std::string address = free_address();
  node voter{options({"name=v", "listen=" + address, "memory", "first_start"})};
  /// Its leave waits so long for the release of a strict lock if the voter is gone.
  node client{options({"name=client", "join_timeout=20s"})};
};

inline bool is_readable(int descriptor, int timeout_ms = 0) {
  pollfd ready{descriptor, POLLIN, 0};
  return ::poll(&ready, 1, timeout_ms) == 1;
}

/// The status that `call` throws, or PAXTOR_OK.
template <class Call>
int thrown_by(Call call) {
  try {
    call();
    return PAXTOR_OK;
  } catch (const lock_error& error) {
    return error.code();
  }
}

/// Returns what `call` returns on another thread.
template <class Call>
auto on_other_thread(Call call) {
  decltype(call()) result{};
  std::thread{[&] { result = call(); }}.join();
  return result;
}

/// True if `call` returns true in a child of fork.
template <class Call>
bool holds_in_child(Call call) {
  const pid_t child = ::fork();
  if (child == 0)
    ::_exit(call() ? 0 : 1);
  int status = -1;
  return ::waitpid(child, &status, 0) == child && status == 0;
}

} // namespace paxtor::thread_tests
