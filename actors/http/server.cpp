#include "actors/http/server.hpp"

#include <atomic>
#include <csignal>
#include <exception>
#include <functional>
#include <future>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <httplib.h>
#include <poll.h>
#include <sys/socket.h>

#include "net/telemetry/log.hpp"

namespace paxtor::http {

namespace {

using net::tls_io;
using std::chrono::milliseconds;
using clock = std::chrono::steady_clock;

/// How soon a thread that waits for a client sees that the server ends.
constexpr milliseconds look_every{200};

/// What httplib reads a request from, and writes its answer to.
class conversation final : public httplib::Stream {
public:
  /// `patience`: how long a client may take nothing, as things are.
  conversation(arrival& what, const std::atomic<socket_t>& open,
               std::function<clock::duration()> patience)
      : what_(what), open_(open), patience_(std::move(patience)) {}

  bool is_readable() const override { return read_ < what_.head.size(); }
  /// False if the client has gone. One that only says nothing more is taken for gone, too: streams
  /// alone ask.
  bool is_writable() const override {
    pollfd look{what_.by.fd(), POLLRDHUP, 0};
    return is_open() && ::poll(&look, 1, 0) == 0;
  }

  ssize_t read(char* to, size_t size) override {
    const auto moved = what_.head.copy(to, size, read_);
    read_ += moved;
    return static_cast<ssize_t>(moved);
  }

  /// httplib calls it again for what is left.
  ssize_t write(const char* from, size_t size) override {
    while (is_open() && (waited_ == clock::duration{} || waited_ < patience_())) {
      std::size_t moved = 0;
      const auto outcome = what_.by.transmit(from, size, moved);
      if (outcome == tls_io::closed)
        return -1;
      if (moved == size)
        waited_ = {};
      if (outcome == tls_io::moved)
        return static_cast<ssize_t>(moved);
      const auto since = clock::now();
      pollfd wait{what_.by.fd(), POLLOUT, 0};
      ::poll(&wait, 1, static_cast<int>(look_every.count()));
      waited_ += clock::now() - since;
    }
    return -1;
  }

  void get_remote_ip_and_port(std::string&, int&) const override {}
  void get_local_ip_and_port(std::string&, int&) const override {}
  /// Asked only whether select() could take it, which nobody calls here.
  socket_t socket() const override { return 0; }

private:
  [[nodiscard]] bool is_open() const { return open_ != INVALID_SOCKET; }

  arrival& what_;
  const std::atomic<socket_t>& open_;
  const std::function<clock::duration()> patience_;
  std::size_t read_ = 0;
  /// For a client that does not take what is written now.
  clock::duration waited_{};
};

request read(const httplib::Request& from) {
  return {from.path, from.params, from.get_header_value("Last-Event-ID")};
}

void write(reply from, httplib::Response& to) {
  to.status = from.status;
  to.set_header("Date", date_now());
  if (!from.stream) {
    to.body = std::move(from.body);
    to.set_header("Content-Type", from.type);
    return;
  }
  to.set_content_provider(from.type, [more = std::move(from.stream)](size_t, auto& sink) {
    return more([&sink](std::string_view some) {
      return sink.is_writable() && sink.write(some.data(), some.size());
    });
  });
}

} // namespace

/// httplib without its sockets and threads: the intake has those.
class server::engine final : public httplib::Server {
public:
  engine(intake_options options, handler answer) : answer_(std::move(answer)) {
    // httplib ends streams when it does not listen.
    svr_sock_ = 0;
    httplib::Headers headers;
    for (const auto& [name, value] : usual_headers)
      headers.emplace(name, value);
    set_default_headers(std::move(headers));
    // All is answered here: httplib's own routes match paths by std::regex, which is slow, and
    // needs a stack as long as the path.
    set_pre_routing_handler([this](const auto& in, auto& out) {
      write(answer_(read(in)), out);
      return HandlerResponse::Handled;
    });
    set_exception_handler(
      [](const auto&, auto& out, std::exception_ptr problem) { write(failed(problem), out); });
    set_error_handler(HandlerWithResponse{[](const auto&, auto& out) {
      if (!out.body.empty())
        return HandlerResponse::Unhandled;
      write(refusal(out.status, out.status == 414
                                  ? "the path is longer than 8192 bytes: use the paxtor program"
                                  : "the request cannot be read"),
            out);
      return HandlerResponse::Handled;
    }});
    options.take = [this](arrival& what) { return take(what); };
    intake_.emplace(std::move(options));
  }

  ~engine() override {
    intake_.reset();
    svr_sock_ = INVALID_SOCKET;
  }

private:
  static reply failed(const std::exception_ptr& problem) {
    std::string why = "an exception that is not a std::exception";
    try {
      std::rethrow_exception(problem);
    } catch (const std::exception& ex) {
      why = ex.what();
    } catch (...) {
    }
    net::log(net::level::error, "an HTTP request failed", {{"why", why}});
    return refusal(500, "this node could not answer: " + why);
  }

  bool take(arrival& what) {
    std::erase_if(answers_, [](const auto& one) {
      return one.wait_for(milliseconds{0}) == std::future_status::ready;
    });
    if (is_full())
      return false;
    auto kept = std::make_shared<arrival>(std::move(what));
    ++busy_;
    try {
      // Signals are the program's business: this thread has them blocked, so the new one has, too.
      answers_.push_back(std::async(std::launch::async, [this, kept]() mutable {
        // What the future keeps must not keep the connection open.
        converse(*std::exchange(kept, nullptr));
        --busy_;
      }));
    } catch (const std::system_error&) {
      --busy_;
      what = std::move(*kept);
      return false;
    }
    return true;
  }

  [[nodiscard]] bool is_full() const { return busy_ >= max_answers; }

  void converse(arrival& what) {
    conversation with{what, svr_sock_, [this]() -> clock::duration {
                        return is_full() ? crowded_patience : write_patience;
                      }};
    try {
      auto ignored = false;
      process_request(with, true, ignored, nullptr);
    } catch (...) {
      // In the middle of a stream: the client sees its end.
      [[maybe_unused]] const auto told = failed(std::current_exception());
    }
    if (what.by.tls)
      ::SSL_shutdown(what.by.tls.get());
  }

  const handler answer_;
  std::atomic<std::size_t> busy_ = 0;
  /// Each has a thread of its own. Those that are done go when the next begins.
  std::vector<std::future<void>> answers_;
  std::optional<intake> intake_;
};

server::server(intake_options options, handler answer) {
  // httplib's constructor ignores SIGPIPE for the whole process, which is the program's business.
  // Threads that write here have it blocked.
  struct sigaction before {};
  ::sigaction(SIGPIPE, nullptr, &before);
  engine_ = std::make_unique<engine>(std::move(options), std::move(answer));
  ::sigaction(SIGPIPE, &before, nullptr);
}

server::~server() = default;

} // namespace paxtor::http
