// R17: Paxtor in a program that has connections, modules and a config file of its own.

#include <future>
#include <map>

#include <caf/io/all.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/network/default_multiplexer.hpp>

#ifdef PAXTOR_HAS_CAF_OPENSSL
#include <caf/openssl/all.hpp>
#endif

#include "actors/durable/durable_types.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/wire_frames.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "test/actors/nodes.hpp"

#ifdef PAXTOR_HAS_CAF_NET
#include <caf/net/http/with.hpp>
#include <caf/net/middleman.hpp>
#include <caf/net/tcp_stream_socket.hpp>
#endif

#if CAF_VERSION_MAJOR < 1
// Null without LeakSanitizer.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
extern "C" [[gnu::weak]] void __lsan_ignore_object(const void* object);
#endif

namespace own_network_test {

using namespace test;
using paxtor::net::option_prefix;
using setup = std::function<void(caf::actor_system_config&)>;
using handles = std::vector<caf::actor>;

#if CAF_VERSION_MAJOR < 1
constexpr auto known_name = caf::atom("known");
#else
constexpr auto known_name = "known";
#endif

caf::behavior clerk(caf::event_based_actor* self) {
  return {
    [](int number) { return number + 1; },
    [](const std::string& text) { return static_cast<int>(text.size()); },
    [](const caf::actor& handle) { return handle; },
    [self](caf::spawn_atom) { return self->spawn(clerk); },
    [self](caf::spawn_atom, int) { return handles{self->spawn(clerk)}; },
    [self](caf::forward_atom, const handles& others) { return self->delegate(others[0], 1); },
    [self](caf::forward_atom) {
      return self->delegate(self->system().registry().get<caf::actor>(known_name), 1);
    },
    [self](caf::spawn_atom, bool) {
      const auto made = self->spawn(clerk);
      self->system().registry().put(known_name, made);
      return made.address();
    },
    [self](caf::ping_atom, const caf::actor& other) { self->send(other, caf::pong_atom_v); },
    [self](caf::put_atom, const caf::actor& other) {
      caf::anon_send(self->system().registry().get<caf::actor>(known_name), other);
    },
    [self](where_atom) { return self->node(); },
  };
}

struct program_config : caf::actor_system_config {
  program_config(bool with_paxtor, const setup& before, const setup& after) {
    load<caf::io::middleman>();
    set(option_prefix + "scheduler.max-threads", std::size_t{2});
    if (before)
      before(*this);
    if (with_paxtor) {
      paxtor::load(*this);
      paxtor::add_actor_type(*this, "clerk", clerk);
    }
    add_actor_type("ordinary", clerk);
    if (after)
      after(*this);
#ifdef __SANITIZE_THREAD__
    // The sanitizer does not see how libcaf hands a message to a worker, even without Paxtor.
    set(option_prefix + "middleman.workers", std::size_t{0});
#endif
  }
};

/// CAF 0.17 never frees a broker that sends heartbeats, also in a program without Paxtor.
void allow_leak_of_broker([[maybe_unused]] caf::actor_system& sys) {
#if CAF_VERSION_MAJOR < 1
  if (__lsan_ignore_object != nullptr
      && caf::get_if(&sys.config().content, "middleman.heartbeat-interval") != nullptr)
    __lsan_ignore_object(caf::actor_cast<caf::abstract_actor*>(
      sys.middleman().named_broker<caf::io::basp_broker>(caf::atom("BASP"))));
#endif
}

/// Without `cluster` it has no Paxtor.
struct program {
  explicit program(nodes* cluster = nullptr, const std::string& name = "", const setup& after = {},
                   const setup& before = {})
      : cfg(cluster != nullptr, before, after) {
    allow_leak_of_broker(sys);
    if (cluster == nullptr)
      return;
    auto joined = paxtor::join(sys, cluster->client_options(name, name == "host"));
    REQUIRE(joined);
    api = *joined;
  }

  ~program() { end_sent_actors(sys); }

  /// `actor` is published by its own system.
  caf::actor connect_to(const caf::actor& actor) {
    const auto port = actor.home_system().middleman().publish(actor, 0, "127.0.0.1");
    REQUIRE(port);
    const auto proxy = sys.middleman().remote_actor("127.0.0.1", *port);
    return proxy ? *proxy : caf::actor{};
  }

