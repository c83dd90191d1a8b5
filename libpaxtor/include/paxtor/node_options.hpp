#pragma once

/// \file
/// What a node is told. Includes no CAF.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace paxtor {

/// A switch that depends on other options until you set it to true or false.
class auto_switch {
public:
  constexpr auto_switch() = default;
  constexpr auto_switch(bool is_on) : chosen_(is_on) {}

  /// True only if it was set to true.
  constexpr operator bool() const { return value_or(false); }
  /// The value that was set, or else `automatic`.
  [[nodiscard]] constexpr bool value_or(bool automatic) const {
    return chosen_.value_or(automatic);
  }

  constexpr bool operator==(const auto_switch&) const = default;
  constexpr bool operator==(bool is_on) const { return value_or(false) == is_on; }

private:
  std::optional<bool> chosen_;
};

/// Everything a node is told. `load` makes each field an option paxtor.FIELD (with - for _).
struct node_options {
  /// The cluster's name: nodes of other clusters are refused. All nodes alike.
  std::string cluster = "paxtor";
  /// This node's stable name. Default: that of the node that had `data_dir` before, else the host's
  /// name and the process id.
  std::string name{};
  /// host:port where this node listens; port 0 picks a free one. A voter needs it; a client node
  /// without it hosts no singletons.
  std::string listen{};
  /// host:port under which others reach it, if it differs from `listen`.
  std::string advertise{};
  /// host:port where people and monitoring look: dashboard, JSON, metrics and health over HTTP.
  /// Port 0 picks one, which status() names. Loopback only, unless there are certificates: then it
  /// is HTTPS, and clients need one of this cluster. Empty: none.
  std::string http{};
  /// The voters as NAME=HOST:PORT: the initial ones, the same on all nodes. A node whose name is
  /// among them is a voter. Once voters have been added, removed or replaced, a node finds the
  /// others if more than half of these that vote still answer; give nodes that start anew those of
  /// then.
  std::vector<std::string> voters{};
  /// A node that is no voter keeps the log all the same, and follows it, so that it can become one
  /// (`admin::add_voter`, `paxtor members add`). Needs `listen`. A node whose data directory has
  /// a voter's store does so anyway.
  bool standby = false;
  /// For wanted labels of singletons, as KEY=VALUE. Keys that begin with "paxtor." are taken: a
  /// node gives itself those.
  std::vector<std::string> labels{};
  /// The most singletons this node hosts. 0: no bound.
  std::uint64_t capacity = 0;
  /// How long this node keeps what it owns when it is silent: 300 ms to 60 s. The voters'
  /// `min_ttl` and `max_ttl` bound it.
  std::chrono::milliseconds ttl{3000};
  /// How long `join` waits for the cluster before it gives up.
  std::chrono::milliseconds join_timeout{15000};
  /// A directory of this node's own, made if needed: one process at a time can have it, on a local
  /// disk. A voter keeps its log there, and comes back after a crash as the voter that it was; and
  /// a node that is started again frees at once what its process before held. A voter or standby
  /// needs this or `memory`.
  std::string data_dir{};
  /// A voter or standby without `data_dir` keeps its log in memory, and loses it when it ends: a
  /// cluster of such voters is lost when more than half of them are started again at once.
  bool memory = false;
  /// How much a voter or standby keeps of what has happened (cluster::history, cluster::events): a
  /// size such as "64MiB", or "off": then it tells only the present, and no events. It deletes
  /// what is older than 30 days. In `data_dir`; without one in memory.
  std::string history = "64MiB";
  /// PEM files. All three, or none. Needed for any address but loopback, unless `insecure`.
  std::string tls_certificate{};
  std::string tls_key{};
  std::string tls_ca{};
  /// A node speaks only under names that its certificate has: subjectAltName
  /// URI:paxtor://CLUSTER/NODE, or CLUSTER/* for nodes that keep no log, or a voter's DNS name and
  /// listed host. Without, everybody who has a certificate can speak as any node.
  bool tls_names = true;
  /// Without certificates, admit every account, and allow other addresses than loopback: anybody
  /// who reaches the port can then act as any node, or crash this one.
  bool insecure = false;
  /// Start a guardian: a small process that tells the cluster when this one has died, so that what
  /// it held is free within milliseconds instead of after the ttl. Needs the program
  /// paxtor-guardian; without it a line of the log says so, and the ttl decides.
  bool guardian = true;
  /// The program. Default: beside this one, in PATH, or where Paxtor was installed.
  std::string guardian_program{};
  /// For owners that run child processes, which may outlive this one: descriptors of pipes, each
  /// with its write end in a process that writes one byte when everything that the owner started
  /// is gone for certain. The guardian reports nothing before that, and never if one is closed
  /// without that byte. At most 16; only code can set it. They stay the caller's, open until the
  /// node has left. The guardian makes them non-blocking.
  std::vector<int> guardian_awaits{};
  /// trace, debug, info, warn, error or off; to stderr.
  std::string log_level = "warn";
  /// Says that no earlier cluster can exist at the voters' addresses. A new cluster then grants at
  /// once; otherwise its voters listen 2.5 s for an older cluster, and it waits out one ttl. It is
  /// implied when the system picks the port.
  bool first_start = false;
  /// No fencing token will be lower than this. A new cluster starts its tokens at the time of day
  /// in microseconds, so it needs a floor only if a clock is or was wrong, or its predecessor had
  /// one. Give it to all voters.
  std::uint64_t token_floor = 0;
  /// With zero, SIGTERM and Ctrl-C call `cluster::leave` before they end the process, unless the
  /// program handles them itself. Above zero, SIGTERM calls `cluster::drain_and_leave` with this
  /// grace period, so the node waits for a successor; a handler that the program had installed
  /// before `join` runs afterwards. Above 8 s, it is also the grace period of `leave`.
  std::chrono::milliseconds drain_on_sigterm{0};
  /// More names that the HTTP server accepts in the Host header, such as a proxy's public name.
  /// DNS names or IP addresses, without a port.
  std::vector<std::string> http_hosts{};
  /// By default, only memory bounds what waits for a singleton. If you change this, a handle takes
  /// so much, and a mailbox on this node 4 times as much of requests and 64 times as much of other
  /// messages: at most if it is lower, else at least. A message counts as its serialized size plus
  /// 256 bytes. A full queue fails requests with errc::overloaded, and drops other messages.
  std::string handle_buffer = "16MiB";
  /// How long a move or a passivation waits for a singleton of this node that makes no progress.
  /// Its host then sends the exit message, or kills an instance that has had it.
  std::chrono::milliseconds move_timeout{30'000};
  /// A file with the authority's revocation lists, in PEM or DER. Peers whose certificate it lists
  /// are refused, and their links are ended.
  std::string tls_crl{};
  /// For voters, and the same on all of them: drains, changes of the voters, forced releases,
  /// backups and the other calls of `admin` need an operator's certificate, and the history records
  /// them. Others get errc::forbidden. It needs TLS and `tls_names`, and is on with these unless
  /// you set it to false.
  auto_switch require_operator{};
  /// host:port of a second HTTP server that answers only /livez and /readyz. It uses no TLS and may
  /// listen on any address, so probes need no certificate. Empty: none.
  std::string health{};
  /// For voters: the shortest ttl that a client node may choose. Elections are made quick enough
  /// for it. Zero: `ttl` or 2 s, whichever is shorter.
  std::chrono::milliseconds min_ttl{0};
  /// For voters: the longest ttl that a client node may choose. A new or restored cluster waits
  /// this long before its first grant. Zero: `ttl`.
  std::chrono::milliseconds max_ttl{0};
  /// For voters and standbys: the memory in which they cache the saved state that is on their disk.
  std::string state_cache = "32MiB";
  /// For voters: with less free space on the disk of `data_dir`, saved state may not grow. With
  /// less than twice as much, it takes no new keys. "off": the quota is the only limit.
  std::string disk_reserve = "256MiB";
  /// text, or json for one object on each line. The node that joins last sets it for its process.
  std::string log_format = "text";
  /// The HTTP server also takes POST requests that call singletons (`durable_options::calls`).
  bool http_calls = false;
  /// Lets the dashboard and the HTTP API show the values of saved state.
  bool http_values = false;
  /// This node is a cluster of one, in place of `voters`. Without `listen` it picks a port on
  /// loopback and grants at once. Without `data_dir` it keeps its log in memory, which a program
  /// with a durable type must accept with `memory`.
  bool alone = false;
  /// A request that takes this long on this host is logged, and shown by `paxtor top`, `paxtor why`
  /// and the dashboard. Zero: none is.
  std::chrono::milliseconds slow_request{1000};
  /// For voters, and the same on all of them: when the hosts have been the same for this long, the
  /// leader moves singletons until each host has its share. It moves durable singletons, and plain
  /// ones with `actor_type_options::rebalance`. Zero: off.
  std::chrono::milliseconds rebalance_after{0};
  /// A node that stops keeps serving until /readyz has failed for this long, so that a load
  /// balancer can notice it. A drain runs meanwhile, and does not lose that time.
  std::chrono::milliseconds shutdown_delay{0};

  bool operator==(const node_options&) const = default;
};

} // namespace paxtor
