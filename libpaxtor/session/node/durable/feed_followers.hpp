#pragma once

/// \file
/// D9: reads the feed of changes for this node's followers.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/node/durable/feed_cursor.hpp"

namespace paxtor::session {

struct follow_request {
  registry::feed_filter filter{};
  feed_cursor after{};
  /// As in registry::query_changes.
  std::uint64_t page_bytes = 0;
};

/// The answer to `feed_followers::next`.
struct followed {
  std::uint64_t follower = 0;
  /// Null: the cluster has not answered, and `code` and `detail` say why. The follower may go on.
  std::shared_ptr<const registry::feed_page> page{};
  /// Behind `page`.
  feed_cursor cursor{};
  errc code = errc::none;
  std::string detail{};
};

/// Each page comes from a linearizable query, and a follower has one query open at a time. Nothing
/// is asked between a page and the next call of `next`, so a follower that stops reading costs
/// nothing. A follower that is current waits for the leader's `holders_changed`. That message only
/// makes the next query earlier, and may be lost. Owned by `node_core`.
class feed_followers {
public:
  /// The least time between two queries of a follower that is current. Changes then share pages.
  static constexpr std::chrono::milliseconds min_feed_pause{5};
  /// The most. Followers of one key ask less often, because there may be thousands of them.
  static constexpr std::chrono::seconds feed_refresh{1};
  static constexpr std::chrono::seconds key_feed_refresh{5};

  /// A follower hears `timed_out` each time that its query has taken `patience`, but at most
  /// `key_feed_refresh`.
  /// REQUIRES: `asker` and `cluster` outlive this.
  feed_followers(agent& asker, const cluster_id& cluster, duration patience)
      : agent_(asker),
        cluster_(cluster),
        patience_(std::min<duration>(patience, key_feed_refresh)) {}

  /// Asks for one `followed`: the next page that has news, or an empty one after a refresh time.
  /// Only a follower's first call uses `start`. REQUIRES: its last call has been answered.
  void next(time_point now, std::uint64_t follower, const follow_request& start);
  /// Forgets the follower, if it is one.
  void stop(time_point now, std::uint64_t follower);
  void stop_all(time_point now);

  void on_changed(std::uint64_t follower);
  /// A new leader knows no followers, so all of them ask again.
  void on_leader(voter_id leader);
  /// Both return false if the request was not made here.
  bool on_replied(time_point now, const replied& outcome);
  bool on_failed(time_point now, const failed& outcome);

  void tick(time_point now);
  [[nodiscard]] std::optional<time_point> next_wake() const;
  [[nodiscard]] std::vector<followed> take_output() { return std::exchange(out_, {}); }

private:
  struct feed {
    follow_request request;
    /// Not valid(): no query is open.
    request_id query{};
    time_point asked_at{};
    /// When to ask again, once no query is open.
    time_point ask_at{};
    /// Set while the follower waits: when to ask, or to say that the open query takes long.
    std::optional<time_point> timer{};
    /// When the follower last got a page, if that was current and no error has come since.
    std::optional<time_point> current_at{};
    /// It came while the follower was not waiting.
    std::optional<followed> ready{};
  };

  [[nodiscard]] static duration refresh_of(const feed& state);
  void set_timer(std::uint64_t follower, feed& state, std::optional<time_point> time);
  void answer(feed& state, followed news);
  /// Null if the follower has stopped.
  [[nodiscard]] feed* close_query(std::uint64_t follower);

  agent& agent_;
  const cluster_id& cluster_;
  duration patience_;
  voter_id leader_;
  std::map<std::uint64_t, feed> feeds_;
  std::set<std::pair<time_point, std::uint64_t>> timers_;
  std::map<request_id, std::uint64_t> queries_;
  std::vector<followed> out_;
};

} // namespace paxtor::session
