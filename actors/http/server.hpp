#pragma once

/// \file
/// Answers the requests that the intake has accepted, each on a thread of its own.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <future>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/http/exchange.hpp"
#include "actors/http/intake.hpp"

namespace paxtor::http {

/// Requests that are answered at once, streams among them. More are told to come again.
inline constexpr std::size_t max_answers = 48;
/// Calls that are answered at once. They are counted apart, so slow singletons do not keep probes
/// and the dashboard out.
inline constexpr std::size_t max_open_calls = 64;
/// The same for the pages and streams of the feed of changes.
inline constexpr std::size_t max_open_feeds = 256;
/// How long an answer, or a piece of a stream, may wait for a client that does not take it; and how
/// long while others are turned away for want of room.
inline constexpr std::chrono::seconds write_patience{20};
inline constexpr std::chrono::seconds crowded_patience{1};

class server {
public:
  /// `answer` is called on any thread, by several at a time. What it throws is an answer of status
  /// 500. `options.take` is the server's own.
  /// ERRORS: throws std::runtime_error if there is no thread to be had.
  server(intake_options options, handler answer);
  /// Lets nobody in any more, ends streams, and waits for `answer` to return.
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

private:
  /// Starts a thread for the request. False: there is no room, and `what` is as it was.
  [[nodiscard]] bool take(arrival& what);
  /// The count of the requests that are like this one, and its limit.
  [[nodiscard]] std::pair<std::atomic<std::size_t>*, std::size_t> places_for(const request& asked);
  void respond(arrival& what) const;
  /// False: the client has gone or is too slow, or the server ends.
  [[nodiscard]] bool send(net::channel& to, std::string_view bytes) const;
  [[nodiscard]] bool is_full() const {
    return busy_ >= max_answers || open_calls_ >= max_open_calls || open_feeds_ >= max_open_feeds;
  }

  const handler answer_;
  /// Null: plain HTTP.
  const std::shared_ptr<net::certificates> tls_;
  std::atomic<bool> open_ = true;
  std::atomic<std::size_t> busy_ = 0;
  std::atomic<std::size_t> open_calls_ = 0;
  std::atomic<std::size_t> open_feeds_ = 0;
  /// Each has a thread of its own. Those that are done go when the next begins.
  std::vector<std::future<void>> answers_;
  std::optional<intake> intake_;
};

} // namespace paxtor::http
