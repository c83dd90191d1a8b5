// `follow`, `observe`, `watch` and `subscribe` last as long as their actors.

#include <algorithm>
#include <future>
#include <map>
#include <mutex>
#include <stdexcept>
#include <string>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/subscription.hpp>

#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

namespace subscription_test {

using namespace test;
using namespace test::puppets;

namespace {

/// The texts that readers have got.
class journal {
public:
  std::ptrdiff_t add(const std::string& text) {
    const std::lock_guard guard{mutex_};
    texts_.push_back(text);
    return std::ranges::count(texts_, text);
  }
  [[nodiscard]] std::ptrdiff_t count(const std::string& text) {
    const std::lock_guard guard{mutex_};
    return std::ranges::count(texts_, text);
  }
  [[nodiscard]] bool gets(const std::string& text, std::ptrdiff_t times = 1) {
    return eventually([&] { return count(text) >= times; });
  }
  [[nodiscard]] std::vector<std::string> all() {
    const std::lock_guard guard{mutex_};
    return texts_;
  }
  void clear() {
    const std::lock_guard guard{mutex_};
    texts_.clear();
  }

private:
  std::mutex mutex_;
  std::vector<std::string> texts_;
};

journal heard;

/// Fails twice at the key "flaky", and always at the note "poison". It returns values.
caf::behavior failing_reader(paxtor::durable<int>* self) {
  const auto take = [](const std::string& text) {
    if (const auto times = heard.add(text); text == "poison" || (text == "\"flaky\"" && times <= 2))
      throw std::runtime_error{"on purpose"};
  };
  return {
    [self](caf::get_atom, int number) { return run_step(self, number), true; },
    [take](const paxtor::change_list& page) {
      for (const auto& change : page.changes)
        take(change.key);
      return true;
    },
    [take](const paxtor::holder_report& report) {
      for (const auto& holder : report.holders)
        take(holder.note);
      return true;
    },
    [take](const paxtor::event_list& news) {
      for (const auto& event : news.events)
        if (event.kind == paxtor::event_kind::lock_freed)
          take(event.key);
      return true;
    },
  };
}

caf::behavior publisher(self_ptr self) {
  const auto readers = std::make_shared<paxtor::subscribers>();
  return {
    [self, readers](caf::subscribe_atom, const caf::actor& reader) -> caf::result<bool> {
      if (heard.add("asked") == 1)
        return caf::make_error(caf::sec::runtime_error);
      readers->add(reader, "at " + paxtor::cluster::of(self->system()).node_name());
      return true;
    },
    [readers](const std::string& event) { readers->publish(event); },
    [readers](caf::put_atom, int number) { readers->publish("event " + std::to_string(number)); },
    [readers](caf::delete_atom) { *readers = {}; },
    [readers](caf::get_atom) { return static_cast<int>(readers->size()); },
  };
}

/// Every other time it passes on the error that CAF also makes of a returned value.
caf::behavior moody_publisher() {
  return {[](caf::subscribe_atom, const caf::actor&) -> caf::result<bool> {
    if (heard.add("asked") % 2 == 1)
      return caf::make_error(caf::sec::unexpected_response);
    return true;
  }};
}

/// Accepts each subscription, and ends.
caf::behavior closed_publisher(self_ptr self) {
  return {[self](caf::subscribe_atom, const caf::actor&) {
    heard.add("asked");
    heard.add(paxtor::singleton_context::of(self).key());
    paxtor::singleton_context::of(self).retire();
  }};
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_durable_type(cfg, "failing-reader", failing_reader, {.transactional = true});
    paxtor::add_actor_type(cfg, "publisher", publisher);
    paxtor::add_actor_type(cfg, "moody-publisher", moody_publisher);
    paxtor::add_actor_type(cfg, "closed-publisher", closed_publisher);
  });
  return true;
}();

struct reader_stage : stage {
  reader_stage() { heard.clear(); }
  /// That ends the subscriptions, which keep their readers and so the actor systems alive.
  ~reader_stage() {
    host.api.leave();
    voter.api.leave();
  }

  void in_reader(const char* key, step run) {
    REQUIRE(ask(voter.api.name(key, "failing-reader"), std::move(run)).ok());
  }

  static caf::actor topic_at(node& where) { return where.api.name("topic", "publisher"); }

