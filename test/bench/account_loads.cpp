/// What a bank's requests cost: transfers, first requests, reads, and saves of a large account.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <numeric>
#include <random>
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

/// Transfers go between random pairs of so many accounts.
constexpr std::uint64_t transfer_accounts = 2'000;

/// Returns the numbers of a payer and of another account.
std::pair<std::uint64_t, std::uint64_t> draw_account_pair() {
  thread_local std::minstd_rand draw{std::random_device{}()};
  const std::uint64_t payer = draw() % transfer_accounts;
  return {payer, (payer + 1 + draw() % (transfer_accounts - 1)) % transfer_accounts};
}

template <class Request>
void report_answer(Request request, const closed_loop::on_answer& done) {
  std::move(request).then([done](std::int64_t) { done({}); },
                          [done](const caf::error& why) { done(why); });
}

/// The accounts of one row, by their numbers from 0 on.
class row_accounts {
public:
  row_accounts(client& node, const std::string& row, const char* type = bench_account_type)
      : node_(&node), prefix_("bench/" + node.options().name + "/" + row + "/"), type_(type) {}

  [[nodiscard]] std::string key_of(std::uint64_t number) const {
    return prefix_ + std::to_string(number);
  }

  [[nodiscard]] caf::actor operator[](std::uint64_t number) const {
    return node_->api().name(key_of(number), type_);
  }

  [[nodiscard]] std::vector<caf::actor> handles(std::uint64_t count) const {
    std::vector<caf::actor> result;
    result.reserve(count);
    for (std::uint64_t i = 0; i < count; ++i)
      result.push_back((*this)[i]);
    return result;
  }

  template <class... Ts>
  void order(caf::event_based_actor* self, const caf::actor& account,
             const closed_loop::on_answer& done, const Ts&... what) const {
    report_answer(node_->api().request_once(self, account, save_patience, what...), done);
  }

  /// Returns the answer of each of these accounts. Throws std::runtime_error.
  template <class Atom>
  std::vector<std::int64_t> ask_each(const std::vector<std::uint64_t>& numbers) const {
    std::vector<std::int64_t> answers(numbers.size());
    const auto ask = [&](caf::event_based_actor* self, std::uint64_t, std::uint64_t index,
                         const closed_loop::on_answer& done) {
      self->request((*this)[numbers[index]], save_patience, Atom::value)
        .then(
          [&answer = answers[index], done](std::int64_t cents) {
            answer = cents;
            done({});
          },
          [done](const caf::error& why) { done(why); });
    };
    const auto count = numbers.size();
    const closed_loop asking{*node_, std::min<std::uint64_t>(count, 256), ask, count};
    while (asking.answered() < count)
      std::this_thread::sleep_for(milliseconds{1});
    return answers;
  }

  /// Asks the first `count` accounts, and adds up their answers. Throws std::runtime_error.
  template <class Atom>
  std::int64_t total(std::uint64_t count) const {
    std::vector<std::uint64_t> numbers(count);
    std::iota(numbers.begin(), numbers.end(), 0);
    const auto answers = ask_each<Atom>(numbers);
    return std::reduce(answers.begin(), answers.end());
  }

  /// Waits until each account has got the cents that were `sent` to it. Its reads count as costs of
  /// the row, so it asks only the accounts that still lack some. Returns false if that takes too
  /// long. Throws std::runtime_error.
  [[nodiscard]] bool await_cents(const std::vector<std::atomic<std::int64_t>>& sent) const {
    std::vector<std::uint64_t> lacking;
    for (std::uint64_t number = 0; number < sent.size(); ++number)
      if (sent[number] > 0)
        lacking.push_back(number);
    const auto deadline = clock::now() + save_patience;
    while (!lacking.empty() && clock::now() < deadline) {
      const auto asked = std::exchange(lacking, {});
      const auto incomes = ask_each<income_atom>(asked);
      for (std::size_t i = 0; i < asked.size(); ++i)
        if (incomes[i] < sent[asked[i]])
          lacking.push_back(asked[i]);
    }
    return lacking.empty();
  }

  /// Starts the first `count` accounts, and has `load` make the row. `load` raises the count if it
  /// uses more. Then it erases them all, because the cluster may be one that goes on. Each answered
  /// request must have added `cents_per_request`.
  template <class Load>
  [[nodiscard]] nlohmann::json measure(std::uint64_t count, Load load,
                                       std::int64_t cents_per_request = 1) const {
    nlohmann::json row;
    try {
      total<income_atom>(count);
      row = nlohmann::json::object();
      load(row, count);
      const auto cents = cents_per_request * row["answered"].get<std::int64_t>();
      if (total<dissolve_atom>(count) != cents && !row.contains("error"))
        row["error"] = "the accounts' cents do not match the requests that were answered";
    } catch (const std::runtime_error& error) {
      const bool began = row.is_object();
      row[began ? "error" : "skipped"] = error.what();
    }
    return row;
  }

