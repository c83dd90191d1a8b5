#include "actors/durable/argument_check.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <limits>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::actors {

namespace {

/// Each test of a spelling converts the whole argument again. After the first so many, a field is
/// tested only once, and after twice as many none is.
constexpr std::size_t spelling_tests = 32;
/// The search for the partners of a set's elements compares so many values. Then it takes the
/// elements that are left in their order.
constexpr std::size_t partner_comparisons = 1'000'000;

bool keeps_number(const nlohmann::json& sent, const nlohmann::json& taken) {
  const auto wanted = sent.get<double>();
  const auto kept = taken.get<double>();
  // The library takes -1 for equal to the highest unsigned number. The parser has made an integer
  // of every whole number that fits one.
  if (!taken.is_number_float())
    return !sent.is_number_float() && sent == taken && (wanted < 0) == (kept < 0);
  // A type that converts units there and back may miss the last bits. A large integer must not.
  constexpr double tolerance = 4 * std::numeric_limits<double>::epsilon();
  if ((sent.is_number_float() || std::abs(wanted) < 1e15)
      && std::abs(wanted - kept) <= tolerance * std::abs(wanted))
    return true;
  // The author has chosen a float, and few fractions have an exact one.
  using limits = std::numeric_limits<float>;
  if (sent.is_number_float() && std::abs(wanted) >= limits::min()
      && std::abs(wanted) <= limits::max() && static_cast<float>(wanted) == kept)
    return true;
  return is_written_as(kept, sent);
}

/// The positions in each array, in order, of the elements that have no equal in the other one.
/// Numbers count as unequal if their types differ, so that `keeps_number` judges them.
std::pair<std::list<std::size_t>, std::list<std::size_t>>
unequal_elements(const nlohmann::json& sent, const nlohmann::json& taken) {
  std::multimap<std::string, std::size_t> unused;
  for (std::size_t i = 0; i < taken.size(); ++i)
    unused.emplace(json_text(taken[i]), i);
  std::list<std::size_t> from;
  for (std::size_t i = 0; i < sent.size(); ++i) {
    const auto text = json_text(sent[i]);
    if (const auto equal = unused.lower_bound(text); equal != unused.end() && equal->first == text)
      unused.erase(equal);
    else
      from.push_back(i);
  }
  std::list<std::size_t> to;
  for (const auto& [text, position] : unused)
    to.push_back(position);
  to.sort();
  return {std::move(from), std::move(to)};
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
    if (searches_ > 0 && ++comparisons_ > partner_comparisons)
      return problem{};
    if (sent.is_object() && taken.is_object())
      return in_object(sent, taken);
    if (sent.is_array() && taken.is_array())
      return in_array(sent, taken, field);
    const bool is_kept = taken.is_number() && (sent.is_number() || sent.is_boolean())
                           ? sent.is_number() && keeps_number(sent, taken)
                           : sent == taken || (searches_ == 0 && is_other_spelling(sent, field));
    if (is_kept)
      return std::nullopt;
    return searches_ > 0 ? problem{}
                         : problem{"its type cannot hold " + shortened(json_text(sent))};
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
    if (searches_ > 0)
      comparisons_ += sent.size() + taken.size();
    if (sent.size() > taken.size())
      return problem{"its type keeps only " + std::to_string(taken.size()) + " of the "
                     + std::to_string(sent.size()) + " elements"};
    auto unequal = unequal_elements(sent, taken);
    auto& from = unequal.first;
    auto& to = unequal.second;
    // A set or a map has an order of its own, and an element may lack fields that its partner has.
    std::erase_if(from, [&](std::size_t position) {
      const auto partner = comparisons_ > partner_comparisons
                             ? to.end()
                             : std::ranges::find_if(to, [&](std::size_t other) {
                                 return is_partner(sent[position], taken[other]);
                               });
      if (partner == to.end())
        return false;
      to.erase(partner);
      return true;
    });
    auto next = to.begin();
    for (const auto position : from)
      if (auto change = in_value(sent[position], taken[*next++], field))
        return change;
    return std::nullopt;
  }

  bool is_partner(nlohmann::json& sent, const nlohmann::json& taken) {
    ++searches_;
    const bool fits = !in_value(sent, taken, {});
    --searches_;
    return fits;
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
  /// The depth of `is_partner`. Within it, no spelling is tested, and no problem needs a text.
  int searches_ = 0;
  std::size_t comparisons_ = 0;
};

} // namespace

std::optional<problem> find_changed_value(const nlohmann::json& sent, const nlohmann::json& taken,
                                          const json_round_trip& convert, unknown_fields unknown) {
  return change_finder{sent, taken, convert, unknown}.find();
}

} // namespace paxtor::actors
