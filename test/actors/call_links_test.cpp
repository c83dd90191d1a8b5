// R15: calls between two linked nodes. The test plays the relay, the host and the instance.

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include <caf/io/network/default_multiplexer.hpp>

#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#include "net/caf/runtime/version.hpp"
#include "test/actors/net_help.hpp"
#include "test/actors/scarce_memory.hpp"

namespace call_links_test {

using namespace paxtor;
using paxtor::test::eventually;
using paxtor::test::linked_node;

namespace {

/// Keeps what it gets for the test's thread.
class tray final : public net::passive_actor {
public:
  using passive_actor::passive_actor;

  void take(caf::mailbox_element_ptr what, net::executor* /*context*/) override {
    const std::lock_guard guard{mutex_};
    all_.push_back(std::move(what));
  }
  [[nodiscard]] const char* name() const override { return "tray"; }

  [[nodiscard]] std::size_t size() {
    const std::lock_guard guard{mutex_};
    return all_.size();
  }

  caf::mailbox_element_ptr next() {
    REQUIRE(eventually([this] { return size() > 0; }));
    const std::lock_guard guard{mutex_};
    auto first = std::move(all_.front());
    all_.pop_front();
    return first;
  }

private:
  std::mutex mutex_;
  std::deque<caf::mailbox_element_ptr> all_;
};

template <class Passive, class... Args>
caf::strong_actor_ptr make_passive(caf::actor_system& sys, Args... args) {
  caf::actor_config cfg;
  return caf::make_actor<Passive, caf::strong_actor_ptr>(sys.next_actor_id(), sys.node(), &sys, cfg,
                                                         std::move(args)...);
}

tray& in(const caf::strong_actor_ptr& actor) {
  return dynamic_cast<tray&>(*actor->get());
}

template <class T>
T value_of(const caf::mailbox_element_ptr& element) {
  REQUIRE(element->content().match_elements<T>());
  return element->content().get_as<T>(0);
}

/// As an instance does it.
void reply_to(caf::mailbox_element_ptr request, caf::message reply) {
#if CAF_VERSION_MAJOR < 1
  net::hand_back(
    net::make_element(request->sender, request->mid, std::move(reply), std::move(request->stages)),
    nullptr, nullptr);
#else
  request->sender->enqueue(net::make_element(nullptr, request->mid.response_id(), std::move(reply)),
                           nullptr);
#endif
}

struct two_nodes {
  caf::strong_actor_ptr made_host;
  linked_node there{paxtor::test::hello_of("host", 1), {}, {}, [this](net::hub_options& options) {
                      made_host =
                        make_passive<tray>(*options.boxes[net::mailbox::agent]->home_system);
                      options.boxes.host = made_host;
                    }};
  std::uint16_t port = there.listen();
  linked_node here{paxtor::test::hello_of("caller", 2), {{"host", paxtor::test::at(port)}}};
  // These end before their actor systems.
  caf::strong_actor_ptr host = std::move(made_host);
  caf::strong_actor_ptr instance = make_passive<tray>(there.system());
  caf::strong_actor_ptr front = net::front_of(instance);
  caf::strong_actor_ptr relay = make_passive<tray>(here.system());
  caf::strong_actor_ptr asker = make_passive<tray>(here.system());
  caf::actor broker = net::broker_of(here.system());
  caf::strong_actor_ptr host_proxy;

  two_nodes() {
    REQUIRE(eventually([this] { return !here.peers->all().empty(); }));
    const auto other = here.peers->all().front().hello.node;
    caf::anon_send(here.hub, net::link_to_atom::value, other.value,
                   "127.0.0.1:" + std::to_string(port));
    REQUIRE(eventually([&] { return (host_proxy = here.peers->host_of(other)) != nullptr; }));
    there.system().registry().put(front->id(), front);
  }

  /// The registry of CAF 1.x cannot stop while it holds an actor that never ends.
  ~two_nodes() {
    for (const auto* actor : {&host, &instance, &front, &relay, &asker})
      if (*actor)
        dynamic_cast<net::passive_actor&>(*(*actor)->get()).cleanup({}, nullptr);
  }
  two_nodes(const two_nodes&) = delete;
  two_nodes& operator=(const two_nodes&) = delete;
  two_nodes(two_nodes&&) = delete;
  two_nodes& operator=(two_nodes&&) = delete;

