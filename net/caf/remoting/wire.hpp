#pragma once

/// \file
/// Wires: connected sockets, plain or TLS, as CAF's broker takes them, for users' messages; and the
/// table in which a node finds those that are open, to cut them. CAF has no call for that, and
/// closes a connection to a silent peer late or never.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>

#include <caf/actor_system.hpp>
#include <caf/io/scribe.hpp>

#include "libpaxtor/base/ids.hpp"
#include "net/transport/connection.hpp"

namespace paxtor::net {

/// The most that one message of a user's may have as it is written; a longer one is refused.
inline constexpr std::size_t max_user_message = std::size_t{64} << 20;

/// All open wires of a node. Thread-safe. An entry lives exactly as long as its socket is open, so
/// a cut never hits another file's descriptor.
class wire_table {
public:
  std::uint64_t add(int fd, node_id peer);
  void remove(std::uint64_t id);
  /// Whether a wire to that node is open, and younger than `age`.
  [[nodiscard]] bool has_new(node_id peer, std::chrono::milliseconds age) const;
  /// Whether the kernel has got bytes on a wire from that node since then.
  [[nodiscard]] bool has_heard(node_id peer, std::chrono::steady_clock::time_point since) const;

  /// For `session::new_wire::crosses_own_call`.
  void set_calling(node_id peer, bool is_calling);
  [[nodiscard]] bool is_calling(node_id peer) const;

  /// A wire of this node's will come with this ticket. The newest counts.
  void expect(node_id peer, std::uint64_t ticket);
  /// Whose ticket this is; not valid(): nobody's. So nobody brings another's messages: only the two
  /// ends of the link, by which it was announced, know it.
  [[nodiscard]] node_id expected(std::uint64_t ticket) const;

  /// Shuts the socket down: CAF sees its end, and drops all handles that it carried.
  void cut(std::uint64_t id);
  /// All wires to that node, which are not expected any more.
  void cut(node_id peer);
  /// All, and every wire that is added from now on.
  void cut_all();

  [[nodiscard]] std::size_t size() const;

private:
  struct entry {
    int fd = -1;
    node_id peer;
    std::chrono::steady_clock::time_point since = std::chrono::steady_clock::now();
  };
  mutable std::mutex mutex_;
  std::map<std::uint64_t, entry> entries_;
  std::map<node_id, std::uint64_t> tickets_;
  std::set<node_id> called_;
  std::uint64_t last_ = 0;
  bool closed_ = false;
};

using scribe_ptr = caf::io::scribe_ptr;

/// What CAF's broker adopts. `id` is the wire's in the table.
struct wire {
  scribe_ptr scribe;
  std::uint64_t id = 0;
};

[[nodiscard]] wire make_wire(caf::actor_system& sys, std::shared_ptr<wire_table> table,
                             channel from, node_id peer);

/// Not valid() unless `make_wire` has made it.
[[nodiscard]] node_id peer_of(const caf::io::scribe* scribe);

/// The bytes that wait behind those which are being sent. 0 unless `make_wire` has made it.
[[nodiscard]] std::uint64_t backlog_of(const caf::io::scribe* scribe);

/// Like the scribe's `flush`, but a short buffer is written at once if nothing waits before it. CAF
/// would first ask its event loop whether the socket has room, with three more system calls.
void write_at_once(caf::io::scribe& scribe);

/// Cuts all of them, behind what CAF's broker was told to send before.
void cut_all_at_last(caf::actor_system& sys, std::shared_ptr<wire_table> table);

} // namespace paxtor::net
