// Connections that stay open, a full server, and one that stops. The server has no node here.

#include <atomic>
#include <deque>
#include <filesystem>
#include <future>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include "actors/http/server/server.hpp"
#include "net/transport/endpoint.hpp"
#include "test/actors/authority.hpp"
#include "test/actors/http/web.hpp"

namespace http_server_test {

using namespace test;
namespace http = paxtor::http;

namespace {

std::string call_of(const std::string& body, const std::string& headers = {}) {
  return post_bytes("a/b/c", body, headers);
}

answer ask(line& client, const std::string& body) {
  REQUIRE(client.say(call_of(body)));
  return next_answer(client);
}

/// Echoes each body. It holds back the answer to "wait" until `release`.
class echo_server {
public:
  /// With 12 sockets, it keeps 8 connections open, and serves 10.
  explicit echo_server(std::size_t sockets = 12) {
    http::server_options options;
    std::string why;
    options.listener = paxtor::net::open_listener({"127.0.0.1", 0}, port, why);
    options.access.http_calls = options.keeps_alive = true;
    options.room = http::capacity{sockets};
    options.answer = [this](const auto& asked, const auto& client) { echo(asked, client); };
    server.emplace(std::move(options));
  }

  void release() {
    const std::lock_guard guard{mutex_};
    for (const auto& client : std::exchange(held_, {}))
      client.post({.body = "wait\n"});
  }
  void await_requests(int count) const {
    REQUIRE(eventually([&] { return requests == count; }));
  }

private:
  void echo(const http::request& asked, const http::responder& client) {
    const std::lock_guard guard{mutex_};
    ++requests;
    if (asked.body == "throw")
      throw std::runtime_error{"as ordered"};
    if (asked.body == "wait")
      held_.push_back(client);
    else if (asked.body == "large")
      client.send({.body = std::string(http::max_unread_answer_bytes / 8, ' ') + "\n"});
    else
      client.send({.body = asked.body + "\n"});
  }

