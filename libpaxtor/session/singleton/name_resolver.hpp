#pragma once

/// \file
/// Finds singletons for the handles of a node, and follows them when they move.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/singleton/passage_plan.hpp"

namespace paxtor::session {

/// How long the node goes on to follow a name that no handle uses: for programs that make a handle
/// for each message.
inline constexpr duration name_lingers = std::chrono::seconds{10};

/// Names that linger at once. Beyond, unused names are forgotten at once.
inline constexpr std::size_t max_lingering = 1024;

/// All handles of one name, type, arguments and interface on this node: they share the way to the
/// singleton, and the messages that wait for one. Shared with the handles.
class name_proxy {
public:
  virtual ~name_proxy() = default;

  [[nodiscard]] virtual const term& name() const = 0;
  [[nodiscard]] virtual const registry::singleton_spec& spec() const = 0;
  /// What the handles may send, in a form that can be compared; empty: anything.
  [[nodiscard]] virtual const std::set<std::string>& interface() const = 0;

  [[nodiscard]] virtual bool connected() const = 0;
  [[nodiscard]] virtual std::size_t waiting() const = 0;
  /// There is a handle.
  [[nodiscard]] virtual bool in_use() const = 0;

  /// I33: when it returns, the old target gets no message any more.
  virtual void disconnect() = 0;
  /// Answers all that waits with this. The next message asks the resolver again.
  virtual void refuse(errc code, const std::string& why) = 0;
  /// The oldest message that waits is an exit message. It is for an instance that exists, and must
  /// not start one.
  [[nodiscard]] virtual bool exit_comes_first() const { return false; }
  /// Drops the exit messages that wait before all others: there is nothing to end.
  virtual void drop_first_exits() {}
  /// The oldest message that waits has started a task, and must not start another. Drops it, or
  /// answers it with start_failed. False: none waits.
  virtual bool use_up_first() { return false; }
  /// R20: whether a request of a singleton waits. After this call, or `let_pass`, the proxy tells
  /// name_resolver::wanted of the next such request.
  [[nodiscard]] virtual bool holds_request_of_singleton() { return false; }
  /// Passes on the requests of these senders by the open passage, as waiting_messages::let_pass.
  virtual void let_pass(passage_for) {}
  /// It has dropped a one-way message for lack of room since it was last connected, and has told
  /// name_resolver::wanted of the first.
  [[nodiscard]] virtual bool has_overflowed() const { return false; }
  /// Forgets the proxy. False if it has a handle (again): then nothing has happened.
  [[nodiscard]] virtual bool retire() = 0;
};

/// What the resolver wants of the node's links to others.
class name_links {
public:
  virtual ~name_links() = default;

  /// Asks the host of `where` for the singleton's handle: name_resolver::given or not_given tells
  /// the answer, under this number. False: there is no link to it. R15: the question may take along
  /// the first message that waits in `proxy`, unless that is null.
  [[nodiscard]] virtual bool ask_host(std::uint64_t question, const registry::location& where,
                                      const std::shared_ptr<name_proxy>& proxy) = 0;
  /// These two go to a host that hands a singleton over. False: there is no link to it.
  [[nodiscard]] virtual bool ask_for_passage(const registry::location&) { return true; }
  [[nodiscard]] virtual bool report_overflow(const registry::location&) { return true; }
  /// Nobody wants the answer any more.
  virtual void forget_question(std::uint64_t question) = 0;
  /// A link to this node is wanted, for a minute from now on.
  virtual void link_to(node_id node, const std::string& endpoint) = 0;
  /// The same, and name_resolver::looked_for tells how that goes, once.
  virtual void look_for(node_id node, const std::string& endpoint) = 0;
  /// Why this node can never send users' messages to that one. Empty if no reason is known.
  [[nodiscard]] virtual std::string incompatibility(node_id) const { return {}; }
  /// For operators: messages are refused, and why.
  virtual void warn(const std::string& why) = 0;
};

/// One per node, beside its agent. The agent knows where a name lives; the resolver fetches the
/// handle from there, and connects the proxies.
///
/// A host that is slow is no host that is gone: it is asked once, and its answer is waited for as
/// long as it is linked. So a thousand names that move at once cost what a thousand alone do.
///
/// R18: the host of a singleton that is being started is asked *early*, while the resolve is still
/// open. If it gives the handle, that answers the resolve. Any other outcome of an early question
/// is ignored, and no message travels with it. So the log alone decides about failures.
///
/// R20: while a singleton is handed over, the resolver asks its host for a *passage* if a request
/// of a singleton waits. The proxy stays disconnected, and only the resolver lets messages pass.
///
/// What happens to a link concerns all names of its host. They hear of it one after the other: one
/// input never handles more than `at_once`, and `tick` goes on.
///
/// I35 a proxy is connected only if the actor has a message of its interface.
/// I57 a singleton that was let go of has no connected proxy here, and gets none again (I58).
class name_resolver {
public:
  using proxy_ptr = std::shared_ptr<name_proxy>;

