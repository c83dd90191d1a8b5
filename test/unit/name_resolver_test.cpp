// Handles of one node, in a world whose hosts can be reached or not.

#include <algorithm>

#include "libpaxtor/session/singleton/host_output.hpp"
#include "libpaxtor/session/singleton/name_resolver.hpp"
#include "libpaxtor/session/singleton/waiting_messages.hpp"
#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::name_resolver_test {

namespace {

const term apple = key("apple");

struct proxy final : name_proxy {
  term what = apple;
  registry::singleton_spec how;
  std::set<std::string> may_send;
  bool direct = false;
  bool held = true;
  bool retired = false;
  std::size_t messages = 0;
  /// The first of them is an exit message.
  bool exit = false;
  std::vector<errc> refused;
  bool of_singleton = false;
  bool overflowed = false;
  bool has_passage = false;

  const term& name() const override { return what; }
  const registry::singleton_spec& spec() const override { return how; }
  const std::set<std::string>& interface() const override { return may_send; }
  bool connected() const override { return direct; }
  std::size_t waiting() const override { return messages; }
  bool in_use() const override { return held; }
  void disconnect() override { direct = has_passage = false; }
  bool holds_request_of_singleton() override { return of_singleton && messages > 0; }
  void let_pass(passage_for) override { messages = has_passage ? 0 : messages; }
  bool has_overflowed() const override { return overflowed; }
  void refuse(errc code, const std::string&) override {
    refused.push_back(code);
    messages = 0;
  }
  bool exit_comes_first() const override { return exit; }
  void drop_first_exits() override { messages -= std::exchange(exit, false) ? 1 : 0; }
  bool use_up_first() override { return messages > 0 && messages-- > 0; }
  bool retire() override { return retired = !held; }
};

/// Node 0 has a handle of a counter, which only node 1 hosts.
class fixture : public name_links {
public:
  explicit fixture(std::set<std::string> may_send = {}, std::size_t at_once = 500) {
    x.add("host", {"counter"});
    x.join_all();
    names.emplace(x.at(0), *this, node_of(0), 2s, name_lingers, at_once);
    one->how.type = "counter";
    one->may_send = std::move(may_send);
  }

  /// Connects a handle of another counter.
  std::shared_ptr<proxy> connect(const std::string& name) {
    auto result = std::make_shared<proxy>(*one);
    result->what = key(name);
    result->messages = 1;
    names->wanted(x.now, result);
    settle();
    give(result);
    return result;
  }

  /// An actor sends a message, and the node works it off.
  void send() {
    if (one->direct)
      return;
    ++one->messages;
    names->wanted(x.now, one);
    settle();
  }

  /// The host gives what it was asked for last.
  void give(const std::shared_ptr<proxy>& to) {
    give();
    REQUIRE(to->direct);
  }
  void give(const std::set<std::string>& interface = {}) {
    REQUIRE(!questions.empty());
    names->given(x.now, questions.back(), interface, [](name_proxy& to) {
      static_cast<proxy&>(to).direct = true;
      static_cast<proxy&>(to).messages = 0;
    });
    settle();
  }

  void open_passage(token grant) {
    names->open_passage(x.now, apple, grant, passage_for::leaving_singletons, {},
                        [](name_proxy& to, const registry::location&) {
                          return static_cast<proxy&>(to).has_passage = true;
                        });
  }

  void run(duration by) {
    for (const auto end = x.now + by; x.now < end;) {
      x.run(10ms);
      names->tick(x.now);
      settle();
    }
  }

  /// Tells the resolver that a later instance of the handle's singleton runs on this node.
  void move(const proxy& handle, node_id node, std::uint64_t ttl_ms = 0) {
    const registry::location where{
      handle.what, token{++last_grant_}, {}, node, "host", "host:1", {}, "counter", ttl_ms};
    names->moved(x.now, {handle.what, where});
  }

  /// Lets time pass for the resolver alone, until its next timer. Returns how long that took.
  duration wake() {
    const auto time = names->next_wake().value_or(x.now) - x.now;
    x.now += time;
    names->tick(x.now);
    return time;
  }

