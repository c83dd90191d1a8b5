#include "test/storm/wallet.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <stdexcept>
#include <thread>
#include <vector>

#include <caf/scoped_actor.hpp>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>

#include "test/storm/bank_operator.hpp"
#include "test/support/processes/bank.hpp"
#include "test/support/processes/books.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

namespace {

/// (once, spend_atom, string order) takes a `wallet_payment` as JSON, and answers as
/// `tools::transfer_atom`.
using spend_atom = paxtor::detail::atom<"spend">;
/// The operator's filters find these two by their names.
using pay_in_atom = paxtor::detail::atom<"payin">;
using poisoned_atom = paxtor::detail::atom<"poisoned">;
using gated_atom = paxtor::detail::atom<"gated">;
using wired_atom = paxtor::detail::atom<"wired">;
using void_atom = paxtor::detail::atom<"void">;

constexpr std::uint64_t busy_wallets = 4;
/// Only the backlog uses these, so that nothing else needs room in them at the quota.
constexpr std::array backlog_wallets{"backlog-0", "backlog-1"};
constexpr int backlog_payments = 20;
/// So each payment of the backlog frees more room than its bookings take.
constexpr std::size_t backlog_padding = 2000;
/// Longer than the 5 s that a withdrawn job has for its result.
constexpr std::chrono::seconds slow_wire{6};
constexpr std::chrono::seconds wallet_timeout{6};

enum class payment_way : std::uint8_t {
  request,
  /// The payee's handler always throws.
  poison,
  /// The payee's handler throws while a file exists.
  gated,
  /// Jobs, which ask the payee at once, or before or after `slow_wire`.
  job,
  job_pays_early,
  job_pays_late,
};

struct wallet_payment {
  std::string id;
  std::string to;
  std::int64_t cents = 0;
  payment_way way = payment_way::request;
  /// 0: never.
  std::uint64_t timeout_ms = 0;
  std::uint64_t cancel_after_ms = 0;
  std::string gate{};
  /// Its outcome is unknown, and the payee has been asked to void it.
  bool is_in_doubt = false;

  [[nodiscard]] bool is_job() const { return way >= payment_way::job; }
  [[nodiscard]] const char* handler() const { return is_job() ? "wire" : "paid"; }
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(wallet_payment, id, to, cents, way, timeout_ms,
                                                cancel_after_ms, gate, is_in_doubt)

struct wallet_booking {
  std::uint64_t number = 0;
  std::string id;
  std::int64_t cents = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(wallet_booking, number, id, cents)

struct wallet_outcome {
  /// Of the last booking at that time.
  std::uint64_t number = 0;
  std::string id;
  std::string word;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(wallet_outcome, number, id, word)

struct wallet_state {
  std::int64_t cents = opening_cents;
  std::uint64_t booked = 0;
  std::vector<wallet_booking> journal;
  std::vector<wallet_outcome> outcomes;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(wallet_state, cents, booked, journal, outcomes)

std::string wallet_name(std::uint64_t number) {
  return "wallet-" + std::to_string(number % busy_wallets);
}

caf::actor wallet_of(const cluster& api, const std::string& name) {
  return api.name(name, "wallet");
}

class wallet {
public:
  explicit wallet(durable<wallet_state>* self)
      : self_(self),
        payments_(self->map<std::string, wallet_payment>("payments")),
        closed_(self->map<std::string, bool>("closed")) {}

