/// `paxtor bench overload`: one singleton gets requests at a fixed rate, whether it answers or not.

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdint>
#include <future>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>

#include <CLI/CLI.hpp>

#include "test/bench/account.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/hosts.hpp"
#include "test/bench/place.hpp"
#include "test/bench/timed_load.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

constexpr std::chrono::seconds overload_timeout{1};
constexpr std::size_t overload_request_bytes = 8000;

struct overload_args {
  settings given;
  bench_store store;
  double seconds = 8;
};

/// Loads one account, and watches another one on the same host.
class overload_run {
public:
  overload_run(client& node, pid_t host)
      : node_(&node),
        host_(host),
        busy_(node.api().name("busy", bench_account_type)),
        other_(node.api().name("other", bench_account_type)) {
    await_credit(busy_);
    await_credit(other_);
  }

  /// Requests per second, with callers that wait for their replies.
  [[nodiscard]] double capacity() const {
    const auto row = run_timed_load(*node_, 64, std::chrono::seconds{2},
                                    [this](caf::event_based_actor* self, std::uint64_t,
                                           std::uint64_t, const closed_loop::on_answer& done) {
                                      node_->api()
                                        .request_once(self, busy_, save_patience, audit_atom::value,
                                                      std::string(overload_request_bytes, 'x'))
                                        .then([done](std::int64_t) { done({}); },
                                              [done](const caf::error& why) { done(why); });
                                    });
    return row.at("per_s").get<double>();
  }

  [[nodiscard]] nlohmann::json measure(request_kind kind, double per_s, double seconds) const {
    const auto seen = std::make_shared<outcomes>();
    const auto start = clock::now();
    const auto elapsed = [start] { return micros(clock::now() - start) / 1e6; };
    auto others = std::async(std::launch::async, [&] {
      samples waits;
      for (; elapsed() < seconds; std::this_thread::sleep_for(std::chrono::milliseconds{20}))
        waits.add(await_credit(other_));
      return waits;
    });
    std::int64_t sent = 0;
    const auto send_until = [&](double end) {
      for (; elapsed() < end; std::this_thread::sleep_for(std::chrono::milliseconds{2})) {
        const std::int64_t due = std::llround(elapsed() * per_s);
        send(kind, due - sent, seen);
        sent = due;
      }
    };
    nlohmann::json row;
    send_until(seconds / 2);
    row["host_halfway_bytes"] = resident_bytes(host_);
    send_until(seconds);
    row["host_end_bytes"] = resident_bytes(host_);
    row["answered_per_s"] = static_cast<double>(seen->answered) / elapsed();
    row["recovery_us"] = await_credit(busy_);
    while (seen->answered + seen->refused + seen->timed_out + seen->errors < sent)
      std::this_thread::sleep_for(std::chrono::milliseconds{10});
    row.update({{"sent", sent},
                {"refused", seen->refused.load()},
                {"timed_out", seen->timed_out.load()},
                {"errors", seen->errors.load()},
                {"other_key", others.get().summary()}});
    return row;
  }

  /// The least that the host's lease had left at a renewal, in ms.
  [[nodiscard]] std::int64_t least_lease() const {
    const auto left = ask(other_, least_lease_atom::value);
    if (!left)
      throw std::runtime_error{describe(left.error())};
    return *left;
  }

private:
  struct outcomes {
    std::atomic<std::int64_t> answered = 0;
    std::atomic<std::int64_t> refused = 0;
    std::atomic<std::int64_t> timed_out = 0;
    std::atomic<std::int64_t> errors = 0;
  };

  /// From a new actor, because CAF searches all of an actor's open requests for each reply.
  void send(request_kind kind, std::int64_t count, const std::shared_ptr<outcomes>& seen) const {
    node_->system().spawn([=, api = node_->api(), to = busy_](caf::event_based_actor* self) {
      const auto on_reply = [seen](std::int64_t) { ++seen->answered; };
      const auto on_error = [seen](const caf::error& why) {
        ++(code_of(why) == errc::overloaded   ? seen->refused
           : why == caf::sec::request_timeout ? seen->timed_out
                                              : seen->errors);
      };
      const std::string text(overload_request_bytes, 'x');
      for (std::int64_t i = 0; i < count; ++i) {
        if (kind == request_kind::once)
          api.request_once(self, to, overload_timeout, audit_atom::value, text)
            .then(on_reply, on_error);
        else
          self->request(to, overload_timeout, audit_atom::value, text).then(on_reply, on_error);
      }
    });
  }

