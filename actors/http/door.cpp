#include "actors/http/door.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <system_error>
#include <utility>

#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/common/limits.hpp"
#include "actors/http/routes/assets.hpp"
#include "actors/http/routes/metrics_page.hpp"
#include "actors/http/server/call_route.hpp"
#include "actors/node/node.hpp"
#include "actors/roles/disk_watch.hpp"
#include "libpaxtor/base/json.hpp"
#include "net/links/hello.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::http {

namespace {

constexpr std::string_view api_prefix = "/api/v1/";
constexpr std::string_view assets_prefix = "/assets/";

reply file(std::string_view name) {
  const auto all = all_assets();
  const auto found =
    std::find_if(all.begin(), all.end(), [name](const auto& x) { return x.name == name; });
  if (found == all.end())
    return refusal(404, "the dashboard has no such file: open /");
  return {200, std::string{found->type}, std::string{found->content}};
}

/// A call that has come before its node exists. A proxy uses a port as soon as it is open, and
/// would pass a 503 on to its client.
class early_call : public reply_stream {
public:
  /// `again` gets the call after a pause, with so much less time.
  early_call(const responder& client, request asked, std::chrono::milliseconds timeout,
             handler again) {
    asked.query.erase("timeout");
    asked.query.emplace("timeout", std::to_string((timeout - pause).count()) + "ms");
    timer_.emplace(client.loop(), [client, asked = std::move(asked), again = std::move(again)] {
      again(asked, client);
    });
    timer_->set(net::timer::clock::now() + pause);
  }
  void next() override {}

  static constexpr std::chrono::milliseconds pause{50};

private:
  std::optional<net::timer> timer_;
};

/// Only small calls wait, because no share bounds their bytes yet.
reply answer_while_starting(const request& asked, const handler& again) {
  if (asked.is_call && asked.body.size() <= small_body_bytes)
    if (const auto wanted = read_call(asked); wanted && wanted->timeout > early_call::pause)
      return {.stream = [asked, again, timeout = wanted->timeout](const responder& client) {
        return std::make_unique<early_call>(client, asked, timeout, again);
      }};
  return refusal(asked, 503, "this node is starting: try again in a second");
}

/// `option` names the address in errors.
caf::error start_server(const std::string& option, server_options options,
                        std::unique_ptr<server>& out) {
  try {
    out = std::make_unique<server>(std::move(options));
    return {};
  } catch (const std::runtime_error& ex) {
    return make_error(errc::cannot_open, option + ": its thread cannot be started: " + ex.what());
  }
}

} // namespace

caf::expected<std::unique_ptr<door>> door::open(caf::actor_system& sys, const actors::plan& what) {
  std::unique_ptr<door> made{new door{sys, what.options.cluster}};
  if (what.http)
    if (auto problem = made->serve_all(what))
      return problem;
  if (what.health)
    if (auto problem = made->serve_probes(*what.health))
      return problem;
  return made;
}

door::door(caf::actor_system& sys, std::string cluster_name)
    : sys_(sys), cluster_name_(std::move(cluster_name)) {}

caf::error door::serve_all(const actors::plan& what) {
  server_options options;
  options.host = what.http->host;
  options.other_hosts = what.options.http_hosts;
  options.access = {what.options.http_calls, what.options.tls_names, what.options.cluster,
                    what.options.http_values};
  options.access.voters = [this, listed = net::listed_in(what.options.voters)] {
    const std::lock_guard guard{mutex_};
    return node_ ? net::listed_or_current(listed, node_->numbers().peers.self().voters.voters)
                 : listed;
  };
  std::string why;
  if (!what.tls.empty()) {
    options.tls = net::certificates::open(what.tls, why, what.tls_needs);
    if (!options.tls)
      return make_error(errc::cannot_open, "paxtor.http: " + why);
  } else if (!what.options.insecure) {
    options.accounts = std::make_shared<net::account_gate>();
  }
  auto where = *what.http;
  options.listener = net::open_listener(where, where.port, why);
  if (options.listener.fd() < 0)
    return make_error(errc::cannot_open, "paxtor.http: " + why);
  address_ = to_string(where);
  options.room = capacity::for_descriptors(actors::descriptors_beside_links());
  if (what.options.http_calls) {
    max_calls_ = options.room.max_kept();
    options.keeps_alive = true;
  }
  options.answer = [this](request asked, const responder& client) {
    answer(std::move(asked), client);
  };
  options.counts = counts_;
  options.refuse_calls = [this] { refuses_calls_ = true; };
  options.end_calls = [this] { end_calls(); };
  options.end_waits = [this] {
    ends_waits_ = true;
    if (caller_)
      caller_->end_waits();
  };
  return start_server("paxtor.http", std::move(options), server_);
}

caf::error door::serve_probes(const net::endpoint& where) {
  server_options options;
  // Load balancers send whatever name they were given.
  options.any_host = true;
  std::string why;
  std::uint16_t port = 0;
  options.listener = net::open_listener(where, port, why);
  if (options.listener.fd() < 0)
    return make_error(errc::cannot_open, "paxtor.health: " + why);
  options.answer = [this](const request& asked, const responder& client) {
    answer_probe(asked, client);
  };
  return start_server("paxtor.health", std::move(options), probe_server_);
}

void door::answer_probe(const request& asked, const responder& client) const {
  if (asked.path == "/livez")
    return client.send(live());
  if (asked.path != "/readyz")
    return client.send(
      refusal(404, "this address serves only /livez and /readyz: see the option http"));
  bool needs_voters = false;
  auto verdict = ready(asked.query.contains("lease"), needs_voters);
  if (const auto routes = current_api(); needs_voters && !routes->are_voters_stored())
    client.send_result_of([routes, verdict] { return routes->once_voters_are_stored(verdict); });
  else
    client.send(std::move(verdict));
}

