#include "net/caf/remoting/modules.hpp"

#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <random>

#include <caf/actor_system_config.hpp>
#include <caf/io/middleman.hpp>
#include <caf/node_id.hpp>

#include "libpaxtor/base/canary.hpp"
#include "net/caf/bytes/named_types.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/transport/descriptors.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/detail/actor_system_access.hpp>
#include <caf/init_global_meta_objects.hpp>
#endif

namespace paxtor::net {

void links_module::init([[maybe_unused]] caf::actor_system_config& cfg) {
  using caf_id = caf::node_id::default_data;
  std::random_device random;
  caf_id::host_id_type host;
  for (auto& one : host)
    one = static_cast<std::uint8_t>(random());
  auto id = caf::make_node_id(static_cast<std::uint32_t>(::getpid()), host);
#if CAF_VERSION_MAJOR < 1
  // No actor has copied the id before, and CAF has no other way to set it.
  const_cast<caf::node_id&>(sys_.node()) = std::move(id);
  add_named_types(cfg);
#else
  caf::detail::actor_system_access{sys_}.node(std::move(id));
#endif
  make_broker(sys_.middleman());
}

void set_scheduler(caf::actor_system_config& cfg, const std::string& policy) {
#if CAF_VERSION_MAJOR < 1
  cfg.set("scheduler.policy", caf::atom_from_string(policy));
#else
  cfg.set("caf.scheduler.policy", policy);
#endif
}

void set_workers(caf::actor_system_config& cfg, std::size_t count) {
  cfg.set(option_prefix + "scheduler.max-threads", count);
}

void load_middleman(caf::actor_system_config& cfg) {
  // CAF sends pointers to itself through a pipe. Made on a closed descriptor 1, that pipe would get
  // what the program prints, and CAF read it as pointers.
  (void)fill_standard_descriptors();
#if CAF_VERSION_MAJOR >= 1
  caf::core::init_global_meta_objects();
  caf::io::middleman::init_global_meta_objects();
#endif
  cfg.load<caf::io::middleman>();
#if CAF_VERSION_MAJOR >= 1
  // Else it cuts a link on which a long message takes 30 s. Silence is the hubs' affair.
  cfg.set("caf.middleman.heartbeat-interval", caf::timespan{0});
#endif
  if (!canary("MIDDLEMAN_HAS_WORKERS"))
    cfg.set(option_prefix + "middleman.workers", std::size_t{0});
}

} // namespace paxtor::net
