// The storage actor: group commit, and snapshots in parts between other writes. And voters that
// make snapshots beside their learners.

#include <algorithm>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <sys/wait.h>
#include <unistd.h>

#include "actors/roles/disk_watch.hpp"
#include "actors/roles/storage_actor.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "net/caf/runtime/version.hpp"
#include "test/actors/caf_help.hpp"
#include "test/actors/folder.hpp"
#include "test/actors/voter_help.hpp"

namespace storage_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

/// A store that notes what it is asked for, and calls somebody at each part of a snapshot.
class noting_store final : public storage::store {
public:
  static constexpr int parts = 5;

  storage::loaded load() override { return {}; }

  storage::result append(const std::vector<paxos::write>& writes) override {
    note("append " + std::to_string(writes.size()));
    return {failure};
  }

  storage::part_written write_part(const paxos::write_snapshot& what) override {
    note("part of " + to_string(what.upto));
    ++written_;
    if (on_part)
      on_part(written_);
    return {{}, written_ % parts == 0};
  }

  const std::string& describe() const override { return describe_; }
  bool volatile_store() const override { return false; }

  std::vector<std::string> notes() const {
    std::lock_guard guard{mutex_};
    return notes_;
  }

  std::function<void(int)> on_part;
  std::string failure; ///< of each append

private:
  void note(const std::string& what) {
    std::lock_guard guard{mutex_};
    notes_.push_back(what);
  }

  mutable std::mutex mutex_;
  std::vector<std::string> notes_;
  std::string describe_ = "noting";
  int written_ = 0;
};

actors::write_order order(std::uint64_t id, paxos::write_op what) {
  return {{paxos::write{write_id{id}, {std::move(what)}}}, nullptr};
}

paxos::write_op snapshot(std::uint64_t upto) {
  return paxos::write_snapshot{slot{upto}, paxtor::index{upto}, {}, blob{std::string{"image"}}};
}

paxos::write_op promise() {
  return paxos::write_promise{{1, voter_id{1}}};
}

/// A storage actor that writes to a noting_store.
struct noting_storage {
  node_config config;
  caf::actor_system system{config};
  std::unique_ptr<noting_store> own = std::make_unique<noting_store>();
  noting_store& store = *own;
  caf::actor storage = net::spawn_own_thread<actors::storage_actor>(
    system, "a", std::make_shared<actors::store_access>(std::move(own)),
    std::make_shared<net::peer_table>());
};

} // namespace

TEST_CASE("storage: a disk that hangs is lost only when the others have gone on for a minute") {
  using news = actors::disk_watch::news;
  actors::disk_watch watch{1s};
  const auto quiet_for = [&](int looks, std::uint64_t write, slot decided) {
    while (looks-- > 0)
      REQUIRE(watch.look(write, decided) == news::none);
  };
  quiet_for(100, 0, slot{1});
  // Slow, and always busy.
  for (std::uint64_t write = 1; write <= 30; ++write)
    quiet_for(5, write, slot{write});
  CHECK(watch.look(30, slot{31}) == news::stalled);
  for (std::uint64_t i = 1; i <= 59; ++i)
    quiet_for(1, 30, slot{31 + i});
  // Another voter is lost: the leases need this one.
  quiet_for(1000, 30, slot{90});
  SUBCASE("the others go on again") {
    CHECK(watch.look(30, slot{91}) == news::lost);
  }
  SUBCASE("it answers") {
    CHECK(watch.look(31, slot{91}) == news::recovered);
    CHECK(watch.waited() == 0s);
  }
}

TEST_CASE("storage: whoever writes while a snapshot is written waits for one part of it") {
  noting_storage all;
  auto& system = all.system;
  auto& store = all.store;
  const auto& storage = all.storage;
  {
    caf::scoped_actor learner{system};
    caf::scoped_actor acceptor{system};
    std::mutex mutex;
    // On the storage actor's thread: an order arrives while each of the parts is being written.
    store.on_part = [&](int nth) {
      std::lock_guard guard{mutex};
      if (nth < 2 * noting_store::parts)
        ::test::send_as(caf::actor_cast<caf::actor>(acceptor.ptr()), storage,
                        order(static_cast<std::uint64_t>(nth), promise()));
    };
    // What the learner orders behind its snapshots waits for them: `written` covers all before.
    learner->send(storage, order(1, snapshot(7)));
    learner->send(storage, order(2, snapshot(9)));
    learner->send(storage, order(3, promise()));
    std::vector<std::uint64_t> told;
    for (int i = 0; i < 3; ++i)
      learner->receive([&](const actors::written& done) { told.push_back(done.upto.value); },
                       caf::after(10s) >> [] { FAIL("not written"); });
    CHECK(told == std::vector<std::uint64_t>{1, 2, 3});
    for (std::uint64_t nth = 1; nth < 2 * noting_store::parts; ++nth)
      acceptor->receive([&](const actors::written& done) { CHECK(done.upto.value == nth); },
                        caf::after(10s) >> [] { FAIL("not written"); });
    std::vector<std::string> expected;
    for (const std::string upto : {"7", "9"})
      for (int i = 0; i < noting_store::parts; ++i) {
        expected.push_back("part of " + upto);
        expected.emplace_back("append 1");
      }
    // The last one is the learner's own.
    CHECK(store.notes() == expected);
    learner->send(storage, net::stop_atom::value);
    learner->wait_for(storage);
  }
}