  caf::behavior make_behavior() {
    const auto paid = [this](bool is_booked) { on_paid(is_booked); };
    const auto failed = [this](const caf::error& why) { on_payment_failed(why); };
    self_->on_answer("paid", paid, failed);
    self_->on_answer("wire", paid, failed);
    // After an error the payment stays, which fails the audit.
    self_->on_answer(
      "void", [this](bool is_booked) { on_void_answered(is_booked); }, [](const caf::error&) {});
    self_->on_alarm("cancel", [this](const std::string& id, wall_time) {
      (void)self_->cancel_request({payments_.get(id).value().handler(), id});
    });
    return {
      [this](const once&, spend_atom, const std::string& order) {
        return spend(nlohmann::json::parse(order).get<wallet_payment>());
      },
      [this](pay_in_atom, const std::string& id, std::int64_t cents) { return pay_in(id, cents); },
      [this](poisoned_atom, const std::string& id, std::int64_t cents) -> bool {
        book(id, cents); // The exception must undo this.
        throw std::runtime_error{"this payment is poison"};
      },
      [this](gated_atom, const std::string& id, std::int64_t cents, const std::string& gate,
             const std::string& /*padding*/) {
        if (std::filesystem::exists(gate))
          throw std::runtime_error{"the gate is shut"};
        return pay_in(id, cents);
      },
      [this](wired_atom, const std::string& id, std::int64_t cents) {
        // A job may run more than once.
        if (!closed_.contains(id))
          closed_.put(id, pay_in(id, cents));
        return closed_.get(id).value();
      },
      [this](void_atom, const std::string& id) { return void_payment(id); },
      [this](tools::statement_atom) { return statement(); },
      [this](tools::archive_atom, std::uint64_t number) {
        const auto is_old = [number](const auto& line) { return line.number <= number; };
        std::erase_if(self_->edit().journal, is_old);
        std::erase_if(self_->edit().outcomes, is_old);
        return true;
      },
    };
  }

private:
  std::uint64_t book(const std::string& id, std::int64_t cents) {
    auto& state = self_->edit();
    state.cents += cents;
    state.journal.push_back({++state.booked, id, cents});
    return state.booked;
  }

  [[nodiscard]] std::string statement() const {
    nlohmann::json result = self_->state();
    result["outbox"] = nlohmann::json::array();
    for (const auto& row : payments_.scan())
      result["outbox"].push_back(row.second);
    return result.dump();
  }

  // -- as the payee -------------------------------------------------------------------------------

  /// It does not look for duplicates, so that the audit finds a request that has run twice.
  bool pay_in(const std::string& id, std::int64_t cents) {
    if (closed_.contains(id) && !closed_.get(id).value())
      return false;
    book(id, cents);
    return true;
  }

  /// True: too late, it is booked. An audit archives no booking whose payer still waits.
  bool void_payment(const std::string& id) {
    for (const auto& booking : self_->state().journal)
      if (booking.id == id)
        return true;
    closed_.put(id, false);
    return false;
  }

  // -- as the payer -------------------------------------------------------------------------------

  [[nodiscard]] caf::actor payee_of(const wallet_payment& payment) const {
    return wallet_of(cluster::of(self_->system()), payment.to);
  }

  std::uint64_t spend(const wallet_payment& payment) {
    if (self_->state().cents < payment.cents)
      return 0;
    const auto& id = payment.id;
    answer_to answer{payment.handler(), id};
    if (payment.timeout_ms != 0)
      answer.timeout = std::chrono::milliseconds{payment.timeout_ms};
    if (payment.is_job())
      self_->run_job(answer, nlohmann::json(payment).dump());
    else if (payment.way == payment_way::poison)
      self_->request_durably(answer, payee_of(payment), poisoned_atom::value, id, payment.cents);
    else if (payment.way == payment_way::gated)
      self_->request_durably(answer, payee_of(payment), gated_atom::value, id, payment.cents,
                             payment.gate, std::string(backlog_padding, 'x'));
    else
      self_->request_durably(answer, payee_of(payment), pay_in_atom::value, id, payment.cents);
    if (payment.cancel_after_ms != 0)
      self_->set_alarm("cancel", id,
                       self_->now() + std::chrono::milliseconds{payment.cancel_after_ms});
    payments_.put(id, payment);
    return book(id, -payment.cents);
  }

  /// The payment that the present outcome is about. A second outcome books a cent out, which fails
  /// the audit.
  std::optional<wallet_payment> take_payment(bool is_in_doubt) {
    const auto& id = self_->answer_id();
    auto payment = payments_.get(id);
    if (!payment || payment->is_in_doubt != is_in_doubt) {
      book(id, -1);
      return std::nullopt;
    }
    payments_.erase(id);
    self_->cancel_alarm("cancel", id);
    return payment;
  }

  void note(const wallet_payment& payment, const std::string& word) {
    self_->edit().outcomes.push_back({self_->state().booked, payment.id, word});
  }

  void refund(const wallet_payment& payment, const std::string& word) {
    book(payment.id, payment.cents);
    note(payment, word);
    if (payment.way == payment_way::poison)
      note(payment, "poison");
  }

  void on_paid(bool is_booked) {
    // Only a payment in doubt can be void, and that has had its outcome.
    if (const auto payment = take_payment(false); payment && !is_booked)
      book(payment->id, -1);
  }

