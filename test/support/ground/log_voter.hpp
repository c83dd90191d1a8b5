#pragma once

#include <cstdint>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/paxos/acceptor.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "libpaxtor/paxos/proposer.hpp"

namespace paxtor::ground {

using namespace paxos;

struct log_output {
  /// To other voters; what passes between the own roles was delivered inside.
  std::vector<outgoing> send;
  std::vector<write> writes;
  std::optional<write_snapshot> install;
  std::vector<decided_entry> decided;
  std::optional<snapshot_task> want_snapshot;
  std::vector<proposer_output::confirmed> confirmations;
  std::optional<leadership> changed;
};

/// A voter of the log alone, without leases and registry: its three roles run apart, as actors run
/// them. Each has a mailbox, and whose turn it is, is random. Order is kept between one sender and
/// one receiver only.
class log_voter {
public:
  log_voter(const recovered& state, configuration voters, timing times, limits bounds,
            generator random, time_point now)
      : self_(state.self),
        random_(random.fork()),
        acceptor_(state, bounds),
        learner_(state.self, state, std::move(voters), times, bounds, now),
        proposer_(state.self, learner_.voters(), learner_.decided_upto(), acceptor_.promised(),
                  times, bounds, random, now),
        now_(now) {}

  void step(time_point now, const envelope& what) {
    now_ = now;
    if (what.to == self_ && is_foreign(self_, what.from, what.what)
        && what.to_role <= role::learner)
      boxes_[{std::nullopt, what.to_role}].push_back({what.from, what.what});
    else
      ++dropped_;
  }
  void tick(time_point now) {
    now_ = now;
    learner_.tick(now);
    proposer_.tick(now);
  }
  bool propose(time_point now, entry what) {
    now_ = now;
    return proposer_.propose(std::move(what));
  }
  void confirm(time_point now, std::uint64_t id) { proposer_.confirm(now, id); }
  void persisted(time_point now, write_id id) {
    now_ = now;
    const auto [role_of, own] = ids_.at(id);
    role_of == role::acceptor ? acceptor_.persisted(own) : learner_.persisted(own);
  }
  void snapshot_made(time_point, slot upto, blob image) {
    learner_.snapshot_made(upto, std::move(image));
  }

  log_output take_output() {
    log_output out;
    for (auto turns = random_.below(12); turns > 0; --turns)
      one_turn(out);
    return out;
  }

  const leadership& state() const { return proposer_.state(); }
  const acceptor& get_acceptor() const { return acceptor_; }
  const learner& get_learner() const { return learner_; }
  std::uint64_t dropped() const {
    return dropped_ + acceptor_.dropped() + proposer_.dropped() + learner_.dropped();
  }

private:
  void one_turn(log_output& out) {
    if (!boxes_.empty() && random_.chance(80)) {
      auto pos = boxes_.begin();
      std::advance(pos, static_cast<long>(random_.below(boxes_.size())));
      const auto to = pos->first.second;
      const auto [from, what] = std::move(pos->second.front());
      pos->second.pop_front();
      if (pos->second.empty())
        boxes_.erase(pos);
      if (to == role::acceptor)
        acceptor_.step(from, what);
      else if (to == role::proposer)
        proposer_.step(now_, from, what);
      else
        learner_.step(now_, from, what);
    }
    // The learner hands out last in its turn, so `install` and `decided` stay apart by turns.
    switch (random_.below(3)) {
      case 0: {
        auto part = acceptor_.take_output();
        route(out, role::acceptor, part.send);
        note(out, role::acceptor, part.writes);
        break;
      }
      case 1: {
        auto part = proposer_.take_output();
        route(out, role::proposer, part.send);
        for (auto& x : part.confirmations)
          out.confirmations.push_back(x);
        if (part.changed)
          out.changed = part.changed;
        break;
      }
      default: {
        auto part = learner_.take_output();
        route(out, role::learner, part.send);
        note(out, role::learner, part.writes);
        if (part.install) {
          out.install = part.install;
          out.decided.clear();
          out.want_snapshot.reset();
        }
        for (auto& x : part.decided)
          out.decided.push_back(std::move(x));
        if (part.want_snapshot)
          out.want_snapshot = part.want_snapshot;
      }
    }
  }

  void route(log_output& out, role from, std::vector<outgoing>& all) {
    for (auto& what : all) {
      outgoing rest{{}, what.to_role, what.what};
      for (auto to : what.to) {
        if (to == self_)
          boxes_[{from, what.to_role}].push_back({self_, what.what});
        else
          rest.to.push_back(to);
      }
      if (!rest.to.empty())
        out.send.push_back(std::move(rest));
    }
  }

  void note(log_output& out, role from, std::vector<write>& all) {
    for (auto& what : all) {
      last_write_ = last_write_.next();
      ids_[last_write_] = {from, what.id};
      what.id = last_write_;
      out.writes.push_back(std::move(what));
    }
  }

  voter_id self_;
  generator random_;
  acceptor acceptor_;
  learner learner_;
  proposer proposer_;
  time_point now_;
  std::map<std::pair<std::optional<role>, role>, std::deque<std::pair<voter_id, message>>> boxes_;
  std::map<write_id, std::pair<role, write_id>> ids_;
  write_id last_write_;
  std::uint64_t dropped_ = 0;
};

} // namespace paxtor::ground
