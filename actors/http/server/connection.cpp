#include "actors/http/server/connection.hpp"

#include <algorithm>
#include <cerrno>
#include <exception>
#include <utility>

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include "actors/http/server/call_route.hpp"
#include "libpaxtor/base/characters.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::http {

namespace {

/// The address of this machine that the client has called.
std::string called_address(int fd) {
  constexpr std::string_view mapped = "::ffff:";
  const auto host = net::local_address(fd).host();
  return host.starts_with(mapped) ? host.substr(mapped.size()) : host;
}

bool has_name(X509* certificate, const std::string& host) {
  return certificate != nullptr
         && (::X509_check_host(certificate, host.data(), host.size(),
                               X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr)
               == 1
             || ::X509_check_ip_asc(certificate, host.c_str(), 0) == 1);
}

/// Reads once, so that an endless sender keeps no other client waiting, and below TLS, so that it
/// costs little. True: the connection has ended.
bool discard_input(int fd) {
  char bytes[64 << 10];
  const auto size = ::recv(fd, bytes, sizeof(bytes), 0);
  return size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR);
}

std::chrono::sys_seconds certificate_time() {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

/// A full server answers these too. Whoever watches the process would end it for being busy.
bool is_for_monitoring(const request& asked) {
  return is_probe(asked) || asked.path == "/metrics";
}

std::string describe_full_server(const service& shared) {
  if (shared.descriptors.is_short())
    return "too many connections: this process has few descriptors left; try again in a second, "
           "or raise its limit of open files (ulimit -n)";
  const auto& room = shared.room;
  return "too many connections: this node serves " + std::to_string(room.max_served())
         + " at once; try again in a second, or "
         + (room.max_kept() < max_kept_connections ? "raise its limit of open files (ulimit -n)"
                                                   : "ask another node");
}

} // namespace

reply report_exception() {
  std::string why = "an exception that is not a std::exception";
  try {
    throw;
  } catch (const std::exception& ex) {
    why = ex.what();
  } catch (...) {
  }
  net::log(net::level::error, "an HTTP request failed", {{"why", why}});
  return refusal(500, "this node could not answer: " + why);
}

connection::connection(const service& shared, net::channel socket, responder replies,
                       net::task on_socket)
    : shared_(shared),
      replies_(std::move(replies)),
      socket_(std::move(socket)),
      watcher_(replies_.loop(), socket_.fd(), std::move(on_socket)),
      phase_(shared.tls ? phase::handshake : phase::idle),
      owner_(shared.accounts ? shared.accounts->owner_of_peer(socket_.fd()) : net::socket_owner{}) {
}

connection::~connection() {
  if (on_hang_up_)
    on_hang_up_();
  if (on_gone_)
    on_gone_();
  // A stream has no length, so only the alert tells its client that nothing is missing.
  if (output_.empty())
    send_closure_alert();
}

void connection::enter(phase next) {
  phase_ = next;
  since_ = clock::now();
}

usage connection::used() const {
  if (phase_ == phase::closed)
    return {};
  return {is_served_ ? 1U : 0U, is_kept_ ? 1U : 0U, is_kept_ && phase_ == phase::idle ? 1U : 0U,
          reader_.body_bytes(), stream_ ? 0 : output_.size()};
}

// -- the socket -----------------------------------------------------------------------------------

void connection::on_ready() {
  switch (phase_) {
    case phase::handshake:
      phase_ = phase::handshake_due;
      [[fallthrough]];
    case phase::handshake_due:
    case phase::waiting:
      // A call's client has pipelined a request, or closed its side. A script may do that, and
      // still wait for its answer. To stop watching only now saves each call two system calls.
      if (const bool is_watched = on_hang_up_ || on_gone_; !is_watched || !socket_.has(POLLRDHUP))
        return watcher_.wait_for({.hang_up = is_watched});
      if (on_hang_up_)
        std::exchange(on_hang_up_, nullptr)();
      return on_gone_ ? probe_client() : watcher_.wait_for({});
    case phase::awaiting_piece:
    case phase::discarding:
      // Here such a client counts as gone. Else an idle stream would keep its place.
      if (discard_input(socket_.fd()))
        close();
      return;
    case phase::idle:
    case phase::reading:
    case phase::answering:
    case phase::writing_piece:
    case phase::closed:
      return advance(true);
  }
}

