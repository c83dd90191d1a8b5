// Links over TLS, and strangers at the port.

#include <filesystem>
#include <fstream>
#include <string>
#include <variant>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "libpaxtor/base/random.hpp"
#include "test/actors/authority.hpp"
#include "test/actors/net_help.hpp"

namespace net_tls_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

/// With an id that shows the name: certificates are asked for both.
session::hello_frame hello_of(const std::string& name, std::uint64_t number) {
  auto result = paxtor::test::hello_of(name, number);
  result.node = net::make_node_id(name, number);
  return result;
}

/// Connects, says `bytes`, and waits for the other side to hang up. False: it did not.
bool stranger_is_turned_away(std::uint16_t port, const std::string& bytes) {
  auto fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in there{};
  there.sin_family = AF_INET;
  there.sin_port = htons(port);
  there.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  REQUIRE(::connect(fd, reinterpret_cast<sockaddr*>(&there), sizeof(there)) == 0);
  timeval patience{10, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
  if (!bytes.empty())
    (void)::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  char buffer[4096];
  ssize_t got = 0;
  while ((got = TEMP_FAILURE_RETRY(::recv(fd, buffer, sizeof(buffer), 0))) > 0)
    ;
  auto gone = got == 0 || errno == ECONNRESET;
  ::close(fd);
  return gone;
}

std::vector<std::string> garbage() {
  generator random{42};
  std::vector<std::string> result{"GET / HTTP/1.1\r\n\r\n", std::string(200, '\0'),
                                  std::string("\x16\x03\x01\xff\xff", 5) + std::string(300, 'x'),
                                  "PAXTOR\x01\nthen nonsense that CAF must not choke on"};
  for (int i = 0; i < 10; ++i) {
    std::string bytes;
    for (std::uint64_t n = random.between(20, 3000); n > 0; --n)
      bytes += static_cast<char>(random.next());
    result.push_back(std::move(bytes));
  }
  return result;
}

} // namespace

