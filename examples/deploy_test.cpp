/// \file
/// Tests a deploy before it happens: two releases of a box office run side by side in the test kit.
/// docs/guide/deploy.md explains it. It compiles with CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <set>
#include <string>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

using paxtor::testing::test_cluster;

#ifdef CAF_VERSION_MAJOR
template <class Reply, class... Request>
using answers = caf::result<Reply>(Request...);
#else
template <class Reply, class... Request>
using answers = typename caf::replies_to<Request...>::template with<Reply>;
#endif

struct hall {
  int sold = 0;
};
PAXTOR_MESSAGE(hall, sold)

// -- Release 1 ------------------------------------------------------------------------------------

namespace release1 {
struct order {
  int seats = 1;
};
struct receipt {
  int sold = 0;
};
} // namespace release1
PAXTOR_MESSAGE(release1::order, seats)
PAXTOR_MESSAGE(release1::receipt, sold)

namespace release1 {

using office = caf::typed_actor<answers<receipt, paxtor::once, order>>;

office::behavior_type make_office(paxtor::durable<hall>* self) {
  return {[self](const paxtor::once&, const order& wanted) {
    return receipt{self->edit().sold += wanted.seats};
  }};
}

} // namespace release1

// -- Release 2 ------------------------------------------------------------------------------------

namespace release2 {
struct order {
  std::string area = "stalls";
  int seats = 1;
};
struct receipt {
  int sold = 0;
  std::string area = "stalls";
};
struct refund {
  int seats = 1;
};
} // namespace release2
PAXTOR_MESSAGE(release2::order, area, seats)
PAXTOR_MESSAGE(release2::receipt, sold, area)
PAXTOR_MESSAGE(release2::refund, seats)

namespace release2 {

using office =
  caf::typed_actor<answers<receipt, paxtor::once, order>, answers<int, paxtor::once, refund>>;

office::behavior_type make_office(paxtor::durable<hall>* self) {
  return {
    [self](const paxtor::once&, const order& wanted) {
      return receipt{self->edit().sold += wanted.seats, wanted.area};
    },
    [self](const paxtor::once&, const refund& back) { return self->edit().sold -= back.seats; },
  };
}

} // namespace release2

// -- The tests ------------------------------------------------------------------------------------

struct deployment {
  /// These nodes run release 2 from their next start on.
  std::set<std::string> upgraded{"n2"};

  void configure(caf::actor_system_config& config, const std::string& node) const {
    if (upgraded.contains(node)) {
      paxtor::testing::use_release(config, "release2");
      paxtor::add_durable_type(config, "office", release2::make_office);
    } else {
      paxtor::testing::use_release(config, "release1");
      paxtor::add_durable_type(config, "office", release1::make_office);
    }
  }

  test_cluster cluster{
    {.configure = [this](auto& config, auto& options) { configure(config, options.name); }}};
  paxtor::testing::test_node& old_node = cluster.node("n1");
  paxtor::testing::test_node& new_node = cluster.node("n2");

  [[nodiscard]] release1::office old_handle(const paxtor::key& show) const {
    return old_node.cluster().name<release1::office>(show, "office");
  }

  [[nodiscard]] release2::office new_handle(const paxtor::key& show) const {
    return new_node.cluster().name<release2::office>(show, "office");
  }
};

TEST_CASE_FIXTURE(deployment, "an old host ignores a new field") {
  new_node.drain();
  const auto got =
    new_node.request_once<release2::receipt>(new_handle("gala"), release2::order{"balcony", 2});
  REQUIRE(got);
  CHECK(got->sold == 2);
  CHECK(got->area == "stalls");
}

TEST_CASE_FIXTURE(deployment,
                  "a new host serves an old caller, and its saved reply survives the way back") {
  old_node.drain();
  const auto buy = [&] {
    const auto got = old_node.request<release1::receipt>(
      old_handle("gala"), paxtor::once{"order-7"}, release1::order{2});
    REQUIRE(got);
    return got->sold;
  };
  CHECK(buy() == 2);
  CHECK(cluster.host_of("gala").name() == "n2");

  upgraded.erase("n2");
  new_node.drain();
  new_node.restart();
  CHECK(buy() == 2);
}

TEST_CASE_FIXTURE(deployment, "only the new message fails, and only on an old host") {
  new_node.drain();
  const auto gala = new_handle("gala");
  CHECK(new_node.request_once<release2::receipt>(gala, release2::order{"stalls", 3}));
  const auto refused = new_node.request_once<int>(gala, release2::refund{1});
  REQUIRE(!refused);
  CHECK(paxtor::code_of(refused.error()) == paxtor::errc::type_mismatch);

  upgraded.insert("n3");
  cluster.add_node("n3");
  old_node.drain();
  CHECK((new_node.request_once<int>(gala, release2::refund{1}) == 2));
}

TEST_CASE_FIXTURE(deployment, "a singleton that a new caller starts goes to a new host") {
  for (int show = 0; show < 20; ++show) {
    CHECK(new_node.request_once<int>(new_handle(show), release2::refund{0}));
    CHECK(old_node.request_once<release1::receipt>(old_handle(show), release1::order{}));
  }
}
