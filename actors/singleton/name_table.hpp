#pragma once

/// \file
/// The names that this node uses: one proxy and one handle for each.

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/send.hpp>

#include <paxtor/config.hpp>
#include <paxtor/message_type.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/singleton/proxy_state.hpp"
#include "net/links/peer_table.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// For the name resolver: what became of a proxy.
struct proxy_news {
  enum class kind : std::uint8_t {
    wanted,    ///< messages wait
    lost,      ///< its target ended, or cannot be reached
    idle,      ///< its last handle is gone
    more,      ///< call proxy_state::pass_more
    turned_on, ///< see name_table::turn_on
  } what;
  std::shared_ptr<proxy_state> proxy;
};

/// The messages of a typed handle, as other nodes know them.
struct handle_interface {
  std::set<std::string> signatures;
  std::string codes; ///< see registry::interface_codes
};

/// To the resolver's actor: call name_table::take_news.
using proxy_news_atom = detail::atom<"pxProxies">;

/// Thread-safe. Shared by the node, its session agent and all proxies; lives as long as the last
/// handle.
class name_table : public std::enable_shared_from_this<name_table> {
public:
  explicit name_table(caf::actor_system& sys,
                      std::uint64_t handle_buffer = session::default_handle_buffer,
                      std::weak_ptr<net::peer_table> peers = {})
      : sys_(sys), bound_(handle_buffer), peers_(std::move(peers)) {}

  [[nodiscard]] caf::actor_system& system() const { return sys_; }
  [[nodiscard]] const session::backlog_bound& bound() const { return bound_; }

  /// The handle for this name, type, arguments and interface: the one that exists, or a new one.
  [[nodiscard]] caf::strong_actor_ptr handle(const term& name, const registry::singleton_spec& spec,
                                             const std::set<std::string>& interface);

  /// The same for a proxy of this table.
  [[nodiscard]] caf::strong_actor_ptr handle_of(const proxy_state& proxy);
  /// The same for the result of `definition_of` on any node. Null: it is damaged.
  [[nodiscard]] caf::strong_actor_ptr handle_of(std::string_view definition);
  [[nodiscard]] static std::string definition_of(const proxy_state& proxy);

  /// Starts an always-on singleton, also after a stop. REQUIRES: the caller keeps its handle.
  void turn_on(const term& name, const registry::singleton_spec& spec,
               const std::set<std::string>& interface);

  /// Computed once for each source, because callers may ask for a handle at every request. The
  /// result lives as long as this table. A null source gives an empty interface.
  [[nodiscard]] const handle_interface& interface_of(detail::interface_source source);

  /// Whom proxies tell what they need. Until `close`.
  void resolver(caf::actor who);

  /// Forgets the proxy if it has no handle. False if it has one (again).
  [[nodiscard]] bool retire(const std::shared_ptr<proxy_state>& proxy);

  /// This node leaves: every handle refuses messages with `why` and ends; so do those made later.
  void close(const caf::error& why);

  /// F1: answers the requests of these actors that wait in a handle, or are open at another node.
  /// It looks at all handles.
  void refuse_requests_of(const net::actor_set& callers);

  /// All proxies, and the remote_requests of all links, as they are now.
  [[nodiscard]] std::vector<std::shared_ptr<proxy_state>> proxies() const;
  [[nodiscard]] std::vector<caf::strong_actor_ptr> links() const;

  /// News waits here, not in the resolver's mailbox: there the node's locks would stand behind that
  /// of all singletons of a host that has died.
  void tell(proxy_news what);
  /// The oldest few. If more is left, the resolver gets another proxy_news_atom.
  [[nodiscard]] std::vector<proxy_news> take_news();

  /// The remote_requests by which handles reach singletons of another node, as long as this link
  /// lasts; null for this node. `host`: that node's host actor.
  [[nodiscard]] caf::strong_actor_ptr requests_to(const caf::strong_actor_ptr& host);

  /// The host actor of that node. Null: there is no link to it.
  [[nodiscard]] caf::strong_actor_ptr host_of(node_id node) const {
    const auto peers = peers_.lock();
    return peers ? peers->host_of(node) : nullptr;
  }

  /// The node's once_relay, made at the first call. Null after `close`.
  [[nodiscard]] caf::strong_actor_ptr relay();
  /// For durable messages. It does not keep this table alive.
  [[nodiscard]] std::shared_ptr<const message_post> poster();

  void on_handle_changed(std::uint64_t held_before, std::uint64_t held);

  void count_waited() { waited_.fetch_add(1, std::memory_order_relaxed); }
  /// Messages that had to wait for their singleton.
  [[nodiscard]] std::uint64_t waited() const { return waited_.load(std::memory_order_relaxed); }
  /// Counts and logs messages whose senders hear of no error.
  void count_dropped(const term& name, std::uint64_t messages, const std::string& why);
  /// For this node's host. The messages that its instances have no room for count as dropped here.
  [[nodiscard]] std::shared_ptr<const net::mailbox_settings> mailbox_settings();
  /// Counts and logs one such message that has no key.
  void count_dropped(const char* log_line);
  [[nodiscard]] std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }
  /// Messages that were on their way when a link ended.
  [[nodiscard]] std::uint64_t lost() const { return lost_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t size() const;

private:
  /// Name, encoded spec, interface.
  using proxy_key = std::tuple<std::string, std::string, std::set<std::string>>;

  [[nodiscard]] static proxy_key key_of(const term& name, const registry::singleton_spec& spec,
                                        const std::set<std::string>& interface);
  [[nodiscard]] std::shared_ptr<proxy_state> find(const proxy_key& wanted) const;
  /// As message_post::to_instance.
  [[nodiscard]] bool post_to_instance(const term& name, const registry::singleton_spec& spec,
                                      caf::message request, message_post::reply_handler done);
  void link_ended(const caf::actor_control_block* host);

  caf::actor_system& sys_;
  const session::backlog_bound bound_;
  const std::weak_ptr<net::peer_table> peers_;
  /// Guards the two limiters, and nothing else.
  std::mutex log_mutex_;
  net::log_limiter dropped_log_;
  net::log_limiter lost_log_;
  std::atomic<std::uint64_t> bytes_in_handles_{0};
  std::atomic<std::uint64_t> waited_{0};
  std::atomic<std::uint64_t> dropped_{0};
  std::atomic<std::uint64_t> lost_{0};
  mutable std::mutex mutex_;
  std::map<proxy_key, std::shared_ptr<proxy_state>> proxies_;
  std::map<detail::interface_source, handle_interface> interfaces_;
  /// By the host actor's proxy, which lives as long as the link.
  std::map<const caf::actor_control_block*, caf::strong_actor_ptr> links_;
  caf::strong_actor_ptr relay_;
  caf::error closed_;
  /// A mutex of its own: proxies tell the resolver while they hold theirs.
  mutable std::mutex resolver_mutex_;
  caf::actor resolver_;
  std::deque<proxy_news> news_;
  /// These have a `turned_on` among the news already.
  std::set<const proxy_state*> turned_on_;
};

} // namespace paxtor::actors