  world x{1};
  int passage_requests = 0;
  int overflows = 0;
  bool linked = true;
  std::string mismatch;
  bool starts = true;
  bool asks_early = false;
  std::size_t loans = 0; ///< questions that may take a message along
  request_id glance{};   ///< asked without a handle
  std::vector<std::uint64_t> questions;
  std::vector<std::uint64_t> abandoned;
  registry::location asked_for;
  std::vector<node_id> searches;
  std::vector<node_id> wanted_links;
  std::vector<std::string> warnings;
  std::shared_ptr<proxy> one = std::make_shared<proxy>();
  std::optional<name_resolver> names;

private:
  /// What the agent says reaches the resolver, and its host starts what it is told to.
  void settle() {
    x.settle();
    for (bool busy = true; busy;) {
      busy = false;
      for (; heard_ < x.members[0].heard.size(); ++heard_) {
        const auto news = x.members[0].heard[heard_];
        if (const auto* moved = std::get_if<name_moved>(&news))
          names->moved(x.now, *moved);
        else if (const auto* start = std::get_if<name_starts>(&news); start && asks_early)
          names->starts(x.now, *start);
        else if (const auto* done = std::get_if<completion>(&news)) {
          if (const auto* found = std::get_if<located>(done))
            CHECK(names->located(x.now, *found) == (found->id != glance));
          else if (const auto* reply = std::get_if<replied>(done))
            CHECK(names->replied(x.now, *reply));
          else if (const auto* refusal = std::get_if<failed>(done))
            CHECK(names->failed(x.now, *refusal));
        }
        busy = true;
      }
      for (const auto& order : x.notices<registry::start_singleton>(1))
        if (starts && started_.insert(order.grant).second) {
          x.at(1).started(x.now, order.name, order.grant, local_actor_id{7});
          busy = true;
        }
      x.settle();
    }
  }

  [[nodiscard]] bool ask_host(std::uint64_t question, const registry::location& where,
                              const session::name_resolver::proxy_ptr& lender) override {
    asked_for = where;
    loans += lender ? 1 : 0;
    if (linked)
      questions.push_back(question);
    return linked;
  }
  bool ask_for_passage(const registry::location&) override {
    return linked && ++passage_requests > 0;
  }
  bool report_overflow(const registry::location&) override { return linked && ++overflows > 0; }
  void forget_question(std::uint64_t question) override { abandoned.push_back(question); }
  void link_to(node_id node, const std::string&) override { wanted_links.push_back(node); }
  void look_for(node_id node, const std::string&) override { searches.push_back(node); }
  std::string incompatibility(node_id) const override { return mismatch; }
  void warn(const std::string& why) override { warnings.push_back(why); }

  std::size_t heard_ = 0;
  std::uint64_t last_grant_ = 1000;
  std::set<token> started_;
};

/// A message waits, its singleton is placed, and the log has no report of the start.
struct early_fixture : fixture {
  early_fixture() {
    asks_early = true;
    starts = false;
    send();
    REQUIRE(questions.size() == 1);
  }

  void report_start() {
    starts = true;
    run(10ms);
  }
  void deny() {
    names->not_given(x.now, questions.back(), true);
    run(10ms);
  }
};

} // namespace

TEST_CASE("news that messages wait starts nothing when none waits any more") {
  fixture f;
  f.names->wanted(f.x.now, f.one);
  f.run(100ms);
  CHECK(f.x.notices<registry::start_singleton>(1).empty());
}

TEST_CASE("an exit message reaches a singleton that exists, and starts none") {
  fixture f;
  const auto exiting = std::make_shared<proxy>(*f.one);
  const auto send_exit = [&](std::size_t messages_behind) {
    exiting->exit = true;
    exiting->messages = 1 + messages_behind;
    f.names->wanted(f.x.now, exiting);
    f.run(200ms);
  };
  send_exit(0);
  CHECK(f.x.notices<registry::start_singleton>(1).empty());
  CHECK(exiting->messages == 0);
  SUBCASE("another handle has started it") {
    f.send();
    f.give(f.one);
    send_exit(0);
    CHECK(exiting->exit);
  }
  SUBCASE("a message behind it starts an instance that does not get it") {
    send_exit(1);
    CHECK_FALSE(exiting->exit);
  }
  CHECK(exiting->messages == 1);
  f.give(exiting);
}

