// R17, R19: random programs among members, gateways and clients without Paxtor. A model says what
// must arrive, by which way, and which actors must end. PAXTOR_ROUTE_SEEDS=FIRST-LAST runs more.

#include <cstdlib>
#include <iterator>
#include <optional>
#include <tuple>

#include "libpaxtor/base/random.hpp"
#include "test/actors/route_world.hpp"

namespace route_model_test {

using namespace route_world;

/// What the model knows of a handle. Each promises less than the one before it.
enum class origin {
  inside,    ///< It has travelled on wires alone, and so must its messages and their replies.
  published, ///< A connection of the program leads straight to its node.
  gateway,   ///< Its node has given it to a gateway, so its monitors hear when that node goes.
  outside,   ///< It has crossed one connection of the program.
  far,       ///< It has crossed several, so a node on its way may only forward.
};

int crossings_of(origin way) {
  return way == origin::far ? 2 : static_cast<int>(way != origin::inside);
}

struct model_actor {
  std::string site;
  caf::actor handle;
  bool is_singleton = false;
  std::map<std::string, origin> handles{};
  /// A connection of the program, a monitor or a link may keep it alive.
  bool may_linger = false;
};

struct watch {
  std::string watcher;
  std::string watched;
  std::string event;
  origin way;
};

/// Without Paxtor the singletons are published actors, and all nodes are connected: CAF's own
/// routes can form a ring. That run checks the model's arrivals, replies, monitors and links.
class random_program {
public:
  random_program(std::uint64_t seed, bool with_paxtor) : random_(seed) {
    journal::clear();
    if (with_paxtor)
      cluster_.emplace(1);
  }

  /// The steps so far, for a failure's report.
  [[nodiscard]] const std::string& trace() const { return trace_; }

  void run() {
    for (const bool is_member : {true, true, true, false, false})
      add_site(is_member);
    play_round();
    const auto leaving = pick(sites_);
    remove_site(leaving);
    add_site(is_member(leaving));
    play_round();
    if (cluster_)
      drop_handles();
  }

private:
  static bool is_member(const std::string& site) { return site.starts_with("member"); }
  std::string new_name(const std::string& kind) { return kind + std::to_string(++names_); }
  void log(const std::string& step) { trace_ += "\n" + step; }

  template <class Map>
  std::string pick(const Map& map) {
    return std::next(map.begin(), static_cast<std::ptrdiff_t>(random_.below(map.size())))->first;
  }

  std::string pick_member() {
    for (;;)
      if (auto name = pick(sites_); is_member(name))
        return name;
  }

  [[nodiscard]] bool is_on_client(const std::string& actor) const {
    return actors_.contains(actor) && !is_member(actors_.at(actor).site);
  }

  void add_site(bool as_member) {
    const auto name = new_name(as_member ? "member" : "client");
    auto& added =
      sites_.try_emplace(name, as_member && cluster_ ? &*cluster_ : nullptr, name).first->second;
    if (as_member)
      actors_[name] = {name, cluster_ ? added.named(name) : added.spawn(name), true};
    for (auto& [other_name, other] : sites_)
      if (!cluster_ && other_name != name)
        run_over_new_connection(added, other);
  }

  /// Both ends then know the connection.
  static void run_over_new_connection(site& from, site& to) {
    const caf::scoped_actor self{from.system()};
    REQUIRE(
      test::wait<double>(self->request(from.connect_to(to.spawn("door")), test::patience, 1.0, 1.0))
        .ok());
  }

  void play_round() {
    for (const auto& [name, unused] : sites_) {
      if (is_member(name))
        give_singleton(name);
      spawn_on(name);
    }
    for (int step = 0; step < 40; ++step) {
      const auto actor = pick(actors_);
      const auto draw = random_.below(100);
      if (draw < 8)
        spawn_on(actors_.at(actor).site);
      else if (draw < 14)
        give_singleton(actor);
      else if (draw < 30)
        watch_from(actor);
      else if (draw < 36 && !actors_.at(actor).is_singleton)
        end_actor(actor);
      else
        send_from(actor);
    }
  }

  void spawn_on(const std::string& site) {
    const auto name = new_name("actor");
    log(name + " starts on " + site);
    actors_[name] = {site, sites_.at(site).spawn(name)};
    give_singleton(name);
  }

