// R5: the placement prefers hosts that have the interface of a singleton's callers.

#include <set>
#include <string>

#include "libpaxtor/registry/interface_codes.hpp"
#include "test/unit/cluster_world.hpp"

namespace registry_interface_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

namespace {

using name_set = std::set<std::string>;

struct deploy_world : cluster_world {
  deploy_world() : cluster_world(0) { add_release("old", {"get"}); }

  void add_release(const std::string& name, const name_set& messages) {
    hosts[name] = join(name, {"job", interface_tag("job", interface_codes(messages))});
  }

  /// Uses 20 singletons through a handle with these messages, and returns their hosts.
  name_set call_all(const name_set& messages) {
    auto spec = job();
    spec.interface = interface_codes(messages);
    name_set used;
    for (int i = 0; i < 20; ++i) {
      CHECK(use(std::to_string(i), spec).value.empty());
      settle();
      used.insert(host(std::to_string(i)));
    }
    return used;
  }
};

} // namespace

TEST_CASE("R5: a new caller's singletons go to a host with its interface while there is one") {
  deploy_world w;
  w.add_release("new", {"get", "put", "sub"});
  CHECK(w.call_all({"get", "put"}) == name_set{"new"});
  w.ask(rebalance{w.from(w.caller), 20, {}});
  w.settle();
  CHECK(w.call_all({"get"}) == name_set{"new"});
  w.drain("new");
  w.settle();
  CHECK(w.call_all({"get", "put"}) == name_set{"old"});
}

TEST_CASE("R5: an old caller's singletons go to old and new hosts") {
  deploy_world w;
  w.add_release("new", {"get", "put"});
  CHECK(w.call_all({"get"}) == name_set{"new", "old"});
  for (const auto& member : w.query(query_members{}).members)
    CHECK(member.types.size() <= 1);
}

TEST_CASE("R5: a singleton that a new caller has used moves to a new host") {
  deploy_world w;
  w.call_all({"get"});
  w.add_release("other", {"get"});
  w.add_release("new", {"get", "put"});
  CHECK(w.call_all({"get", "put"}) == name_set{"old"});
  w.call_all({"get"});
  REQUIRE(w.reg.restore(w.reg.image()));
  w.drain("old");
  w.settle();
  CHECK(w.call_all({}) == name_set{"new"});
}

TEST_CASE("R5: the codes of an interface never change, and any bytes can be compared") {
  CHECK(interface_codes({"get", "put"}) == "lyffagsazbts");
  CHECK(missing_messages("abc", "abcdefg") == 1);
  CHECK(missing_messages("aaaaaacccccc", "bbbbbbccccccdddddd") == 2);
  CHECK(heeded_interface(std::string(5000, 'a'), newest_level).size() == max_interface_bytes);
}

} // namespace registry_interface_test
