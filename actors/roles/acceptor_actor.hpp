#pragma once

#include <memory>

#include "actors/roles/role_actor.hpp"

namespace paxtor::actors {

/// The acceptor's mailbox (L2). One per voter, detached; ends with stop_atom.
///
/// What rests on a write leaves on the storage actor's thread, as soon as it is durable: the way
/// back to this one would be a wake-up more in every commit. So the role is behind a mutex, which
/// nobody holds while the disk works: a disk that stalls costs no confirmation of a lease.
class acceptor_actor final : public role_actor {
public:
  acceptor_actor(caf::actor_config& cfg, role_setup setup, paxos::limits bounds);
  ~acceptor_actor() override;

  const char* name() const override { return "paxtor.acceptor"; }
  void on_exit() override;

protected:
  [[nodiscard]] paxos::role which() const override { return paxos::role::acceptor; }
  [[nodiscard]] bool is_little_work(const net::content& what) const override;
  void start(const role_start& begin) override;
  void step(voter_id from, const paxos::message& what) override;
  void persisted(write_id upto) override;
  [[nodiscard]] std::shared_ptr<written_hook> when_written() override;
  void flush() override;
  [[nodiscard]] role_counters::of_role status() const override;

private:
  /// The role, as both threads reach it.
  class shared_role;

  paxos::limits bounds_;
  std::shared_ptr<shared_role> shared_;
};

} // namespace paxtor::actors