void door::belongs_to(const std::shared_ptr<actors::node>& who) {
  who->on_finish_clients([this](auto end, bool exits) {
    if (max_calls_ > 0)
      server_->finish_calls(end, exits);
    if (server_ && exits)
      server_->end_streams();
  });
  std::lock_guard guard{mutex_};
  node_ = who;
  api_ = std::make_shared<api>(sys_, cluster{who}, cluster_name_);
}

std::shared_ptr<api> door::current_api() const {
  std::lock_guard guard{mutex_};
  return api_;
}

void door::answer(request what, const responder& client) {
  const std::string_view path{what.path};
  if (path == "/livez" || path == "/readyz")
    return answer_probe(what, client);
  if (path == "/metrics")
    return client.send_result_of([this] { return metrics(); });
  if (path == "/")
    return client.send(file("index.html"));
  if (path.starts_with(assets_prefix))
    return client.send(file(path.substr(assets_prefix.size())));
  if (!path.starts_with(api_prefix))
    return client.send(
      refusal(404, "there is no such page: try /, /metrics, /livez, /readyz or /api/v1/cluster"));
  const auto routes = current_api();
  if (!routes)
    return client.send(answer_while_starting(what, std::bind_front(&door::answer, this)));
  if (what.is_call)
    return call(std::move(what), client);
  const auto query = [routes, what] {
    return routes->answer(what.path.substr(api_prefix.size()), what);
  };
  if (path == feed_path || path == events_path)
    client.send(query());
  else
    client.send_result_of(query);
}

void door::call(request what, const responder& client) {
  using actors::call_outcome;
  const auto send = [client](const actors::json_result& result) {
    const bool is_overload = result.status == 503 && result.code == to_string(errc::overloaded);
    client.send({.status = result.status,
                 .body = actors::json_line_of(result) + "\n",
                 .reason = is_overload ? refusal_reason::calls : refusal_reason::unavailable});
  };
  auto wanted = read_call(std::move(what));
  if (!wanted)
    return send({400, call_outcome::not_done, wanted.why()});
  if (refuses_calls_)
    return send({503, call_outcome::not_done,
                 "this node stops, or has left the cluster: ask another node",
                 to_string(errc::not_joined)});
  if (!caller_) {
    std::lock_guard guard{mutex_};
    caller_.emplace(client.loop(), cluster{node_}, max_calls_);
    if (ends_waits_)
      caller_->end_waits();
  }
  // Otherwise a poller that has gone would still take a job.
  const auto on_wait = [this, client](actors::json_caller::call_id id) {
    client.on_hang_up([this, id] {
      if (caller_)
        caller_->end_wait(id);
    });
  };
  caller_->call(wanted.take(), send, on_wait, [this, &client](actors::json_caller::call_id id) {
    client.on_gone([this, id] {
      if (caller_)
        caller_->cancel(id);
    });
  });
}

void door::end_calls() {
  refuses_calls_ = true;
  if (caller_)
    caller_->give_up();
  caller_.reset();
}

reply door::metrics() const {
  std::shared_ptr<actors::node> of;
  {
    std::lock_guard guard{mutex_};
    of = node_;
  }
  if (!of)
    return refusal(503, "this node is starting: try again in a second");
  return {200, std::string{metrics_type}, metrics_page(of->numbers(), *counts_)};
}

reply door::live() const {
  std::lock_guard guard{mutex_};
  if (const auto why = node_ ? node_->why_io_stalled() : std::string{}; !why.empty())
    return refusal(503, why);
  // Only a restart helps such a node. One that keeps a log may have the last copy, so it stays.
  if (node_ && !node_->numbers().peers.self().voter.valid())
    if (const auto why = node_->why_replaced(); !why.empty())
      return refusal(503, why);
  return is_live();
}

reply door::ready(bool lease_only, bool& needs_voters) const {
  std::lock_guard guard{mutex_};
  if (node_ && node_->leaving())
    return refusal(503, "this node has left the cluster: restart it");
  if (node_ && node_->is_stopping())
    return refusal(503, "this node stops: send requests to another node");
  if (const auto why = node_ ? node_->why_replaced() : std::string{}; !why.empty())
    return refusal(503, why);
  if (const auto why = node_ ? node_->why_io_stalled() : std::string{}; !why.empty())
    return refusal(503, why);
  const auto left = node_ ? node_->lease().left_ns() : 0;
  if (left <= 0)
    return refusal(503, "this node has no lease: it cannot reach a leader with a quorum; its log "
                        "says what it waits for");
  const reply yes{200, "application/json",
                  json_text({{"ready", true}, {"lease_left_ms", left / 1'000'000}}) + "\n"};
  auto& peers = node_->numbers().peers;
  const auto self = peers.self();
  if (lease_only || !self.voter.valid())
    return yes;
  // Whoever restarts voters one by one must not take the next one now.
  if (std::chrono::nanoseconds{peers.numbers().disk.waited.value()} >= actors::disk_stalls_after)
    return refusal(503,
                   "this voter's disk is not responding, so it cannot vote: check the system log");
  if (self.awaits_vote())
    return refusal(503, "this voter's log is new, and it has no vote yet: the leader promotes it "
                        "once it has caught up; see 'paxtor members'");
  needs_voters = self.voters.voters.contains(self.voter); // Else it is a standby.
  return yes;
}

} // namespace paxtor::http
