// with_lock calls inside each other (R25).

#include <atomic>
#include <future>

#include "actors/client/call.hpp"
#include "actors/node/node.hpp"
#include "test/actors/nodes.hpp"

namespace nested_with_lock_test {

using namespace test;
using paxtor::errc;
using paxtor::grant;

namespace {

/// Calls with_lock from a new actor, and waits for the number that `work` returns.
template <class Work>
outcome<std::uint64_t> locked(node& holder, const paxtor::keys& wanted, Work work) {
  const caf::scoped_actor self{*holder.sys};
  return wait<std::uint64_t>(holder.api.with_lock(
    self, wanted, [work](const grant& held) { return static_cast<std::uint64_t>(work(held)); }));
}

std::uint64_t token_of(const grant& held) {
  return held.valid() ? held.token() : 0;
}

paxtor::lock_report report_of(node& asker, const char* key) {
  const caf::scoped_actor self{*asker.sys};
  return wait<paxtor::lock_report>(asker.api.why(self, key)).value;
}

} // namespace

TEST_CASE("nested with_lock: it gets an enclosing key again, and saves under it") {
  nodes cluster{1, 30s};
  auto& holder = cluster[0];
  const auto outer = locked(holder, "a", [&](const grant& held) {
    CHECK(locked(holder, "a", token_of).value == held.token());
    CHECK(locked(holder, "a", token_of).value == held.token());
    const auto both = locked(holder, {"a", "b"}, [&](const grant& inner) {
      CHECK(inner.keys().size() == 2);
      CHECK(locked(holder, "a", token_of).value == held.token());
      const caf::scoped_actor helper{*holder.sys};
      CHECK(wait<paxtor::save_report>(holder.api.save(helper, inner, "a", 1)).ok());
      CHECK(wait<paxtor::save_report>(holder.api.save(helper, inner, "b", 2)).ok());
      return inner.token();
    });
    CHECK(both.value > held.token());
    CHECK(report_of(holder, "a").holder.has_value());
    const caf::scoped_actor plain{*holder.sys};
    CHECK(wait<grant>(holder.api.lock(plain, "a")).code == errc::deadlock);
    return held.token();
  });
  REQUIRE(outer.ok());
  CHECK(locked(holder, {"a", "b"}, token_of).value > outer.value);
}

TEST_CASE("nested with_lock: it keeps the key after the outer one, and has no sibling beside it") {
  nodes cluster{1, 30s};
  auto& holder = cluster[0];
  std::atomic<bool> inner_runs = false;
  std::promise<void> may_end;
  const auto outer = locked(holder, "a", [&](const grant& held) {
    const caf::scoped_actor self{*holder.sys};
    (void)holder.api.with_lock(self, "a", [&, end = may_end.get_future().share()](const grant&) {
      inner_runs = true;
      end.wait();
    });
    CHECK(eventually([&] { return inner_runs.load(); }));
    CHECK(locked(holder, "a", token_of).code == errc::deadlock);
    return held.token();
  });
  CHECK(outer.ok());
  owner next{holder, "a"};
  CHECK(eventually([&] { return report_of(holder, "a").waiting.size() == 1; }));
  CHECK_FALSE(next.answered());
  may_end.set_value();
  CHECK(next.result().ok());
}

TEST_CASE("nested with_lock: the cluster sees a deadlock, also with the caller's own lock") {
  nodes cluster{1, 30s};
  auto& holder = cluster[0];
  owner other{cluster.add("other", false), "b"};
  REQUIRE(other.result().ok());
  auto nested = std::async(std::launch::async, [&] {
    return locked(holder, "a", [&](const grant&) { return locked(holder, "b", token_of).value; });
  });
  CHECK(eventually([&] { return report_of(holder, "b").waiting.size() == 1; }));
  CHECK(other.lock("a").code == errc::deadlock);
  other.end();
  CHECK(nested.get().value != 0);
  const caf::scoped_actor self{*holder.sys};
  REQUIRE(wait<grant>(holder.api.lock(self, "c")).ok());
  CHECK(wait<std::uint64_t>(holder.api.with_lock(self, "c", token_of)).code == errc::deadlock);
}

TEST_CASE("nested with_lock: a loss of the lease ends its wait, so the outer function returns") {
  nodes cluster{1, 12s};
  auto& holder = cluster.add("holder", false);
  owner other{cluster[0], "b"};
  REQUIRE(other.result().ok());
  auto inner = errc::none;
  auto nested = std::async(std::launch::async, [&] {
    return locked(holder, "a", [&](const grant&) {
      inner = locked(holder, "b", token_of).code;
      CHECK(locked(holder, "a", token_of).code == errc::ownership_lost);
      return 0;
    });
  });
  CHECK(eventually([&] { return report_of(holder, "b").waiting.size() == 1; }));
  REQUIRE(paxtor::detail::call_sender::node_of(cluster[0].api)->cut_off(patience));
  nested.wait();
  CHECK(inner == errc::ownership_lost);
}

} // namespace nested_with_lock_test