TEST_CASE("a name's first message has it started, fetched and connected") {
  fixture f;
  f.send();
  f.give();
  CHECK(f.one->direct);
  CHECK(f.questions.size() == 1);
  CHECK(f.one->refused.empty());
}

TEST_CASE("R18: a first message waits for one entry, and travels with no early question") {
  early_fixture f;
  f.give(f.one);
  CHECK(f.x.logged<registry::resolve>() == 1);
  CHECK(f.x.logged<registry::started>() == 0);
  f.report_start();
  CHECK(f.one->direct);
  CHECK(f.questions.size() == 1);
  CHECK(f.loans == 0);
}

TEST_CASE("R18: a singleton that has served its message is not started again") {
  early_fixture f;
  f.give(f.one);
  f.x.at(1).start_failed(f.x.now, apple, f.asked_for.grant, "its report is all that the log sees");
  f.run(1s);
  CHECK_FALSE(f.one->direct);
  CHECK(f.x.logged<registry::resolve>() == 1);
  f.send();
  CHECK(f.x.logged<registry::resolve>() == 2);
}

TEST_CASE("R18: an early question is not repeated when the report of the start comes first") {
  early_fixture f;
  f.report_start();
  f.give(f.one);
  CHECK(f.questions.size() == 1);
}

TEST_CASE("R18: after an early question has failed, the host is asked when the singleton runs") {
  early_fixture f;
  SUBCASE("it is denied before the report") {
    f.deny();
    CHECK(f.questions.size() == 1);
    f.report_start();
  }
  SUBCASE("it is denied after the report") {
    f.report_start();
    f.deny();
  }
  SUBCASE("its link ends") {
    f.names->link_down(f.x.now, node_of(1));
    f.report_start();
  }
  CHECK(f.questions.size() == 2);
  CHECK(f.loans == 1);
  f.give(f.one);
  CHECK(f.one->refused.empty());
}

TEST_CASE("R18: an early question is for one life, and for a handle of its type") {
  fixture f;
  f.asks_early = true;
  f.starts = false;
  const auto other = std::make_shared<proxy>(*f.one);
  other->how.type = "clock";
  f.one->messages = other->messages = 1;
  f.names->wanted(f.x.now, f.one);
  f.names->wanted(f.x.now, other);
  f.run(10ms);
  REQUIRE(f.questions.size() == 1);
  // The first host is silent, and the singleton runs on the next.
  auto next = f.asked_for;
  next.grant = next.grant.next();
  REQUIRE(f.names->located(f.x.now, {request_id{1}, next}));
  CHECK(f.abandoned == std::vector{f.questions.front()});
  CHECK(f.asked_for.grant == next.grant);
}

TEST_CASE("R18: a node with many open resolves asks no host early") {
  early_fixture f;
  for (int i = 0; i < 20; ++i) {
    const auto other = std::make_shared<proxy>(*f.one);
    other->what = key("n" + std::to_string(i));
    f.names->wanted(f.x.now, other);
    f.run(10ms);
  }
  CHECK(f.questions.size() == 16);
}

TEST_CASE("R18: a start that fails refuses what waits, as the log says") {
  early_fixture f;
  f.deny();
  CHECK(f.one->refused.empty());
  f.x.at(1).start_failed(f.x.now, apple, f.asked_for.grant, "no luck");
  f.run(10ms);
  CHECK(f.one->refused == std::vector{errc::start_failed});
}

TEST_CASE("R18: a handle that comes after the loss of the session is not connected") {
  early_fixture f;
  const auto where = f.asked_for;
  const auto question = f.questions.back();
  const auto first_session = f.x.at(0).session();
  f.x.members[0].cut = true;
  f.run(5s);
  f.x.members[0].cut = false;
  // The new session would never hear of this instance's end.
  f.asks_early = false;
  f.x.at(1).start_failed(f.x.now, apple, where.grant, "no luck");
  f.x.settle();
  REQUIRE(f.x.until([&] { return f.x.at(0).valid(f.x.now); }));
  REQUIRE(f.x.at(0).session() != first_session);
  bool connected = false;
  f.names->given(f.x.now, question, {}, [&](name_proxy&) { connected = true; });
  CHECK_FALSE(connected);
}

