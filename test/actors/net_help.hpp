#pragma once

/// \file
/// Nodes as the tests of net/ need them: an actor system, a peers, a hub, and a record of what the
/// hub said.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include <caf/all.hpp>
#include <caf/io/all.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/session/wire/frame.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub.hpp"
#include "net/links/peer_table.hpp"
#include "test/actors/authority.hpp"
#include "test/actors/request_errors.hpp"
#include "test/support/eventually.hpp"
#include "test/support/processes/ports.hpp"

namespace paxtor::test {

using namespace std::chrono_literals;

/// What an actor was told: (what, bytes or text). Thread-safe.
class record {
public:
  struct entry {
    std::string what;
    std::string text;
  };

  void add(std::string what, std::string text) {
    std::lock_guard guard{mutex_};
    all_.push_back({std::move(what), std::move(text)});
  }

  [[nodiscard]] std::vector<entry> all() const {
    std::lock_guard guard{mutex_};
    return all_;
  }

  [[nodiscard]] std::size_t count(const std::string& what) const {
    std::size_t result = 0;
    for (const auto& one : all())
      result += one.what == what ? 1 : 0;
    return result;
  }

  /// Some entry of this kind has `part` in its text.
  [[nodiscard]] bool has(const std::string& what, const std::string& part) const {
    for (const auto& one : all())
      if (one.what == what && one.text.find(part) != std::string::npos)
        return true;
    return false;
  }

private:
  mutable std::mutex mutex_;
  std::vector<entry> all_;
};

/// Writes down every event of a hub, and every frame.
inline caf::behavior recorder(caf::event_based_actor* self, std::shared_ptr<record> notes) {
  self->set_error_handler([](caf::error&) {});
  return {
    [notes](net::link_up_atom, const session::hello_frame& hello) {
      notes->add("up", hello.node_name);
    },
    [notes](net::link_down_atom, const session::hello_frame& hello) {
      notes->add("down", hello.node_name);
    },
    [notes](net::refused_atom, const std::string& why) { notes->add("refused", why); },
    [notes](net::no_link_atom, const std::string& voter, const std::string& why) {
      notes->add("no link", voter + ": " + why);
    },
    [notes](net::voters_atom, const session::voters_now& news) {
      notes->add("voters", names_of(news.voters));
    },
    [notes](net::frame_atom, const std::string& bytes) { notes->add("frame", bytes); },
    [self](net::stop_atom) { self->quit(); },
  };
}

struct node_config : caf::actor_system_config {
  node_config() {
    net::load_middleman(*this);
    net::load_module<net::links_module>(*this);
    set(net::option_prefix + "scheduler.max-threads", std::size_t{1});
  }
};

inline session::hello_frame hello_of(const std::string& name, std::uint64_t node) {
  session::hello_frame result;
  result.cluster_name = "test";
  result.node = paxtor::node_id{node};
  result.node_name = name;
  result.ttl_us = 3'000'000;
  result.newest_level = registry::newest_level;
  return result;
}

inline net::endpoint at(std::uint16_t port) {
  return {"127.0.0.1", port};
}

/// A node of one process: everything that net/ needs and nothing of actors/.
class linked_node {
public:
  explicit linked_node(session::hello_frame self,
                       std::vector<net::hub_options::target> targets = {},
                       const tls_files& tls = {},
                       const std::function<void(net::hub_options&)>& tune = {})
      : system_(std::make_unique<caf::actor_system>(config_)) {
    listener_ = system_->spawn(recorder, notes);
    agent_ = system_->spawn(recorder, frames);
    net::hub_options options;
    options.self = std::move(self);
    options.targets = std::move(targets);
    options.tls = tls;
    options.boxes[net::mailbox::agent] = caf::actor_cast<caf::strong_actor_ptr>(agent_);
    options.boxes[net::mailbox::proposer] = options.boxes[net::mailbox::agent];
    options.listener = listener_;
    options.silent_after = 60s;
    options.ping_every = 100ms;
    if (tune)
      tune(options);
    hub = net::spawn_hub(*system_, peers, std::move(options));
    REQUIRE(hub);
  }

  ~linked_node() { stop(); }

  /// Not one that the kernel chooses: a caller may have that at another address, or take it while
  /// this node is stopped.
  std::uint16_t listen(std::uint16_t port = tools::free_ports(1).front()) {
    auto opened = net::listen(hub, at(port));
    REQUIRE_MESSAGE(opened, paxtor::describe(opened.error()));
    return *opened;
  }

  void stop() {
    if (!system_)
      return;
    CHECK(net::stop_and_wait(*system_, {hub, listener_, agent_}, 10s));
    hub = nullptr;
    listener_ = nullptr;
    agent_ = nullptr;
    system_.reset();
  }

  [[nodiscard]] bool linked_with(std::uint64_t node) const {
    for (const auto& one : peers->all())
      if (one.hello.node.value == node
          || one.hello.node == net::make_node_id(one.hello.node_name, node))
        return true;
    return false;
  }

  [[nodiscard]] caf::actor_system& system() { return *system_; }

  std::shared_ptr<net::peer_table> peers = std::make_shared<net::peer_table>();
  std::shared_ptr<record> notes = std::make_shared<record>();
  std::shared_ptr<record> frames = std::make_shared<record>();
  caf::actor hub;

private:
  node_config config_;
  std::unique_ptr<caf::actor_system> system_;
  caf::actor listener_;
  caf::actor agent_;
};

/// What the hub says of itself.
inline nlohmann::json status_of(linked_node& one) {
  nlohmann::json result;
  caf::scoped_actor self{one.system()};
  self->request(one.hub, 5s, net::status_atom::value)
    .receive([&](const net::hub_counters& counters) { result = counters; },
             ::test::only_note_error);
  return result;
}

} // namespace paxtor::test
