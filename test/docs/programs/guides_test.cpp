/// \file
/// The code that the guides to singletons, durable state and jobs quote. It compiles with
/// CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include <caf/all.hpp>
#include <caf/io/middleman.hpp>
#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#ifdef CAF_VERSION_MAJOR
#include <caf/scheduled_actor/flow.hpp>
#endif

using namespace std::chrono_literals;

struct times {
  caf::timestamp at{};
  caf::timespan took{};
  std::optional<std::chrono::seconds> pause{};
  bool operator==(const times&) const = default;
};
PAXTOR_MESSAGE(times, at, took, pause)

struct stock {
  int pieces = 10;
};
PAXTOR_MESSAGE(stock, pieces)

namespace {

std::atomic<int> starts = 0;
std::atomic<int> announced = 0;
std::atomic<bool> may_finish = false;
std::atomic<bool> has_finished = false;

caf::behavior scheduler() {
  ++starts;
  return {[](const times& sent) { return sent; }};
}

caf::behavior meter(caf::event_based_actor* self) {
  ++starts;
  return {[self](caf::close_atom) { self->quit(caf::make_error(caf::sec::runtime_error)); }};
}

caf::behavior batch(caf::event_based_actor* self) {
  self->send(self, caf::tick_atom_v);
  return {[self](caf::tick_atom) {
    has_finished = may_finish.load();
    if (has_finished)
      self->quit();
    else
      self->delayed_send(self, 5ms, caf::tick_atom_v);
  }};
}

void announce(int pieces) {
  announced = pieces;
}

caf::behavior shelf(paxtor::durable<stock>* self) {
  return {
    [self](caf::sub_atom, int pieces) {
      const int left = self->edit().pieces -= pieces;
      self->after_save([left] { announce(left); });
      if (left < 0) // This undoes both lines above.
        throw paxtor::make_app_error("sold_out", "too few pieces");
      return left;
    },
  };
}

caf::behavior basket(paxtor::durable<int>* self) {
  self->on_alarm([self](paxtor::wall_time) { self->erase(); });
  return {
    [self](caf::add_atom) {
      self->set_alarm(self->now() + 24h); // Replaces the earlier time.
      return ++self->edit();
    },
    [self](caf::ok_atom) { self->cancel_alarm(); },
  };
}

/// Stands for a payment service, which does not answer its first call.
int post_payment(const std::string& /*order*/, int cents) {
  static std::atomic<bool> is_up = false;
  if (!is_up.exchange(true))
    return 503;
  return cents > 100 ? 402 : 200;
}

caf::expected<int> charge(const paxtor::once&, const std::string& order, int cents) {
  const int status = post_payment(order, cents);
  if (status >= 500)
    throw std::runtime_error{"no answer"}; // The job runs again.
  if (status != 200)
    return paxtor::make_app_error("declined", "use another card"); // This is final.
  return cents;
}

caf::behavior payment(paxtor::durable<int>* self) {
  self->on_answer(
    "charge", [self](int paid) { self->edit() += paid; },
    [self](const caf::error&) { self->set_tag("declined"); });
  return {[self](int cents) { self->run_job("charge", self->key().as<std::string>(), cents); }};
}

/// Saves the error of its last payment. No node hosts its bank.
caf::behavior payer(paxtor::durable<std::string>* self) {
  const auto bank = paxtor::cluster::of(self->system()).name("bank", "bank");
  self->on_answer(
    "paid", [] {},
    [self](const caf::error& error) {
      self->edit() = self->answer_id() + ' ' + to_string(paxtor::code_of(error));
    });
  return {
    [=](const std::string& id, int cents) {
      self->request_durably({"paid", id, 1h}, bank, cents);
    },
    [=](caf::delete_atom, const std::string& id) {
      self->cancel_request({"paid", id});
    },
  };
}

#ifdef CAF_VERSION_MAJOR
caf::behavior exporter(caf::event_based_actor* self) {
  return {
    [self](caf::get_atom) {
      return self->make_observable().iota(1).take(1000).to_stream("rows", 10ms, 100);
    },
  };
}

std::atomic<int> rows_in_order = 0;

void store_row(int row) {
  if (row == rows_in_order + 1)
    ++rows_in_order;
}

void row_reader(caf::event_based_actor* self, const caf::actor& handle) {
  self->mail(caf::get_atom_v).request(handle, 30s).then([self](const caf::stream& rows) {
    self->observe_as<int>(rows, 500, 100).do_finally([self] { self->quit(); }).for_each(store_row);
  });
}
#endif

using client_ptr = std::shared_ptr<const std::string>;

struct depot {
  depot(paxtor::durable<stock>* /*self*/, client_ptr shared) : client(std::move(shared)) {}
  caf::behavior make_behavior() {
    return {[this](caf::get_atom) { return *client; }};
  }
  client_ptr client;
};

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  if (options.name == "n2")
    options.labels = {"disk=ssd"};
  paxtor::add_actor_type(config, "meter", meter);
  paxtor::add_actor_type(config, "scheduler", scheduler);
  paxtor::add_actor_type(config, "batch", batch);
  paxtor::add_durable_type(config, "shelf", shelf);
  paxtor::add_durable_type(config, "basket", basket);
  paxtor::add_durable_type(config, "payment", payment, {.jobs = {{"charge", charge}}});
  const auto client = std::make_shared<const std::string>("database");
  const auto make_depot = [client](paxtor::durable<stock>* self) {
    return paxtor::durable_class<depot, stock, client_ptr>{}(self, client);
  };
  paxtor::add_durable_type(config, "depot", make_depot);
  paxtor::add_durable_type(config, "payer", payer);
  const auto make_till = [](paxtor::durable<int>* self) -> caf::behavior {
    return {[self](caf::add_atom, int cents) { return self->edit() += cents; }};
  };
  paxtor::add_durable_type(config, "till", make_till,
                           {.calls = {{"pay", paxtor::json_call<int(caf::add_atom, int)>}},
                            .ignore_unknown_fields = true,
                            .call_key_prefix = "till/"});
#ifdef CAF_VERSION_MAJOR
  paxtor::add_actor_type(config, "exporter", exporter);
#endif
}

