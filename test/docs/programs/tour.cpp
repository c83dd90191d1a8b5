/// \file
/// The calls that the guides in docs/guide show: options of locks and singletons, entries, lists
/// and queries. It runs alone, as a cluster of one, and compiles with CAF 0.17.6 and 1.1.

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include <caf/all.hpp>
#include <nlohmann/json.hpp>
#include <paxtor/admin.hpp>
#include <paxtor/document.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

bool failed = false;

void report(const caf::error& error) {
  std::cerr << paxtor::describe(error) << '\n';
  failed = true;
}

/// Passes errors to `report`.
const auto on_error = [](const caf::error& error) { report(error); };

void expect(bool condition, const char* claim) {
  std::cout << (condition ? "ok: " : "FAILED: ") << claim << '\n';
  failed = failed || !condition;
}

caf::behavior writer(caf::event_based_actor* self, const paxtor::cluster& cluster) {
  // .await handles no other message before the answer. .then would.
  cluster.lock(self, "ledger")
    .await(
      [self](const paxtor::grant& grant) {
        // From here until this actor ends, it is the only owner of "ledger".
        self->become([grant](caf::get_atom) { return grant.token(); });
      },
      [self](const caf::error& error) { self->quit(error); });
  return {[](caf::get_atom) { return std::uint64_t{0}; }};
}

void locks(caf::scoped_actor& self, const paxtor::cluster& cluster) {
  const auto owner = self->spawn(writer, cluster);
  self->request(owner, 30s, caf::get_atom_v)
    .receive([](std::uint64_t token) { expect(token > 0, "the writer has a token"); }, on_error);

  std::string holder;
  cluster.why(self, "ledger")
    .receive(
      [&](const paxtor::lock_report& lock) {
        if (lock.holder)
          holder = lock.holder->node;
      },
      on_error);
  expect(holder == cluster.node_name(), "this node holds the ledger");

  auto busy = false;
  cluster.with_lock(self, "ledger", [](const paxtor::grant&) {}, {.try_once = true})
    .receive([] {},
             [&](const caf::error& error) { busy = paxtor::code_of(error) == paxtor::errc::busy; });
  expect(busy, "a second owner is refused");
  caf::anon_send_exit(owner, caf::exit_reason::user_shutdown);

  const auto transfer = [](const paxtor::grant& grant) {
    // Both keys are held here. The function may block.
    return grant.token();
  };
  cluster.with_lock(self, {"account/1", "account/2"}, transfer, {.deadline = 20s, .note = "pay"})
    .receive([](std::uint64_t token) { std::cout << "paid with token " << token << '\n'; },
             on_error);
}

void lock_state(caf::scoped_actor& self, const paxtor::cluster& cluster) {
  auto& sys = self->home_system();
  const auto import_batch = [&](const paxtor::grant& grant) {
    caf::scoped_actor helper{sys};
    int offset = 0;
    caf::error failure;
    const auto keep_error = [&](const caf::error& error) { failure = error; };
    cluster.load(helper, grant, "import")
      .receive(
        [&](const paxtor::document& state) {
          if (state.found)
            offset = state.value.at("offset");
        },
        keep_error);
    if (failure)
      return failure;
    // Import the 100 rows from `offset` here. Then save how far the work has come.
    cluster.save(helper, grant, "import", {{"offset", offset + 100}})
      .receive([](const paxtor::save_report&) {}, keep_error);
    return failure;
  };
  cluster.with_lock(self, "import", import_batch).receive([] {}, on_error);
  cluster.with_lock(self, "import", import_batch).receive([] {}, on_error);
  cluster.load(self, "import")
    .receive(
      [](const paxtor::document& state) {
        expect(state.value == nlohmann::json{{"offset", 200}}, "the second holder goes on");
      },
      on_error);
}

caf::behavior counter(int start) {
  return {[count = start](caf::add_atom, int amount) mutable { return count += amount; }};
}

void singletons(caf::scoped_actor& self, const paxtor::cluster& cluster) {
  const nlohmann::json key = {"visits", 7};
  const auto visits = cluster.name(key, "counter", caf::make_message(100),
                                   {.labels = {{"disk", "ssd"}}, .restart_on_failure = true});
  int total = 0;
  self->request(visits, 30s, caf::add_atom_v, 1).receive([&](int sum) { total = sum; }, on_error);
  expect(total == 101, "the counter starts with its argument");

  const auto scheduler =
    cluster.name("scheduler", "counter", caf::make_message(0), {.always_on = true});
  self->request(scheduler, 30s, caf::add_atom_v, 1)
    .receive([&](int sum) { total = sum; }, on_error);
  expect(total == 1, "the always-on counter runs");
}

void entries(caf::scoped_actor& self, const paxtor::cluster& cluster) {
  std::vector<int> answers;
  for (const int shards : {16, 32}) {
    // Both calls answer 16: the first value stays.
    cluster.put(self, "settings", "shards", shards)
      .receive([&](const paxtor::document& chosen) { answers.push_back(chosen.value.get<int>()); },
               on_error);
  }
  expect(answers == std::vector<int>{16, 16}, "the first value stays");

  auto found = false;
  cluster.get(self, "settings", "shards")
    .receive([&](const paxtor::document& entry) { found = entry.found; }, on_error);
  expect(found, "get finds the entry");

  // This entry is erased when `self` ends.
  cluster.put(self, "workers", cluster.node_name(), {{"port", 8080}}, {.owned = true})
    .receive([](const paxtor::document&) {}, on_error);

  std::vector<std::string> workers;
  std::string after;
  do {
    cluster.list_entries(self, "workers", {.after = after})
      .receive(
        [&](const paxtor::entry_list& page) {
          for (const auto& entry : page.entries)
            workers.push_back(entry.key); // JSON text
          after = page.next;
        },
        [&](const caf::error& error) {
          report(error);
          after.clear();
        });
  } while (!after.empty());
  expect(workers == std::vector<std::string>{"\"a\""}, "the list has the owned entry");

  auto erased = false;
  paxtor::admin{cluster}
    .erase_entry(self, "settings", "shards", {.if_value = "16"})
    .receive([&](const paxtor::erase_report& result) { erased = result.erased; }, on_error);
  expect(erased, "the unchanged entry is erased");
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this, {.name = "a",
                         .listen = "127.0.0.1:0",
                         .voters = {"a=127.0.0.1:0"},
                         .labels = {"disk=ssd"},
                         .memory = true});
    paxtor::add_actor_type(*this, "counter", counter);
  }
};

void caf_main(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    report(cluster.error());
    return;
  }
  caf::scoped_actor self{sys};
  locks(self, *cluster);
  lock_state(self, *cluster);
  singletons(self, *cluster);
  entries(self, *cluster);
}

} // namespace

int main(int argc, char** argv) {
  const auto status = caf::exec_main(caf_main, argc, argv);
  return failed ? 1 : status;
}
