#include "libpaxtor/session/durable/unknown_data.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/cbor.hpp"

namespace paxtor::session {

namespace {

/// Each group of differences that is tried by itself costs one round trip of the whole value.
constexpr std::size_t max_groups_tried = 32;

/// A part of the saved value that a round trip has lost or changed.
struct lost_part {
  enum class kind : std::uint8_t { field, field_in_list, text, integer };
  kind lost = kind::field;
  std::vector<std::string> path;
  const nlohmann::json* content = nullptr;

  [[nodiscard]] nlohmann::json::json_pointer pointer() const {
    nlohmann::json::json_pointer joined;
    for (const auto& step : path)
      joined /= step;
    return joined;
  }
};

/// The name of a field, and the text in it if only that has changed.
using lost_group = std::pair<std::string, std::string>;

/// Walks a saved value beside its round trip.
class loss_finder {
public:
  void compare(const nlohmann::json& saved, const nlohmann::json& known, const std::string& name,
               bool in_list) {
    if (saved.is_object() && known.is_object()) {
      for (const auto& [field, content] : saved.get_ref<const nlohmann::json::object_t&>()) {
        path_.push_back(field);
        if (const auto found = known.find(field); found != known.end())
          compare(content, *found, field, in_list);
        else
          (path_.size() == 1 ? top_level : groups[{field, {}}])
            .push_back(
              {in_list ? lost_part::kind::field_in_list : lost_part::kind::field, path_, &content});
        path_.pop_back();
      }
    } else if (saved.is_array() && known.is_array() && !known.empty()) {
      for (std::size_t i = 0; i < saved.size(); ++i) {
        path_.push_back(std::to_string(i));
        compare(saved[i], known[std::min(i, known.size() - 1)], name, true);
        path_.pop_back();
      }
    } else if (saved.is_string() && saved != known) {
      groups[{name, '"' + saved.get<std::string>()}].push_back(
        {lost_part::kind::text, path_, &saved});
    } else if (saved.is_number_integer() && saved != known) {
      integers.emplace_back(name, lost_part{lost_part::kind::integer, path_, &saved});
    }
  }

  /// A text that the struct writes in the same field is known to it. It has only moved, as in an
  /// unordered container.
  void drop_known_texts(const nlohmann::json& known, const std::string& name) {
    if (known.is_string())
      groups.erase({name, '"' + known.get<std::string>()});
    else if (known.is_structured())
      for (auto part = known.begin(); part != known.end() && !groups.empty(); ++part)
        drop_known_texts(*part, known.is_object() ? part.key() : name);
  }

