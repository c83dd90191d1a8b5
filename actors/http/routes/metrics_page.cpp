#include "actors/http/routes/metrics_page.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <limits>
#include <map>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <paxtor/error.hpp>
#include <paxtor/reports.hpp>

#include "actors/common/boot_clock.hpp"
#include "libpaxtor/base/errc_texts.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/storage/directory_size.hpp"
#include "net/telemetry/metrics.hpp"

namespace paxtor::http {

namespace {

using prometheus::ClientMetric;
using prometheus::MetricType;

constexpr double ns_per_second = 1e9;

/// Mailboxes that frames are sent to, by the number of net::mailbox.
constexpr std::string_view mailboxes[] = {"none",     "hub",     "agent", "acceptor",
                                          "proposer", "learner", "users"};

using counts_by_type = std::map<std::string, actors::type_counts>;

/// Families as they are written, each with its help.
class page {
public:
  void count(const char* name, const char* help, double value) {
    add(name, help, MetricType::Counter).counter.value = value;
  }
  void count(const char* name, const char* help, const net::counter& from) {
    count(name, help, static_cast<double>(from.value()));
  }

  void show(const char* name, const char* help, double value) {
    add(name, help, MetricType::Gauge).gauge.value = value;
  }
  void show(const char* name, const char* help, const net::gauge& from) {
    show(name, help, static_cast<double>(from.value()));
  }

  /// `unit`: what one is of it, in the histogram's own units.
  template <class Histogram>
  void show(const char* name, const char* help, const Histogram& from, double unit) {
    auto& to = add(name, help, MetricType::Histogram).histogram;
    const auto bounds = from.bounds();
    for (std::size_t i = 0; i < from.ranges().size(); ++i) {
      to.sample_count += from.ranges()[i].value();
      to.bucket.push_back({to.sample_count, i < bounds.size()
                                              ? static_cast<double>(bounds[i]) / unit
                                              : std::numeric_limits<double>::infinity()});
    }
    to.sample_sum = static_cast<double>(from.sum()) / unit;
  }

  /// A family with a series for each type. None if there is no type.
  void count(const char* name, const char* help, const counts_by_type& types,
             std::uint64_t actors::type_counts::*number) {
    if (!types.empty())
      count(name, help, 0);
    for (const auto& [type, counts] : types)
      label("type", type).counter.value = static_cast<double>(counts.*number);
  }
  void show(const char* name, const char* help, const counts_by_type& types,
            actors::time_counts actors::type_counts::*times) {
    if (!types.empty())
      add(name, help, MetricType::Histogram);
    for (const auto& [type, counts] : types) {
      auto& to = label("type", type).histogram;
      for (std::size_t i = 0; i < actors::type_time_buckets; ++i) {
        to.sample_count += (counts.*times).buckets[i];
        to.bucket.push_back(
          {to.sample_count, i < std::size(actors::type_time_bounds)
                              ? static_cast<double>(actors::type_time_bounds[i]) / ns_per_second
                              : std::numeric_limits<double>::infinity()});
      }
      to.sample_sum = static_cast<double>((counts.*times).sum_ns) / ns_per_second;
    }
  }

  /// One more of the family that was added last.
  ClientMetric& label(const char* name, std::string value) {
    auto& all = families_.back().metric;
    if (!all.back().label.empty())
      all.emplace_back();
    all.back().label = {{name, std::move(value)}};
    return all.back();
  }

  [[nodiscard]] std::string text() const {
    return prometheus::TextSerializer{}.Serialize(families_);
  }

private:
  ClientMetric& add(const char* name, const char* help, MetricType type) {
    return families_.emplace_back(prometheus::MetricFamily{name, help, type, {{}}}).metric.back();
  }

