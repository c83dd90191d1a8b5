#include "libpaxtor/session/durable/named_alarms.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/canary.hpp"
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
  return blob{paxtor::encode(stored_alarm{due_ms})};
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

void named_alarms::on_changed(const row_table& rows, const std::string& name) {
  if (const auto old = by_name_.extract(name)) {
    by_run_.erase({old.mapped().runs_ms, name});
    due_times_.erase(due_times_.find(old.mapped().due_ms));
  }
  if (const auto alarm = read_alarm(rows, name)) {
    by_name_.emplace(name, timer{alarm->due_ms, alarm->due_ms});
    by_run_.emplace(alarm->due_ms, name);
    due_times_.insert(alarm->due_ms);
  }
}

std::uint64_t named_alarms::first_due_ms() const {
  return due_times_.empty() || canary("NAMED_ALARMS_WAKE_NOBODY") ? 0 : *due_times_.begin();
}

std::uint64_t named_alarms::next_run_ms() const {
  return by_run_.empty() ? 0 : by_run_.begin()->first;
}

bool named_alarms::set_after_ringing(const std::string& name, std::uint64_t soon_ms,
                                     std::uint64_t due_ms) {
  const auto known = by_name_.find(name);
  if (known == by_name_.end() || known->second.due_ms > soon_ms || due_ms <= known->second.due_ms)
    return false;
  known->second.afterwards_ms = due_ms;
  return true;
}

std::optional<named_alarm> named_alarms::take_due(row_table& rows, std::uint64_t now_ms) {
  if (by_run_.empty() || next_run_ms() > now_ms)
    return std::nullopt;
  const auto& name = by_run_.begin()->second;
  auto alarm = read_alarm(rows, name);
  if (const auto afterwards_ms = by_name_.at(name).afterwards_ms; afterwards_ms != 0)
    rows.put(name, content_of_alarm(afterwards_ms));
  else
    rows.erase(name);
  return alarm;
}

void named_alarms::pause_next(std::uint64_t now_ms, const durable_settings& settings) {
  auto next = by_run_.extract(by_run_.begin());
  auto& paused = by_name_.at(next.value().second);
  paused.pause_ms = settings.pause_after(paused.pause_ms);
  next.value().first = paused.runs_ms = now_ms + paused.pause_ms;
  by_run_.insert(std::move(next));
  paused_at_ms_ = std::max(paused_at_ms_, now_ms);
}

void named_alarms::tick(std::uint64_t now_ms) {
  if (now_ms >= paused_at_ms_ || canary("NAMED_PAUSE_KEEPS_OLD_CLOCK"))
    return;
  paused_at_ms_ = now_ms;
  for (auto& [name, known] : by_name_) {
    const auto latest_ms = std::max(known.due_ms, now_ms + known.pause_ms);
    if (known.runs_ms <= latest_ms)
      continue;
    by_run_.erase({known.runs_ms, name});
    known.runs_ms = latest_ms;
    by_run_.emplace(latest_ms, name);
  }
}

} // namespace paxtor::session
