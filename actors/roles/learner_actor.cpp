#include "actors/roles/learner_actor.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <variant>

#include <caf/send.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/roles/store_access.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// What the I/O thread may apply at once, in commands of one lock: about a millisecond.
constexpr std::uint64_t most_effort_away = 256;

constexpr std::chrono::seconds report_copy_every{5};

/// How old gauges may be.
constexpr std::chrono::milliseconds count_every{500};

void warn_of_end(const net::logger& log, const char* what, const registry::session_closed& x) {
  log.warn(what, {{"of", x.name},
                  {"session", x.session.value},
                  {"detail", x.detail.empty() ? std::string{"-"} : x.detail},
                  {"locks_freed", x.locks_freed},
                  {"locks_left", x.locks_left},
                  {"waits_granted", x.waits_granted},
                  {"singletons_moved", x.singletons_moved},
                  {"singletons_stopped", x.singletons_stopped},
                  {"singletons_left", x.singletons_left},
                  {"entries_erased", x.entries_erased}});
}

void tell_end(const net::logger& log, const registry::session_closed& x) {
  switch (x.reason) {
    case registry::end_reason::exited:
    case registry::end_reason::left:
      log.debug("a node has left", {{"of", x.name}, {"session", x.session.value}});
      return;
    case registry::end_reason::expired:
      return warn_of_end(log, "a session has expired: its node did not renew its lease in time", x);
    case registry::end_reason::process_died:
      return warn_of_end(log, "a node's process has ended, as its guardian certifies", x);
    case registry::end_reason::store_reopened:
      return warn_of_end(
        log, "a node's process has ended: another process has locked its data directory", x);
    case registry::end_reason::forced:
      return warn_of_end(log, "a session was released by force", x);
  }
}

void tell_collision(const net::logger& log, const registry::key_collision& collision) {
  log.warn(collision.bucket.empty()
             ? "two strict locks of an earlier Paxtor have the same key now; the key stays held "
               "until both owners are released"
             : "two entries of an earlier Paxtor have the same key now; one value has moved to a "
               "spare key",
           {{"bucket", collision.bucket.empty() ? std::string{"-"} : collision.bucket},
            {"old_key", collision.old},
            {"key", collision.key.text()},
            {"spare_key", collision.spare.text()}});
}

} // namespace

void ends_teller::lead(ballot at) {
  leads_ = at;
  telling_ = false;
}

void ends_teller::tell(const std::vector<registry::session_event>& events, net::metrics& to) {
  for (const auto& event : events) {
    if (const auto* epoch = std::get_if<registry::epoch_began>(&event))
      telling_ = leads_.valid() && epoch->at == leads_;
    if (const auto* collision = std::get_if<registry::key_collision>(&event))
      tell_collision(log_, *collision);
    if (!telling_)
      continue;
    if (const auto* closed = std::get_if<registry::session_closed>(&event)) {
      to.learner.ended[static_cast<std::size_t>(closed->reason) % net::metrics::reasons].add();
      tell_end(log_, *closed);
    }
    const auto* proof = std::get_if<registry::end_certified>(&event);
    if (proof != nullptr && !proof->problem.empty())
      log_.warn("a proof that a process has ended was rejected",
                {{"why", proof->problem}, {"detail", proof->what.detail}});
  }
}

learner_actor::learner_actor(caf::actor_config& cfg, role_setup setup, paxos::timing times,
                             paxos::limits bounds)
    : role_actor(cfg, setup),
      times_(times),
      bounds_(bounds),
      ends_(setup.node_name),
      disk_(count_every) {}

void learner_actor::on_exit() {
  *image_cancelled_ = *writes_cancelled_ = true;
  applier_.reset(); // It has the cell store open.
  role_actor::on_exit();
}

bool learner_actor::is_little_work(const net::content& what) const {
  if (!works_inline_)
    return false;
  if (what.match_elements<session::leader_news>()) {
    // A sync may tell all that a session has, and some questions list much.
    const auto& news = what.get_as<session::leader_news>(0);
    return news.watermarks.empty()
           && std::all_of(news.reads.begin(), news.reads.end(),
                          [](const auto& x) { return registry::effort(x.what) == 1; });
  }
  // Votes for what this voter, the leader, has proposed: `flush` sees what that costs. A
  // follower may have much to apply, or a snapshot to install, and nobody waits for it.
  return is_small_frame(what) || what.match_elements<own_message>();
}

