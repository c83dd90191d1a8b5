#pragma once

/// \file
/// A node's certificate, key, authorities and revocation lists: how they are loaded, and what can
/// be wrong with them. A start, a renewal and `paxtor certs check` all use these functions.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <openssl/ssl.h>

#include "libpaxtor/base/result.hpp"
#include "net/transport/pem.hpp"

namespace paxtor::net {

using tls_context = std::shared_ptr<SSL_CTX>;

/// PEM files: a certificate, its key, and the CA's certificate. All three, or none: plain TCP.
struct tls_files {
  std::string certificate;
  std::string key;
  std::string ca;
  /// Revocation lists; optional.
  std::string crl{};

  void fields(auto& archive) { archive(certificate, key, ca, crl); }
  [[nodiscard]] bool empty() const { return certificate.empty() && key.empty() && ca.empty(); }
};

/// The content of `tls_files` at one moment.
struct credentials {
  tls_files files;
  /// The node's own certificate, then the intermediate ones from the same file.
  std::vector<x509_ptr> chain;
  std::vector<x509_ptr> authorities;
  /// The revocation lists in force.
  std::vector<crl_ptr> lists;
  /// For both ends of a connection: TLS 1.3, and the peer needs a certificate that is not revoked.
  tls_context context;
};

/// ERRORS: a file cannot be read, holds something else, or does not fit the others.
[[nodiscard]] result<credentials> load_credentials(const tls_files& files);

/// The certificate of `own` that has signed `list`; null: none has.
[[nodiscard]] const X509* signer_of(const credentials& own, const crl_ptr& list);

class revocation_memory;

/// What a node does with its certificate.
struct tls_needs {
  /// It connects to other nodes.
  bool dials = true;
  /// It has a port for other nodes or for HTTPS.
  bool listens = false;
  /// It is useless unless others can connect to it, as a voter is.
  bool must_accept = false;
  /// Returns what is wrong with the certificate's names, or nothing. May be null.
  std::function<std::string(const std::vector<std::string>& names)> check_names{};
  /// The revocation lists that it has used before. May be null.
  std::shared_ptr<revocation_memory> revocations{};
};

struct tls_fault {
  enum class cause : std::uint8_t { name, time, revoked, usage, untrusted, exposed_key };

  cause kind = cause::name;
  /// One line that says what to do.
  std::string text;
  /// False: some clusters work nevertheless, for example with separate authorities for voters and
  /// clients. A node then starts with a warning, but no renewal may bring this fault.
  bool fatal = true;
};

/// Everything for which peers would refuse these credentials now, and a key that is no secret.
[[nodiscard]] std::vector<tls_fault> find_faults(const credentials& own, const tls_needs& needs);

struct expiry {
  std::chrono::sys_seconds at;
  /// As in "the certificate a.pem" or "the authority 'x' of the certificate a.pem".
  std::string subject;
};

/// The first end of the node's certificate or of an authority above it.
[[nodiscard]] expiry first_expiry(const credentials& own);

/// Verifies `chain`, whose first certificate is a peer's, against the authorities and revocation
/// lists of `context`, and ignores all dates. Returns X509_V_OK or OpenSSL's reason.
[[nodiscard]] int verify_chain(SSL_CTX* context, const std::vector<x509_ptr>& chain);

/// A failed verification as the rest of a sentence about a certificate: "is revoked".
[[nodiscard]] std::string describe_verdict(long verdict);

} // namespace paxtor::net
