// The HTTP door of a node that has certificates.

#include <cstdio>
#include <optional>
#include <string>

#include <openssl/ssl.h>
#include <sys/socket.h>

#include "actors/client/call.hpp"
#include "actors/node/node.hpp"
#include "test/actors/authority.hpp"
#include "test/actors/http/web.hpp"

namespace http_tls_test {

using namespace test;
using paxtor::test::authority;

namespace {

paxtor::node_options with(const authority& ca) {
  auto result = alone_with_http();
  const auto files = ca.files();
  result.tls_certificate = files.certificate;
  result.tls_key = files.key;
  result.tls_ca = files.ca;
  return result;
}

/// Sends a GET over TLS, with the certificate in `files` if there is one. Returns the response, up
/// to the first `end` if that is not empty. It does not verify the server.
std::string https_get(std::uint16_t port, const paxtor::net::tls_files& files,
                      const std::string& path, const std::string& host = "localhost",
                      const std::string& end = {}) {
  paxtor::net::block_sigpipe();
  const paxtor::net::tls_context context{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
  if (!files.empty()) {
    REQUIRE(SSL_CTX_use_certificate_chain_file(context.get(), files.certificate.c_str()) == 1);
    REQUIRE(SSL_CTX_use_PrivateKey_file(context.get(), files.key.c_str(), SSL_FILETYPE_PEM) == 1);
  }
  const line socket{port};
  const paxtor::net::tls_session session{SSL_new(context.get())};
  SSL_set_fd(session.get(), socket.fd());
  const auto request = "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n\r\n";
  std::string response;
  std::size_t moved = 0;
  if (SSL_connect(session.get()) != 1
      || SSL_write_ex(session.get(), request.data(), request.size(), &moved) != 1)
    return response;
  for (char bytes[4096]; (end.empty() || response.find(end) == std::string::npos)
                         && SSL_read_ex(session.get(), bytes, sizeof(bytes), &moved) == 1;)
    response.append(bytes, moved);
  return response;
}

/// The status; 0: there was no answer.
int asked(std::uint16_t port, const paxtor::net::tls_files& files,
          const std::string& host = "localhost") {
  int status = 0;
  (void)std::sscanf(https_get(port, files, "/api/v1/cluster", host).c_str(), "HTTP/1.1 %d",
                    &status);
  return status;
}

/// A client that reads to the end, and knows whether that was in order.
class tls_client {
public:
  tls_client(std::uint16_t port, const paxtor::net::tls_files& files, const std::string& request)
      : socket_(port) {
    paxtor::net::block_sigpipe();
    std::string why;
    session_ = paxtor::net::make_tls_session(paxtor::net::make_tls_context(files, why).get(),
                                             socket_.fd(), false);
    SSL_clear_options(session_.get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
    std::size_t moved = 0;
    REQUIRE(SSL_connect(session_.get()) == 1);
    REQUIRE(SSL_write_ex(session_.get(), request.data(), request.size(), &moved) == 1);
    REQUIRE(read());
  }

  [[nodiscard]] bool ends_with_alert() {
    while (read()) {
    }
    return (SSL_get_shutdown(session_.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
  }

private:
  bool read() {
    char bytes[4096];
    std::size_t moved = 0;
    return SSL_read_ex(session_.get(), bytes, sizeof(bytes), &moved) == 1;
  }

  line socket_;
  paxtor::net::tls_session session_;
};

} // namespace

TEST_CASE("http, tls: a node that stops ends streams and idle connections with the closure alert") {
  const authority ca;
  auto options = with(ca);
  const std::string events = "GET /api/v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n";
  SUBCASE("when its actor system ends") {
    options.http_calls = true;
    options.tls_names = false;
    std::optional<web_node> a{options};
    tls_client stream{a->port, ca.files(), events};
    tls_client idle{a->port, ca.files(), post_bytes("no/such/call", "")};
    a.reset();
    CHECK(stream.ends_with_alert());
    CHECK(idle.ends_with_alert());
  }
  SUBCASE("before a signal ends its process") {
    const web_node a{options};
    tls_client stream{a.port, ca.files(), events};
    const auto leaver = paxtor::detail::call_sender::node_of(a.api);
    leaver->expect_exit();
    leaver->finish_clients(std::chrono::steady_clock::now() + patience);
    CHECK(stream.ends_with_alert());
  }
}

TEST_CASE("http, tls: only clients with a certificate of the same authority") {
  const authority ca;
  const authority other;
  web_node a{with(ca)};
  const auto ours = ca.files();
  CHECK(asked(a.port, ours) == 200);
  CHECK(asked(a.port, ours, "www.paxtor.example") == 200);
  CHECK(asked(a.port, ours, "www.paxtor.example.") == 200);
  CHECK(asked(a.port, ours, "evil.example") == 421);
  CHECK(asked(a.port, {}) == 0);
  CHECK(asked(a.port, other.files()) == 0);
  CHECK(get(a.port, "/livez").status == 0);
  CHECK(asked(a.port, ours) == 200);
}

TEST_CASE("tls: a node with a client's certificate hosts no singletons, although it listens") {
  const authority ca;
  web_node a{with(ca)};
  auto options = with(ca);
  options.name = "mere";
  options.voters = {"a=127.0.0.1:" + std::to_string(a.api.port())};
  options.labels = {"zone=east"};
  options.http.clear();
  options.tls_certificate = ca.client_files().certificate;
  node mere;
  auto joined = paxtor::join(*mere.sys, options);
  REQUIRE(joined);
  mere.api = *joined;
  caf::scoped_actor self{*mere.sys};
  const auto here = wait<paxtor::whereabouts>(
    mere.api.whereis(self, "one", "counter", {}, {.labels = {{"zone", "east"}}}));
  CHECK(here.code == paxtor::errc::no_host);
  CHECK(paxtor::describe(here.error).find("a host's certificate") != std::string::npos);
  CHECK(wait<paxtor::whereabouts>(mere.api.whereis(self, "two", "counter")).value.node == "a");
}

TEST_CASE("http, tls: long answers and event streams") {
  const authority ca;
  web_node a{with(ca)};
  const auto library = https_get(a.port, ca.files(), "/assets/d3.js");
  const auto size = library.size() - library.find("\r\n\r\n") - 4;
  CHECK(size > 100'000);
  CHECK(library.find("Content-Length: " + std::to_string(size) + "\r\n") != std::string::npos);
  owner holder{a, "stock/42"};
  REQUIRE(holder.result().ok());
  CHECK(https_get(a.port, ca.files(), "/api/v1/events?latest=100", "localhost", "stock/42")
          .find("event: lock_granted")
        != std::string::npos);
}

TEST_CASE("http, tls: with certificates it may listen on any address") {
  const authority ca;
  auto options = with(ca);
  options.http = "0.0.0.0:0";
  web_node a{options};
  CHECK(asked(a.port, ca.files(), "127.0.0.1") == 200);
}

TEST_CASE("http, tls: a client that has hung up gets no handshake") {
  const authority ca;
  const web_node a{with(ca)};
  const paxtor::net::tls_context context{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
  const paxtor::net::tls_session session{SSL_new(context.get())};
  SSL_set_bio(session.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  REQUIRE(SSL_connect(session.get()) < 0);
  char hello[4096];
  std::size_t size = 0;
  REQUIRE(BIO_read_ex(SSL_get_wbio(session.get()), hello, sizeof(hello), &size) == 1);
  const auto is_answered = [&](bool hangs_up) {
    const line socket{a.port};
    // With MSG_MORE the hello and the end arrive together, unless this thread stalls between them.
    REQUIRE(::send(socket.fd(), hello, size, hangs_up ? MSG_MORE : 0) > 0);
    if (hangs_up)
      ::shutdown(socket.fd(), SHUT_WR);
    char first = 0;
    return ::recv(socket.fd(), &first, 1, 0) > 0;
  };
  CHECK(is_answered(false));
  CHECK(eventually([&] { return !is_answered(true); }));
}

} // namespace http_tls_test
