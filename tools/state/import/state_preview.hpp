#pragma once

/// \file
/// Tells an operator what an import or a repair is about to do.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/reports.hpp>

#include "tools/state/import/message_risks.hpp"

namespace paxtor::tools {

/// Collects the warnings and the differences of any number of keys, in bounded memory.
class change_preview {
public:
  /// `now` tells which alarms are due.
  change_preview(wall_time now, bool shows_differences)
      : now_(now), shows_differences_(shows_differences) {}

  /// `before` is null if the key has no state. REQUIRES: the states have all their parts.
  void add(const stored_state* before, const stored_state& after, const replacement& context);
  void warn(const stored_state& state, const char* risk, const std::string& text,
            const std::string& missing_key = {});
  /// Call it for each singleton that is imported.
  void note_origin(const stored_state& singleton, const state_origin& origin);
  void warn_of_rounding(const stored_state& state, const std::string& number);

  /// Why these changes need --force, and how to do without it. Empty: they do not need it.
  [[nodiscard]] std::string objection(const std::string& advice_for_messages) const;
  [[nodiscard]] bool replaces_singleton() const { return replaces_singleton_; }
  /// On stderr: the messages, jobs and alarms that may run again, or lose their effect.
  void print_warnings() const;
  /// On stdout, each with the differences. The JSON object also gets the warnings.
  void print_text(const std::string& summary) const;
  void print_object(nlohmann::json summary) const;

private:
  void add_difference(const stored_state* before, const stored_state& after);
  void check_alarms(const stored_state& before, const stored_state& after);

  wall_time now_;
  bool shows_differences_;
  bool replaces_singleton_ = false;
  bool breaks_exactly_once_ = false;
  bool has_rounded_number_ = false;
  std::uint64_t singletons_ = 0;
  bool has_mixed_moments_ = false;
  bool has_messages_ = false;
  nlohmann::json warnings_ = nlohmann::json::array();
  std::map<std::string, std::size_t> warnings_by_risk_;
  std::uint64_t more_warnings_ = 0;
  nlohmann::json differences_ = nlohmann::json::array();
  std::size_t difference_bytes_ = 0;
  std::uint64_t more_differences_ = 0;
  std::vector<std::string> lines_;
};

} // namespace paxtor::tools
