#pragma once

/// \file
/// A ticket shop that sells no seat twice, whatever crashes. An event has seats and holds.
/// An order holds a seat, charges a card, and confirms the seat. docs/guide/workflows.md explains
/// it. It compiles with CAF 0.17.6 and 1.1.

#include <chrono>
#include <functional>
#include <map>
#include <string>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace shop {

struct purchase {
  std::string event;
  int seat = 0;
  std::string card;
};
struct claim {
  /// The order's key: a text or a number.
  nlohmann::json order;
  int seat = 0;
};
struct seat {
  nlohmann::json order;
  bool sold = false;
};
struct sales {
  std::map<int, nlohmann::json> order_of_seat;
};

} // namespace shop

PAXTOR_MESSAGE(shop::purchase, event, seat, card)
PAXTOR_MESSAGE(shop::claim, order, seat)
PAXTOR_MESSAGE(shop::seat, order, sold)
PAXTOR_MESSAGE(shop::sales, order_of_seat)

namespace shop {

using namespace std::chrono_literals;
using hold_atom = caf::put_atom;
using confirm_atom = caf::ok_atom;
using release_atom = caf::delete_atom;
using outcome_atom = caf::join_atom;

inline caf::behavior event(paxtor::durable<>* self) {
  const auto seats = self->map<int, seat>("seats");
  self->on_alarm("expire", [=](const std::string& number, paxtor::wall_time) {
    seats.erase(std::stoi(number));
  });
  // False: the hold has expired.
  const auto end_hold = [=](const claim& held) {
    if (seats.get(held.seat).value_or(seat{}).order != held.order)
      return false;
    self->cancel_alarm("expire", std::to_string(held.seat));
    return seats.erase(held.seat);
  };
  return {
    [=](hold_atom, const claim& wanted) -> caf::result<bool> {
      if (seats.contains(wanted.seat))
        return paxtor::make_error(paxtor::errc::busy, "the seat is taken");
      seats.put(wanted.seat, {wanted.order});
      self->set_alarm("expire", std::to_string(wanted.seat), self->now() + 10min);
      return true;
    },
    [=](confirm_atom, const claim& held) -> caf::result<bool> {
      if (!end_hold(held))
        return paxtor::make_error(paxtor::errc::timed_out, "the hold has expired");
      seats.put(held.seat, {held.order, true});
      return true;
    },
    [=](release_atom, const claim& held) { end_hold(held); },
    [=](caf::get_atom) {
      sales all;
      for (const auto& [number, taken] : seats.scan())
        if (taken.sold)
          all.order_of_seat[number] = taken.order;
      return all;
    },
  };
}

/// Each message answers how the order stands: "open", "done", "taken", "declined", "refunded" or
/// "needs a person". `outcome_atom` waits while it is open.
#ifdef CAF_VERSION_MAJOR
using order_actor =
  caf::typed_actor<caf::result<std::string>(purchase), caf::result<std::string>(caf::get_atom),
                   caf::result<std::string>(outcome_atom)>;
#else
using order_actor = caf::typed_actor<caf::replies_to<purchase>::with<std::string>,
                                     caf::replies_to<caf::get_atom>::with<std::string>,
                                     caf::replies_to<outcome_atom>::with<std::string>>;
#endif

/// A saga: each step runs when the one before has been answered.
class order {
public:
  explicit order(paxtor::durable<purchase>* self) : self_(self) {}

  order_actor::behavior_type make_behavior() {
    self_->on_answer(
      "held",
      [this] {
        self_->run_job({"charge", "", 5min}, its_id(), self_->state().card);
      },
      [this](const caf::error&) { self_->set_tag("taken"); });
    self_->on_answer(
      "charge",
      [this] { self_->request_durably("confirmed", its_event(), confirm_atom{}, its_claim()); },
      [this](const caf::error& error) {
        self_->send_durably(its_event(), release_atom{}, its_claim());
        // After this error the card may be charged, now or later. After any other it is not.
        if (paxtor::code_of(error) == paxtor::errc::outcome_unknown)
          self_->run_job("refund", its_id());
        else
          self_->set_tag("declined");
      });
    self_->on_answer(
      "confirmed", [this] { self_->set_tag("done"); },
      [this](const caf::error&) { self_->run_job("refund", its_id()); });
    self_->on_answer(
      "refund", [this] { self_->set_tag("refunded"); },
      [this](const caf::error&) { self_->set_tag("needs a person"); });
    return {
      [this](const purchase& wanted) {
        if (self_->tag().empty()) {
          self_->edit() = wanted;
          self_->set_tag("open");
          self_->request_durably("held", its_event(), hold_atom{}, its_claim());
        }
        return self_->tag();
      },
      [this](caf::get_atom) { return self_->tag(); },
      [this](outcome_atom) -> caf::result<std::string> {
        if (self_->tag() == "open")
          return self_->not_yet();
        return self_->tag();
      },
    };
  }

private:
  [[nodiscard]] caf::actor its_event() const {
    return paxtor::cluster::of(self_->system()).name(self_->state().event, "event");
  }
  [[nodiscard]] std::string its_id() const { return self_->key().text(); }
  [[nodiscard]] claim its_claim() const {
    return {self_->key().as<nlohmann::json>(), self_->state().seat};
  }

  paxtor::durable<purchase>* self_;
};

/// Each call takes the order's id as its idempotency key. It returns an error if the service
/// refuses, and throws if the service does not answer.
struct payment_service {
  std::function<caf::expected<int>(const std::string& order, const std::string& card)> charge;
  /// Pays back what the order was charged, if anything, and makes its later charges fail.
  std::function<caf::expected<int>(const std::string& order)> refund;
};

inline void add_shop(caf::actor_system_config& config, const payment_service& payments) {
  // A job's own key would not do: an order that is restored from a backup may start the job anew.
  const auto charge = [payments](const paxtor::once&, const std::string& order,
                                 const std::string& card) { return payments.charge(order, card); };
  const auto refund = [payments](const paxtor::once&, const std::string& order) {
    return payments.refund(order);
  };
  paxtor::add_durable_type(config, "order", paxtor::durable_class<order, purchase>{},
                           {.jobs = {{"charge", charge}, {"refund", refund}},
                            .job_threads = 4,
                            .calls = {{"buy", paxtor::json_call<std::string(purchase)>},
                                      {"status", paxtor::json_call<std::string(caf::get_atom)>},
                                      {"outcome", paxtor::json_call<std::string(outcome_atom)>}}});
  paxtor::add_durable_type(config, "event", event,
                           {.calls = {{"sales", paxtor::json_call<sales(caf::get_atom)>}}});
}

} // namespace shop
