// A user's type that cannot be written or read costs its message, and nothing else: whoever waits
// for an answer hears of it.

#include <stdexcept>
#include <string>

#include "test/actors/nodes.hpp"

namespace broken_type_test {

using namespace test;

namespace {

/// Cannot be written or read, as its value says.
struct bomb {
  enum kind : int {
    none,
    throws_when_written,
    throws_when_read,
    fails_when_written,
    fails_when_read,
  };
  int what = none;
};

#if CAF_VERSION_MAJOR < 1
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, bomb& x) {
  if constexpr (std::is_base_of_v<caf::serializer, Inspector>) {
    if (x.what == bomb::throws_when_written)
      throw std::runtime_error("it cannot be written");
    if (x.what == bomb::fails_when_written)
      return caf::sec::invalid_argument;
  }
  if constexpr (std::is_base_of_v<caf::deserializer, Inspector>) {
    if (auto problem = f(x.what))
      return problem;
    if (x.what == bomb::throws_when_read)
      throw std::runtime_error("it cannot be read");
    if (x.what == bomb::fails_when_read)
      return caf::sec::invalid_argument;
    return caf::none;
  } else {
    return f(x.what);
  }
}
#else
template <class Inspector>
bool inspect(Inspector& f, bomb& x) {
  if constexpr (std::is_same_v<Inspector, caf::binary_serializer>) {
    if (x.what == bomb::throws_when_written)
      throw std::runtime_error("it cannot be written");
    if (x.what == bomb::fails_when_written)
      return false;
  }
  if (!f.object(x).fields(f.field("what", x.what)))
    return false;
  if (Inspector::is_loading && x.what == bomb::throws_when_read)
    throw std::runtime_error("it cannot be read");
  return !Inspector::is_loading || x.what != bomb::fails_when_read;
}
#endif

/// CAF is not told how to write it.
struct stranger {
  int what = 0;
};

#if CAF_VERSION_MAJOR < 1
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, stranger& x) {
  return f(x.what);
}
#else
} // namespace
} // namespace broken_type_test

PAXTOR_TYPE_NUMBER(broken_type_test::bomb)
PAXTOR_MESSAGE_TYPE(broken_type_test::stranger)

namespace broken_type_test {
namespace {
#endif

caf::behavior eater(caf::event_based_actor*) {
  return {
    [](const bomb& x) { return x.what + 1; },
    [](int back) { return bomb{back}; },
    [](const stranger& x) { return x.what; },
    [](const std::string&) { return stranger{1}; },
  };
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
#if CAF_VERSION_MAJOR < 1
    cfg.add_message_type<bomb>("bomb");
#endif
    paxtor::add_actor_type(cfg, "eater", eater);
  });
  return true;
}();

/// The error names the type; it is not that nobody answered. If it is the reply that cannot travel,
/// the handler has run, and the error must not deny that.
template <class T>
void check_refused(const outcome<T>& got, const std::string& type) {
  REQUIRE(!got.ok());
  CHECK(got.code
        == (std::is_same_v<T, int> ? paxtor::errc::invalid : paxtor::errc::outcome_unknown));
  const auto why = to_string(got.error);
  INFO(why);
  CHECK(why.find(type) != std::string::npos);
}

} // namespace

TEST_CASE("a type that cannot be written or read: the message is refused, all links stay") {
  REQUIRE(added);
  nodes cluster{1};
  auto& a = cluster[0];
  auto& x = cluster.add("x", true);
  // Somewhere: asked from both sides, one of which is another node.
  for (auto* on : {&a, &x}) {
    auto handle = on->api.name("mouth", "eater");
    caf::scoped_actor self{*on->sys};
    REQUIRE(wait<int>(self->request(handle, patience, bomb{})).value == 1);
  }
  const auto home = [&] {
    caf::scoped_actor self{*a.sys};
    return wait<paxtor::whereabouts>(a.api.whereis(self, "mouth", "eater")).value.node;
  }();
  auto& far = home == "a" ? x : a;
  auto handle = far.api.name("mouth", "eater");
  auto& caller = cluster.add("caller", true, false);
  caf::scoped_actor asker{*caller.sys};
  REQUIRE(wait<int>(asker->request(caller.api.name("mouth", "eater"), patience, bomb{})).ok());
  const auto links = [&] {
    return a.api.counters()["net"]["links"].size() + x.api.counters()["net"]["links"].size();
  };
  const auto linked = links();
  caf::scoped_actor self{*far.sys};
  for (int i = 0; i < 3; ++i) {
    for (const auto kind : {bomb::throws_when_written, bomb::throws_when_read,
                            bomb::fails_when_written, bomb::fails_when_read}) {
      INFO(static_cast<int>(kind));
      // As an argument, then as the answer.
      check_refused(wait<int>(self->request(handle, patience, bomb{kind})), "bomb");
      check_refused(wait<bomb>(self->request(handle, patience, static_cast<int>(kind))), "bomb");
      // R15: the same as calls. Those to a new name travel with the question for its handle.
      const auto name = "call " + std::to_string(i * 10 + kind);
      const auto check_calls = [&](const caf::actor& whom) {
        check_refused(wait<int>(caller.api.request_retrying(asker, whom, patience, bomb{kind})),
                      "bomb");
        check_refused(
          wait<bomb>(caller.api.request_retrying(asker, whom, patience, static_cast<int>(kind))),
          "bomb");
      };
      check_calls(caller.api.name(name, "eater"));
      check_calls(caller.api.name("mouth", "eater"));
      self->send(handle, bomb{kind});
      CHECK(wait<int>(self->request(handle, patience, bomb{})).value == 1);
      CHECK(wait<bomb>(self->request(handle, patience, 0)).ok());
    }
  }
  CHECK(links() == linked);
  CHECK(wait<paxtor::grant>(far.api.lock(self, "k")).ok());
}

TEST_CASE("a type that CAF was not told of: whoever waits for an answer hears which") {
  REQUIRE(added);
  nodes cluster{1};
  auto& a = cluster[0];
  auto& x = cluster.add("x", true);
  auto handle = a.api.name("mouth", "eater");
  caf::scoped_actor near{*a.sys};
  REQUIRE(wait<int>(near->request(handle, patience, bomb{})).value == 1);
  const auto home = wait<paxtor::whereabouts>(a.api.whereis(near, "mouth", "eater")).value.node;
  auto& far = home == "a" ? x : a;
  auto from_afar = far.api.name("mouth", "eater");
  caf::scoped_actor self{*far.sys};
  check_refused(wait<int>(self->request(from_afar, patience, stranger{1})), "stranger");
  check_refused(wait<stranger>(self->request(from_afar, patience, std::string{"?"})), "stranger");
  check_refused(wait<int>(far.api.request_retrying(self, from_afar, patience, stranger{1})),
                "stranger");
  check_refused(
    wait<stranger>(far.api.request_retrying(self, from_afar, patience, std::string{"?"})),
    "stranger");
}

} // namespace broken_type_test
