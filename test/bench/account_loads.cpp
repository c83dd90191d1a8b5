/// What a bank's requests cost: transfers, first requests, and saves of a large account.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libpaxtor/session/durable/outbox.hpp"
#include "test/bench/account.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/closed_loop.hpp"
#include "test/bench/timed_load.hpp"

namespace paxtor::tools {

namespace {

/// A transfer goes to one of so many accounts behind the caller's own.
constexpr std::uint64_t payees = 7;

/// The accounts of one row, by their numbers from 0 on.
class row_accounts {
public:
  row_accounts(client& node, const std::string& row)
      : node_(&node), prefix_("bench/" + node.options().name + "/" + row + "/") {}

  [[nodiscard]] std::string key_of(std::uint64_t number) const {
    return prefix_ + std::to_string(number);
  }

  [[nodiscard]] caf::actor operator[](std::uint64_t number) const {
    return node_->api().name(key_of(number), bench_account_type);
  }

  template <class... Ts>
  void order(caf::event_based_actor* self, const caf::actor& account,
             const closed_loop::on_answer& done, const Ts&... what) const {
    node_->api()
      .request_once(self, account, save_patience, what...)
      .then([done](std::int64_t) { done({}); }, [done](const caf::error& why) { done(why); });
  }

  /// Asks the first `count` accounts, and adds up their answers. Throws std::runtime_error.
  template <class Atom>
  std::int64_t total(std::uint64_t count) const {
    const auto sum = std::make_shared<std::atomic<std::int64_t>>(0);
    const auto ask = [this, sum](caf::event_based_actor* self, std::uint64_t, std::uint64_t number,
                                 const closed_loop::on_answer& done) {
      self->request((*this)[number], save_patience, Atom::value)
        .then(
          [sum, done](std::int64_t cents) {
            *sum += cents;
            done({});
          },
          [done](const caf::error& why) { done(why); });
    };
    const closed_loop asking{*node_, std::min<std::uint64_t>(count, 256), ask, count};
    while (asking.answered() < count)
      std::this_thread::sleep_for(milliseconds{1});
    return *sum;
  }

  /// Starts the first `count` accounts, and has `load` make the row. `load` raises the count if it
  /// uses more. Then it erases them all, because the cluster may be one that goes on.
  template <class Load>
  [[nodiscard]] nlohmann::json measure(std::uint64_t count, Load load) const {
    nlohmann::json row;
    try {
      total<income_atom>(count);
      row = nlohmann::json::object();
      load(row, count);
      if (total<dissolve_atom>(count) != row["answered"] && !row.contains("error"))
        row["error"] = "the accounts have not got a cent for each request that was answered";
    } catch (const std::runtime_error& error) {
      const bool began = row.is_object();
      row[began ? "error" : "skipped"] = error.what();
    }
    return row;
  }

private:
  client* node_;
  std::string prefix_;
};

} // namespace

nlohmann::json bench_transfers(client& node, int callers, milliseconds time,
                               const std::vector<pid_t>& processes) {
  const row_accounts accounts{node, "transfers-" + std::to_string(callers)};
  const auto least = std::max(static_cast<std::uint64_t>(callers), payees + 1);
  return accounts.measure(least, [&](nlohmann::json& row, std::uint64_t count) {
    std::vector<caf::actor> handles;
    handles.reserve(count);
    for (std::uint64_t i = 0; i < count; ++i)
      handles.push_back(accounts[i]);
    const cost_meter cost{node, processes};
    const auto start = clock::now();
    row = run_timed_load(node, callers, time,
                         [=](caf::event_based_actor* self, std::uint64_t caller,
                             std::uint64_t number, const closed_loop::on_answer& done) {
                           accounts.order(self, handles[caller], done, remit_atom::value,
                                          accounts.key_of((caller + 1 + number % payees) % count));
                         });
    // A transfer counts when it has arrived, and the answers may be far ahead of that.
    const auto answered = row["answered"].get<std::int64_t>();
    const auto deadline = clock::now() + save_patience;
    while (accounts.total<income_atom>(count) < answered && clock::now() < deadline)
      std::this_thread::sleep_for(milliseconds{1});
    row["per_s"] = static_cast<double>(answered) * 1e6 / micros(clock::now() - start);
    row["singletons"] = count;
    cost.add_to(row);
    // The last steps of these messages would start the erased accounts again, during the next row.
    std::this_thread::sleep_for(milliseconds{3 * session::tidy_delay_ms + 500});
  });
}

nlohmann::json bench_first_requests(client& node, int callers, milliseconds time,
                                    const std::vector<pid_t>& processes) {
  const row_accounts accounts{node, "first-" + std::to_string(callers)};
  // Account 0 only shows that there is a host.
  return accounts.measure(1, [&](nlohmann::json& row, std::uint64_t& count) {
    const cost_meter cost{node, processes};
    row = run_timed_load(node, callers, time,
                         [=](caf::event_based_actor* self, std::uint64_t, std::uint64_t number,
                             const closed_loop::on_answer& done) {
                           accounts.order(self, accounts[number + 1], done, credit_atom::value);
                         });
    cost.add_to(row);
    row["singletons"] = row["answered"];
    count += row["answered"].get<std::uint64_t>();
  });
}

nlohmann::json bench_large_account(client& node, milliseconds time,
                                   const std::vector<pid_t>& processes) {
  const row_accounts accounts{node, "large"};
  return accounts.measure(1, [&](nlohmann::json& row, std::uint64_t) {
    const auto large = accounts[0];
    const auto enlarged = await<std::int64_t>(node.system(), save_patience, [&](auto* self) {
      return node.api().request_once(self, large, save_patience, enlarge_atom::value);
    });
    if (!enlarged)
      throw std::runtime_error{describe(enlarged.error())};
    const cost_meter cost{node, processes};
    row = run_timed_load(node, 1, time,
                         [=](caf::event_based_actor* self, std::uint64_t, std::uint64_t,
                             const closed_loop::on_answer& done) {
                           accounts.order(self, large, done, credit_atom::value);
                         });
    cost.add_to(row);
    row["singletons"] = 1;
  });
}

} // namespace paxtor::tools
