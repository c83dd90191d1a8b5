#include "libpaxtor/session/voter/durable/catch_up.hpp"

#include <algorithm>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/cells/cell_copy.hpp"

namespace paxtor::session {

namespace {

/// The first probe follows a question after so many ticks, and later ones after up to so many
/// election timeouts.
constexpr int page_patience_ticks = 4;
constexpr int page_patience_timeouts = 8;
/// A peer is given up after so many probes without an answer.
constexpr int max_page_probes = 5;

} // namespace

void catch_up::start(time_point now, voter_id peer, slot upto) {
  if (phase_ != phase::idle)
    return;
  peer_ = peer;
  snapshot_upto_ = upto;
  served_at_ = now;
  ask(now);
}

void catch_up::ask(time_point now) {
  phase_ = phase::asking;
  ++number_;
  wait_ = {};
  send(now, cells_.limits.batch_bytes);
}

void catch_up::probe(time_point now) {
  if (wait_.repeats() >= max_page_probes)
    return finish({});
  send(now, 0);
}

void catch_up::send(time_point now, std::uint64_t max_bytes) {
  const auto copy = registry::copy_of(cells_.store->marks());
  status_.whole = copy.whole;
  status_.rows = copy.rows;
  const registry::cell_request request{copy.cursor, std::max(copy.reach, not_before_), max_bytes};
  request_ = {{peer_}, paxos::role::learner, paxos::learn_state{number_, blob{encode(request)}}};
  wait_.asked(now);
  again_at_ = now
              + wait_.patience(page_patience_ticks * times_.tick,
                               page_patience_timeouts * times_.election_max);
}

void catch_up::on_page(time_point now, voter_id from, const paxos::learned_state& answer) {
  if (phase_ != phase::asking || from != peer_ || answer.number != number_)
    return;
  registry::cell_page page;
  if (!decode(answer.page.view(), page) || !registry::is_valid_page(page)) {
    ++dropped_;
    return;
  }
  if (page.kind == registry::page_kind::not_now) {
    phase_ = phase::pausing;
    again_at_ = now + times_.tick;
    return;
  }
  phase_ = phase::staging;
  served_at_ = now;
  status_.total_rows = page.total_rows;
  at_end_ = page.kind == registry::page_kind::last && !page.asked.cursor.next_key;
  page_ = std::move(page);
}

void catch_up::on_staged(time_point now) {
  if (at_end_)
    return finish(peer_);
  served_at_ = now;
  ask(now);
}

void catch_up::tick(time_point now, slot decided_upto) {
  if (phase_ == phase::idle || phase_ == phase::staging)
    return;
  if (decided_upto >= snapshot_upto_)
    return finish({});
  if (now < again_at_)
    return;
  if (phase_ == phase::asking)
    probe(now);
  else if (now - served_at_ < page_patience_timeouts * times_.election_max)
    ask(now);
  else // It has nothing to give for now, and another peer may.
    finish({});
}

void catch_up::finish(voter_id fitting_peer) {
  phase_ = phase::idle;
  finished_ = fitting_peer;
}

std::optional<paxos::outgoing> catch_up::take_request() {
  return std::exchange(request_, std::nullopt);
}

std::optional<registry::cell_page> catch_up::take_page() {
  return std::exchange(page_, std::nullopt);
}

std::optional<voter_id> catch_up::take_finished() {
  return std::exchange(finished_, std::nullopt);
}

std::optional<copy_status> catch_up::status() const {
  return phase_ != phase::idle ? std::optional{status_} : std::nullopt;
}

} // namespace paxtor::session
