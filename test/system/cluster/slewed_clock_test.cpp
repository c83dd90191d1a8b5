// Leases while NTP slews the clocks. The rates are beyond what a kernel allows, so that a lease on
// a steered clock fails these tests by hundreds of milliseconds.

#include <csignal>
#include <cstdlib>
#include <thread>

#include <dlfcn.h>
#include <doctest/doctest.h>

#include "actors/client/watchdog.hpp"
#include "actors/common/lease_view.hpp"
#include "test/system/cluster/kept_nodes.hpp"

namespace slewed_clock_test {

using namespace paxtor::test;
using paxtor::actors::boot_now;
using paxtor::actors::boot_ns;
using std::chrono::nanoseconds;

namespace {

words slewed(const std::string& rate) {
  return {"LD_PRELOAD=" PAXTOR_SLEWED_CLOCK, "PAXTOR_TEST_CLOCK_RATE=" + rate};
}

bool is_slewed() {
  return std::getenv("PAXTOR_TEST_CLOCK_RATE") != nullptr;
}

/// Runs the test cases that match `pattern` in a process whose clocks run at `rate`.
outcome run_slewed(const std::string& pattern, const std::string& rate) {
  paxtor::tools::process_options options;
  options.variables = slewed(rate);
  options.pipe_stderr = true;
  process child{{paxtor::tools::own_program(), "--test-case=" + pattern}, options};
  return {child.wait(in_time).value_or(-1), child.read_all(1s), child.read_errors(1s)};
}

nanoseconds read_clock(clockid_t clock) {
  return nanoseconds{paxtor::actors::kernel_clock_ns(clock)};
}

} // namespace

TEST_CASE("slewed clock: the lease clock keeps its rate and counts a suspend") {
  if (!is_slewed()) {
    for (const auto* rate : {"0.5", "2"}) {
      const auto result = run_slewed("*the lease clock keeps its rate*", rate);
      CHECK_MESSAGE(result.status == 0, result.out);
      CHECK(contains(result.out, " 1 passed"));
    }
    return;
  }
  const auto outer_start = read_clock(CLOCK_MONOTONIC_RAW);
  const auto start = boot_ns();
  const auto inner_start = read_clock(CLOCK_MONOTONIC_RAW);
  auto last = start;
  bool monotonic = true;
  while (read_clock(CLOCK_MONOTONIC_RAW) - inner_start < 100ms) {
    const auto now = boot_ns();
    monotonic = monotonic && now >= last;
    last = now;
  }
  const nanoseconds elapsed{boot_ns() - start};
  CHECK(monotonic);
  CHECK(elapsed >= 100ms);
  CHECK(elapsed <= read_clock(CLOCK_MONOTONIC_RAW) - outer_start + 1ms);

  // This is what grant::valid() and grant::time_left() read.
  paxtor::detail::lease_view lease;
  lease.publish(paxtor::session_id{1}, boot_now() + 1h);
  auto* const suspend =
    reinterpret_cast<void (*)(std::int64_t)>(dlsym(RTLD_DEFAULT, "paxtor_test_suspend"));
  REQUIRE((suspend != nullptr));
  suspend(nanoseconds{50min}.count());
  CHECK(lease.valid(1));
  CHECK(nanoseconds{lease.left_ns(1)} < 10min + 1ms);
  suspend(nanoseconds{11min}.count());
  CHECK_FALSE(lease.valid(1));
}

TEST_CASE("slewed clock: the watchdog is on time although its timer is slow") {
  if (is_slewed()) {
    paxtor::actors::watchdog dog{"x"};
    dog.update(boot_now() + 3s, 1);
    std::this_thread::sleep_for(in_time);
    return;
  }
  const auto result = run_slewed("*the watchdog is on time*", "0.8");
  REQUIRE(result.status == paxtor::actors::watchdog_exit_status);
  const std::string key = "late_us=";
  REQUIRE(contains(result.err, key));
  // A timer that is set to the deadline itself is 750 ms late.
  CHECK(std::stol(result.err.substr(result.err.find(key) + key.size())) < 400'000);
}

TEST_CASE("slewed clock: a fast leader and a slow, frozen holder never give two owners") {
  kept_nodes nodes;
  for (const auto& name : nodes.names)
    nodes.running[name]->kill_now();
  for (const auto& name : nodes.names)
    nodes.begin(name, {}, slewed("1.5"));
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
  const auto holder = nodes.mark.start(
    nodes.args("lock", {"k", "--", "sh", "-c", "echo $$; exec sleep 1000"}), slewed("0.8"));
  const auto command = holder->read_line(in_time).value_or("");
  REQUIRE_FALSE(command.empty());
  holder->signal(SIGSTOP);
  const auto next = nodes.run(
    "lock", {"k", "--", "sh", "-c", "test -e /proc/$0 && echo overlap || echo alone", command});
  CHECK(next.out == "alone\n");
}

} // namespace slewed_clock_test
