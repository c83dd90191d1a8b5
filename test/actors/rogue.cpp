#include "test/actors/rogue.hpp"

#include <future>
#include <vector>

#include <caf/io/network/default_multiplexer.hpp>

#include "actors/common/local_messages.hpp"
#include "actors/roles/role_messages.hpp"
#include "actors/roles/voter_actor.hpp"
#include "actors/singleton/host_actor.hpp"
#include "net/caf/remoting/broker.hpp"
#include "test/actors/babbler.hpp"
#include "test/actors/caf_help.hpp"
#include "test/actors/net_help.hpp"

namespace test {

struct rogue::inside {
  explicit inside(paxtor::session::hello_frame hello, std::uint16_t port)
      : peer(std::move(hello), {{"a", paxtor::test::at(port)}}) {}

  template <class... Ts>
  void tell(const Ts&... xs) {
    ++sent;
    for (const auto& one : all)
      caf::anon_send(one, xs...);
  }

  template <class T>
  void tell_as(const caf::actor& from, const T& x) {
    ++sent;
    for (const auto& one : all)
      send_as(from, one, x);
  }

  /// Runs `what` where CAF's broker runs.
  template <class F>
  void on_io(F what) {
    auto& sys = peer.system();
    auto broker = paxtor::net::broker_of(sys);
    std::promise<void> done;
    paxtor::net::links_module::of(sys)->loop().post([&] {
      what(*dynamic_cast<caf::io::basp_broker*>(caf::actor_cast<caf::abstract_actor*>(broker)));
      done.set_value();
    });
    done.get_future().get();
  }

