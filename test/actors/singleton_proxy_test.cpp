#include <functional>
#include <thread>

#include "net/caf/remoting/remote_requests.hpp"
#include "test/actors/proxy_help.hpp"

PAXTOR_MESSAGE_TYPE(std::shared_ptr<void>)

namespace singleton_proxy_test {

namespace {

/// Whoever sends to it stays inside until it may go on.
struct slow_target final : net::passive_actor {
  explicit slow_target(caf::actor_config& cfg) : net::passive_actor(cfg) {}

  void take(caf::mailbox_element_ptr, net::executor*) override {
    inside = true;
    while (!go_on)
      std::this_thread::yield();
    inside = false;
  }
  const char* name() const override { return "test.slow"; }

  std::atomic<bool> inside{false};
  std::atomic<bool> go_on{false};
};

/// Calls a function on the sender's thread, and drops the message there.
struct callback final : net::passive_actor {
  callback(caf::actor_config& cfg, std::function<void()> what)
      : net::passive_actor(cfg), fn(std::move(what)) {}

  void take(caf::mailbox_element_ptr, net::executor*) override { fn(); }
  const char* name() const override { return "test.callback"; }

  std::function<void()> fn;
};

/// Content of a message, with `fn` as its destructor.
std::shared_ptr<void> when_destroyed(std::function<void()> fn) {
  return {nullptr, [fn = std::move(fn)](void*) { fn(); }};
}

} // namespace

TEST_CASE("the news of many handles holds up nothing else in the agent's mailbox") {
  fixture all;
  caf::scoped_actor agent{all.sys};
  all.table->resolver(caf::actor{agent});
  constexpr std::size_t many = 1000;
  for (std::size_t i = 0; i < many; ++i)
    all.handle(std::to_string(i));
  agent->send(agent, 1);
  std::size_t heard = 0;
  auto before_other = many;
  while (heard < many)
    agent->receive([&](actors::proxy_news_atom) { heard += all.table->take_news().size(); },
                   [&](int) { before_other = heard; });
  CHECK(before_other < many / 4);
}

TEST_CASE("a handle that is made when the node has left refuses at once") {
  fixture f;
  f.table->close(make_error(errc::not_joined));
  caf::scoped_actor self{f.sys};
  auto why = errc::none;
  self->request(f.handle(), std::chrono::seconds{10}, put_atom::value, 1, 1)
    .receive([] {}, [&](const caf::error& problem) { why = code_of(problem); });
  CHECK(why == errc::not_joined);
  // Nobody would ever take it out again.
  CHECK(f.table->size() == 0);
}

TEST_CASE("one handle for one name, and one proxy, another name has its own") {
  fixture f;
  const auto one = f.handle();
  const auto two = f.handle();
  const auto other = f.handle("\"banana\"");
  const auto typed = f.handle("\"apple\"", {"caf::replies_to<int>::with<int>"});
  CHECK(one == two);
  CHECK(one != other);
  CHECK(one != typed);
  CHECK(f.table->size() == 3);
  CHECK(f.notes->wanted == 0);
}

TEST_CASE("nothing is asked for before the first message, and then once") {
  fixture f;
  const auto handle = f.handle();
  CHECK(f.notes->wanted == 0);
  for (int i = 0; i < 10; ++i)
    caf::anon_send(handle, put_atom::value, 0, i);
  CHECK(until([&] { return f.notes->wanted == 1; }));
  CHECK(f.proxy_of(handle)->waiting() == 10);
}

TEST_CASE("messages of one sender arrive in order across waiting, direct and moved (I32)") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  const auto first = f.spawn_sink();
  const auto second = f.spawn_sink();
  constexpr int senders = 4;
  constexpr int each = 20'000;
  std::atomic<bool> go{false};
  std::vector<std::thread> threads;
  for (int s = 0; s < senders; ++s)
    threads.emplace_back([&, s] {
      while (!go)
        std::this_thread::yield();
      for (int i = 0; i < each; ++i) {
        // The buffer is bounded, and this is not about its bound.
        while (proxy->waiting() > 5000)
          std::this_thread::yield();
        caf::anon_send(handle, put_atom::value, s, i);
      }
    });
  go = true;
  for (int i = 0; i < 200; ++i) {
    proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(i % 2 == 0 ? first : second));
    std::this_thread::yield();
    proxy->disconnect();
    // I33: what the old target has is what it has.
  }
  proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(second));
  for (auto& one : threads)
    one.join();
  CHECK(until([&] { return *f.count == senders * each; }));
  CHECK(f.table->dropped() == 0);
  for (const auto& target : {first, second}) {
    std::vector<int> last(senders, -1);
    const auto flat = f.got(target);
    for (std::size_t i = 0; i + 1 < flat.size(); i += 2) {
      const auto sender = static_cast<std::size_t>(flat[i]);
      CHECK_MESSAGE(flat[i + 1] > last[sender], "sender " << sender);
      last[sender] = flat[i + 1];
    }
  }
}