// TCP shows the same for a full close and a half close, but a closed socket answers any byte with a
// reset. Every response begins with "HTTP/", so a client that reads sees nothing unusual.
void connection::probe_client() {
  if (!std::exchange(has_probed_, true))
    queue("H");
  (void)flush();
  if (socket_.has(POLLPRI))
    close();
  watcher_.wait_for({.reset = true});
}

void connection::shake_hands() {
  std::string ignored; // The node's connector logs the news of the certificates.
  if (!socket_.tls) {
    // The client has cancelled its handshake, so spare the key exchange and the signature.
    if (socket_.has(POLLRDHUP))
      return close();
    socket_.tls = net::make_tls_session(shared_.tls->context(ignored).get(), socket_.fd(), true);
    if (!socket_.tls)
      return close();
    // An idle connection needs no buffers, and a record takes one system call in place of two.
    SSL_set_mode(socket_.tls.get(), SSL_MODE_RELEASE_BUFFERS);
    ::SSL_set_read_ahead(socket_.tls.get(), 1);
  }
  const auto step = net::tls_handshake(socket_.tls.get(), ignored);
  if (step == net::tls_step::failed)
    return close();
  if (step != net::tls_step::done) {
    phase_ = phase::handshake;
    const bool writes = step == net::tls_step::want_write;
    return watcher_.wait_for({.read = !writes, .write = writes});
  }
  certificate_.emplace(socket_.tls.get());
  certified_names_ = certificate_->names();
  expires_ = certificate_->expires();
  enter(phase::idle);
  advance(true);
}

void connection::advance(bool may_read) {
  if (std::exchange(is_advancing_, true))
    return;
  bool is_drained = false;
  while (phase_ != phase::closed && flush()) {
    if (phase_ == phase::answering) {
      if (!end_exchange())
        break;
    } else if (phase_ == phase::writing_piece) {
      enter(phase::awaiting_piece);
      stream_->next();
    } else if (awaits_request() && !pipelined_.empty()) {
      parse(std::exchange(pipelined_, {}));
    } else if (awaits_request() && std::exchange(may_read, false)) {
      is_drained = !receive();
    } else {
      break;
    }
  }
  // The kernel does not report the bytes that TLS has read ahead. But it reports that the socket is
  // writable, and so gives this connection another turn.
  const bool has_read_ahead =
    awaits_request() && !is_drained && socket_.tls && ::SSL_has_pending(socket_.tls.get()) == 1;
  const bool writes = !output_.empty() || phase_ == phase::answering;
  watcher_.wait_for({.read = !writes, .write = writes || has_read_ahead});
  is_advancing_ = false;
}

bool connection::flush() {
  while (written_ < output_.size()) {
    std::size_t moved = 0;
    const auto outcome =
      socket_.transmit(output_.data() + written_, output_.size() - written_, moved);
    if (outcome == net::tls_io::closed)
      close();
    if (outcome != net::tls_io::moved)
      return false;
    written_ += moved;
  }
  std::string{}.swap(output_); // `clear` would keep its memory.
  written_ = 0;
  return true;
}

void connection::queue(std::string bytes) {
  if (output_.empty())
    output_ = std::move(bytes);
  else
    output_ += bytes;
}

bool connection::receive() {
  char bytes[16 << 10]; // The largest record of TLS.
  std::size_t moved = 0;
  const auto outcome = socket_.receive(bytes, sizeof(bytes), moved);
  if (outcome == net::tls_io::closed)
    close();
  if (outcome != net::tls_io::moved)
    return false;
  parse({bytes, moved});
  return true;
}

// -- requests -------------------------------------------------------------------------------------

void connection::parse(std::string_view bytes) {
  while (awaits_request()) {
    switch (reader_.read(bytes)) {
      case request_reader::event::none:
        if (!shared_.room.may_await_rest_of(reader_.body_bytes()))
          refuse(503, "too many large bodies arrive at once: try again in a second",
                 refusal_reason::buffers);
        else if (phase_ == phase::idle && reader_.has_begun())
          enter(phase::reading);
        return;
      case request_reader::event::head:
        on_head();
        break;
      case request_reader::event::request:
        pipelined_ = bytes;
        return on_request();
      case request_reader::event::refusal:
        return refuse(reader_.head().status, reader_.head().problem);
    }
  }
}

