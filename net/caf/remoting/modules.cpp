#include "net/caf/remoting/modules.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <future>
#include <map>
#include <mutex>
#include <random>
#include <thread>

#include <caf/actor_system_config.hpp>
#include <caf/detail/set_thread_name.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/node_id.hpp>

#include "net/caf/bytes/named_types.hpp"
#include "net/caf/remoting/bridged_broker.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/program_broker.hpp"
#include "net/caf/remoting/sent_actors.hpp"
#include "net/caf/remoting/wire_frames.hpp"
#include "net/caf/runtime/options.hpp"
#include "net/transport/descriptors.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/detail/actor_system_access.hpp>
#include <caf/init_global_meta_objects.hpp>
#include <caf/thread_owner.hpp>
#endif

namespace paxtor::net {

namespace {

/// The modules of all actor systems of this process.
struct registry_of_modules {
  std::mutex mutex;
  std::map<const caf::actor_system*, links_module*> all;
};

/// Never destroyed: a program's system may be a global, made before and ended after this.
registry_of_modules& modules() {
  static auto& instance = *new registry_of_modules;
  return instance;
}

void forget_module_of(const caf::actor_system& sys) {
  std::lock_guard guard{modules().mutex};
  modules().all.erase(&sys);
}

} // namespace

struct links_module::io_thread {
#if CAF_VERSION_MAJOR < 1
  explicit io_thread(caf::actor_system& sys) : loop(&sys) {}
#else
  explicit io_thread(caf::actor_system& sys) : loop(sys) {}
#endif

  caf::io::network::default_multiplexer loop;
  /// The loop runs until this and all sockets are gone.
  caf::io::network::multiplexer::supervisor_ptr keep_running;
  std::promise<void> started;
  std::thread thread;
  caf::actor broker;
  sent_actors sent;
  /// The mutex of `modules()` guards it.
  std::function<hub_contact()> hub;
};

links_module::links_module(caf::actor_system& sys, std::unique_ptr<system_module> wrapped)
    : sys_(sys), middleman_(std::move(wrapped)) {}

links_module::~links_module() {
  forget_module_of(sys_);
}

links_module* links_module::of(const caf::actor_system& sys) {
  std::lock_guard guard{modules().mutex};
  const auto known = modules().all.find(&sys);
  return known == modules().all.end() ? nullptr : known->second;
}

const caf::actor& links_module::broker() const {
  return io_->broker;
}

caf::io::network::default_multiplexer& links_module::loop() const {
  return io_->loop;
}

sent_actors& links_module::sent() const {
  return io_->sent;
}

void links_module::set_hub(std::function<hub_contact()> source) {
  const std::lock_guard guard{modules().mutex};
  io_->hub.swap(source);
}

hub_contact links_module::hub_of(const caf::actor_system& sys) {
  std::unique_lock guard{modules().mutex};
  const auto known = modules().all.find(&sys);
  const auto source = known != modules().all.end() ? known->second->io_->hub : nullptr;
  guard.unlock();
  return source ? source() : hub_contact{};
}

void links_module::init(caf::actor_system_config& cfg) {
  middleman_->init(cfg);
  using caf_id = caf::node_id::default_data;
  std::random_device random;
  caf_id::host_id_type host;
  for (auto& one : host)
    one = static_cast<std::uint8_t>(random());
  // At the end, because CAF 0.17 hashes the first bytes.
  std::ranges::copy_backward(node_id_mark, host.end());
  auto id = caf::make_node_id(static_cast<std::uint32_t>(::getpid()), host);
#if CAF_VERSION_MAJOR < 1
  // No actor has copied the id before, and CAF has no other way to set it.
  const_cast<caf::node_id&>(sys_.node()) = std::move(id);
  add_named_types(cfg);
#else
  caf::detail::actor_system_access{sys_}.node(std::move(id));
#endif
  io_ = std::make_unique<io_thread>(sys_);
  io_->broker = make_broker(sys_, cfg, io_->loop, io_->sent);
  bridged_broker::connect(io_->broker, make_program_broker(sys_.middleman()));
  std::lock_guard guard{modules().mutex};
  modules().all[&sys_] = this;
}

void links_module::start() {
  middleman_->start();
  io_->keep_running = io_->loop.make_supervisor();
  const auto started = io_->started.get_future();
  const auto run = [this] {
    io_->loop.thread_id(std::this_thread::get_id());
    io_->started.set_value();
    io_->loop.run();
  };
  static constexpr auto thread_name = "paxtor.wires";
#if CAF_VERSION_MAJOR < 1
  io_->thread = std::thread{[this, run] {
    CAF_SET_LOGGER_SYS(&sys_);
    caf::detail::set_thread_name(thread_name);
    sys_.thread_started();
    run();
    sys_.thread_terminates();
  }};
#else
  io_->thread = sys_.launch_thread(thread_name, caf::thread_owner::system, run);
#endif
  started.wait();
}

void links_module::stop() {
  forget_module_of(sys_);
  io_->loop.post([this] {
    auto* ours = static_cast<bridged_broker*>(caf::actor_cast<caf::abstract_actor*>(io_->broker));
    if (ours->getf(caf::abstract_actor::is_terminated_flag))
      return;
    ours->context(&io_->loop);
    ours->quit();
    ours->finalize();
  });
  io_->keep_running.reset();
  io_->thread.join();
  io_->broker = nullptr;
  middleman_->stop();
}

#if CAF_VERSION_MAJOR >= 1
void links_module::monitor(const caf::node_id& node, const caf::actor_addr& observer) {
  middleman_->monitor(node, observer);
}

void links_module::demonitor(const caf::node_id& node, const caf::actor_addr& observer) {
  middleman_->demonitor(node, observer);
}

std::unique_ptr<system_module> links_module::make_middleman(caf::actor_system& sys) {
  return std::unique_ptr<system_module>{static_cast<system_module*>(caf::io::middleman::make(sys))};
}
#endif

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
  // A second load would reset the options that the program has set.
  if (has_option(cfg, "caf.middleman", "workers"))
    return;
#endif
  cfg.load<caf::io::middleman>();
#if CAF_VERSION_MAJOR < 1
  // The last module with an id counts.
  std::ranges::rotate(cfg.module_factories, cfg.module_factories.end() - 1);
#endif
}

} // namespace paxtor::net
