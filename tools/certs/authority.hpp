#pragma once

/// \file
/// The directory of `paxtor certs`: an authority, and a folder for each holder of a certificate.
///
///     ca.key, ca.pem, crl.pem   the authority, and its revocation list
///     issued.pem                every certificate that it has issued
///     paxtor.json               the settings that each new folder gets
///     NAME/                     node.key, node.pem, ca.pem, crl.pem, paxtor.json
///
/// Each file is replaced atomically and durably. All functions throw a `failure`.

#include <chrono>
#include <cstddef>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "net/transport/channel.hpp"
#include "tools/certs/x509.hpp"

namespace paxtor::tools {

/// X.509 allows no longer common name.
inline constexpr std::size_t max_holder_name_bytes = 64;

/// A voter, host, client, reader or operator.
struct holder {
  std::string name;
  std::string role;
  /// DNS names and IP addresses for HTTPS.
  std::vector<std::string> addresses{};
};

/// The latest certificate of a holder.
struct holder_status {
  std::string name;
  std::string role;
  std::chrono::sys_seconds ends;
  bool revoked = false;
};

/// Holds a lock on the directory while it lives.
class certificate_authority {
public:
  /// Makes a new authority in `dir`, with the certificates of `voters`. `settings` needs the key
  /// "cluster". It refuses a directory that has an authority.
  [[nodiscard]] static certificate_authority create(const std::filesystem::path& dir,
                                                    const nlohmann::json& settings,
                                                    const std::vector<holder>& voters,
                                                    std::chrono::days lifetime);

  [[nodiscard]] static certificate_authority open(const std::filesystem::path& dir);

  /// Makes a key, a certificate and a folder for each. It does nothing if one of the names is
  /// taken or not valid.
  void issue(const std::vector<holder>& holders, std::chrono::days lifetime);

  struct renewal {
    std::chrono::days lifetime;
    bool new_key = false;
    std::vector<std::string> more_addresses{};
  };
  /// Issues certificates like the latest ones. Without `new_key` it needs no private key, and
  /// refuses a revoked holder.
  void renew(const std::vector<std::string>& names, const renewal& options);

  /// Gives the authority a new end. Its key stays, so all its certificates stay valid.
  void renew_itself(std::chrono::days lifetime);

  /// Revokes all certificates of these holders, or only those with an earlier key than the latest.
  /// It updates the list in every folder, and returns how many it has added.
  std::size_t revoke(const std::vector<std::string>& names, bool only_old_keys);

  /// By name.
  [[nodiscard]] std::vector<holder_status> holders() const;
  [[nodiscard]] std::chrono::sys_seconds ends() const;

private:
  explicit certificate_authority(std::filesystem::path dir);

  [[nodiscard]] const std::vector<x509_ptr>& certificates_of(const std::string& name) const;
  void check_new(const std::vector<holder>& holders) const;
  void check_valid() const;
  /// Signs and records a certificate, and writes its folder. A null `key` keeps the latest one.
  void hand_out(const certificate_profile& profile, const key_ptr& key, std::chrono::days lifetime);
  /// Writes ca.pem and crl.pem to the directory, and to every folder that is there.
  void publish() const;

  std::filesystem::path dir_;
  /// The open directory.
  net::channel lock_;
  key_ptr key_;
  x509_ptr certificate_;
  crl_ptr revoked_;
  nlohmann::json settings_;
  /// By holder, the latest last.
  std::map<std::string, std::vector<x509_ptr>> issued_;
  std::string issued_pem_;
};

/// Ten years.
inline constexpr int usual_authority_days = 3650;
inline constexpr int usual_certificate_days = 365;

} // namespace paxtor::tools
