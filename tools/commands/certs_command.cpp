/// `paxtor certs`: an authority for a cluster, its certificates, and a check of TLS files.

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <memory>
#include <set>

#include <CLI/CLI.hpp>
#include <sys/stat.h>

#include "actors/config/plan.hpp"
#include "net/links/hello.hpp"
#include "tools/certs/authority.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct certs_args {
  std::string dir = "certs";
  int days = usual_certificate_days;
  /// `authority` takes only the voters and the cluster from it.
  settings given;
  std::string role;
  std::vector<std::string> names;
  std::vector<std::string> addresses;
  bool new_key = false;
  bool with_authority = false;
  bool old_keys = false;
};

std::string iso_date(std::chrono::sys_seconds time) {
  return to_string(wall_time{time});
}

std::vector<std::string> checked_addresses(const certs_args& args) {
  node_options parsed;
  const auto why = actors::find_option("http_hosts")->read(join_text(args.addresses, ","), parsed);
  if (!why.empty())
    throw failure{"--address: " + why, exit_usage};
  return parsed.http_hosts;
}

/// Takes "certs/a/" for "a", as a shell completes it.
std::vector<std::string> holder_names(const certs_args& args) {
  std::vector<std::string> names;
  const auto prefix = (std::filesystem::path{args.dir} / "").string();
  for (const auto& word : args.names)
    for (auto name : split(word, ',')) {
      if (name.starts_with(prefix))
        name.erase(0, prefix.size());
      if (name.ends_with('/'))
        name.pop_back();
      if (std::ranges::find(names, name) == names.end())
        names.push_back(std::move(name));
    }
  // As from an unset variable. It must not come to mean "all".
  if (names.empty() && !args.names.empty())
    throw failure{"the name is empty", exit_usage};
  return names;
}

/// An empty `names` prints all.
void print_holders(const certificate_authority& authority, const certs_args& args,
                   const std::vector<std::string>& names) {
  const auto today = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  table out{{"NAME", "ROLE", "STATE", "EXPIRES", "FOLDER"}};
  for (const auto& entry : authority.holders()) {
    if (!names.empty() && std::ranges::find(names, entry.name) == names.end())
      continue;
    const auto* const state = entry.revoked ? "revoked" : entry.ends <= today ? "expired" : "valid";
    const auto folder = (std::filesystem::path{args.dir} / entry.name).string();
    if (args.given.json)
      print_json({{"name", entry.name},
                  {"role", entry.role},
                  {"state", state},
                  {"expires", iso_date(entry.ends)},
                  {"folder", folder}});
    out.add({entry.name, entry.role, state, net::date_text(entry.ends), folder});
  }
  if (!args.given.json)
    out.print(std::cout);
  if (authority.ends() < today + std::chrono::days{args.days} - std::chrono::hours{1})
    mention("no certificate works beyond the authority's end, " + net::date_text(authority.ends())
            + ": 'paxtor certs renew --authority' extends it");
}

int finish_certs(const certs_args& args, const std::string& next_step) {
  if (!args.given.json)
    std::cout << '\n' << printable(next_step) << '\n';
  return exit_ok;
}

int run_certs_authority(const certs_args& args) {
  const auto options = args.given.resolve(stay::command, {});
  if (!options)
    throw failure{options.why(), exit_usage};
  nlohmann::json shared{{"cluster", options->cluster}, {"require_operator", true}};
  std::vector<holder> voters;
  std::set<std::string> addresses;
  for (const auto& voter : options->voters) {
    const auto name = voter.substr(0, voter.find('='));
    const auto address = voter.substr(name.size() + 1);
    if (!addresses.insert(address).second)
      throw failure{"--voters: two voters have the address " + address, exit_usage};
    shared["voters"][name] = address;
    voters.push_back({name, "voter", {net::parse_endpoint(address)->host}});
  }
  const auto authority =
    certificate_authority::create(args.dir, shared, voters, std::chrono::days{args.days});
  print_holders(authority, args, {});
  return finish_certs(args, "Copy each folder to its voter's machine. Keep "
                              + (std::filesystem::path{args.dir} / "ca.key").string()
                              + " secret: it can issue any certificate.");
}

