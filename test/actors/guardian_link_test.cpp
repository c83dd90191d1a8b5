// A voter's side of guardians' links, and who is turned away.

#include <array>
#include <cerrno>
#include <string>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include "net/guardian/voter_link.hpp"
#include "net/transport/link.hpp"
#include "test/actors/net_help.hpp"

namespace guardian_link_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

constexpr node_id me{77};
constexpr cluster_id formed{7};

session::hello_frame voter_hello() {
  auto result = hello_of("a", 1);
  result.voter = voter_id{1};
  result.cluster = formed;
  return result;
}

session::node_frame certificate(node_id from = me) {
  registry::certify_end proof;
  proof.node = node_id{5};
  proof.secret = std::string(32, 's');
  proof.detail = "killed by signal 9 (SIGKILL)";
  return {cluster_id{}, from, voter_id{}, session::certify{std::move(proof)}};
}

std::string framed(const session::frame& what) {
  return net::framed(net::mailbox::proposer, session::encode_frame(what));
}

/// A guardian's end, byte by byte.
class caller {
public:
  explicit caller(std::uint16_t port) : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in there{};
    there.sin_family = AF_INET;
    there.sin_port = htons(port);
    there.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(fd_, reinterpret_cast<sockaddr*>(&there), sizeof(there)) == 0);
    timeval patience{10, 0};
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
  }
  ~caller() { ::close(fd_); }
  caller(const caller&) = delete;
  caller& operator=(const caller&) = delete;

  void say(const std::string& bytes) {
    CHECK(::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL)
          == static_cast<ssize_t>(bytes.size()));
  }

  /// The voter's one byte; 0: it hung up.
  char greet(std::string_view preamble = net::guardian_preamble, node_id id = me) {
    say(net::words_of(preamble, id.value));
    char verdict = 0;
    return TEMP_FAILURE_RETRY(::recv(fd_, &verdict, 1, 0)) == 1 ? verdict : '\0';
  }

  /// The next frame; an empty one if the voter hung up.
  std::string hear() {
    auto to = net::mailbox::none;
    std::string frame;
    std::array<char, 4096> buffer{};
    while (reader_.next(to, frame) != net::frame_reader::outcome::frame) {
      const auto got = TEMP_FAILURE_RETRY(::recv(fd_, buffer.data(), buffer.size(), 0));
      if (got <= 0)
        return {};
      reader_.add({buffer.data(), static_cast<std::size_t>(got)});
    }
    return frame;
  }

  /// The voter hangs up without a word.
  bool cut() {
    char byte = 0;
    const auto got = TEMP_FAILURE_RETRY(::recv(fd_, &byte, 1, 0));
    return got == 0 || (got < 0 && errno == ECONNRESET);
  }

private:
  int fd_;
  net::frame_reader reader_;
};

/// Listens once its hub runs: before that a certificate has nowhere to go, and is dropped.
std::uint16_t opened(linked_node& node) {
  REQUIRE(eventually([&] { return node.peers->self().node.valid(); }));
  return node.listen();
}

caf::message verdict_for(node_id whom) {
  return net::peer_table::wrap(session::encode_frame(
    session::voter_frame{formed, voter_id{1}, whom, session::certified{node_id{5}, {}, 1, {}}}));
}

} // namespace

TEST_CASE("guardian link: its certificate goes to the proposer, and answers come back to it") {
  linked_node a{voter_hello()};
  const auto port = opened(a);
  {
    caller guardian{port};
    REQUIRE(guardian.greet() == net::welcome);
    guardian.say(framed(certificate()));
    REQUIRE(eventually([&] { return a.frames->count("frame") == 1; }));
    session::frame passed_on;
    REQUIRE(session::decode_frame(a.frames->all().front().text, passed_on)
            == session::frame_error::none);
    const auto& frame = std::get<session::node_frame>(passed_on);
    CHECK(frame.cluster == formed);
    CHECK(frame.from == me);
    CHECK_FALSE(frame.relayed_by.valid());
    CHECK(std::get<session::certify>(frame.what).proof.secret == std::string(32, 's'));
    // From this voter, and as another voter's answer that this hub passes on.
    CHECK(a.peers->to_node(me, verdict_for(me)));
    CHECK_FALSE(guardian.hear().empty());
    auto other = hello_of("b", 2);
    other.voter = voter_id{2};
    linked_node b{other, {{"a", at(port)}}};
    REQUIRE(eventually([&] { return b.linked_with(1); }));
    b.peers->note_route(me, voter_id{1});
    CHECK(b.peers->to_node(me, verdict_for(me)));
    const auto relayed = guardian.hear();
    REQUIRE_FALSE(relayed.empty());
    session::frame answer;
    REQUIRE(session::decode_frame(relayed, answer) == session::frame_error::none);
    CHECK(std::get<session::certified>(std::get<session::voter_frame>(answer).what).closed == 1);
    CHECK(status_of(a)["guardians"] == 1);
  }
  // I44
  CHECK(eventually([&] { return !a.peers->to_node(me, verdict_for(me)); }));
  CHECK(eventually([&] { return status_of(a)["guardians"] == 0; }));
  CHECK(status_of(a)["guardians_cut"] == 0);
}

