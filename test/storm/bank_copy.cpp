#include "test/storm/bank_copy.hpp"

#include <functional>
#include <sstream>

#include <nlohmann/json.hpp>

#include "test/support/processes/books.hpp"

namespace paxtor::storm {

namespace {

/// The first member with this name, or `fallback`. A balance comes before its journal. Parsing the
/// journals at each moment would starve the storm's nodes.
nlohmann::json first_member(const std::string& text, const std::string& name,
                            nlohmann::json fallback) {
  const auto head = '"' + name + "\":";
  if (const auto start = text.find(head); start != std::string::npos)
    std::istringstream{text.substr(start + head.size())} >> fallback;
  return fallback;
}

void apply_to_singleton(const state_change& change, copied_singleton& singleton) {
  singleton.type = change.type;
  singleton.version = change.version;
  if (change.replaces_rows) {
    singleton.rows.clear();
    singleton.messages.clear();
  }
  switch (change.kind) {
    case change_kind::singleton:
      singleton.value = change.value;
      break;
    case change_kind::row:
      singleton.rows[change.map][change.row] = change.value;
      break;
    case change_kind::erase_row:
      singleton.rows[change.map].erase(change.row);
      break;
    case change_kind::clear:
      std::erase_if(singleton.rows,
                    [&](const auto& map) { return change.map.empty() || map.first == change.map; });
      break;
    case change_kind::message:
      singleton.messages[change.row] = change.value;
      break;
    case change_kind::erase_message:
      singleton.messages.erase(change.row);
      break;
    case change_kind::reset:
    case change_kind::erase:
      break;
  }
}

} // namespace

std::uint64_t copied_singleton::digest() const {
  std::string text = value;
  for (const auto& [map, of_map] : rows)
    for (const auto& [key, row] : of_map)
      text.append("\nrow ").append(map).append(" ").append(key).append(" ").append(row);
  for (const auto& [id, message] : messages)
    text.append("\nmessage ").append(id).append(" ").append(message);
  return std::hash<std::string>{}(text);
}

std::string bank_copy::apply(const change_list& page) {
  std::string finding;
  for (const auto& change : page.changes) {
    if (change.kind == change_kind::reset) {
      singletons.clear();
    } else if (change.kind == change_kind::erase) {
      singletons.erase(change.key);
    } else {
      auto& singleton = singletons[change.key];
      if (change.version < singleton.version)
        finding = change.key + " goes back from version " + std::to_string(singleton.version)
                  + " to " + std::to_string(change.version);
      apply_to_singleton(change, singleton);
    }
  }
  cursor = page.cursor;
  return finding;
}

std::int64_t bank_copy::surplus_cents() const {
  std::int64_t surplus = 0;
  for (const auto& [key, payer] : singletons) {
    surplus +=
      first_member(payer.value, "cents", opening_cents).get<std::int64_t>() - opening_cents;
    auto payments = first_member(payer.value, "outbox", nlohmann::json::array());
    if (const auto map = payer.rows.find("payments"); map != payer.rows.end())
      for (const auto& row : map->second)
        payments.push_back(nlohmann::json::parse(row.second));
    for (const auto& payment : payments) {
      // Only a booking puts this id into the payee's value. An audit archives no booking whose
      // payer still has the payment.
      const auto payee = singletons.find(payment.at("to").dump());
      if (payee == singletons.end()
          || payee->second.value.find(payment.at("id").dump()) == std::string::npos)
        surplus += payment.at("cents").get<std::int64_t>();
    }
  }
  return surplus;
}

} // namespace paxtor::storm
