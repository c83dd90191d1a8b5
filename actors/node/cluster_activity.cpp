#include "actors/node/cluster_activity.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <list>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/scoped_actor.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/trace.hpp>

#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/node/node.hpp"
#include "libpaxtor/base/codec.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// More digits would only show noise.
double to_thousandths(double number) {
  return std::round(number * 1000) / 1000;
}

nlohmann::json percentiles_json(const time_counts& times) {
  nlohmann::json result;
  for (const auto& [name, share] : {std::pair{"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}})
    if (const auto time = percentile(times, share))
      result[name] = to_thousandths(std::chrono::duration<double, std::milli>{*time}.count());
  return result;
}

nlohmann::json type_json(const std::string& name, const type_summary& type) {
  using nlohmann::json;
  // A zero would claim that there were none, where Paxtor cannot see them.
  const auto if_durable = [&type](double rate) {
    return type.durable ? json(to_thousandths(rate)) : json(nullptr);
  };
  auto busiest = json::array();
  for (const auto& busy : type.busiest) {
    const auto key = term::parse(busy.key);
    busiest.push_back({{"key", key ? key->to_json() : json(busy.key)},
                       {"node", busy.node},
                       {"requests_per_second", to_thousandths(busy.requests)}});
  }
  auto stalled = json::array();
  for (const auto& [node, stall] : type.stalled)
    if (const auto key = term::parse(stall.key))
      stalled.push_back({{"key", key->to_json()},
                         {"node", node},
                         {"seconds", stall.seconds},
                         {"in_handler", stall.in_handler},
                         {"in_child", stall.in_child}});
  auto hosts = json::array();
  for (const auto& host : type.hosts)
    hosts.push_back({{"node", host.node},
                     {"running", host.running},
                     {"requests_per_second", to_thousandths(host.requests)},
                     {"errors_per_second", if_durable(host.errors)}});
  return {{"type", name},
          {"durable", type.durable},
          {"running", type.running},
          {"requests_per_second", to_thousandths(type.requests)},
          {"errors_per_second", if_durable(type.errors)},
          {"saves_per_second", if_durable(type.saves)},
          {"saved_bytes_per_second", if_durable(type.saved_bytes)},
          {"starts_per_second", to_thousandths(type.starts)},
          {"passivations_per_second", to_thousandths(type.passivations)},
          {"handler_ms", percentiles_json(type.handler)},
          {"reply_ms", percentiles_json(type.reply)},
          {"alarm_late_ms", percentiles_json(type.alarm_late)},
          {"busiest", std::move(busiest)},
          {"stalled", std::move(stalled)},
          {"hosts", std::move(hosts)}};
}

std::string why_unanswered(const caf::error& error) {
  return error == caf::sec::request_timeout ? "it did not answer in time" : describe(error);
}

using hosts_by_name = std::map<std::string, const node_report*>;

/// Returns the host actors that can be asked. Adds the other hosts to `missing`.
std::map<std::string, caf::actor> link_to_hosts(caf::scoped_actor& self, const caf::actor& hub,
                                                const node& asker, const hosts_by_name& hosts,
                                                std::map<std::string, std::string>& missing) {
  const auto link_to = [&](const node_report& host) {
    return self->request(hub, activity_patience, net::link_to_atom::value, host.node_id,
                         host.endpoint);
  };
  std::list<std::pair<std::string, decltype(link_to({}))>> links;
  for (const auto& [name, host] : hosts)
    if (host->node_id != asker.id().value)
      links.emplace_back(name, link_to(*host));
  std::map<std::string, std::string> problems;
  for (auto& link : links)
    link.second.receive(
      [&](const std::string& problem) { problems[link.first] = problem; },
      [&](const caf::error& error) { problems[link.first] = why_unanswered(error); });
  std::map<std::string, caf::actor> linked;
  for (const auto& [name, host] : hosts) {
    const auto peer = asker.numbers().peers.find(node_id{host->node_id});
    if (peer && peer->host)
      linked[name] = caf::actor_cast<caf::actor>(peer->host);
    else
      missing[name] = problems[name].empty() ? "there is no link to it" : problems[name];
  }
  return linked;
}

} // namespace

void cluster_activity::add(const std::string& node, const host_activity& answer) {
  hosts.push_back(node);
  memory[node] = answer.memory;
  window_ms = std::max(window_ms, answer.window_ms);
  const auto seconds = static_cast<double>(std::max<std::uint64_t>(answer.window_ms, 1)) / 1000;
  const auto rate = [seconds](std::uint64_t count) { return static_cast<double>(count) / seconds; };
  for (const auto& type : answer.types) {
    const auto& counts = type.counts;
    auto& sum = types[type.type];
    sum.durable = sum.durable || type.durable;
    sum.running += type.running;
    sum.requests += rate(counts.requests);
    sum.errors += rate(counts.errors);
    sum.saves += rate(counts.saves);
    sum.saved_bytes += rate(counts.saved_bytes);
    sum.starts += rate(counts.starts);
    sum.passivations += rate(counts.passivations);
    sum.handler += counts.handler;
    sum.reply += counts.reply;
    sum.alarm_late += counts.alarm_late;
    for (const auto& stall : type.stalled)
      sum.stalled.emplace(node, stall);
    for (const auto& record : type.slow)
      slow.push_back({record, type.type, node});
    sum.hosts.push_back({node, type.running, rate(counts.requests), rate(counts.errors)});
    for (const auto& busy : type.busiest)
      sum.busiest.push_back({busy.key, node, rate(busy.requests)});
    std::ranges::stable_sort(sum.busiest, std::greater{}, &type_summary::busy_key::requests);
    sum.busiest.resize(std::min(sum.busiest.size(), max_busy_keys));
  }
  std::ranges::sort(slow, std::greater{}, &slow_request::at_ms);
}

std::optional<std::chrono::nanoseconds> percentile(const time_counts& times, double share) {
  if (times.total() == 0)
    return std::nullopt;
  auto rank = share * static_cast<double>(times.total());
  std::int64_t lower = 0;
  for (std::size_t i = 0; i < std::size(type_time_bounds); ++i) {
    const auto count = static_cast<double>(times.buckets.at(i));
    const auto width = static_cast<double>(type_time_bounds[i] - lower);
    if (rank <= count)
      return std::chrono::nanoseconds{lower + std::llround(width * rank / count)};
    rank -= count;
    lower = type_time_bounds[i];
  }
  return std::chrono::nanoseconds{lower};
}

void to_json(nlohmann::json& out, const hosted_slow_request& slow) {
  const auto key = term::parse(slow.key);
  out = {{"key", key ? key->to_json() : nlohmann::json(slow.key)},
         {"type", slow.type},
         {"node", slow.node},
         {"at", paxtor::to_string(slow.at())},
         {"request", slow.message},
         {"trace_id", nullptr}};
  if (const trace_context trace{slow.trace}; trace)
    out["trace_id"] = trace.trace_id();
  for (const auto& [name, number] : slow.figures())
    out[name] = number;
}

void to_json(nlohmann::json& out, const cluster_activity& activity) {
  out = {{"window_seconds", static_cast<double>(activity.window_ms) / 1000},
         {"hosts", activity.hosts},
         {"memory", nlohmann::json::array()},
         {"missing", nlohmann::json::array()},
         {"slow_requests", nlohmann::json::array()},
         {"types", nlohmann::json::array()}};
  // The dashboard asks every few seconds, and a large cluster may keep many thousands.
  constexpr std::size_t max_slow_listed = 500;
  for (std::size_t i = 0; i < std::min(activity.slow.size(), max_slow_listed); ++i)
    out["slow_requests"].push_back(activity.slow[i]);
  for (const auto& [name, memory] : activity.memory)
    if (memory.used > 0)
      out["memory"].push_back({{"node", name},
                               {"used_bytes", memory.used},
                               {"free_bytes", memory.room},
                               {"short", memory.is_short}});
  for (const auto& [name, why] : activity.missing)
    out["missing"].push_back({{"node", name}, {"why", why}});
  for (const auto& [name, type] : activity.types)
    out["types"].push_back(type_json(name, type));
}

// It uses no actor of the program's scheduler, which slow handlers may have used up.
cluster_activity gather_activity(const cluster& asker, const member_list& members) {
  hosts_by_name hosts;
  for (const auto& member : members.members)
    if (member.open && !member.types.empty())
      hosts[member.node] = &member;
  cluster_activity result;
  const auto& own = detail::call_sender::node_of(asker);
  const auto hub = own->hub();
  auto* const sys = own->system();
  if (!hub || sys == nullptr) {
    for (const auto& [name, host] : hosts)
      result.missing[name] = "the node that asks has left the cluster";
    return result;
  }
  caf::scoped_actor self{*sys, true};
  const auto ask = [&self](const caf::actor& host) {
    return self->request(host, activity_patience, activity_atom::value);
  };
  std::list<std::pair<std::string, decltype(ask({}))>> questions;
  for (const auto& [name, host] : link_to_hosts(self, hub, *own, hosts, result.missing))
    questions.emplace_back(name, ask(host));
  for (auto& question : questions)
    question.second.receive(
      [&](const std::string& bytes) {
        if (host_activity answer; paxtor::decode(bytes, answer))
          result.add(question.first, answer);
        else
          result.missing[question.first] = "its answer cannot be read";
      },
      [&](const caf::error& error) { result.missing[question.first] = why_unanswered(error); });
  return result;
}

} // namespace paxtor::actors