void learner_actor::start(const role_start& begin) {
  applier_.emplace(*begin.state, begin.voters, times_, bounds_, boot_now(),
                   session::registrar::max_effect_bytes, setup().cells);
  if (begin.legacy)
    applier_->expect_legacy_log();
  applier_->ask_of(begin.known_voters);
}

void learner_actor::step(voter_id from, const paxos::message& what) {
  applier_->step(boot_now(), from, what);
}

void learner_actor::persisted(write_id upto) {
  applier_->persisted(upto);
}

void learner_actor::on_news(const session::leader_news& news) {
  if (news.leading)
    ends_.lead(*news.leading ? news.at : ballot{});
  applier_->hear(news);
}

void learner_actor::on_news(const known_voters& news) {
  applier_->ask_of(news.ids);
}

void learner_actor::on_news(const snapshot_image& made) {
  ++snapshots_;
  auto& to = setup().peers->numbers().learner;
  to.snapshot_at.set(boot_ns());
  to.snapshot_bytes.set(static_cast<std::int64_t>(made.image.size()));
  applier_->snapshot_made(made.upto, made.image);
}

void learner_actor::on_news(const session::probe_result& result) {
  applier_->on_probed(boot_now(), result);
}

void learner_actor::on_news(const cells_written&) {
  applier_->cells_written(boot_now());
}

void learner_actor::report_copy(time_point now) {
  const auto copy = applier_->copying();
  if (!copy && report_copy_at_) {
    net::logger{setup().node_name}.info("has stopped copying saved state");
    report_copy_at_.reset();
  } else if (copy && now >= report_copy_at_.value_or(now)) {
    net::logger{setup().node_name}.info(
      copy->whole ? "copying all saved state from another voter"
                  : "copying the saved state that has changed from another voter",
      {{"keys_copied", copy->rows}, {"keys_in_all", copy->total_rows}});
    report_copy_at_ = now + report_copy_every;
  }
}

void learner_actor::tick() {
  const auto now = boot_now();
  applier_->tick(now, setup().clock->now_ms());
  report_copy(now);
  if (now >= count_at_) {
    count();
    watch_disk();
    count_at_ = now + count_every;
  }
}

void learner_actor::flush() {
  // The vote was small, but what it decides may free and grant very much. Everybody's signs of life
  // come by the I/O thread.
  const auto most = is_away() ? most_effort_away : session::applier::no_limit;
  for (;;) {
    auto out = applier_->take_output(most);
    if (const auto where = applier_->unreadable())
      net::die("the log of node " + setup().node_name,
               "entry " + to_string(*where)
                 + " was written by a newer version of paxtor; run that version on this node");
    if (out.more && go_home())
      send(this, go_on_atom::value);
    if (out.empty())
      break;
    carry_out(std::move(out));
  }
  works_inline_ = applier_->leads() && !applier_->get_learner().snapshot_near();
}

void learner_actor::carry_out(session::applier_output out) {
  // First those who wait.
  send_to_nodes(std::move(out.to_nodes));
  send_out(std::move(out.send));
  write(std::move(out.writes));
  for (const auto& note : out.notes)
    ends_.tell(note.events, setup().peers->numbers());
  if (!out.notes.empty())
    caf::anon_send(others().proposer, applied_news{std::move(out.notes)});
  if (!out.past.empty() && others().history)
    caf::anon_send(others().history, past_order{cluster(), std::exchange(out.past, {})});
  // Nobody keeps the past here.
  for (auto& question : out.past.questions)
    send_to_node(question.node,
                 session::read_answer{question.id, registry::encode(question.known)});
  if (out.news) {
    caf::anon_send(others().proposer, *out.news);
    caf::anon_send(others().supervisor, std::move(*out.news));
  }
  for (auto& probe : out.probes)
    if (const auto hub = caf::actor_cast<caf::actor>(setup().peers->own()[net::mailbox::hub]))
      caf::anon_send(hub, std::move(probe));
  read_cells(std::move(out.read_cells));
  if (out.write_cells)
    send(others().snapshots, cell_write_order{std::move(*out.write_cells), writes_cancelled_});
  if (!out.want_snapshot)
    return;
  *std::exchange(image_cancelled_, std::make_shared<std::atomic<bool>>()) = true;
  // L4: a large one is made beside this thread; at a million locks it takes seconds.
  if (auto image = is_away() ? std::nullopt : applier_->small_image(*out.want_snapshot))
    on_news(snapshot_image{out.want_snapshot->upto, std::move(*image)});
  else
    send(others().snapshots,
         snapshot_order{std::make_shared<const paxos::snapshot_task>(std::move(*out.want_snapshot)),
                        image_cancelled_});
}

