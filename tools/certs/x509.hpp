#pragma once

/// \file
/// Makes keys, certificates and revocation lists with OpenSSL's library. It touches no file. All
/// functions throw std::runtime_error if OpenSSL fails.

#include <chrono>
#include <string>
#include <vector>

#include "net/transport/pem.hpp"

namespace paxtor::tools {

using net::crl_ptr;
using net::key_ptr;
using net::x509_ptr;

/// What a certificate says.
struct certificate_profile {
  std::string common_name;
  /// The organizational unit. Only `paxtor certs` and people read it.
  std::string unit{};
  std::vector<std::string> uris{};
  /// DNS names and IP addresses.
  std::vector<std::string> hosts{};
  bool is_server = false;
};

/// A key on the curve P-256.
[[nodiscard]] key_ptr make_key();

/// A self-signed authority that can sign only the certificates of nodes.
[[nodiscard]] x509_ptr make_authority(const X509_NAME* subject, const key_ptr& key,
                                      std::chrono::days lifetime);
[[nodiscard]] x509_ptr make_authority(const std::string& common_name, const key_ptr& key,
                                      std::chrono::days lifetime);

/// A certificate for `public_key`. It is valid since an hour ago, because clocks differ.
[[nodiscard]] x509_ptr make_certificate(const certificate_profile& profile, EVP_PKEY* public_key,
                                        std::chrono::days lifetime, const x509_ptr& authority,
                                        const key_ptr& authority_key);

/// The reverse of make_certificate.
[[nodiscard]] certificate_profile profile_of(const x509_ptr& certificate);

/// A list with the entries of `previous`, which may be null, and with `revoked`. It has the next
/// CRL number, and is valid as long as the authority.
[[nodiscard]] crl_ptr make_revocation_list(const crl_ptr& previous,
                                           const std::vector<x509_ptr>& revoked,
                                           const x509_ptr& authority, const key_ptr& authority_key);

[[nodiscard]] bool is_listed(const crl_ptr& list, const x509_ptr& certificate);

[[nodiscard]] std::string to_pem(const x509_ptr& certificate);
[[nodiscard]] std::string to_pem(const key_ptr& key);
[[nodiscard]] std::string to_pem(const crl_ptr& list);

} // namespace paxtor::tools