  void on_payment_failed(const caf::error& why) {
    auto payment = take_payment(false);
    if (!payment)
      return;
    if (code_of(why) == errc::timed_out)
      return refund(*payment, "timed_out");
    if (code_of(why) == errc::not_delivered)
      return refund(*payment, paxtor::describe(why).find("operator") != std::string::npos
                                ? "dropped"
                                : "cancelled");
    // No other error is expected, and the judge knows no such word.
    if (code_of(why) != errc::outcome_unknown)
      note(*payment, "unexpected " + paxtor::describe(why));
    payment->is_in_doubt = true;
    payments_.put(payment->id, *payment);
    self_->request_durably({"void", payment->id}, payee_of(*payment), void_atom::value,
                           payment->id);
  }

  void on_void_answered(bool is_booked) {
    if (const auto payment = take_payment(true))
      is_booked ? note(*payment, "confirmed") : refund(*payment, "voided");
  }

  durable<wallet_state>* self_;
  durable_map<std::string, wallet_payment> payments_;
  /// The payments to this wallet that may arrive again at any time. True: booked. False: void.
  durable_map<std::string, bool> closed_;
};

/// Throws std::runtime_error for an error.
template <class Answer, class Request>
Answer answer_or_throw(Request request) {
  caf::expected<Answer> result{Answer{}};
  std::move(request).receive([&](Answer& answer) { result = std::move(answer); },
                             [&](const caf::error& why) { result = why; });
  if (!result)
    throw std::runtime_error{paxtor::describe(result.error())};
  return *result;
}

bool wire_payment(caf::actor_system& sys, const wallet_payment& payment) {
  if (payment.way == payment_way::job_pays_late)
    std::this_thread::sleep_for(slow_wire);
  caf::scoped_actor self{sys};
  const bool is_booked =
    answer_or_throw<bool>(self->request(wallet_of(cluster::of(sys), payment.to), wallet_timeout,
                                        wired_atom::value, payment.id, payment.cents));
  if (payment.way == payment_way::job_pays_early)
    std::this_thread::sleep_for(slow_wire);
  return is_booked;
}

wallet_payment draw_payment(generator& random, const std::string& id, const std::string& to) {
  wallet_payment payment{id, to, static_cast<std::int64_t>(random.between(1, 20))};
  const auto percent = random.below(100);
  payment.way = percent < 3    ? payment_way::poison
                : percent < 6  ? payment_way::job_pays_early
                : percent < 9  ? payment_way::job_pays_late
                : percent < 20 ? payment_way::job
                               : payment_way::request;
  // The short ones race with the delivery, and the long ones with a fault.
  const auto limit_ms = random.between(1, random.chance(50) ? 40 : 900);
  const bool is_slow = payment.way > payment_way::job;
  if (is_slow || random.chance(payment.way == payment_way::poison ? 30 : 60))
    (random.chance(50) ? payment.timeout_ms : payment.cancel_after_ms) =
      is_slow ? random.between(300, 900) : limit_ms;
  return payment;
}

void record_order(const line_writer& write, const std::string& from,
                  const wallet_payment& payment) {
  write("bank order " + payment.id + " " + from + " " + payment.to + " "
        + std::to_string(payment.cents));
}

/// Each of its steps throws std::runtime_error if it fails.
class backlog_trial {
public:
  backlog_trial(tools::client& node, const line_writer& write, std::chrono::milliseconds patience)
      : node_(node), write_(write), patience_(patience) {}

  void run(const std::string& gate) {
    if (statement(payer_)["cents"] < statement(payee_)["cents"])
      std::swap(payer_, payee_);
    const auto booked = statement(payee_)["booked"].get<int>();
    std::ofstream{gate}.flush();
    std::vector<std::string> ids;
    for (int i = 0; i < backlog_payments; ++i)
      order(ids.emplace_back(new_id()), gate);
    set_quota(full_quota);
    check_refusal(gate);
    std::filesystem::remove(gate);
    // A message to the payer would start it, and hide that its backlog has not done so.
    await("arrived", [&] { return statement(payee_)["booked"] == booked + backlog_payments; });
    await("been answered", [&] { return statement(payer_)["outbox"].empty(); });
    for (const auto& id : ids)
      write_("bank outcome " + id + " drained");
    set_quota(usual_quota);
  }

private:
  nlohmann::json statement(const std::string& name) {
    return nlohmann::json::parse(answer_or_throw<std::string>(
      self_->request(wallet_of(node_.api(), name), patience_, tools::statement_atom::value)));
  }

