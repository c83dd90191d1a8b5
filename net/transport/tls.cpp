#include "net/transport/tls.hpp"

#include <algorithm>
#include <climits>
#include <csignal>
#include <utility>

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

namespace paxtor::net {

namespace {

std::string last_tls_error() {
  std::string result;
  while (auto code = ERR_get_error()) {
    char text[256];
    ERR_error_string_n(code, text, sizeof(text));
    if (result.empty())
      result = text;
  }
  return result.empty() ? "the other side closed the connection" : result;
}

/// Why the last call on this session failed, with a subject: "its certificate has expired".
std::string fault_of(SSL* session) {
  const auto code = ERR_peek_error();
  const auto reason = ERR_GET_REASON(code);
  switch (const auto verdict = SSL_get_verify_result(session)) {
    case X509_V_OK:
      break;
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "its certificate has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "its certificate is not valid yet: are both clocks right?";
    default:
      return "its certificate is not signed by this node's CA: "
             + std::string{X509_verify_cert_error_string(verdict)};
  }
  // What the other side said before it closed.
  if (reason > SSL_AD_REASON_OFFSET)
    return "it refuses this node's certificate, or TLS settings: "
           + std::string{SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET)};
  switch (reason) {
    case 0:
    case SSL_R_UNEXPECTED_EOF_WHILE_READING:
      return "it closed the connection: does it run without TLS?";
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_HTTP_REQUEST:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
      return "it does not speak TLS: does it run without certificates?";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "it has no certificate";
    default:
      return last_tls_error();
  }
}

tls_io outcome(SSL* session, int result) {
  switch (SSL_get_error(session, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      return tls_io::again;
    default:
      ERR_clear_error();
      return tls_io::closed;
  }
}

} // namespace

tls_context make_tls_context(const tls_files& files, std::string& why) {
  if (files.certificate.empty() || files.key.empty() || files.ca.empty()) {
    why = "TLS needs a certificate, its key and the CA's certificate: give all three files";
    return nullptr;
  }
  tls_context context{SSL_CTX_new(TLS_method()), SSL_CTX_free};
  if (!context) {
    why = "OpenSSL cannot create a context: " + last_tls_error();
    return nullptr;
  }
  auto ctx = context.get();
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(ctx, files.certificate.c_str()) != 1) {
    why = "cannot use the certificate " + files.certificate + ": " + last_tls_error();
    return nullptr;
  }
  if (SSL_CTX_use_PrivateKey_file(ctx, files.key.c_str(), SSL_FILETYPE_PEM) != 1) {
    why = "cannot use the key " + files.key + ": " + last_tls_error();
    return nullptr;
  }
  if (SSL_CTX_check_private_key(ctx) != 1) {
    why = "the key " + files.key + " does not belong to the certificate " + files.certificate;
    return nullptr;
  }
  if (SSL_CTX_load_verify_locations(ctx, files.ca.c_str(), nullptr) != 1) {
    why = "cannot use the CA's certificate " + files.ca + ": " + last_tls_error();
    return nullptr;
  }
  SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
  // Both sides show a certificate of the CA; names in certificates are not compared with addresses.
  SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  // Else OpenSSL builds and verifies the own chain in each handshake, and sends the root along,
  // which the other side has. What is wrong with the chain is for that side to say.
  SSL_CTX_build_cert_chain(ctx, SSL_BUILD_CHAIN_FLAG_UNTRUSTED | SSL_BUILD_CHAIN_FLAG_NO_ROOT
                                  | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR
                                  | SSL_BUILD_CHAIN_FLAG_CLEAR_ERROR);
  SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(ctx, 0);
  SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  return context;
}

tls_session make_tls_session(SSL_CTX* context, int fd, bool accepted) {
  tls_session session{SSL_new(context)};
  if (!session || SSL_set_fd(session.get(), fd) != 1)
    return nullptr;
  if (accepted)
    SSL_set_accept_state(session.get());
  else
    SSL_set_connect_state(session.get());
  return session;
}

std::vector<std::string> names_in(const X509* certificate) {
  std::vector<std::string> result;
  if (certificate == nullptr)
    return result;
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> all{
    static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
    GENERAL_NAMES_free};
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) {
    int kind = 0;
    const auto* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all.get(), i), &kind);
    if (kind != GEN_URI && kind != GEN_DNS)
      continue;
    const auto* text = static_cast<const ASN1_STRING*>(value);
    result.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                        static_cast<std::size_t>(ASN1_STRING_length(text)));
  }
  return result;
}

