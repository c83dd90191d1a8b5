#include "net/transport/tls.hpp"

#include <algorithm>
#include <climits>
#include <csignal>
#include <filesystem>
#include <system_error>
#include <utility>

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <sys/stat.h>

namespace paxtor::net {

namespace {

constexpr const char* peer_is_refused = "its certificate ";
constexpr const char* self_is_refused = "it refuses this node's certificate";

int days_until(std::chrono::sys_seconds end) {
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  return static_cast<int>(std::chrono::floor<std::chrono::days>(end - now).count());
}

/// Why the last call on this session failed, with a subject: "its certificate has expired".
std::string fault_of(SSL* session) {
  const auto code = ERR_peek_error();
  const auto reason = ERR_GET_REASON(code);
  switch (const auto verdict = SSL_get_verify_result(session)) {
    case X509_V_OK:
      break;
    case X509_V_ERR_INVALID_PURPOSE:
      return std::string{peer_is_refused} + "lacks the usage "
             + (SSL_is_server(session) == 1 ? "clientAuth" : "serverAuth");
    default:
      return peer_is_refused + describe_verdict(verdict);
  }
  // What the other side said before it closed.
  if (reason == SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_REVOKED)
    return std::string{self_is_refused} + ": certificate revoked, so get one with a new key";
  if (reason > SSL_AD_REASON_OFFSET)
    return std::string{self_is_refused}
           + ", or TLS settings: " + SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET);
  switch (reason) {
    case 0:
    case SSL_R_UNEXPECTED_EOF_WHILE_READING:
      return "it closed the connection: is it stopping, overloaded or down behind a proxy, or does "
             "it run without TLS?";
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_HTTP_REQUEST:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
      return "it does not speak TLS: does it run without certificates?";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "it has no certificate";
    case SSL_R_UNSUPPORTED_PROTOCOL:
      return "it does not speak TLS 1.3";
    default:
      return openssl_reason();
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
  const auto loaded = load_credentials(files);
  why = loaded.why();
  return loaded ? loaded->context : nullptr;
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

peer_certificate::peer_certificate(SSL* session) {
  auto* const verified = SSL_get0_verified_chain(session);
  for (int i = 0; i < sk_X509_num(verified); ++i) {
    X509_up_ref(sk_X509_value(verified, i));
    chain_.emplace_back(sk_X509_value(verified, i), X509_free);
  }
  SSL_CTX_up_ref(SSL_get_SSL_CTX(session));
  trusted_by_ = {SSL_get_SSL_CTX(session), SSL_CTX_free};
}

std::vector<std::string> peer_certificate::names() const {
  return names_in(chain_.empty() ? nullptr : chain_.front().get());
}

std::string peer_certificate::subject() const {
  return chain_.empty() ? "" : name_text(X509_get_subject_name(chain_.front().get()));
}

std::chrono::sys_seconds peer_certificate::expires() const {
  auto first = std::chrono::sys_seconds::max();
  for (const auto& certificate : chain_)
    first = std::min(first, time_of(X509_get0_notAfter(certificate.get())));
  return first;
}

std::string peer_certificate::recheck(const tls_context& current) {
  if (current == trusted_by_)
    return {};
  if (const auto verdict = verify_chain(current.get(), chain_); verdict != X509_V_OK)
    return peer_is_refused + describe_verdict(verdict);
  trusted_by_ = current;
  return {};
}

std::chrono::sys_seconds link_end_time(std::chrono::sys_seconds now,
                                       std::chrono::sys_seconds expires, std::uint64_t random) {
  using std::chrono::seconds;
  const auto spread = std::clamp<seconds>((expires - now) / 10, {}, std::chrono::minutes{10});
  return expires - seconds{random % static_cast<std::uint64_t>(spread.count() + 1)};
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

bool is_certificate_refusal(std::string_view why) {
  return why.find(peer_is_refused) != std::string_view::npos
         || why.find(self_is_refused) != std::string_view::npos;
}

bool is_early_close(std::string_view why) {
  return why.find("it closed the connection") != std::string_view::npos;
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

std::unique_ptr<certificates> certificates::open(tls_files files, std::string& why,
                                                 tls_needs needs) {
  // The program may change its directory later.
  for (auto* path : {&files.certificate, &files.key, &files.ca, &files.crl})
    if (std::error_code error; !path->empty())
      if (auto whole = std::filesystem::absolute(*path, error); !error)
        *path = whole.string();
  std::unique_ptr<certificates> result{new certificates};
  result->needs_ = std::move(needs);
  auto& memory = result->needs_.revocations;
  if (!memory)
    memory = std::make_shared<revocation_memory>();
  result->used_.files = std::move(files);
  // Before they are read: a file that is renewed in between is read again.
  result->seen_ = result->stamps();
  const auto loaded = load_credentials(result->used_.files);
  if (!loaded) {
    why = loaded.why();
    return nullptr;
  }
  auto own = *loaded;
  auto stale_list = memory->enforce(own);
  result->use(std::move(own), std::move(stale_list));
  return result;
}

void certificates::use(credentials fresh, std::string stale_list) {
  used_ = std::move(fresh);
  needs_.revocations->remember(used_);
  expiry_ = first_expiry(used_);
  revoked_ = revoked_by(used_);
  stale_list_ = std::move(stale_list);
  stale_list_reported_ = false;
}

std::string certificates::stamps() const {
  std::string result;
  const auto& files = used_.files;
  for (const auto* path : {&files.certificate, &files.key, &files.ca, &files.crl}) {
    struct stat what {};
    if (!path->empty() && ::stat(path->c_str(), &what) == 0)
      result += std::to_string(what.st_ino) + ":" + std::to_string(what.st_size) + ":"
                + std::to_string(what.st_ctim.tv_sec) + "." + std::to_string(what.st_ctim.tv_nsec);
    result += " ";
  }
  return result;
}

std::string certificates::reload() {
  const auto loaded = load_credentials(used_.files);
  if (!loaded)
    return loaded.why();
  auto fresh = *loaded;
  auto stale_list = needs_.revocations->enforce(fresh);
  const auto known = find_faults(used_, needs_);
  for (const auto& fault : find_faults(fresh, needs_))
    if (fault.fatal || std::ranges::find(known, fault.kind, &tls_fault::kind) == known.end())
      return fault.text;
  use(std::move(fresh), std::move(stale_list));
  return {};
}

tls_context certificates::context(std::string& news) {
  const std::lock_guard guard{mutex_};
  const auto now = clock::now();
  if (now < look_at_)
    return used_.context;
  look_at_ = now + std::chrono::seconds{1};
  // Refused files are tried again and again: a certificate may become valid.
  if (auto found = stamps(); found == seen_) {
    refused_.clear();
  } else if (auto why = reload(); why.empty()) {
    seen_ = std::move(found);
    refused_.clear();
    warn_at_ = {};
    news = "the certificate " + used_.files.certificate + " was reloaded: it is valid for "
           + std::to_string(days_until(expiry_.at)) + " days";
  } else if (found != tried_) {
    tried_ = std::move(found); // Somebody may still be copying them.
    reported_ = false;
  } else if (!std::exchange(reported_, true)) {
    refused_ = std::move(why);
    news =
      "the certificate files have changed, but the previous certificates stay in use: " + refused_;
  }
  if (news.empty())
    news = warning();
  return used_.context;
}

certificate_state certificates::state() const {
  const std::lock_guard guard{mutex_};
  const auto* const own = used_.chain.front().get();
  return {expiry_.at, names_in(own), refused_.empty() ? stale_list_ : refused_,
          name_text(X509_get_subject_name(own)), revoked_};
}

std::string certificates::warning() {
  if (!stale_list_.empty() && !std::exchange(stale_list_reported_, true))
    return stale_list_;
  const auto now = clock::now();
  const auto left = days_until(expiry_.at);
  if (left >= warn_days || now < warn_at_)
    return {};
  warn_at_ = now + std::chrono::hours{24};
  return expiry_.subject
         + (left < 0 ? " has expired: other nodes refuse this node"
                     : " expires in " + std::to_string(left) + " days")
         + ". Renew the file: it is reloaded automatically";
}

} // namespace paxtor::net