  std::mutex mutex_;
  std::vector<http::responder> held_;

public:
  std::uint16_t port = 0;
  std::atomic<int> requests = 0;
  std::optional<http::server> server;
};

} // namespace

TEST_CASE_FIXTURE(echo_server, "http server: a call keeps its connection, and a GET ends it") {
  line client{port};
  CHECK(ask(client, "1").header("Keep-Alive") == "timeout=600");
  const auto expecting = call_of("2", "Expect: 100-continue\r\n");
  REQUIRE(client.say(expecting.substr(0, expecting.size() - 1)));
  CHECK(client.hear("\r\n\r\n") == "HTTP/1.1 100 Continue\r\n\r\n");
  REQUIRE(client.say("2"));
  CHECK(next_answer(client).body == "2\n");
  REQUIRE(client.say("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  CHECK(next_answer(client).header("Connection") == "close");
  CHECK(client.ends_within(patience));
}

TEST_CASE_FIXTURE(echo_server, "http server: pipelined calls run one by one, also after a FIN") {
  line client{port};
  auto calls = call_of("wait");
  for (int i = 0; i < 300; ++i)
    calls += call_of(std::to_string(i));
  REQUIRE(client.say(calls));
  ::shutdown(client.fd(), SHUT_WR);
  await_requests(1);
  CHECK(get(port, "/").status == 200);
  CHECK(requests == 2);
  release();
  CHECK(next_answer(client).body == "wait\n");
  for (int i = 0; i < 300; ++i)
    REQUIRE(next_answer(client).body == std::to_string(i) + "\n");
  CHECK(client.ends_within(patience));
}

TEST_CASE_FIXTURE(echo_server, "http server: each request is checked, and a refusal is the last") {
  auto rebound = call_of(call_of("inner"));
  rebound.replace(rebound.find("localhost"), 9, "other.example");
  for (const auto& [bytes, status] : {std::pair{rebound, 421}, {call_of("throw"), 500}}) {
    line client{port};
    CHECK(ask(client, "1").status == 200);
    REQUIRE(client.say(bytes + call_of("later")));
    const auto refused = next_answer(client);
    CHECK(refused.status == status);
    CHECK(refused.header("Connection") == "close");
    CHECK(client.hear().empty());
    CHECK(client.ends_within(patience));
  }
  CHECK(requests == 3);
}

TEST_CASE_FIXTURE(echo_server, "http server: the time for a request runs from its first byte") {
  int ends[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0);
  const paxtor::net::channel client{ends[0]};
  REQUIRE(::send(client.fd(), "POST", 4, 0) == 4);
  const http::responder replies{*server, 0};
  std::atomic<bool> is_checked = false;
  replies.loop().post([&] {
    using clock = http::connection::clock;
    const http::service shared{.keeps_alive = true};
    http::connection pooled{shared, paxtor::net::channel{ends[1]}, replies, [] {}};
    const auto still_idle = clock::now();
    pooled.on_ready();
    CHECK_FALSE(pooled.is_late(still_idle + http::head_patience - 1ns));
    CHECK(pooled.is_late(clock::now() + http::head_patience));
    is_checked = true;
  });
  REQUIRE(eventually([&] { return is_checked.load(); }));
}

TEST_CASE("http server: a pipelined call does not run once its certificate is distrusted") {
  namespace net = paxtor::net;
  const paxtor::test::authority old_ca;
  const paxtor::test::authority new_ca;
  const auto files = old_ca.files();
  std::string why;
  std::uint16_t port = 0;
  std::atomic<int> requests = 0;
  http::server_options options;
  options.listener = net::open_listener({"127.0.0.1", 0}, port, why);
  options.access.http_calls = options.keeps_alive = true;
  options.access.tls_names = false;
  options.tls = net::certificates::open(files, why);
  REQUIRE(options.tls.get() != nullptr);
  const auto old_context = options.tls->context(why);
  // It blocks the loop, so no sweep can close the connection before the second call is read.
  options.answer = [&, tls = options.tls](const auto&, const auto& client) {
    ++requests;
    client.send({});
    for (const auto file :
         {&net::tls_files::certificate, &net::tls_files::key, &net::tls_files::ca})
      std::filesystem::copy_file(new_ca.files().*file, files.*file,
                                 std::filesystem::copy_options::overwrite_existing);
    CHECK(eventually([&] { return tls->context(why) != old_context; }));
  };
  const http::server server{std::move(options)};

  net::block_sigpipe();
  const line socket{port};
  const auto session = net::make_tls_session(old_context.get(), socket.fd(), false);
  REQUIRE(SSL_connect(session.get()) == 1);
  const auto calls = call_of("1") + call_of("2");
  std::size_t moved = 0;
  REQUIRE(SSL_write_ex(session.get(), calls.data(), calls.size(), &moved) == 1);
  std::string answers;
  for (char bytes[4096]; SSL_read_ex(session.get(), bytes, sizeof(bytes), &moved) == 1;)
    answers.append(bytes, moved);
  CHECK(requests == 1);
  CHECK(answers.starts_with("HTTP/1.1 200 "));
  CHECK(answers.find("HTTP/1.1 403 ") != std::string::npos);
}

TEST_CASE_FIXTURE(echo_server, "http server: a full one says 503, and still answers probes") {
  std::deque<line> pool;
  while (pool.size() < 8)
    REQUIRE(ask(pool.emplace_back(port), "1").header("Connection") == "keep-alive");
  // Idle pools keep nobody out.
  CHECK(send_raw(port, call_of("1")).status == 200);
  std::deque<line> waiting;
  while (waiting.size() < 2)
    REQUIRE(waiting.emplace_back(port).say(call_of("wait")));
  await_requests(11);

  std::deque<line> surplus;
  while (surplus.size() < 50)
    REQUIRE(surplus.emplace_back(port).say(call_of("1")));
  for (auto& client : surplus) {
    const auto refused = next_answer(client);
    CHECK(refused.status == 503);
    CHECK(refused.json()["outcome"] == "not_done");
    CHECK(refused.body.find("ulimit") != std::string::npos);
  }
  for (const auto* path : {"/livez", "/readyz", "/metrics"})
    CHECK(get(port, path).status == 200);
  const auto pooled = ask(pool.front(), "2");
  CHECK(pooled.body == "2\n");
  CHECK(pooled.header("Connection") == "keep-alive");
  // Clients that have hung up free their places.
  waiting.clear();
  release();
  CHECK(eventually([&] { return send_raw(port, call_of("1")).status == 200; }));
}

TEST_CASE_FIXTURE(echo_server, "http server: silent clients make room, and are told so") {
  line pooled{port};
  CHECK(ask(pooled, "1").status == 200);
  std::deque<line> silent;
  while (silent.size() < 100)
    silent.emplace_back(port);
  CHECK(get(port, "/livez").status == 200);
  CHECK(next_answer(silent.front()).status == 503);
  CHECK(ask(silent.back(), "1").status == 200);
  CHECK(ask(pooled, "2").status == 200);
}

TEST_CASE("http server: the answers that clients do not read are bounded") {
  const echo_server echo{100};
  std::deque<line> deaf;
  const auto next_status = [&] {
    REQUIRE(deaf.emplace_back(echo.port, 2048).say(call_of("large")));
    return deaf.back().hear("\r\n");
  };
  while (next_status() == "HTTP/1.1 200 OK\r\n")
    REQUIRE(deaf.size() < 40);
  CHECK(deaf.size() > 8);
  CHECK(deaf.back().hear().find("slow clients") != std::string::npos);
  CHECK(get(echo.port, "/livez").status == 200);
  CHECK(eventually([&] { return get(echo.port, "/").status == 200; }));
}

TEST_CASE("http server: the bodies that arrive are bounded, but a small call passes") {
  const echo_server echo{1000};
  auto almost = call_of(std::string(256 << 10, ' '));
  almost.pop_back();
  // On a slow machine the first bodies may be late before the last ones arrive.
  CHECK(eventually([&] {
    std::deque<line> senders;
    std::vector<pollfd> sockets;
    while (senders.size() < 300) {
      REQUIRE(senders.emplace_back(echo.port).say(almost));
      sockets.push_back({senders.back().fd(), POLLIN, 0});
    }
    REQUIRE(eventually([&] { return ::poll(sockets.data(), sockets.size(), 0) > 0; }));
    CHECK(send_raw(echo.port, call_of("1", "Connection: close\r\n")).status == 200);
    for (std::size_t i = 0; i < sockets.size(); ++i)
      if (sockets[i].revents != 0 && next_answer(senders[i]).status == 503)
        return true;
    return false;
  }));
}

TEST_CASE_FIXTURE(echo_server, "http server: before an exit it closes its port, and then answers") {
  line idle{port};
  line busy{port};
  CHECK(ask(idle, "1").status == 200);
  REQUIRE(busy.say(call_of("wait")));
  await_requests(2);
  auto stopped = std::async(std::launch::async, [this] {
    server->finish_calls(http::server::clock::now() + 2 * patience, true);
  });
  CHECK(idle.ends_within(patience));
  CHECK_FALSE(listens(port));
  CHECK(stopped.wait_for(0s) == std::future_status::timeout);
  release();
  const auto last = next_answer(busy);
  CHECK(last.status == 200);
  CHECK(last.header("Connection") == "close");
  CHECK(stopped.wait_for(patience) == std::future_status::ready);
}

} // namespace http_server_test