TEST_CASE("after disconnect the old target gets nothing (I33)") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  const auto target = f.spawn_sink();
  std::atomic<bool> stop{false};
  std::vector<std::thread> threads;
  for (int s = 0; s < 3; ++s)
    threads.emplace_back([&, s] {
      for (int i = 0; !stop; ++i)
        if (proxy->waiting() < 5000)
          caf::anon_send(handle, put_atom::value, s, i);
    });
  proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  CHECK(until([&] { return *f.count > 1000; }));
  proxy->disconnect();
  const auto then = f.got(target).size();
  CHECK(until([&] { return proxy->waiting() > 100; }));
  CHECK(f.got(target).size() == then);
  stop = true;
  for (auto& one : threads)
    one.join();
}

TEST_CASE("disconnect waits for a sender that is inside the old target (I33)") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  const auto target = f.make<slow_target>();
  auto* slow = static_cast<slow_target*>(target->get());
  proxy->connect(target);
  std::thread sender{[&] { caf::anon_send(handle, put_atom::value, 0, 0); }};
  CHECK(until([&] { return slow->inside.load(); }));
  std::atomic<bool> gone{false};
  std::thread resolver{[&] {
    proxy->disconnect();
    CHECK_FALSE(slow->inside.load());
    gone = true;
  }};
  // Its target is taken away, and still it waits.
  CHECK(until([&] { return !proxy->connected(); }));
  std::this_thread::sleep_for(std::chrono::milliseconds{20});
  CHECK_FALSE(gone.load());
  slow->go_on = true;
  sender.join();
  resolver.join();
  CHECK(gone.load());
}