TEST_CASE("I35: a handle is connected to an actor that has a part of its interface") {
  fixture f{{"add", "get"}};
  f.send();
  f.give({"get"});
  CHECK(f.one->direct);
  CHECK(f.one->refused.empty());
}

TEST_CASE("I35: a handle is refused if the actor has none of its messages") {
  fixture f{{"add", "get"}};
  f.send();
  f.give({"put"});
  CHECK_FALSE(f.one->direct);
  CHECK(f.one->refused == std::vector{errc::type_mismatch});
}

TEST_CASE("I57: what was let go of is not connected by an answer that comes late") {
  fixture f;
  f.send();
  const auto grant = f.x.notices<registry::start_singleton>(1).front().grant;
  f.names->let_go(f.x.now, apple, grant);
  f.give();
  CHECK_FALSE(f.one->direct);
}

TEST_CASE("a host that could not be reached is looked for again when its link is lost later") {
  fixture f;
  f.linked = false;
  f.send();
  CHECK(f.searches == std::vector{node_of(1)});
  f.run(2 * lease_options{}.ttl + 1s);
  CHECK(f.one->refused == std::vector{errc::not_delivered});
  // It can be reached after all,
  f.linked = true;
  f.names->link_up(f.x.now, node_of(1));
  f.send();
  f.give();
  REQUIRE(f.one->direct);
  // until the link ends: what is sent then must not wait for ever.
  const auto asked = f.questions.size();
  f.names->link_down(f.x.now, node_of(1));
  f.send();
  f.run(10s);
  REQUIRE(f.questions.size() > asked);
  f.give();
  CHECK(f.one->direct);
}

TEST_CASE("messages to a host that can never read them are refused at once") {
  fixture f;
  f.linked = false;
  f.mismatch = "another version of CAF";
  f.send();
  CHECK(f.one->refused == std::vector{errc::invalid});
}

TEST_CASE("a name that was asked for without a handle is not followed for ever") {
  fixture f;
  const auto ask = [&f](const std::string& name) {
    f.glance = f.x.at(0).resolve(f.x.now, key(name), f.one->how);
    f.names->glanced_at(f.x.now, key(name));
    f.run(1s);
    REQUIRE(f.x.ended<located>(0, f.glance));
  };
  ask("pear");
  ask("apple");
  f.send(); // Now a handle uses this one.
  f.run(name_lingers / 2);
  CHECK(f.x.logged<registry::forget>() == 0);
  f.run(name_lingers);
  CHECK(f.x.logged<registry::forget>() == 1);
  CHECK(std::get<registry::forget>(f.x.log.back()).name == key("pear"));

  // One that nothing answers yet is looked at again.
  f.starts = false;
  f.glance = f.x.at(0).resolve(f.x.now, key("plum"), f.one->how);
  f.names->glanced_at(f.x.now, key("plum"));
  f.run(name_lingers + 1s);
  CHECK(f.x.logged<registry::forget>() == 1);
  f.starts = true;
  f.run(name_lingers + 1s);
  CHECK(f.x.ended<located>(0, f.glance));
  CHECK(f.x.logged<registry::forget>() == 2);
}

TEST_CASE("a lost link reaches the names of its host a few an input, lest the lease waits") {
  constexpr std::size_t most = 10;
  fixture f{{}, most};
  std::vector<std::shared_ptr<proxy>> all;
  for (int i = 0; i < 95; ++i)
    all.push_back(f.connect("n" + std::to_string(i)));
  const auto direct = [&all] {
    return static_cast<std::size_t>(
      std::count_if(all.begin(), all.end(), [](const auto& one) { return one->direct; }));
  };
  f.names->link_down(f.x.now, node_of(1));
  CHECK(direct() == all.size() - most);
  // Between them others are served.
  f.send();
  f.give();
  CHECK(f.one->direct);
  for (auto before = direct(); before > 0; before = direct()) {
    REQUIRE(f.names->next_wake().has_value());
    REQUIRE(f.names->next_wake() <= f.x.now);
    f.names->tick(f.x.now);
    REQUIRE(direct() < before);
    CHECK(before - direct() <= most);
  }
  // Who came after the link was lost is not concerned.
  f.names->tick(f.x.now);
  CHECK(f.one->direct);
}

