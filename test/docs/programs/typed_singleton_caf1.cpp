/// \file
/// A typed singleton in the style of CAF 1.x: a state class, `actor_from_state` and `mail`. The
/// account takes a lock with its `pointer_view` as the owner.
///
/// Alone, as a cluster of one: typed_singleton_caf1
/// In a running cluster, as a node that does not vote:
///   PAXTOR_VOTERS=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803 typed_singleton_caf1

#include <chrono>
#include <cstdint>
#include <cstdlib>

#include <caf/actor_from_state.hpp>
#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

struct account_trait {
  // add_atom deposits an amount and answers the balance. get_atom answers the fencing token.
  using signatures = caf::type_list<caf::result<std::int32_t>(caf::add_atom, std::int32_t),
                                    caf::result<std::uint64_t>(caf::get_atom)>;
};

using account = caf::typed_actor<account_trait>;

class account_state {
public:
  account_state(account::pointer_view self, std::int32_t opening_balance)
      : self_(self), balance_(opening_balance) {}

  account::behavior_type make_behavior() {
    // The account handles no message until it holds the lock, and then holds it until it ends.
    paxtor::cluster::of(self_->system())
      .lock(self_, "ledger")
      .await([this](const paxtor::grant& grant) { token_ = grant.token(); },
             [this](const caf::error& error) { self_->quit(error); });
    return {
      [this](caf::add_atom, std::int32_t amount) { return balance_ += amount; },
      [this](caf::get_atom) { return token_; },
    };
  }

private:
  account::pointer_view self_;
  std::int32_t balance_;
  std::uint64_t token_ = 0;
};

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this, {.listen = "127.0.0.1:0"});
    if (std::getenv("PAXTOR_VOTERS") == nullptr)
      paxtor::load(*this, {.name = "a", .voters = {"a=127.0.0.1:0"}, .memory = true});
    // The list has the types of the constructor's arguments after `self`.
    paxtor::add_actor_type(*this, "account", caf::actor_from_state<account_state>,
                           caf::type_list_v<std::int32_t>);
  }
};

int caf_main(caf::actor_system& sys, const config& cfg) {
  const auto report = [&sys](const caf::error& error) {
    sys.println("{}", paxtor::describe(error));
  };
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    report(cluster.error());
    return EXIT_FAILURE;
  }
  caf::scoped_actor self{sys};
  // The argument counts only if the account does not run yet.
  const auto savings = cluster->name<account>("savings", "account", caf::make_message(100));

  std::int32_t balance = 0;
  self->mail(caf::add_atom_v, 23)
    .request(savings, 30s)
    .receive([&](std::int32_t value) { balance = value; }, report);
  std::uint64_t token = 0;
  self->mail(caf::get_atom_v)
    .request(savings, 30s)
    .receive([&](std::uint64_t value) { token = value; }, report);

  // Nobody else gets the account's lock.
  auto busy = false;
  cluster->with_lock(self, "ledger", [](const paxtor::grant&) {}, {.try_once = true})
    .receive([] {},
             [&](const caf::error& error) { busy = paxtor::code_of(error) == paxtor::errc::busy; });

  sys.println("balance {}, fencing token {}, ledger locked: {}", balance, token, busy);
  return balance >= 123 && token > 0 && busy ? EXIT_SUCCESS : EXIT_FAILURE;
}

} // namespace

CAF_MAIN()