  /// Makes a row in which `credit(self, account, done)` gets a new account each time.
  template <class Credit>
  [[nodiscard]] nlohmann::json measure_starts(int callers, milliseconds time,
                                              const std::vector<pid_t>& processes,
                                              Credit credit) const {
    // Account 0 only shows that there is a host.
    return measure(1, [&](nlohmann::json& row, std::uint64_t& count) {
      const cost_meter cost{*node_, processes};
      row = run_timed_load(*node_, callers, time,
                           [accounts = *this, credit](caf::event_based_actor* self, std::uint64_t,
                                                      std::uint64_t number,
                                                      const closed_loop::on_answer& done) {
                             credit(self, accounts[number + 1], done);
                           });
      cost.add_to(row);
      row["singletons"] = row["answered"];
      count += row["answered"].get<std::uint64_t>();
    });
  }

private:
  client* node_;
  std::string prefix_;
  const char* type_;
};

} // namespace

nlohmann::json bench_transfers(client& node, int callers, milliseconds time,
                               const std::vector<pid_t>& processes) {
  const row_accounts accounts{node, "transfers-" + std::to_string(callers)};
  const auto handles = accounts.handles(transfer_accounts);
  return accounts.measure(transfer_accounts, [&](nlohmann::json& row, std::uint64_t count) {
    const auto sent = std::make_shared<std::vector<std::atomic<std::int64_t>>>(count);
    const cost_meter cost{node, processes};
    const auto start = clock::now();
    row = run_timed_load(node, callers, time,
                         [=](caf::event_based_actor* self, std::uint64_t, std::uint64_t,
                             const closed_loop::on_answer& done) {
                           const auto [payer, payee] = draw_account_pair();
                           ++(*sent)[payee];
                           accounts.order(self, handles[payer], done, remit_atom::value,
                                          accounts.key_of(payee));
                         });
    // A transfer counts when it has arrived, and the answers may be far ahead of that.
    if (!row.contains("error") && !accounts.await_cents(*sent))
      row["error"] = "a transfer has not arrived in time";
    row["per_s"] = row["answered"].get<double>() * 1e6 / micros(clock::now() - start);
    row["singletons"] = count;
    // The last steps of these messages are part of their cost. If they came later, they would also
    // start the erased accounts again, during the next row.
    std::this_thread::sleep_for(milliseconds{3 * session::tidy_delay_ms + 500});
    cost.add_to(row);
  });
}

nlohmann::json bench_first_requests(client& node, int callers, milliseconds time,
                                    const std::vector<pid_t>& processes) {
  const row_accounts accounts{node, "first-" + std::to_string(callers)};
  return accounts.measure_starts(callers, time, processes,
                                 [accounts](caf::event_based_actor* self, const caf::actor& account,
                                            const closed_loop::on_answer& done) {
                                   accounts.order(self, account, done, credit_atom::value);
                                 });
}

nlohmann::json bench_first_messages(client& node, int callers, milliseconds time,
                                    const std::vector<pid_t>& processes) {
  const row_accounts purses{node, "plain-" + std::to_string(callers), bench_purse_type};
  return purses.measure_starts(
    callers, time, processes,
    [](caf::event_based_actor* self, const caf::actor& purse, const closed_loop::on_answer& done) {
      report_answer(self->request(purse, save_patience, credit_atom::value), done);
    });
}

nlohmann::json bench_account_reads(client& node, int callers, milliseconds time,
                                   const std::vector<pid_t>& processes) {
  const row_accounts accounts{node, "reads-" + std::to_string(callers)};
  const auto handles = accounts.handles(static_cast<std::uint64_t>(callers));
  const auto read = [api = node.api(), handles](caf::event_based_actor* self, std::uint64_t caller,
                                                std::uint64_t, const closed_loop::on_answer& done) {
    report_answer(api.request_retrying(self, handles[caller], save_patience, income_atom::value),
                  done);
  };
  const auto load = [&](nlohmann::json& row, std::uint64_t count) {
    const cost_meter cost{node, processes};
    row = run_timed_load(node, callers, time, read);
    cost.add_to(row);
    row["singletons"] = count;
  };
  return accounts.measure(handles.size(), load, 0);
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
