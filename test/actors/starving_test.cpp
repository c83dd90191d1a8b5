// F6: what a user's actors do to the scheduler costs nobody a lease.

#include <atomic>
#include <future>
#include <memory>
#include <vector>

#include "actors/common/boot_clock.hpp"
#include "test/actors/nodes.hpp"

namespace starving_test {

using namespace test;

namespace {

constexpr auto ttl = 2000ms;

/// Actors that keep threads of the scheduler: their handlers do not return before this ends.
class hogs {
public:
  hogs() : free_(release_.get_future().share()) {}
  ~hogs() { release_.set_value(); }
  hogs(const hogs&) = delete;
  hogs& operator=(const hogs&) = delete;

  void spawn(caf::actor_system& sys, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      // Some have their turn only after this has ended.
      auto hog = sys.spawn([busy = busy_, free = free_](caf::event_based_actor*) -> caf::behavior {
        return {[busy, free](inc_atom) {
          ++*busy;
          free.wait();
        }};
      });
      caf::anon_send(hog, inc_atom::value);
    }
  }

  /// All threads of the schedulers of these. Waits until they are taken.
  void take_all(const std::vector<node*>& of) {
    std::size_t threads = 0;
    for (const auto* one : of) {
      // More than there are threads: what is freed is taken again.
      const auto mine = caf::get_or(one->cfg, "scheduler.max-threads", std::size_t{0});
      threads += mine;
      spawn(*one->sys, 2 * mine);
    }
    REQUIRE(eventually([&] { return busy() == threads; }));
  }

  [[nodiscard]] std::size_t busy() const { return *busy_; }

private:
  std::promise<void> release_;
  std::shared_future<void> free_;
  std::shared_ptr<std::atomic<std::size_t>> busy_ = std::make_shared<std::atomic<std::size_t>>(0);
};

/// A singleton with a thread of its own.
void blocking_echo(caf::blocking_actor* self) {
  bool lives = true;
  self->receive_while(lives)([](inc_atom, int x) { return x; },
                             [&lives](const caf::exit_msg&) { lives = false; });
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "blocking-echo", blocking_echo);
  });
  return true;
}();

} // namespace

TEST_CASE("hogs of all scheduler threads cost no lease (F6)") {
  nodes cluster{1, ttl};
  auto& x = cluster.add("x");
  owner held{x, "apple"};
  REQUIRE(held.result().ok());
  hogs all;
  all.take_all({&cluster[0], &x});
  const auto threads = all.busy();
  // Longer than a lease: without a renewal the watchdog would end this test. What is asked in the
  // meantime is answered, too.
  const auto end = paxtor::actors::boot_now() + ttl + ttl / 2;
  caf::scoped_actor self{*x.sys};
  int number = 0;
  while (paxtor::actors::boot_now() < end)
    REQUIRE(wait<paxtor::document>(x.api.put(self, "kept", ++number, 1)).ok());
  CHECK(all.busy() == threads);
  CHECK(held.result().value.valid());
  CHECK(!held.ended());
  CHECK(x.api.status().lease.fences == 0);
}

TEST_CASE("hogs of all scheduler threads keep no message from a singleton that has its own (F6)") {
  REQUIRE(added);
  nodes cluster{1};
  auto& a = cluster[0];
  auto& x = cluster.add("x");
  hogs all;
  all.take_all({&a, &x});
  caf::scoped_actor self{*a.sys};
  const auto echo = a.api.name("echo", "blocking-echo");
  for (int i = 0; i < 3; ++i)
    REQUIRE(wait<int>(self->request(echo, 10s, inc_atom::value, i)).value == i);
  CHECK(wait<paxtor::whereabouts>(a.api.whereis(self, "echo", "blocking-echo")).value.node == "x");
}

} // namespace starving_test