  /// Nobody else has a handle of the reader.
  static void spawn_reader(node& where, std::chrono::milliseconds renewal) {
    where.sys->spawn([&where, renewal](self_ptr self) -> caf::behavior {
      paxtor::subscribe(self, topic_at(where), renewal);
      self->attach_functor([] { heard.add("reader ended"); });
      return {[self](const std::string& event) {
        heard.add(event);
        if (event == "quit")
          self->quit();
      }};
    });
  }

  bool gets_to_subscribers(int number) {
    const caf::scoped_actor self{*voter.sys};
    return eventually([&] {
      const auto size = wait<int>(self->request(topic_at(voter), patience, caf::get_atom_v));
      return size.ok() && size.value == number;
    });
  }
};

} // namespace

TEST_CASE_FIXTURE(reader_stage,
                  "subscription: a follower gets a failed page again, then the next") {
  const auto edit = [](self_ptr self) { ++dynamic_cast<paxtor::durable<int>&>(*self).edit(); };
  in_reader("view", [&](self_ptr self) { host.api.follow(self); });
  in_reader("flaky", edit);
  REQUIRE(heard.gets(R"("flaky")"));
  in_reader("later", edit);
  REQUIRE(heard.gets(R"("later")"));
  CHECK(heard.count(R"("flaky")") >= 3);
}

TEST_CASE_FIXTURE(reader_stage, "subscription: an observer gets a failed report until the next") {
  in_reader("view", [&](self_ptr self) { host.api.observe(self, "leader"); });
  for (const std::string note : {"poison", "second", "third"}) {
    const owner leader{voter, "leader", {.note = note}};
    REQUIRE(heard.gets(note, note == "poison" ? 2 : 1));
  }
}

TEST_CASE_FIXTURE(reader_stage, "subscription: a watcher gets failed events again, then the next") {
  const auto use = [&](const char* key) { REQUIRE(owner{voter, key}.result().ok()); };
  in_reader("view", [&](self_ptr self) { host.api.watch(self); });
  REQUIRE(eventually([&] { return use("first"), heard.count(R"("first")") > 0; }));
  use("flaky");
  REQUIRE(heard.gets(R"("flaky")"));
  use("later");
  REQUIRE(heard.gets(R"("later")"));
  CHECK(heard.count(R"("flaky")") == 3);
}

TEST_CASE_FIXTURE(reader_stage, "subscription: it follows a move at once, and ends with its node") {
  spawn_reader(host, 1h);
  spawn_reader(voter, 1h);
  REQUIRE(heard.gets("at host", 2));
  drain();
  REQUIRE(heard.gets("at a", 2));
  caf::anon_send(topic_at(voter), std::string{"news"});
  CHECK(heard.gets("news", 2));
  CHECK(heard.count("reader ended") == 0);
  host.api.leave();
  CHECK(heard.gets("reader ended"));
  CHECK(gets_to_subscribers(1));
}

TEST_CASE_FIXTURE(reader_stage, "subscription: a move loses no event, and repeats none") {
  auto* gateway = &host;
  SUBCASE("the reader is on another node than the new instance") {}
  SUBCASE("it is on the same node") {
    gateway = &voter;
  }
  spawn_reader(*gateway, 200ms);
  REQUIRE(heard.gets("at host"));
  const auto topic = topic_at(voter);
  const caf::scoped_actor self{*voter.sys};
  REQUIRE(gets_to_subscribers(1));
  std::atomic<bool> has_moved = false;
  auto sender = std::async(std::launch::async, [&] {
    int sent = 0;
    for (; !has_moved; std::this_thread::sleep_for(1ms))
      caf::anon_send(topic, caf::put_atom_v, sent++);
    return sent;
  });
  CHECK(heard.gets("event 0"));
  CHECK(wait<paxtor::drain_report>(paxtor::admin{voter.api}.drain(self, "host")).ok());
  CHECK(heard.gets("at a", 2));
  has_moved = true;
  const auto sent = sender.get();
  REQUIRE(heard.gets("event " + std::to_string(sent - 1)));
  auto events = heard.all();
  std::erase_if(events, [](const auto& text) { return !text.starts_with("event "); });
  REQUIRE(std::ssize(events) == sent);
  for (int number = 0; number < sent; ++number)
    REQUIRE(events.at(static_cast<std::size_t>(number)) == "event " + std::to_string(number));

  const caf::scoped_actor newcomer{*voter.sys};
  paxtor::subscribe(newcomer, topic);
  newcomer->receive([](const std::string& first) { CHECK(first == "at a"); },
                    caf::after(patience) >> [] { FAIL("it gets no state"); });
}

