#include "actors/config/option_table.hpp"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <iterator>
#include <set>
#include <tuple>
#include <utility>

#include <caf/message.hpp>
#include <paxtor/error.hpp>

#include "actors/config/typed_input.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::actors {

namespace {

using nlohmann::json;
using std::chrono::milliseconds;

/// Bytes that are not ASCII as \xHH: for terminals and programs that want UTF-8.
std::string hex_where_needed(const std::string& text) {
  std::string result;
  for (const unsigned char c : text)
    result += c < 0x80 ? std::string(1, static_cast<char>(c)) : "\\x" + hex_text(c, 2);
  return result;
}

/// Names go into errors, logs and terminals.
std::string name_fault(const std::string& text) {
  if (text.empty())
    return "the name is empty: choose one";
  if (text.size() > 200)
    return "the name is longer than 200 bytes: shorten it";
  if (has_control_character(text))
    return "the name has control characters: use printable ones";
  if (trimmed(text) != text)
    return "the name '" + text + "' begins or ends with a space: remove it";
  if (!is_utf8(text))
    return "the name is not UTF-8 (" + hex_where_needed(text) + "): choose a UTF-8 name";
  return {};
}

/// None: `join` makes one.
std::string node_fault(const std::string& text) {
  if (text.empty())
    return {};
  if (text.find_first_of("=,") != std::string::npos)
    return "the name '" + text + "' contains '=' or ',': remove them";
  return name_fault(text);
}

std::string address_fault(const std::string& text) {
  if (text.empty())
    return {};
  const auto where = net::parse_endpoint(text);
  return where.why();
}

std::string fixed_address_fault(const std::string& text) {
  if (const auto where = net::parse_endpoint(text); where && where->port == 0)
    return "'" + text + "' has port 0: probes need a fixed port";
  return address_fault(text);
}

std::string host_fault(const std::string& text) {
  const auto is_in_names = [](char c) {
    return is_ascii_alphanumeric(c) || c == '.' || c == '-' || c == '_' || c == ':';
  };
  // One colon begins a port. An IPv6 address has more.
  if (!text.empty() && std::ranges::all_of(text, is_in_names) && std::ranges::count(text, ':') != 1)
    return {};
  return "'" + hex_where_needed(printable(text))
         + "' is not a host: write a DNS name or an IP address, without scheme, port, brackets or "
           "wildcard";
}

/// NAME=SOMETHING.
bool is_pair(const std::string& text) {
  const auto equals = text.find('=');
  return equals != 0 && equals != std::string::npos && equals + 1 != text.size();
}

std::string voter_fault(const std::string& text) {
  if (!is_pair(text))
    return "'" + text + "' is not NAME=HOST:PORT";
  if (split_pairs(text).size() > 1 && node_fault(text.substr(0, text.find('='))).empty())
    return "'" + text + "' has several voters: make each its own entry of the list";
  const auto name = text.substr(0, text.find('='));
  if (auto why = node_fault(name); !why.empty())
    return why;
  const auto why = address_fault(text.substr(name.size() + 1));
  return why.empty() ? why : name + ": " + why;
}

std::string label_fault(const std::string& text) {
  if (!is_utf8(text))
    return "'" + hex_where_needed(text) + "' is not UTF-8: labels must be UTF-8";
  if (!is_pair(text))
    return "'" + text + "' is not KEY=VALUE";
  if (const auto key = text.substr(0, text.find('=')); trimmed(key) != key)
    return "the key '" + key + "' begins or ends with a space: remove it";
  if (text.size() > registry::max_text_bytes)
    return "a label is longer than " + std::to_string(registry::max_text_bytes)
           + " bytes: shorten it";
  if (text.starts_with(registry::own_label_prefix))
    return "'" + text + "' begins with '" + std::string{registry::own_label_prefix}
           + "', which is reserved for built-in labels: choose another key";
  return {};
}

constexpr char level_names[] = "trace, debug, info, warn, error or off";

std::string level_fault(const std::string& text) {
  net::level ignored{};
  return net::parse_level(text, ignored)
           ? std::string{}
           : "'" + text + "' is not a log level: choose " + level_names;
}

std::string log_format_fault(const std::string& text) {
  return text == "text" || text == "json"
           ? std::string{}
           : "'" + text + "' is not a log format: choose text or json";
}

using o = node_options;

constexpr std::int64_t in_ms(duration time) {
  return std::chrono::duration_cast<milliseconds>(time).count();
}

constexpr std::int64_t mib = 1 << 20, gib = 1 << 30;

using defaults = option::defaults;
constexpr defaults none{};

constexpr option table[] = {
  {"voters", &o::voters, stay::command, "NAME=HOST:PORT,...", none,
   "the voters; a new cluster needs the same list on all nodes", voter_fault, 0, paxos::max_voters},
  {"alone", &o::alone, stay::node, "on|off", defaults{"off"},
   "be a cluster of one, in place of --voters; a durable type needs --data-dir or --memory"},
  {"cluster", &o::cluster, stay::command, "NAME", defaults{"paxtor"},
   "the cluster's name, the same on all nodes", name_fault},
  {"name", &o::name, stay::command, "NAME", none,
   "this node's stable name; for a voter, its name in the voter list (default: the name stored in "
   "the data directory, else a generated one)",
   node_fault},
  {"listen", &o::listen, stay::node, "HOST:PORT", none, "address to listen on; port 0 picks one",
   address_fault},
  {"advertise", &o::advertise, stay::node, "HOST:PORT", none,
   "address that peers dial (default: this node's entry in --voters, else --listen)",
   address_fault},
  {"http", &o::http, stay::node, "HOST:PORT", none,
   "address of the HTTP server (dashboard, API, metrics, health); port 0 picks one", address_fault},
  {"http_hosts", &o::http_hosts, stay::node, "HOST,...", none,
   "more names that the HTTP server accepts as Host, such as a proxy's public name", host_fault, 0,
   64},
  {"http_calls", &o::http_calls, stay::node, "on|off", defaults{"off"},
   "let clients of the HTTP server call singletons with POST"},
  {"http_values", &o::http_values, stay::node, "on|off", defaults{"off"},
   "let the dashboard and the HTTP API show the values of saved state"},
  {"health", &o::health, stay::node, "HOST:PORT", none,
   "address that serves only /livez and /readyz, over plain HTTP, for probes", fixed_address_fault},
  {"standby", &o::standby, stay::node, "on|off", defaults{"off"},
   "replicate the log without voting, ready to become a voter: see 'paxtor members'"},
  {"labels", &o::labels, stay::node, "KEY=VALUE,...", none,
   "labels that singletons can require of their host", label_fault, 0,
   registry::max_labels - 1}, // one is the node's own
  {"capacity", &o::capacity, stay::node, "N", defaults{"0"},
   "maximum number of singletons to host; 0: no limit"},
  {"drain_on_sigterm", &o::drain_on_sigterm, stay::node, "TIME", defaults{"0s"},
   "grace period after SIGTERM, in which the node also waits for a successor (0s: 8s, and no wait)",
   nullptr, 0, in_ms(std::chrono::hours{24})},
  {"shutdown_delay", &o::shutdown_delay, stay::node, "TIME", defaults{"0s"},
   "when the node stops, keep serving until /readyz has failed for this long", nullptr, 0,
   in_ms(std::chrono::hours{1})},
  {"handle_buffer", &o::handle_buffer, stay::node, "SIZE", defaults{"16MiB"},
   "if lowered, limits what waits in one singleton's handle and mailbox; else memory does", nullptr,
   mib, 4 * gib},
  {"move_timeout", &o::move_timeout, stay::node, "TIME", defaults{"30s"},
   "how long a move or a passivation waits for a singleton that makes no progress", nullptr, 100,
   in_ms(std::chrono::hours{24})},
  {"rebalance_after", &o::rebalance_after, stay::node, "TIME", defaults{"0s"},
   "for voters: even out the singletons when the hosts have been the same this long (0s: off)",
   nullptr, 0, in_ms(std::chrono::hours{24})},
  {"slow_request", &o::slow_request, stay::node, "TIME", defaults{"1s"},
   "record the requests that take this long at this node's singletons (0s: off)", nullptr, 0,
   in_ms(std::chrono::hours{24})},
  {"ttl", &o::ttl, stay::command, "TIME", defaults{"3s"},
   "lease duration: how long an unreachable node keeps its locks", nullptr, in_ms(session::min_ttl),
   in_ms(session::max_ttl)},
  {"min_ttl", &o::min_ttl, stay::node, "TIME", defaults{"0s"},
   "for voters: the shortest ttl that a client node may choose (0s: --ttl, but at most 2s)",
   nullptr, 0, in_ms(session::max_ttl)},
  {"max_ttl", &o::max_ttl, stay::node, "TIME", defaults{"0s"},
   "for voters: the longest ttl that a client node may choose (0s: --ttl)", nullptr, 0,
   in_ms(session::max_ttl)},
  // A node is patient: a person starts the nodes of a new cluster one after the other.
  // A year is for ever, and can be added to a time.
  {"join_timeout", &o::join_timeout, stay::command, "TIME",
   defaults{.library = "15s", .node = "5min", .owner = "5s", .command = "5s"},
   "give up joining after this time", nullptr, 0, in_ms(std::chrono::hours{365 * 24})},
  {"data_dir", &o::data_dir, stay::node, "DIR", none,
   "this node's data directory, where a voter stores its log; a voter needs this or --memory"},
  {"memory", &o::memory, stay::node, "on|off", defaults{"off"},
   "for a voter without --data-dir: keep the log in memory, and lose it when the process exits"},
  {"first_start", &o::first_start, stay::node, "on|off", defaults{"off"},
   "no earlier cluster can exist at these addresses, so a new one grants without waiting"},
  {"token_floor", &o::token_floor, stay::node, "N", defaults{"0"},
   "the lowest fencing token to grant, if the time of day is no safe start for tokens"},
  {"history", &o::history, stay::node, "SIZE", defaults{"64MiB"},
   "size limit of a voter's lock history, or 'off'", nullptr, mib, 64 * gib},
  {"state_cache", &o::state_cache, stay::node, "SIZE", defaults{"32MiB"},
   "memory in which a voter caches the saved state that is on its disk", nullptr, mib, 64 * gib},
  {"disk_reserve", &o::disk_reserve, stay::node, "SIZE", defaults{"256MiB"},
   "free disk space below which a voter lets no saved state grow, or 'off'", nullptr, mib,
   mib* gib},
  {"tls_certificate", &o::tls_certificate, stay::command, "FILE", none,
   "PEM file of this node's certificate; TLS needs the next two as well"},
  {"tls_key", &o::tls_key, stay::command, "FILE", none, "PEM file of its private key"},
  {"tls_ca", &o::tls_ca, stay::command, "FILE", none,
   "PEM file of the authority that signed all nodes' certificates"},
  {"tls_crl", &o::tls_crl, stay::command, "FILE", none,
   "file of the authority's revocation lists, in PEM or DER"},
  {"tls_names", &o::tls_names, stay::command, "on|off", defaults{"on"},
   "require each node's name in its certificate: URI:paxtor://CLUSTER/NODE"},
  {"require_operator", &o::require_operator, stay::node, "on|off", defaults{"auto"},
   "for all voters: drains, backups and other operators' calls need an operator's certificate; "
   "on with TLS, unless you set it to off"},
  {"insecure", &o::insecure, stay::command, "on|off", defaults{"off"},
   "without certificates: admit every account, and allow plain TCP beyond loopback"},
  // Others wait only for the end of a process that holds something.
  {"guardian", &o::guardian, stay::owner, "on|off", defaults{.library = "on", .command = "off"},
   "tell the cluster at once when this process dies"},
  {"guardian_program", &o::guardian_program, stay::owner, "FILE", none,
   "path of paxtor-guardian (default: next to this program, else in PATH)"},
  // A command that fails says one clear line; the log is for those who ask for it.
  {"log_level", &o::log_level, stay::command, "LEVEL",
   defaults{.library = "warn", .owner = "off", .command = "off"}, level_names, level_fault},
  {"log_format", &o::log_format, stay::command, "FORMAT", defaults{"text"},
   "text, or json for one object on each line", log_format_fault},
};

/// A member that node_options gets does not compile here: give it a row above, then name it.
[[maybe_unused]] auto members_of(node_options& x) {
  auto& [cluster, name, listen, advertise, http, voters, standby, labels, capacity, ttl,
         join_timeout, data_dir, memory, history, tls_certificate, tls_key, tls_ca, tls_names,
         insecure, guardian, guardian_program, guardian_awaits, log_level, first_start, token_floor,
         drain_on_sigterm, http_hosts, handle_buffer, move_timeout, tls_crl, require_operator,
         health, min_ttl, max_ttl, state_cache, disk_reserve, log_format, http_calls, http_values,
         alone, slow_request, rebalance_after, shutdown_delay] = x;
  return std::tie(cluster, name, listen, advertise, http, voters, standby, labels, capacity, ttl,
                  join_timeout, data_dir, memory, history, tls_certificate, tls_key, tls_ca,
                  tls_names, insecure, guardian, guardian_program, guardian_awaits, log_level,
                  first_start, token_floor, drain_on_sigterm, http_hosts, handle_buffer,
                  move_timeout, tls_crl, require_operator, health, min_ttl, max_ttl, state_cache,
                  disk_reserve, log_format, http_calls, http_values, alone, slow_request,
                  rebalance_after, shutdown_delay);
}
static_assert(
  std::tuple_size_v<decltype(members_of(std::declval<node_options&>()))> == std::size(table) + 1,
  "each member of node_options but guardian_awaits has a row of the table");

/// What each type of member wants, in the order of option::member.
constexpr std::string_view wanted[] = {"a string",
                                       R"(a list of strings, such as ["a=1", "b=2"] or "a=1,b=2")",
                                       "a non-negative number",
                                       R"(a duration such as "500ms", "3s" or "2min")",
                                       "true or false (on or off)",
                                       "true or false (on or off), or auto"};
static_assert(std::size(wanted) == std::variant_size_v<option::member>);

bool take(const json& value, std::string& to) {
  if (value.is_string())
    to = value.get<std::string>();
  return value.is_string();
}

bool take(const json& value, std::vector<std::string>& to) {
  to.clear();
  for (const auto& [name, item] : value.items()) {
    if (!value.is_structured() || !item.is_string())
      return false;
    to.push_back((value.is_object() ? name + "=" : std::string{})
                 + std::string{trimmed(item.get_ref<const std::string&>())});
  }
  return value.is_structured();
}

bool take(const json& value, std::uint64_t& to) {
  if (value.is_string()) {
    const auto& text = value.get_ref<const std::string&>();
    const auto* const end = text.data() + text.size();
    const auto read = std::from_chars(text.data(), end, to);
    return read.ec == std::errc{} && read.ptr == end;
  }
  if (!value.is_number_integer() || value < 0)
    return false;
  to = value.get<std::uint64_t>();
  return true;
}

bool take(const json& value, milliseconds& to) {
  const auto time = parse_duration(value.is_string() ? value.get<std::string>() : "");
  if (time)
    to = *time;
  return bool{time};
}

bool take(const json& value, bool& to) {
  const auto typed = value.is_string() ? value.get<std::string>() : std::string{};
  const auto text = value.is_boolean() ? value.dump() : ascii_lower(typed);
  to = text == "true" || text == "on" || text == "yes" || text == "1";
  return to || text == "false" || text == "off" || text == "no" || text == "0";
}

bool take(const json& value, auto_switch& to) {
  bool is_on = false;
  const bool is_chosen = take(value, is_on);
  to = is_chosen ? auto_switch{is_on} : auto_switch{};
  return is_chosen || value == "auto";
}

/// Empty: there are none.
std::string bounds_of(const option& what) {
  if (what.form == "SIZE")
    return std::to_string(what.least / mib) + "MiB to " + std::to_string(what.most / gib) + "GiB";
  if (std::holds_alternative<milliseconds node_options::*>(what.where))
    return duration_text(milliseconds{what.least}) + " to "
           + duration_text(milliseconds{what.most});
  if (std::holds_alternative<std::vector<std::string> node_options::*>(what.where))
    return "at most " + std::to_string(what.most);
  return {};
}

std::string size_fault(const option& what, const std::string& text) {
  const bool may_be_off =
    what.where == option::member{&o::history} || what.where == option::member{&o::disk_reserve};
  const std::string or_off = may_be_off ? ", or off" : "";
  if (text == "off" && !or_off.empty())
    return {};
  const auto size = parse_bytes(text);
  if (!size)
    return size.why() + or_off;
  if (std::cmp_less(*size, what.least) || std::cmp_greater(*size, what.most))
    return text + " is out of range: choose " + bounds_of(what) + or_off;
  return {};
}

std::string fault_of(const option& what, const std::string& text) {
  if (what.form == "SIZE")
    return size_fault(what, text);
  if (what.is_path())
    return path_fault(text);
  return what.fault == nullptr ? std::string{} : what.fault(text);
}

std::string fault_of(const option& what, const std::vector<std::string>& list) {
  if (static_cast<std::int64_t>(list.size()) > what.most)
    return std::to_string(list.size()) + " entries are too many: at most "
           + std::to_string(what.most) + " are allowed";
  std::set<std::string> names;
  for (const auto& entry : list) {
    if (auto why = what.fault(entry); !why.empty())
      return why;
    const auto name = entry.substr(0, entry.find('='));
    if (!names.insert(name).second)
      return "'" + name + "' twice: keep one";
  }
  return {};
}

std::string fault_of(const option& what, milliseconds time) {
  if (time.count() >= what.least && time.count() <= what.most)
    return {};
  return duration_text(time) + " is out of range: choose " + bounds_of(what);
}

/// Numbers and flags have no bounds but their type's.
std::string fault_of(const option&, std::uint64_t) {
  return {};
}

json shown(milliseconds time) {
  return duration_text(time);
}

json shown(auto_switch value) {
  return value == auto_switch{} ? json("auto") : json(static_cast<bool>(value));
}

template <class T>
json shown(const T& value) {
  return value;
}

} // namespace

