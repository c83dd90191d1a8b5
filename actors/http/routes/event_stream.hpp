#pragma once

/// \file
/// What happens in the cluster, as server-sent events: the browser's EventSource reads them, and
/// goes on where it was when it comes back.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <caf/expected.hpp>

#include <paxtor/cluster.hpp>

#include "actors/http/server/responder.hpp"
#include "actors/node/loop_requests.hpp"

namespace paxtor::http {

/// When nothing happens: so each side hears that the other has gone.
inline constexpr std::chrono::seconds heartbeat_every{15};

/// "INDEX.PART.NUMBER", as the `id` of an event. False: it is none.
[[nodiscard]] bool read_event_id(std::string_view text, event_options& out);

/// One client's stream, on the server's loop. It asks for more only when the client has
/// taken what it got. So one that is slow has nothing that waits for it here; what the cluster has
/// forgotten by then is counted, and it is told how many events that were.
class event_stream : public reply_stream {
public:
  /// `from`: where it begins. With index 0: with the latest `latest` events.
  /// `place`: kept until the stream ends.
  event_stream(responder client, cluster door, event_options from, std::uint64_t latest,
               std::shared_ptr<void> place);

  void next() override;

private:
  using clock = std::chrono::steady_clock;

  /// What is to be written for these.
  [[nodiscard]] std::string take(const event_list& news);
  void ask();
  void on_events(const caf::expected<event_list>& news);

  responder client_;
  actors::loop_requests requests_;
  net::timer pause_;
  event_options behind_;
  std::uint64_t latest_;
  std::shared_ptr<void> place_;
  bool begun_ = false;
  clock::time_point written_at_{};
};

} // namespace paxtor::http
