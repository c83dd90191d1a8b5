// The HTTP door of a node that has certificates.

#include <string>

#include <httplib.h>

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

/// The status; 0: there was no answer.
int asked(httplib::SSLClient& client, const std::string& host = "localhost") {
  client.enable_server_certificate_verification(false);
  const auto answer = client.Get("/api/v1/cluster", {{"Host", host}});
  return answer ? answer->status : 0;
}

} // namespace

TEST_CASE("http, tls: only clients with a certificate of the same authority") {
  const authority ca;
  const authority other;
  web_node a{with(ca)};
  const auto ours = ca.files();
  httplib::SSLClient known{"127.0.0.1", a.port, ours.certificate, ours.key};
  CHECK(asked(known) == 200);
  CHECK(asked(known, "www.paxtor.example") == 200);
  CHECK(asked(known, "evil.example") == 421);
  httplib::SSLClient without{"127.0.0.1", a.port};
  CHECK(asked(without) == 0);
  const auto theirs = other.files();
  httplib::SSLClient foreign{"127.0.0.1", a.port, theirs.certificate, theirs.key};
  CHECK(asked(foreign) == 0);
  CHECK(get(a.port, "/livez").status == 0);
  CHECK(asked(known) == 200);
}

TEST_CASE("http, tls: with certificates it may listen on any address") {
  const authority ca;
  auto options = with(ca);
  options.http = "0.0.0.0:0";
  web_node a{options};
  const auto ours = ca.files();
  httplib::SSLClient known{"127.0.0.1", a.port, ours.certificate, ours.key};
  CHECK(asked(known, "127.0.0.1") == 200);
}

} // namespace http_tls_test
