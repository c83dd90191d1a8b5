#pragma once

/// \file
/// A registry whose hosts save state, for tests.

#include <cstdint>
#include <string>

#include "test/unit/cluster_world.hpp"

namespace paxtor::registry::test::saving {

inline constexpr std::uint64_t noon = 1'800'000'000'000;

inline cell_parts value_of(const std::string& bytes) {
  return {{std::string{value_part}, blob{bytes}}};
}

/// Its hosts read the schema 1 of the type "job".
struct state_world : cluster_world {
  explicit state_world(int count, std::uint64_t level = newest_level)
      : cluster_world(0, false, level) {
    for (int i = 1; i <= count; ++i)
      add_reader("h" + std::to_string(i), 1);
  }

  void add_reader(const std::string& name, std::uint64_t schema, std::uint64_t capacity = 0) {
    const auto node = nodes[name] = node_id{next_node++};
    hosts[name] = ask(open_session{node,
                                   1,
                                   name,
                                   {},
                                   {"job", "task", schema_tag("job", schema)},
                                   {},
                                   capacity,
                                   sha256(secret())})
                    .opened;
    reap_all();
  }

  /// The save that the singleton's present instance would make.
  save by_host(const std::string& name, const std::string& value, std::uint64_t alarm_ms = 0) {
    const auto now = report(name);
    save cmd{from(session_id{now.session}), state_kind::singleton, key(name), token{now.token}};
    cmd.parts = value_of(value);
    cmd.schema = 1;
    cmd.alarm_ms = alarm_ms;
    return cmd;
  }

  static save by_holder(origin from, std::uint64_t actor, const std::string& value) {
    save cmd{from, state_kind::lock, key("k"), {}, local_actor_id{actor}};
    cmd.replace = true;
    cmd.parts = value_of(value);
    return cmd;
  }

  save by_operator(state_kind kind, const std::string& name, const std::string& value) {
    save cmd{from(caller), kind, key(name), {}, {}, true};
    cmd.replace = true;
    cmd.parts = value_of(value);
    if (kind == state_kind::singleton) {
      cmd.type = "job";
      cmd.schema = 1;
    }
    return cmd;
  }

  /// The singleton has saved an alarm, and has ended.
  void put_to_sleep(const std::string& name, std::uint64_t alarm_ms) {
    run(name);
    REQUIRE(ask(by_host(name, "v", alarm_ms)).code == status::ok);
    quit(name);
    REQUIRE(state(name) == "absent");
  }

  status redefine(const std::string& name, const singleton_spec& spec) {
    return ask(control{from(caller), key(name), control_action::redefine, {}, {}, spec}).code;
  }

  /// As a leader does it whose clock says `unix_ms`.
  void tick(std::uint64_t unix_ms) {
    if (reg.next_wake_ms() != 0 && reg.next_wake_ms() <= unix_ms)
      apply(reap{reaped_at_first, unix_ms});
    check_image();
  }

  [[nodiscard]] stored_state stored(const std::string& name,
                                    state_kind kind = state_kind::singleton) const {
    return query(query_state{kind, key(name)}).value_or(stored_state{});
  }

  [[nodiscard]] std::string value(const std::string& name,
                                  state_kind kind = state_kind::singleton) const {
    return stored(name, kind).parts["value"];
  }

  [[nodiscard]] start_singleton last_order(const std::string& name) const {
    return told_of<start_singleton>(session_id{report(name).session}).back();
  }
};

} // namespace paxtor::registry::test::saving
