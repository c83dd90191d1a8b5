#pragma once

/// \file
/// A client that can misbehave: bytes over a socket of its own; and nodes with an HTTP door.

#include <chrono>
#include <cstdint>
#include <string>

#include <nlohmann/json.hpp>
#include <sys/resource.h>

#include "test/actors/nodes.hpp"

namespace test {

/// A connection to a port of 127.0.0.1. Waits at most `patience` for anything.
class line {
public:
  /// `buffer`: bytes that the kernel takes for it until they are read; 0: as usual.
  explicit line(std::uint16_t port, int buffer = 0);
  ~line();
  line(const line&) = delete;
  line& operator=(const line&) = delete;

  /// False: the other side takes no more.
  bool say(const std::string& bytes) const;
  /// What comes until `end` is there, or the other side has ended; `end` empty: all.
  [[nodiscard]] std::string hear(const std::string& end = {});
  /// True if the other side ends it within `time`, whatever it says before.
  [[nodiscard]] bool ends_within(std::chrono::milliseconds time);
  [[nodiscard]] int fd() const { return fd_; }

private:
  int fd_ = -1;
  std::string heard_;
};

struct answer {
  int status = 0; ///< 0: there was none
  std::string head;
  std::string body;

  [[nodiscard]] nlohmann::json json() const { return nlohmann::json::parse(body, nullptr, false); }
  /// Of a header, whose name is written as it is sent.
  [[nodiscard]] std::string header(const std::string& name) const;
};

/// Sends these bytes and takes all that comes.
[[nodiscard]] answer send_raw(std::uint16_t port, const std::string& bytes);

/// The next answer on a connection that may stay open. REQUIRES: its body is one line.
[[nodiscard]] answer next_answer(line& from);

/// A call. `path` is TYPE/KEY/CALL.
[[nodiscard]] std::string post_bytes(const std::string& path, const std::string& body,
                                     const std::string& headers = {});

/// GET, with more header lines if there are.
[[nodiscard]] answer get(std::uint16_t port, const std::string& path,
                         const std::string& headers = {});

/// As encodeURIComponent does it, and what that leaves alone too.
[[nodiscard]] std::string percent_encoded(const std::string& text);

/// The value of this series on a page of /metrics; -1: there is none.
[[nodiscard]] double metric_in(const std::string& page, const std::string& series);

/// Lowers the process's limit of open files while it lives.
class file_limit {
public:
  explicit file_limit(rlim_t files);
  ~file_limit();
  file_limit(const file_limit&) = delete;
  file_limit& operator=(const file_limit&) = delete;

private:
  rlimit before_{};
};

/// Whether somebody listens there.
[[nodiscard]] bool listens(std::uint16_t port);

/// The port of a node's HTTP door.
[[nodiscard]] std::uint16_t http_port(const paxtor::cluster& door);

/// A cluster of one voter with a door.
[[nodiscard]] paxtor::node_options alone_with_http(const std::string& name = "a");

struct web_node : node {
  explicit web_node(const paxtor::node_options& options = alone_with_http());
  std::uint16_t port = 0;
};

} // namespace test
