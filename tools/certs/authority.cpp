#include "tools/certs/authority.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <random>
#include <set>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/config/option_table.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/storage/directory_sync.hpp"
#include "net/links/hello.hpp"
#include "tools/cli/config_file.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/settings.hpp"

namespace paxtor::tools {

namespace {

namespace fs = std::filesystem;

constexpr mode_t secret_file_mode = 0600;
constexpr mode_t public_file_mode = 0644;

failure cannot_use(const std::string& action, const fs::path& path) {
  return {"cannot " + action + " " + path.string() + ": " + net::errno_text(errno),
          exit_unavailable};
}

/// Also true for a link that leads nowhere.
bool is_taken(const fs::path& path) {
  struct stat ignored {};
  return ::lstat(path.c_str(), &ignored) == 0;
}

void make_directory(const fs::path& path, mode_t mode) {
  if (!is_taken(path)
      && (!storage::create_synced_directory(path, mode) || ::chmod(path.c_str(), mode) != 0))
    throw cannot_use("create", path);
}

/// A node that reads the file meanwhile gets the old or the new content.
void replace_file(const fs::path& path, const std::string& content, mode_t mode) {
  auto temporary = (path.parent_path() / ".new-XXXXXX").string();
  const net::channel file{::mkostemp(temporary.data(), O_CLOEXEC)};
  if (file.fd() < 0)
    throw cannot_use("write", path);
  // The node that uses the file may run as its owner. Only root can keep that.
  if (struct stat old{}; ::stat(path.c_str(), &old) == 0) {
    [[maybe_unused]] const auto kept = ::fchown(file.fd(), old.st_uid, old.st_gid);
  }
  errno = ENOSPC; // A short write sets none.
  if (::write(file.fd(), content.data(), content.size()) != static_cast<ssize_t>(content.size())
      || ::fchmod(file.fd(), mode) != 0 || ::fsync(file.fd()) != 0
      || ::rename(temporary.c_str(), path.c_str()) != 0) {
    const auto cause = errno;
    ::unlink(temporary.c_str());
    errno = cause;
    throw cannot_use("write", path);
  }
  // Else a power cut could undo a revocation that was reported. Not all file systems can do it.
  if (!storage::sync_directory(path.parent_path()) && errno != EINVAL)
    throw cannot_use("sync", path.parent_path());
}

net::pem_content read_own(const std::string& label, const fs::path& path, net::pem_kind wanted) {
  const auto content = net::read_pem(label, path.string(), wanted);
  if (!content)
    throw failure{content.why(), exit_unavailable};
  return *content;
}

void check_holder_name(const std::string& name) {
  const auto fits = [&](char c) {
    return is_ascii_alphanumeric(c) || c == '.' || c == '-' || c == '_';
  };
  if (name.empty() || name.size() > max_holder_name_bytes || !is_ascii_alphanumeric(name.front())
      || !std::ranges::all_of(name, fits))
    throw failure{"'" + name + "' cannot name a certificate: use up to "
                    + std::to_string(max_holder_name_bytes)
                    + " letters, digits, '.', '-' and '_', and begin with a letter or digit",
                  exit_usage};
  if (name.ends_with(".pem") || name.ends_with(".key") || name.ends_with(".json"))
    throw failure{"'" + name + "' looks like a file: give the name of a node or a person",
                  exit_usage};
}

void add_hosts(certificate_profile& profile, const std::vector<std::string>& addresses) {
  for (auto host : addresses) {
    // A certificate has neither a final dot nor the zone of an IPv6 address.
    host = host.substr(0, host.find('%'));
    if (host.ends_with('.'))
      host.pop_back();
    if (std::ranges::find(profile.hosts, host) == profile.hosts.end())
      profile.hosts.push_back(std::move(host));
    profile.is_server = true;
  }
}

certificate_profile profile_for(const holder& wanted, const std::string& cluster) {
  const auto uri = [&](std::string_view scheme, const std::string& name) {
    return net::certificate_uri(scheme, cluster, name);
  };
  certificate_profile profile{wanted.name, wanted.role};
  profile.uris.push_back(
    uri(wanted.role == "voter" ? net::node_scheme : net::client_scheme, wanted.name));
  // Commands generate their names.
  profile.uris.push_back(wanted.role == "reader" ? uri(net::reader_scheme, wanted.name)
                                                 : uri(net::node_scheme, "*"));
  if (wanted.role == "operator")
    profile.uris.push_back(uri(net::operator_scheme, wanted.name));
  add_hosts(profile, wanted.addresses);
  if (wanted.role == "voter" || wanted.role == "host")
    add_hosts(profile, {"localhost", "127.0.0.1", "::1"});
  return profile;
}

std::string settings_for(const certificate_profile& profile, nlohmann::json settings) {
  if (profile.unit == "voter")
    settings["name"] = profile.common_name;
  const std::string here{config_dir_prefix};
  settings["tls_certificate"] = here + "node.pem";
  settings["tls_key"] = here + "node.key";
  settings["tls_ca"] = here + "ca.pem";
  settings["tls_crl"] = here + "crl.pem";
  return settings.dump(2) + "\n";
}

nlohmann::json read_settings(const fs::path& path) {
  const auto entries = read_config(path.string());
  if (!entries)
    throw failure{entries.why(), exit_usage};
  nlohmann::json settings{{"cluster", node_options{}.cluster}};
  for (const auto& entry : *entries) {
    const auto* const option = actors::find_option(entry.key);
    node_options ignored;
    const auto why = option != nullptr ? option->read(entry.value, ignored)
                                       : "unknown key; " + actors::suggest_option(entry.key);
    if (!why.empty())
      throw failure{entry.origin + ": \"" + entry.key + "\": " + why, exit_usage};
    settings[entry.key] = entry.value;
  }
  return settings;
}

} // namespace

certificate_authority::certificate_authority(fs::path dir)
    : dir_(std::move(dir)), lock_(::open(dir_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
  if (lock_.fd() < 0)
    throw cannot_use("open", dir_);
  // Some network file systems have no locks, and that should not stop a single user.
  ::flock(lock_.fd(), LOCK_EX);
}

certificate_authority certificate_authority::create(const fs::path& dir,
                                                    const nlohmann::json& settings,
                                                    const std::vector<holder>& voters,
                                                    std::chrono::days lifetime) {
  for (const auto& voter : voters)
    check_holder_name(voter.name);
  make_directory(dir, 0700);
  certificate_authority made{dir};
  for (const auto* file : {"ca.key", "ca.pem", "crl.pem", "issued.pem", "paxtor.json"})
    if (is_taken(dir / file))
      throw failure{(dir / file).string()
                      + " exists, and is not overwritten: add to that authority with 'paxtor certs "
                        "issue', or choose another --dir",
                    exit_failure};
  made.check_new(voters);
  made.settings_ = settings;
  made.key_ = make_key();
  // Two authorities of one cluster must be told apart while one replaces the other.
  made.certificate_ = make_authority("Paxtor authority " + std::to_string(std::random_device{}()),
                                     made.key_, lifetime);
  made.revoked_ = make_revocation_list(nullptr, {}, made.certificate_, made.key_);
  replace_file(dir / "ca.key", to_pem(made.key_), secret_file_mode);
  replace_file(dir / "paxtor.json", settings.dump(2) + "\n", public_file_mode);
  made.publish();
  made.issue(voters, std::min(lifetime, std::chrono::days{usual_certificate_days}));
  return made;
}

certificate_authority certificate_authority::open(const fs::path& dir) {
  if (!is_taken(dir / "ca.key") && errno != EACCES)
    throw failure{"there is no authority in " + dir.string()
                    + ": name its directory with --dir, or make one with 'paxtor certs authority'",
                  exit_unavailable};
  certificate_authority found{dir};
  using net::pem_kind;
  found.key_ = read_own("the authority's key", dir / "ca.key", pem_kind::key).key;
  found.certificate_ =
    read_own("the authority", dir / "ca.pem", pem_kind::certificate).certificates.front();
  if (X509_check_private_key(found.certificate_.get(), found.key_.get()) != 1)
    throw failure{"ca.key does not belong to the first certificate of ca.pem in " + dir.string(),
                  exit_unavailable};
  found.revoked_ = read_own("the revocation list", dir / "crl.pem", pem_kind::revocation_list)
                     .revocation_lists.front();
  found.settings_ = read_settings(dir / "paxtor.json");
  const auto record =
    read_own("the record of issued certificates", dir / "issued.pem", pem_kind::certificate);
  for (const auto& certificate : record.certificates) {
    const auto name = profile_of(certificate).common_name;
    check_holder_name(name);
    found.issued_[name].push_back(certificate);
    found.issued_pem_ += to_pem(certificate);
  }
  return found;
}

void certificate_authority::check_new(const std::vector<holder>& holders) const {
  std::set<std::string> seen;
  for (const auto& wanted : holders) {
    const auto& name = wanted.name;
    check_holder_name(name);
    if (!seen.insert(name).second)
      throw failure{"'" + name + "' is named twice", exit_usage};
    if (issued_.contains(name))
      throw failure{"'" + name
                      + "' already has a certificate: use 'paxtor certs renew', with --new-key if "
                        "its key is lost or revoked, or choose another name",
                    exit_failure};
    if (is_taken(dir_ / name))
      throw failure{(dir_ / name).string() + " exists, and is not overwritten: move it away",
                    exit_failure};
  }
}

void certificate_authority::check_valid() const {
  if (ends() <= std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()))
    throw failure{"the authority has expired on " + net::date_text(ends())
                    + ": run 'paxtor certs renew --authority'",
                  exit_failure};
}

const std::vector<x509_ptr>& certificate_authority::certificates_of(const std::string& name) const {
  const auto found = issued_.find(name);
  if (found == issued_.end())
    throw failure{"'" + name + "' has no certificate of this authority: see 'paxtor certs list'",
                  exit_usage};
  return found->second;
}

void certificate_authority::hand_out(const certificate_profile& profile, const key_ptr& key,
                                     std::chrono::days lifetime) {
  const auto& name = profile.common_name;
  auto* const public_key = key ? key.get() : X509_get0_pubkey(certificates_of(name).back().get());
  const auto certificate = make_certificate(profile, public_key, lifetime, certificate_, key_);
  const auto folder = dir_ / name;
  make_directory(folder, 0755);
  // Recorded first, so that no certificate exists that cannot be revoked.
  issued_pem_ += to_pem(certificate);
  if (issued_pem_.size() > net::max_pem_bytes)
    throw failure{(dir_ / "issued.pem").string() + " is full: remove expired certificates from it",
                  exit_failure};
  replace_file(dir_ / "issued.pem", issued_pem_, public_file_mode);
  issued_[name].push_back(certificate);
  replace_file(folder / "ca.pem", to_pem(certificate_), public_file_mode);
  replace_file(folder / "crl.pem", to_pem(revoked_), public_file_mode);
  if (key)
    replace_file(folder / "node.key", to_pem(key), secret_file_mode);
  replace_file(folder / "node.pem", to_pem(certificate), public_file_mode);
  if (!is_taken(folder / "paxtor.json"))
    replace_file(folder / "paxtor.json", settings_for(profile, settings_), public_file_mode);
}

void certificate_authority::publish() const {
  std::vector<fs::path> folders{dir_};
  for (const auto& [name, certificates] : issued_)
    if (is_taken(dir_ / name))
      folders.push_back(dir_ / name);
  for (const auto& folder : folders) {
    replace_file(folder / "ca.pem", to_pem(certificate_), public_file_mode);
    replace_file(folder / "crl.pem", to_pem(revoked_), public_file_mode);
  }
}

void certificate_authority::issue(const std::vector<holder>& holders, std::chrono::days lifetime) {
  check_valid();
  check_new(holders);
  const auto cluster = settings_.at("cluster").get<std::string>();
  for (const auto& wanted : holders)
    hand_out(profile_for(wanted, cluster), make_key(), lifetime);
}

void certificate_authority::renew(const std::vector<std::string>& names, const renewal& options) {
  check_valid();
  for (const auto& name : names)
    if (is_listed(revoked_, certificates_of(name).back()) && !options.new_key)
      throw failure{"'" + name + "' is revoked: add --new-key to admit it again", exit_failure};
  for (const auto& name : names) {
    auto profile = profile_of(certificates_of(name).back());
    add_hosts(profile, options.more_addresses);
    hand_out(profile, options.new_key ? make_key() : nullptr, options.lifetime);
  }
}

void certificate_authority::renew_itself(std::chrono::days lifetime) {
  certificate_ = make_authority(X509_get_subject_name(certificate_.get()), key_, lifetime);
  revoked_ = make_revocation_list(revoked_, {}, certificate_, key_);
  publish();
}

std::size_t certificate_authority::revoke(const std::vector<std::string>& names,
                                          bool only_old_keys) {
  std::vector<x509_ptr> added;
  for (const auto& name : names) {
    const auto& certificates = certificates_of(name);
    const auto* const latest_key = X509_get0_pubkey(certificates.back().get());
    for (const auto& certificate : certificates) {
      const bool stays =
        only_old_keys && EVP_PKEY_eq(X509_get0_pubkey(certificate.get()), latest_key) == 1;
      if (!stays && !is_listed(revoked_, certificate))
        added.push_back(certificate);
    }
  }
  revoked_ = make_revocation_list(revoked_, added, certificate_, key_);
  publish();
  return added.size();
}

std::vector<holder_status> certificate_authority::holders() const {
  std::vector<holder_status> result;
  for (const auto& [name, certificates] : issued_) {
    const auto& latest = certificates.back();
    result.push_back({name, profile_of(latest).unit,
                      std::min(ends(), net::time_of(X509_get0_notAfter(latest.get()))),
                      is_listed(revoked_, latest)});
  }
  return result;
}

std::chrono::sys_seconds certificate_authority::ends() const {
  return net::time_of(X509_get0_notAfter(certificate_.get()));
}

} // namespace paxtor::tools