  /// `link_within`: how long messages wait for a link with their singleton's host. `lingers`: how
  /// long an unused name is followed. REQUIRES: `agent` and `links` outlive this.
  name_resolver(agent& agent, name_links& links, node_id self, duration link_within,
                duration lingers = name_lingers,
                std::size_t at_once = lease_options{}.names_at_once);

  // -- from proxies -------------------------------------------------------------------------------
  /// Messages wait.
  void wanted(time_point now, const proxy_ptr& proxy);
  /// R10: the program has called `name` with `always_on`.
  void turn_on(time_point now, const proxy_ptr& proxy);
  /// Its target has ended, or cannot be reached.
  void lost(time_point now, const proxy_ptr& proxy);
  /// Its last handle is gone.
  void idle(time_point now, const proxy_ptr& proxy);

  /// Somebody has asked the agent where it is, perhaps without a handle. The agent follows the name
  /// from then on, so it is forgotten as one that no handle uses.
  void glanced_at(time_point now, term name) {
    if (glances_.empty() || glances_.back().second != name)
      glances_.emplace_back(now, std::move(name));
  }

  // -- from the agent -----------------------------------------------------------------------------
  /// True if the request was the resolver's.
  [[nodiscard]] bool located(time_point now, const session::located& what);
  [[nodiscard]] bool failed(time_point now, const session::failed& what);
  [[nodiscard]] bool replied(time_point now, const session::replied& what);
  void moved(time_point now, const name_moved& what);
  void starts(time_point now, const name_starts& what);
  void leaves(time_point now, const name_leaves& news);

  // -- from hosts and links -----------------------------------------------------------------------
  /// The host gives the handle of something that answers `interface`. Calls `connect`, which must
  /// connect the proxy, unless that does not want it any more.
  void given(time_point now, std::uint64_t question, const std::set<std::string>& interface,
             const std::function<void(name_proxy&)>& connect);
  /// `over`: this life takes no more messages; else the host could not be asked.
  void not_given(time_point now, std::uint64_t question, bool over);
  /// Its host hands this singleton over: when this returns, nothing is sent there any more.
  void let_go(time_point now, const term& name, token grant);
  /// R20: that host opens a passage, until its next `let_go`. Calls `aim` for each proxy that has
  /// asked for one. It must prepare `let_pass`, or return false if the offer is not that host's.
  void open_passage(time_point now, const term& name, token grant, passage_for senders,
                    const std::set<std::string>& interface,
                    const std::function<bool(name_proxy&, const registry::location&)>& aim);
  void link_up(time_point now, node_id node);
  void link_down(time_point now, node_id node);
  /// `problem`: why there is no link; empty: another node answers there.
  void looked_for(node_id node, const std::string& problem);

  void tick(time_point now);
  /// When tick has something to do; nullopt: nothing.
  [[nodiscard]] std::optional<time_point> next_wake() const;

  [[nodiscard]] std::size_t size() const { return names_.size(); }

private:
  enum class step : std::uint8_t {
    idle,      ///< the next message asks
    resolving, ///< the agent was asked, and perhaps the host early
    fetching,  ///< the host was asked for the handle, or a link to it is being made
    direct,    ///< connected
    suspect,   ///< lost: the agent looks, and will say name_moved
  };

  /// The life of a singleton whose hand-over holds back the messages of a proxy.
  struct leaving_life {
    registry::location where;
    /// There is later news of the name, so no message may go there any more.
    bool is_past = false;
    bool has_asked = false;
    std::optional<passage_for> passage{};
    bool has_reported_overflow = false;
  };

