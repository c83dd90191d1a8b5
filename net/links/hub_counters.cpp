#include "net/links/hub_counters.hpp"

#include <nlohmann/json.hpp>

namespace paxtor::net {

void to_json(nlohmann::json& out, const hub_counters& counters) {
  out = {{"port", counters.port},
         {"links", nlohmann::json::array()},
         {"targets", nlohmann::json::array()},
         {"hindered", counters.hindered},
         {"warnings", counters.warnings},
         {"outdated_lists", counters.outdated_lists},
         {"wires", counters.wires},
         {"bad_frames", counters.bad_frames},
         {"ungreeted", counters.ungreeted},
         {"turned_away", counters.turned_away},
         {"guardians", counters.guardians},
         {"guardians_cut", counters.guardians_cut},
         {"relayed", counters.relayed},
         {"reached_self", counters.reached_self},
         {"dropped", counters.dropped}};
  for (const auto& link : counters.links)
    out["links"].push_back({{"name", link.name},
                            {"node", to_string(link.node)},
                            {"voter", link.voter},
                            {"version", link.version},
                            {"endpoint", link.endpoint}});
  for (const auto& target : counters.targets)
    out["targets"].push_back({{"name", target.name},
                              {"endpoint", target.endpoint},
                              {"linked", target.linked},
                              {"problem", target.problem}});
}

} // namespace paxtor::net
