#include "actors/durable/type_tags.hpp"

#include <vector>

#include "actors/durable/json_request.hpp"

namespace paxtor::actors {

member_list without_type_tags(member_list nodes) {
  for (auto& member : nodes.members)
    std::erase_if(member.types, is_call_tag);
  return nodes;
}

} // namespace paxtor::actors