TEST_CASE(
  "lesson: a full handle refuses the newest message and says so, and drops none that waits") {
  // Akka's proxy drops the oldest.
  fixture f{4U << 20U};
  const auto handle = f.handle();
  int most = 0;
  for (; f.table->dropped() == 0; ++most)
    caf::anon_send(handle, put_atom::value, 0, most);
  --most;
  CHECK(most > 15'000);
  CHECK(most <= 16'384);
  for (int i = 1; i < 7; ++i)
    caf::anon_send(handle, put_atom::value, 0, 0);
  CHECK(f.table->dropped() == 7);
  caf::scoped_actor self{f.sys};
  auto code = errc::none;
  self->request(handle, caf::infinite, caf::get_atom_v)
    .receive([](const std::vector<int>&) {}, [&](const caf::error& why) { code = code_of(why); });
  CHECK(code == errc::overloaded);
  CHECK(f.table->dropped() == 7);
  const auto target = f.spawn_sink();
  f.proxy_of(handle)->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  CHECK(until([&] { return *f.count == most; }));
  const auto got = f.got(target);
  REQUIRE(got.size() == 2 * static_cast<std::size_t>(most));
  for (int i = 0; i < most; ++i)
    CHECK(got[2 * static_cast<std::size_t>(i) + 1] == i);
}

TEST_CASE("a handle keeps a long backlog, and counts all of it if it is refused") {
  constexpr int many = 100'000;
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  for (int i = 0; i < many; ++i)
    caf::anon_send(handle, put_atom::value, 0, i);
  const caf::scoped_actor self{f.sys};
  auto request = self->request(handle, caf::infinite, caf::get_atom_v);
  REQUIRE(proxy->waiting() == many + 1);
  proxy->refuse(errc::no_host, "no host");
  CHECK(proxy->waiting() == 0);
  auto code = errc::none;
  request.receive([](const std::vector<int>&) {},
                  [&](const caf::error& why) { code = code_of(why); });
  CHECK(code == errc::no_host);
  CHECK(net::memory_gauge::all_backlogs() == 0);
  CHECK(until([&] { return f.table->dropped() == many; }));
}

TEST_CASE("a handle's buffer counts bytes, and has room again when they are gone") {
  fixture f{8U << 20U};
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  const std::string megabyte(std::size_t{1} << 20, 'x');
  for (std::uint64_t round = 0; round < 2; ++round) {
    for (int i = 0; i < 9; ++i)
      caf::anon_send(handle, put_atom::value, handle, megabyte);
    CHECK(proxy->waiting() == 8);
    CHECK(f.table->dropped() == round * 9 + 1);
    proxy->refuse(errc::no_host, "no host");
  }
  // An empty buffer takes a message of any size.
  caf::anon_send(handle, std::string(9 * megabyte.size(), 'x'));
  CHECK(proxy->waiting() == 1);
}

TEST_CASE("what is refused is answered, and the next message asks again") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  caf::scoped_actor self{f.sys};
  auto request = self->request(handle, caf::infinite, caf::get_atom_v);
  caf::anon_send(handle, put_atom::value, 0, 0);
  CHECK(until([&] { return f.notes->wanted == 1; }));
  proxy->refuse(errc::no_host, "none");
  auto code = errc::none;
  request.receive([](const std::vector<int>&) {},
                  [&](const caf::error& why) { code = code_of(why); });
  CHECK(code == errc::no_host);
  CHECK(f.table->dropped() == 1);
  caf::anon_send(handle, put_atom::value, 0, 0);
  CHECK(until([&] { return f.notes->wanted == 2; }));
}

TEST_CASE("a request whose sender has ended while it waited is dropped and counted") {
  fixture f;
  const auto handle = f.handle();
  const auto target = f.spawn_sink();
  {
    caf::scoped_actor gone{f.sys};
    (void)gone->request(handle, caf::infinite, put_atom::value, 0, 0);
    gone->send(handle, put_atom::value, 0, 1);
  }
  caf::scoped_actor self{f.sys};
  auto request = self->request(handle, caf::infinite, caf::get_atom_v);
  f.proxy_of(handle)->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  std::vector<int> got;
  request.receive([&](const std::vector<int>& all) { got = all; }, ::test::only_note_error);
  CHECK(got == std::vector<int>{0, 1});
  CHECK(f.table->dropped() == 1);
}

TEST_CASE("handle: the destructor of a dropped message does not run on the agent's thread (F6)") {
  std::atomic<std::thread::id> thread;
  fixture f;
  const auto handle = f.handle();
  {
    caf::scoped_actor gone{f.sys};
    (void)gone->request(handle, caf::infinite,
                        when_destroyed([&] { thread = std::this_thread::get_id(); }));
  }
  SUBCASE("its sender has ended") {
    f.proxy_of(handle)->connect(caf::actor_cast<caf::strong_actor_ptr>(f.spawn_sink()));
  }
  SUBCASE("it is refused") {
    f.proxy_of(handle)->refuse(errc::no_host, "none");
  }
  CHECK(until([&] { return thread != std::thread::id{}; }));
  CHECK((thread != std::this_thread::get_id()));
}

TEST_CASE("handle: the destructor of a message that the target drops may send to the same name") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  caf::anon_send(handle, when_destroyed([&] { caf::anon_send(handle, 1); }));
  proxy->connect(f.make<callback>([&] { ++*f.count; }));
  CHECK(*f.count == 2);
  // The handle still asks when it needs a target again.
  proxy->disconnect();
  caf::anon_send(handle, 2);
  CHECK(until([&] { return f.notes->wanted == 2; }));
}

