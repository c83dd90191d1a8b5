// Many client nodes in one process: what they cost the voters, and how they come back after an
// outage. Each has its own session, its own lock, and its own links to all voters, which behave as
// the hub's do; what a node has beside (actors, threads, a guardian) they do without.

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <iostream>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include <nlohmann/json.hpp>

#include <CLI/CLI.hpp>

#include "actors/common/boot_clock.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/links/connector.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub.hpp"
#include "net/transport/link.hpp"
#include "net/transport/transport.hpp"
#include "test/support/ground/acquire.hpp"

namespace paxtor {

namespace {

using actors::boot_now;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct settings {
  std::vector<std::string> voters;
  std::string cluster = "paxtor";
  std::size_t clients = 1000;
  std::size_t joins = 100; ///< a second
  unsigned seconds = 60;
  double ttl = 3;
  net::tls_files tls;
};

// -- what the links' threads bring ----------------------------------------------------------------

struct dialed {
  std::uint64_t id;
  net::connection_ptr by; ///< null: it failed
};
struct heard {
  net::connection_ptr from;
  std::string frame;
};
struct closed {
  net::connection_ptr which;
};
using event = std::variant<dialed, heard, closed>;

class inbox final : public net::receiver {
public:
  void post(event what) {
    const std::lock_guard guard{mutex_};
    events_.push_back(std::move(what));
    news_.notify_one();
  }
  void heard(const net::connection_ptr& from, net::mailbox, std::string frame) override {
    post(paxtor::heard{from, std::move(frame)});
  }
  void closed(const net::connection_ptr& from, const std::string&) override {
    post(paxtor::closed{from});
  }
  std::vector<event> take(duration patience) {
    std::unique_lock guard{mutex_};
    news_.wait_for(guard, patience, [this] { return !events_.empty(); });
    return std::exchange(events_, {});
  }

private:
  std::mutex mutex_;
  std::condition_variable news_;
  std::vector<event> events_;
};

// -- nodes ----------------------------------------------------------------------------------------

struct link {
  enum class phase : std::uint8_t { waiting, dialing, greeting, linked };
  phase at = phase::waiting;
  net::connection_ptr by;
  voter_id voter;
  time_point next; ///< waiting: the next call; greeting: no hello came
  milliseconds backoff{0};
};

struct member {
  member(std::size_t number, const session::node_info& info, const session::lease_options& leases,
         generator random, std::size_t voters)
      : place(number),
        name(info.name),
        id(info.id),
        agent(info, leases, {}, random.fork(), boot_now()),
        links(voters) {}

  const std::size_t place; ///< among all members
  std::string name;
  node_id id;
  cluster_id cluster;
  session::agent agent;
  std::vector<link> links;
  session::voters_now voters;
  time_point next_ping{};
  time_point wake{};
  local_actor_id owner; ///< of its lock
  bool holds = false;
  bool up = false;
};

class crowd {
public:
  explicit crowd(settings how) : how_(std::move(how)) {
    for (const auto& one : how_.voters) {
      const auto where = net::parse_endpoint(one.substr(one.find('=') + 1));
      if (!where)
        throw std::runtime_error{"'" + one + "' is not NAME=HOST:PORT"};
      addresses_.push_back(*where);
    }
    leases_.ttl = std::chrono::duration_cast<duration>(std::chrono::duration<double>{how_.ttl});
    std::unique_ptr<net::certificates> tls;
    if (!how_.tls.empty()) {
      std::string why;
      tls = net::certificates::open(how_.tls, why);
      if (!tls)
        throw std::runtime_error{why};
    }
    connector_ = std::make_unique<net::connector>(1, std::move(tls), net::connector::events{});
  }

  void run() {
    const auto start = boot_now();
    auto told = start;
    std::puts("  TIME  NODES  SESSIONS  LOCKS  LINKS  SESSIONS LOST  CALLS FAILED");
    for (auto now = start; now < start + seconds{how_.seconds}; now = boot_now()) {
      const auto wanted = 1 + (now - start) * how_.joins / seconds{1};
      while (members_.size() < std::min<std::size_t>(how_.clients, wanted))
        join(now);
      auto first = told + seconds{1};
      if (members_.size() < how_.clients)
        first = now + milliseconds{1};
      if (!wakes_.empty())
        first = std::min(first, wakes_.begin()->first);
      for (auto& one : inbox_->take(std::max(first - now, duration{0})))
        std::visit([this](auto& what) { take(what); }, one);
      now = boot_now();
      while (!wakes_.empty() && wakes_.begin()->first <= now)
        tick(*members_[wakes_.begin()->second], now);
      if (now >= told + seconds{1}) {
        told = now;
        say((now - start) / seconds{1});
      }
    }
  }

private:
  void join(time_point now) {
    session::node_info info;
    info.name = "crowd-" + std::to_string(members_.size()) + "-" + std::to_string(random_.next());
    info.id = net::make_node_id(info.name, random_.next());
    members_.push_back(
      std::make_unique<member>(members_.size(), info, leases_, random_, addresses_.size()));
    auto& one = *members_.back();
    take_lock(one, now);
    tick(one, now);
  }