std::string_view option::defaults::of(stay kind) const {
  const auto own = kind == stay::node ? node : kind == stay::owner ? owner : command;
  return own.empty() ? library : own;
}

std::string option::dashed() const {
  std::string result{name};
  std::replace(result.begin(), result.end(), '_', '-');
  return result;
}

std::string option::variable() const {
  return "PAXTOR_" + ascii_upper(name);
}

bool option::is_flag() const {
  return form == "on|off" && usual.library != "on";
}

bool option::is_path() const {
  return form == "FILE" || form == "DIR";
}

std::string option::explain(std::string_view default_value) const {
  std::string text{help};
  if (const auto bounds = bounds_of(*this); !bounds.empty())
    text += "; " + bounds;
  if (!is_flag() && !default_value.empty())
    text += " (default: " + std::string{default_value} + ")";
  return text;
}

std::string option::read(const json& value, node_options& out) const {
  if (value.is_string()) {
    const auto& text = value.get_ref<const std::string&>();
    if (std::holds_alternative<std::vector<std::string> node_options::*>(where)) {
      if (const auto start = trimmed(text); start.starts_with('[') || start.starts_with('{')) {
        const auto inner = parse_exact_json(text, max_term_depth);
        return inner ? read(*inner, out) : inner.why();
      }
      const bool has_pairs = form.find('=') != std::string_view::npos;
      return read(json(has_pairs ? split_pairs(text) : split_words(text)), out);
    }
    if (const auto bare = is_path() ? path_without_line_end(text) : without_line_end(text);
        bare != text)
      return read(json(bare), out);
  }
  return std::visit(
    [&](auto member) -> std::string {
      if (!take(value, out.*member))
        return "want " + std::string{wanted[where.index()]} + ", have "
               + shortened(json_text(value));
      if (value == "")
        return "empty: write " + std::string{form} + ", or leave it out";
      return shortened(fault_of(*this, out.*member));
    },
    where);
}

