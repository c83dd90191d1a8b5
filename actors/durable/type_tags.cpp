#include "actors/durable/type_tags.hpp"

#include <algorithm>
#include <charconv>
#include <system_error>
#include <vector>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/registry/cell.hpp"
#include "libpaxtor/registry/interface_codes.hpp"

namespace paxtor::actors {

type_schemas schemas_read_by(const node_report& host) {
  type_schemas schemas;
  for (const auto& name : host.types) {
    const auto mark = name.rfind('@');
    if (mark == std::string::npos)
      continue;
    std::uint64_t schema = 0;
    const auto* const end = name.data() + name.size();
    const auto read = std::from_chars(name.data() + mark + 1, end, schema);
    const auto type = name.substr(0, mark);
    // A user may name a type "cart@2". That is a tag only beside the type "cart".
    if (read.ec == std::errc{} && read.ptr == end && std::ranges::count(host.types, type) > 0)
      schemas[type] = std::max(schemas[type], schema);
  }
  return schemas;
}

member_list without_type_tags(member_list nodes) {
  for (auto& member : nodes.members) {
    for (const auto& [type, schema] : schemas_read_by(member))
      std::erase(member.types, registry::schema_tag(type, schema));
    std::erase_if(member.types, [](const std::string& name) {
      return is_call_tag(name) || registry::is_interface_tag(name)
             || name == registry::extended_cells_tag;
    });
  }
  return nodes;
}

} // namespace paxtor::actors
