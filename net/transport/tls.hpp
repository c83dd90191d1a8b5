#pragma once

/// \file
/// TLS with certificates on both sides: one context per process, one session per connection, on
/// sockets that never block.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <openssl/ssl.h>

namespace paxtor::net {

using tls_context = std::shared_ptr<SSL_CTX>;

struct tls_session_deleter {
  void operator()(SSL* session) const { SSL_free(session); }
};
using tls_session = std::unique_ptr<SSL, tls_session_deleter>;

/// PEM files: a certificate, its key, and the CA's certificate. All three, or none: plain TCP.
struct tls_files {
  std::string certificate;
  std::string key;
  std::string ca;

  void fields(auto& archive) { archive(certificate, key, ca); }
  [[nodiscard]] bool empty() const { return certificate.empty() && key.empty() && ca.empty(); }
};

/// Null with `why` (which file, and what is wrong) if they cannot be used.
[[nodiscard]] tls_context make_tls_context(const tls_files& files, std::string& why);

/// A session on a connected, non-blocking socket.
[[nodiscard]] tls_session make_tls_session(SSL_CTX* context, int fd, bool accepted);

/// The URIs and DNS names among a certificate's subjectAltNames.
[[nodiscard]] std::vector<std::string> names_in(const X509* certificate);
/// Those of the other side's certificate. REQUIRES: the handshake is done.
[[nodiscard]] std::vector<std::string> names_of_peer(SSL* session);

enum class tls_step : std::uint8_t { done, want_read, want_write, failed };

/// Goes on with the handshake. On failure `why` says which side refuses what.
[[nodiscard]] tls_step tls_handshake(SSL* session, std::string& why);

enum class tls_io : std::uint8_t { moved, again, closed };

/// Like recv and send on a non-blocking socket. The other side judges our certificate after our
/// handshake is done: when it is `closed`, `why` has what it said.
[[nodiscard]] tls_io tls_read(SSL* session, void* buffer, std::size_t size, std::size_t& moved,
                              std::string* why = nullptr);
[[nodiscard]] tls_io tls_write(SSL* session, const void* buffer, std::size_t size,
                               std::size_t& moved);

/// OpenSSL writes with write(2): the calling thread must not be killed by SIGPIPE. Idempotent and
/// cheap.
void block_sigpipe();

/// From when on before its end a certificate is warned of.
inline constexpr int warn_days = 14;

/// The TLS context for new connections, of certificates that are renewed while the process runs, as
/// most are today. Connections that are open keep theirs. For one thread.
class certificates {
public:
  /// Null with `why`, as make_tls_context.
  [[nodiscard]] static std::unique_ptr<certificates> open(tls_files files, std::string& why);

  /// Reads the files anew if they have changed: looks at most once a second. If they cannot be
  /// used, as while they are being written, the context stays what it was. `news`: a line for the
  /// log, if there is something to say.
  [[nodiscard]] SSL_CTX* context(std::string& news);

private:
  using clock = std::chrono::steady_clock;

  certificates() = default;

  /// Which files these are, and when they were written.
  [[nodiscard]] std::string stamps() const;
  [[nodiscard]] std::string warning();

  tls_files files_;
  tls_context context_;
  std::string seen_;
  std::string problem_;
  clock::time_point look_at_;
  clock::time_point warn_at_;
};

/// Whole days until the certificate of this context ends; negative: it has ended.
[[nodiscard]] int days_left(SSL_CTX* context);
[[nodiscard]] std::chrono::seconds time_left(SSL_CTX* context);

} // namespace paxtor::net
