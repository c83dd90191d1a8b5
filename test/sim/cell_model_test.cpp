// The model of cells against answers and orders that are made up, so that each breaks one rule.

#include <string>

#include <doctest/doctest.h>

#include "test/sim/cell_model.hpp"

namespace cell_model_test {

using namespace paxtor;
using namespace paxtor::sim;
using namespace paxtor::registry;

namespace {

const cell_model::ownership nobody{};
const cell_model::ownership the_writer{true, true, true, {"t", {}, {}}};
const cell_model::ownership another{true, false};

struct history {
  cell_model model;
  term key = term::from_canonical("1");
  std::uint64_t at = 0;

  [[nodiscard]] save by_host(std::size_t bytes, std::uint64_t schema = 1) const {
    save command;
    command.key = key;
    command.grant = token{1};
    command.schema = schema;
    command.parts["value"] = blob{std::string(bytes, 'x')};
    return command;
  }

  [[nodiscard]] save by_holder(std::uint64_t number) const {
    auto command = by_host(number, 0);
    command.from = {session_id{1}, seq{number}, seq{1}};
    command.kind = state_kind::lock;
    command.grant = {};
    command.actor = local_actor_id{1};
    command.replace = true;
    return command;
  }

  /// Whether the model accepts this answer. One that it does not accept changes nothing.
  bool accepts(const save& command, status code, const cell_model::ownership& owner = the_writer) {
    answer reply;
    reply.code = code;
    reply.grant = token{++at};
    return !model.saved(paxtor::index{at}, command, owner, reply);
  }

  bool accepts(const start_singleton& order, const std::string& tag = "t@1") {
    open_session host;
    host.types = {"t", "u", "u@1", tag};
    return !model.started(host, order, false);
  }

  [[nodiscard]] start_singleton order() const {
    return {key, token{2}, the_writer.spec, model.all().begin()->second.content};
  }

  /// Whether the model accepts that the registry has the value "x" of entry 1, or has nothing.
  bool sees(bool exists, const cell_model::ownership& owner) {
    stored_state report;
    report.version = report.schema = 1;
    report.parts["value"] = "x";
    return !model.look_at(paxtor::index{at}, {state_kind::singleton, key},
                          exists ? std::optional{report} : std::nullopt, owner);
  }
};

} // namespace

TEST_CASE("cell model: only the owner saves, and an operator only while there is none") {
  history log;
  CHECK_FALSE(log.accepts(log.by_host(1), status::ok, another));
  CHECK_FALSE(log.accepts(log.by_host(1), status::ok, nobody));
  CHECK_FALSE(log.accepts(log.by_host(1), status::not_owner));
  CHECK(log.accepts(log.by_host(1), status::not_owner, another));
  auto repair = log.by_holder(1);
  repair.actor = {};
  repair.by_operator = true;
  CHECK_FALSE(log.accepts(repair, status::ok, another));
  CHECK_FALSE(log.accepts(repair, status::busy, nobody));
  CHECK(log.accepts(repair, status::busy, {false, false, false}));
  CHECK(log.model.take_changes().empty());
  CHECK(log.accepts(repair, status::ok, nobody));
  CHECK(log.model.take_changes().size() == 1);
}

TEST_CASE("cell model: a save names the right version, and a holder's later save stays") {
  history log;
  CHECK(log.accepts(log.by_holder(2), status::ok));
  CHECK(log.accepts(log.by_holder(1), status::ok));
  CHECK(log.model.all().begin()->second.content.parts.at("value").size() == 2);
  auto stale = log.by_holder(3);
  stale.if_version = 2;
  CHECK_FALSE(log.accepts(stale, status::ok));
  CHECK(log.accepts(stale, status::conflict));
}

TEST_CASE("cell model: only growth is refused for room") {
  history log;
  CHECK_FALSE(log.accepts(log.by_host(100), status::full));
  CHECK(log.accepts(log.by_host(100), status::ok));
  CHECK_FALSE(log.accepts(log.by_host(1 << 20), status::ok));
  CHECK(log.accepts(log.by_host(1 << 20), status::invalid));
  log.model.set_quota(1);
  CHECK_FALSE(log.accepts(log.by_host(101), status::ok));
  CHECK(log.accepts(log.by_host(101), status::full));
  CHECK_FALSE(log.accepts(log.by_host(100), status::full));
  cluster_counts counts;
  counts.states = counts.state_quota = 1;
  counts.state_bytes = 256 + 1 + 1 + 128 + 5 + 100;
  CHECK_FALSE(log.model.look_at(counts));
  ++counts.state_bytes;
  CHECK(log.model.look_at(counts));
}

TEST_CASE("cell model: a full quota does not keep a message from being received") {
  history log;
  CHECK(log.accepts(log.by_host(100), status::ok));
  log.model.set_quota(1);
  auto command = log.by_host(110);
  command.credit = 9;
  CHECK(log.accepts(command, status::full));
  command.credit = 10;
  CHECK_FALSE(log.accepts(command, status::full));
  // Its host claims no credit.
  auto receipt = log.by_host(100);
  receipt.parts["in:1"] = blob{"answer"};
  CHECK_FALSE(log.accepts(receipt, status::full));
}

TEST_CASE("cell model: a stop marks the messages as stuck") {
  history log;
  auto command = log.by_host(1);
  command.parts["out:1"] = blob{"message"};
  command.extension.emplace();
  CHECK(log.accepts(command, status::ok));
  CHECK(log.accepts(log.order()));
  log.model.ordered({{}, log.key, control_action::stop, {}});
  CHECK_FALSE(log.accepts(log.order()));
}

TEST_CASE("cell model: a start order has the last save, and goes to a host that reads it") {
  history log;
  CHECK(log.accepts(log.by_host(1, 2), status::ok));
  CHECK(log.accepts(log.order(), "t@2"));
  CHECK_FALSE(log.accepts(log.order(), "t@1"));
  auto order = log.order();
  order.spec.type = "u";
  CHECK_FALSE(log.accepts(order, "u@2"));
  order = log.order();
  order.state.parts.clear();
  CHECK_FALSE(log.accepts(order, "t@2"));
  order.bytes_to_fetch = 128 + 5 + 1;
  CHECK(log.accepts(order, "t@2"));
}

TEST_CASE("cell model: an erase takes effect with the end of the instance") {
  history log;
  CHECK(log.accepts(log.by_host(1), status::ok));
  CHECK_FALSE(log.sees(false, nobody));
  log.model.ordered({{}, log.key, control_action::erase, {}});
  CHECK(log.model.is_stopped(log.key));
  CHECK(log.sees(true, the_writer));
  CHECK_FALSE(log.sees(false, the_writer));
  CHECK(log.sees(true, {false, false, false}));
  SUBCASE("in time") {
    CHECK(log.sees(false, nobody));
    CHECK(log.model.all().empty());
  }
  SUBCASE("not at all") {
    CHECK_FALSE(log.sees(true, nobody));
  }
  SUBCASE("not before the next start") {
    CHECK_FALSE(log.accepts(log.order()));
  }
}

} // namespace cell_model_test
