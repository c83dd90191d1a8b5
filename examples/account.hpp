#pragma once

/// \file
/// The durable service `account`: bank accounts whose balances survive any crash. It compiles with
/// CAF 1.1 and 0.17.6.

#include <chrono>
#include <cstdint>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace bank {

using namespace std::chrono_literals;

struct balance {
  std::int64_t cents = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(balance, cents)

class account {
public:
  explicit account(paxtor::durable<balance>* self) : self_(self) {}

  caf::behavior make_behavior() {
    // Pays interest once a day, also while the account is passivated.
    self_->on_alarm([this](paxtor::wall_time due) {
      self_->edit().cents += self_->state().cents / 10'000;
      self_->set_alarm(due + 24h);
    });
    return {
      [this](caf::add_atom, std::int64_t cents) -> caf::result<std::int64_t> {
        if (self_->state().cents + cents < 0)
          return caf::make_error(caf::sec::invalid_argument);
        if (!self_->alarm())
          self_->set_alarm(self_->now() + 24h);
        // The reply leaves when a majority of the voters has the new balance on disk.
        return self_->edit().cents += cents;
      },
      [this](caf::get_atom) { return self_->state().cents; },
    };
  }

private:
  paxtor::durable<balance>* self_;
};

inline void add_accounts(caf::actor_system_config& config) {
  paxtor::add_durable_type(config, "account", paxtor::durable_class<account, balance>{});
}

} // namespace bank
