/// \file
/// Singletons that say when they have finished. docs/guide/moves.md quotes them.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

#ifdef CAF_VERSION_MAJOR
#include <caf/flow/multicaster.hpp>
#include <caf/scheduled_actor/flow.hpp>
#endif

namespace {

using namespace std::chrono_literals;

std::atomic<int> taken = 0;
std::atomic<int> stored = 0;

int work(int job) {
  std::this_thread::sleep_for(5ms);
  return job;
}

void store(int /*job*/) {
  ++stored;
}

caf::behavior job_queue() {
  return {[](caf::get_atom) { return work(++taken); }};
}

caf::behavior poller(caf::event_based_actor* self) {
  const auto queue = self->spawn(job_queue);
  const auto must_end = std::make_shared<bool>(false);
  self->set_exit_handler([must_end](const caf::exit_msg&) { *must_end = true; });
  self->send(self, caf::tick_atom_v);
  return {[=](caf::tick_atom) {
    if (*must_end)
      return self->quit(); // No job is under way now.
    self->request(queue, 10s, caf::get_atom_v).then([self](int job) {
      store(job);
      self->send(self, caf::tick_atom_v);
    });
  }};
}

caf::behavior file_writer() {
  return {[](int record) { store(work(record)); }, [](caf::flush_atom) { return caf::ok_atom_v; }};
}

caf::behavior journal(caf::event_based_actor* self) {
  const auto writer = self->spawn(file_writer);
  paxtor::adopt(self, writer);
  const int last_record = 0;
  self->set_exit_handler([=](const caf::exit_msg&) {
    self->send(writer, last_record);
    // The writer answers when it has handled all that came before.
    self->request(writer, 10s, caf::flush_atom_v).then([self](caf::ok_atom) { self->quit(); });
  });
  return {[=](int record) {
    self->send(writer, record);
    return record;
  }};
}

caf::behavior order(caf::event_based_actor* self) {
  const auto stock = paxtor::cluster::of(self->system()).name("stock", "stock");
  return {
    [=](int item) {
      const auto instance = caf::actor_cast<caf::actor>(self); // Not the named handle.
      self->request(stock, 1min, item, instance).then([](int amount) { store(amount); });
    },
    [](caf::get_atom, int item) { return item; },
  };
}

caf::behavior stock(caf::event_based_actor* self) {
  const auto database = self->spawn(job_queue);
  return {[=](int item, const caf::actor& order) {
    auto promise = self->make_response_promise<int>();
    self->request(database, 1min, caf::get_atom_v).then([=](int) mutable {
      self->request(order, 1min, caf::get_atom_v, item).then([promise](int amount) mutable {
        promise.deliver(amount);
      });
    });
    return promise;
  }};
}

#ifdef CAF_VERSION_MAJOR
struct pipeline_state {
  explicit pipeline_state(caf::event_based_actor* actor) : self(actor) {}

  caf::behavior make_behavior() {
    auto [worker, launch] = self->system().spawn_inactive();
    paxtor::adopt(self, worker);
    jobs.as_observable()
      .observe_on(worker)
      .map(work)
      .observe_on(self)
      .do_on_complete([this] { self->quit(); }) // Behind the last job.
      .for_each(store);
    return {
      [this](int job) { jobs.push(job); },
      [this](const caf::exit_msg&) { jobs.close(); },
    };
  }

  caf::event_based_actor* self;
  caf::flow::multicaster<int> jobs{self};
};
#endif

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
  options.move_timeout = 1h;
  if (options.name.starts_with("stock")) {
    paxtor::add_actor_type(config, "stock", stock);
    return;
  }
  paxtor::add_actor_type(config, "poller", poller, {.quits_when_ready = true});
  paxtor::add_actor_type(config, "journal", journal);
  paxtor::add_actor_type(config, "order", order);
#ifdef CAF_VERSION_MAJOR
  paxtor::add_actor_type(config, "pipeline", caf::actor_from_state<pipeline_state>,
                         caf::type_list_v<>, {.quits_when_ready = true});
#endif
}

struct service {
  paxtor::testing::test_cluster cluster{{.configure = configure}};
  paxtor::testing::test_node& caller = cluster.node("v1");

  service() { taken = stored = 0; }

  void move(const std::string& key) const {
    const auto error = cluster.host_of(key).cluster().drain_and_leave(1min);
    CHECK_MESSAGE(!error, paxtor::describe(error));
  }
};

} // namespace

TEST_CASE_FIXTURE(service, "a poller moves, and loses no job") {
  const auto handle = caller.cluster().name("k", "poller");
  const caf::scoped_actor self{caller.system()};
  const auto find_instance = [&] {
    caf::actor instance;
    caller.cluster()
      .whereis(self, handle, 1min)
      .receive([&](const paxtor::instance_whereabouts& at) { instance = at.instance; },
               [](const caf::error&) {});
    REQUIRE((instance != nullptr));
    return instance;
  };
  find_instance();
  cluster.wait_until("it polls", [] { return stored > 3; });
  move("k");
  const auto next = find_instance();
  self->send_exit(handle, caf::exit_reason::user_shutdown);
  self->wait_for(next);
  CHECK(stored == taken.load());
}

TEST_CASE_FIXTURE(service, "a child finishes its last writes") {
  for (int record = 0; record < 50; ++record)
    REQUIRE(caller.request<int>(caller.cluster().name("k", "journal"), record));
  move("k");
  CHECK(stored == 51);
}

TEST_CASE_FIXTURE(service, "partners that call back pass their drains beside one-way messages") {
  // The one-way messages take the handle that a call back by name would take.
  const auto* sender_node = &cluster.add_node("stock-1");
  std::string key = "order";
  SUBCASE("the caller moves") {}
  SUBCASE("its partner moves") {
    key = "stock";
    sender_node = &caller;
    cluster.add_node("stock-2");
  }
  int sent = 0;
  {
    // Three are always under way, so that no move finds a quiet moment.
    const std::jthread sender{[&](const std::stop_token& stop) {
      const auto handle = sender_node->cluster().name("order", "order");
      for (; !stop.stop_requested(); std::this_thread::sleep_for(2ms))
        if (sent < stored + 3)
          caf::anon_send(handle, ++sent);
    }};
    cluster.wait_until("they work", [] { return stored > 10; });
    move(key);
  }
  cluster.wait_until("all are done", [&] { return stored == sent; });
}

#ifdef CAF_VERSION_MAJOR
TEST_CASE_FIXTURE(service, "a flow finishes its jobs") {
  for (int job = 0; job < 300; ++job)
    REQUIRE(caller.request<void>(caller.cluster().name("k", "pipeline"), job));
  move("k");
  CHECK(stored == 300);
}
#endif
