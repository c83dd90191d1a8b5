// Calls and idempotency keys across a deploy. n1 runs the old release of a wallet, and n2 the new.

#include <atomic>
#include <cstdint>
#include <string>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "net/caf/durable/content_hash.hpp"
#include "test/actors/http/web.hpp"

namespace wallet_before {
struct top_up {
  int cents = 0;
};
struct tip {
  int cents = 0;
};
} // namespace wallet_before
PAXTOR_MESSAGE(wallet_before::top_up, cents)
PAXTOR_MESSAGE(wallet_before::tip, cents)

namespace wallet_after {
struct top_up {
  int cents = 0;
  std::string note{};
};
struct tip {
  int cents = 0;
};
} // namespace wallet_after
PAXTOR_MESSAGE(wallet_after::top_up, cents, note)
PAXTOR_MESSAGE(wallet_after::tip, cents)

namespace call_deploy_test {

using namespace test;
using paxtor::json_call;
using paxtor::once;

namespace {

std::atomic<int> wallets_started = 0;

template <class TopUp, class Tip>
caf::behavior wallet(paxtor::durable<int>* self) {
  ++wallets_started;
  return {
    [self](const TopUp& paid) { return self->edit() += paid.cents; },
    [self](const Tip& paid) -> caf::result<int> {
      if (paid.cents < 0)
        return paxtor::make_app_error("negative_tip", "give more: at least 0");
      return self->edit() += paid.cents;
    },
    [self](inc_atom, int cents) { return self->edit() += cents; },
    [self](where_atom) { return self->state(); },
    [](const once& key, where_atom, int length) {
      return key.key + std::string(static_cast<std::size_t>(length), '.');
    },
  };
}

template <class TopUp, class Tip>
void add_wallet(caf::actor_system_config& config, const std::string& release) {
  paxtor::testing::use_release(config, release);
  paxtor::add_actor_type(config, "counter", counter);
  paxtor::add_durable_type(config, "wallet", wallet<TopUp, Tip>,
                           {.calls = {{"top-up", json_call<int(TopUp)>},
                                      {"tip", json_call<int(Tip)>},
                                      {"get", json_call<int(where_atom)>},
                                      {"key", json_call<std::string(once, where_atom, int)>}},
                            .transactional = true,
                            .ignore_unknown_fields = true,
                            .call_key_prefix = release == "wallet_after" ? "wallet" : ""});
}

void configure_wallets(caf::actor_system_config& config, paxtor::node_options& options) {
  if (options.name == "n1") {
    add_wallet<wallet_before::top_up, wallet_before::tip>(config, "wallet_before");
  } else if (options.name == "n2") {
    add_wallet<wallet_after::top_up, wallet_after::tip>(config, "wallet_after");
  } else {
    options.http = "127.0.0.1:0";
    options.http_calls = true;
  }
}

/// Only the old release runs, until `deploy`.
struct wallets {
  wallets() { after.stop(); }

  void deploy() {
    after.restart();
    before.stop();
  }
  [[nodiscard]] answer post(const std::string& path, const std::string& body,
                            const std::string& key) const {
    return send_raw(port, post_bytes("wallet/" + path, body,
                                     "Connection: close\r\nIdempotency-Key: " + key + "\r\n"));
  }
  /// -1: it is refused as `invalid`.
  [[nodiscard]] static int ask(paxtor::testing::test_node& node, const auto&... message) {
    const auto reply = node.request<int>(node.cluster().name("wallet:ann", "wallet"), message...);
    REQUIRE((reply || paxtor::code_of(reply.error()) == paxtor::errc::invalid));
    return reply ? *reply : -1;
  }

