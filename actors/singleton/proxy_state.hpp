#pragma once

/// \file
/// What a named handle and the node's name resolver share: the way to a singleton, or the messages
/// that wait for one.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/mailbox_element.hpp>

#include <paxtor/detail/requests.hpp>
#include <paxtor/grant.hpp>
#include <paxtor/message_type.hpp>

#include "actors/singleton/message_origin.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/singleton/name_resolver.hpp"
#include "libpaxtor/session/singleton/waiting_messages.hpp"
#include "net/caf/bytes/content_bytes.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

class name_table;

using net::waiting_message_bytes;

/// One per name, type, arguments and interface that this node uses. `deliver` is called by any
/// thread, the rest by the name resolver. Kept alive by handles, and by the resolver while messages
/// wait or the name is in use.
///
/// I32 messages of one sender arrive in the order in which it sent them, also across a switch
/// between waiting and direct.
/// I33 when `disconnect` has returned, the old target gets no message any more.
class proxy_state final : public session::name_proxy,
                          public net::reply_source,
                          public std::enable_shared_from_this<proxy_state> {
public:
  proxy_state(term name, registry::singleton_spec spec, std::set<std::string> interface,
              std::shared_ptr<name_table> table);
  ~proxy_state() override;

  proxy_state(const proxy_state&) = delete;
  proxy_state& operator=(const proxy_state&) = delete;

  /// Passes `what` on to the singleton, or keeps it until there is one. The first message that
  /// waits tells the resolver.
  void deliver(caf::mailbox_element_ptr what, net::executor* context) {
    // Not inside: this runs the user's `inspect`.
    const auto bytes = measures_.load(std::memory_order_relaxed) ? net::content_bytes(*what) : 0;
    if (!what->mid.is_request() && !took_plain_.load(std::memory_order_relaxed)
        && !what->content().match_elements<net::forget_key_atom, std::string>())
      took_plain_ = true;
    // Direct: no lock of this proxy, and no mailbox of our own. Whoever changes the target
    // waits for `inside_` (I33), so that it cannot go while it is used here.
    inside_.fetch_add(1);
    auto* to = target_.load();
    const auto passed = to != nullptr && pass_to(to, what, context, bytes);
    inside_.fetch_sub(1);
    if (!passed)
      wait_or_refuse(std::move(what), context);
  }

  /// The same, but a request that would have to wait is refused, and so starts no singleton.
  void deliver_or_refuse(caf::mailbox_element_ptr request);

  /// The singleton lives at `target`: hands over what waits, then everything goes there directly.
  /// `by`: the remote_requests to its node, if that is another one. `offered`: its interface;
  /// null: that of this handle.
  void connect(const caf::strong_actor_ptr& target, caf::strong_actor_ptr by = nullptr,
               const std::set<std::string>* offered = nullptr, whereabouts where = {});
  /// Goes on with `connect`. That passes a long backlog in parts, since the caller has a lease to
  /// renew; proxy_news::kind::more asks for the next part.
  void pass_more();

  /// The first half of `connect`: messages go on waiting, but `let_pass` reaches `target` until
  /// `disconnect` (R20). False: the proxy is closed.
  [[nodiscard]] bool aim_at(const caf::strong_actor_ptr& target, caf::strong_actor_ptr by,
                            const std::set<std::string>* offered, whereabouts where);
  [[nodiscard]] bool holds_request_of_singleton() override;
  void let_pass(session::passage_for senders) override;
  [[nodiscard]] bool has_overflowed() const override;

  /// R15: lends the first message that waits, if it is a small call. `settle_loan` must follow.
  [[nodiscard]] std::optional<net::outgoing_call> lend_first_call();
  /// Any thread.
  void settle_loan(bool is_returned);

  /// Everything waits from now on. Returns when nobody is inside the old target any more (I33).
  void disconnect() override;

  void refuse(errc code, const std::string& why) override;
  [[nodiscard]] bool retire() override;
  [[nodiscard]] bool exit_comes_first() const override;
  void drop_first_exits() override;
  bool use_up_first() override;

  /// Whether a message waits here that is no request.
  [[nodiscard]] bool has_plain_messages() const;
  /// The instance, if it runs on this node and this handle has ever taken such a message.
  [[nodiscard]] caf::strong_actor_ptr local_receiver() const;

  /// Answers the waiting requests of these actors with `why`. Other messages wait on.
  void refuse_requests_of(const net::actor_set& callers, const caf::error& why);

  /// This node leaves: refuses everything from now on.
  void close(const caf::error& why);
  /// What `close` was given, if it was called.
  [[nodiscard]] caf::error closed() const {
    const std::lock_guard guard{mutex_};
    return closed_;
  }

  [[nodiscard]] bool connected() const override;
  [[nodiscard]] std::size_t waiting() const override;
  [[nodiscard]] bool in_use() const override { return users.load() > 0; }

  /// The node id of the last instance that it has reached, or 0.
  [[nodiscard]] std::uint64_t last_host() const {
    const std::lock_guard guard{mutex_};
    return where_.node_id;
  }

  [[nodiscard]] const term& name() const override { return name_; }
  [[nodiscard]] const registry::singleton_spec& spec() const override { return spec_; }
  [[nodiscard]] const std::set<std::string>& interface() const override { return interface_; }

  [[nodiscard]] caf::strong_actor_ptr current_handle() override;
  [[nodiscard]] const std::shared_ptr<name_table>& table() const { return table_; }

  /// A handle is gone; the last one tells the resolver. By the thread that dropped it.
  void released();

  // -- the name table's ---------------------------------------------------------------------------
  /// Handles that exist: one, or none; for a moment two, when the last goes while a new one is
  /// made.
  std::atomic<int> users{0};
  /// Guarded by the table's mutex.
  caf::weak_actor_ptr handle;

private:
  struct waiting_message {
    caf::mailbox_element_ptr element;
    std::size_t bytes;
    bool is_request;
    /// These two are its message_origin.
    caf::actor_id sender;
    std::shared_ptr<detail::instance_state> held_request;
    time_point deadline;
  };
  using messages = std::list<waiting_message>;

  /// F6: they may hold the last reference to a user's object or actor.
  void discard(messages dropped);
  /// Empties the handle. The messages count until `give_up` has them.
  [[nodiscard]] messages take_all();
  void give_up(messages refused, const caf::error& why);
  void bounce_all(messages refused, const caf::error& why);
  /// False: it has ended, or the link to its node is down, and `what` is as it was.
  [[nodiscard]] bool pass_to(caf::actor_control_block* to, caf::mailbox_element_ptr& what,
                             net::executor* context, std::size_t bytes = 0,
                             bool has_waited = false) {
    if (what->mid.is_request() && what->content().match_elements<detail::whereis_atom>())
      return answer_whereis(*what, context);
    if (!missing_.empty() && refuse_missing(*what, context))
      return true;
    if (!by_ && net::has_ended(to))
      return false; // The news of it is on its way.
    if (!net::is_call(*what))
      expect_reply(*what, *to);
    if (by_)
      return pass_by_link(to, what, context, bytes, has_waited);
    set_measures(limit_ && limit_->wants_sizes());
    if (!limit_ || limit_->admit(what, {bytes, net::terms_of(*what), has_waited}, context))
      net::pass_on(std::move(what), to, context, traffic_.get());
    return true;
  }
  void set_measures(bool wanted) {
    if (wanted != measures_.load(std::memory_order_relaxed))
      measures_.store(wanted, std::memory_order_relaxed);
  }
  /// False: the instance has ended, and the request must wait for the next one.
  [[nodiscard]] bool answer_whereis(const caf::mailbox_element& request, net::executor* context);
  /// I35. True: the target's interface lacks this message, and its sender has been told.
  [[nodiscard]] bool refuse_missing(caf::mailbox_element& message, net::executor* context);
  [[nodiscard]] bool pass_by_link(caf::actor_control_block* to, caf::mailbox_element_ptr& what,
                                  net::executor* context, std::size_t bytes, bool has_waited);
  /// The same for what has waited. A request whose sender has ended meanwhile counts as
  /// passed, and stays in `what`.
  [[nodiscard]] bool pass_waiting(caf::actor_control_block* to, caf::mailbox_element_ptr& what,
                                  std::size_t bytes);
  void wait_or_refuse(caf::mailbox_element_ptr what, net::executor* context);
  /// Calls whose deadline has passed would never run, and must not keep others out.
  void refuse_late_calls();
  /// These two need the mutex. An empty result: one more message has room.
  [[nodiscard]] caf::error lack_of_room(session::backlog_allowance memory) const;
  void set_waiting_bytes(std::uint64_t bytes);
  /// True if the way is direct now.
  bool pass_part();
  /// REQUIRES: the mutex is held, and a message waits.
  [[nodiscard]] waiting_message take_first();
  /// The singleton ended, or the link to it: called by its thread, perhaps while somebody is
  /// inside.
  void target_ended(caf::actor_control_block* which);

  const term name_;
  const registry::singleton_spec spec_;
  const std::set<std::string> interface_;
  const std::shared_ptr<name_table> table_;

  /// Set only under mutex_, cleared by anybody. Owned by `held_`.
  std::atomic<caf::actor_control_block*> target_{nullptr};
  std::atomic<std::uint64_t> inside_{0};
  std::atomic<bool> took_plain_{false};
  /// How it is reached; changed only while there is no target and nobody inside.
  caf::strong_actor_ptr by_;
  whereabouts where_;
  /// The handle that the host has given.
  caf::weak_actor_ptr front_;
  std::shared_ptr<net::instance_traffic> traffic_;
  std::shared_ptr<net::mailbox_limit> limit_;
  /// What `wants_sizes` has said last, for senders that are not inside yet.
  std::atomic<bool> measures_ = false;
  /// The signatures of this handle that the target does not have. Changed like `by_`.
  std::vector<std::string> missing_;
  /// Those that it has, if any are missing.
  std::set<std::string> offered_;

  /// Recursive: a target that is just ending destroys the message that it gets, and a destructor
  /// may send to this name.
  mutable std::recursive_mutex mutex_;
  caf::strong_actor_ptr held_;
  session::waiting_messages<waiting_message> waiting_;
  std::uint64_t waiting_bytes_ = 0;
  /// When `refuse_late_calls` has work.
  time_point next_sweep_ = session::no_deadline;
  /// C6: the latest hint that found no target, as when a first call is answered before its handle
  /// has come. It starts no singleton.
  caf::mailbox_element_ptr hint_;
  /// While `connect` passes on what has waited: how many were left after the last part.
  std::optional<std::size_t> backlog_;
  bool asked_ = false;
  /// The resolver has been told of a singleton's request since it last looked for one.
  bool told_of_singleton_ = false;
  bool has_overflowed_ = false;
  /// The lent call has started a task that has ended. It does not wait any more.
  bool is_loan_used_up_ = false;
  caf::error closed_;
};

} // namespace paxtor::actors
