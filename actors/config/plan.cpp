#include "actors/config/plan.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <random>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <paxtor/error.hpp>

#include "actors/config/data_dir.hpp"
#include "actors/config/option_table.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "net/guardian/orders.hpp"
#include "net/links/hello.hpp"

namespace paxtor::actors {

namespace {

/// One step of the check: an error, or nothing to say.
using step = caf::error (*)(plan&);

caf::error wrong(std::string text) {
  return make_error(errc::invalid, std::move(text));
}

/// What each option says for itself; the steps below see to how they fit together, and fit this
/// machine.
caf::error check_each(plan& out) {
  for (const auto& one : all_options())
    if (auto why = one.check(out.options); !why.empty())
      return wrong("paxtor." + one.dashed() + ": " + why);
  return {};
}

/// Replaces `alone` by the options that it stands for. It leaves `first_start` to check_founding:
/// at a fixed port, an earlier cluster of one may have left owners on client nodes.
caf::error expand_alone(plan& out) {
  auto& options = out.options;
  if (!options.alone)
    return {};
  if (!options.voters.empty())
    return wrong("paxtor.alone and paxtor.voters (or PAXTOR_VOTERS) are both set: keep the first "
                 "for a cluster of one, or the second to join those voters");
  const std::string any_port = "127.0.0.1:0";
  if (options.listen.empty() && options.advertise.empty())
    options.listen = any_port;
  const auto& address = options.advertise.empty() ? options.listen : options.advertise;
  // check_addresses explains an address that nobody can dial.
  const bool can_be_dialed = !net::is_unspecified(net::parse_endpoint(address)->host);
  options.voters = {options.name + "=" + (can_be_dialed ? address : any_port)};
  return {};
}

caf::error check_voters(plan& out) {
  if (out.options.voters.empty())
    return wrong("paxtor.voters is empty: list the cluster's voters as NAME=HOST:PORT, the same on "
                 "all nodes, or set paxtor.alone for a cluster of one");
  for (const auto& text : out.options.voters) {
    const auto eq = text.find('=');
    plan::voter entry{text.substr(0, eq), *net::parse_endpoint(text.substr(eq + 1))};
    if (entry.address.port == 0 && out.options.voters.size() > 1)
      return wrong("paxtor.voters: '" + text + "' has port 0: voters need a fixed port");
    for (const auto& other : out.voters)
      if (other.address == entry.address)
        return wrong("paxtor.voters: " + other.name + " and " + entry.name
                     + " have the same address " + to_string(entry.address)
                     + ": one of them is wrong");
    out.is_voter = out.is_voter || entry.name == out.options.name;
    out.voters.push_back(std::move(entry));
  }
  return {};
}

bool has_store(const node_options& options) {
  std::error_code none;
  return !options.data_dir.empty()
         && std::filesystem::exists(options.data_dir + "/" + storage::sqlite_store::file_name,
                                    none);
}

caf::error check_standby(plan& out) {
  const auto& options = out.options;
  // Who has become a voter since stays one, whatever it is started with.
  out.is_standby = !out.is_voter && (options.standby || has_store(options));
  if (out.is_standby && options.listen.empty())
    return wrong("paxtor.listen is missing: node '" + options.name + "' "
                 + (options.standby ? "is a standby" : "has a voter's store in " + options.data_dir)
                 + ", so it must listen on an address that peers can reach");
  return {};
}

caf::error check_addresses(plan& out) {
  const auto& options = out.options;
  if (options.listen.empty() && out.is_voter)
    return wrong("paxtor.listen is missing: node '" + options.name
                 + "' is among paxtor.voters, so it must listen on the address given there");
  if (!options.listen.empty())
    out.listen = *net::parse_endpoint(options.listen);
  if (!options.advertise.empty()) {
    if (!out.listen)
      return wrong(
        "paxtor.advertise without paxtor.listen: peers could not connect; set both or neither");
    out.advertise = *net::parse_endpoint(options.advertise);
  }
  const auto own = out.advertise || !out.listen ? std::nullopt : out.reached_at();
  // A port of the system's choice: a voter's is where the others look for it.
  if (own && out.listen->port == 0)
    out.listen->port = own->port;
  if (own && net::differ(*own, *out.listen))
    return wrong(
      "paxtor.listen is " + options.listen + ", but paxtor.voters says that '" + options.name
      + "' is at " + to_string(*own)
      + ": correct the one that is wrong, or set paxtor.advertise to the address that peers dial");
  if (!options.http.empty())
    out.http = *net::parse_endpoint(options.http);
  else if (options.http_calls)
    return wrong("paxtor.http-calls needs paxtor.http: set that to 127.0.0.1:4880, for example");
  if (!options.health.empty())
    out.health = *net::parse_endpoint(options.health);
  if (out.advertise && net::is_unspecified(out.advertise->host))
    return wrong("paxtor.advertise is " + options.advertise
                 + ", which peers cannot connect to: set it to the HOST:PORT that peers dial");
  if (out.listen && net::is_unspecified(out.listen->host) && !out.reached_at())
    return wrong(
      "paxtor.listen is " + options.listen
      + ", which peers cannot connect to: set paxtor.advertise to the HOST:PORT that peers dial");
  return {};
}

caf::error check_times(plan& out) {
  out.leases.ttl = out.options.ttl;
  out.leases.gather_for = std::chrono::milliseconds{1};
  out.leases.min_session_ttl = out.options.min_ttl;
  out.leases.max_session_ttl = out.options.max_ttl;
  out.leases.rebalance_after = out.options.rebalance_after;
  const auto ttl = duration_text(out.options.ttl);
  if (const auto least = out.options.min_ttl;
      least.count() != 0 && (least < session::min_ttl || least > out.options.ttl))
    return wrong("paxtor.min-ttl is " + duration_text(least)
                 + ": it must lie between 300ms and paxtor.ttl, which is " + ttl);
  if (const auto most = out.options.max_ttl; most.count() != 0 && most < out.options.ttl)
    return wrong("paxtor.max-ttl is " + duration_text(most)
                 + ": it must be at least paxtor.ttl, which is " + ttl);
  // A leader's death must fence nobody, also not the node with the shortest ttl.
  out.times = session::timing_for(out.leases.shortest_ttl());
  std::string why;
  if (!session::validate(out.leases, out.times, why))
    return wrong("paxtor.ttl: " + why);
  return {};
}

caf::error check_founding(plan& out) {
  if (out.options.token_floor > session::max_token_base)
    return wrong("paxtor.token-floor is too high: tokens must stay below 2^53, so choose at most "
                 + std::to_string(session::max_token_base));
  // Nobody can know a port that the system has yet to pick.
  const bool new_port = out.voters.front().address.port == 0 && out.listen && out.listen->port == 0;
  out.leases.founding = {.first_start = out.options.first_start || new_port,
                         .token_floor = out.options.token_floor};
  return {};
}

/// Whether the others would refuse this node's certificate.
caf::error check_credentials(plan& out) {
  const auto loaded = net::load_credentials(out.tls);
  const auto revocations = load_revocations(out.options);
  if (!loaded || !revocations)
    return make_error(errc::cannot_open, !loaded ? loaded.why() : revocations.why());
  out.tls_needs = tls_needs_of(out.options, out.keeps_log(), out.is_voter);
  out.tls_needs.revocations = *revocations;
  auto own = *loaded;
  (void)out.tls_needs.revocations->enforce(own); // The hub logs its warning.
  for (const auto& fault : net::find_faults(own, out.tls_needs)) {
    if (fault.fatal)
      return make_error(
        fault.kind == net::tls_fault::cause::name ? errc::invalid : errc::cannot_open, fault.text);
    out.tls_warning = fault.text;
    if (fault.kind == net::tls_fault::cause::usage)
      out.has_client_certificate = true;
  }
  return {};
}

caf::error check_rights(plan& out) {
  const auto& options = out.options;
  const bool knows_operators = !out.tls.empty() && options.tls_names;
  out.leases.require_operator =
    out.keeps_log() && options.require_operator.value_or(knows_operators);
  if (out.leases.require_operator && !knows_operators)
    return wrong("paxtor.require-operator needs TLS with tls-names on, because a certificate says "
                 "who is an operator: 'paxtor certs' makes the files");
  return {};
}

caf::error check_tls(plan& out) {
  const auto& options = out.options;
  const std::pair<const char*, const std::string&> files[] = {
    {"tls-certificate", options.tls_certificate},
    {"tls-key", options.tls_key},
    {"tls-ca", options.tls_ca}};
  const auto given = std::count_if(std::begin(files), std::end(files),
                                   [](const auto& file) { return !file.second.empty(); });
  for (const auto& [option, path] : files)
    if (given != 0 && path.empty())
      return wrong(std::string{"paxtor."} + option
                   + " is missing: TLS needs tls-certificate, tls-key and tls-ca, or none of them");
  out.tls = {options.tls_certificate, options.tls_key, options.tls_ca, options.tls_crl};
  if (out.tls.empty() && !options.tls_crl.empty())
    return wrong("paxtor.tls-crl needs tls-certificate, tls-key and tls-ca");
  if (!out.tls.empty())
    if (auto problem = check_credentials(out))
      return problem;
  // Only names below localhost are looked up: others may mean another address tomorrow.
  const std::string outside = " is not known to be a loopback address, as localhost, 127.0.0.1 and "
                              "[::1] are: set tls-certificate, tls-key and tls-ca, ";
  // It tells whoever asks of all keys and owners, so `insecure` is not enough.
  if (out.http && out.tls.empty() && !net::stays_on_loopback(*out.http))
    return wrong("paxtor.http " + options.http + outside
                 + "and give browsers and scrapers a certificate from that CA");
  if (!out.tls.empty() || options.insecure)
    return {};
  auto open_to_all = [&outside](const std::string& what) {
    return wrong(what + outside
                 + "or --paxtor.insecure if everybody who can reach the port may be trusted with "
                   "the cluster");
  };
  if (out.listen && !net::stays_on_loopback(*out.listen))
    return open_to_all("paxtor.listen " + options.listen);
  if (out.advertise && !net::stays_on_loopback(*out.advertise))
    return open_to_all("paxtor.advertise " + options.advertise);
  for (const auto& one : out.voters)
    if (!net::stays_on_loopback(one.address))
      return open_to_all("paxtor.voters: " + one.name + "=" + to_string(one.address));
  return {};
}

caf::error check_guardian(plan& out) {
  const auto& awaited = out.options.guardian_awaits;
  if (awaited.size() > guardian::max_awaited)
    return wrong("guardian_awaits has more than " + std::to_string(guardian::max_awaited)
                 + " descriptors");
  for (const auto fd : awaited)
    if (::fcntl(fd, F_GETFD) < 0)
      return wrong("guardian_awaits: " + std::to_string(fd) + " is not an open descriptor");
  return {};
}

/// Directories that were swapped between nodes.
caf::error check_owner(plan& out) {
  const auto& options = out.options;
  const auto owner = data_dir::owner_of(options.data_dir);
  if (owner.empty() || owner == options.name)
    return {};
  return make_error(errc::cannot_open,
                    "the data directory " + options.data_dir + " belongs to node '" + owner
                      + "', and this node is named '" + options.name
                      + "': give each node its own directory, or start it as " + owner);
}

/// A cluster of one needs a directory only for a durable type: its node checks the program's own,
/// and its voter those of the hosts that join.
caf::error check_data_dir(plan& out) {
  out.leases.lacks_data_dir = out.lacks_data_dir();
  if (!out.lacks_data_dir() || out.options.alone)
    return {};
  return wrong("paxtor.data-dir is missing: node '" + out.options.name + "' is a "
               + (out.is_voter ? "voter" : "standby")
               + ", so give it a directory for the cluster's log. For a test, set paxtor.memory "
                 "instead: a restart can then lose all locks, entries and saved state");
}

std::string default_name() {
  char host[256] = {};
  if (::gethostname(host, sizeof(host) - 1) != 0 || host[0] == '\0')
    return "node-" + std::to_string(::getpid());
  return std::string{host} + "-" + std::to_string(::getpid());
}

} // namespace

std::optional<net::endpoint> plan::reached_at() const {
  if (advertise || !is_voter)
    return advertise;
  const auto own = std::ranges::find(voters, options.name, &voter::name);
  return own != voters.end() && own->address.port != 0 ? std::optional{own->address} : std::nullopt;
}

net::tls_needs tls_needs_of(const node_options& options, bool keeps_log, bool listed) {
  net::tls_needs needs;
  needs.dials = !listed || options.voters.size() > 1;
  needs.listens = !options.listen.empty() || !options.http.empty();
  needs.must_accept = keeps_log;
  if (options.tls_names)
    needs.check_names = [cluster = options.cluster, name = options.name, keeps_log, listed,
                         voters = net::listed_in(options.voters)](
                          const std::vector<std::string>& names) -> std::string {
      const auto counted = net::names_that_count(names, voters);
      if (net::may_speak_as(counted, cluster, name) >= net::needed_by(keeps_log, listed))
        return {};
      return "does not have this node's name, '" + name + "' (it has "
             + (names.empty() ? "no subjectAltName" : printable(join_text(names, ", ")))
             + "): " + net::remedy(cluster, name, keeps_log);
    };
  return needs;
}

result<std::shared_ptr<net::revocation_memory>> load_revocations(const node_options& options) {
  const auto file = options.data_dir.empty() ? "" : data_dir::revocations_file(options.data_dir);
  if (std::error_code unknown; !std::filesystem::exists(file, unknown))
    return std::make_shared<net::revocation_memory>(std::vector<net::crl_ptr>{}, file);
  const auto saved = net::read_pem("the file", file, net::pem_kind::revocation_list);
  if (!saved)
    return problem{saved.why() + "; remove it if this node has the newest revocation list"};
  return std::make_shared<net::revocation_memory>(saved->revocation_lists, file);
}

std::string loopback_warning(const plan& node) {
  if (!node.listen || net::is_loopback(node.listen->host))
    return {};
  const auto& name = node.listen->host;
  const auto is_on_this_machine = [&name](const plan::voter& voter) {
    return voter.address.host == name || net::is_loopback(voter.address.host);
  };
  if (node.voters.size() > 1 && std::ranges::all_of(node.voters, is_on_this_machine))
    return {};
  const auto found = net::look_up(*node.listen, AI_PASSIVE).all;
  if (found.empty() || !net::is_loopback(found.front().host()))
    return {};
  const auto port = ":" + std::to_string(node.listen->port);
  return "the name " + name + " resolves to " + found.front().host()
         + " on this machine, so this node listens only on loopback, and other machines cannot "
           "reach it: set the option listen to 0.0.0.0"
         + port + (node.reached_at() ? "" : " and advertise to " + name + port)
         + ", or correct the name's line in /etc/hosts";
}

std::string with_random_suffix(const std::string& name) {
  return name + "-" + hex_text(std::random_device{}(), 8);
}

caf::expected<plan> make_plan(const node_options& options) {
  plan result;
  result.options = options;
  // A data directory belongs to one node, which is known by its name.
  if (result.options.name.empty())
    result.options.name = data_dir::owner_of(options.data_dir);
  if (result.options.name.empty()) {
    // A directory keeps the first name for good.
    result.may_change_name = options.data_dir.empty();
    result.options.name = default_name();
  }
  constexpr step steps[] = {check_each,      expand_alone,   check_voters, check_standby,
                            check_addresses, check_times,    check_tls,    check_guardian,
                            check_owner,     check_founding, check_rights, check_data_dir};
  for (auto check : steps)
    if (auto problem = check(result))
      return problem;
  for (const auto& text : options.labels) {
    const auto eq = text.find('=');
    result.labels.emplace(text.substr(0, eq), text.substr(eq + 1));
  }
  const auto history = parse_bytes(options.history);
  result.history_bytes = history ? *history : 0; // off
  result.state_cache_bytes = *parse_bytes(options.state_cache);
  const auto disk_reserve = parse_bytes(options.disk_reserve);
  result.disk_reserve_bytes = disk_reserve ? *disk_reserve : 0; // off
  result.handle_buffer_bytes = *parse_bytes(options.handle_buffer);
  // R5: singletons go to others first.
  if (result.keeps_log())
    result.labels.emplace(registry::votes_label, "yes");
  if (result.labels.size() < registry::max_labels)
    result.labels.emplace(registry::version_label, PAXTOR_VERSION);
  if (result.leases.require_operator && result.labels.size() < registry::max_labels)
    result.labels.emplace(require_operator_label, "yes");
  return result;
}

} // namespace paxtor::actors
