#include "libpaxtor/session/durable/named_alarms.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/row_names.hpp"

namespace paxtor::session {

namespace {

struct stored_alarm {
  std::uint64_t due_ms = 0;
  void fields(auto& archive) { archive(due_ms); }
};

} // namespace

result<std::string> name_of_alarm(const std::string& kind, const std::string& id) {
  if (auto why = check_short_name(kind); !why.empty())
    return problem{std::move(why)};
  return name_of_row({}, nlohmann::json::array({kind, id}));
}

blob content_of_alarm(std::uint64_t due_ms) {
  return encode_blob(stored_alarm{due_ms});
}

std::optional<named_alarm> read_alarm(const row_table& rows, const std::string& name) {
  const auto* row = name.starts_with(prefix_of_map({})) ? rows.find(name) : nullptr;
  stored_alarm stored;
  if (row == nullptr || !paxtor::decode(row->content.view(), stored))
    return std::nullopt;
  const auto key = key_in_name(name);
  if (!key || key->size() != 2 || !key->front().is_string() || !key->back().is_string())
    return std::nullopt;
  return named_alarm{key->front().get<std::string>(), key->back().get<std::string>(),
                     std::clamp<std::uint64_t>(stored.due_ms, 1, registry::latest_alarm_ms)};
}

} // namespace paxtor::session
