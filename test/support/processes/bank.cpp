#include "test/support/processes/bank.hpp"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <vector>

#include <unistd.h>

#include <paxtor/durable.hpp>

#include "test/support/processes/books.hpp"

namespace paxtor::tools {

namespace {

using credit_atom = paxtor::detail::atom<"credit">;
using freeze_atom = paxtor::detail::atom<"freeze">;

/// Accounts fall asleep sooner than they pay, so the cluster often has to wake them.
constexpr std::chrono::milliseconds account_idle{100};
constexpr std::chrono::milliseconds pay_after{200};
constexpr std::chrono::milliseconds pay_again_after{700};

struct booking {
  std::uint64_t number = 0;
  std::string id;
  std::int64_t cents = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(booking, number, id, cents)

struct payment {
  std::string id;
  std::string to;
  std::int64_t cents = 0;
  std::int64_t held_in = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(payment, id, to, cents, held_in)

struct account {
  std::int64_t cents = storm::opening_cents;
  std::uint64_t booked = 0;
  std::vector<booking> journal;
  std::vector<payment> outbox;
  std::string ballast;

  std::uint64_t book(const std::string& id, std::int64_t amount) {
    cents += amount;
    ballast.resize(ballast.size() / 4);
    journal.push_back({++booked, id, amount});
    return booked;
  }
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(account, cents, booked, journal, outbox, ballast)

void send_payment(durable<account>* self, const payment& owed) {
  const auto payee = account_of(cluster::of(self->system()), owed.to);
  self->request(payee, pay_again_after * 4, once{owed.id}, credit_atom::value, owed.id, owed.cents)
    .then(
      [self, id = owed.id](std::uint64_t) {
        std::erase_if(self->edit().outbox, [&](const payment& sent) { return sent.id == id; });
        if (self->state().outbox.empty())
          self->cancel_alarm();
      },
      [](const caf::error&) {}); // The alarm sends it again.
}

using payment_map = durable_map<std::string, payment>;

payment_map durable_payments(durable<account>* self) {
  auto payments = self->map<std::string, payment>("payments");
  self->on_alarm("pay", [=](const std::string& id, wall_time) {
    const auto owed = payments.get(id).value();
    self->request_durably({"paid", id}, account_of(cluster::of(self->system()), owed.to),
                          credit_atom::value, id, owed.cents);
  });
  self->on_answer(
    "paid",
    [=](std::uint64_t) {
      if (!payments.erase(self->answer_id()))
        self->edit().book(self->answer_id(), -1);
    },
    [](const caf::error&) {}); // The payment stays, which fails the audit.
  return payments;
}

caf::behavior bank_account(durable<account>* self) {
  const auto payments = durable_payments(self);
  self->on_alarm([self](wall_time) {
    for (const auto& owed : self->state().outbox)
      if (owed.held_in != getpid())
        self->after_save([self, owed] { send_payment(self, owed); });
    self->set_alarm(self->now() + pay_again_after);
  });
  return {
    [self](const once&, transfer_atom, const std::string& id, const std::string& to,
           std::int64_t cents, std::int64_t held_in) -> std::uint64_t {
      if (self->state().cents < cents)
        return 0;
      self->edit().outbox.push_back({id, to, cents, held_in});
      if (!self->alarm())
        self->set_alarm(self->now() + pay_after);
      return self->edit().book(id, -cents);
    },
    [self](const once&, credit_atom, const std::string& id, std::int64_t cents) {
      return self->edit().book(id, cents);
    },
    [=](const once&, durable_transfer_atom, const std::string& id, const std::string& to,
        std::int64_t cents) -> std::uint64_t {
      if (self->state().cents < cents)
        return 0;
      payments.put(id, {id, to, cents});
      self->set_alarm("pay", id, self->now() + pay_after);
      return self->edit().book(id, -cents);
    },
    [self](credit_atom, const std::string& id, std::int64_t cents) {
      return self->edit().book(id, cents);
    },
    [=](statement_atom) {
      nlohmann::json statement = self->state();
      for (const auto& row : payments.scan())
        statement["outbox"].push_back(row.second);
      return statement.dump();
    },
    [self](archive_atom, std::uint64_t number) {
      std::erase_if(self->edit().journal, [&](const booking& old) { return old.number <= number; });
      return true;
    },
    [self](ballast_atom, std::uint64_t bytes) { self->edit().ballast.assign(bytes, 'x'); },
    [self](freeze_atom, std::int64_t cents) {
      (void)std::raise(SIGSTOP);
      if (cents != 0)
        self->edit().book("thawed", cents);
      return nlohmann::json(self->state()).dump();
    },
  };
}

void ask_account(caf::event_based_actor* self, const cluster& api, const nlohmann::json& order,
                 const std::function<void(const nlohmann::json&)>& say) {
  constexpr std::chrono::seconds patience{50};
  const auto asked = account_of(api, order["account"].get<std::string>());
  const auto failed = [=](const caf::error& why) {
    say({{"id", order["id"]}, {"error", describe(why)}});
  };
  const auto stated = [=](const std::string& text) {
    say({{"id", order["id"]}, {"value", nlohmann::json::parse(text)}});
  };
  const auto booked = [=](std::uint64_t number) { say({{"id", order["id"]}, {"value", number}}); };
  if (order.contains("to")) {
    const auto id = order["key"].get<std::string>();
    self
      ->request(asked, patience, once{id}, transfer_atom::value, id, order["to"].get<std::string>(),
                order["cents"].get<std::int64_t>(), order.value("held_in", std::int64_t{0}))
      .then(booked, failed);
  } else if (order.contains("freeze")) {
    self->request(asked, patience, freeze_atom::value, order["freeze"].get<std::int64_t>())
      .then(stated, failed);
  } else {
    self->request(asked, patience, statement_atom::value).then(stated, failed);
  }
}

} // namespace

void add_bank(caf::actor_system_config& config) {
  add_durable_type(config, "account", bank_account,
                   {.idle = account_idle, .remember = std::chrono::minutes{10}});
}

caf::actor account_of(const cluster& api, const std::string& name) {
  name_options options;
  if (name == "awake")
    options.idle_timeout = std::chrono::hours{1};
  return api.name(name, "account", {}, options);
}

void take_bank_order(client& node, const nlohmann::json& order,
                     const std::function<void(const nlohmann::json&)>& say) {
  node.system().spawn([api = node.api(), order, say](caf::event_based_actor* self) {
    ask_account(self, api, order, say);
  });
}

} // namespace paxtor::tools
