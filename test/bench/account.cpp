#include "test/bench/account.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>
#include <paxtor/singleton_context.hpp>

namespace paxtor::tools {

struct statement_line {
  std::int64_t number = 0;
  std::string text;
  double price = 0;
};

struct bench_balance {
  std::int64_t income = 0;
  std::int64_t spent = 0;
  std::vector<statement_line> lines;
};

} // namespace paxtor::tools

PAXTOR_MESSAGE(paxtor::tools::statement_line, number, text, price)
PAXTOR_MESSAGE(paxtor::tools::bench_balance, income, spent, lines)

namespace paxtor::tools {

namespace {

caf::behavior bench_account(durable<bench_balance>* self) {
  return {
    [=](const once&, credit_atom) { return ++self->edit().income; },
    [=](const once&, remit_atom, const std::string& to) {
      self->send_durably(cluster::of(self->system()).name(to, bench_account_type),
                         credit_atom::value);
      return ++self->edit().spent;
    },
    [=](credit_atom) { ++self->edit().income; },
    [=](const once&, enlarge_atom) {
      self->edit().lines.assign(large_account_lines, {123'456, "twenty letters long.", 19.5});
      return self->state().income;
    },
    [=](income_atom) { return self->state().income; },
    [=](audit_atom, const std::string&) {
      std::this_thread::sleep_for(audit_time);
      return ++self->edit().income;
    },
    [=](statement_atom) {
      std::this_thread::sleep_for(statement_time);
      return self->state().income;
    },
    [=](least_lease_atom) {
      return std::int64_t{cluster::of(self->system()).status().lease.left_least.count()};
    },
    [=](dissolve_atom) {
      const auto income = self->state().income;
      self->erase();
      self->singleton().retire();
      return income;
    },
  };
}

caf::behavior bench_purse(caf::event_based_actor* self) {
  const auto income = std::make_shared<std::int64_t>(0);
  return {
    [=](credit_atom) { return ++*income; },
    [=](income_atom) { return *income; },
    [=](dissolve_atom) {
      singleton_context::of(self).retire();
      return *income;
    },
  };
}

} // namespace

void add_bench_account(caf::actor_system_config& config) {
  add_durable_type(config, bench_account_type, bench_account,
                   {.calls = {{"credit", json_call<std::int64_t(once, credit_atom)>},
                              {"income", json_call<std::int64_t(income_atom)>},
                              {"statement", json_call<std::int64_t(statement_atom)>}}});
  add_actor_type(config, bench_purse_type, bench_purse);
}

} // namespace paxtor::tools
