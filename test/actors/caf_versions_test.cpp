// Errors that name the cause when nodes, or a program and its CAF, do not fit together.

#include <cstdint>
#include <string>

#include "net/caf/bytes/arguments.hpp"
#include "net/links/hello.hpp"
#include "test/actors/nodes.hpp"

namespace caf_versions_test {

using namespace test;
using paxtor::errc;

namespace {

void check_contains(const std::string& text, const std::string& part) {
  INFO(text);
  CHECK(text.find(part) != std::string::npos);
}

paxtor::session::hello_frame hello_with(const std::string& name, std::uint32_t caf_version) {
  paxtor::session::hello_frame hello;
  hello.node_name = name;
  hello.caf_version = caf_version;
  return hello;
}

} // namespace

TEST_CASE("CAF versions: only another major version is a mismatch") {
  using paxtor::net::caf_mismatch;
  check_contains(caf_mismatch(hello_with("a", 1706), hello_with("b", 10100)),
                 "node 'b' was built with CAF 1.1.0, this one ('a') with CAF 0.17.6");
  CHECK(caf_mismatch(hello_with("a", 10100), hello_with("b", 10101)).empty());
  // Release a24e44a sends no version.
  CHECK(caf_mismatch(hello_with("a", 10100), hello_with("b", 0)).empty());
}

TEST_CASE("CAF versions: a host recognizes arguments that the other version has encoded") {
  using namespace std::string_literals;
  // caf::make_message(std::int32_t{7})
  const auto from_caf0 = "\0\0\x08@<>+@i32\0\0\0\x07"s;
  const auto from_caf1 = "\x01\0\x04\0\0\0\x07"s;
  const auto is_caf0 = paxtor::net::caf_version < 10000;
  node host;
  caf::message args;
  const auto unpack = [&](const std::string& bytes) {
    return paxtor::net::unpack_arguments(*host.sys, paxtor::blob{bytes}, args);
  };
  REQUIRE(!unpack(is_caf0 ? from_caf0 : from_caf1));
  CHECK(args.get_as<std::int32_t>(0) == 7);
  check_contains(paxtor::describe(unpack(is_caf0 ? from_caf1 : from_caf0)),
                 is_caf0 ? "the caller was built with CAF 1.x"
                         : "the caller was built with CAF 0.17");
}

TEST_CASE("CAF versions: cfg.add_actor_type works, or the error says what to call") {
  nodes cluster{1};
  config cfg;
  cfg.add_actor_type("plain", counter);
  caf::actor_system sys{cfg};
  const auto api = paxtor::join(sys, cluster.client_options("h"));
  REQUIRE(api);
  caf::scoped_actor self{sys};
  const auto reply =
    wait<int>(self->request(api->name("apple", "plain"), patience, inc_atom::value, 1));
#ifdef CAF_VERSION_MAJOR
  CHECK(reply.code == errc::no_host);
  check_contains(paxtor::describe(reply.error), "call paxtor::add_actor_type");
#else
  CHECK(reply.value == 1);
#endif
}

} // namespace caf_versions_test