TEST_CASE_FIXTURE(reader_stage, "subscription: a silent topic drops its first events") {
  const auto topic = host.api.name("k", "puppet");
  paxtor::subscribers readers;
  caf::actor_addr in_event;
  REQUIRE(ask(topic, [&](self_ptr self) {
            const auto actor = self->spawn<caf::hidden>(puppet);
            in_event = actor.address();
            readers.publish(actor);
          }).ok());
  CHECK(eventually([&] { return caf::actor_cast<caf::actor>(in_event) == nullptr; }));
}

TEST_CASE_FIXTURE(reader_stage, "subscription: a renewal mends a loss that no monitor tells of") {
  spawn_reader(voter, 50ms);
  REQUIRE(heard.gets("at host", 3));
  const auto topic = topic_at(voter);
  caf::anon_send(topic, caf::delete_atom_v);
  REQUIRE(gets_to_subscribers(1));
  caf::anon_send(topic, std::string{"quit"});
  CHECK(heard.gets("reader ended"));
  CHECK(gets_to_subscribers(0));
}

TEST_CASE_FIXTURE(reader_stage, "subscription: an exit message ends it, and bad input is refused") {
  const caf::scoped_actor self{*voter.sys};
  const auto subscription = paxtor::subscribe(self, topic_at(voter));
  REQUIRE(gets_to_subscribers(1));
  caf::anon_send_exit(subscription, caf::exit_reason::user_shutdown);
  CHECK(gets_to_subscribers(0));
  CHECK_THROWS_AS(paxtor::subscribe(self, caf::actor{}), std::invalid_argument);
  CHECK_THROWS_AS(paxtor::subscribe(self, subscription), std::invalid_argument);
  CHECK_THROWS_AS(paxtor::subscribe(self, topic_at(voter), 0ms), std::invalid_argument);
}

TEST_CASE_FIXTURE(reader_stage,
                  "subscription: a passed-on error is a failure, and a value is none") {
  const caf::scoped_actor self{*voter.sys};
  paxtor::subscribe(self, voter.api.name("topic", "moody-publisher"), 1h);
  REQUIRE(heard.gets("asked", 2));
  let_time_pass();
  CHECK(heard.count("asked") == 2);
}

TEST_CASE_FIXTURE(reader_stage, "subscription: single failures do not add up to a warning") {
  const caf::scoped_actor self{*voter.sys};
  const auto log = logged_by([&] {
    paxtor::subscribe(self, voter.api.name("topic", "moody-publisher"), 1ms);
    CHECK(heard.gets("asked", 20));
  });
  CHECK(log.find("keeps failing") == std::string::npos);
}

TEST_CASE_FIXTURE(reader_stage, "subscription: a newer report ends the repeats of a failed one") {
  owner leader{voter, "leader"};
  REQUIRE(leader.result().ok());
  const auto observer = voter.sys->spawn([&](self_ptr self) -> caf::behavior {
    voter.api.observe(self, "leader");
    self->set_default_handler([](caf::scheduled_actor*, auto&) -> paxtor::net::default_answer {
      heard.add("stray");
      return caf::message{};
    });
    return {[](const paxtor::holder_report& report) -> caf::result<bool> {
      heard.add(report.holders.empty() ? "free" : "held");
      if (report.holders.empty())
        return true;
      return caf::make_error(caf::sec::unexpected_response);
    }};
  });
  CHECK(heard.gets("held", 2));
  leader.end();
  CHECK(heard.gets("free"));
  let_time_pass();
  CHECK(heard.count("stray") == 0);
  caf::anon_send_exit(observer, caf::exit_reason::user_shutdown);
}