json option::write(const node_options& from) const {
  return std::visit([&](auto member) { return shown(from.*member); }, where);
}

std::string option::check(const node_options& of) const {
  return std::visit([&](auto member) { return fault_of(*this, of.*member); }, where);
}

void open_log_as(const node_options& options) {
  net::set_format(options.log_format == "json" ? net::log_format::json : net::log_format::text);
  if (net::level least{}; net::parse_level(options.log_level, least))
    net::set_level(least);
}

std::span<const option> all_options() {
  return table;
}

node_options default_options(stay kind) {
  node_options result;
  for (const auto& one : table) {
    const std::string text{one.usual.of(kind)};
    if (text.empty())
      continue;
    const auto why = one.read(text, result);
    PAXTOR_CHECK("an option takes its own default", why.empty());
  }
  return result;
}

const option* find_option(std::string_view name) {
  const auto* const found =
    std::find_if(std::begin(table), std::end(table), [&](const auto& x) { return x.name == name; });
  return found == std::end(table) ? nullptr : found;
}

std::string suggest_option(std::string_view typed, bool dashed) {
  std::vector<std::string> names;
  for (const auto& one : table)
    names.push_back(dashed ? one.dashed() : std::string{one.name});
  const auto near = nearest(typed, names);
  return near.empty() ? "the options are: " + join_text(names, ", ")
                      : "did you mean \"" + near + "\"?";
}

} // namespace paxtor::actors
