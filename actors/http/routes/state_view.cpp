#include "actors/http/routes/state_view.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::http {

namespace {

struct map_view {
  nlohmann::json rows = nlohmann::json::array();
  std::size_t row_count = 0;
};

void add_to_view(map_view& view, const std::string& name, const session::stored_row& row) {
  if (++view.row_count > max_rows_in_view)
    return;
  const auto value = decode_cbor(row.content.view());
  view.rows.push_back({{"key", session::key_in_name(name).value_or(nlohmann::json{})},
                       {"value", value ? to_plain_json(*value) : nlohmann::json{}}});
}

nlohmann::json earliest_alarms(std::vector<session::named_alarm> alarms) {
  std::ranges::stable_sort(alarms, {}, &session::named_alarm::due_ms);
  alarms.resize(std::min(alarms.size(), max_rows_in_view));
  auto listed = nlohmann::json::array();
  for (const auto& alarm : alarms) {
    const std::chrono::milliseconds due{alarm.due_ms};
    listed.push_back({{"name", alarm.kind}, {"id", alarm.id}, {"due", to_string(wall_time{due})}});
  }
  return listed;
}

} // namespace

nlohmann::json view_of_state(const stored_state& state) {
  std::vector<session::named_alarm> alarms;
  std::map<std::string, map_view> maps;
  std::size_t messages = 0;
  const session::row_table rows{registry::cell_of(state).parts};
  for (const auto& [name, row] : rows.all()) {
    if (auto alarm = session::read_alarm(rows, name))
      alarms.push_back(std::move(*alarm));
    else if (name.starts_with(registry::map_prefix) && !session::map_in_name(name).empty())
      add_to_view(maps[std::string{session::map_in_name(name)}], name, row);
    else if (name.starts_with(session::outbox_prefix))
      ++messages;
  }
  nlohmann::json view = state;
  view["alarm_count"] = alarms.size();
  view["alarms"] = earliest_alarms(std::move(alarms));
  view["maps"] = nlohmann::json::array();
  for (const auto& [name, map] : maps)
    view["maps"].push_back({{"name", name}, {"rows", map.rows}, {"row_count", map.row_count}});
  view["message_count"] = messages;
  view["partial"] = !state.next_part.empty();
  return view;
}

} // namespace paxtor::http
