#include "test/storm/contest.hpp"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <thread>
#include <utility>

#include <caf/all.hpp>

#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

struct contest::shared {
  shared(tools::client& from, std::string name, line_writer writer)
      : node(from), api(from.api()), life(std::move(name)), write(std::move(writer)) {}

  tools::client& node;
  const cluster api;
  const std::string life;
  const line_writer write;
  std::atomic<bool> stopping{false};
  std::atomic<int> busy{0};
  /// The leader's token in the observer's last report; 0: none, or the report is not current.
  std::atomic<std::uint64_t> seen_token{0};
};

namespace {

using contest_ptr = std::shared_ptr<contest::shared>;
using campaign_atom = paxtor::detail::atom<"campaign">;
using in_office_atom = paxtor::detail::atom<"in_office">;

constexpr const char* leader_key = "leader";
constexpr std::uint32_t pool_slots = 4;
constexpr std::chrono::milliseconds contest_delay{500};
constexpr std::chrono::milliseconds contest_step{50};
/// Above the default ttl, so that a cut-off owner must be stopped by its node.
constexpr std::uint64_t longest_term_ms = 4000;

std::string boot_now_text() {
  return std::to_string(tools::boot_now().count());
}

/// Records the grant, and later the end of its owner.
void record_term(caf::event_based_actor* self, const contest_ptr& all, std::uint32_t holders,
                 const grant& held) {
  // A slot beyond the limit counts as the last one, so that the judge finds two owners there.
  const std::string name =
    holders == 1 ? leader_key : "pool#" + std::to_string(std::min(held.slot(), pool_slots - 1));
  const auto term = name + " " + std::to_string(held.token()) + " ";
  all->write("begin " + term + boot_now_text() + " 0 delay "
             + std::to_string(std::chrono::nanoseconds{contest_delay}.count()));
  // It is attached last, so it runs before the node learns of the end.
  self->attach_functor([all, term](const caf::error& reason) {
    all->write("end " + term + boot_now_text()
               + (reason == caf::exit_reason::kill ? " killed" : ""));
  });
}

void spawn_contender(const contest_ptr& all, std::uint32_t holders);

/// Leads if `holders` is 1, and else uses the pool. Its end starts the next contender.
caf::behavior contender(caf::event_based_actor* self, const contest_ptr& all,
                        std::uint32_t holders) {
  self->attach_functor([all, holders](const caf::error&) { spawn_contender(all, holders); });
  self->delayed_send(self, contest_step, campaign_atom::value);
  const auto until = std::make_shared<tools::boot_time>();
  return {
    [=](campaign_atom) {
      lock_options options;
      options.note = all->life;
      options.holders = holders;
      options.lock_delay = contest_delay;
      all->api.lock(self, holders == 1 ? leader_key : "pool", options)
        .then(
          [=](const grant& held) {
            record_term(self, all, holders, held);
            *until =
              tools::boot_now() + std::chrono::milliseconds{held.token() * 997 % longest_term_ms};
            self->send(self, in_office_atom::value);
          },
          [=](const caf::error&) { self->quit(); });
    },
    [=](in_office_atom) {
      if (all->stopping || tools::boot_now() >= *until)
        self->quit();
      else
        self->delayed_send(self, contest_step, in_office_atom::value);
    },
  };
}

void spawn_contender(const contest_ptr& all, std::uint32_t holders) {
  if (all->stopping)
    --all->busy;
  else
    all->node.system().spawn(contender, all, holders);
}

caf::behavior leader_observer(caf::event_based_actor* self, const contest_ptr& all) {
  all->api.observe(self, leader_key);
  return {[all](const holder_report& report) {
    const auto* leader = report.current && !report.holders.empty() ? &report.holders[0] : nullptr;
    all->seen_token = leader != nullptr ? leader->token : 0;
    all->write(
      std::string{report.current ? "seen " : "unsure "} + leader_key + " " + boot_now_text()
      + (leader != nullptr ? " " + std::to_string(leader->token) + " " + leader->note : ""));
  }};
}

} // namespace

contest::contest(tools::client& node, std::string life, line_writer write)
    : shared_(std::make_shared<shared>(node, std::move(life), std::move(write))),
      observer_(node.system().spawn(leader_observer, shared_)) {}

contest::~contest() {
  stop();
  caf::anon_send_exit(observer_, caf::exit_reason::user_shutdown);
}

void contest::start() {
  shared_->stopping = false;
  for (const auto holders : {1U, pool_slots, pool_slots}) {
    ++shared_->busy;
    spawn_contender(shared_, holders);
  }
}

void contest::stop() {
  shared_->stopping = true;
}

int contest::busy() const {
  return shared_->busy;
}

void contest::probe_observer(std::chrono::milliseconds patience, nlohmann::json& report) const {
  const auto deadline = tools::boot_now() + patience;
  const caf::scoped_actor self{shared_->node.system()};
  lock_options options;
  options.deadline = patience;
  options.note = shared_->life;
  shared_->api.lock(self, leader_key, options)
    .receive(
      [&](const grant& held) {
        while (shared_->seen_token != held.token() && held.valid() && tools::boot_now() < deadline)
          std::this_thread::sleep_for(std::chrono::milliseconds{10});
        if (shared_->seen_token != held.token())
          report["failed"].push_back("the observer does not report the leader with token "
                                     + std::to_string(held.token()));
      },
      [&](const caf::error& error) {
        report["failed"].push_back("lock leader: " + paxtor::describe(error));
      });
}

} // namespace paxtor::storm