  struct use {
    proxy_ptr proxy;
    /// Orders uses as they came, so that every run does the same.
    std::uint64_t number = 0;
    step at = step::idle;
    registry::location where{};
    /// What its host was asked and has not answered; 0: nothing, a link to it is being made.
    std::uint64_t question = 0;
    /// It was asked before the singleton was known to run.
    bool is_early = false;
    /// Lives that were found since one took a message, and the latest of them.
    unsigned lives = 0;
    token last_life{};
    /// Its place in `unused_`.
    std::optional<time_point> unused_since{};
    /// As `report_waiting` has last found it.
    bool messages_wait = false;
    /// From the news of a hand-over until the proxy is connected or idle.
    std::unique_ptr<leaving_life> leaving{};
  };

  /// A node whose singletons are used here. All that concerns a link is done once for all of them.
  struct place {
    std::string endpoint;
    std::map<std::uint64_t, proxy_ptr> proxies;
    /// Since when a link to it is missing, and why.
    std::optional<time_point> far_since{};
    std::string problem{};
    bool asking = false;
    bool told = false;
  };

  /// What the names of a host are still to hear, in the order they were first used.
  struct link_news {
    enum class kind : std::uint8_t {
      up,
      down,
      missing, ///< there is none yet, and messages wait for it
    };

    node_id node;
    kind what;
    std::uint64_t next = 0; ///< the first that has not heard it
    std::uint64_t last = 0; ///< who came later need not hear it
  };

  void link_changed(time_point now, node_id node, link_news::kind what);
  /// Passes on what `news_` holds, as much as one input may.
  void pass_on_news(time_point now);
  void hear(time_point now, use& one, link_news::kind what);
  [[nodiscard]] use* find(const proxy_ptr& proxy);
  [[nodiscard]] use* find_or_add(const proxy_ptr& proxy);
  /// Whose question this is; null: nobody's any more.
  [[nodiscard]] use* answered(std::uint64_t question);
  void resolve(time_point now, use& one);
  void fetch(time_point now, use& one, const registry::location& where);
  /// `question` stays 0 if there is no link with the host.
  void ask_host(time_point now, use& one, const registry::location& where, bool is_early);
  /// I35: whether an actor with this interface has any message of the proxy.
  [[nodiscard]] static bool fits(const name_proxy& proxy, const std::set<std::string>& interface);
  /// S5: tells the agent when messages begin or cease to wait for a name.
  void report_waiting(use& one);
  /// Wants no answer and no passage of its host any more.
  void abandon(use& one);
  void refuse(time_point now, use& one, errc code, const std::string& why);
  /// `over`: its host says that this life takes no more messages.
  void suspect(time_point now, use& one, token over = {});
  void settle_at(time_point now, use& one, const registry::location& where);
  void unsettle(const use& one);
  void link(time_point now, node_id node, const place& there);
  /// There is no link with its host: what waits is refused once that has lasted for `link_within`.
  void wait_for_link(time_point now, use& one);
  void look_for_hosts(time_point now);
  /// Lingers from now on, if nobody uses it and nothing waits.
  void rest(time_point now, use& one);
  void forget_unused(time_point now);
  void forget_glances(time_point now);
  void drop(time_point now, const proxy_ptr& proxy);

  // -- name_passages.cpp --------------------------------------------------------------------------
  void on_hand_over(time_point now, use& held, const registry::location& where);
  /// Tells the old host what it must know of the proxy, or lets requests pass.
  void serve_hand_over(time_point now, use& held);
  /// `is_past`: it asks that life for no other passage.
  static void close_passage(use& held, bool is_past);

  agent& agent_;
  name_links& links_;
  const node_id self_;
  const duration link_within_;
  const duration lingers_;
  const std::size_t at_once_;
  std::map<term, std::vector<use>> names_;
  std::uint64_t last_use_ = 0;
  std::map<request_id, proxy_ptr> asked_;
  std::map<std::uint64_t, proxy_ptr> questions_;
  std::uint64_t last_question_ = 0;
  std::map<node_id, place> places_;
  std::deque<link_news> news_;
  std::optional<time_point> relink_at_;
  std::optional<time_point> look_at_;
  /// What lingers, oldest first.
  std::map<std::pair<time_point, std::uint64_t>, proxy_ptr> unused_;
  std::deque<std::pair<time_point, term>> glances_;
};

} // namespace paxtor::session