int run_certs_issue(const certs_args& args) {
  const auto addresses = checked_addresses(args);
  if ((args.role == "client" || args.role == "reader") && !addresses.empty())
    throw failure{"a " + args.role + " does not listen, so it has no --address: issue a host",
                  exit_usage};
  const auto names = holder_names(args);
  std::vector<holder> holders;
  holders.reserve(names.size());
  for (const auto& name : names)
    holders.push_back({name, args.role, addresses});
  auto authority = certificate_authority::open(args.dir);
  authority.issue(holders, std::chrono::days{args.days});
  print_holders(authority, args, names);
  return finish_certs(args, "Copy the folder to where it is used, and give its paxtor.json to "
                            "--config or PAXTOR_CONFIG. Your own program ignores that file: "
                            "set PAXTOR_TLS_CERTIFICATE, PAXTOR_TLS_KEY, PAXTOR_TLS_CA and "
                            "PAXTOR_TLS_CRL.");
}

int run_certs_renew(const certs_args& args) {
  const certificate_authority::renewal renewal{std::chrono::days{args.days}, args.new_key,
                                               checked_addresses(args)};
  auto names = holder_names(args);
  if (names.empty() && (args.new_key || !args.addresses.empty()))
    throw failure{"--new-key and --address need the names of the certificates", exit_usage};
  auto authority = certificate_authority::open(args.dir);
  if (names.empty())
    for (const auto& entry : authority.holders())
      if (!entry.revoked)
        names.push_back(entry.name);
  if (args.with_authority)
    authority.renew_itself(std::chrono::days{std::max(args.days, usual_authority_days)});
  authority.renew(names, renewal);
  print_holders(authority, args, names);
  return finish_certs(
    args, args.new_key ? "node.key was replaced. Copy it and the *.pem files to their machine. "
                         "The old key works until you run 'paxtor certs revoke --old-keys'."
                       : "Copy the *.pem files of each folder to its machine. Running nodes "
                         "reload them.");
}

int run_certs_revoke(const certs_args& args) {
  const auto names = holder_names(args);
  auto authority = certificate_authority::open(args.dir);
  const auto count = authority.revoke(names, args.old_keys);
  print_holders(authority, args, names);
  return finish_certs(args, "Certificates added to the list: " + std::to_string(count) + ". Copy "
                              + (std::filesystem::path{args.dir} / "crl.pem").string()
                              + " to every voter and host, and to every node that serves HTTP: it "
                                "has no effect before that.");
}

int run_certs_list(const certs_args& args) {
  print_holders(certificate_authority::open(args.dir), args, {});
  return exit_ok;
}

// -- check ----------------------------------------------------------------------------------------

struct certs_check_args {
  settings given;
  std::string folder;
};

node_options options_to_check(const certs_check_args& args) {
  auto given = args.given;
  node_options usual;
  usual.voters = {"=:"}; // The files can be checked without a cluster.
  if (!args.folder.empty()) {
    const std::filesystem::path folder{args.folder};
    std::error_code ignored;
    if (!std::filesystem::is_directory(folder, ignored))
      throw failure{args.folder
                      + " is not a folder: name single files with --config, or with "
                        "--tls-certificate, --tls-key and --tls-ca",
                    exit_usage};
    // As flags, so that the variables of another folder do not count.
    for (const auto& [key, file] : {std::pair{"tls_certificate", "node.pem"},
                                    {"tls_key", "node.key"},
                                    {"tls_ca", "ca.pem"},
                                    {"tls_crl", "crl.pem"}})
      if (file != std::string_view{"crl.pem"} || std::filesystem::exists(folder / file, ignored))
        given.flags.try_emplace(key, std::vector{(folder / file).string()});
    if (given.config_file.empty() && std::filesystem::exists(folder / "paxtor.json", ignored))
      given.config_file = (folder / "paxtor.json").string();
  }
  const auto options = given.resolve(stay::node, usual);
  if (!options)
    throw failure{options.why(), exit_usage};
  if (options->tls_certificate.empty() && options->tls_key.empty() && options->tls_ca.empty())
    throw failure{"there is nothing to check: give a FOLDER, --config, or --tls-certificate, "
                  "--tls-key and --tls-ca",
                  exit_usage};
  return *options;
}

/// Without a node's name, it only asks that the certificate is good for some node.
net::tls_needs needs_to_check(const node_options& options) {
  const auto voters = net::listed_in(options.voters);
  const bool listed = std::ranges::count(voters, options.name, &paxos::member::name) > 0;
  auto needs = actors::tls_needs_of(options, listed || options.standby, listed);
  if (options.name.empty() && options.tls_names)
    needs.check_names = [cluster = options.cluster, voters](const auto& names) -> std::string {
      if (net::may_join(names, cluster, [&voters] { return std::vector{voters}; }))
        return {};
      return "has no name for the cluster '" + cluster + "': correct --cluster, or "
             + net::remedy(cluster, {}, false);
    };
  return needs;
}