const auto on_error = [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); };

/// The caller is the voter, so all singletons run on other nodes.
struct service {
  paxtor::testing::test_cluster nodes{{.configure = configure}};
  paxtor::testing::test_node& caller = nodes.node("v1");
  paxtor::cluster cluster = caller.cluster();
  caf::scoped_actor self{caller.system()};

  template <class Answer>
  Answer ask(const auto& handle, const auto&... message) {
    const auto answer = caller.request<Answer>(handle, message...);
    REQUIRE_MESSAGE(answer, paxtor::describe(answer.error()));
    return *answer;
  }

  /// Reads the saved state of a type's first singleton, and starts none.
  nlohmann::json saved(const std::string& type) {
    nlohmann::json value;
    cluster.list_states(self, paxtor::state_kind::singleton, {.type = type, .values = true})
      .receive([&](const paxtor::state_list& page) { value = page; }, on_error);
    return value["states"][0]["value"];
  }
};

} // namespace

TEST_CASE_FIXTURE(service, "an always-on singleton needs neither a message nor a handle") {
  starts = 0;
  cluster.name("nightly", "scheduler", {}, {.always_on = true});
  nodes.wait_until("it runs", [] { return starts == 1; });
  nodes.host_of("nightly").crash();
  nodes.wait_until("it runs again", [] { return starts == 2; });
}

TEST_CASE_FIXTURE(service, "a label chooses the host") {
  for (int key = 0; key < 10; ++key) {
    const auto handle = cluster.name(key, "depot", {}, {.labels = {{"disk", "ssd"}}});
    ask<std::string>(handle, caf::get_atom_v);
    CHECK(nodes.host_of(key).name() == "n2");
  }
}

TEST_CASE_FIXTURE(service, "a published handle reaches the singleton") {
  auto& system = caller.system();
  const auto north = cluster.name("north", "depot");
  const auto port = system.middleman().publish(north, 0, "127.0.0.1"); // 0: any free port
  REQUIRE(port);
  auto& peer = nodes.node("n1");
  const auto remote = peer.system().middleman().remote_actor("127.0.0.1", *port);
  REQUIRE(remote);
  const auto answer = peer.request<std::string>(*remote, caf::get_atom_v);
  REQUIRE_MESSAGE(answer, paxtor::describe(answer.error()));
  CHECK(*answer == "database");
  CHECK(system.middleman().unpublish(north, *port));
}

TEST_CASE_FIXTURE(service, "a failed singleton restarts without another message") {
  starts = 0;
  const auto handle = cluster.name("gas", "meter", {}, {.restart_on_failure = true});
  caf::anon_send(handle, caf::close_atom_v);
  nodes.wait_until("it runs again", [] { return starts == 2; });
}

TEST_CASE_FIXTURE(service, "a program waits for the end of an instance") {
  const auto handle = cluster.name("import", "batch");
  caf::actor instance;
  cluster.whereis(self, handle, 30s)
    .receive([&](const paxtor::instance_whereabouts& found) { instance = found.instance; },
             on_error);
  REQUIRE(instance);
  may_finish = true;
  self->wait_for(instance);
  CHECK(has_finished);
}

