// The numbers of singleton types: counting, the sliding window, and the sum over hosts.

#include <chrono>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "actors/node/cluster_activity.hpp"
#include "libpaxtor/base/codec.hpp"

namespace activity_test {

using namespace std::chrono_literals;
using namespace paxtor::actors;
using nlohmann::json;

namespace {

/// A host with one type, whose instances have the keys 0, 1, 2, ...
struct counted_host {
  explicit counted_host(std::size_t instances) : requests(instances), marks(instances) {}

  const type_activity& pass_after(paxtor::duration pause) {
    type_activity total{.type = "t"};
    for (std::size_t i = 0; i < requests.size(); ++i) {
      window.visit("t", std::to_string(i), requests[i], marks[i]);
      total.counts.requests += requests[i];
    }
    window.end_pass(now += pause, {total});
    return window.latest().types.at(0);
  }

  paxtor::time_point now{};
  activity_window window{now};
  std::vector<std::uint64_t> requests;
  std::vector<activity_window::marks> marks;
};

} // namespace

TEST_CASE("activity: a meter loses no count when more threads write than it has shards") {
  type_meter meter{"t", true};
  {
    std::vector<std::jthread> writers(40);
    for (auto& writer : writers)
      writer = std::jthread{[&meter] {
        for (int i = 0; i < 1000; ++i) {
          meter.count_handler(3ms);
          meter.count_save(7);
        }
      }};
  }
  const auto counts = meter.read();
  CHECK(counts.requests == 40'000);
  CHECK(counts.handler.sum_ns == 120'000'000'000);
  CHECK(counts.saved_bytes == 280'000);
}

TEST_CASE("activity: percentiles lie within the bucket of the true value") {
  type_meter meter{"t", true};
  CHECK_FALSE(percentile(meter.read().handler, 0.5).has_value());
  for (int i = 0; i < 100; ++i)
    meter.count_handler(i < 80 ? 1ms : 30ms);
  CHECK(percentile(meter.read().handler, 0.4).value_or(0ns).count() == 750'000);
  CHECK(percentile(meter.read().handler, 0.9).value_or(0ns).count() == 37'500'000);
  // Above the last bound, only that bound is known.
  meter.count_alarm(1, 1'800'000'000'000);
  CHECK(percentile(meter.read().alarm_late, 0.5).value_or(0ns).count() == 300'000'000'000);
}

TEST_CASE("activity: requests leave the window after ten seconds") {
  counted_host host{2};
  host.requests[0] = 1000;
  for (std::uint64_t second = 1; second <= 30; ++second) {
    CAPTURE(second);
    host.requests[1] += 5;
    const auto& type = host.pass_after(1s);
    const bool has_burst = second <= 10;
    CHECK(host.window.latest().window_ms == (has_burst ? second * 1000 : 10'000));
    CHECK(type.counts.requests == (has_burst ? 1000 + 5 * second : 50));
    REQUIRE(type.busiest.size() == (has_burst ? 2 : 1));
    CHECK(type.busiest.front().key == (has_burst ? "0" : "1"));
    CHECK(type.busiest.front().requests == (has_burst ? 1000 : 50));
  }
}

TEST_CASE("activity: every count leaves the window") {
  time_counts times;
  times.buckets.at(1) = 7;
  times.sum_ns = 8;
  const type_activity total{.type = "t", .counts = {1, 2, 3, 4, 5, 6, times, times, times}};
  const paxtor::time_point start{};
  activity_window window{start};
  const auto encoded_counts = [&] { return paxtor::encode(window.latest().types.at(0).counts); };
  window.end_pass(start + 10s, {total});
  CHECK(encoded_counts() == paxtor::encode(total.counts));
  window.end_pass(start + 20s, {total});
  CHECK(encoded_counts() == paxtor::encode(type_counts{}));
}

TEST_CASE("activity: keys and totals have the same window, however long a pass takes") {
  counted_host host{1};
  for (const paxtor::duration pause : {100ms, 7000ms, 60'000ms})
    for (int pass = 0; pass < 15; ++pass) {
      // The 32 bits of a mark wrap around meanwhile.
      host.requests[0] += 300'000'000;
      const auto& type = host.pass_after(pause);
      CHECK(type.busiest.at(0).requests == type.counts.requests);
    }
  CHECK(host.window.latest().window_ms == 60'000);
}

TEST_CASE("activity: the ten busiest keys are exact") {
  counted_host host{101};
  for (std::size_t i = 0; i < 101; ++i)
    host.requests[i] = i * 37 % 101;
  const auto& busiest = host.pass_after(1s).busiest;
  REQUIRE(busiest.size() == 10);
  for (std::size_t rank = 0; rank < 10; ++rank) {
    CHECK(busiest[rank].requests == 100 - rank);
    CHECK(host.requests.at(std::stoul(busiest[rank].key)) == 100 - rank);
  }
}

TEST_CASE("activity: each host's counts are rates of its own window") {
  cluster_activity all;
  all.add("a", {10'000, {{"t", true, 3, {.requests = 100, .errors = 5}, {{"1", 60}}}}});
  type_activity odd{"t", true, 1, {.requests = 40}, {{"not JSON", 40}}};
  odd.counts.reply.buckets.assign(1000, 0);
  odd.counts.handler.buckets = {4};
  all.add("b", {2000, {odd}});
  const json type = json(all).at("types").at(0);
  CHECK(type.at("running") == 4);
  CHECK(type.at("requests_per_second") == 30);
  CHECK(type.at("errors_per_second") == 0.5);
  CHECK(type.at("handler_ms").at("p50") == 0.005);
  CHECK(type.at("reply_ms").is_null());
  CHECK(type.at("busiest") == json::parse(R"([
    {"key": "not JSON", "node": "b", "requests_per_second": 20},
    {"key": 1, "node": "a", "requests_per_second": 6}])"));
}

} // namespace activity_test