  void take_lock(member& one, time_point now) {
    one.owner = local_actor_id{++last_owner_};
    one.holds = false;
    ground::acquire(one.agent, now, one.owner, {*term::from_json({"crowd", one.name})});
  }

  void greet(const member& one, net::connection& by) const {
    session::hello_frame hello;
    hello.cluster_name = how_.cluster;
    hello.cluster = one.cluster;
    hello.node = one.id;
    hello.node_name = one.name;
    hello.ttl_us = static_cast<std::uint64_t>(leases_.ttl.count());
    hello.newest_level = registry::newest_level;
    hello.versions = session::own_versions();
    hello.voters = one.voters;
    by.send(net::mailbox::hub, session::encode_frame(hello));
  }

  // -- links --------------------------------------------------------------------------------------

  [[nodiscard]] link* find(const net::connection_ptr& by, member*& whose) {
    const auto known = ways_.find(by.get());
    if (known == ways_.end())
      return nullptr;
    whose = members_[known->second / addresses_.size()].get();
    return &whose->links[known->second % addresses_.size()];
  }

  void lose(member& one, link& way, time_point now) {
    if (way.at == link::phase::linked) {
      one.agent.link_down(now, way.voter);
      way.backoff = {};
    }
    if (way.by) {
      ways_.erase(way.by.get());
      std::exchange(way.by, nullptr)->cut({});
    }
    way.at = link::phase::waiting;
    way.backoff = std::clamp(way.backoff * 2, hub_.reconnect_min, hub_.reconnect_max);
    const auto most = static_cast<std::uint64_t>(way.backoff.count());
    way.next = now + milliseconds{random_.between(most / 2, most)};
  }

  void take(const dialed& what) {
    auto& one = *members_[what.id / addresses_.size()];
    auto& way = one.links[what.id % addresses_.size()];
    const auto now = boot_now();
    if (!what.by) {
      ++calls_failed_;
      lose(one, way, now);
    } else {
      way.at = link::phase::greeting;
      way.by = what.by;
      way.next = now + net::hello_timeout;
      ways_[way.by.get()] = what.id;
      greet(one, *way.by);
      transport_.adopt(way.by, inbox_);
    }
    flush(one, now);
  }

  void take(const closed& what) {
    member* one = nullptr;
    if (auto* way = find(what.which, one)) {
      const auto now = boot_now();
      calls_failed_ += way->at == link::phase::greeting ? 1 : 0;
      lose(*one, *way, now);
      flush(*one, now);
    }
  }

  void take(const heard& what) {
    member* one = nullptr;
    auto* way = find(what.from, one);
    session::frame said;
    if (way == nullptr || decode_frame(what.frame, said) != session::frame_error::none)
      return;
    const auto now = boot_now();
    if (const auto* no = std::get_if<session::refuse_frame>(&said)) {
      if (std::exchange(refused_, no->why) != no->why)
        std::fprintf(stderr, "refused: %s\n", no->why.c_str());
      return;
    }
    if (const auto* hello = std::get_if<session::hello_frame>(&said)) {
      way->by->admit(hello->node, hello->voter);
      if (!one->cluster.valid() && hello->cluster.valid()) {
        one->cluster = hello->cluster;
        for (const auto& other : one->links)
          if (other.at == link::phase::linked)
            greet(*one, *other.by);
      }
      if (hello->voters.newer_than(one->voters)) {
        one->voters = hello->voters;
        std::vector<voter_id> ids;
        for (const auto& who : one->voters.voters.members)
          ids.push_back(who.id);
        one->agent.voters_are(now, std::move(ids));
      }
      way->voter = hello->voter;
      if (std::exchange(way->at, link::phase::linked) != link::phase::linked)
        one->agent.link_up(now, way->voter);
    } else if (const auto* answer = std::get_if<session::voter_frame>(&said)) {
      one->agent.step(now, answer->from, answer->what);
    }
    flush(*one, now);
  }

  // -- time, and what the agent says --------------------------------------------------------------

  void tick(member& one, time_point now) {
    one.agent.tick(now);
    const auto pings = now >= one.next_ping;
    if (pings)
      one.next_ping = now + hub_.ping_every;
    for (std::size_t i = 0; i < one.links.size(); ++i) {
      auto& way = one.links[i];
      const auto silence = net::connection::clock::now();
      if (way.at == link::phase::waiting && now >= way.next) {
        way.at = link::phase::dialing;
        connector_->dial(
          {addresses_[i], net::node_preamble, one.id.value, hub_.dial_timeout},
          [in = inbox_, id = one.place * addresses_.size() + i](net::dial_result result) {
            in->post(dialed{id, result.socket.fd() < 0 ? nullptr
                                                       : std::make_shared<net::connection>(
                                                         std::move(result.socket), 0)});
          });
      } else if (way.at == link::phase::greeting && now >= way.next) {
        ++calls_failed_;
        lose(one, way, now);
      } else if (way.at == link::phase::linked && pings) {
        if (silence - way.by->last_heard() > hub_.silent_after)
          lose(one, way, now);
        else
          way.by->ping(silence - hub_.ping_every / 2);
      }
    }
    flush(one, now);
  }