  std::vector<lost_part> top_level;
  std::map<lost_group, std::vector<lost_part>> groups;
  /// Each with the name of its field.
  std::vector<std::pair<std::string, lost_part>> integers;

private:
  std::vector<std::string> path_;
};

/// True if the struct is the same with `other` in these places. Otherwise its `from_json` reads
/// them, and converts or drops them on purpose.
bool are_ignored(std::span<const lost_part> parts, nlohmann::json saved,
                 const nlohmann::json& known, const unknown_data::round_trip& convert,
                 const nlohmann::json& other = "(no such value)") {
  for (const auto& part : parts)
    saved[part.pointer()] = other;
  try {
    // As bytes, because NaN is not equal to itself.
    const auto converted = encode_cbor(convert(saved));
    const auto expected = encode_cbor(known);
    return converted && expected && *converted == *expected;
  } catch (...) {
    return false;
  }
}

std::vector<lost_part> ignored_parts(const loss_finder& found, const nlohmann::json& saved,
                                     const nlohmann::json& known,
                                     const unknown_data::round_trip& convert) {
  std::vector<lost_part> ignored;
  for (const auto& [group, parts] : found.groups)
    ignored.insert(ignored.end(), parts.begin(), parts.end());
  if (ignored.empty() || are_ignored(ignored, saved, known, convert))
    return ignored;
  ignored.clear();
  std::size_t tried = 0;
  for (const auto& [group, parts] : found.groups)
    if (++tried <= max_groups_tried && are_ignored(parts, saved, known, convert))
      ignored.insert(ignored.end(), parts.begin(), parts.end());
  return ignored;
}

/// The names of fields, each with the bits of an integer in it.
using field_integers = std::set<std::pair<std::string, std::uint64_t>>;

void collect_integers(const nlohmann::json& value, const std::string& name, field_integers& found) {
  if (value.is_number_integer())
    found.emplace(name, value.get<std::uint64_t>());
  else if (value.is_structured())
    for (auto part = value.begin(); part != value.end(); ++part)
      collect_integers(*part, value.is_object() ? part.key() : name, found);
}

/// The low bytes of `saved`, if the field has those and not the whole number. The position does not
/// count, because a set may move it.
std::optional<std::int64_t> low_bytes_in(const field_integers& known, const std::string& name,
                                         std::int64_t saved) {
  const auto has = [&](std::int64_t number) {
    return known.contains({name, static_cast<std::uint64_t>(number)});
  };
  // A char has a sign on x86-64 and none on arm64, so one byte is saved as -61 or as 195.
  if ((saved >= INT8_MIN && saved <= UINT8_MAX) || has(saved))
    return std::nullopt;
  for (const auto low : std::initializer_list<std::int64_t>{
         static_cast<std::int32_t>(saved), static_cast<std::uint32_t>(saved),
         static_cast<std::int16_t>(saved), static_cast<std::uint16_t>(saved),
         static_cast<std::int8_t>(saved), static_cast<std::uint8_t>(saved)})
    if (has(low))
      return low;
  return std::nullopt;
}

/// nlohmann::json cuts off an integer that does not fit its field. Null if there is none.
const lost_part* cut_off_integer(const loss_finder& found, const nlohmann::json& saved,
                                 const nlohmann::json& known,
                                 const unknown_data::round_trip& convert) {
  field_integers in_known;
  if (!found.integers.empty())
    collect_integers(known, {}, in_known);
  std::size_t tried = 0;
  for (const auto& [name, part] : found.integers) {
    const auto number = part.content->get<std::int64_t>();
    const auto low = low_bytes_in(in_known, name, number);
    // A `from_json` that clamps or resets the field on purpose also ignores the lowest bit.
    if (low && ++tried <= max_groups_tried && are_ignored({&part, 1}, saved, known, convert, *low)
        && !are_ignored({&part, 1}, saved, known, convert, number ^ 1))
      return &part;
  }
  return nullptr;
}

} // namespace

result<unknown_data> unknown_data::find(const nlohmann::json& saved, const nlohmann::json& known,
                                        const round_trip& convert) {
  unknown_data unknown;
  if (saved == known)
    return unknown;
  loss_finder found;
  found.compare(saved, known, {}, false);
  for (const auto& part : found.top_level)
    unknown.fields_.push_back({part.path, *part.content});
  if (!convert || canary("NESTED_DATA_IS_DROPPED"))
    return unknown;
  if (const auto* part = cut_off_integer(found, saved, known, convert))
    return problem{"its type cannot hold the number " + part->content->dump() + " at "
                   + part->pointer().to_string()};
  found.drop_known_texts(known, {});
  for (const auto& part : ignored_parts(found, saved, known, convert)) {
    if (part.lost == lost_part::kind::text)
      return problem{"it does not know the value \""
                     + part.content->get<std::string>().substr(0, 100) + "\" at "
                     + part.pointer().to_string()};
    if (part.lost == lost_part::kind::field_in_list)
      return problem{"it would drop the field " + part.pointer().to_string()};
    unknown.fields_.push_back({part.path, *part.content});
  }
  return unknown;
}

void unknown_data::add_to(nlohmann::json& value) {
  std::erase_if(fields_, [&value](const field& kept) {
    auto* object = &value;
    for (const auto& name : std::span{kept.path}.first(kept.path.size() - 1)) {
      const auto inner = object->find(name);
      if (inner == object->end())
        return true;
      object = &*inner;
    }
    return !object->is_object() || !object->emplace(kept.path.back(), kept.content).second;
  });
}

} // namespace paxtor::session
