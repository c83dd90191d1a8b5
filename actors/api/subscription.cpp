#include <paxtor/subscription.hpp>

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>

#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>

#include <paxtor/cluster.hpp>

#include "actors/api/event_replay.hpp"
#include "actors/api/reader_relay.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/common/exit_reasons.hpp"
#include "actors/common/subscription_end.hpp"
#include "actors/singleton/host_actor.hpp"
#include "actors/singleton/singleton_proxy.hpp"
#include "libpaxtor/session/singleton/subscriber_pause.hpp"
#include "net/caf/runtime/running_actor.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor {

namespace {

/// A subscription to itself: (resubscribe_atom, the number of the attempt).
using resubscribe_atom = detail::atom<"pxResub">;

/// All subscriptions of the process share a limiter, because one cause makes them all fail.
void warn_of_subscription(const std::string& key, const std::string& why) {
  static std::mutex mutex;
  static net::log_limiter failures{std::chrono::seconds{10}};
  const std::lock_guard guard{mutex};
  failures.log(net::level::warn, "a subscription keeps failing, and is tried again",
               {{"name", key}, {"why", why}});
}

/// Stands for the reader at the singleton, so its end also ends the subscription there. It always
/// has a timer or a request with a timeout, and those keep it alive.
///
/// A monitor tells of most losses at once. The renewal covers the rest, such as a host that has
/// given this node up although this node has noticed nothing.
class subscription_actor : public caf::event_based_actor {
public:
  subscription_actor(caf::actor_config& cfg, caf::actor reader, caf::actor singleton,
                     std::string key, std::weak_ptr<actors::name_table> names,
                     std::chrono::milliseconds renewal)
      : caf::event_based_actor(cfg),
        reader_(std::move(reader)),
        singleton_(std::move(singleton)),
        key_(std::move(key)),
        names_(std::move(names)),
        renewal_(renewal) {
    end_.emplace(std::pair{&reader_.home_system(), reader_.id()}, [] { return true; });
  }

  [[nodiscard]] const char* name() const override { return "paxtor.subscription"; }

  caf::behavior make_behavior() override {
    set_down_handler([this](const caf::down_msg& down) { on_down(down); });
    set_error_handler([this](caf::error& error) { caf::anon_send(reader_, std::move(error)); });
    set_default_handler([this](caf::scheduled_actor*, auto&) -> net::default_answer {
      caf::anon_send(reader_, net::take_content(*current_mailbox_element()));
      return caf::message{};
    });
    monitor(reader_);
    monitor(singleton_); // It ends when this node leaves.
    find_instance();
    return {[this](resubscribe_atom, std::uint64_t attempt) {
      if (attempt == attempt_)
        find_instance();
    }};
  }

  void on_exit() override {
    end_.reset();
    // Otherwise they would keep this actor's memory for as long as they live.
    for (auto* watched : {&reader_, &singleton_, &instance_})
      if (const auto handle = std::exchange(*watched, nullptr))
        demonitor(handle);
  }

private:
  static constexpr std::chrono::seconds request_timeout{30};
  static constexpr std::chrono::seconds host_timeout{5};
  static constexpr std::chrono::milliseconds first_pause{25};
  static constexpr std::chrono::milliseconds longest_pause{2000};

  void find_instance() {
    cluster::of(system())
      .whereis(this, singleton_, request_timeout)
      .then(
        [this, attempt = attempt_](const instance_whereabouts& found) {
          if (attempt == attempt_)
            on_found(found);
        },
        [this, attempt = attempt_](const caf::error& error) { on_error(attempt, error); });
  }

  void on_found(const instance_whereabouts& found) {
    // After a reset, the new handle equals the dead one, but needs a monitor of its own.
    if (found.instance.address().get() != instance_.address().get()) {
      monitor(instance_ = found.instance);
      pause_after_end_.on_new_instance(actors::boot_now());
      owes_return_ = has_subscribed_;
    }
    const auto names = owes_return_ ? names_.lock() : nullptr;
    const auto host = names ? names->host_of(node_id{found.node_id}) : nullptr;
    if (!host)
      return subscribe();
    // R26. After an error, the reader still gets the state.
    const auto go_on = [this, attempt = attempt_] {
      if (attempt != attempt_)
        return;
      owes_return_ = false;
      subscribe();
    };
    request(caf::actor_cast<caf::actor>(host), host_timeout, actors::reader_returns_atom::value,
            key_, found.token, caf::actor_cast<caf::actor>(this))
      .then([go_on](actors::reader_returns_atom) { go_on(); },
            [go_on](const caf::error&) { go_on(); });
  }

  void subscribe() {
    // The first one takes the named handle, which a hand-over holds back. If a later instance gets
    // it, the monitor fires, and that only causes one more. R26: a further request must not reach
    // an instance whose host has not heard of this reader.
    request(has_subscribed_ ? instance_ : singleton_, request_timeout, caf::subscribe_atom_v,
            caf::actor_cast<caf::actor>(this))
      .then([this, attempt = attempt_] { on_subscribed(attempt); },
            [this, attempt = attempt_](const caf::error& error) {
              if (detail::is_returned_value(*this, error))
                on_subscribed(attempt);
              else
                on_error(attempt, error);
            });
  }

  void on_subscribed(std::uint64_t attempt) {
    has_subscribed_ = true;
    if (attempt != attempt_)
      return;
    pause_ = first_pause;
    pause_after_end_.on_accepted(actors::boot_now());
    subscribe_after(renewal_);
  }