  /// A node that has left keeps its wires until the next join.
  void cut_wires(const nodes& cluster) {
    api.leave();
    REQUIRE(paxtor::join(sys, cluster.client_options("again")));
  }

  caf::actor spawn() { return sys.spawn(clerk); }
  [[nodiscard]] caf::actor singleton() const { return api.name("it", "clerk"); }

  template <class Reply = int, class... Values>
  Reply ask(const caf::actor& receiver, const Values&... values) {
    const caf::scoped_actor self{sys};
    const auto reply = wait<Reply>(self->request(receiver, patience, values...));
    INFO(paxtor::describe(reply.error));
    REQUIRE(reply.ok());
    return reply.value;
  }

  bool hears_end_of(const caf::actor& actor) {
    const caf::scoped_actor self{sys};
    self->monitor(actor);
    bool heard = false;
    self->receive([&](const caf::down_msg&) { heard = true; }, caf::after(patience) >> [] {});
    return heard;
  }

  caf::error remote_spawn(const caf::node_id& node, const char* type) {
    const auto made = sys.middleman().remote_spawn<caf::actor>(node, type, {}, patience);
    if (!made)
      return made.error();
    caf::anon_send_exit(*made, caf::exit_reason::kill);
    CHECK(hears_end_of(*made));
    return {};
  }

