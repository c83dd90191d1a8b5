#pragma once

/// \file
/// The loop of `paxtor state follow`, `mirror` and `archive`: it reads a feed until a signal comes.

#include <chrono>
#include <functional>
#include <string_view>

#include "actors/client/call.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/signals.hpp"

namespace paxtor::tools {

/// After a signal, each function that waits ends the command with an exception that `run` catches.
class feed_loop {
public:
  struct reader {
    /// `waited` is the time since the page was first asked for. Returns whether to go on.
    std::function<bool(const session::followed& news, paxtor::duration waited)> on_page;
    /// After each error, and every 100 ms without an answer.
    std::function<void()> on_idle;
    /// The exit status if the node's agent has ended.
    int status_without_agent = exit_unavailable;
  };

  /// Joins the cluster, calls `work`, and returns the exit status.
  static int run(const settings& given, const char* tool,
                 const std::function<void(feed_loop&)>& work);

  /// Asks for the next page only when `on_page` has returned. Other threads keep the node's lease
  /// meanwhile. It says on stderr when the cluster stops answering, and when it answers again.
  /// THROWS: a `failure` if no page will come any more.
  void read(const detail::call& follow, const reader& handlers);
  void pause(std::chrono::milliseconds time);
  /// As `write_out`.
  void print(std::string_view text);
  [[nodiscard]] client& node() const { return node_; }

private:
  feed_loop(client& node, signals& stop) : node_(node), stop_(stop) {}

  client& node_;
  signals& stop_;
};

} // namespace paxtor::tools
