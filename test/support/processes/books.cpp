#include "test/support/processes/books.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <utility>

namespace paxtor::storm {

namespace {

class bank_books {
public:
  void read(const std::string& line) {
    std::istringstream in{line};
    std::string kind;
    std::string name;
    in >> kind;
    if (order ordered; kind == "order" && in >> name >> ordered.from >> ordered.to >> ordered.cents)
      orders_[name] = ordered;
    else if (answer told; kind == "answer" && in >> name >> told.number >> told.ns)
      answers_[name] = told;
    else if (!(kind == "booked" && read_booking(in)) && !(kind == "audit" && read_audit(in))
             && !(kind == "outcome" && read_outcome(in)))
      object("not a line of the bank: " + line);
  }

  books_verdict judge() {
    for (const auto& known : outcome_words)
      result_.outcomes[std::string{known.word}] = outcomes_[known.word].size();
    for (const auto& [name, balance] : last_audit_)
      judge_account(name, balance);
    for (const auto& [id, booked] : transfers_)
      judge_transfer(id, booked);
    for (const auto& [id, told] : answers_)
      judge_answer(id, told);
    return std::move(result_);
  }

private:
  struct order {
    std::string from;
    std::string to;
    std::int64_t cents = 0;
  };
  struct answer {
    std::uint64_t number = 0;
    std::int64_t ns = 0;
  };
  struct account_balance {
    std::uint64_t booked = 0;
    std::int64_t cents = 0;
  };
  /// An id, or the name of an account, with the cents that were booked.
  using entry = std::pair<std::string, std::int64_t>;

  void object(const std::string& text) { result_.wrong.push_back("bank: " + text); }

  bool read_booking(std::istream& in) {
    std::string account;
    std::uint64_t number = 0;
    entry booked;
    if (!(in >> account >> number >> booked.first >> booked.second))
      return false;
    const auto& known = bookings_[account].emplace(number, booked).first->second;
    if (known != booked)
      object("booking " + std::to_string(number) + " of " + account + " was " + known.first
             + ", and is " + booked.first);
    return true;
  }

  bool read_outcome(std::istream& in) {
    std::string id;
    std::string word;
    in >> id >> word;
    const auto known = std::ranges::find(outcome_words, word, &outcome_word::word);
    if (known == outcome_words.end())
      return false;
    outcomes_[known->word].insert(id);
    if (known->is_refund)
      refunded_.insert(id);
    return true;
  }

  bool read_audit(std::istream& in) {
    std::int64_t ns = 0;
    if (!(in >> ns))
      return false;
    std::map<std::string, account_balance> accounts;
    std::int64_t surplus = 0;
    std::string name;
    for (account_balance balance; in >> name >> balance.booked >> balance.cents;) {
      accounts[name] = balance;
      surplus += balance.cents - opening_cents;
    }
    if (surplus != 0)
      object("the sum of all accounts is off by " + std::to_string(surplus) + " cents");
    ++result_.audits;
    if (ns >= last_audit_ns_) {
      last_audit_ns_ = ns;
      last_audit_ = std::move(accounts);
    }
    return true;
  }

  void judge_account(const std::string& name, const account_balance& balance) {
    auto cents = opening_cents;
    std::uint64_t count = 0;
    for (const auto& [number, booked] : bookings_[name]) {
      if (number > balance.booked)
        break;
      ++count;
      cents += booked.second;
      transfers_[booked.first].emplace_back(name, booked.second);
    }
    if (count != balance.booked || cents != balance.cents)
      object(name + " has " + std::to_string(balance.cents) + " cents after "
             + std::to_string(balance.booked) + " bookings, but its statements had "
             + std::to_string(count) + " that lead to " + std::to_string(cents));
  }

  void judge_transfer(const std::string& id, const std::vector<entry>& booked) {
    const auto& ordered = orders_[id];
    const entry out{ordered.from, -ordered.cents};
    const bool is_refunded = refunded_.contains(id);
    const entry in{is_refunded ? ordered.from : ordered.to, ordered.cents};
    if (booked == std::vector{out, in} || booked == std::vector{in, out}) {
      result_.transfers += is_refunded ? 0 : 1;
      return;
    }
    std::string text;
    for (const auto& [account, cents] : booked)
      text += " " + account + " " + std::to_string(cents);
    object("transfer " + id + " of " + std::to_string(ordered.cents) + " cents from " + ordered.from
           + " to " + ordered.to + (is_refunded ? " was refunded, and" : "") + " is booked as"
           + text);
  }

  void judge_answer(const std::string& id, const answer& told) {
    if (told.number == 0) {
      if (transfers_.contains(id))
        object("transfer " + id + " was declined, and is booked");
      return;
    }
    // The last audit need not have what was answered after it began.
    if (told.ns >= last_audit_ns_)
      return;
    if (!transfers_.contains(id) || bookings_[orders_[id].from][told.number].first != id)
      object("transfer " + id + " was acknowledged as booking " + std::to_string(told.number)
             + " of " + orders_[id].from + ", which is lost");
  }

  books_verdict result_;
  std::map<std::string, order> orders_;
  std::map<std::string, answer> answers_;
  /// The ids of the transfers, by word.
  std::map<std::string_view, std::set<std::string>> outcomes_;
  std::set<std::string> refunded_;
  /// By account and number.
  std::map<std::string, std::map<std::uint64_t, entry>> bookings_;
  std::int64_t last_audit_ns_ = 0;
  std::map<std::string, account_balance> last_audit_;
  /// The bookings of each transfer, up to the last audit.
  std::map<std::string, std::vector<entry>> transfers_;
};

} // namespace

books_verdict judge_books(const std::vector<std::string>& lines) {
  bank_books books;
  for (const auto& line : lines)
    books.read(line);
  return books.judge();
}

} // namespace paxtor::storm