TEST_CASE(
  "handle: a delayed message to another node passes while the queue of CAF's clock is full") {
  fixture f;
  const auto handle = f.handle();
  const auto nobody = f.make<callback>([] {});
  const auto link = f.make<net::remote_requests>(nobody);
  f.proxy_of(handle)->connect(caf::actor_cast<caf::strong_actor_ptr>(f.spawn_sink()), link);
  const auto set_timer = [&](const caf::strong_actor_ptr& whose) {
    f.sys.clock().schedule_message(
      f.sys.clock().now(), whose,
      net::make_element(nullptr, caf::make_message_id(), caf::make_message(1)));
  };
  std::atomic<bool> sent = false;
  set_timer(f.make<callback>([&] {
    // Only this thread empties the queue, and whoever finds it full waits.
    constexpr int capacity = 63;
    for (int i = 0; i < capacity; ++i)
      set_timer(nobody);
    caf::anon_send(handle, put_atom::value, 0, 0);
    sent = true;
  }));
  CHECK(until([&] { return sent && *f.count == 1; }));
  static_cast<net::remote_requests*>(link->get())->end();
}

TEST_CASE("messages that are no requests are lost until their host says that it has them") {
  fixture f;
  const auto target = caf::actor_cast<caf::strong_actor_ptr>(f.spawn_sink());
  const auto requests = [&](const caf::actor& host) {
    return f.make<net::remote_requests>(caf::actor_cast<caf::strong_actor_ptr>(host));
  };
  const auto send = [&](const caf::strong_actor_ptr& by, int count) {
    auto taken = true;
    for (int i = 0; i < count; ++i) {
      auto what = net::make_element(nullptr, caf::make_message_id(),
                                    caf::make_message(put_atom::value, 0, i));
      taken = static_cast<net::remote_requests*>(by->get())->pass_on(what, target.get(), nullptr)
              && taken;
    }
    return taken;
  };
  auto asked = std::make_shared<std::atomic<int>>(0);
  const auto host = f.sys.spawn([asked](caf::event_based_actor*) -> caf::behavior {
    return {[asked](caf::get_atom) { ++*asked; }};
  });
  // As CAF answers for a node that has died.
  auto bounced = std::make_shared<std::atomic<int>>(0);
  const auto dead = f.sys.spawn([bounced](caf::event_based_actor*) -> caf::behavior {
    return {[bounced](caf::get_atom) -> caf::result<int> {
      ++*bounced;
      return caf::sec::request_receiver_down;
    }};
  });
  const auto mute = f.sys.spawn([](caf::event_based_actor* self) -> caf::behavior {
    self->set_default_handler(caf::skip);
    return {[](int) {}};
  });
  const auto to_host = requests(host);
  const auto to_mute = requests(mute);
  CHECK(send(to_host, 5));
  CHECK(send(to_mute, 5));
  CHECK(until([&] { return *f.count == 10 && *asked > 0; }));
  CHECK(send(to_host, 5));
  auto* known = static_cast<net::remote_requests*>(to_host->get());
  CHECK(until([&] { return known->unconfirmed() == 0; }));
  CHECK(known->end() == 0);
  CHECK(static_cast<net::remote_requests*>(to_mute->get())->end() == 5);
  CHECK(!send(to_host, 1));
  const auto to_dead = requests(dead);
  CHECK(send(to_dead, 5));
  CHECK(until([&] { return *bounced > 1; }));
  CHECK(static_cast<net::remote_requests*>(to_dead->get())->end() == 5);
  caf::anon_send_exit(dead, caf::exit_reason::kill);
  caf::anon_send_exit(host, caf::exit_reason::kill);
  caf::anon_send_exit(mute, caf::exit_reason::kill);
}

