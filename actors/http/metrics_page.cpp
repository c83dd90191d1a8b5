#include "actors/http/metrics_page.hpp"

#include <cmath>
#include <cstdint>
#include <fstream>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <paxtor/error.hpp>
#include <paxtor/reports.hpp>

#include "actors/agent/boot_clock.hpp"
#include "net/metrics.hpp"

namespace paxtor::http {

namespace {

using prometheus::ClientMetric;
using prometheus::MetricType;

constexpr double ns_per_second = 1e9;

/// Mailboxes that frames are sent to, by the number of net::mailbox.
constexpr std::string_view mailboxes[] = {"none",     "hub",     "agent", "acceptor",
                                          "proposer", "learner", "users"};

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
  to.show("paxtor_lock_wait_seconds", "From a request of this node's actors for locks to the grant",
          agent.wait, ns_per_second);
  to.count("paxtor_lock_grants_total", "Requests for locks that were granted to these actors",
           agent.grants);
  to.show("paxtor_lock_hold_seconds", "From an owner's first grant to its end", agent.hold,
          ns_per_second);
  to.count("paxtor_requests_refused_total", "Requests of this node that failed, by error", 0);
  for (auto code = 1; code <= static_cast<int>(errc::cannot_open); ++code)
    to.label("code", to_string(static_cast<errc>(code))).counter.value =
      static_cast<double>(agent.refused[static_cast<std::size_t>(code)].value());
  to.show("paxtor_oldest_request_seconds",
          "How long the oldest request of this node has waited; 0: none waits",
          seconds_since(agent.oldest_request));
}

void add_lease(page& to, const metrics_sources& from) {
  const auto& agent = from.peers.numbers().agent;
  to.show("paxtor_lease_left_seconds",
          "Until this node stops what it owns if it hears nothing more; 0: it has no lease",
          static_cast<double>(from.lease.left_ns()) / ns_per_second);
  to.show("paxtor_lease_left_least_seconds",
          "The least that a lease had left when it was renewed or lost, since the start",
          static_cast<double>(agent.least_left.value()) / ns_per_second);
  to.show("paxtor_lease_ttl_seconds", "How long a new lease is",
          std::chrono::duration<double>{from.ttl}.count());
  to.count("paxtor_lease_renewals_total", "Times that the lease was made longer", agent.renewals);
  to.count("paxtor_fences_total", "Times that owners were stopped because the lease was ending",
           agent.fences);
  to.show("paxtor_watchdog_guarded",
          "Owners and singletons that the watchdog guards; above 0 it is armed", agent.guarded);
}

void add_singletons(page& to, const metrics_sources& from) {
  const auto& agent = from.peers.numbers().agent;
  // In this order, so that no end is counted whose start is not.
  const auto ended = agent.singletons_ended.value();
  to.show("paxtor_singletons_running", "Singletons on this node",
          static_cast<double>(agent.singletons_started.value() - ended));
  to.count("paxtor_singletons_started_total", "Singletons that were started here",
           agent.singletons_started);
  to.count("paxtor_singletons_failed_total",
           "Singletons that could not start, or ended with an error", agent.singletons_failed);
  to.count("paxtor_singletons_moved_total", "Singletons that were told to move away",
           agent.singletons_moved);
  to.count("paxtor_handle_messages_waited_total",
           "Messages that waited in a handle until their singleton ran",
           static_cast<double>(from.names.waited()));
  to.count("paxtor_handle_messages_dropped_total",
           "Messages without an answer that a handle refused or dropped",
           static_cast<double>(from.names.dropped()));
  to.count("paxtor_handle_messages_lost_total",
           "Messages without an answer that were on their way when a link ended",
           static_cast<double>(from.names.lost()));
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
  to.show("paxtor_links", "Nodes that are linked with this one", static_cast<double>(load.links));
  to.count("paxtor_links_made_total", "Links that came to be, also those that came back",
           net.links_made);
  to.count("paxtor_links_lost_total", "Links that ended", net.links_lost);
  to.show("paxtor_unsent_bytes", "Bytes that linked nodes have not taken yet",
          static_cast<double>(load.unsent_bytes));
  add_traffic(to, "paxtor_frames_sent_total", "Frames to other nodes, by the role that gets them",
              "paxtor_frames_sent_bytes_total", "Bytes of these frames", net.sent);
  add_traffic(to, "paxtor_frames_received_total",
              "Frames from other nodes, by the role that gets them",
              "paxtor_frames_received_bytes_total", "Bytes of these frames", net.received);
  to.count("paxtor_frames_dropped_total", "Frames that had nowhere to go, which is no error",
           static_cast<double>(peers.dropped()));
  to.count("paxtor_frames_forged_total",
           "Frames that spoke for another node than the one that sent them, and were dropped",
           net.forged);
  const auto left = peers.numbers().certificate_left();
  to.show("paxtor_certificate_left_seconds",
          "Until this node's TLS certificate ends; +Inf: it has none",
          left ? static_cast<double>(left->count()) : HUGE_VAL);
  const auto voters = peers.self().voters.voters.members;
  if (voters.empty())
    return;
  to.show("paxtor_voter_linked", "Whether each voter is linked with this node, or is this node", 0);
  for (const auto& one : voters)
    to.label("voter", one.name).gauge.value = peers.find(one.id) ? 1 : 0;
}

void add_log(page& to, const net::metrics& from) {
  const auto& proposer = from.proposer;
  to.show("paxtor_is_leader", "1: this voter leads", proposer.leads);
  to.count("paxtor_elections_won_total", "Times that this voter came to lead", proposer.elected);
  to.count("paxtor_leader_changes_total", "Times that this voter heard of another leader",
           proposer.leader_changes);
  to.show("paxtor_commit_seconds",
          "Of a leader: from the first proposal of a slot of the log to its decision",
          proposer.commit, ns_per_second);
  to.show("paxtor_commit_bytes", "Of a leader: what a slot carries", proposer.batch, 1);
  to.show("paxtor_slots_in_flight", "Of a leader: slots that are proposed and not decided",
          proposer.in_flight);
  const auto& learner = from.learner;
  to.count("paxtor_log_slots_total", "Slots of the log that are decided, as far as known here",
           static_cast<double>(learner.decided_upto.value()));
  to.count("paxtor_log_entries_total", "Entries in these slots",
           static_cast<double>(learner.last_index.value()));
  to.show("paxtor_log_length_slots", "Slots that are kept here, behind the last snapshot",
          learner.log_length);
  to.show("paxtor_snapshot_age_seconds", "Since this process made a snapshot; 0: it has made none",
          seconds_since(learner.snapshot_at));
  to.show("paxtor_snapshot_bytes", "Size of that snapshot", learner.snapshot_bytes);
  to.show("paxtor_cluster_locks", "Locks that are held in the cluster, as this voter knows it",
          learner.locks);
  to.show("paxtor_cluster_waiters", "Requests for locks that wait in the cluster", learner.waiters);
  to.show("paxtor_cluster_nodes", "Nodes with a session", learner.sessions);
  to.show("paxtor_cluster_singletons", "Singletons of the cluster", learner.names);
  to.count("paxtor_sessions_ended_total",
           "Of a leader: nodes' sessions that ended, by the proof of their end", 0);
  for (auto reason = 0; reason <= static_cast<int>(end_reason::forced); ++reason)
    to.label("reason", to_string(static_cast<end_reason>(reason))).counter.value =
      static_cast<double>(learner.ended[static_cast<std::size_t>(reason)].value());
}

void add_disk(page& to, const net::metrics& from) {
  to.show("paxtor_sync_seconds", "Until what a voter writes to its data directory is on the disk",
          from.disk.sync, ns_per_second);
  to.show("paxtor_disk_stall_seconds",
          "How long the write that is under way has taken, to half a second; 0: none hangs",
          static_cast<double>(from.disk.waited.value()) / ns_per_second);
  // Of the whole process, by the kernel.
  std::ifstream io{"/proc/self/io"};
  std::string what;
  for (std::uint64_t bytes = 0; io >> what >> bytes;)
    if (what == "write_bytes:")
      to.count("paxtor_disk_written_bytes_total", "Bytes that this process has written to disks",
               static_cast<double>(bytes));
}

} // namespace

std::string metrics_page(const metrics_sources& from) {
  page result;
  const auto& numbers = from.peers.numbers();
  add_locks(result, numbers);
  add_lease(result, from);
  add_singletons(result, from);
  add_links(result, from.peers);
  if (from.keeps_log) {
    add_log(result, numbers);
    add_disk(result, numbers);
  }
  return result.text();
}

} // namespace paxtor::http