  template <class Atom>
  [[nodiscard]] caf::expected<std::int64_t> ask(const caf::actor& account, Atom order) const {
    // Plain requests leave a backlog of up to nine times --seconds.
    static constexpr std::chrono::minutes patience{120};
    return await<std::int64_t>(node_->system(), patience, [=, api = node_->api()](auto* self) {
      return api.request_once(self, account, patience, order);
    });
  }

  /// Microseconds until `account` has saved a request, and so has worked off all before it.
  double await_credit(const caf::actor& account) const {
    for (const auto start = clock::now();; std::this_thread::sleep_for(audit_time)) {
      const auto reply = ask(account, credit_atom::value);
      if (reply)
        return micros(clock::now() - start);
      if (code_of(reply.error()) != errc::overloaded)
        throw std::runtime_error{describe(reply.error())};
    }
  }

  client* node_;
  pid_t host_;
  caf::actor busy_;
  caf::actor other_;
};

void print_overload(const nlohmann::json& result) {
  const auto rounded = [](double number) { return std::to_string(std::llround(number)); };
  const auto capacity = result["capacity_per_s"].get<double>();
  std::cout << result["where"].get<std::string>()
            << "\nstore: " << result["store"].get<std::string>() << "; " << this_machine()
            << "\none singleton handles " << rounded(capacity) << " requests/s\n";
  table out{{"CALL", ">LOAD", ">IN TIME", ">REFUSED", ">TIMED OUT", ">HOST MIB, HALFWAY", ">END",
             ">OTHER KEY P99", ">RECOVERY"}};
  for (const auto& row : result["rows"])
    out.add({row["call"].get<std::string>(), rounded(100 * row["load"].get<double>()) + " %",
             rounded(100 * row["answered_per_s"].get<double>() / capacity) + " %",
             row["refused"].dump(), row["timed_out"].dump(),
             rounded(row["host_halfway_bytes"].get<double>() / (1 << 20)),
             rounded(row["host_end_bytes"].get<double>() / (1 << 20)),
             show_micros(row["other_key"]["p99_us"].get<double>()),
             show_micros(row["recovery_us"].get<double>())});
  out.print(std::cout);
  std::cout << "LOAD and IN TIME are shares of that rate. The host's lease always had "
            << result["least_lease_ms"] << " ms left.\n";
}

int run_overload(const overload_args& args) {
  const clean_end clean;
  place here;
  if (int status = exit_ok; !find_place(args.given, args.store, here, status))
    return status;
  const auto hosts = start_bench_hosts(here.own->voters(), {"x"});
  const overload_run run{*here.node, hosts.front()->pid()};
  const auto capacity = run.capacity();
  nlohmann::json result{{"where", here.where + "; 1 host process"},
                        {"machine", this_machine()},
                        {"store", here.store},
                        {"capacity_per_s", capacity}};
  bool good = true;
  const auto add_row = [&](request_kind kind, double load) {
    auto row = run.measure(kind, load * capacity, args.seconds);
    row.update({{"call", kind == request_kind::once ? "request_once" : "request"}, {"load", load}});
    good = good && row["errors"] == 0;
    result["rows"].push_back(std::move(row));
  };
  for (const double load : {0.5, 2.0, 10.0})
    add_row(request_kind::once, load);
  add_row(request_kind::plain, 10);
  result["least_lease_ms"] = run.least_lease();
  if (args.given.json)
    std::cout << result.dump() << '\n';
  else
    print_overload(result);
  std::cout.flush();
  return good ? exit_ok : complain("requests failed with an unexpected error", exit_failure);
}

} // namespace

void add_bench_overload(CLI::App& app, command_line& line) {
  auto args = std::make_shared<overload_args>();
  auto* sub = app.add_subcommand("overload", "Send a singleton more requests than it can handle");
  sub->add_option("--seconds", args->seconds, "duration of each load")
    ->check(CLI::Range(0.1, 600.0))
    ->capture_default_str();
  args->store.add_to(*sub);
  sub->add_flag("--json", args->given.json, "print JSON");
  sub->footer(R"(Requests arrive at half, twice and ten times the rate that one durable singleton
handles. Each has 8 kB and a timeout of 1 s, and its handler takes 2 ms.

Example:
  paxtor bench overload --store sqlite)");
  sub->callback([args, &line] { line.chosen = [args] { return run_overload(*args); }; });
}

} // namespace paxtor::tools
