#include "net/caf/runtime/type_facts.hpp"

#include <memory>
#include <mutex>
#include <utility>

#include "net/caf/runtime/start_hook.hpp"

namespace paxtor::net {

namespace {

/// A config may move until a system starts with it. Until then its hooks hold the facts.
struct started_configs {
  /// Never destroyed, because a program's config may be a global.
  static started_configs& instance() {
    static auto& configs = *new started_configs;
    return configs;
  }

  std::mutex mutex;
  std::map<const void*, std::map<std::type_index, std::map<std::string, std::any>>> facts;
};

void forget_type_facts(const void* config) {
  auto& started = started_configs::instance();
  const std::lock_guard guard{started.mutex};
  started.facts.erase(config);
}

} // namespace

void keep_type_facts(caf::actor_system_config& cfg) {
  add_type_fact(cfg, {}, {});
}

void add_type_fact(caf::actor_system_config& cfg, const std::string& type, std::any fact) {
  auto& started = started_configs::instance();
  auto store = [&started, type, fact = std::move(fact)](const caf::actor_system_config& config) {
    started.facts[&config][fact.type()][type] = fact;
  };
  const std::lock_guard guard{started.mutex};
  if (started.facts.contains(&cfg))
    return store(cfg);
  cfg.add_thread_hook<start_hook>(
    [&started, store = std::move(store),
     stored = std::shared_ptr<const void>{}](const caf::actor_system_config& config) mutable {
      if (stored.get() == &config)
        return;
      stored = {&config, forget_type_facts};
      const std::lock_guard storing{started.mutex};
      store(config);
    });
}

std::map<std::string, std::any> type_facts(const caf::actor_system& sys, std::type_index kind) {
  auto& started = started_configs::instance();
  const std::lock_guard guard{started.mutex};
  const auto found = started.facts.find(&sys.config());
  return found != started.facts.end() ? found->second[kind] : std::map<std::string, std::any>{};
}

} // namespace paxtor::net
