#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/answer_wait.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// D4: asks one peer for the rows that this voter's cell store lacks, a page at a time. The
/// progress is in the store, so a crash or another peer loses nothing. Owned by the applier.
class catch_up {
public:
  /// `not_before`: no copy ends until the peer has a snapshot that covers this entry (D7).
  catch_up(registry::cell_storage cells, const paxos::timing& times, index not_before = {})
      : cells_(std::move(cells)), times_(times), not_before_(not_before) {}

  /// `peer` has sent a snapshot up to `upto`, which cannot be installed yet.
  void start(time_point now, voter_id peer, slot upto);
  void on_page(time_point now, voter_id from, const paxos::learned_state& answer);
  /// The page of `take_page` is staged.
  void on_staged(time_point now);
  /// `decided_upto`: the copy ends if the log has come as far as that snapshot without it.
  void tick(time_point now, slot decided_upto);

  [[nodiscard]] std::optional<paxos::outgoing> take_request();
  /// A valid page. `on_staged` must follow.
  [[nodiscard]] std::optional<registry::cell_page> take_page();
  /// Set once when a copy has ended: the peer whose snapshot fits now. Not valid(): there is none.
  [[nodiscard]] std::optional<voter_id> take_finished();

  [[nodiscard]] std::optional<copy_status> status() const;
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

private:
  enum class phase : std::uint8_t { idle, asking, pausing, staging };

  void ask(time_point now);
  /// F8: asks for no rows. If that is answered first, the question before it was lost.
  void probe(time_point now);
  void send(time_point now, std::uint64_t max_bytes);
  void finish(voter_id fitting_peer);

  registry::cell_storage cells_;
  paxos::timing times_;
  index not_before_;
  phase phase_ = phase::idle;
  voter_id peer_;
  slot snapshot_upto_;
  /// Of the open question and its probes.
  std::uint64_t number_ = 0;
  paxos::answer_wait wait_;
  time_point again_at_;
  /// When the peer has last sent rows.
  time_point served_at_;
  /// The page that is being staged is the last one.
  bool at_end_ = false;
  copy_status status_;
  std::optional<paxos::outgoing> request_;
  std::optional<registry::cell_page> page_;
  std::optional<voter_id> finished_;
  std::uint64_t dropped_ = 0;
};

} // namespace paxtor::session
