/// \file
/// Tests otlp_exporter.hpp, and shows how to post its spans to a collector.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "otlp_exporter.hpp"

#include <array>
#include <atomic>
#include <csignal>
#include <future>

#include <doctest/doctest.h>
#include <httplib.h>
#include <unistd.h>

namespace {

using namespace std::chrono_literals;

/// `url` is like "http://127.0.0.1:4318".
otlp::sender to_collector(const std::string& url) {
  return [url](const std::string& request) {
    httplib::Client client{url};
    client.set_connection_timeout(5s);
    const auto response = client.Post("/v1/traces", request, "application/json");
    if (!response || response->status != 200)
      throw std::runtime_error{"the collector at " + url + " has not taken them"};
  };
}

paxtor::trace_span payment() {
  const std::chrono::system_clock::time_point start{1'700'000'000s};
  return {.context =
            paxtor::trace_context{"00-000102030405060708090a0b0c0d0e0f-00000000000000b2-01"},
          .parent_span_id = "00000000000000a1",
          .kind = paxtor::span_kind::job,
          .name = "charge",
          .type = "order",
          .key = "7",
          .node = "h1",
          .start = start,
          .end = start + 9500us,
          .waited = 4ms,
          .mailbox = 500us,
          .handler = 3ms,
          .save = 2ms};
}

nlohmann::json spans_in(const std::string& request) {
  return nlohmann::json::parse(request)["resourceSpans"][0]["scopeSpans"][0]["spans"];
}

} // namespace

TEST_CASE("a request has the fields and the encoding of OTLP/JSON") {
  auto span = payment();
  span.error = "declined\n\xff";
  const auto request = otlp::encode_request("shop", {&span, 1});
  CHECK(request.find('\n') == std::string::npos);
  CHECK(nlohmann::json::parse(request) == nlohmann::json::parse(R"({"resourceSpans": [{
    "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}},
                                {"key": "service.instance.id", "value": {"stringValue": "h1"}}]},
    "scopeSpans": [{"scope": {"name": "paxtor"}, "spans": [{
      "traceId": "000102030405060708090a0b0c0d0e0f", "spanId": "00000000000000b2",
      "parentSpanId": "00000000000000a1", "name": "order charge", "kind": 1,
      "startTimeUnixNano": "1700000000000000000", "endTimeUnixNano": "1700000000009500000",
      "attributes": [{"key": "paxtor.type", "value": {"stringValue": "order"}},
                     {"key": "paxtor.key", "value": {"stringValue": "7"}},
                     {"key": "paxtor.kind", "value": {"stringValue": "job"}},
                     {"key": "paxtor.not_yet", "value": {"boolValue": false}},
                     {"key": "paxtor.waited_ms", "value": {"doubleValue": 4}},
                     {"key": "paxtor.mailbox_ms", "value": {"doubleValue": 0.5}},
                     {"key": "paxtor.handler_ms", "value": {"doubleValue": 3}},
                     {"key": "paxtor.save_ms", "value": {"doubleValue": 2}}],
      "status": {"code": 2, "message": "declined\n\ufffd"}}]}]}]})"));
  CHECK_FALSE(otlp::encode_span(payment()).contains("status"));
}

TEST_CASE("a sender that hangs costs only the spans beyond the queue, and the rest is flushed") {
  std::promise<void> has_hung;
  std::promise<void> may_go_on;
  std::size_t sent = 0;
  {
    otlp::exporter spans{"shop", [&](const std::string& request) {
                           if (sent == 0) {
                             has_hung.set_value();
                             may_go_on.get_future().wait();
                           }
                           CHECK(spans_in(request).size() <= otlp::exporter::batch_size);
                           sent += spans_in(request).size();
                         }};
    spans.add(payment());
    has_hung.get_future().wait();
    for (std::size_t i = 0; i < otlp::exporter::max_queued + 5; ++i)
      spans.add(payment());
    CHECK(spans.dropped() == 5);
    may_go_on.set_value();
  }
  CHECK(sent == 1 + otlp::exporter::max_queued);
}

TEST_CASE("spans that a file does not take count as dropped") {
  otlp::exporter spans{"shop", otlp::to_file("/dev/full")};
  spans.add(payment());
  for (int tries = 0; spans.dropped() == 0 && tries < 6000; ++tries)
    std::this_thread::sleep_for(10ms);
  CHECK(spans.dropped() == 1);
}

TEST_CASE("a collector that has hung up does not end the process") {
  REQUIRE((std::signal(SIGPIPE, SIG_DFL) != SIG_ERR));
  std::array<int, 2> ends{};
  REQUIRE(pipe(ends.data()) == 0);
  close(ends[0]);
  ssize_t written = 0;
  otlp::exporter{
    "shop",
    [&](const std::string& request) { written = write(ends[1], request.data(), request.size()); }}
    .add(payment());
  close(ends[1]);
  CHECK(written == -1);
}

TEST_CASE("a collector gets a POST, and its refusal is an error") {
  std::atomic<int> status = 200;
  std::atomic<std::size_t> received = 0;
  httplib::Server collector;
  collector.Post("/v1/traces", [&](const httplib::Request& request, httplib::Response& response) {
    CHECK(request.get_header_value("Content-Type") == "application/json");
    received += spans_in(request.body).size();
    response.status = status;
  });
  const int port = collector.bind_to_any_port("127.0.0.1");
  REQUIRE(port > 0);
  std::thread serving{[&] { collector.listen_after_bind(); }};
  const auto send = to_collector("http://127.0.0.1:" + std::to_string(port));
  const auto span = payment();
  otlp::exporter{"shop", send}.add(span);
  CHECK(received == 1);
  status = 503;
  CHECK_THROWS(send(otlp::encode_request("shop", {&span, 1})));
  collector.stop();
  serving.join();
}
