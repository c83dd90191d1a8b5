#pragma once

/// \file
/// What a reader of the feed has of the storm's bank. Pure.

#include <cstdint>
#include <map>
#include <string>

#include <paxtor/reports.hpp>

namespace paxtor::storm {

struct copied_singleton {
  std::string type;
  std::uint64_t version = 0;
  std::string value;
  /// By map, and then by key.
  std::map<std::string, std::map<std::string, std::string>> rows;
  std::map<std::string, std::string> messages;

  /// Of the value, the rows and the messages. All processes of one program compute the same.
  [[nodiscard]] std::uint64_t digest() const;
  void fields(auto& archive) { archive(type, version, value, rows, messages); }
};

struct bank_copy {
  /// By canonical key.
  std::map<std::string, copied_singleton> singletons;
  std::string cursor;

  /// Returns a finding if the version of a key goes back, and else an empty string.
  [[nodiscard]] std::string apply(const change_list& page);

  /// The balances and the payments that their payees have not booked yet, less the opening
  /// balances. It is 0 after every entry of the log, if the copy has all accounts of a type.
  /// Throws nlohmann::json::exception for a singleton that is no account.
  [[nodiscard]] std::int64_t surplus_cents() const;

  void fields(auto& archive) { archive(singletons, cursor); }
};

} // namespace paxtor::storm