int run_certs_check(const certs_check_args& args) {
  const auto options = options_to_check(args);
  const auto loaded = net::load_credentials(
    {options.tls_certificate, options.tls_key, options.tls_ca, options.tls_crl});
  std::vector<std::string> problems;
  std::vector<std::string> warnings;
  std::vector<std::pair<std::string, std::string>> rows;
  nlohmann::json report{{"subject", nullptr},
                        {"issuer", nullptr},
                        {"names", nullptr},
                        {"expires", nullptr},
                        {"operator", nullptr}};
  if (loaded) {
    auto own = *loaded;
    if (const auto revocations = actors::load_revocations(options); !revocations)
      problems.push_back(revocations.why());
    else if (auto warning = (*revocations)->enforce(own); !warning.empty())
      warnings.push_back(std::move(warning));
    for (const auto& fault : net::find_faults(own, needs_to_check(options)))
      problems.push_back(fault.text);
    const auto& certificate = own.chain.front();
    const auto profile = profile_of(certificate);
    auto names = profile.uris;
    names.insert(names.end(), profile.hosts.begin(), profile.hosts.end());
    const auto issuer = net::name_text(X509_get_issuer_name(certificate.get()));
    const auto operator_name = net::operator_in(profile.uris, options.cluster);
    const auto end = net::first_expiry(own);
    report.update({{"subject", profile.common_name},
                   {"issuer", issuer},
                   {"names", names},
                   {"expires", iso_date(end.at)}});
    if (!operator_name.empty())
      report["operator"] = operator_name;
    rows = {{"subject", profile.common_name},
            {"issuer", issuer},
            {"names", show(join_text(names, ", "))},
            {"expires", net::date_text(end.at)},
            {"operator", operator_name.empty() ? "no" : "yes, as " + operator_name}};
    const auto left =
      end.at - std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
    if (left.count() > 0 && left < std::chrono::days{net::warn_days})
      warnings.push_back(end.subject + " expires on " + net::date_text(end.at) + ": renew it");
    if (struct stat key{}; problems.empty() && ::stat(options.tls_key.c_str(), &key) == 0
                           && (key.st_mode & S_IRWXO) != 0)
      warnings.push_back("the key " + options.tls_key
                         + " is open to all users: run chmod 600 on it");
  } else {
    problems.push_back(loaded.why());
  }
  if (args.given.json) {
    report.update({{"ok", problems.empty()}, {"problems", problems}, {"warnings", warnings}});
    print_json(report);
  } else {
    for (const auto& [label, value] : rows)
      std::cout << pad(label, 10) << printable(value) << '\n';
    for (const auto& warning : warnings)
      std::cout << pad("warning", 10) << printable(warning) << '\n';
    if (problems.empty())
      std::cout << "The files are good.\n";
    flush_output();
  }
  for (const auto& text : problems)
    complain(text, exit_failure);
  return problems.empty() ? exit_ok : exit_failure;
}

// -- the command line -----------------------------------------------------------------------------

auto add_authority_user(CLI::App& group, command_line& line, const char* name, const char* help,
                        int (*run)(const certs_args&)) {
  auto args = std::make_shared<certs_args>();
  auto* sub = group.add_subcommand(name, help);
  sub->add_option("--dir", args->dir, "the authority's directory")
    ->type_name("DIR")
    ->capture_default_str();
  sub->add_flag("--json", args->given.json, "print one line of JSON for each certificate");
  sub->callback([args, run, &line] { line.chosen = [args, run] { return run(*args); }; });
  return std::pair{sub, args};
}

void add_days_option(CLI::App& sub, certs_args& args, const std::string& subject) {
  constexpr int most_days = 36500;
  const auto take = [&args](const std::string& text) {
    const bool is_number = !text.empty() && text.size() <= 5
                           && text.find_first_not_of("0123456789") == std::string::npos;
    args.days = is_number ? std::stoi(text) : 0;
    if (args.days < 1 || args.days > most_days)
      throw CLI::ValidationError{"--days", "'" + text + "' is not a number from 1 to "
                                             + std::to_string(most_days)};
  };
  sub
    .add_option_function<std::string>(
      "--days", take, "how long " + subject + " valid (default: " + std::to_string(args.days) + ")")
    ->type_name("N");
}

void add_address_option(CLI::App& sub, certs_args& args, const char* help) {
  sub.add_option("--address", args.addresses, help)->type_name("HOST,...")->allow_extra_args(false);
}