  /// By its name, or through a gateway that publishes it.
  void give_singleton(const std::string& name) {
    auto& actor = actors_.at(name);
    auto& home = sites_.at(actor.site);
    const auto singleton = pick_member();
    const auto gateway = is_member(actor.site) && random_.chance(75) ? actor.site : pick_member();
    log(name + " gets " + singleton + " from " + gateway);
    const auto handle =
      cluster_ ? sites_.at(gateway).named(singleton) : actors_.at(singleton).handle;
    give(actor.handle, singleton,
         &handle.home_system() == &home.system() ? handle : home.connect_to(handle));
    actor.handles[singleton] = gateway == actor.site ? origin::inside : origin::published;
  }

  void send_from(const std::string& name) {
    auto& sender = actors_.at(name);
    parcel sent{new_name("parcel")};
    auto receiver = name;
    auto way = origin::inside;
    int crossings = 0;
    bool is_forwarded = false;
    std::set<std::string> visited{name};
    for (auto hops = 1 + random_.below(3); hops > 0; --hops) {
      const auto& handles = actors_.at(receiver).handles;
      const auto next = pick(handles);
      if (!visited.insert(next).second)
        break;
      if (const auto leg = handles.at(next); leg != origin::inside)
        way = leg == origin::published && sent.path.empty() ? origin::gateway : origin::outside;
      crossings += crossings_of(handles.at(next));
      is_forwarded |= handles.at(next) == origin::far;
      // A client that only forwards has no route to another client, so it would drop the reply.
      if (handles.at(next) == origin::far && !sent.path.empty() && is_on_client(name))
        return;
      sent.path.push_back(receiver = next);
    }
    // Two limits of CAF's routes: a message between two clients may take a gateway that does not
    // know its receiver, and a node that only forwards learns no route to the handles inside.
    if (sent.path.empty() || (is_on_client(name) && is_on_client(receiver)))
      return;
    if (random_.chance(75) && !is_forwarded)
      sent.handle_name = !sender.is_singleton && random_.chance(60) ? name : pick(sender.handles);
    if (sent.handle_name == receiver || (is_on_client(receiver) && is_on_client(sent.handle_name)))
      sent.handle_name.clear();
    auto how = static_cast<manner>(random_.below(3));
    // CAF's own connections and its `delegate` do not keep a priority.
    if (how == manner::urgent_request
        && (!cluster_ || way != origin::inside || sent.path.size() > 1))
      how = manner::request;
    deliver(name, sent, how, way);
    if (sent.handle_name.empty())
      return;
    if (const auto had = sender.handles.find(sent.handle_name); had != sender.handles.end()) {
      crossings += crossings_of(had->second);
      way =
        way == origin::inside && had->second != origin::published ? had->second : origin::outside;
    }
    if (crossings > 1)
      way = origin::far;
    actors_.at(receiver).handles[sent.handle_name] = way;
    actors_.at(sent.handle_name).may_linger |= way != origin::inside;
  }

  void deliver(const std::string& sender, const parcel& sent, manner how, origin way) {
    log(sender + (how == manner::send ? " sends " : " requests ") + sent.name + " along "
        + caf::deep_to_string(sent.path)
        + (sent.handle_name.empty() ? "" : " with " + sent.handle_name));
    post(actors_.at(sender).handle, sent, how);
    REQUIRE_MESSAGE(is_answered(sent.name),
                    "arrived: ", journal::has(sent.name + " reached " + sent.path.back()),
                    ", error: ", journal::has(sent.name + " failed"));
    REQUIRE(journal::has(sent.name + " reached " + sent.path.back()));
    REQUIRE(journal::has(sent.name + " was urgent") == (how == manner::urgent_request));
    if (way != origin::inside)
      actors_.at(sender).may_linger = actors_.at(sent.path.back()).may_linger = true;
    else if (cluster_)
      REQUIRE_FALSE(journal::has(sent.name + " was outside"));
  }

  void ping(const std::string& sender, const std::string& receiver) {
    deliver(sender, {new_name("parcel"), {receiver}}, manner::request,
            actors_.at(sender).handles.at(receiver));
  }

  std::string event_of(const std::string& watcher, const char* kind, const std::string& watched) {
    return watcher + " heard " + kind + " of " + to_string(actors_.at(watched).handle.address());
  }

  void watch_from(const std::string& name) {
    auto& watcher = actors_.at(name);
    const auto other = pick(watcher.handles);
    if (actors_.at(other).is_singleton)
      return;
    const bool is_link = !watcher.is_singleton && random_.chance(50);
    log(name + (is_link ? " links to " : " monitors ") + other);
    run_in(watcher.handle, [&](caf::event_based_actor* self, handle_map& handles) {
      if (is_link)
        self->link_to(handles[other]);
      else
        self->monitor(handles.at(other));
    });
    watches_.push_back(
      {name, other, event_of(name, is_link ? "exit" : "down", other), watcher.handles.at(other)});
    actors_.at(other).may_linger = true;
    if (is_link) {
      watches_.push_back({other, name, event_of(other, "exit", name), origin::outside});
      watcher.may_linger = true;
      ping(name, other);
    }
  }