  std::vector<prometheus::MetricFamily> families_;
};

double seconds_since(const net::gauge& then) {
  // Read once: it may become 0 meanwhile.
  const auto at = then.value();
  return at == 0 ? 0 : static_cast<double>(actors::boot_ns() - at) / ns_per_second;
}

void add_locks(page& to, const net::metrics& from) {
  const auto& agent = from.agent;
  to.show("paxtor_lock_wait_seconds", "Time from a lock request on this node to its grant",
          agent.wait, ns_per_second);
  to.count("paxtor_lock_grants_total", "Lock requests granted to this node's actors", agent.grants);
  to.show("paxtor_lock_hold_seconds", "Time from an owner's first grant until the owner exits",
          agent.hold, ns_per_second);
  to.count("paxtor_requests_refused_total", "Failed requests of this node, by error", 0);
  for (std::size_t code = 1; code < errc_texts.size(); ++code)
    to.label("code", to_string(static_cast<errc>(code))).counter.value =
      static_cast<double>(agent.refused[code].value());
  to.show("paxtor_oldest_request_seconds",
          "Age of this node's oldest pending request; 0 if there is none",
          seconds_since(agent.oldest_request));
}

void add_lease(page& to, const metrics_sources& from) {
  const auto& agent = from.peers.numbers().agent;
  to.show("paxtor_lease_left_seconds",
          "Time until this node stops its owners unless the lease is renewed; 0 without a lease",
          static_cast<double>(from.lease.left_ns()) / ns_per_second);
  to.show("paxtor_lease_left_least_seconds",
          "Minimum time left on the lease at a renewal or loss, since startup",
          static_cast<double>(agent.least_left.value()) / ns_per_second);
  to.show("paxtor_lease_ttl_seconds", "Lease duration (ttl)",
          std::chrono::duration<double>{from.ttl}.count());
  to.show("paxtor_clock_offset_seconds",
          "How far this node's time of day is ahead of the leader's; 0 if that is not known",
          static_cast<double>(agent.clock_offset.value()) / 1000);
  to.count("paxtor_lease_renewals_total", "Lease renewals", agent.renewals);
  to.count("paxtor_fences_total",
           "Times that owners were stopped because the lease was about to expire", agent.fences);
  to.show("paxtor_watchdog_guarded",
          "Owners and singletons that the watchdog guards; above 0 it is armed", agent.guarded);
}

void add_singletons(page& to, const metrics_sources& from) {
  const auto& agent = from.peers.numbers().agent;
  // In this order, so that no end is counted whose start is not.
  const auto ended = agent.singletons_ended.value();
  to.show("paxtor_singletons_running", "Singletons on this node",
          static_cast<double>(agent.singletons_started.value() - ended));
  to.count("paxtor_singletons_started_total", "Singletons started on this node",
           agent.singletons_started);
  to.count("paxtor_singletons_failed_total",
           "Singletons that failed to start or exited with an error", agent.singletons_failed);
  to.count("paxtor_singletons_moved_total", "Singletons that were asked to move away",
           agent.singletons_moved);
  to.count("paxtor_handle_messages_waited_total",
           "Messages buffered in a handle until their singleton was running",
           static_cast<double>(from.names.waited()));
  to.count("paxtor_handle_messages_dropped_total",
           "One-way messages that a handle, mailbox or link dropped",
           static_cast<double>(from.names.dropped()));
  to.count("paxtor_handle_messages_lost_total",
           "One-way messages that were in flight when a link closed",
           static_cast<double>(from.names.lost()));
}

void add_type_metrics(page& to, const actors::type_meters& meters) {
  using actors::type_counts;
  if (meters.empty())
    return;
  counts_by_type all;
  counts_by_type durable;
  to.show("paxtor_type_running", "Instances on this node", 0);
  for (const auto& [type, meter] : meters) {
    to.label("type", type).gauge.value = static_cast<double>(meter->running());
    all[type] = meter->read();
    if (meter->durable())
      durable[type] = all[type];
  }
  to.show("paxtor_type_stalled_seconds",
          "For each stalled key, how long it has made no progress; 0 with an empty key", 0);
  for (const auto& [type, meter] : meters) {
    auto stalls = meter->stalled();
    stalls.emplace_back(); // So that the series exists before the first stall.
    for (const auto& stall : stalls) {
      auto& series = to.label("type", type);
      series.label.push_back({"key", stall.key});
      series.gauge.value = static_cast<double>(stall.seconds);
    }
  }
  to.show("paxtor_type_waiting_calls", "Calls whose handler has said not_yet, and that wait", 0);
  for (const auto& [type, meter] : meters)
    to.label("type", type).gauge.value = static_cast<double>(meter->waiting_calls());
  to.count("paxtor_type_starts_total", "Instances started, including restarts", all,
           &type_counts::starts);
  to.count("paxtor_type_passivations_total", "Instances that ended because they idled or retired",
           all, &type_counts::passivations);
  to.count("paxtor_type_requests_total", "Requests; for a durable type also one-way messages", all,
           &type_counts::requests);
  to.count("paxtor_type_errors_total",
           "Durable types: handlers and jobs that failed, and requests that got an error", durable,
           &type_counts::errors);
  to.count("paxtor_type_refused_messages_total",
           "Durable types: messages of send_durably whose receivers answered with an error",
           durable, &type_counts::refused_messages);
  to.show("paxtor_type_handler_seconds", "Durable types: time in a message handler", durable,
          &type_counts::handler);
  to.show("paxtor_type_reply_seconds",
          "Durable types: time from the start of a handler until its reply leaves, with the save",
          durable, &type_counts::reply);
  to.count("paxtor_type_saves_total", "Durable types: saves sent to the cluster", durable,
           &type_counts::saves);
  to.count("paxtor_type_saved_bytes_total", "Durable types: size of the data in these saves",
           durable, &type_counts::saved_bytes);
  to.show("paxtor_type_alarm_late_seconds",
          "Durable types: time from when an alarm was due until its handler began", durable,
          &type_counts::alarm_late);
}

void add_traffic(page& to, const char* frames, const char* frames_help, const char* bytes,
                 const char* bytes_help, const net::traffic& from) {
  const auto add = [&](const char* name, const char* help, const auto& numbers) {
    to.count(name, help, 0);
    // `none` only says that its sender lives, and `users` is not for frames.
    for (std::size_t i = 1; i + 1 < std::size(mailboxes); ++i)
      to.label("to", std::string{mailboxes[i]}).counter.value =
        static_cast<double>(numbers[i].value());
  };
  add(frames, frames_help, from.frames);
  add(bytes, bytes_help, from.bytes);
}

void add_links(page& to, net::peer_table& peers) {
  const auto& net = peers.numbers().net;
  const auto load = peers.current_load();
  to.show("paxtor_links", "Nodes connected to this node", static_cast<double>(load.links));
  to.count("paxtor_links_made_total", "Links established, including reconnects", net.links_made);
  to.count("paxtor_links_lost_total", "Links closed", net.links_lost);
  to.show("paxtor_unsent_bytes", "Bytes queued for sending to other nodes",
          static_cast<double>(load.unsent_bytes));
  add_traffic(to, "paxtor_frames_sent_total", "Frames sent to other nodes, by receiving role",
              "paxtor_frames_sent_bytes_total", "Size of the frames in bytes, by receiving role",
              net.sent);
  add_traffic(to, "paxtor_frames_received_total",
              "Frames received from other nodes, by receiving role",
              "paxtor_frames_received_bytes_total",
              "Size of the frames in bytes, by receiving role", net.received);
  to.count("paxtor_frames_dropped_total",
           "Frames dropped because their destination was unavailable; this is not an error",
           static_cast<double>(peers.dropped()));
  to.count("paxtor_frames_forged_total",
           "Frames dropped because they claimed to come from another node", net.forged);
  const auto left = peers.numbers().certificate_left();
  to.show("paxtor_certificate_left_seconds",
          "Time until this node's TLS certificate or its authority expires; +Inf without one",
          left ? static_cast<double>(left->count()) : HUGE_VAL);
  to.show("paxtor_certificate_renewal_refused",
          "1 while the TLS files on disk are wrong, so that this node keeps the previous ones",
          peers.refused_renewal().empty() ? 0 : 1);
  const auto voters = peers.self().voters.voters.members;
  if (voters.empty())
    return;
  to.show("paxtor_voter_linked", "1 if the voter is connected to this node or is this node", 0);
  for (const auto& one : voters)
    to.label("voter", one.name).gauge.value = peers.find(one.id) ? 1 : 0;
}

void add_http(page& to, const server_counts& from) {
  to.count("paxtor_http_refused_total",
           "HTTP calls, queries and streams that were refused with status 503, by reason", 0);
  for (std::size_t i = 0; i < refusal_reason_names.size(); ++i)
    to.label("reason", std::string{refusal_reason_names.at(i)}).counter.value =
      static_cast<double>(from.refused.at(i));
  to.count("paxtor_http_idle_closed_total", "Idle HTTP connections that were closed to make room",
           static_cast<double>(from.idle_closed));
}

void add_log(page& to, const net::metrics& from) {
  const auto& proposer = from.proposer;
  to.show("paxtor_is_leader", "1 if this voter is the leader", proposer.leads);
  to.show("paxtor_token_floor_needed",
          "1 while this voter leads a restored cluster that grants nothing without a token floor",
          proposer.needs_token_floor);
  to.count("paxtor_elections_won_total", "Elections that this voter won", proposer.elected);
  to.count("paxtor_leader_changes_total", "Leader changes that this voter has seen",
           proposer.leader_changes);
  to.show("paxtor_commit_seconds",
          "On the leader: time from the first proposal of a log slot to its commit",
          proposer.commit, ns_per_second);
  to.show("paxtor_commit_bytes", "On the leader: size of a log slot", proposer.batch, 1);
  to.show("paxtor_slots_in_flight", "On the leader: slots proposed but not yet committed",
          proposer.in_flight);
  const auto& learner = from.learner;
  to.count("paxtor_log_slots_total", "Committed log slots known to this voter",
           static_cast<double>(learner.decided_upto.value()));
  to.count("paxtor_log_entries_total", "Entries in committed log slots",
           static_cast<double>(learner.new_entries.value()));
  to.show("paxtor_log_length_slots", "Log slots stored since the last snapshot",
          learner.log_length);
  to.show("paxtor_snapshot_age_seconds",
          "Time since this process took a snapshot; 0 if it has taken none",
          seconds_since(learner.snapshot_at));
  to.show("paxtor_snapshot_bytes", "Size of the last snapshot", learner.snapshot_bytes);
  to.show("paxtor_cluster_locks",
          "Locks held in the cluster, as seen by this voter; each shared holder counts",
          learner.locks);
  to.show("paxtor_cluster_waiters", "Waiting lock requests in the cluster", learner.waiters);
  to.show("paxtor_cluster_nodes", "Nodes with a session", learner.sessions);
  to.show("paxtor_cluster_singletons", "Singletons in the cluster", learner.names);
  to.show("paxtor_cluster_singletons_quarantined",
          "Singletons that are not started because their hosts died", learner.quarantined);
  to.show("paxtor_cluster_singletons_waiting",
          "Singletons that are always on or due for an alarm, but run nowhere",
          learner.waiting_for_host);
  to.show("paxtor_cluster_imbalanced",
          "On the leader: 1 while paxtor status says that the singletons are spread unevenly",
          learner.imbalanced);
  to.show("paxtor_cluster_host_warnings",
          "On the leader: warnings of hosts that keep crashing, or that get no automatic moves",
          learner.host_warnings);
  to.count("paxtor_sessions_ended_total", "On the leader: node sessions that ended, by reason", 0);
  for (auto reason = 0; reason <= static_cast<int>(end_reason::forced); ++reason)
    to.label("reason", to_string(static_cast<end_reason>(reason))).counter.value =
      static_cast<double>(learner.ended[static_cast<std::size_t>(reason)].value());
}

void add_stored_data(page& to, const net::metrics& from) {
  const auto& learner = from.learner;
  to.show("paxtor_cluster_entries", "Put-once entries in the cluster", learner.entries);
  to.show("paxtor_cluster_states", "Singletons and locks that have a saved state", learner.states);
  to.show("paxtor_cluster_state_bytes", "Size of all saved state, as the quota counts it",
          learner.state_bytes);
  to.show("paxtor_cluster_state_quota_bytes", "Size at which saved state can no longer grow",
          learner.state_quota);
  to.show("paxtor_cluster_states_near_limit",
          "Keys whose saved state has more than 80 % of its size limit", learner.states_near_limit);
  to.show("paxtor_cluster_stuck_outboxes",
          "Singletons with a refused durable message, or a message or job older than a minute",
          learner.stuck_outboxes);
  to.show("paxtor_cluster_alarms", "Alarms that are set, except those of stopped singletons",
          learner.alarms);
  const std::chrono::milliseconds due{learner.next_alarm.value()};
  const std::chrono::duration<double> late =
    std::chrono::duration<double>{std::chrono::system_clock::now().time_since_epoch()} - due;
  to.show("paxtor_cluster_alarm_overdue_seconds",
          "Time since the oldest unhandled alarm was due; 0 if none is due",
          due.count() == 0 ? 0 : std::max(late.count(), 0.0));
  // A voter that still loads the log would report that there is no backup, and set off the alert.
  if (static_cast<std::uint64_t>(learner.level.value()) < registry::oldest_served_level)
    return;
  const auto backup_ms = static_cast<double>(learner.last_backup.value());
  to.show("paxtor_cluster_backup_age_seconds",
          "Time since the last 'paxtor snapshot save'; +Inf without one",
          backup_ms == 0
            ? HUGE_VAL
            : std::max(static_cast<double>(actors::unix_ms()) - backup_ms, 0.0) / 1000);
}

void add_data_dir(page& to, const std::string& path) {
  if (const auto bytes = storage::directory_size(path))
    to.show("paxtor_store_bytes", "Size of the files in the data directory",
            static_cast<double>(*bytes));
  std::error_code failed;
  // Some file systems do not count their space.
  if (const auto space = std::filesystem::space(path, failed); !failed && space.capacity != 0)
    to.show("paxtor_disk_free_bytes", "Free space on the disk of the data directory",
            static_cast<double>(space.available));
}

void add_disk(page& to, const net::metrics& from) {
  to.show("paxtor_sync_seconds", "Time for a voter to write and sync to its data directory",
          from.disk.sync, ns_per_second);
  to.show("paxtor_disk_stall_seconds",
          "Duration of a stalled disk write, in steps of half a second; 0 if none is stalled",
          static_cast<double>(from.disk.waited.value()) / ns_per_second);
  // Of the whole process, by the kernel.
  std::ifstream io{"/proc/self/io"};
  io.imbue(std::locale::classic());
  std::string what;
  for (std::uint64_t bytes = 0; io >> what >> bytes;)
    if (what == "write_bytes:")
      to.count("paxtor_disk_written_bytes_total", "Bytes that this process has written to disk",
               static_cast<double>(bytes));
}

} // namespace

std::string metrics_page(const metrics_sources& from, const server_counts& http) {
  page result;
  const auto& numbers = from.peers.numbers();
  add_locks(result, numbers);
  add_lease(result, from);
  add_singletons(result, from);
  add_type_metrics(result, from.types);
  add_links(result, from.peers);
  add_http(result, http);
  if (from.keeps_log) {
    add_log(result, numbers);
    add_stored_data(result, numbers);
    add_disk(result, numbers);
    // A stalled disk could block the very scrape that reports it.
    if (!from.data_dir.empty() && numbers.disk.waited.value() == 0)
      add_data_dir(result, from.data_dir);
  }
  return result.text();
}

} // namespace paxtor::http