TEST_CASE("a connected handle is disturbed only by news of its own instance") {
  fixture f;
  f.send();
  f.give();
  const auto where = f.asked_for;
  f.names->moved(f.x.now, {apple, where});
  f.names->lost(f.x.now, f.one);
  f.names->let_go(f.x.now, apple, token{where.grant.value + 1});
  f.names->let_go(f.x.now, key("pear"), where.grant);
  f.run(1s);
  CHECK(f.one->direct);
  CHECK(f.questions.size() == 1);
  SUBCASE("it has lost its target, and fetches the handle again") {
    f.one->direct = false;
    f.names->lost(f.x.now, f.one);
    f.run(1s);
    CHECK(f.questions.size() == 2);
  }
  SUBCASE("it follows each move, and takes no answer of the host before") {
    f.move(*f.one, node_of(2));
    f.move(*f.one, node_of(3));
    CHECK_FALSE(f.one->direct);
    REQUIRE(f.questions.size() == 3);
    CHECK(f.abandoned == std::vector{f.questions[1]});
  }
  SUBCASE("without a message it starts nothing, and fetches nothing") {
    f.names->moved(f.x.now, {apple, std::nullopt});
    f.run(1s);
    f.move(*f.one, node_of(2));
    CHECK_FALSE(f.one->direct);
    CHECK(f.questions.size() == 1);
  }
}

TEST_CASE("a waiting message is refused when its name starts again as another type") {
  fixture f;
  f.send();
  auto next = f.asked_for;
  next.grant = token{next.grant.value + 1};
  next.type = "printer";
  f.names->moved(f.x.now, {apple, next});
  CHECK(f.one->refused == std::vector{errc::type_mismatch});
  CHECK(f.questions.size() == 1);
  CHECK(f.abandoned == f.questions);
}

TEST_CASE("messages are refused when a start fails, but not for news older than their resolve") {
  for (const bool resolving : {false, true}) {
    fixture f;
    f.starts = !resolving;
    f.send();
    f.names->moved(f.x.now, {apple, std::nullopt, errc::start_failed});
    CHECK(f.one->refused.size() == (resolving ? 0 : 1));
  }
}

TEST_CASE("messages are refused when three instances have ended before they took one") {
  const auto refused_after = [](int instances, std::string_view reason) {
    fixture f;
    f.send();
    while (--instances > 0)
      f.move(*f.one, node_of(1));
    f.names->moved(f.x.now, {apple, std::nullopt, std::nullopt, std::string{reason}});
    return f.one->refused == std::vector{errc::start_failed};
  };
  CHECK_FALSE(refused_after(2, "error"));
  CHECK(refused_after(3, "error"));
  CHECK_FALSE(refused_after(3, ended_idle));
}

TEST_CASE("the end of a task uses up one message, unless that came after its start") {
  fixture f;
  const name_moved task_ended{apple, std::nullopt, std::nullopt, std::string{ended_task}};
  f.send();
  SUBCASE("a second message waits for the next run") {
    f.send();
  }
  SUBCASE("the resolver has not asked for the second message yet") {
    f.names->moved(f.x.now, task_ended);
    CHECK(f.one->messages == 0);
    f.one->messages = 1;
  }
  f.names->moved(f.x.now, task_ended);
  CHECK(f.one->messages == 1);
  CHECK(f.one->refused.empty());
}

TEST_CASE("a link is asked for once per host, and again and again while a handle needs it") {
  fixture f;
  const auto apples = f.connect("apple");
  const auto pears = f.connect("pear");
  const auto links = [&f] { return std::exchange(f.wanted_links, {}); };
  f.move(*apples, node_of(2));
  f.move(*pears, node_of(2));
  CHECK(links() == std::vector{node_of(2)});
  for (int i = 0; i < 2; ++i) {
    CHECK(f.wake() == 20s);
    CHECK(links() == std::vector{node_of(2)});
  }
  // A node needs no link to itself.
  f.move(*apples, node_of(0));
  f.move(*pears, node_of(0));
  f.wake();
  CHECK(links().empty());
  CHECK_FALSE(f.names->next_wake());
}