  program_config cfg;
  caf::actor_system sys{cfg};
  paxtor::cluster api;
};

struct two_programs {
  nodes cluster{1};
  program host{&cluster, "host"};
  program caller{&cluster, "caller"};
};

void own_options(caf::actor_system_config& cfg) {
  cfg.set(option_prefix + "middleman.workers", std::size_t{2});
  cfg.set(option_prefix + "middleman.heartbeat-interval", caf::timespan{50ms});
  cfg.set(option_prefix + "middleman.app-identifiers", std::vector<std::string>{"shop"});
}

/// What a program with a network of its own sees.
std::map<std::string, std::string> use_own_network(nodes* cluster) {
  program server{cluster, "host", {}, own_options};
  program client{cluster, "caller", {}, own_options};
  if (cluster != nullptr)
    REQUIRE(client.ask(client.singleton(), 1) == 2);
  const auto published = server.spawn();
  server.sys.registry().put(known_name, published);
  const auto remote = client.connect_to(published);
  REQUIRE(remote);
  std::map<std::string, std::string> seen;
  const auto note = [&seen](const char* name, const auto& value) {
    seen[name] = caf::deep_to_string(value);
  };
  note("request", client.ask(remote, 1));
  note("65 MiB", client.ask(remote, std::string(std::size_t{65} << 20U, 'x')));
  note("handle", client.ask<caf::actor>(remote, remote) == remote);
  note("remote_spawn", client.remote_spawn(remote.node(), "ordinary"));
  note("remote_lookup", client.sys.middleman().remote_lookup(known_name, remote.node()) == remote);
  note("options", *caf::get_if(&server.cfg.content, option_prefix + "middleman"));
  note("another app connects", static_cast<bool>(program{}.connect_to(published)));
  program third{nullptr, "", own_options};
  const auto by_client = third.connect_to(client.spawn());
  client.sys.registry().put(known_name, remote);
  note("routed", third.ask(by_client, caf::forward_atom_v));
  client.sys.registry().erase(known_name);
  if (cluster != nullptr)
    server.cut_wires(*cluster);
  note("after leave", client.ask(remote, 2));
  caf::anon_send_exit(published, caf::exit_reason::user_shutdown);
  note("monitor", client.hears_end_of(remote));
  return seen;
}

TEST_CASE("own network: a program gets the same results with and without Paxtor") {
  nodes cluster{1};
  const auto with = use_own_network(&cluster);
  for (const auto& without : use_own_network(nullptr)) {
    CAPTURE(without.first);
    CHECK(with.at(without.first) == without.second);
  }
}

TEST_CASE_FIXTURE(two_programs, "R17: named handles need no connection of the program") {
  SUBCASE("the program connects first") {}
  SUBCASE("Paxtor connects first") {
    CHECK(caller.ask(caller.singleton(), 1) == 2);
  }
  const auto own = caller.connect_to(host.spawn());
  CHECK(caller.ask(own, 1) == 2);
  // Nothing passes the program's connection while its event loops wait.
  std::promise<void> go_on;
  const auto released = go_on.get_future().share();
  const auto waiting = std::make_shared<std::atomic<int>>();
  for (auto* side : {&host, &caller})
    side->sys.middleman().run_later([released, waiting] {
      ++*waiting;
      released.wait();
    });
  REQUIRE(eventually([&] { return *waiting == 2; }));
  CHECK(caller.ask(caller.singleton(), 2) == 3);
  const caf::scoped_actor self{caller.sys};
  CHECK(wait<int>(caller.api.request_retrying(self, caller.singleton(), patience, 3)).value == 4);
  go_on.set_value();
  CHECK(caller.ask(own, 4) == 5);
}

TEST_CASE_FIXTURE(two_programs, "R17: the ports of a program serve none of our actors") {
  const caf::scoped_actor self{caller.sys};
  REQUIRE(wait<int>(caller.api.request_retrying(self, caller.singleton(), patience, 1)).ok());
  CHECK(caller.ask<caf::actor>(caller.singleton(), caller.singleton()) == caller.singleton());
  self->send(caller.singleton(), 1);
  self->receive([](int) {}, caf::after(patience) >> [] { FAIL("no reply"); });
  // CAF serves exactly the actors of its registry, and a peer can count.
  for (auto* sys : {&host.sys, &caller.sys}) {
    for (caf::actor_id id = 1; id <= sys->latest_actor_id(); ++id) {
      CHECK_FALSE(sys->registry().get(id | paxtor::net::front_id_mark));
      const auto instance = paxtor::net::instance_id_base + id;
      CHECK_FALSE(sys->registry().get(instance));
      CHECK_FALSE(sys->registry().get(instance | paxtor::net::front_id_mark));
      if (const auto actor = sys->registry().get(id)) {
        CHECK(dynamic_cast<caf::local_actor*>(actor->get()) != nullptr);
        CHECK_FALSE(paxtor::net::is_own_actor(actor));
        CHECK_FALSE(paxtor::net::is_instance(*actor));
      }
    }
  }
}

TEST_CASE_FIXTURE(two_programs, "own network: remote_spawn starts no singleton, and needs a port") {
  const auto node = caller.ask<caf::node_id>(caller.singleton(), where_atom::value);
  CHECK(paxtor::code_of(caller.remote_spawn(node, "ordinary")) == paxtor::errc::invalid);
  REQUIRE(caller.connect_to(host.spawn()));
  CHECK(!caller.remote_spawn(node, "ordinary"));
  CHECK(caller.remote_spawn(node, "clerk") == caf::sec::cannot_spawn_actor_from_arguments);
}

TEST_CASE_FIXTURE(two_programs, "own network: remote_lookup and node monitors work by a wire") {
  const auto node = caller.ask<caf::node_id>(caller.singleton(), where_atom::value);
  host.sys.registry().put(known_name, host.spawn());
  const caf::scoped_actor self{caller.sys};
#if CAF_VERSION_MAJOR >= 1
  self->monitor(node);
#endif
  const auto found = caller.sys.middleman().remote_lookup(known_name, node);
  CHECK(caller.ask(caf::actor_cast<caf::actor>(found), 1) == 2);
#if CAF_VERSION_MAJOR >= 1
  CHECK(self->mailbox().empty());
  host.cut_wires(cluster);
  self->receive([&](const caf::node_down_msg& down) { CHECK(down.node == node); },
                caf::after(patience) >> [] { FAIL("no node_down_msg"); });
#endif
}

TEST_CASE_FIXTURE(two_programs, "own network: a client uses a published named handle") {
  program client;
  const auto gateway = client.connect_to(caller.singleton());
  CHECK(client.ask(gateway, 1) == 2);
  const caf::scoped_actor self{client.sys};
  self->send(gateway, 2);
  self->receive([&](int) { CHECK(self->current_sender() == gateway); },
                caf::after(patience) >> [] { FAIL("no reply"); });

  SUBCASE("the singleton reaches the client's actor, and hears of its end") {
    const auto own = client.spawn();
    CHECK(client.ask(gateway, caf::forward_atom_v, handles{own}) == 2);
    CHECK(client.ask<caf::actor>(gateway, own) == own);
    const caf::scoped_actor keeper{host.sys};
    host.sys.registry().put(known_name, caf::actor_cast<caf::actor>(keeper));
    caf::anon_send(gateway, caf::put_atom_v, own);
    caf::actor at_host;
    keeper->receive([&](const caf::actor& got) { at_host = got; }, caf::after(patience) >> [] {});
    host.sys.registry().erase(known_name);
    REQUIRE(at_host);
    caf::anon_send_exit(own, caf::exit_reason::user_shutdown);
    CHECK(host.hears_end_of(at_host));
  }
  SUBCASE("the client reaches an actor that the singleton gives it") {
    const auto worker = client.ask<caf::actor>(gateway, caf::spawn_atom_v);
    CHECK(client.ask(worker, 5) == 6);
    CHECK(client.ask(client.connect_to(caller.spawn()), caf::forward_atom_v, handles{worker}) == 2);
    caf::anon_send_exit(worker, caf::exit_reason::user_shutdown);
    CHECK(client.hears_end_of(worker));
  }
  SUBCASE("also one inside another value") {
    CHECK(client.ask(client.ask<handles>(gateway, caf::spawn_atom_v, 1).at(0), 1) == 2);
  }
  SUBCASE("it uses a second gateway too") {
    program second{&cluster, "second"};
    for (const auto& way : {client.connect_to(second.singleton()), gateway})
      CHECK(client.ask(way, caf::forward_atom_v, handles{client.spawn()}) == 2);
  }
}

TEST_CASE_FIXTURE(two_programs, "own network: a handle crosses between the brokers and back") {
  program front_end;
  program client;
  // Neither of the caller's brokers has a connection to the client.
  const auto way = front_end.connect_to(caller.singleton());
  const auto far = front_end.connect_to(client.spawn());
  CHECK(front_end.ask<caf::actor>(way, far) == far);
  const caf::scoped_actor self{front_end.sys};
  self->send(way, caf::forward_atom_v, handles{far});
  self->receive([](int sum) { CHECK(sum == 2); }, caf::after(patience) >> [] { FAIL("no reply"); });
}

TEST_CASE_FIXTURE(two_programs, "own network: a gateway keeps no handle that it has not sent") {
  program client;
  for (auto* gateway : {&host, &caller}) {
    gateway->sys.registry().put(known_name, gateway->singleton());
    CHECK(client.ask(client.connect_to(gateway->spawn()), caf::forward_atom_v) == 2);
    CHECK_FALSE(gateway->sys.registry().get(gateway->singleton().id()));
    gateway->sys.registry().erase(known_name);
  }
}

TEST_CASE_FIXTURE(two_programs, "own network: a singleton delegates to a server of the program") {
  program server;
  host.sys.registry().put(known_name, host.connect_to(server.spawn()));
  CHECK(caller.ask(caller.singleton(), caf::forward_atom_v) == 2);
  const caf::scoped_actor self{caller.sys};
  auto call = caller.api.request_retrying(self, caller.singleton(), patience, caf::forward_atom_v);
  CHECK(answer_of<int>(call).value == 2);
  self->send(caller.singleton(), caf::forward_atom_v);
  self->receive([](int) {}, caf::after(patience) >> [] { FAIL("no reply"); });
  host.sys.registry().erase(known_name);
}

TEST_CASE_FIXTURE(two_programs, "R17: a delegate's reply takes our link, and not the program's") {
  program server;
  REQUIRE(caller.ask(caller.connect_to(host.spawn()), 1) == 2);
  host.sys.registry().put(known_name, host.connect_to(server.spawn()));
  std::promise<void> go_on;
  const auto is_waiting = std::make_shared<std::atomic<bool>>();
  caller.sys.middleman().run_later([released = go_on.get_future().share(), is_waiting] {
    *is_waiting = true;
    released.wait();
  });
  REQUIRE(eventually([&] { return is_waiting->load(); }));
  CHECK(caller.ask(caller.singleton(), caf::forward_atom_v) == 2);
  go_on.set_value();
  host.sys.registry().erase(known_name);
}

TEST_CASE_FIXTURE(two_programs, "own network: a monitor across the brokers hears the exit reason") {
  program client;
  const auto gateway = client.connect_to(caller.singleton());
  const auto address = client.ask<caf::actor_addr>(gateway, caf::spawn_atom_v, true);
  const auto worker = caf::actor_cast<caf::actor>(address);
  REQUIRE(worker);
  // The handle also comes back to the gateway's node, by the program's connection.
  const caf::scoped_actor at_gateway{caller.sys};
  caf::anon_send(client.connect_to(caf::actor_cast<caf::actor>(at_gateway)), worker);
  at_gateway->receive([&](const caf::actor& returned) { at_gateway->monitor(returned); },
                      caf::after(patience) >> [] { FAIL("no handle"); });
  const caf::scoped_actor at_client{client.sys};
  at_client->monitor(worker);
  CHECK(client.ask(worker, 1) == 2);
  caf::anon_send_exit(worker, caf::exit_reason::user_shutdown);
  for (const auto* monitor : {&at_client, &at_gateway})
    (*monitor)->receive(
      [](const caf::down_msg& down) { CHECK(down.reason == caf::exit_reason::user_shutdown); },
      caf::after(patience) >> [] { FAIL("no down_msg"); });
  host.sys.registry().erase(known_name);
}

TEST_CASE_FIXTURE(two_programs, "own network: an instance's own handle comes back in a message") {
  const caf::scoped_actor self{caller.sys};
  caf::anon_send(caller.singleton(), caf::ping_atom_v, caf::actor_cast<caf::actor>(self));
  caf::actor instance;
  self->receive(
    [&](caf::pong_atom) { instance = caf::actor_cast<caf::actor>(self->current_sender()); },
    caf::after(patience) >> [] { FAIL("no message"); });
  REQUIRE(instance);
  CHECK(caller.ask<caf::actor>(caller.singleton(), instance) == instance);
}

TEST_CASE("own config: a dump of an earlier release does not replace the guardian's descriptors") {
  caf::actor_system_config cfg;
  paxtor::load(cfg, {.guardian_awaits = {7}});
  cfg.content["paxtor-guardian-awaits"] = caf::config_value{std::vector{9}};
  CHECK(paxtor::options_of(cfg)->guardian_awaits == std::vector{7});
}

TEST_CASE("own network: our wires ignore the options of the middleman") {
  nodes cluster{1};
  program host{&cluster, "host", own_options};
  program caller{&cluster, "caller", [](caf::actor_system_config& cfg) {
                   const auto group = option_prefix + "middleman.";
                   cfg.set(group + "app-identifiers", std::vector<std::string>{"bank"});
                   // CAF would cut a connection at once.
                   cfg.set(group + "heartbeat-interval", caf::timespan{1ms});
                   cfg.set(group + "connection-timeout", caf::timespan{1});
                 }};
  const auto worker = caller.ask<caf::actor>(caller.singleton(), caf::spawn_atom_v);
  for (int i = 0; i < 200; ++i)
    REQUIRE(caller.ask(worker, i) == i + 1);
}

TEST_CASE("own network: a handshake has the flags and the alias that release 0.9.0 expects") {
  namespace net = paxtor::net;
  node ours; // First, because it registers the types that CAF 1.x needs.
  program plain;
  const auto bytes_of = [&ours](auto... values) {
    net::byte_buffer bytes;
    caf::binary_serializer sink{*ours.sys, bytes};
    REQUIRE(net::inspects(sink, values...));
    return bytes;
  };
  const auto header_with = [](std::uint8_t flags) {
    return net::frame_header{net::frame_kind::client_handshake, flags, 0, 0, 0, 0};
  };
  const auto real = bytes_of(ours.sys->node());
  auto alias = real;
  alias.at(alias.size() - net::node_id_mark.size()) =
    static_cast<net::byte_buffer::value_type>(0xb6);
  auto expected = bytes_of(header_with(0x88));
  net::append_text(expected, net::text_view(alias));
  auto frame = bytes_of(header_with(0), ours.sys->node());
  net::finish_handshake(frame);
  CHECK(frame == expected);

  for (const std::uint8_t older : {std::uint8_t{0}, net::frame_flag::offers})
    CHECK_FALSE(net::accept_handshake(header_with(older), alias));
  auto without_alias = bytes_of(plain.sys.node());
  CHECK_FALSE(net::accept_handshake(header_with(0x88), without_alias));
  CHECK(net::accept_handshake(header_with(0x88), alias));
  CHECK(alias == real);
}

TEST_CASE("own config: the content of another release overrides nothing that the code registers") {
  const auto release = [](caf::actor_system_config& cfg, int number) {
    paxtor::actors::note_durable_type(cfg, "tank", {.schema = number});
    paxtor::load(cfg);
    paxtor::add_actor_type(cfg, "clerk" + std::to_string(number), clerk);
  };
  caf::actor_system_config first;
  release(first, 1);
  const caf::actor_system earlier{first};
  caf::actor_system_config second;
  release(second, 2);
  second.content = first.content;
  const caf::actor_system sys{second};
  CHECK(paxtor::actors::durable_types(sys).at("tank").schema == 2);
  CHECK(paxtor::net::actor_types(sys) == std::vector<std::string>{"clerk2"});
  paxtor::actors::note_durable_type(second, "late", {});
  CHECK(paxtor::actors::durable_types(sys).contains("late"));
}

#if CAF_VERSION_MAJOR < 1
/// Has the id of caf::net's module, which CAF 0.17 does not ship.
struct network_module : caf::actor_system::module {
  static module* make(caf::actor_system&, caf::detail::type_list<>) { return new network_module; }
  void init(caf::actor_system_config&) override {}
  void start() override { ++running; }
  void stop() override { --running; }
  [[nodiscard]] id_t id() const override { return network_manager; }
  void* subtype_ptr() override { return this; }
  static inline int running = 0;
};

TEST_CASE("own modules: a program keeps its multiplexer") {
  struct multiplexer : caf::io::network::default_multiplexer {
    using default_multiplexer::default_multiplexer;
  };
  nodes cluster{1};
  program host{&cluster, "host", {}, [](caf::actor_system_config& cfg) {
                 cfg.load<caf::io::middleman, multiplexer>();
               }};
  CHECK(dynamic_cast<multiplexer*>(&host.sys.middleman().backend()) != nullptr);
  CHECK(host.ask(host.singleton(), 1) == 2);
}
#endif

#ifdef PAXTOR_HAS_CAF_NET
/// Serves one HTTP request, whose handler calls the singleton under a lock. Returns the response.
std::string serve_http(program& server) {
  namespace http = caf::net::http;
  const auto port = free_ports(1).front();
  const auto handler = [&server](http::responder& responder) {
    server.sys.spawn([&server,
                      request = std::move(responder).to_request()](caf::event_based_actor* self) {
      server.api.lock(self, "page").await([&server, self, request](const paxtor::grant&) {
        self->request(server.singleton(), patience, 41).then([request = request](int sum) mutable {
          request.respond(http::status::ok, "text/plain", "sum " + std::to_string(sum) + "$");
        });
      });
    });
  };
  auto running = http::with(server.sys).accept(port, "127.0.0.1").route("/", handler).start();
  REQUIRE(running);
  const auto client = caf::net::make_connected_tcp_stream_socket("127.0.0.1", port);
  REQUIRE(client);
  const std::string request = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
  REQUIRE(::write(client->id, request.data(), request.size()) > 0);
  std::string response;
  for (char next = 0; ::read(client->id, &next, 1) == 1 && next != '$';)
    response += next;
  ::close(client->id);
  running->dispose();
  return response;
}
#endif

TEST_CASE("own modules: caf::net and caf::openssl run beside Paxtor, in either order of loading") {
  const setup load = []([[maybe_unused]] caf::actor_system_config& cfg) {
#if CAF_VERSION_MAJOR < 1
    cfg.load<network_module>();
#elif defined(PAXTOR_HAS_CAF_NET)
    cfg.load<caf::net::middleman>();
#endif
#ifdef PAXTOR_HAS_CAF_OPENSSL
    cfg.load<caf::openssl::manager>();
    // CAF 1.x needs this for TLS without certificates.
    caf::put(cfg.content, "caf.openssl.cipher-list", "AECDH-AES256-SHA@SECLEVEL=0");
#endif
  };
  nodes cluster{1};
  program host{&cluster, "host", load, {}};
  program caller{&cluster, "caller", {}, load};
  CHECK(caller.ask(caller.singleton(), 1) == 2);
#if CAF_VERSION_MAJOR < 1
  CHECK(network_module::running == 2);
#elif defined(PAXTOR_HAS_CAF_NET)
  CHECK(serve_http(host).ends_with("sum 42"));
  CHECK(serve_http(caller).ends_with("sum 42"));
#endif
#ifdef PAXTOR_HAS_CAF_OPENSSL
  const auto port = caf::openssl::publish(host.spawn(), 0, "127.0.0.1");
  REQUIRE(port);
  const auto remote = caf::openssl::remote_actor(caller.sys, "127.0.0.1", *port);
  INFO((remote ? std::string{} : to_string(remote.error())));
  REQUIRE(remote);
  CHECK(caller.ask(*remote, 1) == 2);
#endif
}

} // namespace own_network_test
