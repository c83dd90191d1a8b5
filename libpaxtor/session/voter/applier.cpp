#include "libpaxtor/session/voter/applier.hpp"

#include <iterator>
#include <utility>

#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/session/voter/replay.hpp"

namespace paxtor::session {

applier::applier(const paxos::recovered& state, paxos::configuration initial,
                 const paxos::timing& times, const paxos::limits& bounds, time_point now,
                 std::size_t effect_bytes)
    : learner_(state.self, state, initial, times, bounds, now), registrar_(effect_bytes) {
  registrar_.voters_are(std::move(initial));
}

void applier::expect_legacy_log() {
  origin_ = legacy_origin(learner_.voters());
  registrar_.install(*origin_);
}

void applier::step(time_point now, voter_id from, const paxos::message& message) {
  learner_.step(now, from, message);
}

void applier::hear(const leader_news& news) {
  if (news.leading) {
    leads_ = *news.leading;
    registrar_.lead(leads_);
  }
  for (const auto& note : news.watermarks)
    registrar_.sync(note);
  for (const auto& question : news.reads)
    registrar_.read(question);
}

applier_output applier::take_output(std::uint64_t most_effort) {
  auto learned = learner_.take_output();
  if (learned.install) {
    decided_.clear();
    registrar_.install(*learned.install);
  }
  if (decided_.empty())
    decided_ = std::move(learned.decided);
  else
    decided_.insert(decided_.end(), std::make_move_iterator(learned.decided.begin()),
                    std::make_move_iterator(learned.decided.end()));
  apply(most_effort);
  if (learned.want_snapshot && !learned.want_snapshot->base)
    learned.want_snapshot->base = origin_;
  auto applied = registrar_.take_output();
  for (const auto& request : applied.backups) {
    auto part = serve_backup(learner_, *registry::backup_cursor_of(request.what),
                             origin_ ? origin_->image : blob{});
    applied.send.push_back(
      {request.node, read_answer{request.id, registry::encode(registry::report{std::move(part)})}});
  }
  return {std::move(learned.send),
          std::move(learned.writes),
          std::move(applied.notes),
          std::move(applied.send),
          changes(),
          std::move(applied.past),
          std::move(learned.want_snapshot),
          !decided_.empty()};
}

std::optional<blob> applier::small_image(const paxos::snapshot_task& task) const {
  if (applied() != task.last || (task.base && task.base->image.size() > small_image_bytes))
    return std::nullopt;
  return machine().image_within(small_image_bytes);
}

void applier::apply(std::uint64_t most_effort) {
  // Each entry costs 1 at least, so there is no need to decode many.
  if (decided_.empty() || decided_.size() > most_effort
      || (most_effort != no_limit && registrar_.effort(decided_) > most_effort))
    return;
  registrar_.apply(std::exchange(decided_, {}));
}

std::optional<log_news> applier::changes() {
  const auto stored = learner_.stored_upto();
  const auto standing = machine().standing();
  const auto level =
    standing.phase != registry::cluster_phase::blank ? std::optional{standing.level} : std::nullopt;
  if (told_.stored_upto == stored && told_.voters.since == learner_.voters_since()
      && told_.voters.known() && told_.level == level)
    return std::nullopt;
  told_ = {{learner_.voters_since(), learner_.voters()}, stored, level};
  return told_;
}

} // namespace paxtor::session
