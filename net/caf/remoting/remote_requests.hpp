#pragma once

/// \file
/// What this node's handles have sent to singletons of one other node.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <tuple>
#include <utility>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/mailbox_element.hpp>

#include "libpaxtor/session/singleton/open_requests.hpp"
#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/passive_actor.hpp"

namespace paxtor::net {

/// One for each link to a node that hosts singletons in use here; it ends with the link. CAF tells
/// nobody of a request whose answer was lost with a link. So it is remembered here until the answer
/// comes, and whatever is open when the link ends is answered by errc::outcome_unknown (R8). Calls
/// only pass through: `call_links` remembers those.
///
/// How it sees answers: in CAF 0.17 each request names this actor as the stage that its answer goes
/// by. CAF 1.x has no stages; there the broker, which reads all that comes, tells `answered`.
///
/// What is no request has no answer. It is counted: the host is asked from time to time, behind all
/// that was sent, and its answer says that it has them.
class remote_requests : public passive_actor {
public:
  /// `host`: the other node's host actor, whose proxy CAF ends with the link.
  remote_requests(caf::actor_config& cfg, caf::strong_actor_ptr host,
                  std::shared_ptr<const mailbox_settings> settings = nullptr);

  /// Passes `what` on to `to`, an actor of that node. False: the link is down, and `what` is as it
  /// was. If the link is full, it refuses `what`. `bytes`: the size of its content, or 0.
  [[nodiscard]] bool pass_on(caf::mailbox_element_ptr& what, caf::actor_control_block* to,
                             executor* context, std::size_t bytes = 0, bool has_waited = false);

  /// True if so much waits for the broker that a sender should measure its next message.
  [[nodiscard]] bool wants_sizes() const {
    const auto least = std::min<std::uint64_t>(memory_gauge::measure_from(),
                                               max_unmeasured_messages * waiting_message_bytes);
    return queue_.get() != nullptr && queue_.get()->bytes() >= least;
  }

  /// An answer to `caller` has come from another node: in 0.17 it comes by here. Any thread.
  static void answered(const caf::actor_control_block* caller, caf::message_id id);

  /// An answer: of the host, or on its way back.
  void take(caf::mailbox_element_ptr answer, executor* context) override;

  /// Answers the open requests of these actors with errc::outcome_unknown. The link stays.
  void give_up_requests_of(const actor_set& callers);

  /// Answers all that is open. How many other messages may be lost: the host has not said that it
  /// has them.
  std::uint64_t end();

  /// Messages that are no requests, and that the host has not said to have.
  [[nodiscard]] std::uint64_t unconfirmed() const;

  /// How many messages that are no requests were passed on so far.
  [[nodiscard]] std::uint64_t sent() const;
  /// Whether the link is up, and the host has not confirmed the first `count` of them yet.
  [[nodiscard]] bool awaits_confirmation(std::uint64_t count) const;

  /// If its host is on `node`, asks it at once to confirm the messages so far.
  void confirm_now(const caf::node_id& node);

  const char* name() const override { return "paxtor.requests"; }

private:
  static constexpr std::size_t max_unmeasured_messages = 256;

  using clock = std::chrono::steady_clock;
  struct request {
    caf::strong_actor_ptr caller;
    caf::strong_actor_ptr asked;
    caf::message_id id;
    stages behind;
    clock::time_point since;
    const remote_requests* link;
  };
  /// Who asked, and its number for that. Each of the two brokers may have a proxy of that actor.
  using key = std::tuple<caf::actor_id, std::uint64_t, const caf::actor_system*, std::size_t>;
  using requests = std::vector<request>;

  [[nodiscard]] static key key_of(const caf::actor_control_block* caller, caf::message_id id) {
    if (caller == nullptr)
      return {};
    return {caller->id(), id.request_id().integer_value(), caller->home_system,
            std::hash<caf::node_id>{}(caller->node())};
  }
  [[nodiscard]] static key key_of(const caf::mailbox_element& what) {
    return key_of(what.sender.get(), what.mid);
  }
  struct open_requests {
    std::mutex mutex;
    session::open_requests<key, request> all;
  };
  /// When there are twice as many as last time: those whose caller has ended, and those that are
  /// long open though the singleton has ended. CAF answers what comes too late for it, but not by
  /// way of this actor. The mutex is held.
  [[nodiscard]] static requests take_stale(open_requests& from);
  [[nodiscard]] static std::shared_ptr<open_requests> open_of_link();
  /// False: it is remembered already.
  [[nodiscard]] bool remember(caf::mailbox_element& what, caf::actor_control_block* to,
                              requests& stale);
  /// Answers them: nobody knows what became of them.
  void give_up(requests which, const char* cause);
  static void answer_unknown(request one, const char* cause, executor* context);
  [[nodiscard]] bool pass_in_batch(caf::mailbox_element_ptr& what, caf::actor_control_block* to,
                                   executor* context, backlog::share queued);
  void host_answered(const caf::mailbox_element& answer);
  void ask_host();

  const caf::strong_actor_ptr host_;
  /// Counts what waits in the broker's mailbox. Empty: there is no limit.
  const backlog::share queue_;
  /// The same for messages that have waited in a handle.
  const backlog::share waited_;
  mutable std::mutex mutex_;
  /// CAF's, until the link ends.
  caf::actor broker_;
  bool ended_ = false;
  /// This link's, or in CAF 1.x those of all links.
  const std::shared_ptr<open_requests> open_;

  /// Messages that are no requests: sent, sent before the host was asked, known to be there.
  std::uint64_t sent_ = 0;
  std::uint64_t asked_for_ = 0;
  std::uint64_t arrived_ = 0;
  /// Sent before the latest `confirm_now`.
  std::uint64_t asked_now_for_ = 0;
  bool asking_ = false;
};

} // namespace paxtor::net
