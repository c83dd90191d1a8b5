// The trace of a durable message or a job: it is saved and sent beside the body. The rows that
// 0.8.0 has saved have none.

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "test/unit/turn_world.hpp"

namespace paxtor::session::message_trace_test {

using turn_fixture::turn_world;

namespace {

constexpr const char* traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

/// It has the fields of release 0.8.0.
struct old_outgoing_message {
  std::string receiver = "b";
  blob spec{"spec"};
  blob body{"body"};
  std::string answer_handler = "told";
  std::string answer_id = "7";
  std::uint64_t queued_ms = 1000;
  std::string id = "id";
  bool answered = false;
  std::string types{};
  std::uint64_t deadline_ms = 0;
  withdrawal withdrawn = withdrawal::none;
  std::string error{};
  bool is_imported = false;
  std::optional<blob> answer{};

  void fields(auto& archive) {
    archive(receiver, spec, body, answer_handler, answer_id, queued_ms, id, answered,
            unless_default{types}, unless_default{deadline_ms}, unless_default{withdrawn},
            unless_default{error}, unless_default{is_imported}, unless_default{answer});
  }
};

template <class Reader>
Reader read_as(const std::string& bytes) {
  Reader into;
  REQUIRE(paxtor::decode(bytes, into));
  return into;
}

void queue_with_trace(turn_world& world, const blob& spec, const std::string& trace) {
  outgoing_message message{"b", spec, blob{"body"}, "told", {}, world.now};
  message.trace = trace;
  REQUIRE(world.turns->rows().send(message).why.empty());
}

} // namespace

TEST_CASE("traces: a message that 0.8.0 has saved is read, and can take a trace") {
  old_outgoing_message old;
  SUBCASE("without optional fields") {}
  SUBCASE("with a deadline") {
    old.deadline_ms = 2000;
  }
  SUBCASE("with the last field of 0.8.0") {
    old.answer = blob{"answer"};
  }
  const auto old_bytes = paxtor::encode(old);
  auto message = read_as<outgoing_message>(old_bytes);
  CHECK(message.trace.empty());
  CHECK(content_of_message(message).view() == old_bytes);

  message.trace = traceparent;
  const std::string bytes{content_of_message(message).view()};
  CHECK(read_as<outgoing_message>(bytes).trace == traceparent);
}

TEST_CASE("traces: a delivery carries the trace of each message") {
  const delivery sent{index{3}, {{"first", blob{"body"}}, {"second", {}, {}, true, traceparent}}};
  const auto arrived = read_as<delivery>(paxtor::encode(sent));
  CHECK(arrived.messages.at(0).trace.empty());
  CHECK(arrived.messages.at(1).trace == traceparent);
}

TEST_CASE_FIXTURE(turn_world, "traces: each try of a message has its trace, also after a restart") {
  queue_with_trace(*this, blob{"spec"}, traceparent);
  queue_with_trace(*this, blob{"spec"}, "");
  save_all();
  start();
  save_all();
  REQUIRE(tries.size() == 2);
  for (const auto& attempt : tries) {
    const auto& messages = std::get<outbox::message_try>(attempt.what).content.messages;
    CHECK(messages.at(0).trace == traceparent);
    CHECK(messages.at(1).trace.empty());
  }
}

TEST_CASE_FIXTURE(turn_world, "traces: each try of a job has its trace, also after a restart") {
  queue_with_trace(*this, {}, traceparent);
  save_all();
  start();
  save_all();
  REQUIRE(tries.size() == 2);
  for (const auto& attempt : tries)
    CHECK(std::get<outbox::job_try>(attempt.what).trace == traceparent);
}

TEST_CASE("traces: a withdrawn message keeps its trace for its handler, and an answered one none") {
  outgoing_message message;
  message.trace = traceparent;
  CHECK(as_withdrawn(message, withdrawal::deadline).trace == traceparent);
  CHECK(as_answered(message, 1000).trace.empty());
}

} // namespace paxtor::session::message_trace_test
