#pragma once

/// \file
/// node_options after they have been checked: nothing is started unless a plan could be made.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <caf/expected.hpp>

#include <paxtor/config.hpp>

#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::actors {

struct simulated_process;

struct plan {
  struct voter {
    std::string name;
    net::endpoint address;

    bool operator==(const voter&) const = default;
  };

  node_options options;
  /// The name is HOST-PID, and nothing depends on it. If another running node has it, `join` takes
  /// `with_random_suffix` of it.
  bool may_change_name = false;
  /// It is one of the initial voters.
  bool is_voter = false;
  /// It has no vote yet, and wants the log; or its data directory has a store.
  bool is_standby = false;
  net::tls_files tls;
  net::tls_needs tls_needs;
  /// A fault of the certificate with which some clusters work; empty: none.
  std::string tls_warning;
  /// The certificate lacks the usage serverAuth, so nobody can connect to this node.
  bool has_client_certificate = false;
  std::optional<net::endpoint> listen;
  std::optional<net::endpoint> advertise;
  /// Of the HTTP door, if there is one.
  std::optional<net::endpoint> http;
  /// Of the server for probes, if there is one.
  std::optional<net::endpoint> health;
  /// All of them, this node too if it is one; in the order given.
  std::vector<voter> voters;
  std::map<std::string, std::string> labels;
  session::lease_options leases;
  paxos::timing times;
  /// Of what has happened; 0: nothing is kept.
  std::uint64_t history_bytes = 0;
  std::uint64_t state_cache_bytes = 0;
  std::uint64_t disk_reserve_bytes = 0;
  std::uint64_t handle_buffer_bytes = 0;
  /// Null, except in the test kit.
  std::shared_ptr<const simulated_process> simulated;

  [[nodiscard]] bool keeps_log() const { return is_voter || is_standby; }
  /// The node keeps the log in memory although `memory` is not set. Only one that is `alone` may.
  [[nodiscard]] bool lacks_data_dir() const {
    return keeps_log() && options.data_dir.empty() && !options.memory;
  }
  /// Where others reach this node, if it was told: what it advertises, or its own entry among the
  /// voters.
  [[nodiscard]] std::optional<net::endpoint> reached_at() const;
};

/// A voter or standby with `require_operator` has this label, so that `paxtor status` can warn
/// about those without.
inline constexpr const char* require_operator_label = "paxtor.require-operator";

/// What a node with these options needs of its certificate. `listed`: it is in `options.voters`.
[[nodiscard]] net::tls_needs tls_needs_of(const node_options& options, bool keeps_log, bool listed);

/// The revocation lists that a node with these options has used, from its data directory.
[[nodiscard]] result<std::shared_ptr<net::revocation_memory>>
load_revocations(const node_options& options);

/// Warns of a node that listens on a host name which this machine maps to loopback, as Debian does
/// with its own name. Empty: all is well. Blocks for the look-up.
[[nodiscard]] std::string loopback_warning(const plan& node);

/// Makes a generated name unique. Containers can share a host name, and have equal process ids.
[[nodiscard]] std::string with_random_suffix(const std::string& name);

/// ERRORS: invalid (which option, what to write), cannot_open (which file).
[[nodiscard]] caf::expected<plan> make_plan(const node_options& options);

} // namespace paxtor::actors