  void end_actor(const std::string& name) {
    log(name + " ends");
    for (const auto& open : watches_)
      REQUIRE_FALSE(journal::has(open.event));
    run_in(actors_.at(name).handle,
           [](auto* self, auto&) { self->quit(caf::exit_reason::user_shutdown); });
    for (const auto& open : watches_)
      if (open.watched == name)
        REQUIRE_MESSAGE(journal::awaits(open.event), open.event);
    forget(name);
  }

  void forget(const std::string& name) {
    std::erase_if(watches_,
                  [&](const watch& open) { return open.watcher == name || open.watched == name; });
    actors_.erase(name);
    for (auto& [unused, actor] : actors_)
      actor.handles.erase(name);
  }

  void remove_site(const std::string& site) {
    log(site + " goes");
    std::vector<std::string> due;
    for (const auto& open : watches_)
      if (actors_.at(open.watched).site == site && actors_.at(open.watcher).site != site
          && open.way < origin::outside)
        due.push_back(open.event);
    for (const auto& [name, actor] : std::map{actors_})
      if (actor.site == site)
        forget(name);
    sites_.erase(site);
    for (const auto& event : due)
      REQUIRE_MESSAGE(journal::awaits(event), event);
    for (const auto& [name, actor] : actors_)
      for (const auto& [other, way] : actor.handles)
        if (way == origin::inside && !actors_.at(other).is_singleton)
          expect_reply_or_down(name, other);
    // CAF does not tell which of its routes are lost, so the next round has new actors.
    watches_.clear();
    for (auto& [name, actor] : actors_)
      clear_handles(actor);
    std::erase_if(actors_, [](const auto& entry) { return !entry.second.is_singleton; });
  }

  /// The handle may have come through the node that has gone, which may take one message with it.
  void expect_reply_or_down(const std::string& name, const std::string& other) {
    const parcel sent{new_name("parcel"), {other}};
    log(name + " tries " + other);
    const auto& actor = actors_.at(name).handle;
    run_in(actor, [&](auto* self, auto& handles) { self->monitor(handles.at(other)); });
    REQUIRE(test::eventually([&] {
      post(actor, sent, manner::send);
      return journal::has(sent.name + " reached " + other)
             || journal::has(event_of(name, "down", other));
    }));
    if (cluster_)
      REQUIRE_FALSE(journal::has(sent.name + " was outside"));
  }

  static void clear_handles(model_actor& actor) {
    run_in(actor.handle, [](auto*, auto& handles) { handles.clear(); });
    actor.handles.clear();
  }

  /// Only one singleton keeps its handles. Those actors must live on, and the others must end.
  void drop_handles() {
    const auto keeper = pick_member();
    log("only " + keeper + " keeps its handles");
    const auto& kept = actors_.at(keeper).handles;
    for (auto& [name, actor] : actors_) {
      if (name != keeper)
        clear_handles(actor);
      if (!actor.is_singleton)
        actor.handle = nullptr;
    }
    for (const auto& entry : actors_)
      if (!entry.second.is_singleton && !entry.second.may_linger && !kept.contains(entry.first))
        REQUIRE_MESSAGE(journal::awaits(entry.first + " ended"), entry.first);
    for (const auto& [name, way] : kept)
      if (name != keeper)
        ping(keeper, name);
  }

  paxtor::generator random_;
  std::optional<test::nodes> cluster_;
  std::map<std::string, site> sites_;
  std::map<std::string, model_actor> actors_;
  std::vector<watch> watches_;
  int names_ = 0;
  std::string trace_;
};

void run_seeds(bool with_paxtor) {
  const char* chosen = std::getenv("PAXTOR_ROUTE_SEEDS");
  const std::string range = chosen != nullptr ? chosen : "1-4";
  const auto last = std::stoull(range.substr(range.find('-') + 1));
  for (auto seed = std::stoull(range); seed <= last; ++seed) {
    random_program program{seed, with_paxtor};
    INFO("seed ", seed, program.trace());
    program.run();
  }
}

TEST_CASE("route model: random programs with Paxtor") {
  run_seeds(true);
}

TEST_CASE("route model: the same programs with plain CAF") {
  run_seeds(false);
}

} // namespace route_model_test
