#include "actors/durable/type_tags.hpp"

#include <vector>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::actors {

member_list without_type_tags(member_list nodes) {
  for (auto& member : nodes.members) {
    std::erase_if(member.types, is_call_tag);
    std::erase_if(member.types, registry::is_rebalance_tag); // A leader of 0.7.0 lists them.
  }
  return nodes;
}

} // namespace paxtor::actors
