#include "net/caf/remoting/wire.hpp"

#include <algorithm>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/native_socket.hpp>
#include <caf/io/network/stream.hpp>
#include <caf/make_counted.hpp>

#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/read_ahead_policy.hpp"
#include "net/caf/remoting/unsent_frames.hpp"
#include "net/caf/remoting/wire_frames.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

namespace {

namespace nw = caf::io::network;

/// The wire's place in the table: gone before the socket is closed.
class ticket {
public:
  ticket(std::shared_ptr<wire_table> table, int fd, node_id peer)
      : table_(std::move(table)), id_(table_->add(fd, peer)) {}
  ticket(const ticket&) = delete;
  ticket& operator=(const ticket&) = delete;
  ~ticket() { table_->remove(id_); }

  [[nodiscard]] std::uint64_t id() const { return id_; }

  void cut() { table_->cut(id_); }

private:
  std::shared_ptr<wire_table> table_;
  std::uint64_t id_;
};

/// How CAF's stream reads and writes a TLS session whose handshake is done.
class tls_policy {
public:
  explicit tls_policy(tls_session session) : session_(std::move(session)) {}

  nw::rw_state read_some(std::size_t& moved, nw::native_socket, void* buffer, std::size_t size) {
    block_sigpipe();
    return state_of(tls_read(session_.get(), buffer, size, moved), moved);
  }

  nw::rw_state write_some(std::size_t& moved, nw::native_socket, const void* buffer,
                          std::size_t size) {
    block_sigpipe();
    moved = 0;
    if (size == 0)
      return nw::rw_state::indeterminate;
    return state_of(tls_write(session_.get(), buffer, size, moved), moved);
  }

  bool must_read_more(nw::native_socket, std::size_t threshold) {
    return static_cast<std::size_t>(SSL_pending(session_.get())) >= threshold;
  }

private:
  // `success` with nothing moved means "ask again when the socket is ready".
  static nw::rw_state state_of(tls_io outcome, std::size_t& moved) {
    switch (outcome) {
      case tls_io::moved:
        return nw::rw_state::success;
      case tls_io::again:
        moved = 0;
        return nw::rw_state::success;
      case tls_io::closed:
        return nw::rw_state::failure;
    }
    return nw::rw_state::failure;
  }

  tls_session session_;
};

template <class Policy>
class wire_stream final : public nw::stream {
public:
  template <class... Args>
  wire_stream(nw::default_multiplexer& loop, int fd, Args... args)
      : nw::stream(loop, fd), policy_(std::move(args)...) {}

  void handle_event(nw::operation what) override {
    handle_event_impl(what, policy_);
    if (what == nw::operation::write)
      refill();
  }

  /// CAF sends one buffer, and then goes on with `wr_buf`. These frames come after that.
  [[nodiscard]] unsent_frames& backlog() { return backlog_; }
  [[nodiscard]] std::uint64_t backlog_bytes() const { return backlog_.bytes(); }
  [[nodiscard]] byte_buffer& newest_frames() {
    return backlog_.empty() ? wr_buf() : backlog_.last();
  }

  /// Call it whenever CAF may have taken `wr_buf`. It stops sending if it finds that empty.
  void refill() {
    if (!backlog_.empty() && wr_buf().empty())
      wr_buf() = backlog_.take_first();
  }

  /// What remains in the buffer needs a `flush`, which also meets an error again.
  void try_to_write() {
    constexpr std::size_t longest = std::size_t{256} << 10;
    auto& unsent = wr_buf();
    std::size_t moved = 0;
    if (!state_.writing && !unsent.empty() && unsent.size() <= longest
        && policy_.write_some(moved, fd(), unsent.data(), unsent.size()) == nw::rw_state::success)
      unsent.erase(unsent.begin(), unsent.begin() + static_cast<std::ptrdiff_t>(moved));
    refill();
  }

private:
  Policy policy_;
  unsent_frames backlog_;
};

class eager_scribe : public caf::io::scribe {
public:
  eager_scribe(int fd, node_id peer) : caf::io::scribe(nw::conn_hdl_from_socket(fd)), peer_(peer) {}

