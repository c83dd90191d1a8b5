/// \file
/// The callers of the service. The driver says which actions a gateway takes, and how often.

#include <algorithm>
#include <memory>
#include <random>
#include <set>
#include <sstream>

#include "test/rehearsal/service/ledger.hpp"
#include "test/rehearsal/service/service.hpp"

namespace rehearsal {

namespace {

constexpr int chat_pairs = 2;
constexpr int cart_count = 4;
constexpr int account_count = 2;
constexpr std::size_t members_per_gateway = 500;
constexpr std::int32_t small_bytes = 1'000;
constexpr std::int32_t large_bytes = 2'000'000;
constexpr std::chrono::milliseconds resubscribe_pause{200};
/// A congested connection takes 9 s for it. A hand-over counts a node as silent after 5 s.
constexpr std::size_t upload_bytes = 1'800'000;
constexpr std::int64_t max_lag_us = 5'000'000;
constexpr int notes_per_burst = 20;
/// The flood is this many times what the indexer can handle.
constexpr int flood_factor = 10;
constexpr std::size_t article_length = 250'000;

/// Follows the topic from instance to instance. A guest leaves after its first news.
caf::behavior news_reader(caf::event_based_actor* self, const std::string& name, bool is_guest) {
  const auto out = std::make_shared<outbox>(self);
  const auto is_leaving = std::make_shared<bool>(false);
  const auto subscribe = [=] {
    if (*is_leaving)
      return;
    const auto id = out->next_id("ask", "topic");
    self
      ->request(out->named("topic"), caf::infinite, caf::get_atom_v, id, name,
                caf::actor_cast<caf::actor>(self))
      .await(
        [=](const caf::actor& instance) {
          record("answered", id);
          // The instance may have ended while its reply was under way.
          if (instance)
            self->monitor(instance);
          else
            self->send(self, caf::tick_atom_v);
        },
        [=](const caf::error& error) {
          record_failure(id, error);
          self->delayed_send(self, resubscribe_pause, caf::tick_atom_v);
        });
  };
  self->set_down_handler([=](const caf::down_msg&) { subscribe(); });
  self->send(self, caf::tick_atom_v);
  record("subscribed", name);
  return {
    [=](caf::tick_atom) { subscribe(); },
    [=](caf::put_atom, const std::string& id) {
      record("handled", id);
      if (!is_guest || std::exchange(*is_leaving, true))
        return;
      record("left", name);
      out->ask(
        "topic", [self] { self->quit(); }, name);
    },
  };
}

/// Orders one result. Only the handle that travels keeps it alive.
caf::behavior client(caf::event_based_actor* self, std::int32_t bytes) {
  const auto out = std::make_shared<outbox>(self);
  out->tell("dispatcher", caf::actor_cast<caf::actor>(self), bytes);
  return {[self, out, bytes](caf::put_atom, const std::string& id, const std::string& result) {
    record("handled", id, std::ssize(result) == bytes ? "" : "another size");
    self->quit();
  }};
}

/// Asks once. Paxtor keeps no order between requests that two instances have delegated.
caf::behavior visitor(caf::event_based_actor* self) {
  const auto out = std::make_shared<outbox>(self);
  out->ask(
    "dispatcher", [self, out] { self->quit(); }, small_bytes);
  return {[](caf::tick_atom) {}};
}

caf::behavior member() {
  return {[](caf::put_atom, const std::string& id) { record("handled", id); }};
}

class gateway : public caf::event_based_actor {
public:
  explicit gateway(caf::actor_config& config) : caf::event_based_actor(config) {}

  caf::behavior make_behavior() override {
    set_down_handler([this](const caf::down_msg& down) { subscribers_.erase(down.source.id()); });
    return {
      [this](const std::string& order) { obey(order); },
      [this](caf::tick_atom, std::int64_t due_us) { flood(due_us); },
    };
  }

private:
  /// An order is "seed N", "cache MIB", "order KEY", "job KEY", "ACTION", or "ACTION MS". The last
  /// repeats about every MS milliseconds.
  void obey(const std::string& order) {
    std::string action;
    int number = 0;
    std::istringstream{order} >> action >> number;
    if (action == "seed")
      return random_.seed(static_cast<unsigned>(number));
    if (action == "cache") {
      cache_ = std::make_unique<std::string>(static_cast<std::size_t>(number) << 20U, 'c');
      return record("done", action);
    }
    if (action == "order")
      return out_.ask("order." + std::to_string(number), {});
    if (action == "job")
      return out_.tell("order." + std::to_string(number));
    if (number == 0 || !is_behind())
      actions_.at(action)();
    if (number > 0)
      delayed_send(this, std::chrono::milliseconds{number / 2 + below(number)}, order);
  }

  /// Repeated actions rest meanwhile, so that the backlog on a starved machine has an end.
  [[nodiscard]] bool is_behind() const {
    return !open_since_us_.empty() && now_us() - *open_since_us_.begin() > max_lag_us;
  }

  /// A request that counts for `is_behind`.
  void ask(const std::string& key, const auto&... content) {
    out_.ask(
      key, [this, open = open_since_us_.insert(now_us())] { open_since_us_.erase(open); },
      content...);
  }

  void ask_for_report() {
    if (!std::exchange(awaits_report_, true))
      out_.ask(
        "renderer.reports", [this] { awaits_report_ = false; }, large_bytes);
  }

  int below(int limit) { return std::uniform_int_distribution{0, limit - 1}(random_); }

