#pragma once

/// \file
/// TLS with certificates on both sides: one context per process, one session per connection, on
/// sockets that never block.

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include <openssl/ssl.h>

#include "net/transport/credentials.hpp"
#include "net/transport/revocations.hpp"

namespace paxtor::net {

struct tls_session_deleter {
  void operator()(SSL* session) const { SSL_free(session); }
};
using tls_session = std::unique_ptr<SSL, tls_session_deleter>;

/// Null with `why` (which file, and what is wrong) if they cannot be used.
[[nodiscard]] tls_context make_tls_context(const tls_files& files, std::string& why);

/// A session on a connected, non-blocking socket.
[[nodiscard]] tls_session make_tls_session(SSL_CTX* context, int fd, bool accepted);

/// The certificate of a connection's other side, which may lose its trust while the connection is
/// open. For one thread.
class peer_certificate {
public:
  /// REQUIRES: the handshake is done.
  explicit peer_certificate(SSL* session);

  /// As names_in.
  [[nodiscard]] std::vector<std::string> names() const;
  /// As name_text: the name under which `paxtor certs` has issued it.
  [[nodiscard]] std::string subject() const;
  /// The first end of the certificate, or of an authority above it.
  [[nodiscard]] std::chrono::sys_seconds expires() const;

  /// Why the authorities or revocation lists of `current` refuse it; empty: they do not. It costs
  /// nothing unless the context is new. Its expiry does not count: see `expires`.
  [[nodiscard]] std::string recheck(const tls_context& current);

private:
  std::vector<x509_ptr> chain_;
  tls_context trusted_by_;
};

/// When to end a link that is made `now`, and whose peer's certificate `expires`. The peer has
/// usually renewed it by then, and links again. Certificates that were issued together expire
/// together, so `random` spreads these ends over the last tenth of the time, 10 minutes at most.
[[nodiscard]] std::chrono::sys_seconds
link_end_time(std::chrono::sys_seconds now, std::chrono::sys_seconds expires, std::uint64_t random);

enum class tls_step : std::uint8_t { done, want_read, want_write, failed };

/// Goes on with the handshake. On failure `why` says which side refuses what.
[[nodiscard]] tls_step tls_handshake(SSL* session, std::string& why);

/// Whether `why` quotes a failure in which one side has refused the other's certificate. The other
/// side runs, then.
[[nodiscard]] bool is_certificate_refusal(std::string_view why);
/// Whether `why` says that the other side has accepted the connection and then closed it, as a node
/// does if only one of the two uses TLS.
[[nodiscard]] bool is_early_close(std::string_view why);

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

struct certificate_state {
  /// Of the certificate in use, or of an authority above it.
  std::chrono::sys_seconds ends;
  std::vector<std::string> names;
  /// Why the files on disk, or their revocation lists, are not in use; empty: they are.
  std::string refused;
  /// As peer_certificate::subject.
  std::string subject{};
  revoked_set revoked{};
};

/// The TLS context for new connections, of files that are renewed while the process runs.
/// Connections that are open keep theirs. Thread-safe.
class certificates {
public:
  /// Null with `why`, as make_tls_context. The caller judges the first files (find_faults), and
  /// later ones must meet `needs`.
  [[nodiscard]] static std::unique_ptr<certificates> open(tls_files files, std::string& why,
                                                          tls_needs needs = {});

  /// Reads the files anew if they have changed: looks at most once a second. If they would fail at
  /// a start, or have a fault that the ones in use do not have, the context stays what it was.
  /// `news`: a line for the log, if there is something to say.
  [[nodiscard]] tls_context context(std::string& news);

  [[nodiscard]] certificate_state state() const;

private:
  using clock = std::chrono::steady_clock;

  certificates() = default;

  /// Which files these are, and when they were written.
  [[nodiscard]] std::string stamps() const;
  /// Returns why it has not taken the files.
  [[nodiscard]] std::string reload();
  void use(credentials fresh, std::string stale_list);
  [[nodiscard]] std::string warning();

  mutable std::mutex mutex_;
  tls_needs needs_;
  credentials used_;
  expiry expiry_;
  revoked_set revoked_;
  /// The warning of revocation_memory::enforce for the files in use.
  std::string stale_list_;
  bool stale_list_reported_ = false;
  /// The stamps of the files in use, and of those that were refused last.
  std::string seen_;
  std::string tried_;
  std::string refused_;
  bool reported_ = false;
  clock::time_point look_at_;
  clock::time_point warn_at_;
};

} // namespace paxtor::net