void connection::on_head() {
  const auto& head = reader_.head();
  if (!shared_.any_host && head.host != checked_host_ && !is_ours(head.host))
    return refuse(
      421, "this node is not '" + head.host
             + "': use localhost, its listen address, or a name in its certificate as the host, "
               "or add this name to its option http-hosts");
  checked_host_ = head.host;
  const bool needs_account = shared_.accounts && !is_for_monitoring(head.parsed);
  relies_on_account_ = needs_account && shared_.accounts->admits(owner_);
  if (needs_account && !relies_on_account_)
    return refuse(403, "this client " + net::account_gate::describe_refusal(owner_));
  if (const auto why = shared_.access.check(head.parsed, certified_names_); !why.empty())
    return refuse(403, why);
  if (head.expects_continue)
    queue("HTTP/1.1 100 Continue\r\n\r\n");
}

void connection::on_request() {
  const auto& next = reader_.head().parsed;
  if (const auto why = why_distrusted(); !why.empty())
    return refuse(403, "this client is no longer trusted, because " + why
                         + ": connect again with a valid one");
  if (!is_for_monitoring(next) && !shared_.room.may_answer())
    return refuse(503, "too many answers wait for slow clients: try again in a second",
                  refusal_reason::buffers);
  if (!is_for_monitoring(next) && !find_place())
    return refuse(503, describe_full_server(shared_), refusal_reason::connections);
  asked_ = {next.path, {}, {}, next.head_only, next.wants_events, next.is_call};
  auto head = reader_.take();
  client_keeps_alive_ = head.keeps_alive;
  is_served_ = true;
  phase_ = phase::waiting;
  try {
    shared_.answer(std::move(head.parsed), replies_);
  } catch (...) {
    // The handler may still reply, which the next request must not get.
    client_keeps_alive_ = false;
    on_reply(report_exception());
  }
}

bool connection::find_place() {
  if (is_served_)
    return true;
  while (!shared_.room.may_serve_another())
    if (!replies_.close_longest_idle())
      return shared_.room.may_serve_beside_idle();
  return true;
}

bool connection::is_ours(const std::string& host) const {
  const auto is_named = [&host](const std::string& name) {
    return ascii_lower(name) == ascii_lower(name.ends_with('.') ? host + "." : host);
  };
  // A browser always names a host, so a request without one is no case of DNS rebinding.
  return host.empty() || std::ranges::any_of(shared_.other_hosts, is_named)
         || net::is_loopback(host) || host == shared_.host || host == called_address(socket_.fd())
         || (socket_.tls && has_name(::SSL_get_certificate(socket_.tls.get()), host));
}

std::string connection::why_distrusted() {
  if (relies_on_account_ && !shared_.accounts->admits(owner_))
    return "its account has left the node's group";
  if (!certificate_)
    return {};
  if (certificate_time() > expires_)
    return "its certificate " + net::describe_verdict(X509_V_ERR_CERT_HAS_EXPIRED);
  std::string news;
  return certificate_->recheck(shared_.tls->context(news));
}

// -- answers --------------------------------------------------------------------------------------

void connection::queue_refusal(const request& asked, int status, const std::string& problem,
                               refusal_reason reason) {
  auto answer = refusal(asked, status, problem);
  answer.reason = reason;
  replies_.count_refusal(asked, answer);
  queue(response_bytes(asked, answer));
}

void connection::refuse(int status, const std::string& problem, refusal_reason reason) {
  queue_refusal(reader_.refuse(), status, problem, reason);
  is_kept_ = false;
  enter(phase::answering);
}

bool connection::may_stay_open() const {
  // A client that has renewed its certificate thus reconnects before the old one can cut a call.
  return client_keeps_alive_ && shared_.keeps_alive && !shared_.announces_close
         && !shared_.descriptors.is_short() && (is_kept_ || shared_.room.may_keep_another())
         && certificate_time() + max_call_timeout < expires_;
}

void connection::watch_hang_up(net::task action) {
  if (phase_ != phase::waiting)
    return;
  on_hang_up_ = std::move(action);
  on_ready();
}

void connection::watch_gone(net::task action) {
  if (phase_ != phase::waiting)
    return;
  on_gone_ = std::move(action);
  // As a rule it waits for that already, so this costs no system call.
  watcher_.wait_for({.read = true});
}