std::vector<std::string> names_of_peer(SSL* session) {
  const std::unique_ptr<X509, decltype(&X509_free)> peer{SSL_get1_peer_certificate(session),
                                                         X509_free};
  return names_in(peer.get());
}

tls_step tls_handshake(SSL* session, std::string& why) {
  ERR_clear_error();
  auto result = SSL_do_handshake(session);
  if (result == 1)
    return tls_step::done;
  switch (SSL_get_error(session, result)) {
    case SSL_ERROR_WANT_READ:
      return tls_step::want_read;
    case SSL_ERROR_WANT_WRITE:
      return tls_step::want_write;
    default:
      why = fault_of(session);
      ERR_clear_error();
      return tls_step::failed;
  }
}

tls_io tls_read(SSL* session, void* buffer, std::size_t size, std::size_t& moved,
                std::string* why) {
  moved = 0;
  ERR_clear_error();
  auto result = SSL_read(session, buffer, static_cast<int>(std::min<std::size_t>(size, INT_MAX)));
  if (result <= 0) {
    if (why != nullptr)
      *why = fault_of(session);
    return outcome(session, result);
  }
  moved = static_cast<std::size_t>(result);
  return tls_io::moved;
}

tls_io tls_write(SSL* session, const void* buffer, std::size_t size, std::size_t& moved) {
  moved = 0;
  ERR_clear_error();
  auto result = SSL_write(session, buffer, static_cast<int>(std::min<std::size_t>(size, INT_MAX)));
  if (result <= 0)
    return outcome(session, result);
  moved = static_cast<std::size_t>(result);
  return tls_io::moved;
}

void block_sigpipe() {
  thread_local bool done = false;
  if (done)
    return;
  sigset_t mask;
  sigemptyset(&mask);
  sigaddset(&mask, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &mask, nullptr);
  done = true;
}

std::unique_ptr<certificates> certificates::open(tls_files files, std::string& why) {
  std::unique_ptr<certificates> result{new certificates};
  result->files_ = std::move(files);
  // Before they are read: a file that is renewed in between is read again.
  result->seen_ = result->stamps();
  result->context_ = make_tls_context(result->files_, why);
  return result->context_ ? std::move(result) : nullptr;
}

std::string certificates::stamps() const {
  std::string result;
  for (const auto* path : {&files_.certificate, &files_.key, &files_.ca}) {
    struct stat what {};
    if (::stat(path->c_str(), &what) == 0)
      result += std::to_string(what.st_ino) + ":" + std::to_string(what.st_size) + ":"
                + std::to_string(what.st_mtim.tv_sec) + "." + std::to_string(what.st_mtim.tv_nsec);
    result += " ";
  }
  return result;
}

SSL_CTX* certificates::context(std::string& news) {
  const auto now = clock::now();
  if (now < look_at_)
    return context_.get();
  look_at_ = now + std::chrono::seconds{1};
  auto found = stamps();
  if (found != seen_) {
    std::string why;
    if (auto fresh = make_tls_context(files_, why)) {
      context_ = std::move(fresh);
      seen_ = std::move(found);
      problem_.clear();
      warn_at_ = {};
      news = "the certificate " + files_.certificate + " was reloaded: it is valid for "
             + std::to_string(days_left(context_.get())) + " days";
    } else if (why != std::exchange(problem_, why)) {
      news =
        "the certificate files have changed, but the previous certificates stay in use: " + why;
    }
  }
  if (news.empty())
    news = warning();
  return context_.get();
}

std::string certificates::warning() {
  const auto now = clock::now();
  const auto left = days_left(context_.get());
  if (left >= warn_days || now < warn_at_)
    return {};
  warn_at_ = now + std::chrono::hours{24};
  return "the certificate " + files_.certificate
         + (left < 0 ? " has expired: other nodes reject new connections from this node"
                     : " expires in " + std::to_string(left) + " days")
         + ". Renew the file: it is reloaded automatically";
}

std::chrono::seconds time_left(SSL_CTX* context) {
  const auto* own = SSL_CTX_get0_certificate(context);
  int days = 0;
  int seconds = 0;
  if (own == nullptr || ASN1_TIME_diff(&days, &seconds, nullptr, X509_get0_notAfter(own)) != 1)
    return {};
  return std::chrono::days{days} + std::chrono::seconds{seconds};
}

int days_left(SSL_CTX* context) {
  return static_cast<int>(std::chrono::floor<std::chrono::days>(time_left(context)).count());
}

} // namespace paxtor::net
