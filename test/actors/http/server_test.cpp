// Connections that stay open, a full server, and one that stops. The server has no node here.

#include <atomic>
#include <deque>
#include <filesystem>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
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
    options.counts = counts;
    server.emplace(std::move(options));
  }

  void release() const {
    const std::lock_guard guard{mutex_};
    for (const auto& client : std::exchange(held_, {}))
      client.post({.body = "wait\n"});
  }
  [[nodiscard]] std::uint64_t refusals(http::refusal_reason reason) const {
    return counts->refused.at(static_cast<std::size_t>(reason));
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

  mutable std::mutex mutex_;
  mutable std::vector<http::responder> held_;

public:
  std::uint16_t port = 0;
  std::atomic<int> requests = 0;
  std::shared_ptr<http::server_counts> counts = std::make_shared<http::server_counts>();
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
    // A request that has arrived, but is not read yet, keeps its connection.
    CHECK_FALSE(pooled.give_way());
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
  for (auto& client : pool)
    REQUIRE(client.say(call_of("wait")));
  std::deque<line> waiting;
  while (waiting.size() < 2)
    REQUIRE(waiting.emplace_back(port).say(call_of("wait")));
  await_requests(18);

  std::deque<line> surplus;
  while (surplus.size() < 50)
    REQUIRE(surplus.emplace_back(port).say(call_of("1")));
  for (auto& client : surplus) {
    const auto answer = next_answer(client);
    CHECK(answer.status == 503);
    CHECK(answer.json()["outcome"] == "not_done");
    CHECK(answer.body.find("ulimit") != std::string::npos);
  }
  for (const auto* path : {"/livez", "/readyz", "/metrics"})
    CHECK(get(port, path).status == 200);
  CHECK(refusals(http::refusal_reason::connections) == 50);
  // Clients that have hung up free their places.
  waiting.clear();
  release();
  for (auto& client : pool)
    CHECK(next_answer(client).header("Connection") == "keep-alive");
  CHECK(eventually([&] { return send_raw(port, call_of("1")).status == 200; }));
}

TEST_CASE_FIXTURE(echo_server, "http server: the longest idle connections give way to new calls") {
  std::deque<line> pool;
  while (pool.size() < 8)
    REQUIRE(ask(pool.emplace_back(port), "1").status == 200);
  REQUIRE(ask(pool.front(), "1").status == 200);
  std::this_thread::sleep_for(http::idle_gives_way_after + 100ms);
  std::deque<line> waiting;
  const auto add_waiting = [&](std::size_t count) {
    while (waiting.size() < count)
      REQUIRE(waiting.emplace_back(port).say(call_of("wait")));
  };
  // While there is a place, they stay. A probe needs none.
  add_waiting(2);
  await_requests(11);
  CHECK(get(port, "/livez").status == 200);
  CHECK(counts->idle_closed == 0);
  add_waiting(9);
  await_requests(19);
  CHECK(counts->idle_closed == 7);
  for (std::size_t i = 1; i < pool.size(); ++i) {
    // This is what a client reads whose call has crossed the close.
    const auto last = next_answer(pool[i]);
    CHECK(last.status == 408);
    CHECK(last.json()["outcome"] == "not_done");
    CHECK(pool[i].ends_within(patience));
  }
  CHECK(ask(pool.front(), "2").header("Connection") == "keep-alive");
  CHECK(refusals(http::refusal_reason::connections) == 0);
}

TEST_CASE_FIXTURE(echo_server,
                  "http server: a pool that is in use loses no connection to a crowd") {
  using clock = http::server::clock;
  std::deque<line> pool;
  while (pool.size() < 8)
    REQUIRE(ask(pool.emplace_back(port), "1").status == 200);
  // The age of a connection does not count.
  std::this_thread::sleep_for(http::idle_gives_way_after);
  const auto used_at = clock::now();
  for (auto& client : pool)
    REQUIRE(ask(client, "1").status == 200);
  std::deque<line> waiting;
  while (waiting.size() < 3)
    REQUIRE(waiting.emplace_back(port).say(call_of("wait")));
  await_requests(19);
  const auto surplus = send_raw(port, call_of("1", "Connection: close\r\n"));
  if (clock::now() - used_at >= http::idle_gives_way_after) {
    MESSAGE("skipped: this machine has let the pool become idle");
    return;
  }
  CHECK(surplus.status == 503);
  for (auto& client : pool)
    CHECK(ask(client, "2").header("Connection") == "keep-alive");
}

TEST_CASE("http server: idle connections give their descriptors to a process that needs them") {
  const file_limit limit{1024};
  const echo_server echo{432};
  std::deque<line> pool;
  while (pool.size() < 100)
    REQUIRE(ask(pool.emplace_back(echo.port), "1").status == 200);
  std::deque<paxtor::net::channel> files;
  const auto open_file = [&files] {
    const int fd = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    return fd >= 0 && files.emplace_back(fd).fd() >= 0;
  };
  SUBCASE("but no more than that") {
    // The server leaves them alone until they have been idle for a while.
    while (open_file()) {
    }
    REQUIRE(eventually([&] { return echo.counts->idle_closed >= http::descriptor_reserve; }));
    CHECK(next_answer(pool.front()).status == 408);
    CHECK(ask(pool[90], "2").status == 200);
    for (std::size_t i = 0; i < http::descriptor_reserve / 2; ++i)
      CHECK(open_file());
  }
  SUBCASE("and one that is in use is told with its answer") {
    for (auto& client : pool)
      REQUIRE(client.say(call_of("wait")));
    echo.await_requests(200);
    while (open_file()) {
    }
    files.resize(files.size() - 40);
    line late{echo.port};
    CHECK(eventually([&] { return ask(late, "1").header("Connection") == "close"; }));
    echo.release();
    for (auto& client : pool)
      CHECK(next_answer(client).status == 200);
    CHECK(echo.counts->idle_closed == 0);
    // These clients do not close.
    CHECK(eventually(
      [&] { return paxtor::net::free_descriptors(late.fd(), 100) >= http::descriptor_reserve; }));
  }
}

TEST_CASE_FIXTURE(echo_server, "http server: silent clients make room, and are told so") {
  line pooled{port};
  CHECK(ask(pooled, "1").status == 200);
  std::deque<line> silent;
  while (silent.size() < 100)
    silent.emplace_back(port);
  CHECK(get(port, "/livez").status == 200);
  CHECK(next_answer(silent.front()).status == 503);
  CHECK(refusals(http::refusal_reason::connections) > 0);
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
  CHECK(echo.refusals(http::refusal_reason::buffers) == 1);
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
