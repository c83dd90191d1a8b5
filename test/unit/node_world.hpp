#pragma once

/// \file
/// The world of agent_world.hpp, with a whole `node_core` on each node.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/session/node/node_core.hpp"
#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test {

inline constexpr cluster_id world_cluster{77};

/// Drives a `node_core`, and records its outputs. It has no link to any host.
class whole_node : private name_links, private node_driver {
public:
  whole_node(const node_setup& setup, const std::vector<voter_id>& voters, generator random,
             time_point now)
      : core(setup, *this, random, now), self(core.get_agent()), id_(setup.info.id) {
    voters_now known;
    for (const auto voter : voters)
      known.voters.members.emplace_back().id = voter;
    core.on_cluster(world_cluster);
    core.on_voters(now, known);
  }

  void tick(time_point now) { core.tick(now); }
  void receive(time_point now, voter_id from, const voter_message& message) {
    CHECK(core.on_frame(now, {world_cluster, from, id_, message}));
  }
  /// Appends the notices to `heard`, and returns the messages for voters.
  std::vector<to_voter> flush(time_point now) {
    core.flush(now, *this);
    return std::exchange(messages_, {});
  }

  node_core core;
  agent& self;
  std::vector<node_notice> heard;
  /// The owners and singletons that the watchdog knows of.
  std::size_t guarded = 0;
  /// The value of `guarded` when the latest notice came.
  std::size_t guarded_at_notice = 0;

private:
  void on_lease(time_point) override { guarded = self.lease().guarded; }
  void on_frame(voter_id to, node_frame frame) override {
    messages_.push_back({to, std::move(frame.what)});
  }
  void on_notice(node_notice news) override {
    guarded_at_notice = guarded;
    heard.push_back(std::move(news));
  }

  [[nodiscard]] bool ask_host(std::uint64_t, const registry::location&,
                              const session::name_resolver::proxy_ptr&) override {
    return false;
  }
  void forget_question(std::uint64_t) override {}
  void link_to(node_id, const std::string&) override {}
  void look_for(node_id, const std::string&) override {}
  void warn(const std::string&) override {}

  node_id id_;
  std::vector<to_voter> messages_;
};

using node_world = world_of<whole_node>;

} // namespace paxtor::session::agent_test
