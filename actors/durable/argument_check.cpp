#include "actors/durable/argument_check.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <limits>
#include <numeric>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::actors {

namespace {

/// Each test of a spelling converts the whole argument again. After the first so many, a field is
/// tested only once, and after twice as many none is.
constexpr std::size_t spelling_tests = 32;

bool keeps_number(const nlohmann::json& sent, const nlohmann::json& taken) {
  const auto wanted = sent.get<double>();
  const auto kept = taken.get<double>();
  // The library takes -1 for equal to the highest unsigned number.
  if (!taken.is_number_float())
    return sent == taken && (wanted < 0) == (kept < 0);
  // A type that converts units there and back may miss the last bits. A large integer must not.
  constexpr double tolerance = 4 * std::numeric_limits<double>::epsilon();
  if ((sent.is_number_float() || std::abs(wanted) < 1e15)
      && std::abs(wanted - kept) <= tolerance * std::abs(wanted))
    return true;
  return is_written_as(kept, sent);
}

std::vector<std::size_t> sorted_positions(const nlohmann::json& array) {
  std::vector<std::size_t> positions(array.size());
  std::iota(positions.begin(), positions.end(), std::size_t{0});
  std::ranges::stable_sort(positions, [&array](std::size_t left, std::size_t right) {
    return array[left] < array[right];
  });
  return positions;
}

class change_finder {
public:
  change_finder(nlohmann::json sent, const nlohmann::json& taken, const json_round_trip& convert,
                unknown_fields unknown)
      : sent_(std::move(sent)), taken_(&taken), convert_(&convert), unknown_(unknown) {}

  std::optional<problem> find() { return in_value(sent_, *taken_, {}); }

private:
  /// `sent` is a part of `sent_`, and `field` names the nearest member around it.
  std::optional<problem> in_value(nlohmann::json& sent, const nlohmann::json& taken,
                                  const std::string& field) {
    if (sent.is_object() && taken.is_object())
      return in_object(sent, taken);
    if (sent.is_array() && taken.is_array())
      return in_array(sent, taken, field);
    const bool is_kept = taken.is_number() && (sent.is_number() || sent.is_boolean())
                           ? sent.is_number() && keeps_number(sent, taken)
                           : sent == taken || is_other_spelling(sent, field);
    if (is_kept)
      return std::nullopt;
    return problem{"its type cannot hold " + shortened(json_text(sent))};
  }

  std::optional<problem> in_object(nlohmann::json& sent, const nlohmann::json& taken) {
    for (auto member = sent.begin(); member != sent.end(); ++member) {
      if (const auto kept = taken.find(member.key()); kept != taken.end()) {
        if (const auto change = in_value(*member, *kept, member.key()))
          return problem{"field '" + shortened(member.key()) + "': " + change->text};
      } else if (!member->is_null() && unknown_ == unknown_fields::refuse) {
        // A misspelt field would run the call with the default of the right one.
        return problem{"there is no field '" + shortened(member.key()) + "'"};
      }
    }
    return std::nullopt;
  }

  std::optional<problem> in_array(nlohmann::json& sent, const nlohmann::json& taken,
                                  const std::string& field) {
    if (sent.size() > taken.size())
      return problem{"its type keeps only " + std::to_string(taken.size()) + " of the "
                     + std::to_string(sent.size()) + " elements"};
    for (std::size_t i = 0; i < sent.size(); ++i)
      if (auto change = in_value(sent[i], taken[i], field))
        return in_other_order(sent, taken, field, i, std::move(*change));
    return std::nullopt;
  }

  /// A set or a map has an order of its own. In the order sent, element `first` has `change`.
  std::optional<problem> in_other_order(nlohmann::json& sent, const nlohmann::json& taken,
                                        const std::string& field, std::size_t first,
                                        problem change) {
    if (sent.size() != taken.size())
      return change;
    const auto from = sorted_positions(sent);
    const auto to = sorted_positions(taken);
    for (std::size_t i = 0; i < from.size(); ++i) {
      // To compare that pair again would double the work at each level.
      if (from[i] == first && to[i] == first)
        return change;
      if (auto other = in_value(sent[from[i]], taken[to[i]], field))
        return std::find(taken.begin(), taken.end(), sent[first]) != taken.end() ? other : change;
    }
    return std::nullopt;
  }

  /// A `from_json` may read "2 EUR" and "2.00 EUR" alike. But if nonsense in the place of `sent`
  /// gives the same result, then the type has not understood `sent` either.
  bool is_other_spelling(nlohmann::json& sent, const std::string& field) {
    if (tests_ >= (respelled_.contains(field) ? spelling_tests : 2 * spelling_tests))
      return true;
    ++tests_;
    auto original = std::exchange(sent, "\x01?");
    const bool is_understood = !gives_the_same();
    sent = std::move(original);
    if (is_understood)
      respelled_.insert(field);
    return is_understood;
  }

  [[nodiscard]] bool gives_the_same() const {
    try {
      // As values, two NaNs would differ.
      return json_text((*convert_)(sent_)) == json_text(*taken_);
    } catch (...) {
      return false;
    }
  }

  nlohmann::json sent_;
  const nlohmann::json* taken_;
  const json_round_trip* convert_;
  unknown_fields unknown_;
  std::set<std::string> respelled_;
  std::size_t tests_ = 0;
};

} // namespace

std::optional<problem> find_changed_value(const nlohmann::json& sent, const nlohmann::json& taken,
                                          const json_round_trip& convert, unknown_fields unknown) {
  return change_finder{sent, taken, convert, unknown}.find();
}

} // namespace paxtor::actors