  virtual void try_to_write() = 0;
  [[nodiscard]] virtual std::uint64_t backlog_bytes() const = 0;
  [[nodiscard]] node_id peer_node() const { return peer_; }

private:
  node_id peer_;
};

template <class Policy>
class wire_scribe final : public eager_scribe {
public:
  /// `args` are those of the policy.
  template <class... Args>
  wire_scribe(nw::default_multiplexer& loop, int fd, std::shared_ptr<wire_table> table,
              node_id peer, Args... args)
      : eager_scribe(fd, peer),
        stream_(loop, fd, std::move(args)...),
        ticket_(std::move(table), fd, peer) {}

  void configure_read(caf::io::receive_policy::config config) override {
    stream_.configure_read(config);
    if (!launched_) {
      launched_ = true;
      stream_.start(this);
    }
  }

  void ack_writes(bool enable) override { stream_.ack_writes(enable); }
  byte_buffer& rd_buf() override { return stream_.rd_buf(); }

  byte_buffer& wr_buf() override {
    if (stream_.newest_frames().size() >= unsent_frames::chunk_bytes) {
      cut_if_memory_ends();
      (void)stream_.backlog().open_chunk();
    }
    return stream_.newest_frames();
  }

  std::uint64_t backlog_bytes() const override { return stream_.backlog_bytes(); }

  void flush() override {
    greet();
    stream_.flush(this);
    stream_.refill();
  }

  void try_to_write() override {
    greet();
    stream_.try_to_write();
  }

  void add_to_loop() override { stream_.activate(this); }
  void remove_from_loop() override { stream_.passivate(); }

  void graceful_shutdown() override {
    stream_.graceful_shutdown();
    detach(&stream_.backend(), false);
  }

  std::string addr() const override {
    auto x = nw::remote_addr_of_fd(stream_.fd());
    return x ? *x : std::string{};
  }

  std::uint16_t port() const override {
    auto x = nw::remote_port_of_fd(stream_.fd());
    return x ? *x : std::uint16_t{0};
  }

  [[nodiscard]] std::uint64_t id() const { return ticket_.id(); }

private:
  /// Call it before each write. The first frame is the handshake, and CAF writes that of the
  /// calling side.
  void greet() {
    if (!stream_.wr_buf().empty() && !std::exchange(has_greeted_, true))
      finish_handshake(stream_.wr_buf());
  }

  /// Some frames cannot be refused: errors, the protocol's, and those that a relay passes on. If
  /// they alone take half of the reserve, the peer has asked for more than it reads.
  void cut_if_memory_ends() {
    const auto waiting = backlog_bytes();
    const bool is_exhausted = waiting > 0 && memory_gauge::allowance().is_exhausted();
    before_exhaustion_ = is_exhausted ? std::min(before_exhaustion_, waiting) : UINT64_MAX;
    if (!is_exhausted || waiting - before_exhaustion_ <= memory_gauge::room())
      return;
    before_exhaustion_ = UINT64_MAX;
    log(level::error, "closing a connection for user messages, because memory is used up",
        {{"unsent_bytes", waiting}});
    ticket_.cut();
  }

  /// The shortest backlog since only the reserve is left.
  std::uint64_t before_exhaustion_ = UINT64_MAX;
  bool has_greeted_ = false;
  bool launched_ = false;
  // Declared in this order: the ticket goes before the stream closes the socket.
  wire_stream<Policy> stream_;
  ticket ticket_;
};

} // namespace

std::uint64_t wire_table::add(int fd, node_id peer) {
  std::lock_guard guard{mutex_};
  // One is enough, and a few may take each other's place. A ticket is good for any number.
  constexpr std::size_t most = 4;
  const auto is_theirs = [peer](const auto& x) { return x.second.peer == peer; };
  if (static_cast<std::size_t>(std::count_if(entries_.begin(), entries_.end(), is_theirs)) >= most)
    ::shutdown(std::find_if(entries_.begin(), entries_.end(), is_theirs)->second.fd, SHUT_RDWR);
  entries_.emplace(++last_, entry{fd, peer});
  if (closed_)
    ::shutdown(fd, SHUT_RDWR);
  return last_;
}