void connection::on_reply(reply answer) {
  if (phase_ != phase::waiting && phase_ != phase::awaiting_piece)
    return;
  on_hang_up_ = nullptr;
  on_gone_ = nullptr;
  if (!why_distrusted().empty())
    return close();
  if (answer.stream) {
    stream_ = answer.stream(replies_);
    return;
  }
  replies_.count_refusal(asked_, answer);
  is_kept_ = may_stay_open();
  const bool goes_on = answer.has_more && !asked_.head_only;
  auto bytes =
    phase_ == phase::waiting ? response_bytes(asked_, answer, is_kept_) : std::move(answer.body);
  if (std::exchange(has_probed_, false))
    bytes.erase(0, 1);
  queue(std::move(bytes));
  enter(goes_on ? phase::writing_piece : phase::answering);
  advance(false);
}

bool connection::end_exchange() {
  stream_.reset();
  if (is_kept_) {
    enter(phase::idle);
    return true;
  }
  if (!send_closure_alert())
    return false;
  is_served_ = false;
  socket_.tls.reset();
  ::shutdown(socket_.fd(), SHUT_WR);
  enter(phase::discarding);
  return true;
}

bool connection::send_closure_alert() {
  // After a fatal error, the handshake counts as unfinished too.
  if (!socket_.tls || ::SSL_is_init_finished(socket_.tls.get()) != 1)
    return true;
  ::ERR_clear_error();
  const int result = ::SSL_shutdown(socket_.tls.get());
  const bool must_wait =
    result < 0 && ::SSL_get_error(socket_.tls.get(), result) == SSL_ERROR_WANT_WRITE;
  ::ERR_clear_error();
  return !must_wait;
}

// -- time and room --------------------------------------------------------------------------------

bool connection::is_late(clock::time_point now) const {
  const auto waited = now - since_;
  switch (phase_) {
    case phase::handshake:
      return waited >= tls_patience;
    case phase::idle:
      // A pool also keeps the connections that it has opened ahead of time.
      return waited >= (shared_.keeps_alive ? idle_patience : head_patience);
    case phase::reading:
      return waited >= head_patience;
    case phase::answering:
    case phase::writing_piece:
      // The time is for all of the bytes, so a client gains nothing by reading a few now and then.
      return waited >= (shared_.room.is_crowded() ? crowded_patience : write_patience);
    case phase::discarding:
      return waited >= discard_patience;
    case phase::handshake_due:
    case phase::waiting:
    case phase::awaiting_piece:
    case phase::closed:
      break;
  }
  return false;
}

void connection::on_deadline() {
  // This process may have stood still, and not the client.
  if (phase_ != phase::handshake)
    on_ready();
  if (!is_late(clock::now()))
    return;
  // A browser connects ahead of time, and would take an answer for that of its next request.
  if (phase_ != phase::reading)
    return close();
  refuse(408, "the request was not complete within " + std::to_string(head_patience.count())
                + " s: send it faster, and " + reader_.advice());
  advance(false);
}

void connection::close_if_idle() {
  if (phase_ == phase::idle)
    on_ready();
  if (phase_ == phase::idle || phase_ == phase::handshake)
    close();
}

void connection::evict() {
  if (phase_ == phase::idle || phase_ == phase::reading)
    on_ready();
  if (!is_evictable())
    return; // Its request has just arrived.
  if (phase_ == phase::idle || phase_ == phase::reading) {
    auto asked = reader_.refuse();
    asked.is_call = shared_.access.http_calls; // Its method may not have arrived.
    queue_refusal(asked, 503, describe_full_server(shared_), refusal_reason::connections);
    (void)flush();
  }
  close();
}

bool connection::give_way() {
  // It reads nothing, because another connection may be in the middle of its request. The loop will
  // come for these bytes.
  if (socket_.has(POLLIN) || (socket_.tls && ::SSL_has_pending(socket_.tls.get()) == 1))
    return false;
  queue_refusal({.is_call = true}, 408,
                "this node has closed an idle connection to make room: send the call again", {});
  (void)flush();
  close();
  return true;
}

void connection::end_stream() {
  if (phase_ == phase::awaiting_piece)
    close();
}

} // namespace paxtor::http