  paxtor::test::linked_node peer;
  std::vector<caf::actor> all;
  std::size_t sent = 0;
};

rogue::rogue(const paxtor::node_options& of) {
  auto hello = paxtor::test::hello_of("rogue", 666);
  hello.cluster_name = of.cluster;
  hello.versions = paxtor::session::own_versions();
  hello.ttl_us = static_cast<std::uint64_t>(std::chrono::microseconds{of.ttl}.count());
  inside_ = std::make_unique<inside>(
    std::move(hello),
    static_cast<std::uint16_t>(std::stoi(of.listen.substr(of.listen.rfind(':') + 1))));
  const auto& peers = inside_->peer.peers;
  REQUIRE(paxtor::test::eventually([&] { return !peers->all().empty(); }));
  const auto victim = peers->all().front().hello;
  caf::anon_send(inside_->peer.hub, paxtor::net::link_to_atom::value, victim.node.value,
                 victim.endpoint);
  REQUIRE(paxtor::test::eventually([&] { return peers->all().front().host != nullptr; }));
  const auto host = peers->all().front().host;
  // Whom it can reach it knows by number: those whose handles were ever sent to other nodes.
  inside_->on_io([&](caf::io::basp_broker& broker) {
    for (caf::actor_id number = 1; number <= host->id() + 50; ++number)
      inside_->all.push_back(
        caf::actor_cast<caf::actor>(broker.instance.proxies().get_or_put(host->node(), number)));
  });
}

rogue::~rogue() = default;

caf::actor_system& rogue::system() {
  return inside_->peer.system();
}

std::size_t rogue::tell_everything(const caf::actor& twin) {
  using namespace paxtor;
  using namespace paxtor::actors;
  auto& to = *inside_;
  // Users' actors have to look after themselves.
  std::erase_if(to.all, [&twin](const caf::actor& one) { return one.id() >= twin.id(); });
  const auto before = to.sent;
  const caf::down_msg down{twin->address(), caf::exit_reason::kill};
  const caf::exit_msg exit{twin->address(), caf::exit_reason::kill};
  // With a sender, and without one.
  to.tell_as(twin, down);
  to.tell_as(twin, exit);
  to.tell_as(twin, quit_atom::value);
  to.tell(down);
  to.tell(exit);
  to.tell(caf::make_error(caf::sec::runtime_error));
  to.tell(quit_atom::value);
  to.tell(leave_atom::value);
  to.tell(flush_atom::value);
  to.tell(actors::tick_atom::value);
  to.tell(actors::tick_atom::value, std::uint64_t{1});
  to.tell(overdue_atom::value, std::int64_t{1});
  to.tell(formed_atom::value, std::uint64_t{99}, std::string{"x"});
  to.tell(net::stop_atom::value);
  to.tell(net::status_atom::value);
  to.tell(net::link_up_atom::value, std::string{"x"});
  to.tell(net::link_down_atom::value, std::string{"x"});
  to.tell(net::cluster_is_atom::value, std::uint64_t{99});
  to.tell(net::voters_atom::value, std::string{"x"});
  to.tell(outsider_atom::value, std::string{"x"});
  to.tell(net::two_clusters_atom::value, std::string{"x"});
  to.tell(net::link_to_atom::value, std::uint64_t{1}, std::string{"127.0.0.1:1"});
  to.tell(net::host_atom::value, std::uint64_t{1}, caf::actor_cast<caf::strong_actor_ptr>(twin));
  to.tell(net::frame_atom::value, std::string{"x"});
#if CAF_VERSION_MAJOR < 1
  to.tell(caf::timeout_msg{caf::atom("receive"), 1});
#else
  to.tell(caf::timeout_msg{1});
#endif
  to.tell(std::string{"anything"}, 7);
  const auto result = to.sent - before;
  // The end of a linked actor would come as an exit message that CAF makes there. One that is
  // linked with itself waits for itself.
  for (const auto& one : to.all) {
    caf::anon_send(one, caf::link_atom_v, caf::actor_cast<caf::strong_actor_ptr>(twin));
    caf::anon_send(one, caf::link_atom_v, caf::actor_cast<caf::strong_actor_ptr>(one));
  }
  caf::anon_send_exit(twin, caf::exit_reason::kill);
  return result;
}

void rogue::tell_anything(std::uint64_t seed, std::size_t count, caf::actor_id users) {
  // In parts, so that the victim's answers are read meanwhile.
  constexpr std::size_t part = 200;
  auto known = inside_->all;
  std::erase_if(known, [users](const caf::actor& one) { return one.id() >= users; });
  babbler words{seed, std::move(known), users, system()};
  for (std::size_t sent = 0; sent < count; sent += part)
    inside_->on_io([&](caf::io::basp_broker& broker) {
      for (std::size_t i = 0; i < part; ++i)
        words.say(broker);
    });
}

caf::actor rogue::victim(caf::actor_id number) const {
  return inside_->all.at(number - 1);
}

void rogue::request_as(caf::actor_id from, const caf::message& what) {
  for (const auto& one : inside_->all)
    one->enqueue(paxtor::net::make_element(caf::actor_cast<caf::strong_actor_ptr>(victim(from)),
                                           caf::make_message_id(1), what),
                 nullptr);
}

bool rogue::is_cut_by(std::uint8_t kind, std::uint32_t length) {
  const auto& peers = inside_->peer.peers;
  const auto host = peers->all().front().host;
  inside_->on_io([&](caf::io::basp_broker& broker) {
    const auto way = broker.instance.tbl().lookup_direct(host->node());
    REQUIRE(way);
    auto& out = broker.get_buffer(*way);
    const auto put = [&out](std::uint64_t number, int bytes) {
      while (--bytes >= 0)
        out.push_back(static_cast<std::decay_t<decltype(out.front())>>(number >> (8 * bytes)));
    };
    put(kind, 1);
    put(0, 3);
    put(length, 4);
    for (const std::uint64_t number : {1, 1, 1}) // A version or request, from whom, to whom.
      put(number, 8);
    broker.flush(*way);
  });
  return paxtor::test::eventually([&] {
    const auto all = peers->all();
    return all.empty() || all.front().host != host;
  });
}

} // namespace test
