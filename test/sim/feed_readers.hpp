#pragma once

/// \file
/// D9: programs that follow the feed of changes, in runs with the knob `feed`.

#include <cstdint>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/node/durable/feed_followers.hpp"
#include "test/sim/feed_checker.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

/// A reader keeps its state and its cursor outside all nodes and clusters. It follows through one
/// node as the product's relay does, and goes on through another when it likes or must.
class feed_readers {
public:
  feed_readers(sim_context& all, generator random) : all_(all), random_(random) {}

  void start();
  /// Empty if each reader is current and has the present state, or has no node that serves feeds.
  [[nodiscard]] std::string missing() const;

private:
  struct reader {
    std::string name;
    generator random;
    registry::feed_filter filter{};
    /// The usual time between a page and the next query.
    duration pace{};
    /// Of its pages are followed by a pause of up to two ttls.
    std::uint64_t pause_percent = 0;
    /// Of its looks and errors make it leave a node that works.
    std::uint64_t move_percent = 0;
    feed_replica replica{};
    /// Its earlier states, as a backup of its database has them.
    std::vector<feed_replica> checkpoints{};

    // Its stay on one node.
    /// Null: it has none.
    process* home = nullptr;
    std::uint64_t life = 0;
    std::uint64_t follower = 0;
    session::follow_request request{};
    /// The oldest entry that the next page may reflect.
    index oldest{};
    bool is_current = false;
    feed_cost_checker::account costs{};
  };

  [[nodiscard]] registry::feed_filter draw_filter();
  [[nodiscard]] std::vector<process*> nodes_with_feeds() const;
  [[nodiscard]] static bool has_node(const reader& who);
  void look_later(reader& who);
  void move(reader& who);
  /// `is_new_query`: false after an error, because the query may have stayed open.
  void ask_later(reader& who, bool is_new_query);
  void on_error(reader& who, const session::followed& news);
  void on_page(reader& who, const session::followed& news);
  void count(const change_list& page);

  sim_context& all_;
  generator random_;
  /// It does not change after `start`, so events may refer to its elements.
  std::vector<reader> readers_;
  /// The observer of each node has the number 1.
  std::uint64_t last_follower_ = 1;
};

} // namespace paxtor::sim
