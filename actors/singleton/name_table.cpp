#include "actors/singleton/name_table.hpp"

#include <utility>

#include <caf/actor_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>

#include <paxtor/error.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/durable/once_relay.hpp"
#include "actors/singleton/singleton_proxy.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "net/caf/bytes/named_types.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/runtime/actor_ids.hpp"

namespace paxtor::actors {

namespace {

struct handle_definition {
  std::string key;
  registry::singleton_spec spec;
  std::vector<std::string> interface;
  void fields(auto& archive) { archive(key, spec, interface); }
};

} // namespace

name_table::proxy_key name_table::key_of(const term& name, const registry::singleton_spec& spec,
                                         const std::set<std::string>& interface) {
  return {name.text(), encode(spec), interface};
}

caf::strong_actor_ptr name_table::handle(const term& name, const registry::singleton_spec& spec,
                                         const std::set<std::string>& interface) {
  // Whatever is destroyed here is destroyed after the mutex is free: an actor's end may call
  // anything.
  caf::strong_actor_ptr known;
  caf::strong_actor_ptr result;
  std::shared_ptr<proxy_state> proxy;
  std::unique_lock guard{mutex_};
  auto& entry = proxies_[key_of(name, spec, interface)];
  if (!entry) {
    // Not make_shared: the weak pointers of reply_sender.cpp would keep its memory.
    entry = std::make_unique<proxy_state>(name, spec, interface, shared_from_this());
    if (closed_)
      entry->close(closed_);
  }
  proxy = entry;
  if (closed_)
    proxies_.erase(key_of(name, spec, interface));
  known = caf::actor_cast<caf::strong_actor_ptr>(proxy->handle);
  if (known && !static_cast<singleton_proxy*>(known->get())->is_left())
    return known;
  caf::actor_config cfg;
  result = caf::make_actor<singleton_proxy, caf::strong_actor_ptr>(net::secret_actor_id(),
                                                                   sys_.node(), &sys_, cfg, proxy);
  proxy->users.fetch_add(1);
  proxy->handle = caf::actor_cast<caf::weak_actor_ptr>(result);
  if (auto why = closed_) {
    guard.unlock();
    static_cast<singleton_proxy*>(result->get())->cleanup(std::move(why), nullptr);
  }
  return result;
}

void name_table::turn_on(const term& name, const registry::singleton_spec& spec,
                         const std::set<std::string>& interface) {
  // A stop disconnects all handles first. So a program that calls `name` for each request costs
  // the cluster nothing.
  if (auto proxy = find(key_of(name, spec, interface)); proxy && !proxy->connected())
    tell({proxy_news::kind::turned_on, std::move(proxy)});
}

std::shared_ptr<proxy_state> name_table::find(const proxy_key& wanted) const {
  const std::lock_guard guard{mutex_};
  const auto known = proxies_.find(wanted);
  return known != proxies_.end() ? known->second : nullptr;
}

caf::strong_actor_ptr name_table::handle_of(const proxy_state& proxy) {
  std::unique_lock guard{mutex_};
  auto known = caf::actor_cast<caf::strong_actor_ptr>(proxy.handle);
  guard.unlock();
  if (known && !static_cast<singleton_proxy*>(known->get())->is_left())
    return known;
  return handle(proxy.name(), proxy.spec(), proxy.interface());
}

caf::strong_actor_ptr name_table::handle_of(std::string_view definition) {
  handle_definition parts;
  if (!decode(definition, parts))
    return nullptr;
  const auto key = term::parse(parts.key);
  return key ? handle(*key, parts.spec, {parts.interface.begin(), parts.interface.end()}) : nullptr;
}

std::string name_table::definition_of(const proxy_state& proxy) {
  const auto& interface = proxy.interface();
  return encode(
    handle_definition{proxy.name().text(), proxy.spec(), {interface.begin(), interface.end()}});
}

const handle_interface& name_table::interface_of(detail::interface_source source) {
  static const handle_interface untyped;
  if (source == nullptr)
    return untyped;
  const std::lock_guard guard{mutex_};
  if (const auto known = interfaces_.find(source); known != interfaces_.end())
    return known->second;
  auto signatures = net::portable_interface(sys_, source(sys_));
  auto codes = registry::interface_codes(signatures);
  return interfaces_[source] = {std::move(signatures), std::move(codes)};
}

void name_table::resolver(caf::actor who) {
  std::deque<proxy_news> unheard; // Destroyed when the mutex is free.
  std::lock_guard guard{resolver_mutex_};
  resolver_ = std::move(who);
  unheard.swap(news_);
  turned_on_.clear();
}

void name_table::tell(proxy_news what) {
  std::unique_lock guard{resolver_mutex_};
  if (!resolver_)
    return;
  if (what.what == proxy_news::kind::turned_on && !turned_on_.insert(what.proxy.get()).second)
    return;
  const auto to_wake = news_.empty() ? resolver_ : caf::actor{};
  news_.push_back(std::move(what));
  guard.unlock();
  if (to_wake)
    caf::anon_send(to_wake, proxy_news_atom::value);
}

std::vector<proxy_news> name_table::take_news() {
  // CAF shares an actor between urgent messages and others by their number, not by their cost: with
  // more, the answers to renewals would fall behind.
  constexpr std::size_t most = 8;
  std::vector<proxy_news> result;
  std::unique_lock guard{resolver_mutex_};
  for (; !news_.empty() && result.size() < most; news_.pop_front())
    turned_on_.erase(result.emplace_back(std::move(news_.front())).proxy.get());
  const auto to_wake = news_.empty() ? caf::actor{} : resolver_;
  guard.unlock();
  if (to_wake)
    caf::anon_send(to_wake, proxy_news_atom::value);
  return result;
}

bool name_table::retire(const std::shared_ptr<proxy_state>& proxy) {
  std::lock_guard guard{mutex_};
  if (proxy->users.load() > 0)
    return false;
  auto i = proxies_.find(key_of(proxy->name(), proxy->spec(), proxy->interface()));
  if (i != proxies_.end() && i->second == proxy)
    proxies_.erase(i);
  return true;
}

caf::strong_actor_ptr name_table::requests_to(const caf::strong_actor_ptr& host) {
  if (!host || host->node() == sys_.node())
    return nullptr;
  caf::strong_actor_ptr made;
  {
    std::lock_guard guard{mutex_};
    auto& known = links_[host.get()];
    if (known)
      return known;
    caf::actor_config cfg;
    known = made = caf::make_actor<net::remote_requests, caf::strong_actor_ptr>(
      net::secret_actor_id(), sys_.node(), &sys_, cfg, host, mailbox_settings());
  }
  // Called at once if the link has ended already.
  host->get()->attach_functor([weak = weak_from_this(), raw = host.get()] {
    if (auto self = weak.lock())
      self->link_ended(raw);
  });
  return made;
}

std::shared_ptr<const message_post> name_table::poster() {
  using reply_handler = message_post::reply_handler;
  const auto weak = weak_from_this();
  const auto to_name = [weak](const term& name, const registry::singleton_spec& spec,
                              caf::message request, reply_handler done) -> caf::strong_actor_ptr {
    const auto table = weak.lock();
    const auto sender = table ? table->relay() : nullptr;
    if (!sender)
      return nullptr;
    auto receiver = table->handle(name, spec, {});
    static_cast<once_relay*>(sender->get())->post(receiver, std::move(request), std::move(done));
    return receiver;
  };
  const auto to_instance = [weak](const term& name, const registry::singleton_spec& spec,
                                  caf::message request, reply_handler done) {
    const auto table = weak.lock();
    return table && table->post_to_instance(name, spec, std::move(request), std::move(done));
  };
  const auto to_actor = [weak](const caf::actor_addr& address, caf::message request,
                               reply_handler done) {
    const auto table = weak.lock();
    const auto sender = table ? table->relay() : nullptr;
    if (const auto receiver = caf::actor_cast<caf::strong_actor_ptr>(address); sender && receiver)
      static_cast<once_relay*>(sender->get())->post(receiver, std::move(request), std::move(done));
  };
  return std::make_shared<const message_post>(message_post{to_name, to_instance, to_actor});
}

bool name_table::post_to_instance(const term& name, const registry::singleton_spec& spec,
                                  caf::message request, message_post::reply_handler done) {
  const auto proxy = find(key_of(name, spec, {}));
  const auto sender = proxy && proxy->connected() ? relay() : nullptr;
  if (!sender)
    return false;
  if (auto element =
        static_cast<once_relay*>(sender->get())->make_post(std::move(request), std::move(done)))
    proxy->deliver_or_refuse(std::move(element));
  return true;
}

caf::strong_actor_ptr name_table::relay() {
  std::lock_guard guard{mutex_};
  if (!relay_ && !closed_) {
    caf::actor_config cfg;
    relay_ = caf::make_actor<once_relay, caf::strong_actor_ptr>(net::secret_actor_id(), sys_.node(),
                                                                &sys_, cfg);
  }
  return relay_;
}

void name_table::link_ended(const caf::actor_control_block* host) {
  caf::strong_actor_ptr ended;
  bool leaves = false;
  {
    std::lock_guard guard{mutex_};
    leaves = static_cast<bool>(closed_);
    if (auto found = links_.extract(host))
      ended = std::move(found.mapped());
  }
  const auto messages = ended ? static_cast<net::remote_requests*>(ended->get())->end() : 0;
  if (messages == 0)
    return;
  const auto total = lost_.fetch_add(messages) + messages;
  if (leaves)
    return; // A node that leaves sends what it has, and waits for no confirmation.
  std::lock_guard guard{log_mutex_};
  lost_log_.log(net::level::warn,
                "messages to singletons may be lost: the link closed before their host confirmed "
                "them",
                {{"messages", messages}, {"total", total}});
}

void name_table::count_dropped(const term& name, std::uint64_t messages, const std::string& why) {
  const auto total = dropped_.fetch_add(messages) + messages;
  std::lock_guard guard{log_mutex_};
  dropped_log_.log(net::level::warn, "a handle dropped messages to its singleton",
                   {{"name", name.text()}, {"messages", messages}, {"total", total}, {"why", why}});
}

void name_table::on_handle_changed(std::uint64_t held_before, std::uint64_t held) {
  const auto before = bytes_in_handles_.fetch_add(held - held_before);
  net::memory_gauge::on_queue_changed(before, before + held - held_before);
}

void name_table::count_dropped(const char* log_line) {
  const auto total = ++dropped_;
  std::lock_guard guard{log_mutex_};
  dropped_log_.log(net::level::warn, log_line, {{"total", total}});
}

std::shared_ptr<const net::mailbox_settings> name_table::mailbox_settings() {
  const auto on_dropped = [weak = weak_from_this()](const std::string& key, std::uint64_t count,
                                                    const std::string& why) {
    if (const auto table = weak.lock())
      table->count_dropped(term::from_canonical(key), count, why);
  };
  return std::make_shared<net::mailbox_settings>(
    net::mailbox_settings{bound_, on_dropped, children_of});
}

void name_table::close(const caf::error& why) {
  resolver({});
  std::map<proxy_key, std::shared_ptr<proxy_state>> closing;
  std::vector<caf::strong_actor_ptr> handles;
  std::vector<const caf::actor_control_block*> links;
  caf::strong_actor_ptr last_relay;
  {
    std::lock_guard guard{mutex_};
    closed_ = why;
    last_relay.swap(relay_);
    for (const auto& [host, requests] : links_)
      links.push_back(host);
    closing.swap(proxies_);
    for (const auto& [key, proxy] : closing)
      if (auto handle = caf::actor_cast<caf::strong_actor_ptr>(proxy->handle))
        handles.push_back(std::move(handle));
  }
  for (const auto& [key, proxy] : closing)
    proxy->close(why);
  for (const auto* host : links)
    link_ended(host);
  for (const auto& handle : handles)
    static_cast<singleton_proxy*>(handle->get())->cleanup(caf::error{why}, nullptr);
  if (last_relay)
    static_cast<once_relay*>(last_relay->get())->close();
}

std::vector<std::shared_ptr<proxy_state>> name_table::proxies() const {
  std::vector<std::shared_ptr<proxy_state>> result;
  std::lock_guard guard{mutex_};
  for (const auto& [key, proxy] : proxies_)
    result.push_back(proxy);
  return result;
}

std::vector<caf::strong_actor_ptr> name_table::links() const {
  std::vector<caf::strong_actor_ptr> result;
  std::lock_guard guard{mutex_};
  for (const auto& [host, requests] : links_)
    result.push_back(requests);
  return result;
}

void name_table::refuse_requests_of(const net::actor_set& callers) {
  caf::strong_actor_ptr used_relay;
  {
    std::lock_guard guard{mutex_};
    used_relay = relay_;
  }
  const auto why =
    make_error(errc::ownership_lost, "the node stops its owners: the request was not delivered");
  for (const auto& proxy : proxies())
    proxy->refuse_requests_of(callers, why);
  for (const auto& link : links())
    static_cast<net::remote_requests*>(link->get())->give_up_requests_of(callers);
  if (used_relay)
    static_cast<once_relay*>(used_relay->get())->refuse_requests_of(callers);
}

std::size_t name_table::size() const {
  std::lock_guard guard{mutex_};
  return proxies_.size();
}

} // namespace paxtor::actors