TEST_CASE("storage: orders that wait share a sync, up to 4 MiB") {
  noting_storage all;
  const caf::scoped_actor learner{all.system};
  const caf::scoped_actor acceptor{all.system};
  // They arrive while the storage actor is busy. With its row, each has exactly 1 MiB.
  all.store.on_part = [&](int nth) {
    if (nth != noting_store::parts)
      return;
    const auto sender = caf::actor_cast<caf::actor>(acceptor.ptr());
    const paxos::accepted_value value{{}, blob{std::string((1U << 20) - 64, 'x')}};
    ::test::send_as(sender, all.storage, actors::write_order{});
    for (std::uint64_t id = 1; id <= 6; ++id)
      ::test::send_as(sender, all.storage, order(id, paxos::write_accepted{slot{id}, value}));
  };
  learner->send(all.storage, order(1, snapshot(7)));
  for (std::uint64_t id = 1; id <= 6; ++id)
    acceptor->receive([&](const actors::written& done) { CHECK(done.upto.value == id); },
                      caf::after(10s) >> [] { FAIL("not written"); });
  std::vector<std::string> expected(noting_store::parts, "part of 7");
  expected.insert(expected.end(), {"append 4", "append 2"});
  CHECK(all.store.notes() == expected);
  learner->send(all.storage, net::stop_atom::value);
  learner->wait_for(all.storage);
}

TEST_CASE("storage: L1: a write that fails ends the process, and is never acknowledged") {
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    noting_storage all;
    all.store.failure = "a planted failure";
    const caf::scoped_actor acceptor{all.system};
    acceptor->send(all.storage, order(1, promise()));
    acceptor->receive([](const actors::written&) {}, caf::after(30s) >> [] {});
    ::_exit(0);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK((WIFEXITED(status) && WEXITSTATUS(status) == 70));
}

TEST_CASE("voters: only a disk and a history get a thread, and a formed store names its cluster") {
  for (const bool kept : {false, true}) {
    CAPTURE(kept);
    node_config config;
    caf::actor_system system{config};
    actors::voter_setup setup;
    setup.name = "a";
    setup.initial_names = {"a"};
    setup.peers = std::make_shared<net::peer_table>();
    setup.store = kept ? std::make_shared<pretended_disk>(voter_id{1})
                       : std::make_shared<storage::memory_store>(voter_id{1});
    setup.history.bytes = kept ? 1 : 0;
    const paxos::write_formation formation{cluster_id{5}, {{{voter_id{1}, "a"}}}, kept};
    REQUIRE(setup.store->append(order(1, formation).writes).ok());
    const auto voter = actors::spawn_voter(system, std::move(setup));
    REQUIRE(voter);
    CHECK((voter->storage != nullptr) == kept);
    CHECK((voter->history != nullptr) == kept);
    CHECK(voter->cluster.valid() == kept);
    CHECK(net::stop_and_wait(system, {voter->supervisor}, 10s));
    CHECK(net::settle(system, 10s));
  }
}

