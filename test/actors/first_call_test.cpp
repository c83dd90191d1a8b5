// R15: a handle lends its first call to the question for its singleton. The test plays the
// resolver.

#include <cstdint>
#include <string>
#include <vector>

#include "net/caf/remoting/calls.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "test/actors/proxy_help.hpp"

namespace singleton_proxy_test::first_call_test {

namespace {

struct lender : fixture {
  using fixture::fixture;

  caf::scoped_actor relay{sys};
  caf::actor named = handle();
  std::shared_ptr<actors::proxy_state> proxy = proxy_of(named);

  template <class... Ts>
  void call_as(const caf::scoped_actor& sender, Ts... values) const {
    named->enqueue(net::make_element(sender->ctrl(), caf::make_message_id(net::call_id_mark | 1U),
                                     caf::make_message(values...)),
                   nullptr);
  }

  /// The call 0 is lent, and the plain message 1 waits behind it.
  void lend() const {
    call_as(relay, put_atom::value, 0, 0);
    caf::anon_send(named, put_atom::value, 0, 1);
    REQUIRE(proxy->lend_first_call());
    REQUIRE_FALSE(proxy->lend_first_call());
  }
};

} // namespace

TEST_CASE("R15: a handle that is connected during a loan goes on when that is settled") {
  lender f;
  f.lend();
  const auto target = f.spawn_sink();
  f.proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  caf::anon_send(f.named, put_atom::value, 0, 2);
  CHECK(f.got(target).empty());
  std::vector expected{0, 1, 0, 2};
  SUBCASE("taken") {
    f.proxy->settle_loan(false);
  }
  SUBCASE("returned") {
    f.proxy->settle_loan(true);
    expected.insert(expected.begin(), {0, 0});
  }
  CHECK(until([&] { return f.got(target) == expected; }));
}

TEST_CASE("R15: a call that is returned after the others were refused asks the resolver anew") {
  lender f;
  f.lend();
  REQUIRE(until([&] { return f.notes->wanted == 1; }));
  f.proxy->refuse(errc::no_host, "none");
  CHECK(f.proxy->waiting() == 1);
  f.proxy->settle_loan(true);
  CHECK(until([&] { return f.notes->wanted == 2; }));
}

TEST_CASE("R15: a call that was taken leaves its room, and the next one asks the resolver anew") {
  constexpr std::uint64_t handle_buffer = 1U << 20U;
  lender f{handle_buffer};
  constexpr int calls = 400;
  const std::string text(60'000, 'x');
  REQUIRE(calls * text.size() > handle_buffer);
  for (int i = 0; i < calls; ++i) {
    f.call_as(f.relay, text);
    REQUIRE(f.proxy->lend_first_call());
    f.proxy->settle_loan(false);
  }
  CHECK(until([&] { return f.notes->wanted == calls; }));
}

TEST_CASE("R15: only a small call of a sender that lives is lent") {
  lender f;
  SUBCASE("a plain request") {
    (void)f.relay->request(f.named, caf::infinite, put_atom::value, 0, 0);
  }
  SUBCASE("a large call") {
    f.call_as(f.relay, std::string(70'000, 'x'));
  }
  SUBCASE("its sender has ended") {
    f.call_as(caf::scoped_actor{f.sys}, put_atom::value, 0, 0);
  }
  CHECK(f.proxy->waiting() == 1);
  CHECK_FALSE(f.proxy->lend_first_call());
}

TEST_CASE("R15: the hint of a first call waits for the handle, and starts nothing") {
  lender f;
  caf::anon_send(f.named, net::forget_key_atom::value, std::string{"key"});
  CHECK(f.proxy->waiting() == 0);
  f.proxy->connect(f.relay->ctrl());
  std::string hint;
  f.relay->receive([&](net::forget_key_atom, const std::string& text) { hint = text; },
                   caf::after(std::chrono::seconds{40}) >> [] {});
  CHECK(hint == "key");
  CHECK(f.notes->wanted == 0);
}

} // namespace singleton_proxy_test::first_call_test
