/// \file
/// Tests a deploy before it happens: two releases of a box office run side by side in the test kit.
/// docs/guide/new-version.md explains it. It compiles with CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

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

using office = caf::typed_actor<answers<receipt, order>>;

office::behavior_type make_office(paxtor::durable<hall>* self) {
  return {[self](const order& wanted) { return receipt{self->edit().sold += wanted.seats}; }};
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

using office = caf::typed_actor<answers<receipt, order>, answers<int, refund>>;

office::behavior_type make_office(paxtor::durable<hall>* self) {
  return {
    [self](const order& wanted) {
      return receipt{self->edit().sold += wanted.seats, wanted.area};
    },
    [self](const refund& back) { return self->edit().sold -= back.seats; },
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

// -- Saved state ----------------------------------------------------------------------------------

/// One host, whose next start runs whatever `install` has given it.
struct single_host {
  template <class Function>
  void install(Function function, paxtor::durable_options options = {}) {
    add_type = [=](auto& config) { paxtor::add_durable_type(config, "till", function, options); };
    cluster.node("n1").restart();
  }

  caf::expected<int> add(int amount, const caf::message& args = {}) {
    auto& node = cluster.node("n1");
    return node.request<int>(node.cluster().name("front", "till", args), amount);
  }

  paxtor::errc error_of_add(int amount) {
    const auto reply = add(amount);
    return reply ? paxtor::errc::none : paxtor::code_of(reply.error());
  }

  std::function<void(caf::actor_system_config&)> add_type = [](auto&) {};
  test_cluster cluster{
    {.nodes = 1, .configure = [this](auto& config, auto&) { add_type(config); }}};
};

namespace release1 {
struct till {
  int euros = 0;
  receipt last;
  std::vector<receipt> refunds;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(till, euros, last, refunds)

caf::behavior make_till(paxtor::durable<till>* self) {
  self->set_alarm(self->now() + std::chrono::hours{1});
  return {[self](int cents) { return (self->edit().euros += cents / 100) * 100; }};
}
} // namespace release1

namespace release2 {
struct till {
  int cents = 0;
  receipt last;
  std::vector<receipt> refunds;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(till, cents, last, refunds)

caf::behavior make_till(paxtor::durable<till>* self) {
  return {[self](int cents) { return self->edit().cents += cents; }};
}
} // namespace release2

TEST_CASE_FIXTURE(single_host,
                  "old code keeps a nested field, and runs no key that it would damage") {
  const auto use_areas = [](paxtor::durable<release2::till>* self) {
    return caf::behavior{[self](int refunds) {
      self->edit().refunds.resize(static_cast<std::size_t>(refunds));
      return static_cast<int>((self->edit().last.area += '!').size());
    }};
  };
  install(use_areas);
  CHECK((add(0) == 7));
  install(release1::make_till);
  CHECK((add(100) == 100));
  install(use_areas);
  CHECK((add(1) == 8));
  install(release1::make_till);
  CHECK(error_of_add(100) == paxtor::errc::start_failed);
  const auto as_it_is = [](nlohmann::json&, std::uint64_t) {};
  install(release1::make_till,
          {.schema = 2, .upgrade = as_it_is, .write_schema = 1, .downgrade = as_it_is});
  CHECK(error_of_add(100) == paxtor::errc::start_failed);
  install(release1::make_till, {.keep_unknown = false});
  CHECK((add(100) == 200));
}

TEST_CASE_FIXTURE(single_host, "a new schema has a way back at each step") {
  paxtor::durable_options options{.schema = 2, .write_schema = 1};
  options.upgrade = [](nlohmann::json& state, std::uint64_t) {
    state["cents"] = state.at("euros").get<int>() * 100;
    state.erase("euros");
  };
  options.downgrade = [](nlohmann::json& state, std::uint64_t) {
    state["euros"] = state.at("cents").get<int>() / 100;
    state.erase("cents");
  };
  install(release2::make_till, options);
  CHECK((add(200) == 200));
  CHECK(error_of_add(50) == paxtor::errc::invalid);
  install(release1::make_till);
  CHECK((add(100) == 300));

  install(release2::make_till, {.schema = 2, .upgrade = options.upgrade});
  CHECK((add(50) == 350));
  install(release2::make_till, options);
  CHECK((add(1) == 351));
  install(release1::make_till);
  CHECK(error_of_add(100) == paxtor::errc::no_host);
}

TEST_CASE_FIXTURE(single_host, "an alarm that was set with the old arguments rings") {
  install(release1::make_till);
  REQUIRE((add(1000) == 1000));
  const auto charge_fee = [](paxtor::durable<release1::till>* self, int fee) {
    self->on_alarm([self, fee](paxtor::wall_time) { self->edit().euros -= fee; });
    return caf::behavior{[self](int) { return self->state().euros; }};
  };
  static constexpr int default_fee = 3;
  SUBCASE("because the host converts them") {
    paxtor::durable_options options;
    options.upgrade_arguments = [](const caf::message& args) {
      return args.empty() ? caf::make_message(default_fee) : args;
    };
    install(charge_fee, options);
    cluster.advance_time(std::chrono::hours{1});
  }
  SUBCASE("or when a caller brings the new ones") {
    install(charge_fee);
    cluster.advance_time(std::chrono::hours{1}, false);
  }
  CHECK((add(0, caf::make_message(default_fee)) == 7));
}