  static caf::message_id id_of(std::uint64_t number) {
    return caf::make_message_id(number | net::call_id_mark);
  }

  template <class... Ts>
  void call(std::uint64_t number, Ts... values) const {
    net::send_order(broker,
                    {net::call_order::call{
                      host_proxy, front, {relay, id_of(number), caf::make_message(values...)}}});
  }

  /// The result counts how often the call was taken, and returned.
  [[nodiscard]] auto offer(std::uint64_t number) const {
    auto counts = std::make_shared<std::pair<std::atomic<int>, std::atomic<int>>>();
    net::send_order(broker, {net::call_order::first_call{
                              host_proxy,
                              asker,
                              "question",
                              {relay, id_of(number), caf::make_message(7)},
                              [counts](bool back) { ++(back ? counts->second : counts->first); }}});
    return counts;
  }

  /// Checks that it answers the call with this number.
  [[nodiscard]] caf::mailbox_element_ptr answer(std::uint64_t number) const {
    auto element = in(relay).next();
    REQUIRE(element->mid == id_of(number).response_id());
    return element;
  }

  /// All that was sent before has arrived, in both directions.
  void round_trip() const {
    call(999, 0);
    reply_to(in(instance).next(), caf::make_message(0));
    (void)answer(999);
  }

  void cut() const {
    caf::anon_send(there.hub, net::cut_wires_atom::value);
    REQUIRE(eventually([this] { return net::has_ended(host_proxy.get()); }));
  }
};

} // namespace

TEST_CASE("R15: calls and other messages keep one order, and each reply finds its call") {
  const two_nodes x;
  x.call(1, 0);
  reply_to(in(x.instance).next(), caf::make_message(x.front));
  const auto front_proxy = value_of<caf::strong_actor_ptr>(x.answer(1));
  const auto link = make_passive<net::remote_requests>(*x.relay->home_system, x.host_proxy);
  auto& handle = dynamic_cast<net::remote_requests&>(*link->get());
  constexpr std::uint64_t count = 3000;
  const auto text_of = [](std::uint64_t i) {
    return std::to_string(i) + std::string(i % 500 == 1 ? 300'000 : 0, '.');
  };
  for (std::uint64_t i = 1; i <= count; ++i) {
    auto element = net::make_element(x.relay, i % 3 == 0 ? caf::make_message_id() : x.id_of(i),
                                     caf::make_message(text_of(i)));
    REQUIRE(handle.pass_on(element, front_proxy.get(), nullptr));
  }
  std::deque<caf::mailbox_element_ptr> calls;
  for (std::uint64_t i = 1; i <= count; ++i) {
    auto element = in(x.instance).next();
    REQUIRE(value_of<std::string>(element) == text_of(i));
    // Only a plain message needs a proxy of its sender.
    CHECK((element->sender->node() == x.instance->node()) == element->mid.is_request());
    if (element->mid.is_request())
      calls.push_front(std::move(element));
  }
  for (auto& element : calls) {
    auto text = value_of<std::string>(element);
    reply_to(std::move(element), caf::make_message(std::move(text)));
  }
  for (auto i = count; i > 0; --i)
    if (i % 3 != 0)
      REQUIRE(value_of<std::string>(x.answer(i)) == text_of(i));
  (void)handle.end();
}

TEST_CASE("a full link refuses requests, counts dropped messages, and then recovers") {
  const two_nodes x;
  x.call(1, 0);
  reply_to(in(x.instance).next(), caf::make_message(x.front));
  const auto front_proxy = value_of<caf::strong_actor_ptr>(x.answer(1));
  constexpr std::size_t size = 1 << 20;
  const ::test::scarce_memory memory{4 * size};
  const auto dropped = std::make_shared<std::atomic<std::uint64_t>>();
  const auto settings = std::make_shared<const net::mailbox_settings>(net::mailbox_settings{
    {}, [dropped](const auto&, std::uint64_t count, const auto&) { *dropped += count; }});
  const auto link =
    make_passive<net::remote_requests>(*x.relay->home_system, x.host_proxy, settings);
  auto& handle = dynamic_cast<net::remote_requests&>(*link->get());
  const auto text = caf::make_message(std::string(size, 'x'));
  const auto pass = [&](caf::message_id id, std::size_t known_bytes) {
    auto element = net::make_element(x.relay, id, text);
    REQUIRE(handle.pass_on(element, front_proxy.get(), nullptr, known_bytes));
  };
  constexpr std::uint64_t count = 80;
  // The messages wait for this node's broker, or else in the wire.
  for (const bool own_broker_stalls : {true, false}) {
    *dropped = 0;
    CHECK_FALSE(handle.wants_sizes());
    std::promise<void> go_on;
    net::links_module::of(*(own_broker_stalls ? x.relay : x.host)->home_system)
      ->loop()
      .post([stalled = go_on.get_future().share()] { stalled.wait(); });
    const auto known_bytes = own_broker_stalls ? size : 0;
    for (std::uint64_t i = 0; i < count; ++i)
      pass({}, known_bytes);
    CHECK((handle.wants_sizes() || !own_broker_stalls));
    for (const auto id : {caf::make_message_id(2), x.id_of(3)})
      pass(id, known_bytes);
    for (int i = 0; i < 2; ++i)
      CHECK(code_of(value_of<caf::error>(in(x.relay).next())) == errc::overloaded);
    CHECK(*dropped > 0);
    auto down = net::make_anonymous_element(caf::down_msg{{}, caf::exit_reason::user_shutdown});
    CHECK(handle.pass_on(down, front_proxy.get(), nullptr));
    go_on.set_value();
    REQUIRE(eventually([&] { return in(x.instance).size() + *dropped == count + 1; }));
    while (in(x.instance).size() > 0)
      (void)in(x.instance).next();
    pass({}, 0);
    (void)in(x.instance).next();
    x.round_trip();
  }
  (void)handle.end();
}

TEST_CASE("R15: an actor's last messages arrive before the report of its end") {
  const two_nodes x;
  x.call(1, 0);
  reply_to(in(x.instance).next(), caf::make_message(x.front));
  const auto front_proxy = value_of<caf::strong_actor_ptr>(x.answer(1));
  const auto send = [&] {
    front_proxy->enqueue(net::make_element(x.asker, {}, caf::make_message(1)), nullptr);
  };
  send();
  const auto sender = in(x.instance).next()->sender;
  const auto arrived = std::make_shared<std::atomic<int>>(-1);
  sender->get()->attach_functor(
    [arrived, instance = x.instance] { *arrived = static_cast<int>(in(instance).size()); });
  // On the broker's thread, so that it finds both in one turn.
  net::links_module::of(*x.asker->home_system)->loop().post([&] {
    send();
    in(x.asker).cleanup({}, nullptr);
  });
  REQUIRE(eventually([&] { return *arrived >= 0; }));
  CHECK(*arrived == 1);
  (void)in(x.instance).next();
}

#if CAF_VERSION_MAJOR < 1
TEST_CASE("R15: a message keeps all of its stages") {
  const two_nodes x;
  x.call(1, 0);
  reply_to(in(x.instance).next(), caf::make_message(x.front));
  const auto front_proxy = value_of<caf::strong_actor_ptr>(x.answer(1));
  net::stages behind;
  for (const auto& stage : {x.asker, x.relay}) {
    behind.push_back(stage);
    front_proxy->enqueue(net::make_element(nullptr, {}, caf::make_message(1), behind), nullptr);
    const auto arrived = in(x.instance).next();
    REQUIRE(arrived->stages.size() == behind.size());
    CHECK(arrived->stages.back()->id() == stage->id());
  }
}
#endif

TEST_CASE("only a young wire to the same node keeps a second one out") {
  using namespace std::chrono_literals;
  net::wire_table table;
  const auto wire = table.add(-1, node_id{1});
  CHECK(table.has_new(node_id{1}, 1h));
  CHECK_FALSE(table.has_new(node_id{1}, 0s));
  CHECK_FALSE(table.has_new(node_id{2}, 1h));
  table.remove(wire);
  CHECK_FALSE(table.has_new(node_id{1}, 1h));
}

TEST_CASE("a reply's sender is the handle that its caller has used last, on any thread") {
  struct source : net::reply_source {
    using reply_source::expect_reply;
    using reply_source::set_target;
    caf::strong_actor_ptr current_handle() override { return handle; }
    caf::strong_actor_ptr handle;
  };
  const two_nodes x;
  const auto request = net::make_element(x.asker, caf::make_message_id(1), caf::make_message(0));
  const std::array sources{std::make_shared<source>(), std::make_shared<source>()};
  for (const auto& used : sources) {
    used->handle = make_passive<tray>(*x.asker->home_system);
    used->set_target(used, *x.front);
  }
  sources[0]->expect_reply(*request, *x.front);
  std::thread{[&] { sources[1]->expect_reply(*request, *x.front); }}.join();
  for (const auto& used : sources) {
    used->expect_reply(*request, *x.front);
    auto sender = x.instance;
    net::show_handle_as_sender(sender, *x.asker, request->mid.response_id());
    CHECK((sender == used->handle));
  }
}

TEST_CASE("R15: a first call comes with the question for the handle, and is taken or returned") {
  const two_nodes x;
  const auto counts = x.offer(1);
  auto question = in(x.host).next();
  REQUIRE(
    question->content().match_elements<net::first_call_atom, std::string, net::offered_call>());
  CHECK(question->content().get_as<std::string>(1) == "question");
  CHECK(question->sender->id() == x.asker->id());
  CHECK(question->sender->node() == x.asker->node());
  SUBCASE("taken") {
    const auto offered = question->content().get_as<net::offered_call>(2);
    offered.pass_to(x.front, nullptr);
    offered.pass_to(x.front, nullptr);
    REQUIRE(eventually([&] { return counts->first == 1; }));
    auto call = in(x.instance).next();
    CHECK(value_of<int>(call) == 7);
    reply_to(std::move(call), caf::make_message(8));
    CHECK(value_of<int>(x.answer(1)) == 8);
  }
  SUBCASE("returned") {
    question.reset();
    REQUIRE(eventually([&] { return counts->second == 1; }));
  }
  question.reset();
  x.round_trip();
  // Neither is open any more.
  x.cut();
  x.call(2, 0);
  (void)x.answer(2);
  CHECK(counts->first + counts->second == 1);
}

TEST_CASE("R15: the calls that are open when a link ends get outcome_unknown, once") {
  const two_nodes x;
  x.call(1, 0);
  const auto open_offer = x.offer(2);
  auto call = in(x.instance).next();
  const auto question = in(x.host).next();
  x.cut();
  x.call(3, 0);
  CHECK(code_of(value_of<caf::error>(x.answer(1))) == errc::outcome_unknown);
  CHECK(code_of(value_of<caf::error>(x.answer(2))) == errc::outcome_unknown);
  CHECK(open_offer->first == 1);
  // These have never left.
  CHECK(code_of(value_of<caf::error>(x.answer(3))) == errc::not_delivered);
  const auto late_offer = x.offer(4);
  reply_to(std::move(call), caf::make_message(8));
  CHECK(eventually([&] { return late_offer->second == 1; }));
  CHECK(in(x.relay).size() == 0);
}

TEST_CASE("R15: a call reaches only what a host has given out") {
  const two_nodes x;
  // Only their ids count, and the last one is not registered.
  for (const auto& other : {x.host, x.instance}) {
    net::send_order(x.broker, {net::call_order::hint{x.host_proxy, other, "key"}});
    net::send_order(x.broker, {net::call_order::call{
                                x.host_proxy, other, {x.relay, x.id_of(1), caf::make_message(0)}}});
    CHECK(code_of(value_of<caf::error>(x.answer(1))) == errc::not_delivered);
  }
  CHECK(in(x.host).size() + in(x.instance).size() == 0);
}

TEST_CASE("R15: a hint arrives before the next call, or else by itself") {
  const two_nodes x;
  const auto is_hint = [](const caf::mailbox_element_ptr& element, const std::string& key) {
    return element->content().match_elements<net::forget_key_atom, std::string>()
           && element->content().get_as<std::string>(1) == key;
  };
  for (const std::string key : {"first", "second"}) {
    net::send_order(x.broker, {net::call_order::hint{x.host_proxy, x.front, key}});
    CHECK(is_hint(in(x.instance).next(), key));
  }
  net::send_order(x.broker, {net::call_order::hint{x.host_proxy, x.front, "third"}});
  x.call(1, 5);
  CHECK(is_hint(in(x.instance).next(), "third"));
  CHECK(value_of<int>(in(x.instance).next()) == 5);
}

TEST_CASE("R15: a request to the sender of a call is refused") {
  const two_nodes x;
  x.call(1, 0);
  const auto call = in(x.instance).next();
  call->sender->enqueue(net::make_element(x.host, caf::make_message_id(1), caf::make_message(0)),
                        nullptr);
  CHECK(code_of(value_of<caf::error>(in(x.host).next())) == errc::invalid);
}

} // namespace call_links_test