TEST_CASE("voters: none starts on a store that is unreadable, newer, or another node's") {
  node_config config;
  caf::actor_system system{config};
  const auto refusal = [&system](std::unique_ptr<storage::store> store) {
    actors::voter_setup setup;
    setup.name = "a";
    setup.initial_names = {"a"};
    setup.peers = std::make_shared<net::peer_table>();
    setup.store = std::move(store);
    const auto spawned = actors::spawn_voter(system, std::move(setup));
    REQUIRE_FALSE(spawned);
    return describe(spawned.error());
  };
  const auto store_with = [](paxos::write_op content) {
    auto store = std::make_unique<storage::memory_store>(voter_id{1});
    REQUIRE(store->append(order(1, std::move(content)).writes).ok());
    return store;
  };
  const ::test::folder empty;
  CHECK(refusal(std::make_unique<storage::sqlite_store>(empty.path / "none", voter_id{1}))
          .find("does the directory exist")
        != std::string::npos);
  CHECK(refusal(store_with(snapshot(7))).find("another version") != std::string::npos);
  const paxos::write_formation formed{cluster_id{5}, {{{voter_id{1}, "b"}}}, true};
  CHECK(refusal(store_with(formed)).find("belongs to node 'b'") != std::string::npos);
}

namespace {

struct noting_hook final : actors::written_hook {
  void written(write_id upto) override {
    std::lock_guard guard{mutex};
    told.push_back(upto.value);
    thread = std::this_thread::get_id();
    changed.notify_all();
  }
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<std::uint64_t> told;
  std::thread::id thread;
};

} // namespace

TEST_CASE("storage: a hook hears on the storage actor's thread that a write is durable") {
  noting_storage all;
  auto& system = all.system;
  auto& store = all.store;
  const auto& storage = all.storage;
  caf::scoped_actor acceptor{system};
  const auto hook = std::make_shared<noting_hook>();
  auto hooked = order(1, promise());
  hooked.told = hook;
  acceptor->send(storage, hooked);
  {
    std::unique_lock guard{hook->mutex};
    REQUIRE(hook->changed.wait_for(guard, 10s, [&] { return !hook->told.empty(); }));
    CHECK(hook->told == std::vector<std::uint64_t>{1});
    CHECK(hook->thread != std::this_thread::get_id());
  }
  CHECK(store.notes() == std::vector<std::string>{"append 1"});
  // In its place comes no message: the next one is that of the order without a hook.
  acceptor->send(storage, order(2, promise()));
  acceptor->receive([&](const actors::written& done) { CHECK(done.upto.value == 2); },
                    caf::after(10s) >> [] { FAIL("not written"); });
  acceptor->send(storage, net::stop_atom::value);
  acceptor->wait_for(storage);
}

namespace {

/// Voters with small bounds commit enough for some snapshots each.
template <class Store>
void make_snapshots() {
  paxos::limits bounds;
  bounds.snapshot_entries = 20;
  bounds.slots_kept = 5;
  const auto ports = free_ports({"a", "b", "c"});
  std::map<std::string, std::unique_ptr<voter_node>> nodes;
  std::uint64_t n = 1;
  std::vector<net::hub_options::target> targets;
  for (const auto& [name, port] : ports) {
    nodes[name] = std::make_unique<voter_node>(name, n, ports,
                                               std::make_unique<Store>(voter_id{1000 + n}), bounds);
    targets.push_back({name, at(port)});
    ++n;
  }
  for (auto& [name, node] : nodes)
    REQUIRE(eventually([&, &node = node] { return node->events->count("formed") == 1; }, 20s));
  const auto cluster = cluster_id{std::stoull(nodes.begin()->second->events->all().at(0).text)};
  client user{50, targets};
  registry::open_session open;
  open.node = node_id{50};
  open.name = "client";
  open.ttl_ms = 3000;
  const auto session = user.ask(open, seq{1}, cluster);
  REQUIRE(session);
  REQUIRE(session->code == registry::status::ok);
  user.keep(session->opened);
  for (std::uint64_t i = 2; i <= 80; ++i) {
    registry::put put;
    put.from = {session->opened, seq{i}, seq{i}};
    put.bucket = "test";
    put.key = term::from_canonical("\"k" + std::to_string(i) + "\"");
    put.value = std::to_string(i);
    const auto stored = user.ask(put, seq{i}, cluster);
    REQUIRE(stored);
    CHECK(stored->code == registry::status::ok);
  }
  for (auto& [name, node] : nodes) {
    CAPTURE(name);
    CHECK(eventually(
      [&, &node = node] {
        const auto now = node->status();
        return now.contains("learner") && now["learner"].value("snapshots", 0) >= 2
               && now["learner"].value("log_first", 0) > 20
               && now["acceptor"].value("truncated_upto", 0) > 15;
      },
      20s));
  }
}

} // namespace

TEST_CASE("voters: snapshots are made beside the learner, and the log is cut behind them") {
  make_snapshots<storage::memory_store>();
}

TEST_CASE("voters: the same with a store that only the storage actor touches, in parts") {
  make_snapshots<pretended_disk>();
}

} // namespace storage_test
