#pragma once

/// \file
/// A leader's service as tests need it, with what it says in each turn.

#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/voter/leader_service.hpp"

namespace paxtor::session::lessor_fixture {

using namespace std::chrono_literals;

inline constexpr voter_id self{1};
inline constexpr node_id node{10};
inline constexpr session_id session{100};

/// One service with its lessor, and what it said in each turn.
struct leading_lessor {
  leader_service keeper{self, lease_options{}};
  time_point now{};
  ballot at{1, self};
  std::uint64_t slots = 1;

  void lead(bool apply_epoch = true) {
    at.round += 1;
    keeper.leadership_changed(now, {true, at, self});
    if (apply_epoch)
      apply({registry::epoch_began{at}});
  }

  void apply(std::vector<registry::session_event> events, std::uint64_t waiting = 0) {
    ++slots;
    keeper.applied(now, {slot{slots}, std::move(events), waiting});
  }

  void open(session_id id = session, node_id from = node) {
    apply({registry::session_opened{id, from, "n"}});
  }

  service_output renew_once(std::uint64_t n, session_id id = session, node_id from = node) {
    keeper.step(now, from, renew{id, n, index{}});
    return keeper.take_output();
  }

  service_output confirm(std::uint64_t id, slot upto = slot{}) {
    keeper.confirmed(now, {id, upto});
    return keeper.take_output();
  }

  service_output tick_after(duration by) {
    now += by;
    keeper.tick(now);
    return keeper.take_output();
  }
};

template <class T>
std::vector<T> all(const service_output& out) {
  std::vector<T> result;
  for (auto& x : out.send)
    if (auto* y = std::get_if<T>(&x.what))
      result.push_back(*y);
  return result;
}

inline std::string acquire_bytes(session_id from, std::uint64_t number) {
  return encode(registry::command{registry::acquire{
    {from, seq{number}, seq{1}}, local_actor_id{1}, {term::from_canonical("1")}, {}, {}}});
}

} // namespace paxtor::session::lessor_fixture