TEST_CASE("tls: nodes with certificates of one CA link and exchange frames") {
  authority ca;
  // What is in flight is lost when a link is cut: nobody is to be found silent here, however busy
  // the machine.
  linked_node a{hello_of("a", 1), {}, ca.files()};
  auto port = a.listen();
  auto sender = hello_of("b", 2);
  sender.voter = voter_id{1};
  linked_node b{sender, {{"a", at(port)}}, ca.files()};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  // Large ones too: more than one TLS record.
  const auto to = net::make_node_id("a", 1);
  session::voter_frame frame{cluster_id{7}, voter_id{1}, to,
                             session::read_answer{1, std::string(300'000, 'x')}};
  auto wrapped = net::peer_table::wrap(session::encode_frame(frame));
  for (int i = 0; i < 50; ++i)
    REQUIRE(b.peers->to_node(to, wrapped));
  REQUIRE(eventually([&] { return a.frames->count("frame") == 50; }, 30s));
  CHECK(a.frames->all().back().text.size() > 300'000);
}

TEST_CASE("tls: garbage, strangers and foreign certificates do not harm a node") {
  authority ca;
  authority other;
  linked_node a{hello_of("a", 1), {}, ca.files()};
  auto port = a.listen();
  for (const auto& bytes : garbage())
    CHECK(stranger_is_turned_away(port, bytes));
  // One who says nothing is turned away in time.
  CHECK(stranger_is_turned_away(port, ""));
  linked_node foreign{hello_of("f", 3), {{"a", at(port)}}, other.files()};
  linked_node plain{hello_of("p", 4), {{"a", at(port)}}};
  linked_node b{hello_of("b", 2), {{"a", at(port)}}, ca.files()};
  REQUIRE(eventually([&] { return a.linked_with(2); }));
  CHECK(foreign.peers->all().empty());
  CHECK(plain.peers->all().empty());
  CHECK_FALSE(a.linked_with(3));
  CHECK_FALSE(a.linked_with(4));
}

TEST_CASE("tls: why a link fails is known on the side that asked for it") {
  const authority ca;
  const authority other;
  const authority expired{-1};
  // With a certificate of the one, and trust in the other.
  const auto mixed = [](tls_files shown, const tls_files& trusted) {
    shown.ca = trusted.ca;
    return shown;
  };
  linked_node a{hello_of("a", 1), {}, ca.files()};
  linked_node old{hello_of("old", 2), {}, expired.files()};
  linked_node plain{hello_of("plain", 3)};
  const std::vector<net::hub_options::target> all{
    {"a", at(a.listen())}, {"old", at(old.listen())}, {"plain", at(plain.listen())}};
  const auto told = [](const linked_node& by, const std::string& what) {
    const auto found = eventually([&] { return by.notes->has("no link", what); }, 30s);
    for (const auto& one : by.notes->all())
      if (!found)
        MESSAGE(one.what << " " << one.text);
    return found;
  };
  {
    linked_node x{hello_of("x", 11), all, mixed(other.files(), ca.files())};
    CHECK(told(x, "a: no link with 127.0.0.1:"));
    CHECK(told(x, "it refuses this node's certificate"));
    CHECK(told(x, "old: no TLS with 127.0.0.1:"));
    CHECK(told(x, "its certificate is not signed by this node's CA"));
    CHECK(told(x, "does it run without TLS?"));
  }
  {
    linked_node y{hello_of("y", 12), {all[1]}, mixed(ca.files(), expired.files())};
    CHECK(told(y, "old: no TLS with 127.0.0.1:"));
    CHECK(told(y, "its certificate has expired"));
  }
  linked_node z{hello_of("z", 13), {all[0]}};
  CHECK(told(z, "does it require TLS certificates"));
  const authority early;
  early.renew_for_tomorrow();
  linked_node next{hello_of("next", 4), {}, early.files()};
  linked_node w{hello_of("w", 14), {{"next", at(next.listen())}}, mixed(ca.files(), early.files())};
  CHECK(told(w, "its certificate is not valid yet"));
}

TEST_CASE("tls: certificates that are renewed are read anew") {
  const authority ca{-1};
  linked_node a{hello_of("a", 1), {}, ca.files()};
  linked_node b{hello_of("b", 2), {{"a", at(a.listen())}}, ca.files()};
  REQUIRE(eventually([&] { return b.notes->has("no link", "its certificate has expired"); }, 30s));
  ca.renew(2);
  CHECK(eventually([&] { return a.linked_with(2) && b.linked_with(1); }, 30s));
}

TEST_CASE("tls: a change of any one file is noticed") {
  for (const auto file : {&tls_files::certificate, &tls_files::key, &tls_files::ca}) {
    const authority ca{60};
    const auto path = ca.files().*file;
    CAPTURE(path);
    std::string news;
    const auto shown = net::certificates::open(ca.files(), news);
    REQUIRE_MESSAGE(shown, news);
    std::ofstream{path, std::ios::app} << '\n';
    CHECK(shown->context(news) != nullptr);
    CHECK_MESSAGE(news.find("was reloaded") != std::string::npos, news);
  }
}

TEST_CASE("tls: a CA that is added to the CA file is trusted without a restart") {
  const authority old_ca;
  const authority new_ca;
  const auto trust = [](const authority& node, const authority& other) {
    std::ofstream{node.files().ca, std::ios::app} << std::ifstream{other.files().ca}.rdbuf();
  };
  trust(new_ca, old_ca);
  linked_node a{hello_of("a", 1), {}, old_ca.files()};
  linked_node b{hello_of("b", 2), {{"a", at(a.listen())}}, new_ca.files()};
  REQUIRE(eventually([&] { return b.notes->has("no link", "refuses this node's cert"); }, 30s));
  trust(old_ca, new_ca);
  CHECK(eventually([&] { return a.linked_with(2) && b.linked_with(1); }, 30s));
}

TEST_CASE("tls: a certificate that ends soon is warned of, once") {
  const auto news_of = [](int days) {
    const authority ca{days};
    const auto files = ca.files();
    std::string news;
    const auto shown = net::certificates::open(files, news);
    REQUIRE_MESSAGE(shown, news);
    CHECK(shown->context(news) != nullptr);
    std::string again;
    CHECK(shown->context(again) != nullptr);
    CHECK(again.empty());
    return news;
  };
  const auto soon = news_of(5);
  CHECK_MESSAGE(soon.find(" expires in ") != std::string::npos, soon);
  CHECK(news_of(60).empty());
}

TEST_CASE("tls: a node knows how long its certificate lasts") {
  const authority ca{5};
  const linked_node a{hello_of("a", 1), {}, ca.files()};
  const auto& numbers = a.peers->numbers();
  REQUIRE(eventually([&] { return numbers.certificate_left().has_value(); }));
  CHECK(std::chrono::round<std::chrono::hours>(*numbers.certificate_left()).count() == 5 * 24);
  CHECK_FALSE(linked_node{hello_of("b", 2)}.peers->numbers().certificate_left());
}

TEST_CASE("tls: a node speaks only under the names of its certificate") {
  const authority ca;
  linked_node a{hello_of("a", 1), {}, ca.files()};
  const auto port = a.listen();
  // Any name is good for a node that does not vote.
  linked_node client{hello_of("client", 2), {{"a", at(port)}}, ca.files()};
  REQUIRE(eventually([&] { return a.linked_with(2); }));
  auto hello = hello_of("voter", 3);
  hello.voter = voter_id{33};
  linked_node voter{hello, {{"a", at(port)}}, ca.files()};
  // Both sides judge.
  for (const auto* one : {&a, &voter})
    CHECK(eventually([&] {
      return one->notes->has("refused", "certificate of voter 'voter' does not have that");
    }));
  CHECK_FALSE(a.linked_with(3));
  // A voter's name is for voters, and an id for who has its name.
  linked_node keeper{hello_of("k", 5), {{"voter", at(port)}}, ca.files()};
  linked_node named{hello_of("voter", 8), {{"k", at(keeper.listen())}}, ca.files()};
  CHECK(
    eventually([&] { return keeper.notes->has("refused", "certificate of voter 'voter' does"); }));
  auto thief = hello_of("thief", 6);
  thief.node = net::make_node_id("client", 7);
  linked_node stolen{thief, {{"a", at(port)}}, ca.files()};
  CHECK(eventually([&] { return stolen.notes->has("no link", "closed the connection"); }));
  CHECK_FALSE(a.linked_with(7));
  linked_node trusting{hello_of("t", 4), {}, ca.files(), [](auto& o) { o.check_names = false; }};
  linked_node again{hello, {{"t", at(trusting.listen())}}, ca.files()};
  CHECK(eventually([&] { return trusting.linked_with(3); }));
}

TEST_CASE("tls: a host's DNS name makes a voter only of a node in the voters' list") {
  const authority ca;
  auto hello = hello_of("www", 3);
  hello.voter = voter_id{33};
  linked_node a{hello_of("a", 1), {}, ca.files()};
  linked_node www{hello, {{"a", at(a.listen())}}, ca.files()};
  CHECK(eventually([&] { return a.notes->has("refused", "URI:paxtor://"); }));
  CHECK_FALSE(a.linked_with(3));
  linked_node b{hello_of("b", 2), {{"www", at(www.listen())}}, ca.files()};
  CHECK(eventually([&] { return b.linked_with(3); }));
}

TEST_CASE("tls: a voter's name with another host makes no voter") {
  const authority ca;
  auto hello = hello_of("www", 3);
  hello.voter = voter_id{33};
  linked_node www{hello, {}, ca.files()};
  const linked_node a{hello_of("a", 1), {{"www", {"localhost", www.listen()}}}, ca.files()};
  CHECK(eventually([&] { return a.notes->has("refused", "the host of that voter's address"); }));
  CHECK_FALSE(a.linked_with(3));
}

TEST_CASE("tls: a DNS name makes a client only on the machine of a listed voter") {
  const authority ca;
  linked_node a{hello_of("a", 1), {}, ca.files()};
  linked_node b{hello_of("b", 2), {{"www", at(tools::free_ports(1).front())}}, ca.files()};
  // The authority's next certificate has these names.
  std::ofstream{std::filesystem::path{ca.files().ca}.replace_filename("names")}
    << "subjectAltName=DNS:WWW.paxtor.example,IP:127.0.0.1";
  const linked_node client{
    hello_of("job@www", 3), {{"a", at(a.listen())}, {"b", at(b.listen())}}, ca.client_files()};
  CHECK(eventually([&] { return b.linked_with(3); }));
  CHECK(eventually([&] { return client.notes->has("no link", "only for a listed voter"); }));
  CHECK_FALSE(a.linked_with(3));
}

TEST_CASE("S9: a reader's frames reach only the proposer, and only those that are allowed") {
  using net::mailbox;
  const authority ca;
  auto hello = hello_of("a", 1);
  hello.voter = voter_id{1};
  linked_node a{hello, {}, ca.files(), [](net::hub_options& options) {
                  for (const auto role : {mailbox::acceptor, mailbox::learner})
                    options.boxes[role] = options.boxes[mailbox::proposer];
                  options.member_secret = "for members";
                }};
  // The authority's next certificate has these names.
  std::ofstream{std::filesystem::path{ca.files().ca}.replace_filename("names")}
    << "subjectAltName=URI:paxtor-reader://test/watcher";
  const auto own = hello_of("r@watcher", 2);
  linked_node reader{own, {{"a", at(a.listen())}}, ca.operator_files()};
  REQUIRE(eventually([&] { return a.linked_with(2) && reader.linked_with(1); }));
  CHECK(a.peers->member_secrets().size() == 1);
  CHECK(reader.peers->member_secrets().empty());
  const auto link = reader.peers->all().at(0).link;
  const auto question = [&](std::uint64_t id, const registry::query& what) {
    return session::encode_frame(
      session::node_frame{cluster_id{7}, own.node, voter_id{}, session::read{id, what}});
  };
  for (const auto to : {mailbox::acceptor, mailbox::learner, mailbox::agent, mailbox::users})
    REQUIRE(link->send(to, question(1, registry::query_members{})));
  REQUIRE(link->send(mailbox::proposer, question(2, registry::query_get{})));
  REQUIRE(eventually([&] { return reader.frames->has("frame", "a reader's certificate"); }));
  // The node has judged all earlier frames, so one that has passed would come before this one.
  const auto allowed = question(3, registry::query_members{});
  REQUIRE(link->send(mailbox::proposer, allowed));
  REQUIRE(eventually([&] { return a.frames->has("frame", allowed); }));
  CHECK(a.frames->count("frame") == 1);
}

TEST_CASE("plain: who does not speak our protocol never reaches CAF") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  for (const auto& bytes : garbage())
    // With our first words a stranger gets as far as CAF; without TLS that much trust is the price.
    if (bytes.rfind("PAXTOR", 0) != 0)
      CHECK(stranger_is_turned_away(port, bytes));
  CHECK(stranger_is_turned_away(port, ""));
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  CHECK(eventually([&] { return a.linked_with(2); }));
}

TEST_CASE("tls: files that cannot be used are an error that names them") {
  authority ca;
  authority other;
  auto text = [](const tls_files& files) {
    auto err = net::check_tls(files);
    return err ? paxtor::describe(err) : std::string{};
  };
  CHECK(text(ca.files()).empty());
  CHECK(text({}).empty());
  auto missing = ca.files();
  missing.certificate += ".gone";
  CHECK(text(missing).find("node.pem.gone") != std::string::npos);
  auto no_key = ca.files();
  no_key.key.clear();
  CHECK(text(no_key).find("all three") != std::string::npos);
  auto mixed = ca.files();
  mixed.key = other.files().key;
  CHECK(text(mixed).find("node.key") != std::string::npos);
}

} // namespace net_tls_test
