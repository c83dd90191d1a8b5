#pragma once

/// \file
/// The records of the storm's bank (bank.hpp), and their judge. Pure.
///
/// A worker writes them like those of history.hpp, each line behind the word `bank`:
///   order ID FROM TO CENTS           before it asks for this transfer
///   answer ID NUMBER NS              FROM has booked it under this number. 0: it has declined it
///   booked ACCOUNT NUMBER ID CENTS   from a statement; CENTS is negative if they were booked out
///   outcome ID WORD                  one of `outcome_words` has happened to this transfer
///   audit NS {ACCOUNT NUMBER CENTS}  all accounts at one instant after NS, when no payment was
///                                    under way: the last booking and the balance of each

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace paxtor::storm {

/// What an account has before its first booking.
inline constexpr std::int64_t opening_cents = 1000;

struct outcome_word {
  std::string_view word;
  /// The payer has booked the money back in.
  bool is_refund = false;
};

inline constexpr std::array<outcome_word, 8> outcome_words{{
  {"poison", true},    // its payee's handler always throws
  {"timed_out", true}, // these three have not run
  {"cancelled", true},
  {"dropped", true},
  {"voided", true},     // its outcome was unknown, and its payee did not have it
  {"confirmed", false}, // its outcome was unknown, and its payee had it
  {"full", false},      // its order was refused at the quota
  {"drained", false},   // it has waited, and arrived while the quota was full
}};

struct books_verdict {
  std::vector<std::string> wrong;
  /// Transfers that were booked out and in.
  std::size_t transfers = 0;
  std::size_t audits = 0;
  /// How many transfers had each of `outcome_words`.
  std::map<std::string, std::size_t> outcomes;
};

/// In each audit the accounts have the sum that they began with. Up to the last audit, each balance
/// follows from its bookings, and each transfer is booked out and in once as it was ordered, or not
/// at all. With an outcome that is a refund, its payer books it in instead. One that was answered
/// is booked as the answer said. The order of lines does not matter.
[[nodiscard]] books_verdict judge_books(const std::vector<std::string>& lines);

} // namespace paxtor::storm
