#include "actors/roles/acceptor_actor.hpp"

#include <mutex>
#include <utility>

#include "libpaxtor/paxos/acceptor.hpp"

namespace paxtor::actors {

class acceptor_actor::shared_role final : public written_hook {
public:
  shared_role(const paxos::recovered& state, const paxos::limits& bounds, const outbox& out)
      : role_(state, bounds), out_(std::make_shared<const outbox>(out)) {}

  /// Calls `use` with the role; nobody else uses it meanwhile.
  template <class Use>
  auto with(Use use) {
    std::lock_guard guard{mutex_};
    return use(role_);
  }

  void written(write_id upto) override {
    std::vector<paxos::outgoing> released;
    std::shared_ptr<const outbox> out;
    {
      std::lock_guard guard{mutex_};
      role_.persisted(upto);
      released = role_.take_released();
      out = out_;
    }
    // The I/O thread may wait for the mutex, so nothing is sent under it.
    if (out)
      out->send(std::move(released));
  }

  /// Nothing leaves any more, but for what is on its way.
  void close() {
    std::lock_guard guard{mutex_};
    out_.reset();
  }

private:
  std::mutex mutex_;
  paxos::acceptor role_;
  std::shared_ptr<const outbox> out_;
};

acceptor_actor::acceptor_actor(caf::actor_config& cfg, role_setup setup, paxos::limits bounds)
    : role_actor(cfg, std::move(setup)), bounds_(bounds) {}

acceptor_actor::~acceptor_actor() = default;

void acceptor_actor::on_exit() {
  // The storage actor may have the shared_role still.
  if (shared_)
    shared_->close();
  shared_ = nullptr;
  role_actor::on_exit();
}

bool acceptor_actor::is_little_work(const net::content& what) const {
  return is_small_frame(what) || what.match_elements<own_message>();
}

void acceptor_actor::start(const role_start& begin) {
  shared_ = std::make_shared<shared_role>(*begin.state, bounds_, out());
}

void acceptor_actor::step(voter_id from, const paxos::message& what) {
  shared_->with([&](paxos::acceptor& role) { role.step(from, what); });
}

void acceptor_actor::persisted(write_id upto) {
  shared_->with([&](paxos::acceptor& role) { role.persisted(upto); });
}

std::shared_ptr<written_hook> acceptor_actor::when_written() {
  return shared_;
}

void acceptor_actor::flush() {
  // One write for all that arrived. What rests on it is held inside the role until `persisted` (L1,
  // I3).
  for (;;) {
    auto out = shared_->with([](paxos::acceptor& role) { return role.take_output(); });
    if (out.send.empty() && out.writes.empty())
      break;
    // The leader waits for the disk, nobody for what leaves at once.
    write(std::move(out.writes));
    send_out(std::move(out.send));
  }
}

role_counters::of_role acceptor_actor::status() const {
  role_counters::of_role result;
  if (shared_)
    shared_->with([&](const paxos::acceptor& role) {
      result = acceptor_counters{role.promised(), role.slots_held(), role.truncated_upto(),
                                 role.dropped()};
    });
  return result;
}

} // namespace paxtor::actors
