#include "tools/state/import/state_preview.hpp"

#include <iostream>
#include <map>
#include <set>
#include <utility>

#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/difference.hpp"
#include "tools/state/import/rounding.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

constexpr std::size_t max_previewed_keys = 1000;
constexpr std::size_t max_preview_bytes = std::size_t{16} << 20U;
/// These two are for each risk, so that many of one kind hide no other.
constexpr std::size_t max_preview_warnings = 1000;
constexpr std::size_t max_printed_warnings = 10;

/// Each as its name for people, and its time.
std::set<std::pair<std::string, wall_time>> due_alarms_of(const stored_state& state,
                                                          wall_time until) {
  std::set<std::pair<std::string, wall_time>> found;
  if (state.alarm && *state.alarm <= until)
    found.emplace("its alarm", *state.alarm);
  if (!state.wake_at || *state.wake_at > until)
    return found;
  const session::row_table rows{registry::cell_of(state).parts};
  for (const auto& [name, row] : rows.all())
    if (const auto alarm = session::read_alarm(rows, name);
        alarm && std::cmp_less_equal(alarm->due_ms, until.time_since_epoch().count()))
      found.emplace("its alarm " + json_line(nlohmann::json::array({alarm->kind, alarm->id})),
                    wall_time{std::chrono::milliseconds{alarm->due_ms}});
  return found;
}

} // namespace

void change_preview::add(const stored_state* before, const stored_state& after,
                         const replacement& context) {
  if (shows_differences_)
    add_difference(before, after);
  if (after.kind != state_kind::singleton)
    return;
  replaces_singleton_ = replaces_singleton_ || before != nullptr;
  const stored_state none;
  const auto& replaced = before != nullptr ? *before : none;
  for (const auto& found : message_risks(replaced, after, context)) {
    breaks_exactly_once_ = breaks_exactly_once_ || found.breaks_exactly_once;
    warn(after, found.risk, (found.message ? show_message(*found.message) + " " : "") + found.text,
         found.missing_key);
  }
  check_alarms(replaced, after);
}

void change_preview::add_difference(const stored_state* before, const stored_state& after) {
  if (differences_.size() >= max_previewed_keys || difference_bytes_ >= max_preview_bytes) {
    ++more_differences_;
    return;
  }
  // C7: a state without parts and times ceases to exist.
  const bool stays = !after.parts.empty() || after.alarm || after.tidy_at;
  const auto difference = difference_of(before, stays ? &after : nullptr);
  differences_.push_back({{"kind", to_string(after.kind)},
                          {"key", nlohmann::json::parse(after.key)},
                          {"change", name_of_change(difference.change)},
                          {"items", difference_json(difference)}});
  difference_bytes_ += json_line(differences_.back()).size();
  lines_.push_back(to_string(after.kind) + " " + printable(after.key) + ": "
                   + name_of_change(difference.change));
  for (const auto& line : difference_lines(difference))
    lines_.push_back("  " + line);
}

void change_preview::check_alarms(const stored_state& before, const stored_state& after) {
  const auto pending = due_alarms_of(before, now_);
  for (const auto& alarm : due_alarms_of(after, now_))
    if (!pending.contains(alarm))
      warn(after, "rings_again",
           alarm.first + " was due at " + to_string(alarm.second) + ", and may ring again");
}

void change_preview::warn(const stored_state& state, const char* risk, const std::string& text,
                          const std::string& missing_key) {
  if (++warnings_by_risk_[risk] > max_preview_warnings) {
    ++more_warnings_;
    return;
  }
  warnings_.push_back(
    {{"key", nlohmann::json::parse(state.key)}, {"risk", risk}, {"text", shortened(text)}});
  if (!missing_key.empty())
    warnings_.back()["missing_key"] = nlohmann::json::parse(missing_key);
}

void change_preview::warn_of_rounding(const stored_state& state, const std::string& number) {
  has_rounded_number_ = true;
  warn(state, "rounded", "a tool may have rounded " + number + ": " + rounding_advice);
}

void change_preview::note_origin(const stored_state& singleton, const state_origin& origin) {
  ++singletons_;
  has_mixed_moments_ = has_mixed_moments_ || origin.moment.starts_with(state_origin::own_moment);
  const auto end = message_end_of(message_end::source::same_moment, singleton);
  has_messages_ = has_messages_ || !end.answered.empty() || !end.waiting.empty();
}

std::string change_preview::objection(const std::string& advice_for_messages) const {
  std::vector<std::string> reasons;
  // A message that came and went during the export has left no trace but half of its effect.
  if (breaks_exactly_once_ || (singletons_ > 1 && has_mixed_moments_ && has_messages_))
    reasons.push_back("a durable message could take effect twice, or not at all: "
                      + advice_for_messages);
  if (has_rounded_number_)
    reasons.emplace_back("a large integer looks rounded: edit the export again");
  return reasons.empty() ? "" : join_text(reasons, "; and ") + ". To accept that, add --force";
}

void change_preview::print_warnings() const {
  std::map<std::string, std::size_t> by_risk;
  auto left_out = more_warnings_;
  for (const auto& warning : warnings_) {
    if (++by_risk[warning.at("risk").get<std::string>()] > max_printed_warnings)
      ++left_out;
    else
      complain("warning: " + registry::brief(json_line(warning.at("key"))) + ": "
                 + warning.at("text").get<std::string>(),
               exit_ok);
  }
  if (left_out > 0)
    complain("warning: " + std::to_string(left_out)
               + " more of these are not shown; --json has the first "
               + std::to_string(max_preview_warnings) + " of each risk",
             exit_ok);
}

void change_preview::print_text(const std::string& summary) const {
  std::cout << summary << '\n';
  for (const auto& line : lines_)
    std::cout << line << '\n';
  if (more_differences_ > 0)
    std::cout << "Keys that are not shown: " << more_differences_ << ".\n";
  flush_output();
}

void change_preview::print_object(nlohmann::json summary) const {
  summary["warnings"] = warnings_;
  summary["more_warnings"] = more_warnings_;
  if (shows_differences_) {
    summary["differences"] = differences_;
    summary["more_differences"] = more_differences_;
  }
  print_json(summary);
}

} // namespace paxtor::tools
