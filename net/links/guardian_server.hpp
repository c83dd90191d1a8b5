#pragma once

/// \file
/// A voter's side of guardians' links (transport/link.hpp). They come from the connector after TLS
/// and preamble; a guardian says one kind of frame and hears another.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "net/links/peer_table.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/transport.hpp"

namespace paxtor::net {

/// Bytes of answers that wait for one guardian. One that takes fewer is cut, and asks again.
inline constexpr std::size_t max_answers_waiting = std::size_t{64} << 10;

/// I42 what goes on to the proposer is a certificate that a process died, from the guardian whose
///     link it came by; whoever sends anything else is cut.
/// I44 a guardian is in the peer table exactly while its link is open.
class guardian_server final : public receiver,
                              public std::enable_shared_from_this<guardian_server> {
public:
  /// `most`: guardians linked at once; more are turned away. Each node of the cluster has one.
  guardian_server(std::shared_ptr<peer_table> peers, std::string node_name, std::size_t most);

  /// Takes over a link whose handshake is done, and returns it; null if it is turned away. Any
  /// thread.
  connection_ptr adopt(transport& by, channel socket, node_id guardian);
  /// This node is no voter any more: all links end.
  void dismiss();

  [[nodiscard]] std::size_t linked() const;
  /// Links that were cut for what they said.
  [[nodiscard]] std::uint64_t cut() const;

  void heard(const connection_ptr& from, mailbox to, std::string frame) override;
  void closed(const connection_ptr& from, const std::string& why) override;

private:
  const std::shared_ptr<peer_table> peers_;
  const std::string node_name_;
  const std::size_t most_;
  mutable std::mutex mutex_;
  std::set<connection_ptr> linked_;
  bool dismissed_ = false;
  log_limiter cuts_{std::chrono::seconds{10}};
};

} // namespace paxtor::net
