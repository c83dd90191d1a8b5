#include "test/storm/own_network.hpp"

#include <fstream>
#include <set>
#include <stdexcept>
#include <utility>

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <caf/all.hpp>
#include <caf/io/all.hpp>
#include <caf/io/basp_broker.hpp>

namespace paxtor::storm {

namespace {

constexpr std::uint16_t own_network_port = 4801;
constexpr std::chrono::seconds own_network_timeout{1};
constexpr std::chrono::milliseconds own_network_pause{200};

caf::actor broker_of_program(caf::actor_system& sys) {
#if CAF_VERSION_MAJOR < 1
  return sys.middleman().named_broker<caf::io::basp_broker>(caf::atom("BASP"));
#else
  return sys.middleman().named_broker<caf::io::basp_broker>("BASP");
#endif
}

/// CAF would wait for a silent peer, also at the end of the process. Empty: all peers.
void cut_own_connections(caf::actor_system& sys, const std::string& address) {
  sys.middleman().run_later([handle = broker_of_program(sys), address] {
    auto& broker = dynamic_cast<caf::io::broker&>(*caf::actor_cast<caf::abstract_actor*>(handle));
    for (const auto& connection : broker.connections())
      if (address.empty() || broker.remote_addr(connection) == address)
        ::shutdown(static_cast<int>(connection.id()), SHUT_RDWR);
  });
}

} // namespace

own_network::own_network(caf::actor_system& sys, std::string address, std::filesystem::path folder)
    : sys_(&sys), address_(std::move(address)), folder_(std::move(folder)) {
  echo_ = sys.spawn([]() -> caf::behavior { return {[](int number) { return number; }}; });
  if (!sys.middleman().publish(echo_, own_network_port, address_.c_str(), true))
    throw std::runtime_error{"cannot publish an actor at " + address_};
  std::filesystem::create_directories(folder_);
  std::ofstream{folder_ / address_}.flush();
  thread_ = std::jthread{[this](const std::stop_token& stop) { run(stop); }};
}

own_network::~own_network() {
  thread_ = {};
  (void)sys_->middleman().close(own_network_port);
  cut_own_connections(*sys_, {});
  caf::anon_send_exit(echo_, caf::exit_reason::user_shutdown);
  caf::scoped_actor {
    *sys_
    } -> wait_for(echo_);
}

void own_network::run(const std::stop_token& stop) {
  for (; !stop.stop_requested(); std::this_thread::sleep_for(own_network_pause)) {
    bool is_whole = true;
    // One side of each pair connects.
    for (const auto& file : std::filesystem::directory_iterator{folder_})
      if (const std::string address = file.path().filename(); address > address_)
        is_whole = !stop.stop_requested() && answers(address) && is_whole;
    whole_rounds_ += is_whole ? 1 : 0;
  }
}

bool own_network::answers(const std::string& address) {
  auto& peer = peers_[address];
  if (!peer)
    peer = connect(address);
  const caf::scoped_actor self{*sys_};
  if (peer)
    self->request(peer, own_network_timeout, 1)
      .receive([](int) {}, [&](const caf::error&) { peer = nullptr; });
  if (!peer)
    cut_own_connections(*sys_, address);
  return static_cast<bool>(peer);
}

/// As `remote_actor`, but with a timeout.
caf::actor own_network::connect(const std::string& address) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const timeval timeout{own_network_timeout.count(), 0};
  ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  const sockaddr_in peer{AF_INET, htons(own_network_port), {::inet_addr(address.c_str())}, {}};
  if (::connect(socket, reinterpret_cast<const sockaddr*>(&peer), sizeof peer) != 0) {
    ::close(socket);
    return {};
  }
  caf::actor published;
  const caf::scoped_actor self{*sys_};
  self
    ->request(broker_of_program(*sys_), own_network_timeout, caf::connect_atom_v,
              sys_->middleman().backend().new_scribe(socket), own_network_port)
    .receive([&](const caf::node_id&, const caf::strong_actor_ptr& found,
                 const std::set<std::string>&) { published = caf::actor_cast<caf::actor>(found); },
             [](const caf::error&) {});
  return published;
}

void own_network::probe(std::chrono::milliseconds patience, nlohmann::json& result) const {
  const auto end = std::chrono::steady_clock::now() + patience;
  for (const int before = whole_rounds_; whole_rounds_ == before;) {
    if (std::chrono::steady_clock::now() > end)
      return result["failed"].push_back("a worker does not answer on the program's own connection");
    std::this_thread::sleep_for(own_network_pause / 10);
  }
}

} // namespace paxtor::storm
