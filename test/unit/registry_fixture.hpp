#pragma once

/// \file
/// A registry with named nodes, for tests: numbers commands as session agents do, and keeps what
/// came out.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/registry/machine/machine.hpp"

namespace paxtor::registry::test {

inline constexpr std::uint64_t ttl_ms = 3000;
/// B2: the tokens of a new cluster begin at its time of day.
inline constexpr index first_token{1'700'000'000'000'000};

inline term key(const std::string& text) {
  const auto result = term::from_user(text);
  REQUIRE(result);
  return *result;
}

/// How many names a sync tells as pending. It must tell nothing else.
inline std::size_t only_pending(const effects_for& sync) {
  for (const auto& one : sync.effects)
    CHECK(std::holds_alternative<name_pending>(one));
  return sync.effects.size();
}

struct world {
  machine reg;
  index at{0};
  outcome last;
  std::map<session_id, std::uint64_t> seqs;
  std::uint64_t next_node = 100;
  /// Every effect so far, per session, with the chain checked.
  std::map<session_id, std::vector<effect>> told;
  std::map<session_id, index> seen;

  /// A new cluster at this level that grants, in epoch 1. With 0, a registry without any entry.
  explicit world(std::uint64_t level = newest_level) {
    if (level == 0)
      return;
    begin_epoch(1);
    apply(set_level{level, reg.epoch(), false, ttl_ms});
    at = first_token;
    reg.begin_granting(at, last);
  }

  /// Applies one command and checks everything.
  const outcome& apply(const command& what) {
    at = at.next();
    last = {};
    reg.apply(at, what, last);
    reg.check_all();
    for (const auto& x : last.effects) {
      if (!x.at.valid()) { // R20: a hint.
        CHECK(only_pending(x) == 1);
        continue;
      }
      auto known = seen.find(x.session);
      if (known != seen.end()) {
        CHECK(x.previous == known->second);
        CHECK(x.at > known->second);
      }
      CHECK(x.at == at);
      CHECK(x.previous < at);
      CHECK_FALSE(x.effects.empty());
      seen[x.session] = x.at;
      for (const auto& y : x.effects)
        told[x.session].push_back(y);
    }
    return last;
  }

  answer ask(const command& what) {
    apply(what);
    REQUIRE(last.answers.size() == 1);
    return last.answers.front().what;
  }

  void begin_epoch(std::uint64_t round) {
    at = at.next();
    last = {};
    reg.begin_epoch(at, ballot{round, voter_id{1}}, last);
  }

  session_id join(const std::string& name, std::vector<std::string> types = {},
                  std::uint64_t capacity = 0) {
    open_session what;
    what.node = node_id{next_node++};
    what.name = name;
    what.types = std::move(types);
    what.capacity = capacity;
    auto reply = ask(what);
    REQUIRE(reply.code == status::ok);
    seen[reply.opened] = reg.last_effect(reply.opened);
    return reply.opened;
  }

  /// The next command of a session that has all answers so far.
  origin from(session_id session) {
    auto number = ++seqs[session];
    return {session, seq{number}, seq{number}};
  }

  /// The same, with nothing answered yet.
  origin open_from(session_id session, std::uint64_t number) {
    seqs[session] = std::max(seqs[session], number);
    return {session, seq{number}, seq{1}};
  }

  acquire make_acquire(session_id session, std::uint64_t actor, std::vector<std::string> keys,
                       acquire_mode mode = acquire_mode::wait,
                       ownership kind = ownership::bounded) {
    acquire what;
    what.from = from(session);
    what.actor = local_actor_id{actor};
    for (const auto& x : keys)
      what.keys.push_back(key(x));
    what.mode = mode;
    what.kind = kind;
    return what;
  }

  answer lock(session_id session, std::uint64_t actor, std::vector<std::string> keys,
              acquire_mode mode = acquire_mode::wait, ownership kind = ownership::bounded) {
    return ask(make_acquire(session, actor, std::move(keys), mode, kind));
  }

  answer exit(session_id session, std::uint64_t actor) {
    return ask(owner_exited{from(session), session, local_actor_id{actor}, "done"});
  }

  /// "session/actor" of the holder, or "".
  std::string holder(const std::string& name) const {
    auto x = reg.holder_of(key(name));
    return x ? to_string(x->owner) : std::string{};
  }

  template <class Query>
  typename Query::reply query(const Query& what, const silences& silent = {}) const {
    return reg.ask(what, silent);
  }

  template <class Effect>
  std::vector<Effect> told_of(session_id session) const {
    std::vector<Effect> result;
    auto pos = told.find(session);
    if (pos == told.end())
      return result;
    for (const auto& x : pos->second) {
      if (const auto* y = std::get_if<Effect>(&x))
        result.push_back(*y);
    }
    return result;
  }
};

inline std::string name_of(owner_id x) {
  return to_string(x);
}

inline std::string owner_name(session_id session, std::uint64_t actor) {
  return to_string(owner_id{session, local_actor_id{actor}});
}

} // namespace paxtor::registry::test
