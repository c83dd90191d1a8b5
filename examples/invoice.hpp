#pragma once

/// \file
/// A typed durable singleton with an alarm and a job. docs/guide/core.md explains it. It compiles
/// with CAF 0.17.6 and 1.1.

#include <chrono>
#include <iostream>
#include <string>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

using namespace std::chrono_literals;

struct bill {
  std::string email;
  caf::timespan term{};
};
PAXTOR_MESSAGE(bill, email, term)

struct invoice_state {
  std::string email;
  int reminders = 0;
};
PAXTOR_MESSAGE(invoice_state, email, reminders)

#ifdef CAF_VERSION_MAJOR // CAF 1.x
using invoice_actor = caf::typed_actor<caf::result<void>(bill), caf::result<int>(caf::get_atom)>;
#else // CAF 0.17
using invoice_actor =
  caf::typed_actor<caf::reacts_to<bill>, caf::replies_to<caf::get_atom>::with<int>>;
#endif

inline void remind(const paxtor::once&, const std::string& email) {
  std::cout << "reminding " << email << std::endl; // A job may block.
}

inline invoice_actor::behavior_type invoice(paxtor::durable<invoice_state>* self) {
  self->on_alarm([self](paxtor::wall_time) { self->run_job("remind", self->state().email); });
  self->on_answer(
    "remind", [self] { ++self->edit().reminders; },
    [self](const caf::error&) { self->set_tag("failed"); });
  return {
    [self](const bill& sent) {
      self->edit().email = sent.email;
      self->set_alarm(self->now() + sent.term);
    },
    [self](caf::get_atom) { return self->state().reminders; },
  };
}

struct invoice_config : caf::actor_system_config {
  invoice_config() {
    paxtor::load(*this);
    paxtor::add_durable_type(*this, "invoice", invoice, {.idle = 1s, .jobs = {{"remind", remind}}});
  }
};
