#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/durable/drawn_keys.hpp"
#include "libpaxtor/session/durable/once_caller.hpp"
#include "libpaxtor/session/singleton/name_resolver.hpp"
#include "libpaxtor/session/singleton/open_requests.hpp"
#include "test/sim/mail.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;
class node_side;

/// The handles of one node. They use the node's name resolver, as in production, and the
/// simulator's mail in place of CAF's links and mailboxes.
class name_user final : public session::name_links {
public:
  name_user(sim_context& all, process& home, node_side& node, generator random);
  ~name_user() override;

  /// An actor makes a handle of this name, sends some messages and drops it.
  void use(const term& name, const registry::singleton_spec& spec, generator own);
  /// One request to the chain's first singleton. `sender` is valid() if it is an instance.
  void call(const call_chain& chain, local_actor_id sender = {},
            std::function<void()> on_ended = {});

  // -- mail -------------------------------------------------------------------------------------
  void receive(process_number from, const letter& what);

  /// What waits here ends with the process.
  void process_ended();

private:
  class proxy;
  struct request {
    std::uint64_t message = 0;
    process_number link = 0;
  };
  /// A message to a singleton that may be durable, until its sender has heard of it.
  struct open_call {
    state_call call;
    std::weak_ptr<proxy> handle;
    /// Only with an idempotency key or a condition. Such a call holds its handle until its last try
    /// has ended.
    std::optional<session::once_caller> once;
    call_chain chain{};
    std::function<void()> on_ended{};
  };
  /// R15: a first call, until its host has taken or returned it.
  struct loan {
    std::shared_ptr<proxy> lender;
    std::uint64_t message = 0;
    process_number host = 0;
  };
  using key = std::pair<term, std::string>;

  /// Calls the resolver, and lets the agent's outputs go.
  template <class Use>
  void resolve(Use what);
  void send_later(const std::shared_ptr<proxy>& one, unsigned messages, generator own);
  void link_ended(process_number peer);
  [[nodiscard]] state_call draw_call(const term& name, generator& own);
  void add_condition(state_call& call, generator& own) const;
  /// The call of this message, with the times of its wait as they are now.
  [[nodiscard]] state_call try_of(std::uint64_t message) const;
  /// Sends a call again if session::once_caller says so.
  void call_ended(std::uint64_t message, errc code);
  [[nodiscard]] session::once_caller::step step_after(session::once_caller& once, errc code);
  void begin_wait(state_call& call, const std::shared_ptr<proxy>& handle);
  void hang_up(std::uint64_t ticket);

  // -- for the resolver ---------------------------------------------------------------------------
  [[nodiscard]] bool ask_host(std::uint64_t question, const registry::location& where,
                              const session::name_resolver::proxy_ptr& asker) override;
  [[nodiscard]] bool ask_for_passage(const registry::location& where) override;
  /// As the hub does, tells the resolver when there is a link again.
  void relink(node_id node);
  /// Does nothing if the question has no first call.
  void settle_loan(std::uint64_t question, bool is_returned);
  void forget_question(std::uint64_t) override {}
  void link_to(node_id, const std::string&) override {}
  void look_for(node_id node, const std::string& endpoint) override;
  void warn(const std::string& why) override;
  [[nodiscard]] bool linked(node_id node) const;

  sim_context& all_;
  process& home_;
  node_side& node_;
  generator random_;
  session::drawn_keys keys_{random_.next()};
  session::open_requests<std::uint64_t, request> open_;
  std::map<key, std::shared_ptr<proxy>> proxies_;
  std::map<std::uint64_t, open_call> calls_;
  /// By their question.
  std::map<std::uint64_t, loan> loans_;
  /// For each name, the latest hint. The next call carries it, and earlier ones are lost.
  std::map<term, std::string> to_forget_;
  /// Those that `relink` waits for.
  std::set<node_id> unlinked_;
  /// Nodes whose hosts were asked, by where they are.
  std::map<process_number, std::set<node_id>> asked_;
};

} // namespace paxtor::sim
