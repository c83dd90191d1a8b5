// A named handle in a message or an argument names the same singleton on another node.

#include <cmath>

#include "net/caf/bytes/arguments.hpp"
#include "test/actors/nodes.hpp"

namespace travelling_handle_test {

using namespace test;
using handles = std::vector<caf::actor>;

caf::behavior shelf() {
  const auto kept = std::make_shared<handles>();
  return {
    [kept](const handles& given, double zero) {
      *kept = given;
      return std::signbit(zero);
    },
    [kept](caf::get_atom) { return *kept; },
    [](const std::string& text) { return text; },
  };
}

const auto registered = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "shelf", shelf); });
  return true;
}();

struct three_nodes {
  static handles named_on(const node& home) {
    return {home.api.name("apple", "counter-from", caf::make_message(40)),
            caf::actor_cast<caf::actor>(home.api.name<typed_counter>(7, "strict-counter"))};
  }

  static std::string packed_on(const node& home) {
    paxtor::blob bytes;
    REQUIRE(!paxtor::net::pack_arguments(*home.sys, caf::make_message(named_on(home)), bytes));
    return std::string{bytes.view()};
  }

  template <class Reply, class... Values>
  static Reply ask_shelf(const node& home, const Values&... values) {
    const caf::scoped_actor self{*home.sys};
    return wait<Reply>(self->request(home.api.name("shelf", "shelf"), patience, values...)).value;
  }

  nodes cluster{1};
  node& x = cluster.add("x", false);
  node& y = cluster.add("y", false);
};

TEST_CASE_FIXTURE(three_nodes, "travelling handles: they work after their first node has left") {
  CHECK(ask_shelf<bool>(x, named_on(x), -0.0));
  x.api.leave();
  const auto got = ask_shelf<handles>(y, caf::get_atom_v);
  REQUIRE(got.size() == 2);
  const caf::scoped_actor self{*y.sys};
  CHECK(wait<int>(self->request(got[0], patience, inc_atom::value, 2)).value == 42);
  CHECK(got == named_on(y));
}

TEST_CASE_FIXTURE(three_nodes, "travelling handles: arguments have the same bytes on all nodes") {
  const auto bytes = packed_on(x);
  CHECK(bytes == packed_on(y));
  caf::message arguments;
  REQUIRE(!paxtor::net::unpack_arguments(*y.sys, paxtor::blob{bytes}, arguments));
  CHECK(arguments.get_as<handles>(0) == named_on(y));
  const node outside;
  CHECK(paxtor::net::unpack_arguments(*outside.sys, paxtor::blob{bytes}, arguments)
        == paxtor::errc::invalid);
  // The size of the trailer, and then the offset of its first handle.
  const auto size_at = bytes.size() - 12;
  const std::size_t size = static_cast<unsigned char>(bytes[size_at + 3]);
  for (const auto at : {size_at, size_at - size}) {
    auto damaged = bytes;
    damaged[at] = '\x7f';
    CHECK(paxtor::net::unpack_arguments(*y.sys, paxtor::blob{damaged}, arguments)
          == paxtor::errc::invalid);
  }
}

TEST_CASE_FIXTURE(three_nodes, "travelling handles: a text that looks like one stays text") {
  const auto text = packed_on(x);
  CHECK(ask_shelf<std::string>(x, text) == text);
}

} // namespace travelling_handle_test