TEST_CASE_FIXTURE(service, "a request counts once, and a thrown refusal is undone") {
  const auto apples = cluster.name("apples", "shelf");
  int left = 0;
  const auto on_reply = [&](int pieces) { left = pieces; };
  for (const int expected : {7, 6}) {
    // Paxtor generates the key.
    cluster.request_once(self, apples, 30s, caf::sub_atom_v, 1).receive(on_reply, on_error);
    // The key is your own id.
    cluster.request_retrying(self, apples, 30s, paxtor::once{"order-17"}, caf::sub_atom_v, 2)
      .receive(on_reply, on_error);
    CHECK(left == 7);
    CHECK(saved("shelf")["pieces"] == expected);
  }
  const auto refused = caller.request<int>(apples, caf::sub_atom_v, 7);
  REQUIRE_FALSE(refused);
  CHECK(paxtor::app_code_of(refused.error()) == "sold_out");
  CHECK(announced >= 0);
  CHECK(ask<int>(apples, caf::sub_atom_v, 1) == 5);
  nodes.wait_until("it is announced", [] { return announced == 5; });
}

TEST_CASE_FIXTURE(service, "a basket expires a day after its last change, unless it is ordered") {
  const auto handle = cluster.name("ann", "basket");
  for (const int items : {1, 2, 3}) {
    CHECK(ask<int>(handle, caf::add_atom_v) == items);
    nodes.advance_time(20h);
  }
  nodes.advance_time(5h);
  CHECK(ask<int>(handle, caf::add_atom_v) == 1);
  cluster.request_once(self, handle, 30s, caf::ok_atom_v).receive([] {}, on_error);
  nodes.advance_time(25h);
  CHECK(ask<int>(handle, caf::add_atom_v) == 2);
}

TEST_CASE_FIXTURE(service, "a job runs again after an exception, and its error is an answer") {
  cluster.request_once(self, cluster.name("a", "payment"), 30s, 70).receive([] {}, on_error);
  nodes.wait_until("a is paid", [&] { return saved("payment") == 70; });
  cluster.request_once(self, cluster.name("b", "payment"), 30s, 700).receive([] {}, on_error);
  std::string declined;
  const auto show = [&](const paxtor::state_list& page) {
    for (const auto& report : page.states)
      declined += paxtor::key::from(report).as<std::string>();
  };
  nodes.wait_until("one is declined", [&] {
    cluster.list_states(self, paxtor::state_kind::singleton, {.type = "payment", .tag = "declined"})
      .receive(show, on_error);
    return !declined.empty();
  });
  CHECK(declined == "b");
}

TEST_CASE_FIXTURE(service, "a durable request is given up by a cancel, or at its timeout") {
  const auto handle = cluster.name("ann", "payer");
  REQUIRE(caller.request<void>(handle, std::string{"rent"}, 700));
  REQUIRE(caller.request<void>(handle, caf::delete_atom_v, std::string{"rent"}));
  nodes.wait_until("it is cancelled", [&] { return saved("payer") == "rent not_delivered"; });
  REQUIRE(caller.request<void>(handle, std::string{"tax"}, 70));
  nodes.advance_time(61min);
  nodes.wait_until("it has timed out", [&] { return saved("payer") == "tax timed_out"; });
}

#ifdef CAF_VERSION_MAJOR
TEST_CASE_FIXTURE(service, "a singleton answers with a stream, whose reader quits at its end") {
  self->wait_for(caller.spawn(row_reader, cluster.name("sales", "exporter")));
  CHECK(rows_in_order == 1000);
}
#endif

TEST_CASE_FIXTURE(service, "a durable class gets a client of its host") {
  CHECK(ask<std::string>(cluster.name("berlin", "depot"), caf::get_atom_v) == "database");
}

TEST_CASE_FIXTURE(service, "CAF's times are fields and timeouts") {
  const times sent{caf::timestamp{1'800'000'000'123'456'789ns}, -1500ns, 3s};
  const nlohmann::json written = sent;
  CHECK(written.dump() == R"({"at":1800000000123456789,"pause":3,"took":-1500})");
  CHECK((written.get<times>() == sent));
  const nlohmann::json fraction{{"took", 1.5}};
  CHECK_THROWS_WITH((void)fraction.get<times>(), "field 'took': its type cannot hold 1.5");

  const caf::timespan timeout = 30s;
  const auto echo = cluster.name("echo", "scheduler");
  cluster.request_retrying(self, echo, timeout, sent)
    .receive([&](const times& back) { CHECK((back == sent)); }, on_error);
  cluster.whereis(self, echo, timeout)
    .receive([](const paxtor::instance_whereabouts&) {}, on_error);
  cluster.request_once(self, cluster.name("bob", "basket"), caf::timespan::max(), caf::add_atom_v)
    .receive([](int items) { CHECK(items == 1); }, on_error);
}
