#include "net/caf/runtime/reply_sender.hpp"

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>
#include <unordered_map>
#include <utility>

#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>
#include <caf/system_messages.hpp>

#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/passive_actor.hpp"

namespace paxtor::net {

namespace {

constexpr std::size_t remembered_reply_pairs = 65536;
constexpr std::size_t reply_pair_shards = 16;

/// It keeps neither actor in memory.
struct caller_and_instance {
  caller_and_instance(const caf::actor_control_block& from, caf::actor_id to, std::size_t node_hash)
      : caller(&from),
        caller_id(from.id()),
        instance_id(to & ~front_id_mark),
        instance_node(node_hash) {}

  bool operator==(const caller_and_instance&) const = default;

  struct hash {
    std::size_t operator()(const caller_and_instance& pair) const {
      constexpr std::size_t spread = 0x9e3779b97f4a7c15;
      return (((pair.caller_id * spread) ^ pair.instance_id ^ pair.instance_node) * spread) >> 32U;
    }
  };

  const void* caller;
  caf::actor_id caller_id;
  caf::actor_id instance_id;
  std::size_t instance_node;
};

/// One shard of the process's table. Nothing tells whether a plain message will get a reply, so
/// the pairs that were not used for longest make room.
class used_handles {
public:
  static used_handles& of(const caller_and_instance& pair) {
    // Never destroyed, because a program's actor system may be a global.
    static auto& shards = *new std::array<used_handles, reply_pair_shards>;
    return shards[caller_and_instance::hash{}(pair) % shards.size()];
  }

  void put(const caller_and_instance& pair, std::uint64_t source,
           const std::weak_ptr<reply_source>& weak) {
    // A burst of messages takes the mutex once.
    using change = std::tuple<caller_and_instance, std::uint64_t, std::uint64_t>;
    thread_local std::optional<change> last;
    if (last == change{pair, source, changes_.load(std::memory_order_relaxed)})
      return;
    const std::lock_guard guard{mutex_};
    if (recent_.size() >= remembered_reply_pairs / reply_pair_shards)
      older_ = std::exchange(recent_, {});
    recent_.insert_or_assign(pair, weak);
    last.emplace(pair, source, ++changes_);
  }

  [[nodiscard]] std::shared_ptr<reply_source> find(const caller_and_instance& pair) {
    const std::lock_guard guard{mutex_};
    for (const auto* pairs : {&recent_, &older_})
      if (const auto found = pairs->find(pair); found != pairs->end())
        return found->second.lock();
    return nullptr;
  }

private:
  using generation =
    std::unordered_map<caller_and_instance, std::weak_ptr<reply_source>, caller_and_instance::hash>;

  std::mutex mutex_;
  std::atomic<std::uint64_t> changes_ = 0;
  generation recent_;
  generation older_;
};

#if CAF_VERSION_MAJOR < 1
/// The reply to a plain message of this node passes no other code of ours.
class reply_stage final : public passive_actor {
public:
  reply_stage(caf::actor_config& cfg, std::weak_ptr<reply_source> source)
      : passive_actor(cfg), source_(std::move(source)) {}

  void on_message_to(caf::actor_control_block& target) {
    if (instance_id_ == target.id())
      return;
    const std::lock_guard guard{mutex_};
    instance_.reset(&target);
    instance_id_ = target.id();
  }

  /// A stage gets the reply with the caller as its sender.
  void take(caf::mailbox_element_ptr reply, executor* context) override {
    const auto source = source_.lock();
    if (auto caller = std::exchange(reply->sender, source ? source->current_handle() : instance()))
      caller->enqueue(std::move(reply), context);
  }

  [[nodiscard]] const char* name() const override { return "paxtor.reply"; }

private:
  /// The sender of a late reply, when this node has forgotten the name.
  caf::strong_actor_ptr instance() {
    const std::lock_guard guard{mutex_};
    return instance_.lock();
  }

  std::weak_ptr<reply_source> source_;
  std::mutex mutex_;
  caf::weak_actor_ptr instance_;
  std::atomic<caf::actor_id> instance_id_ = 0;
};
#endif

} // namespace

reply_source::~reply_source() { // NOLINT(modernize-use-equals-default): not with CAF 0.17
#if CAF_VERSION_MAJOR < 1
  // CAF's registry has it if a message was delegated to another node.
  if (stage_)
    static_cast<reply_stage*>(stage_->get())->cleanup(caf::exit_reason::normal, nullptr);
#endif
}

void reply_source::set_target(std::weak_ptr<reply_source> self,
                              const caf::actor_control_block& target) {
  static constinit std::atomic<std::uint64_t> last_serial = 0;
  serial_ = ++last_serial;
  self_ = std::move(self);
  target_node_hash_ = std::hash<caf::node_id>{}(target.node());
}

void reply_source::expect_reply(caf::mailbox_element& message, caf::actor_control_block& target) {
  if (!message.sender || message.sender.get() == &target || message.mid.is_response())
    return;
#if CAF_VERSION_MAJOR < 1
  if (message.mid.is_async() && is_instance(target) && message.sender->node() == target.node()) {
    // The stages of a stream's handshake are its pipeline.
    if (!message.stages.empty()
        || message.content().type_token() == caf::make_type_token<caf::open_stream_msg>())
      return;
    if (!has_stage_)
      std::call_once(makes_stage_, [&] {
        caf::actor_config cfg;
        stage_ = caf::make_actor<reply_stage, caf::strong_actor_ptr>(
          secret_actor_id(), target.node(), target.home_system, cfg, self_);
        has_stage_ = true;
      });
    static_cast<reply_stage*>(stage_->get())->on_message_to(target);
    return message.stages.push_back(stage_);
  }
#endif
  const caller_and_instance pair{*message.sender, target.id(), target_node_hash_};
  used_handles::of(pair).put(pair, serial_, self_);
}

void show_handle_as_sender(caf::strong_actor_ptr& sender, const caf::actor_control_block& receiver,
                           caf::message_id id) {
  if (!sender || id.is_request())
    return;
  const caller_and_instance pair{receiver, sender->id(), std::hash<caf::node_id>{}(sender->node())};
  const auto source = used_handles::of(pair).find(pair);
  auto handle = source ? source->current_handle() : nullptr;
  // CAF keeps each sender that another node has seen. A client that was never given the handle
  // cannot compare it, and a gateway would keep one for each key.
  if (handle
      && (receiver.node() == handle->node() || handle->home_system->registry().get(handle->id())))
    sender = std::move(handle);
}

} // namespace paxtor::net
