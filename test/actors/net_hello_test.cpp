#include <string>

#include <doctest/doctest.h>

#include "libpaxtor/session/join/hellos.hpp"
#include "net/links/hello.hpp"
#include "net/transport/endpoint.hpp"

namespace net_hello_test {

using namespace paxtor;
using namespace paxtor::net;
using session::hello_verdict;

namespace {

session::hello_frame node_a() {
  session::hello_frame x;
  x.cluster_name = "shop";
  x.node = node_id{1};
  x.node_name = "a";
  x.voter = voter_id{11};
  x.endpoint = "10.0.0.1:7000";
  x.ttl_us = 3'000'000;
  x.newest_level = registry::newest_level;
  x.initial_voters = {"a", "b"};
  return x;
}

session::hello_frame node_b() {
  auto x = node_a();
  x.node = node_id{2};
  x.node_name = "b";
  x.voter = voter_id{22};
  x.endpoint = "10.0.0.2:7000";
  return x;
}

bool says(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

/// Both sides come to the same verdict.
std::string refusal(const session::hello_frame& x, const session::hello_frame& y) {
  std::string here;
  std::string there;
  CHECK(judge_hello(x, y, here) == hello_verdict::refuse);
  CHECK(judge_hello(y, x, there) == hello_verdict::refuse);
  CHECK(!there.empty());
  return here;
}

} // namespace

TEST_CASE("hello: two nodes of one cluster are linked, whatever the order of their lists") {
  auto b = node_b();
  b.initial_voters = {"b", "a"};
  std::string why;
  CHECK(judge_hello(node_a(), b, why) == hello_verdict::link);
  CHECK(judge_hello(b, node_a(), why) == hello_verdict::link);
  // A client node has no list, and knows no cluster yet.
  auto c = node_b();
  c.voter = {};
  c.initial_voters = {};
  auto formed = node_a();
  formed.cluster = cluster_id{5};
  CHECK(judge_hello(formed, c, why) == hello_verdict::link);
  CHECK(why.empty());
}

TEST_CASE("hello: a node that connects to itself is no peer") {
  std::string why;
  CHECK(judge_hello(node_a(), node_a(), why) == hello_verdict::ourselves);
}

TEST_CASE("hello: each refusal says what differs and what to do") {
  auto b = node_b();
  SUBCASE("another cluster name") {
    b.cluster_name = "bank";
    auto why = refusal(node_a(), b);
    CHECK(says(why, "'bank'"));
    CHECK(says(why, "'shop'"));
    CHECK(says(why, "10.0.0.2:7000"));
  }
  SUBCASE("two nodes of one name") {
    b.node_name = "a";
    auto why = refusal(node_a(), b);
    CHECK(says(why, "two nodes are named 'a'"));
    CHECK(says(why, "a name of its own"));
  }
  SUBCASE("another ttl") {
    b.ttl_us = 1'000'000;
    auto why = refusal(node_a(), b);
    CHECK(says(why, "1000 ms"));
    CHECK(says(why, "3000 ms"));
  }
  SUBCASE("another cluster id") {
    auto a = node_a();
    a.cluster = cluster_id{5};
    b.cluster = cluster_id{6};
    CHECK(says(refusal(a, b), "another cluster of the same name"));
  }
  SUBCASE("another list of voters") {
    b.initial_voters = {"a", "c"};
    auto why = refusal(node_a(), b);
    CHECK(says(why, "a, c"));
    CHECK(says(why, "a, b"));
    CHECK(says(why, "same list"));
  }
  SUBCASE("no name") {
    b.node_name.clear();
    std::string why;
    CHECK(judge_hello(node_a(), b, why) == hello_verdict::refuse);
  }
}

TEST_CASE("certificates: as whom one may speak") {
  const auto may = [](const std::vector<std::string>& names) {
    const auto voters = net::listed_in({"db1=db1.example.org:1"});
    return may_speak_as(net::names_that_count(names, voters), "shop", "db1");
  };
  for (const auto* one : {"paxtor://shop/db1", "paxtor://*/db1", "db1.example.org"})
    CHECK_MESSAGE(
      may({one})
        == (std::string_view{one}.starts_with("paxtor:") ? allowed::yes : allowed::as_listed),
      one);
  for (const auto* one : {"paxtor://shop/*", "paxtor://*/*"})
    CHECK_MESSAGE(may({one}) == allowed::as_client, one);
  for (const auto* one :
       {"", "paxtor://bank/db1", "paxtor://shop/db", "paxtor://shop/db1.example", "paxtor://shop/",
        "https://shop/db1", "*", "*.example.org", "db11.example.org"})
    CHECK_MESSAGE(may({one}) == allowed::no, one);
  CHECK(may({}) == allowed::no);
  CHECK(may({"other", "paxtor://shop/*", "db1.example.org"}) == allowed::as_listed);
  CHECK(may({"paxtor://bank/db1", "db1.example.org"}) == allowed::no);
  CHECK(may({"paxtor://bank/db1", "paxtor://shop/*", "db1.example.org"}) == allowed::as_listed);
}

TEST_CASE("certificates: only a voter's DNS name counts, and no foreign URI") {
  const auto voters = [] {
    return net::listed_in({"db1=db1.example.org:1", "db2.example.org=h:2"});
  };
  for (const auto* name : {"db1.example.org", "db2.example.org", "paxtor://shop/*",
                           "paxtor://shop/web", "paxtor-reader://shop/watcher"})
    CHECK_MESSAGE(net::may_join({"printer.example.org", name}, "shop", voters), name);
  for (const std::string name : {"printer", "any", "db.example.org", "db2", "db1",
                                 "spiffe://company/printer", "paxtor-operator://bank/alice"}) {
    CHECK_MESSAGE(!net::may_join({name}, "shop", voters), name);
    CHECK_MESSAGE(
      may_speak_as(net::names_that_count({name}, voters()), "shop", name) == allowed::no, name);
  }
}

TEST_CASE("certificates: a DNS name stands for a voter only at its listed host") {
  const auto counts = [](const std::string& voter, const std::vector<std::string>& names) {
    const auto voters = net::listed_in({voter});
    const auto counted = net::names_that_count(names, voters);
    return may_speak_as(counted, "shop", voters.front().name) == allowed::as_listed;
  };
  CHECK(counts("a=a.example.com:1", {"A.EXAMPLE.COM"}));
  CHECK(counts("A=A.Example.com.:1", {"a.example.com"}));
  CHECK(counts("a=a:1", {"a"}));
  CHECK(counts("a=db.example.com:1", {"a.example.com", "db.example.com"}));
  CHECK(counts("a=10.0.0.1:1", {"a.example.com", "IP:10.0.0.1"}));
  CHECK(counts("a=[FD00:0:0::1]:1", {"a.example.com", "IP:fd00::1"}));
  CHECK(counts("a.example.com=10.0.0.1:1", {"A.example.com"}));
  CHECK_FALSE(counts("a=a.example.com:1", {"a.printers.example.com", "a", "*.example.com"}));
  CHECK_FALSE(counts("a=a:1", {"a.printers.example.com"}));
  CHECK_FALSE(counts("a=10.0.0.1:1", {"a.example.com", "a", "10.0.0.1", "ip:10.0.0.1"}));
  CHECK_FALSE(counts("a=10.0.0.1:1", {"a.example.com", "IP:10.0.0.10"}));
  CHECK_FALSE(counts("a.example=h:1", {"a.example.com"}));
  CHECK_FALSE(counts("a=", {"a.example.com"}));
  // Voters may share a machine.
  CHECK_FALSE(counts("b=localhost:2", {"a.example.com", "localhost"}));
  const auto counted = net::names_that_count({"a.eu.com"}, net::listed_in({"a.eu.com=h:1"}));
  CHECK(may_speak_as(counted, "shop", "a") == allowed::no);
  CHECK(certified_name(counted, "shop", "x") == "x@a.eu.com");
}

TEST_CASE("certificates: a voter's address may come from its cluster") {
  paxos::configuration now;
  now.members = net::listed_in({"d=d.example.com:1"});
  const auto voters = net::listed_or_current(net::listed_in({"a=a.example.com:1"}), now);
  CHECK(net::names_that_count({"a.example.com", "d.example.com"}, voters).size() == 2);
  CHECK(net::could_be_voter({"E.example.com"}, "shop", "e"));
  CHECK_FALSE(net::could_be_voter({"f.example.com"}, "shop", "e"));
  CHECK_FALSE(net::could_be_voter({"e.example.com", "paxtor://bank/e"}, "shop", "e"));
}

TEST_CASE("certificates: a node's certificate allows commands, but a host's makes no voter") {
  for (const auto* name : {"paxtor://shop/db1", "paxtor://*/db1", "db1"}) {
    CHECK(certified_name({"spiffe://bank/db2", name}, "shop", "lock-1") == "lock-1@db1");
    CHECK(may_speak_as({name}, "shop", "lock-1@db1") == allowed::as_client);
    CHECK(may_speak_as({name}, "shop", "lock-1@db2") == allowed::no);
  }
  CHECK(certified_name({"paxtor://bank/db2", "paxtor://shop/db1"}, "shop", "x") == "x@db1");
  CHECK(certified_name({"paxtor://shop/db1", "paxtor://shop/*"}, "shop", "lock-1") == "lock-1");
  CHECK(may_speak_as({"paxtor-client://shop/web", "paxtor://shop/*", "db1"}, "shop", "db1")
        == allowed::as_client);
}

TEST_CASE("certificates: an operator belongs to one cluster") {
  CHECK(operator_in({"paxtor://shop/*", "paxtor-operator://shop/alice"}, "shop") == "alice");
  CHECK(operator_in({"paxtor-operator://*/alice"}, "shop") == "alice");
  for (const auto* name : {"paxtor-operator://bank/alice", "paxtor-operator://shop2/alice",
                           "paxtor-operator://shop/eu/alice", "paxtor-operator://shop/",
                           "paxtor://shop/alice", "paxtor-client://shop/alice"})
    CHECK_MESSAGE(operator_in({name}, "shop").empty(), name);
}

TEST_CASE("certificates: a cluster's name is encoded if it cannot be the host of a URI") {
  const std::pair<std::string, std::string> forms[] = {
    {"shop-1.eu", "paxtor://shop-1.eu/a"}, {"shop/eu", "paxtor://shop/eu/a"},
    {"eu west", "paxtor:eu%20west/a"},     {"eu%20west", "paxtor:eu%2520west/a"},
    {"a:b/c", "paxtor:a%3Ab%2Fc/a"},       {"z\xc3\xbcrich", "paxtor:z%C3%BCrich/a"},
    {"shop.", "paxtor:shop./a"},           {"/shop", "paxtor:%2Fshop/a"}};
  for (const auto& [cluster, uri] : forms) {
    CHECK(certificate_uri(node_scheme, cluster, "a") == uri);
    for (const auto& other : forms)
      CHECK((may_speak_as({uri}, other.first, "a") == allowed::yes) == (other.first == cluster));
    // As Paxtor 0.2.0 has issued it.
    CHECK(may_speak_as({"paxtor://" + cluster + "/a"}, cluster, "a") == allowed::yes);
    CHECK(certified_name({uri}, cluster, "lock-1") == "lock-1@a");
    CHECK(operator_in({certificate_uri(operator_scheme, cluster, "al")}, cluster) == "al");
    CHECK(may_speak_as({certificate_uri(client_scheme, cluster, "x"), "a"}, cluster, "a")
          == allowed::no);
  }
}

TEST_CASE("certificates: voters whose revocation lists differ are named") {
  auto a = node_a();
  auto b = node_b();
  session::hello_frame client;
  a.revoked_count = b.revoked_count = 2;
  a.revoked_digest = client.revoked_digest = 7;
  // Voter b tells no digest.
  CHECK(revocations_mismatch(client, {&a, &b}).empty());
  b.revoked_digest = 8;
  CHECK(says(revocations_mismatch(client, {&a, &b}), ": 2 on a; 2 on b)"));
  CHECK(says(revocations_mismatch(a, {&b, &client}), ": 2 on a; 2 on b)"));
  b.revoked_digest = 7;
  CHECK(revocations_mismatch(client, {&a, &b}).empty());
  client.revoked_count = 3;
  CHECK(says(revocations_mismatch(client, {&b, &a}), ": 2 on a, b; 3 on this process)"));
}

TEST_CASE("endpoint: what people write") {
  auto plain = parse_endpoint("host.example:7000");
  REQUIRE(plain);
  CHECK(plain->host == "host.example");
  CHECK(plain->port == 7000);
  auto v6 = parse_endpoint("[::1]:80");
  REQUIRE(v6);
  CHECK(v6->host == "::1");
  CHECK(to_string(*v6) == "[::1]:80");
  const auto on_link = parse_endpoint("[fe80::1%eth0]:4801");
  REQUIRE(on_link);
  CHECK(to_string(*on_link) == "[fe80::1%eth0]:4801");
  CHECK(to_string(*parse_endpoint("LocalHost.:1")) == "localhost:1");
  CHECK(parse_endpoint("0.0.0.0:0"));
  for (auto bad : {"", "host", "host:", ":7000", "host:70000", "host:7x", "::1:80", "[::1]",
                   "[x]:1", "a b:1", "http://host:80", "host:-1"}) {
    CAPTURE(bad);
    CHECK_FALSE(parse_endpoint(bad));
  }
}

TEST_CASE("endpoint: only an IPv6 address gets advice on IPv6") {
  for (const auto* text : {"::1:80", "::1", "2001:db8::1:4800", "fe80::1"})
    CHECK_MESSAGE(says(parse_endpoint(text).why(), "IPv6"), text);
  for (const auto* text : {"h:1 b=h:2", "h:1\nh:2", "h:1;h:2", "h:1,h:2", "http://h:1", "h:1:2"}) {
    CHECK_FALSE(parse_endpoint(text));
    CHECK_MESSAGE(!says(parse_endpoint(text).why(), "IPv6"), text);
  }
}

TEST_CASE("endpoint: a final dot matters only to the resolver") {
  const auto dotted = *parse_endpoint("host.example.:1");
  CHECK(dotted.absolute);
  CHECK(dotted == *parse_endpoint("host.example:1"));
  for (const auto* text : {"localhost.:1", "127.0.0.1.:1"})
    CHECK_MESSAGE(!look_up(*parse_endpoint(text)).all.empty(), text);
}

TEST_CASE("endpoint: loopback") {
  CHECK(is_loopback("127.0.0.1"));
  CHECK(is_loopback("127.9.9.9"));
  CHECK(is_loopback("::1"));
  CHECK(is_loopback("localhost"));
  CHECK_FALSE(is_loopback("10.0.0.1"));
  CHECK_FALSE(is_loopback("0.0.0.0"));
  CHECK_FALSE(is_loopback("127.example"));
  // As the system reads them, not as they look.
  for (const auto* one :
       {"127.1", "2130706433", "0x7f.0.0.1", "::ffff:127.0.0.1", "0:0::1", "a.localhost"})
    CHECK_MESSAGE(is_loopback(one), one);
  for (const auto* one : {"::ffff:10.0.0.1", "::2", "localhost.example", "128.0.0.1"})
    CHECK_MESSAGE(!is_loopback(one), one);
}

TEST_CASE("endpoint: addresses that nobody can connect to") {
  for (const auto* one : {"0.0.0.0", "0", "::", "0::0", "::ffff:0.0.0.0"})
    CHECK_MESSAGE(is_unspecified(one), one);
  for (const auto* one : {"127.0.0.1", "::1", "localhost", "10.0.0.0", "zero"})
    CHECK_MESSAGE(!is_unspecified(one), one);
}

TEST_CASE("hello: L5: a store that lacks an opening which the other remembers was restored") {
  auto a = node_a();
  auto b = node_b();
  a.openings = {true, {2, {100, 101}}, {}};
  b.openings = {true, {1, {200}}, {{a.voter, {2, 101}}}};
  std::string why;
  CHECK(judge_hello(a, b, why) == hello_verdict::link);
  CHECK(judge_hello(b, a, why) == hello_verdict::link);
  // Put back after the first opening, and opened again.
  a.openings.own = {2, {100, 777}};
  why = refusal(a, b);
  CHECK(says(why, "voter 'a' (this node) was restored or rolled back"));
  CHECK(says(why, "node 'b' at 10.0.0.2:7000 remembers"));
  CHECK(says(why, "new voter"));
  why = refusal(b, a);
  CHECK(says(why, "voter 'a' at 10.0.0.1:7000 was restored or rolled back"));
  // A build that says nothing of openings is linked as before.
  a.openings = {};
  CHECK(judge_hello(a, b, why) == hello_verdict::link);
  CHECK(judge_hello(b, a, why) == hello_verdict::link);
}

TEST_CASE("hello: builds that have no version of the wire in common say which is to be upgraded") {
  auto x = node_a();
  auto y = node_b();
  x.versions = {1, 2};
  y.versions = {2, 3};
  std::string why;
  CHECK(judge_hello(x, y, why) == hello_verdict::link);
  y.versions = {3, 4};
  why = refusal(x, y);
  CHECK(says(why, "'b' at 10.0.0.2:7000 speaks versions 3 to 4"));
  CHECK(says(why, "one version at a time"));
  CHECK(says(why, "first run 'a'"));
  CHECK(says(refusal(y, x), "first run 'a'"));
  x.versions = {1, 1};
  CHECK(says(refusal(x, y), "version 1:"));
}

} // namespace net_hello_test