  void call(const std::string& key) {
    out_.tell(key);
    ask(key);
  }

  static std::function<void()> report(const std::string& order) {
    return [order] { record("done", order); };
  }

  void send_notes(const std::string& key, const std::string& order) {
    for (int sent = 0; sent < notes_per_burst; ++sent)
      out_.tell(key);
    out_.ask(key, report(order));
  }

  /// The cart becomes idle while its messages are still on their way.
  void upload() {
    out_.ask("cart.large", [this] {
      out_.tell("cart.large", std::string(upload_bytes, 'u'));
      send_notes("cart.large", "upload");
    });
  }

  /// Lets a user call a room while that room calls the user.
  void converse(const std::string& prefix) {
    const auto user = prefix + "user." + std::to_string(below(chat_pairs));
    const auto room = prefix + "room." + std::to_string(below(chat_pairs));
    ask(user, room);
    ask(room, user);
  }

  void retire(const std::string& prefix) {
    for (const auto* key : {"user.0", "room.0"})
      out_.tell(prefix + key, caf::close_atom_v);
  }

  std::string new_name(const std::string& kind) {
    return kind + '.' + node_ + '.' + std::to_string(++names_);
  }

  void add_subscriber(bool is_guest) {
    const auto reader = spawn(news_reader, new_name("reader"), is_guest);
    monitor(reader);
    subscribers_[reader.id()] = reader;
  }

  /// Registers its members, and greets one of the list that comes back.
  void call_roster(const std::function<void()>& after) {
    while (members_.size() < members_per_gateway)
      members_.push_back(spawn(member));
    const auto id = out_.next_id("ask", "roster");
    request(out_.named("roster"), caf::infinite, caf::get_atom_v, id, node_, members_)
      .then(
        [this, id, after](const std::vector<caf::actor>& list) {
          const bool is_right = list.size() >= members_.size()
                                && std::equal(members_.begin(), members_.end(), list.begin());
          const auto greeting = out_.next_id("push", new_name("member"), "roster");
          record("answered", id, is_right ? "" : "other handles");
          if (is_right && list.back())
            send(list.back(), caf::put_atom_v, greeting);
          after();
        },
        [id, after](const caf::error& error) {
          record_failure(id, error);
          after();
        });
  }

  /// Sends one round of articles. Late rounds catch up, as long as the flood lasts.
  void flood(std::int64_t due_us) {
    if (std::exchange(ends_flood_, false))
      return record("done", "end_flood");
    const article text{{article_length, {}}};
    for (int sent = 0; sent < flood_factor && !is_behind(); sent += 2) {
      out_.tell("indexer", text);
      out_.ask("indexer", {}, text);
    }
    due_us += std::chrono::microseconds{indexing_time}.count();
    delayed_send(this, std::chrono::microseconds{std::max<std::int64_t>(due_us - now_us(), 1)},
                 caf::tick_atom_v, due_us);
  }

  const std::map<std::string, std::function<void()>> actions_{
    {"chat", [this] { converse(""); }},
    {"durable_chat", [this] { converse("durable_"); }},
    {"retire_chat", [this] { retire(""); }},
    {"retire_durable_chat", [this] { retire("durable_"); }},
    {"cart", [this] { call("cart." + std::to_string(below(cart_count))); }},
    {"supervisor", [this] { call("supervisor"); }},
    {"poller", [this] { call("poller"); }},
    {"quiet", [this] { ask("quiet"); }},
    {"subscriber", [this] { add_subscriber(false); }},
    {"guest", [this] { add_subscriber(true); }},
    {"roster", [this] { call_roster([] {}); }},
    {"register", [this] { call_roster(report("register")); }},
    {"visitor", [this] { spawn(visitor); }},
    {"client", [this] { spawn(client, small_bytes); }},
    {"large_client", [this] { spawn(client, large_bytes); }},
    {"report", [this] { ask_for_report(); }},
    {"watcher", [this] { spawn(watcher, new_name("watcher")); }},
    {"board", [this] { out_.ask("board", {}); }},
    {"payment", [this] { out_.ask_once("account." + std::to_string(below(account_count))); }},
    {"task", [this] { out_.ask_once("queue"); }},
    {"waiters", [this] { spawn_waiters(system()); }},
    {"import", [this] { ask("importer"); }},
    {"compact", [this] { out_.ask("store", report("compact"), caf::flush_atom_v); }},
    {"notes", [this] { send_notes("quiet", "notes"); }},
    {"upload", [this] { upload(); }},
    {"flood", [this] { flood(now_us()); }},
    {"end_flood", [this] { ends_flood_ = true; }},
    {"index_slowly", [] { indexes_slowly = true; }},
    {"index_quickly", [] { indexes_slowly = false; }},
    {"end_jobs",
     [] {
       jobs_may_end = true;
       jobs_may_end.notify_all();
     }},
  };
  const std::string node_ = paxtor::cluster::of(system()).node_name();
  outbox out_{this};
  std::mt19937 random_;
  int names_ = 0;
  std::multiset<std::int64_t> open_since_us_;
  bool awaits_report_ = false;
  bool ends_flood_ = false;
  std::unique_ptr<std::string> cache_;
  std::vector<caf::actor> members_;
  std::map<caf::actor_id, caf::actor> subscribers_;
};

} // namespace

caf::actor spawn_gateway(caf::actor_system& system) {
  return system.spawn<gateway>();
}

} // namespace rehearsal