  void flush(member& one, time_point now) {
    for (auto out = one.agent.take_output(); !out.send.empty() || !out.notices.empty();
         out = one.agent.take_output()) {
      for (const auto& what : out.send)
        for (const auto& way : one.links)
          if (way.at == link::phase::linked && way.voter == what.voter)
            way.by->send(net::mailbox::proposer, session::encode_frame(session::node_frame{
                                                   one.cluster, one.id, voter_id{}, what.what}));
      for (const auto& what : out.notices)
        take(one, what, now);
    }
    auto wake = std::min(one.agent.next_wake(), one.next_ping);
    for (const auto& way : one.links)
      if (way.at == link::phase::waiting || way.at == link::phase::greeting)
        wake = std::min(wake, way.next);
    wakes_.erase({one.wake, one.place});
    one.wake = std::max(wake, now + milliseconds{1});
    wakes_.emplace(one.wake, one.place);
  }

  void take(member& one, const session::notice& what, time_point now) {
    if (std::holds_alternative<session::session_up>(what)) {
      one.up = true;
    } else if (const auto* down = std::get_if<session::session_down>(&what)) {
      if (!down->session.valid())
        throw std::runtime_error{down->reason};
      one.up = false;
      ++lost_;
    } else if (const auto* order = std::get_if<session::fence>(&what)) {
      if (order->owners.empty())
        return;
      one.agent.owner_exited(now, one.owner, "fenced");
      take_lock(one, now);
    } else if (const auto* ended = std::get_if<session::completion>(&what)) {
      if (const auto* no = std::get_if<session::failed>(ended))
        throw std::runtime_error{"a lock was refused: " + no->detail};
      one.holds = true;
    }
  }

  void say(std::int64_t second) const {
    std::size_t up = 0;
    std::size_t locks = 0;
    std::size_t linked = 0;
    for (const auto& one : members_) {
      up += one->up ? 1 : 0;
      locks += one->up && one->holds ? 1 : 0;
      for (const auto& way : one->links)
        linked += way.at == link::phase::linked ? 1 : 0;
    }
    std::printf("%4d s  %5zu  %8zu  %5zu  %5zu  %13zu  %12zu\n", static_cast<int>(second),
                members_.size(), up, locks, linked, lost_, calls_failed_);
    std::fflush(stdout);
  }

  const settings how_;
  const net::hub_options hub_; ///< its times
  session::lease_options leases_;
  std::vector<net::endpoint> addresses_;
  const std::shared_ptr<inbox> inbox_ = std::make_shared<inbox>();
  generator random_{static_cast<std::uint64_t>(actors::boot_ns())};
  std::vector<std::unique_ptr<member>> members_;
  /// member * voters + voter
  std::unordered_map<const net::connection*, std::size_t> ways_;
  std::set<std::pair<time_point, std::size_t>> wakes_;
  std::uint64_t last_owner_ = 0;
  std::string refused_; ///< the last reason
  std::size_t lost_ = 0;
  std::size_t calls_failed_ = 0;
  net::transport transport_;
  std::unique_ptr<net::connector> connector_;
};

} // namespace

} // namespace paxtor

int main(int argc, char** argv) {
  paxtor::settings how;
  CLI::App app{"Many client nodes in one process, each with a session and a lock: measures their "
               "load on a running cluster, and how they rejoin after an outage."};
  app.add_option("--voters", how.voters, "NAME=HOST:PORT,...")
    ->delimiter(',')
    ->envname("PAXTOR_VOTERS")
    ->required();
  app.add_option("--cluster", how.cluster, "the cluster's name")->envname("PAXTOR_CLUSTER");
  app.add_option("--clients", how.clients, "number of clients (default: 1000)");
  app.add_option("--joins", how.joins, "joins per second (default: 100)");
  app.add_option("--seconds", how.seconds, "duration (default: 60)");
  app.add_option("--ttl", how.ttl, "the cluster's ttl in seconds (default: 3)");
  app.add_option("--certificate", how.tls.certificate, "with TLS");
  app.add_option("--key", how.tls.key, "with TLS");
  app.add_option("--ca", how.tls.ca, "with TLS");
  CLI11_PARSE(app, argc, argv);
  try {
    paxtor::crowd{how}.run();
  } catch (const std::exception& problem) {
    std::cerr << "paxtor-clients-bench: " << problem.what() << '\n';
    return 1;
  }
  return 0;
}