TEST_CASE(
  "guardian link: of two with one id the newer one is answered, and a node is never hidden") {
  linked_node a{voter_hello()};
  const auto port = opened(a);
  caller newer{port};
  {
    caller older{port};
    REQUIRE(older.greet() == net::welcome);
    REQUIRE(eventually([&] { return status_of(a)["guardians"] == 1; }));
    REQUIRE(newer.greet() == net::welcome);
    REQUIRE(eventually([&] { return status_of(a)["guardians"] == 2; }));
  }
  REQUIRE(eventually([&] { return status_of(a)["guardians"] == 1; }));
  CHECK(a.peers->to_node(me, verdict_for(me)));
  CHECK_FALSE(newer.hear().empty());
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2); }));
  caller impostor{port};
  REQUIRE(impostor.greet(net::guardian_preamble, node_id{2}) == net::welcome);
  REQUIRE(eventually([&] { return status_of(a)["guardians"] == 2; }));
  CHECK(a.peers->to_node(node_id{2}, verdict_for(node_id{2})));
  CHECK(eventually([&] { return b.frames->count("frame") == 1; }));
}

TEST_CASE(
  "guardian link: whoever says anything but its own certificate is cut, and the node lives") {
  linked_node a{voter_hello()};
  const auto port = opened(a);
  auto reopened = certificate();
  std::get<session::certify>(reopened.what).proof.proof = registry::end_reason::store_reopened;
  auto forced = certificate();
  std::get<session::certify>(forced.what).proof.proof = registry::end_reason::forced;
  auto relayed = certificate();
  relayed.relayed_by = voter_id{2};
  auto submit = certificate();
  submit.what = session::submit{{"a command"}};
  auto renew = certificate();
  renew.what = session::renew{session_id{5}, 1, paxtor::index{5}};
  const std::string too_long{"\x01\x00\x01\x00\x03", 5};
  const std::vector<std::string> bad{
    framed(reopened),
    framed(forced),
    framed(relayed),
    framed(submit),
    framed(renew),
    framed(certificate(node_id{78})),
    framed(voter_hello()),
    framed(session::voter_frame{formed, voter_id{1}, me, session::certified{}}),
    net::framed(net::mailbox::proposer, "no frame at all"),
    net::framed(net::mailbox::proposer, ""),
    too_long,
    std::string(64, '\xff'),
  };
  for (const auto& bytes : bad) {
    caller guardian{port};
    REQUIRE(guardian.greet() == net::welcome);
    guardian.say(bytes);
    CHECK(guardian.cut());
  }
  CHECK(eventually([&] { return status_of(a)["guardians"] == 0; }));
  CHECK(status_of(a)["guardians_cut"] == bad.size());
  CHECK(a.frames->count("frame") == 0);
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  CHECK(eventually([&] { return a.linked_with(2); }));
}

TEST_CASE("a frame for a mailbox that there is not costs its connection, and no memory") {
  const auto stray = net::framed(static_cast<net::mailbox>(200), "x");
  net::frame_reader reader;
  reader.add(stray);
  auto to = net::mailbox::none;
  std::string frame;
  CHECK(reader.next(to, frame) == net::frame_reader::outcome::for_nobody);

  linked_node a{voter_hello()};
  caller stranger{opened(a)};
  REQUIRE(stranger.greet(net::node_preamble) == net::welcome);
  stranger.say(stray);
  CHECK(stranger.cut());
}