void add_certs_authority(CLI::App& group, command_line& line) {
  const auto [sub, args] =
    add_authority_user(group, line, "authority", "Make an authority, and the voters' certificates",
                       run_certs_authority);
  for (const std::string key : {"voters", "cluster"}) {
    const auto* const option = actors::find_option(key);
    sub
      ->add_option_function<std::string>(
        "--" + key, [to = args, key](const std::string& text) { to->given.flags[key] = {text}; },
        option->explain(option->usual.library))
      ->type_name(std::string{option->form});
  }
  args->days = usual_authority_days;
  add_days_option(*sub, *args, "the authority is");
  sub->footer(
    R"(Each voter gets a folder with its key, its certificate and a paxtor.json that turns on TLS
and require_operator. An existing authority is never overwritten.

Example:
  paxtor certs authority --voters a=10.0.0.1:4800,b=10.0.0.2:4800,c=10.0.0.3:4800)");
}

void add_certs_issue(CLI::App& group, command_line& line) {
  const auto [sub, args] = add_authority_user(
    group, line, "issue", "Issue certificates for voters, hosts, clients, readers or operators",
    run_certs_issue);
  sub->add_option("ROLE", args->role, "voter, host, client, reader or operator")
    ->required()
    ->check(CLI::IsMember({"voter", "host", "client", "reader", "operator"}).description(""));
  sub->add_option("NAME", args->names, "a voter's name, or any name for a service or person")
    ->required();
  add_address_option(*sub, *args, "DNS names or IP addresses of its HTTPS server");
  add_days_option(*sub, *args, "the certificates are");
  sub->footer(
    R"(A voter may vote, or be a standby, under its NAME. A host listens: it runs singletons, or
serves HTTPS. A client takes locks, calls singletons and reads. An operator may also drain
nodes, change the voters, force a release and save a backup. A reader, such as Prometheus,
changes nothing and sees no values. An existing key is never overwritten.

Example:
  paxtor certs issue operator alice)");
}

void add_certs_renew(CLI::App& group, command_line& line) {
  const auto [sub, args] =
    add_authority_user(group, line, "renew", "Renew certificates", run_certs_renew);
  sub->add_option("NAME", args->names, "the certificates (default: all that are not revoked)");
  sub->add_flag("--new-key", args->new_key, "also replace node.key");
  sub->add_flag("--authority", args->with_authority, "first extend the authority to ten years");
  add_address_option(*sub, *args, "more DNS names or IP addresses for HTTPS");
  add_days_option(*sub, *args, "the certificates are");
  sub->footer(
    R"(A renewal keeps the key, the role and the names. The earlier certificate stays valid.

Example:
  paxtor certs renew)");
}

void add_certs_revoke(CLI::App& group, command_line& line) {
  const auto [sub, args] = add_authority_user(
    group, line, "revoke", "Put certificates on the revocation list", run_certs_revoke);
  sub->add_option("NAME", args->names, "revoke all certificates of this name")->required();
  sub->add_flag("--old-keys", args->old_keys, "only those from before 'renew --new-key'");
  sub->footer(
    R"(Copy crl.pem to every voter and host afterwards, and to every node that serves HTTP.
Within seconds, they close the connections of revoked certificates.

Example:
  paxtor certs revoke alice)");
}

void add_certs_check(CLI::App& group, command_line& line) {
  auto args = std::make_shared<certs_check_args>();
  auto* sub = group.add_subcommand("check", "Say what is wrong with a node's TLS files");
  sub->add_option("FOLDER", args->folder,
                  "a folder of 'paxtor certs' (default: the files that the settings name)");
  args->given.add_to(*sub, stay::node);
  sub->callback([args, &line] { line.chosen = [args] { return run_certs_check(*args); }; });
  sub->footer(
    R"(Takes the settings of 'paxtor node', and makes the checks of its start. It needs no cluster,
and works with the files of any authority. Status 1 if something is wrong.

Example:
  paxtor certs check certs/a)");
}

} // namespace

void add_certs_command(CLI::App& app, command_line& line) {
  auto* group = app.add_subcommand("certs", "Make, renew, revoke and check TLS certificates");
  group->require_subcommand(1);
  group->footer(R"(Example:
  paxtor certs authority --voters a=10.0.0.1:4800,b=10.0.0.2:4800,c=10.0.0.3:4800
  paxtor certs issue operator alice)");
  add_certs_authority(*group, line);
  add_certs_issue(*group, line);
  add_certs_renew(*group, line);
  add_certs_revoke(*group, line);
  add_authority_user(*group, line, "list", "List the certificates and their ends", run_certs_list)
    .first->footer("Example:\n  paxtor certs list");
  add_certs_check(*group, line);
}

} // namespace paxtor::tools