TEST_CASE("messages wait for a link until a dead host with a longer ttl has expired") {
  fixture f;
  f.linked = false;
  f.send();
  f.move(*f.one, node_of(2), 40'000);
  f.names->looked_for(node_of(2), "connection refused");
  duration waited{};
  for (int i = 0; i < 100 && f.one->refused.empty(); ++i)
    waited += f.wake();
  CHECK(waited == 80s);
}

TEST_CASE("messages wait for a link for a bounded time, and each outage is warned of once") {
  fixture f;
  f.linked = false;
  f.send();
  for (std::size_t outage = 1; outage <= 2; ++outage) {
    f.names->looked_for(node_of(1), "connection refused");
    CHECK(f.one->refused.empty());
    CHECK(f.wake() == 2 * lease_options{}.ttl);
    CHECK(f.one->refused.size() == 1);
    // Later messages of the same outage do not wait.
    f.one->messages = 1;
    f.names->wanted(f.x.now, f.one);
    CHECK(f.one->refused.size() == 2);
    REQUIRE(f.warnings.size() == outage);
    CHECK(f.warnings.back().find("connection refused") != std::string::npos);
    f.wake();
    // The link comes, and is gone again before the host is asked.
    f.one->refused.clear();
    f.one->messages = 1;
    f.names->link_up(f.x.now, node_of(1));
  }
}

TEST_CASE("a name is forgotten when its last handle has been gone for a while") {
  fixture f;
  const auto release = [&f](const std::shared_ptr<proxy>& handle) {
    handle->held = false;
    f.names->idle(f.x.now, handle);
  };
  const auto first = f.connect("apple");
  const auto second = f.connect("apple");
  CHECK_FALSE(f.names->next_wake());
  // One that was never used does not linger.
  release(f.one);
  CHECK(f.one->retired);
  release(first);
  f.names->tick(f.x.now + name_lingers - 1us);
  CHECK_FALSE(first->retired);
  CHECK(f.wake() == name_lingers);
  CHECK(first->retired);
  CHECK(f.names->size() == 1);
  release(second);
  f.wake();
  CHECK(f.names->size() == 0);
}

TEST_CASE("a bounded number of unused names linger") {
  fixture f;
  for (std::size_t count = 1; count <= max_lingering + 1; ++count) {
    const auto handle = std::make_shared<proxy>(*f.one);
    handle->what = key(std::to_string(count));
    handle->held = false;
    f.names->wanted(f.x.now, handle);
    f.names->idle(f.x.now, handle);
    REQUIRE((f.names->next_wake() == f.x.now) == (count > max_lingering));
  }
  f.wake();
  CHECK(f.names->size() == max_lingering);
}

TEST_CASE("a refused resolve reaches the waiting messages, or else the log") {
  fixture f;
  f.one->how.type = "unknown";
  f.send();
  CHECK(f.one->refused == std::vector{errc::no_host});
  CHECK(f.warnings.empty());
  f.one->how.type.clear(); // An always-on singleton would wait for a host of its type.
  f.one->how.activate = registry::activation::always;
  f.names->turn_on(f.x.now, f.one);
  f.run(2s);
  CHECK(f.warnings.size() == 1);
}

TEST_CASE("a name whose last handle goes while a caller waits for it is forgotten later") {
  fixture f;
  f.one->held = false;
  f.names->wanted(f.x.now, f.one);
  f.names->idle(f.x.now, f.one);
  f.starts = false;
  f.glance = f.x.at(0).resolve(f.x.now, apple, f.one->how);
  f.run(name_lingers + 1s);
  CHECK(f.names->size() == 0);
  f.starts = true;
  f.run(name_lingers);
  CHECK(f.x.logged<registry::forget>() == 1);
}

TEST_CASE("R10: a handle that has let go for a stop turns its singleton on again") {
  fixture f;
  f.run(lease_options{}.ttl);
  f.one->how.activate = registry::activation::always;
  f.send();
  f.give(f.one);
  const auto first = f.asked_for.grant;
  f.x.at(1).submit(f.x.now, registry::control{{}, apple, registry::control_action::stop, {}}, {});
  f.run(10ms);
  f.names->let_go(f.x.now, apple, first);
  f.run(10ms);
  f.names->turn_on(f.x.now, f.one);
  f.x.at(1).singleton_exited(f.x.now, apple, first, false, "stopped");
  f.run(1s);
  CHECK(f.x.notices<registry::start_singleton>(1).size() == 2);
}

TEST_CASE("R20: a handle asks for a passage once, and again when that has ended") {
  fixture f;
  f.send();
  f.give();
  const auto old = f.asked_for;
  f.names->let_go(f.x.now, apple, old.grant);
  f.send();
  f.open_passage(old.grant);
  CHECK(f.passage_requests == 0);
  f.one->of_singleton = true;
  f.send();
  f.send();
  CHECK(f.passage_requests == 1);
  f.open_passage(old.grant.next());
  CHECK(f.one->messages == 3);
  f.open_passage(old.grant);
  f.send();
  CHECK(f.one->messages == 0);
  int requests = 2;
  SUBCASE("by the host") {
    f.names->let_go(f.x.now, apple, old.grant);
    f.send();
  }
  SUBCASE("with its link") {
    f.linked = false;
    f.names->link_down(f.x.now, old.node);
    f.send();
    f.linked = true;
    f.names->link_up(f.x.now, old.node);
  }
  SUBCASE("but not after the move") {
    f.move(*f.one, old.node);
    f.send();
    f.open_passage(old.grant);
    requests = 1;
  }
  CHECK_FALSE(f.one->has_passage);
  CHECK(f.one->messages == 1);
  CHECK(f.passage_requests == requests);
}

TEST_CASE("R20: a handle that has missed an instance asks where a sync says that it leaves") {
  fixture f;
  f.send();
  f.give();
  const auto old = f.asked_for;
  f.names->let_go(f.x.now, apple, old.grant);
  auto missed = old;
  missed.grant = old.grant.next();
  f.names->leaves(f.x.now, {missed});
  f.one->of_singleton = true;
  f.send();
  f.open_passage(missed.grant);
  CHECK(f.one->messages == 0);
  f.names->leaves(f.x.now, {missed});
  f.names->leaves(f.x.now, {old});
  CHECK(f.one->has_passage);
  CHECK(f.passage_requests == 1);
}

TEST_CASE("R20: a second handle of a name asks too, and passes only to an actor of its type") {
  fixture f;
  f.send();
  f.give();
  f.names->let_go(f.x.now, apple, f.asked_for.grant);
  const auto typed = std::make_shared<proxy>(*f.one);
  typed->may_send = {"add"};
  typed->of_singleton = true;
  typed->messages = 1;
  f.names->wanted(f.x.now, typed);
  CHECK(f.passage_requests == 1);
  f.open_passage(f.asked_for.grant);
  CHECK(typed->messages == 1);
}

TEST_CASE("R20: a handle that the host has denied tells it of an overflow, once") {
  fixture f;
  f.send();
  f.names->not_given(f.x.now, f.questions.back(), true);
  f.move(*f.one, f.asked_for.node);
  f.one->overflowed = true;
  SUBCASE("when it hears of it") {
    f.send();
    f.send();
  }
  SUBCASE("or when the next instance takes the rest") {
    f.give();
  }
  CHECK(f.overflows == 1);
}

TEST_CASE("R20: a request that passes overtakes only the requests of other actors") {
  struct message {
    char letter;
    std::uint64_t sender;
    bool is_request;
  };
  waiting_messages<message> waiting;
  // The letter of a request is a capital.
  for (const auto& next : {message{'a', 1, false},
                           {'B', 2, true},
                           {'X', 3, true},
                           {'c', 3, false},
                           {'D', 1, true},
                           {'E', 1, true},
                           {'F', 1, true},
                           {'g', 1, false}})
    waiting.push(next);
  const auto pass_until = [&waiting](char refused) {
    std::string letters;
    for (const auto& passed :
         waiting.let_pass([](const message& next) { return next.sender == 1; },
                          [refused](const message& next) { return next.letter != refused; }))
      letters += passed.letter;
    return letters;
  };
  waiting.lend_first();
  CHECK(pass_until('-').empty());
  waiting.on_returned();
  CHECK(pass_until('E') == "aXcD");
  CHECK(pass_until('-') == "EF");
  CHECK(waiting.size() == 2);
  // An anonymous message may be anybody's.
  waiting.push({'h', 0, false});
  waiting.push({'I', 1, true});
  CHECK(pass_until('-') == "BghI");
}

} // namespace paxtor::session::agent_test::name_resolver_test