TEST_CASE("guardian link: in pieces, and one behind the other") {
  linked_node a{voter_hello()};
  caller guardian{opened(a)};
  REQUIRE(guardian.greet() == net::welcome);
  const auto bytes = framed(certificate()) + framed(certificate());
  for (const auto byte : bytes)
    guardian.say({byte});
  CHECK(eventually([&] { return a.frames->count("frame") == 2; }));
}

TEST_CASE("guardian link: a node that is no voter, or none any more, turns it away") {
  linked_node client{hello_of("c", 3)};
  caller at_client{opened(client)};
  CHECK(at_client.greet() == net::no_voter);
  CHECK(at_client.cut());
  const auto with_blank_store = [](net::hub_options& options) {
    paxos::recovered blank;
    blank.self = voter_id{1};
    options.store = {std::make_shared<const paxos::recovered>(blank), {}, {}, {}};
  };
  linked_node a{hello_of("a", 1), {}, {}, with_blank_store};
  const auto port = opened(a);
  caller guardian{port};
  REQUIRE(guardian.greet() == net::welcome);
  // The voters count on that store, so it has lost its votes.
  caf::anon_send(a.hub, net::voters_atom::value,
                 session::voters_now{slot{5}, {{{voter_id{1}, "a"}}}});
  CHECK(guardian.cut());
  caller late{port};
  CHECK(late.greet() == net::no_voter);
}

namespace {

/// A guardian's link, with a loop that runs only during `turn`.
struct own_link {
  explicit own_link(std::uint16_t port, const tls_files& tls = {})
      : link(context, {"a", {"127.0.0.1"}, port}, generator{1}) {
    context.own_id = me.value;
    if (!tls.empty()) {
      context.tls = net::certificates::open(tls, news);
      REQUIRE_MESSAGE(context.tls, news);
    }
    context.changed = [this](const auto&, const std::string& problem) { stop_with(problem); };
    context.heard = [this](const std::string&) { stop_with("a frame"); };
  }

  /// Runs until the link is up, has failed or has brought a frame. Returns what it told.
  std::string turn() {
    net::timer patience{context.loop, [this] {
                          FAIL_CHECK("nothing happens");
                          stop_with({});
                        }};
    patience.set(guardian::clock::now() + 10s);
    context.loop.run();
    return news;
  }

  void stop_with(std::string what) {
    news = std::move(what);
    context.loop.quit();
  }

  guardian::link_context context;
  guardian::voter_link link;
  std::string news;
};

} // namespace

TEST_CASE("guardian link: over TLS with a certificate of the CA, and not without") {
  authority ca;
  authority other;
  linked_node a{voter_hello(), {}, ca.files()};
  const auto port = opened(a);
  own_link good{port, ca.files()};
  CHECK(good.turn().empty());
  REQUIRE(good.link.linked());
  good.link.say(session::encode_frame(certificate()));
  CHECK(eventually([&] { return a.frames->count("frame") == 1; }));
  CHECK(a.peers->to_node(me, verdict_for(me)));
  CHECK(good.turn() == "a frame");
  own_link plain{port};
  CHECK_FALSE(plain.turn().empty());
  CHECK_FALSE(plain.link.linked());
  // TLS 1.3 tells a client only after its handshake that its certificate was refused.
  own_link foreign{port, other.files()};
  CHECK_FALSE(foreign.turn().empty());
  CHECK_FALSE(foreign.link.linked());
  CHECK(status_of(a)["guardians"] == 1);
}

TEST_CASE("guardian link: comes back after a break, and says once why it cannot") {
  std::uint16_t port = 0;
  {
    linked_node a{voter_hello()};
    port = opened(a);
    own_link first{port};
    CHECK(first.turn().empty());
    CHECK(first.link.linked());
    a.stop();
    CHECK(first.turn() == "the link was closed");
    CHECK(first.turn().find("refused") != std::string::npos);
    // The same again is no news.
    CHECK(first.turn().empty());
    CHECK_FALSE(first.link.linked());
  }
  own_link second{port};
  CHECK_FALSE(second.turn().empty());
  CHECK(second.link.refused_since());
  linked_node again{voter_hello()};
  again.listen(port);
  second.link.hurry();
  CHECK(second.turn().empty());
  CHECK(second.link.linked());
  CHECK_FALSE(second.link.refused_since());
}

} // namespace guardian_link_test
