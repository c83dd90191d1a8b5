#pragma once

/// \file
/// Reads the durable messages and jobs that wait in the cluster, and carries out operators' orders
/// about them. Every function throws a `failure`.

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/session/durable/message_order.hpp"
#include "tools/cli/client.hpp"

namespace paxtor::tools {

struct listed_message {
  /// Of its row.
  std::string name;
  session::outgoing_message message;
  /// Empty for a job.
  std::string receiver_type{};
  std::map<std::string, std::string> receiver_labels{};
  /// Its own tries fail with this, or its sender cannot run.
  std::string error{};
  /// `error` is the sender's latest word on its oldest message, which may have been another one.
  bool error_is_guessed = false;
  /// The error of an earlier message to the same receiver, which this one waits behind.
  std::string blocked_by{};
};

struct listed_sender {
  /// Without its parts.
  stored_state state;
  /// In the order of sending. Answered ones are left out, unless their receiver cannot be told so.
  std::vector<listed_message> messages{};
};

/// It starts no singleton, and must not outlive `node`.
class message_source {
public:
  /// False: stop.
  using visitor = std::function<bool(const listed_sender&)>;

  /// `patience` applies to each request.
  message_source(client& node, std::chrono::milliseconds patience)
      : node_(&node), patience_(patience) {}

  /// None: the singleton has no saved state.
  [[nodiscard]] std::optional<listed_sender> read(const std::string& key_text) const;
  /// Visits each singleton that has messages, among those that `which` selects. `on_page` gets the
  /// number of keys that it has looked at so far, and may stop it as `visit` may.
  void for_each(list_options which, const visitor& visit,
                const std::function<bool(std::size_t keys)>& on_page) const;

  /// Returns how many of the order's messages were still there. The sender may run or not. One
  /// that is stopped stays so, without `starts_sender`.
  [[nodiscard]] std::size_t carry_out(listed_sender sender, const session::message_order& order,
                                      bool starts_sender) const;

private:
  [[nodiscard]] listed_sender read_rest(stored_state first_page) const;
  /// These two take a part of an order that fits into one save, and return as `carry_out`.
  [[nodiscard]] caf::expected<std::size_t> save_order(listed_sender& sender,
                                                      const session::message_order& order) const;
  [[nodiscard]] caf::expected<std::size_t> send_order(const stored_state& sender,
                                                      const session::message_order& order) const;

  client* node_;
  std::chrono::milliseconds patience_;
};

/// As in `(refund, i32) to "bank"` or `the job charge (i32)`.
[[nodiscard]] std::string show_message(const session::outgoing_message& message);
/// An event of the kind `message_order`: an operator's order, or a host's report. `asks` is the
/// verb for an order.
[[nodiscard]] std::string show_message_order(const event& order, const std::string& asks);

} // namespace paxtor::tools
