#include "actors/roles/voter_counters.hpp"

#include <nlohmann/json.hpp>

namespace paxtor::actors {

namespace {

nlohmann::json counters_json(std::monostate) {
  return nlohmann::json::object();
}

nlohmann::json counters_json(const acceptor_counters& own) {
  return {{"promised", to_string(own.promised)},
          {"slots_held", own.slots_held},
          {"truncated_upto", own.truncated_upto.value},
          {"dropped", own.dropped}};
}

nlohmann::json counters_json(const proposer_counters& own) {
  return {{"leading", own.leadership.leading},
          {"leader", to_string(own.leadership.leader)},
          {"ballot", to_string(own.leadership.at)},
          {"decided_upto", own.decided_upto.value},
          {"relayed", own.relayed},
          {"refused", own.refused},
          {"dropped", own.dropped}};
}

nlohmann::json counters_json(const learner_counters& own) {
  nlohmann::json out{{"snapshots", own.snapshots}, {"dropped", own.dropped}};
  if (!own.log)
    return out;
  const auto& log = *own.log;
  out["decided_upto"] = log.decided_upto.value;
  out["last_index"] = log.last_index.value;
  out["log_first"] = log.first.value;
  out["log_length"] = log.decided_upto.value + 1 - log.first.value;
  out["voters"] = nlohmann::json::array();
  for (const auto& who : log.voters.members)
    out["voters"].push_back({{"name", who.name}, {"id", to_string(who.id)}});
  return out;
}

} // namespace

void to_json(nlohmann::json& out, const voter_counters& counters) {
  out = {{"name", counters.name},
         {"voter", to_string(counters.voter)},
         {"phase", counters.phase},
         {"cluster", to_string(counters.cluster)},
         {"opening", counters.opening},
         {"votes", counters.votes},
         {"store", counters.store},
         {"waiting_for", counters.waiting_for},
         {"dropped_reports", counters.dropped_reports}};
  for (const auto& [name, role] : counters.roles) {
    auto& part = out[name];
    part = std::visit([](const auto& own) { return counters_json(own); }, role.own);
    part["dropped_frames"] = role.dropped_frames;
    for (const auto& [version, count] : role.frames)
      part["frames"][std::to_string(version)] = count;
  }
}

} // namespace paxtor::actors
