#include "test/system/cluster/durable_load.hpp"

#include <set>

#include <doctest/doctest.h>

namespace paxtor::test {

void durable_load::begin(const std::string& name, const std::string& program) {
  auto& added = *callers_.emplace_back(std::make_unique<caller>());
  added.node = nodes_.client(name, {}, program);
  added.thread =
    std::jthread{[this, &added](const std::stop_token& stop) { call_until(stop, added); }};
}

void durable_load::call_until(const std::stop_token& stop, caller& self) {
  for (int id = 1; !stop.stop_requested(); ++id) {
    self.node->write_json({{"op", "increment"}, {"id", id}, {"name", counter}, {"durable", true}});
    const auto reply = answer(*self.node, id, in_time);
    const std::lock_guard lock{mutex_};
    self.answers.push_back(reply);
    if (!reply.contains("value"))
      return;
  }
}

void durable_load::await_progress(const std::string& host) {
  for (const auto& each : callers_) {
    std::unique_lock lock{mutex_};
    const auto enough = each->answers.size() + 10;
    lock.unlock();
    nlohmann::json last;
    const auto answered = eventually(in_time, [&] {
      const std::lock_guard guard{mutex_};
      if (each->answers.empty())
        return false;
      last = each->answers.back();
      return !last.contains("value")
             || (each->answers.size() >= enough && (host.empty() || last["node"] == host));
    });
    REQUIRE_MESSAGE((answered && last.contains("value")), "the last answer: ", last.dump());
  }
}

void durable_load::check() {
  // After a lost change, a count would be answered twice. A doubled change would leave a gap.
  std::size_t requests = 0;
  std::set<std::size_t> counts;
  for (const auto& each : callers_) {
    each->thread = {};
    requests += each->answers.size();
    for (const auto& reply : each->answers) {
      REQUIRE_MESSAGE(reply.contains("value"), reply.dump());
      counts.insert(reply["value"].get<std::size_t>());
    }
  }
  CHECK(counts.size() == requests);
  auto get = nodes_.args("get", {counter});
  get.insert(get.begin(), "state");
  CHECK(nodes_.mark.run(get).json()["count"] == requests);
  MESSAGE("checked: " << requests << " changes of a durable counter");
}

} // namespace paxtor::test
