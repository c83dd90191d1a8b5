#include "test/storm/teller.hpp"

#include <cstdint>
#include <map>
#include <random>
#include <stdexcept>
#include <thread>

#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>

#include "test/support/processes/bank.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

namespace {

using order_atom = paxtor::detail::atom<"order">;

constexpr std::uint64_t bank_accounts = 6;
constexpr std::chrono::milliseconds between_transfers{100};
/// Some faults last longer, so some outcomes stay unknown.
constexpr std::chrono::seconds transfer_timeout{6};
constexpr std::chrono::seconds audit_timeout{5};

std::string account_name(std::uint64_t number) {
  return "account-" + std::to_string(number % bank_accounts);
}

std::string ns_now() {
  return std::to_string(tools::boot_now().count());
}

/// Each of its steps throws std::runtime_error if the bank does not answer, or is not at rest.
class auditor {
public:
  auditor(tools::client& node, const line_writer& write, account_handles more_accounts)
      : node_(node), write_(write), accounts_(std::move(more_accounts)) {
    for (std::uint64_t number = 0; number < bank_accounts; ++number)
      accounts_[account_name(number)] = tools::account_of(node.api(), account_name(number));
  }

  void audit() {
    // A message would start an account that sleeps, and hide that its alarm has not done so.
    const auto counts = ask<cluster_counts>(node_.api().counts(self_, {audit_timeout}));
    if (counts.alarms != 0)
      throw std::runtime_error{std::to_string(counts.alarms) + " alarms are still set"};
    std::string line = "bank audit " + ns_now();
    const auto first = statements();
    const auto second = statements();
    for (const auto& [name, again] : second) {
      if (again["booked"] != first.at(name)["booked"] || !again["outbox"].empty())
        throw std::runtime_error{name + " is not at rest: " + again["outbox"].dump()};
      line += " " + name + " " + again["booked"].dump() + " " + again["cents"].dump();
    }
    for (const auto& [name, statement] : second)
      archive(name, statement);
    write_(line);
  }

private:
  template <class Answer, class Request>
  static Answer ask(Request request) {
    Answer result{};
    std::string problem;
    std::move(request).receive([&](Answer& answer) { result = std::move(answer); },
                               [&](const caf::error& why) { problem = paxtor::describe(why); });
    if (!problem.empty())
      throw std::runtime_error{problem};
    return result;
  }

  std::map<std::string, nlohmann::json> statements() {
    std::map<std::string, nlohmann::json> all;
    for (const auto& [name, account] : accounts_)
      all[name] = nlohmann::json::parse(
        ask<std::string>(self_->request(account, audit_timeout, tools::statement_atom::value)));
    return all;
  }

  /// Moves the journal into the records, so that the state stays small however long a storm is.
  void archive(const std::string& name, const nlohmann::json& statement) {
    for (const auto& booking : statement["journal"])
      write_("bank booked " + name + " " + booking["number"].dump() + " "
             + booking["id"].get<std::string>() + " " + booking["cents"].dump());
    for (const auto& outcome : statement.value("outcomes", nlohmann::json::array()))
      write_("bank outcome " + outcome["id"].get<std::string>() + " "
             + outcome["word"].get<std::string>());
    (void)ask<bool>(self_->request(accounts_.at(name), audit_timeout, tools::archive_atom::value,
                                   statement["booked"].get<std::uint64_t>()));
  }

  tools::client& node_;
  const line_writer& write_;
  account_handles accounts_;
  caf::scoped_actor self_{node_.system()};
};

} // namespace

void order_transfer(caf::event_based_actor* self, const cluster& api, const std::string& id,
                    generator& random, const line_writer& write) {
  const auto number = random.below(bank_accounts);
  const auto from = account_name(number);
  const auto to = account_name(number + random.between(1, bank_accounts - 1));
  const auto cents = static_cast<std::int64_t>(random.between(1, 100));
  write("bank order " + id + " " + from + " " + to + " " + std::to_string(cents));
  const auto payer = tools::account_of(api, from);
  const auto order = [&](const auto&... message) {
    return api.request_once(self, payer, transfer_timeout, message...);
  };
  (random.chance(75) ? order(tools::durable_transfer_atom::value, id, to, cents)
                     : order(tools::transfer_atom::value, id, to, cents, std::int64_t{0}))
    .then([=](std::uint64_t booking) { on_transfer_answered(self, id, booking, write); },
          [=](const caf::error& why) { on_transfer_answered(self, id, why, write); });
}

void on_transfer_answered(caf::event_based_actor* self, const std::string& id,
                          const caf::expected<std::uint64_t>& booking, const line_writer& write) {
  if (booking)
    write("bank answer " + id + " " + std::to_string(*booking) + " " + ns_now());
  else if (code_of(booking.error()) == errc::full)
    write("bank outcome " + id + " full");
  self->delayed_send(self, between_transfers, order_atom::value);
}

teller::teller(tools::client& node, const std::string& author, const line_writer& write,
               const transfer_order& order) {
  node.system().spawn([api = node.api(), author, write, order,
                       shared = flags_](caf::event_based_actor* self) -> caf::behavior {
    self->send(self, order_atom::value);
    return {[=, random = generator{std::random_device{}()}](order_atom) mutable {
      if (!shared->stopping)
        return order(self, api, author + "-" + ns_now(), random, write);
      shared->ended = true;
      self->quit();
    }};
  });
}

void add_ballast(tools::client& node) {
  constexpr std::uint64_t ballast_bytes = 800'000;
  caf::anon_send(tools::account_of(node.api(), account_name(std::random_device{}())),
                 tools::ballast_atom::value, ballast_bytes);
}

void audit_bank(tools::client& node, const line_writer& write, std::chrono::milliseconds patience,
                nlohmann::json& report, const account_handles& more_accounts) {
  const auto deadline = tools::boot_now() + patience;
  for (;; std::this_thread::sleep_for(between_transfers)) {
    try {
      return auditor{node, write, more_accounts}.audit();
    } catch (const std::runtime_error& problem) {
      if (tools::boot_now() >= deadline)
        return report["failed"].push_back(std::string{"the bank: "} + problem.what());
    }
  }
}

} // namespace paxtor::storm
