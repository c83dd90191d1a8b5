#include "actors/http/server.hpp"

#include <exception>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include <poll.h>

#include "net/telemetry/log.hpp"

namespace paxtor::http {

namespace {

/// How soon a thread that waits for a client sees that the server ends.
constexpr std::chrono::milliseconds writer_wakes_every{200};

/// Logs the exception that is being handled, and makes the answer for it.
reply report_exception() {
  std::string why = "an exception that is not a std::exception";
  try {
    throw;
  } catch (const std::exception& ex) {
    why = ex.what();
  } catch (...) {
  }
  net::log(net::level::error, "an HTTP request failed", {{"why", why}});
  return refusal(500, "this node could not answer: " + why);
}

} // namespace

server::server(intake_options options, handler answer)
    : answer_(std::move(answer)), tls_(options.tls) {
  options.take = [this](arrival& what) { return take(what); };
  intake_.emplace(std::move(options));
}

server::~server() {
  intake_.reset();
  open_ = false;
  answers_.clear(); // Waits for their threads.
}

std::pair<std::atomic<std::size_t>*, std::size_t> server::places_for(const request& asked) {
  if (asked.is_call)
    return {&open_calls_, max_open_calls};
  if (asked.path == feed_path)
    return {&open_feeds_, max_open_feeds};
  return {&busy_, max_answers};
}

bool server::take(arrival& what) {
  std::erase_if(answers_, [](const auto& one) {
    return one.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
  });
  const auto places = places_for(what.asked);
  auto& count = *places.first;
  if (count >= places.second)
    return false;
  auto kept = std::make_shared<arrival>(std::move(what));
  ++count;
  try {
    // Signals are the program's business: this thread has them blocked, so the new one has, too.
    answers_.push_back(std::async(std::launch::async, [this, kept, &count]() mutable {
      try {
        // What the future keeps must not keep the connection open.
        respond(*std::exchange(kept, nullptr));
      } catch (...) {
        // In the middle of a stream: the client sees its end.
        report_exception();
      }
      --count;
    }));
  } catch (const std::system_error&) {
    --count;
    what = std::move(*kept);
    return false;
  }
  return true;
}

void server::respond(arrival& what) const {
  reply answer;
  try {
    answer = answer_(what.asked);
  } catch (...) {
    answer = report_exception();
  }
  if (send(what.by, response_bytes(what.asked, answer)) && answer.stream && !what.asked.head_only) {
    std::optional<net::peer_certificate> client;
    if (what.by.tls)
      client.emplace(what.by.tls.get());
    const auto is_trusted = [&] {
      std::string news;
      return !client || client->recheck(tls_->context(news)).empty();
    };
    // A client that has closed its sending side counts as gone. Else an idle stream would keep its
    // place until the next heartbeat.
    const writer write = [&](std::string_view bytes) {
      return open_ && !what.by.has(POLLRDHUP) && is_trusted() && send(what.by, bytes);
    };
    while (answer.stream(write)) {
    }
  }
  if (what.by.tls)
    ::SSL_shutdown(what.by.tls.get());
}

bool server::send(net::channel& to, std::string_view bytes) const {
  using clock = std::chrono::steady_clock;
  // The time is for all of the bytes, so a client gains nothing by reading a few now and then.
  clock::duration waited{};
  while (!bytes.empty()) {
    if (!open_ || waited >= (is_full() ? crowded_patience : write_patience))
      return false;
    std::size_t moved = 0;
    const auto outcome = to.transmit(bytes.data(), bytes.size(), moved);
    if (outcome == net::tls_io::closed)
      return false;
    if (outcome == net::tls_io::moved) {
      bytes.remove_prefix(moved);
      continue;
    }
    const auto since = clock::now();
    pollfd room{to.fd(), POLLOUT, 0};
    ::poll(&room, 1, static_cast<int>(writer_wakes_every.count()));
    waited += clock::now() - since;
  }
  return true;
}

} // namespace paxtor::http