TEST_CASE("the end of the target is told once, and messages wait again") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  const auto target = f.spawn_sink();
  proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  CHECK(proxy->connected());
  caf::anon_send_exit(target, caf::exit_reason::kill);
  CHECK(until([&] { return f.notes->lost == 1; }));
  CHECK(!proxy->connected());
  caf::anon_send(handle, put_atom::value, 0, 1);
  CHECK(proxy->waiting() == 1);
  // Connecting to somebody dead is noticed at once, and loses nothing.
  proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  CHECK(until([&] { return f.notes->lost == 2; }));
  const auto next = f.spawn_sink();
  caf::anon_send(handle, put_atom::value, 0, 2);
  proxy->connect(caf::actor_cast<caf::strong_actor_ptr>(next));
  CHECK(until([&] { return f.got(next) == std::vector<int>{0, 1, 0, 2}; }));
}

TEST_CASE("an exit message waits, until the resolver knows whether there is anything to end") {
  fixture f;
  const auto handle = f.handle();
  const auto proxy = f.proxy_of(handle);
  caf::anon_send_exit(handle, caf::exit_reason::kill);
  CHECK(until([&] { return f.notes->wanted == 1; }));
  CHECK(proxy->exit_comes_first());
  proxy->drop_first_exits();
  CHECK(proxy->waiting() == 0);
  CHECK(f.table->dropped() == 0);
  caf::anon_send(handle, put_atom::value, 0, 0);
  CHECK(until([&] { return f.notes->wanted == 2; }));
  CHECK_FALSE(proxy->exit_comes_first());
  const auto target = f.spawn_sink();
  f.proxy_of(handle)->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  // They go to the singleton if there is one.
  caf::anon_send_exit(handle, caf::exit_reason::kill);
  CHECK(until([&] { return f.notes->lost == 1; }));
}

TEST_CASE("the last handle tells the resolver, what waits stays with the proxy") {
  fixture f;
  std::shared_ptr<actors::proxy_state> proxy;
  {
    auto handle = f.handle();
    auto second = handle;
    proxy = f.proxy_of(handle);
    caf::anon_send(handle, put_atom::value, 0, 0);
    handle = nullptr;
    CHECK(f.notes->idle == 0);
  }
  CHECK(until([&] { return f.notes->idle == 1; }));
  CHECK(proxy->waiting() == 1);
  // A new handle for the name is the same proxy; it keeps the table from forgetting it.
  const auto again = f.handle();
  CHECK(f.proxy_of(again) == proxy);
  CHECK(!f.table->retire(proxy));
}

TEST_CASE("an unused proxy can be retired") {
  fixture f;
  std::shared_ptr<actors::proxy_state> proxy;
  {
    const auto handle = f.handle();
    proxy = f.proxy_of(handle);
  }
  CHECK(f.table->retire(proxy));
  CHECK(f.table->size() == 0);
}

TEST_CASE("monitors and links of a handle see the node leave, not the singleton end") {
  fixture f;
  const auto handle = f.handle();
  const auto target = f.spawn_sink();
  f.proxy_of(handle)->connect(caf::actor_cast<caf::strong_actor_ptr>(target));
  caf::scoped_actor self{f.sys};
  self->monitor(handle);
  caf::anon_send_exit(target, caf::exit_reason::kill);
  CHECK(until([&] { return f.notes->lost == 1; }));
  f.table->close(make_error(errc::not_joined));
  auto reason = errc::none;
  self->receive([&](const caf::down_msg& down) { reason = code_of(down.reason); });
  CHECK(reason == errc::not_joined);
  auto code = errc::none;
  self->request(handle, caf::infinite, caf::get_atom_v)
    .receive([](const std::vector<int>&) {}, [&](const caf::error& why) { code = code_of(why); });
  CHECK(code == errc::not_joined);
  // Also a handle that is made afterwards.
  self->request(f.handle("\"late\""), caf::infinite, caf::get_atom_v)
    .receive([](const std::vector<int>&) {}, [&](const caf::error& why) { code = code_of(why); });
  CHECK(code == errc::not_joined);
}

TEST_CASE("a handle outlives its actor system") {
  caf::actor handle;
  {
    fixture f;
    handle = f.handle();
    caf::anon_send(handle, put_atom::value, 0, 0);
  }
  CHECK(handle != nullptr);
  handle = nullptr;
}

} // namespace singleton_proxy_test
