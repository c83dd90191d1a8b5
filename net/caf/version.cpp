#include "net/caf/version.hpp"

#include <memory>

#include <caf/actor_registry.hpp>
#include <caf/attachable.hpp>
#include <caf/default_attachable.hpp>

#include "net/caf/passive_actor.hpp"

namespace paxtor::net {

namespace {

/// None of CAF's numbers for what is attached to actors.
constexpr std::size_t token_type = 0x70617874;

struct end_watcher final : caf::attachable {
  end_watcher(const void* whose, std::function<void()> what) : key(whose), fn(std::move(what)) {}

  void actor_exited(const caf::error&, executor*) override { fn(); }
  bool matches(const token& what) override { return what.subtype == token_type && what.ptr == key; }

  const void* key;
  std::function<void()> fn;
};

#if CAF_VERSION_MAJOR >= 1
/// CAF calls what is attached, then `on_exit`, and then destroys what is attached.
struct after_exit final : caf::attachable {
  explicit after_exit(caf::attachable_ptr what) : inner(std::move(what)) {}
  ~after_exit() override { inner->actor_exited(reason, nullptr); }

  void actor_exited(const caf::error& why, executor*) override { reason = why; }

  caf::attachable_ptr inner;
  caf::error reason;
};
#endif

/// Names the two halves of a link, which CAF protects.
struct link_access : monitorable {
  using monitorable::add_backlink;
  using monitorable::attach_impl;
};

} // namespace

void thread_failed([[maybe_unused]] caf::actor_system& sys, [[maybe_unused]] bool counted) {
#if CAF_VERSION_MAJOR < 1
  sys.dec_detached_threads();
  if (counted)
    sys.registry().dec_running();
#endif
}

void destroy_elsewhere(caf::actor_system& sys, std::shared_ptr<void> what) {
  // Copies of the function may stay here: they hold nothing any more.
  auto last = std::make_shared<std::shared_ptr<void>>(std::move(what));
  sys.spawn<caf::hidden>([last](caf::event_based_actor*) { *last = nullptr; });
}

guest::~guest() {
  if (!who_ || (!has_ended(who_.get()) && who_->strong_refs > 1))
    return;
  auto& sys = *who_->home_system;
  destroy_elsewhere(sys, std::make_shared<caf::strong_actor_ptr>(std::move(who_)));
}

void monitor_exit(const caf::actor_addr& watcher, const caf::strong_actor_ptr& who) {
  auto monitor = caf::default_attachable::make_monitor(who->address(), watcher);
#if CAF_VERSION_MAJOR >= 1
  monitor = std::make_unique<after_exit>(std::move(monitor));
#endif
  who->get()->attach(std::move(monitor));
}

void watch_end(const caf::strong_actor_ptr& who, const void* key, std::function<void()> fn) {
  who->get()->attach(std::make_unique<end_watcher>(key, std::move(fn)));
}

void forget_end(const caf::strong_actor_ptr& who, const void* key) {
  who->get()->detach({token_type, key});
}

void link_proxy(const caf::strong_actor_ptr& proxy, const caf::strong_actor_ptr& local) {
  auto* const there = static_cast<monitorable*>(proxy->get());
  auto* const here = static_cast<monitorable*>(local->get());
  auto link = caf::default_attachable::make_link(proxy->address(), local->address());
  // An actor ends under its mutex, so neither ends in here.
  const auto proxy_ended = monitorable::joined_exclusive_critical_section(there, here, [&] {
    if (has_ended(proxy.get()))
      return true;
    if (!has_ended(local.get()) && (here->*&link_access::add_backlink)(there))
      (there->*&link_access::attach_impl)(link);
    return false;
  });
  if (proxy_ended)
    there->link_to(local->address()); // Sends the exit message, with no mutex held.
}

} // namespace paxtor::net