TEST_CASE_FIXTURE(reader_stage, "subscription: an instance at either end of one is not idle") {
  const auto reader = host.sys->spawn<caf::hidden>(puppet);
  caf::actor other_end = reader;
  paxtor::subscribers readers;
  const auto subscribe = [&](const auto& self) {
    other_end = paxtor::subscribe(self, host.api.name("topic", "moody-publisher"), 1h);
  };
  std::vector<caf::actor> children;
  step begin = subscribe;
  SUBCASE("it subscribes") {}
  SUBCASE("its child does") {
    begin = [&](self_ptr self) {
      children = {adopt_puppet(self), adopt_puppet(self), adopt_puppet(self)};
      subscribe(children[1]);
    };
  }
  SUBCASE("it has a subscriber") {
    begin = [&](self_ptr) {
      paxtor::subscribers original;
      original.add(reader);
      readers = original;
    };
  }
  const auto handle = voter.api.name("k", "puppet", {}, {.idle_timeout = 2s});
  paxtor::singleton_context context;
  REQUIRE(ask(handle, [&](self_ptr self) {
            begin(self);
            context = paxtor::singleton_context::of(self);
          }).ok());
  const auto witness = context_of(voter.api.name("witness", "puppet", {}, {.idle_timeout = 3s}));
  REQUIRE(eventually([&] { return !witness.valid(); }));
  CHECK(context.reason() == paxtor::stop_reason::none);
  caf::anon_send_exit(other_end, caf::exit_reason::user_shutdown);
  CHECK(eventually([&] { return context.reason() == paxtor::stop_reason::idle; }));
}

TEST_CASE_FIXTURE(reader_stage, "subscription: many back off from a closed topic, and warn once") {
  const caf::scoped_actor self{*voter.sys};
  const auto began = std::chrono::steady_clock::now();
  auto log = logged_by([&] {
    for (int topic = 0; topic < 5; ++topic)
      paxtor::subscribe(self, voter.api.name(topic, "closed-publisher"), 1h);
    CHECK(heard.gets("asked", 45));
  });
  // On a slow machine an instance can seem to have lasted, and then its topic's pauses begin anew.
  const auto await_each_topic = [] {
    std::map<std::string, std::ptrdiff_t> before;
    for (const char* topic : {"0", "1", "2", "3", "4"})
      before[topic] = heard.count(topic);
    for (const auto& [topic, times] : before)
      REQUIRE(heard.gets(topic, times + 1));
  };
  while (log.find("keeps ending") == std::string::npos
         && std::chrono::steady_clock::now() - began < 5min)
    log += logged_by(await_each_topic);
  if (std::chrono::steady_clock::now() - began < 6s) // The pause that was warned of is not over.
    log += logged_by(await_each_topic);
  const auto took = std::chrono::steady_clock::now() - began;
  CHECK(took >= 6s); // Eight pauses that double from 25 ms.
  int warnings = 0;
  for (std::size_t at = 0; (at = log.find("keeps ending", at + 1)) != std::string::npos;)
    ++warnings;
  CHECK(warnings >= 1);
  CHECK(warnings <= 1 + took / 10s);
}

TEST_CASE_FIXTURE(reader_stage, "subscription: an instance that lasts ends the back-off") {
  spawn_reader(voter, 1h);
  const auto end_instance = [&] {
    const auto before = heard.count("at host");
    caf::anon_send_exit(topic_at(voter), caf::exit_reason::user_shutdown);
    REQUIRE(heard.gets("at host", before + 1));
  };
  REQUIRE(heard.gets("at host"));
  for (int ends = 0; ends < 7; ++ends) // The next one would cause the warning.
    end_instance();
  std::this_thread::sleep_for(10s);
  CHECK(logged_by(end_instance).find("keeps ending") == std::string::npos);
}

TEST_CASE_FIXTURE(reader_stage,
                  "subscription: failures lengthen the pause, and other ends do not") {
  auto reason = caf::exit_reason::user_shutdown;
  SUBCASE("ordinary ends") {}
  SUBCASE("failures") {
    reason = caf::exit_reason::kill;
  }
  spawn_reader(voter, 1h);
  const auto log = logged_by([&] {
    for (int ends = 0; ends < 8; ++ends) { // The eighth pause would be 3.2 s.
      REQUIRE(heard.gets("at host", ends + 1));
      REQUIRE(gets_to_subscribers(1));
      std::this_thread::sleep_for(300ms); // The life of this instance.
      caf::anon_send_exit(topic_at(voter), reason);
    }
    REQUIRE(heard.gets("at host", 9));
  });
  CHECK((log.find("keeps ending") != std::string::npos) == (reason == caf::exit_reason::kill));
}

} // namespace subscription_test