  paxtor::testing::test_cluster cluster{{.configure = configure_wallets}};
  paxtor::testing::test_node& before = cluster.node("n1");
  paxtor::testing::test_node& after = cluster.node("n2");
  std::uint16_t port = http_port(cluster.node("v1").cluster());
};

} // namespace

TEST_CASE_FIXTURE(wallets, "call deploy: another release tells a repeat from a different call") {
  CHECK(post("wallet:ann/top-up", R"({"cents": 5})", R"("k")").json()["reply"] == 5);
  deploy();
  CHECK(post("wallet:ann/top-up", R"({"cents": 700})", "k").status == 409);
  CHECK(post("wallet:ann/tip", R"({"cents": 5})", "k").status == 409);
  for (const auto* key : {"k", R"("k")"})
    CHECK(post("wallet:ann/top-up", R"({ "cents":5.0 })", key).json()["reply"] == 5);
  CHECK(post("wallet:ann/top-up", R"({"cents": 1})", R"("")").status == 400);
  CHECK(post("wallet:ann/key", "0", R"("plain")").json()["reply"] == R"("plain")");
  CHECK(post("wallet:ann/get", "", "read").json()["reply"] == 5);
}

TEST_CASE_FIXTURE(wallets, "call deploy: it does so for a message whose types are unchanged") {
  CHECK(ask(before, once{"number"}, inc_atom::value, 5) == 5);
  CHECK(ask(before, once{"same"}, wallet_before::tip{5}) == 10);
  CHECK(ask(before, once{"grown"}, wallet_before::top_up{5}) == 15);
  deploy();
  CHECK(ask(after, once{"number"}, inc_atom::value, 700) == -1);
  CHECK(ask(after, once{"number"}, inc_atom::value, 5) == 5);
  CHECK(ask(after, once{"same"}, wallet_after::tip{700}) == -1);
  CHECK(ask(after, once{"same"}, wallet_after::tip{5}) == 10);
  // The old host may have dropped the note of the first.
  CHECK(ask(after, once{"grown"}, wallet_after::top_up{5, "gift"}) == 15);
  CHECK(ask(after, where_atom::value) == 15);
}

TEST_CASE_FIXTURE(wallets, "call deploy: a repeat whose reply was not kept is done") {
  CHECK(post("wallet:ann/key", "17000", "k").status == 200);
  const auto repeat = post("wallet:ann/key", "17000", "k");
  CHECK(repeat.status == 410);
  CHECK(repeat.json()["outcome"] == "done");
  CHECK(repeat.json()["code"].is_null());
}

TEST_CASE_FIXTURE(wallets, "call deploy: an old host can serve a newer client") {
  const auto* body = R"({"cents": 5, "note": "gift"})";
  CHECK(post("wallet:ann/top-up", body, "k").json()["reply"] == 5);
  CHECK(post("wallet:ann/get", R"({"currency": "EUR"})", "read").json()["reply"] == 5);
  CHECK(post("wallet:ann/get", "1", "number").status == 400);
  CHECK(post("wallet:ann/top-up", R"({"cents": 0.5, "note": ""})", "half").status == 400);
  deploy();
  CHECK(post("wallet:ann/top-up", body, "k").json()["reply"] == 5);
}

TEST_CASE_FIXTURE(wallets, "call deploy: a handler's own code reaches clients and programs") {
  const auto expected = nlohmann::json::parse(R"({"outcome": "done", "status": 422,
    "code": "negative_tip", "error": "negative_tip: give more: at least 0"})");
  CHECK(post("wallet:ann/tip", R"({"cents": -1})", "k").json() == expected);
  after.restart();
  const auto reply =
    after.request<int>(after.cluster().name("wallet:ann", "wallet"), wallet_after::tip{-1});
  REQUIRE_FALSE(reply);
  CHECK(paxtor::app_code_of(reply.error()) == "negative_tip");
  CHECK(paxtor::code_of(reply.error()) == paxtor::errc::none);
  before.stop();
  CHECK(post("wallet:ann/tip", R"({"cents": -1})", "k").json() == expected);
}

TEST_CASE_FIXTURE(wallets, "call deploy: a call takes no key that lacks its type's prefix") {
  CHECK(post("parcel:1/top-up", R"({"cents": 5})", "k").status == 200);
  deploy();
  const auto is_refused = [this](const std::string& key) {
    const auto got = post(key + "/top-up", R"({"cents": 5})", "next");
    return got.status == 404 && got.json()["code"] == "type_mismatch"
           && got.json()["outcome"] == "not_done"
           && got.body.find("begins with") != std::string::npos;
  };
  // The node still has the old release's list, so the host refuses this one, and frees its key.
  CHECK(is_refused("parcel:2"));
  const auto other_type = after.cluster().name("parcel:2", "counter");
  CHECK(eventually([&] { return after.request<int>(other_type, inc_atom::value, 1) == 1; }));
  wallets_started = 0;
  for (const auto* key : {"parcel:1", "parcel:3", "7", "wall", "%5B7,%22wallet%22%5D"})
    CHECK(is_refused(key));
  CHECK(wallets_started == 0);
  for (const auto* key : {"wallet:ann", "%5B%22wallet%22,7%5D"})
    CHECK(post(std::string{key} + "/top-up", R"({"cents": 5})", "k").status == 200);
  CHECK(after.request<int>(after.cluster().name("parcel:1", "wallet"), where_atom::value) == 5);
  CHECK(get(port, "/api/v1/members").body.find("paxtor.keys") == std::string::npos);
}

TEST_CASE("call deploy: a node does not join with a prefix that is too long") {
  const auto configure = [](caf::actor_system_config& config, paxtor::node_options&) {
    paxtor::add_durable_type(config, "wallet", wallet<wallet_after::top_up, wallet_after::tip>,
                             {.call_key_prefix = std::string(65, 'w')});
  };
  const paxtor::testing::cluster_options options{.nodes = 0, .configure = configure};
  CHECK_THROWS_WITH(paxtor::testing::test_cluster{options}, doctest::Contains("call_key_prefix"));
}

TEST_CASE("an error of the program has a short code, and no other error has one") {
  CHECK(paxtor::describe(paxtor::make_app_error("sold-out")) == "sold-out");
  for (const auto& code : {std::string{}, std::string{"a: b"}, std::string(65, 'a')})
    CHECK(paxtor::code_of(paxtor::make_app_error(code)) == paxtor::errc::invalid);
  for (const auto& other : {caf::error{}, paxtor::make_error(paxtor::errc::busy, "a"),
                            caf::make_error(caf::sec::invalid_argument)})
    CHECK(paxtor::app_code_of(other).empty());
}

TEST_CASE("call deploy: the digest in receipts never changes") {
  CHECK(paxtor::net::lasting_digest("abc") == 0xba7816bf8f01cfeaU);
}

} // namespace call_deploy_test