  void set_quota(std::uint64_t bytes) {
    (void)answer_or_throw<cluster_counts>(
      admin{node_.api()}.set_state_quota(self_, bytes, {patience_}));
  }

  static std::string new_id() { return "backlog-" + std::to_string(tools::boot_now().count()); }

  void order(const std::string& id, const std::string& gate) {
    const wallet_payment payment{
      .id = id, .to = payee_, .cents = 1, .way = payment_way::gated, .gate = gate};
    record_order(write_, payer_, payment);
    (void)answer_or_throw<std::uint64_t>(
      node_.api().request_once(self_, wallet_of(node_.api(), payer_), patience_, spend_atom::value,
                               nlohmann::json(payment).dump()));
  }

  void check_refusal(const std::string& gate) {
    const auto id = new_id();
    try {
      order(id, gate);
    } catch (const std::runtime_error& problem) {
      if (std::string{problem.what()}.find("quota") == std::string::npos)
        throw;
      return write_("bank outcome " + id + " full");
    }
    throw std::runtime_error{"a new payment was saved"};
  }

  void await(const std::string& goal, const std::function<bool()>& is_done) {
    const auto deadline = tools::boot_now() + patience_;
    std::string last_error;
    for (; tools::boot_now() < deadline;
         std::this_thread::sleep_for(std::chrono::milliseconds{100})) {
      try {
        if (is_done())
          return;
      } catch (const std::runtime_error& problem) {
        last_error = std::string{": "} + problem.what();
      }
    }
    throw std::runtime_error{"not all payments have " + goal + last_error};
  }

  tools::client& node_;
  const line_writer& write_;
  const std::chrono::milliseconds patience_;
  caf::scoped_actor self_{node_.system()};
  std::string payer_ = backlog_wallets[0];
  std::string payee_ = backlog_wallets[1];
};

} // namespace

void add_wallet_type(caf::actor_system_config& config) {
  // The system does not exist yet. A wallet starts before its jobs do.
  const auto sys = std::make_shared<std::atomic<caf::actor_system*>>(nullptr);
  const auto wire = [sys](const once&, const std::string& order) {
    return wire_payment(*sys->load(), nlohmann::json::parse(order).get<wallet_payment>());
  };
  add_durable_type(config, "wallet",
                   [sys](durable<wallet_state>* self) {
                     *sys = &self->system();
                     return durable_class<wallet, wallet_state>{}(self);
                   },
                   // With so few threads, some jobs are given up before they begin.
                   {.idle = std::chrono::milliseconds{100},
                    .remember = std::chrono::minutes{10},
                    .jobs = {{"wire", wire}},
                    .job_threads = 3,
                    .transactional = true});
}

account_handles all_wallets(const cluster& api) {
  account_handles all;
  for (std::uint64_t number = 0; number < busy_wallets; ++number)
    all[wallet_name(number)] = wallet_of(api, wallet_name(number));
  for (const auto* name : backlog_wallets)
    all[name] = wallet_of(api, name);
  return all;
}

void order_wallet_payment(caf::event_based_actor* self, const cluster& api, const std::string& id,
                          generator& random, const line_writer& write) {
  const auto number = random.below(busy_wallets);
  const auto from = wallet_name(number);
  const auto payment =
    draw_payment(random, id, wallet_name(number + random.between(1, busy_wallets - 1)));
  record_order(write, from, payment);
  api
    .request_once(self, wallet_of(api, from), wallet_timeout, spend_atom::value,
                  nlohmann::json(payment).dump())
    .then([=](std::uint64_t booking) { on_transfer_answered(self, id, booking, write); },
          [=](const caf::error& why) { on_transfer_answered(self, id, why, write); });
}

void drain_backlog_at_quota(tools::client& node, const std::string& gate, const line_writer& write,
                            std::chrono::milliseconds patience, nlohmann::json& report) {
  try {
    backlog_trial{node, write, patience}.run(gate);
  } catch (const std::runtime_error& problem) {
    report["failed"].push_back(std::string{"the backlog at a full quota: "} + problem.what());
  }
}

} // namespace paxtor::storm
