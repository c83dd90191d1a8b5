#pragma once

/// \file
/// Reads certificates, keys and revocation lists from files, and says in words what a wrong file
/// holds instead. It never asks for a pass phrase, and never waits for a pipe.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <openssl/x509.h>

#include "libpaxtor/base/result.hpp"

namespace paxtor::net {

using x509_ptr = std::shared_ptr<X509>;
using key_ptr = std::shared_ptr<EVP_PKEY>;
using crl_ptr = std::shared_ptr<X509_CRL>;

inline constexpr std::size_t max_pem_bytes = std::size_t{8} << 20;

enum class pem_kind : std::uint8_t { certificate, key, revocation_list };

struct pem_content {
  std::vector<x509_ptr> certificates;
  /// The first private key. It is read only if a key is wanted.
  key_ptr key;
  std::vector<crl_ptr> revocation_lists;
};

/// Returns at least one item of the wanted kind. A revocation list may also be in DER.
/// ERRORS: one line that begins with `label` and `path`, as in "the key a.key is empty".
[[nodiscard]] result<pem_content> read_pem(const std::string& label, const std::string& path,
                                           pem_kind wanted);

/// A certificate's subjectAltNames: its URIs, its DNS names, and its addresses as "IP:10.0.0.1".
/// No URI looks like that, because its scheme is in small letters. `certificate` may be null.
[[nodiscard]] std::vector<std::string> names_in(const X509* certificate);

/// The list's CRL number; null: it has none.
[[nodiscard]] std::shared_ptr<BIGNUM> number_of_list(const crl_ptr& list);

/// The common name, or the whole distinguished name if it has none.
[[nodiscard]] std::string name_text(const X509_NAME* name);

[[nodiscard]] std::chrono::sys_seconds time_of(const ASN1_TIME* time);

/// As in "2026-01-31 03:12 UTC".
[[nodiscard]] std::string date_text(std::chrono::sys_seconds time);

/// The reason of this thread's oldest OpenSSL error, without its code. It clears all errors.
[[nodiscard]] std::string openssl_reason();

} // namespace paxtor::net