void learner_actor::count() const {
  auto& to = setup().peers->numbers().learner;
  const auto& log = applier_->get_learner();
  to.decided_upto.set(static_cast<std::int64_t>(log.decided_upto().value));
  to.new_entries.set(static_cast<std::int64_t>(log.new_entries()));
  to.log_length.set(
    static_cast<std::int64_t>(log.decided_upto().value + 1 - log.log_first().value));
  if (applier_->awaits_cells())
    return;
  const auto all = applier_->machine().ask(registry::query_counts{});
  to.sessions.set(static_cast<std::int64_t>(all.sessions));
  to.locks.set(static_cast<std::int64_t>(all.locks));
  to.waiters.set(static_cast<std::int64_t>(all.waiters));
  to.names.set(static_cast<std::int64_t>(all.names));
  to.quarantined.set(static_cast<std::int64_t>(all.quarantined));
  to.waiting_for_host.set(static_cast<std::int64_t>(all.waiting_for_host));
  to.imbalanced.set(applier_->imbalance().empty() ? 0 : 1);
  to.host_warnings.set(std::ssize(applier_->host_warnings()));
  to.states.set(static_cast<std::int64_t>(all.states));
  to.state_bytes.set(static_cast<std::int64_t>(all.state_bytes));
  to.states_near_limit.set(static_cast<std::int64_t>(all.states_near_limit));
  to.stuck_outboxes.set(static_cast<std::int64_t>(all.stuck_outboxes));
  to.state_quota.set(static_cast<std::int64_t>(all.state_quota));
  to.alarms.set(static_cast<std::int64_t>(all.alarms));
  to.next_alarm.set(all.next_alarm.value_or(wall_time{}).time_since_epoch().count());
  to.entries.set(static_cast<std::int64_t>(all.entries));
  to.last_backup.set(all.last_backup.value_or(wall_time{}).time_since_epoch().count());
  to.level.set(static_cast<std::int64_t>(all.level));
}

void learner_actor::watch_disk() {
  const auto& store = *setup().store;
  const auto news = disk_.look(store.under_way(), applier_->get_learner().decided_upto());
  setup().peers->numbers().disk.waited.set(std::chrono::nanoseconds{disk_.waited()}.count());
  const net::logger log{setup().node_name};
  switch (news) {
    case disk_watch::news::none:
      return;
    case disk_watch::news::stalled:
      return log.error(
        "the disk is not responding, so this voter cannot vote: check the system log",
        {{"store", store.describe()}, {"waited_ms", disk_.waited().count()}});
    case disk_watch::news::recovered:
      return log.warn("the disk is responding again", {{"store", store.describe()}});
    case disk_watch::news::lost:
      net::die("the store of node " + setup().node_name,
               store.describe() + ": the disk has not responded for "
                 + duration_text(disk_.waited())
                 + ", and the other voters continue; repair the disk, then restart the node");
  }
}

role_counters::of_role learner_actor::status() const {
  learner_counters result{.snapshots = snapshots_};
  if (applier_) {
    const auto& learner = applier_->get_learner();
    result.log = {learner.log_first(), learner.decided_upto(), learner.last_index(),
                  learner.voters()};
    result.dropped = applier_->dropped();
  }
  return result;
}

} // namespace paxtor::actors