  void on_error(std::uint64_t attempt, const caf::error& error) {
    // Every fail-over causes an error or two.
    if (pause_ == longest_pause || error == caf::sec::request_timeout)
      warn_of_subscription(key_, describe(error));
    if (attempt == attempt_)
      subscribe_after(std::exchange(pause_, std::min(2 * pause_, longest_pause)));
  }

  void on_down(const caf::down_msg& down) {
    if (down.source == reader_.address() || down.source == singleton_.address())
      return quit();
    if (down.source.get() == instance_.address().get())
      instance_ = nullptr;
    const auto pause = pause_after_end_.on_end(actors::boot_now(), actors::is_failure(down.reason));
    if (pause >= longest_pause)
      warn_of_subscription(key_, "its instance or its connection keeps ending");
    subscribe_after(pause);
  }

  void subscribe_after(duration pause) {
    delayed_send(this, pause, resubscribe_atom::value, ++attempt_);
  }

  /// Strong: between two instances, nobody else may have a handle of the reader.
  caf::actor reader_;
  caf::actor singleton_;
  caf::actor instance_;
  std::string key_;
  std::weak_ptr<actors::name_table> names_;
  bool has_subscribed_ = false;
  /// The host of `instance_` has not heard yet that this reader comes from an earlier instance.
  bool owes_return_ = false;
  std::chrono::milliseconds renewal_;
  std::chrono::milliseconds pause_ = first_pause;
  session::subscriber_pause pause_after_end_;
  /// The timers and answers of earlier attempts have no effect.
  std::uint64_t attempt_ = 0;
  std::optional<actors::subscription_end> end_;
};

bool is_ended_reader(const caf::actor& reader) {
  return !reader || net::has_ended(reader->ctrl());
}

} // namespace

caf::actor detail::start_subscription(const caf::actor& reader, const caf::actor& singleton,
                                      std::chrono::milliseconds renewal) {
  const auto* named =
    singleton ? dynamic_cast<const actors::singleton_proxy*>(singleton->ctrl()->get()) : nullptr;
  if (named == nullptr)
    throw std::invalid_argument{"paxtor::subscribe: this is not the handle of a singleton: pass "
                                "what cluster::name returns after the join"};
  if (renewal.count() < 1 || renewal > std::chrono::hours{24})
    throw std::invalid_argument{"paxtor::subscribe: choose a renewal between 1 ms and 24 h"};
  // Hidden, so that the actor system does not wait for it.
  return reader->home_system().spawn<subscription_actor, caf::hidden>(
    reader, singleton, named->proxy()->name().text(), named->proxy()->table(), renewal);
}

struct subscribers::roster {
  [[nodiscard]] bool has_reader() {
    const std::lock_guard guard{mutex};
    return !std::ranges::all_of(readers, is_ended_reader);
  }

  void forget_ended() {
    // The last handle runs a destructor of the user's, for which the host must not wait.
    std::set<caf::actor> ended;
    const std::lock_guard guard{mutex};
    for (auto next = readers.begin(); next != readers.end();)
      if (const auto here = next++; is_ended_reader(*here))
        ended.insert(readers.extract(here));
    size_after_forgetting = readers.size();
  }

  /// The topic's actor holds it to change `readers`, and the host to read them.
  std::mutex mutex;
  std::set<caf::actor> readers;
  std::size_t size_after_forgetting = 0;
  /// Null once the instance is not young any more.
  std::shared_ptr<actors::event_replay> replay = actors::event_replay::for_this_thread();
  /// It reads the other members, so it must be destroyed first.
  std::optional<actors::subscription_end> end;
};

subscribers::subscribers() = default;
subscribers::subscribers(subscribers&& other) noexcept = default;
subscribers::~subscribers() = default;

subscribers::subscribers(const subscribers& other) {
  if (other.roster_)
    for (const auto& reader : other.roster_->readers)
      add(reader);
}

subscribers& subscribers::operator=(subscribers other) noexcept {
  roster_.swap(other.roster_);
  return *this;
}

void subscribers::add_reader(const caf::actor& reader, const caf::message& state) {
  if (is_ended_reader(reader))
    return;
  if (!roster_)
    roster_ = std::make_unique<roster>();
  auto& all = *roster_;
  if (const auto topic = net::actor_of_this_thread().id;
      !all.end || all.end->actor().second != topic)
    all.end.emplace(std::pair{&reader.home_system(), topic}, [&all] { return all.has_reader(); });
  // This bounds the set of an instance that never publishes, at a constant cost for each call.
  if (all.readers.size() > 2 * all.size_after_forgetting)
    all.forget_ended();
  {
    const std::lock_guard guard{all.mutex};
    // After a reset, the dead handle equals the new one, and `insert` alone would keep it.
    all.readers.erase(reader);
    all.readers.insert(reader);
  }
  if (all.replay)
    for (const auto& missed : all.replay->on_added(reader))
      caf::anon_send(reader, missed);
  if (!state.empty())
    caf::anon_send(reader, state);
}

void subscribers::send_to_all(const caf::message& event) {
  if (!roster_)
    roster_ = std::make_unique<roster>();
  if (roster_->replay && !roster_->replay->keep(event))
    roster_->replay = nullptr;
  roster_->forget_ended();
  for (const auto& reader : roster_->readers)
    caf::anon_send(reader, event);
}

std::size_t subscribers::size() const {
  const auto is_alive = [](const caf::actor& reader) { return !is_ended_reader(reader); };
  return roster_ ? static_cast<std::size_t>(std::ranges::count_if(roster_->readers, is_alive)) : 0;
}

} // namespace paxtor