void wire_table::remove(std::uint64_t id) {
  std::lock_guard guard{mutex_};
  entries_.erase(id);
}

bool wire_table::has_new(node_id peer, std::chrono::milliseconds age) const {
  const auto oldest = std::chrono::steady_clock::now() - age;
  const std::lock_guard guard{mutex_};
  return std::ranges::any_of(entries_, [&](const auto& known) {
    return known.second.peer == peer && known.second.since > oldest;
  });
}

bool wire_table::has_heard(node_id peer, std::chrono::steady_clock::time_point since) const {
  const auto passed = std::chrono::steady_clock::now() - since;
  const std::lock_guard guard{mutex_};
  return std::ranges::any_of(entries_, [&](const auto& known) {
    tcp_info info{};
    socklen_t size = sizeof(info);
    return known.second.peer == peer && known.second.since < since
           && ::getsockopt(known.second.fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0
           && std::chrono::milliseconds{info.tcpi_last_data_recv} <= passed;
  });
}

void wire_table::set_calling(node_id peer, bool is_calling) {
  const std::lock_guard guard{mutex_};
  if (is_calling)
    called_.insert(peer);
  else
    called_.erase(peer);
}

bool wire_table::is_calling(node_id peer) const {
  const std::lock_guard guard{mutex_};
  return called_.contains(peer);
}

void wire_table::cut(std::uint64_t id) {
  std::lock_guard guard{mutex_};
  if (auto i = entries_.find(id); i != entries_.end())
    ::shutdown(i->second.fd, SHUT_RDWR);
}

void wire_table::expect(node_id peer, std::uint64_t ticket) {
  std::lock_guard guard{mutex_};
  tickets_[peer] = ticket;
}

node_id wire_table::expected(std::uint64_t ticket) const {
  std::lock_guard guard{mutex_};
  for (const auto& [peer, one] : tickets_)
    if (one == ticket)
      return peer;
  return {};
}

void wire_table::cut(node_id peer) {
  std::lock_guard guard{mutex_};
  tickets_.erase(peer);
  for (const auto& [id, one] : entries_)
    if (one.peer == peer)
      ::shutdown(one.fd, SHUT_RDWR);
}

void wire_table::cut_all() {
  std::lock_guard guard{mutex_};
  closed_ = true;
  for (const auto& [id, one] : entries_)
    ::shutdown(one.fd, SHUT_RDWR);
}

std::size_t wire_table::size() const {
  std::lock_guard guard{mutex_};
  return entries_.size();
}

wire make_wire(caf::actor_system& sys, std::shared_ptr<wire_table> table, channel from,
               node_id peer) {
  auto& loop = links_module::of(sys)->loop();
  auto tls = std::move(from.tls);
  auto fd = from.release();
  if (tls) {
    auto made =
      caf::make_counted<wire_scribe<tls_policy>>(loop, fd, std::move(table), peer, std::move(tls));
    auto id = made->id();
    return {std::move(made), id};
  }
  auto made = caf::make_counted<wire_scribe<read_ahead_policy>>(loop, fd, std::move(table), peer);
  auto id = made->id();
  return {std::move(made), id};
}

node_id peer_of(const caf::io::scribe* scribe) {
  const auto* ours = dynamic_cast<const eager_scribe*>(scribe);
  return ours != nullptr ? ours->peer_node() : node_id{};
}

std::uint64_t backlog_of(const caf::io::scribe* scribe) {
  const auto* ours = dynamic_cast<const eager_scribe*>(scribe);
  return ours != nullptr ? ours->backlog_bytes() : 0;
}

void write_at_once(caf::io::scribe& scribe) {
  if (auto* ours = dynamic_cast<eager_scribe*>(&scribe))
    ours->try_to_write();
  scribe.flush();
}

void cut_all_at_last(caf::actor_system& sys, std::shared_ptr<wire_table> table) {
  if (const auto* links = links_module::of(sys))
    links->loop().post([table = std::move(table)] { table->cut_all(); });
}

} // namespace paxtor::net
