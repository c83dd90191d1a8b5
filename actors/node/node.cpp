#include "actors/node/node.hpp"

#include <algorithm>
#include <csignal>
#include <random>
#include <stdexcept>
#include <utility>

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>
#include <unistd.h>

#include <paxtor/config.hpp>
#include <paxtor/error.hpp>

#include "actors/client/agent_actor.hpp"
#include "actors/common/limits.hpp"
#include "actors/config/simulated_process.hpp"
#include "actors/durable/json_request.hpp"
#include "actors/node/self_drain.hpp"
#include "actors/roles/durable/cell_repair.hpp"
#include "actors/singleton/specs.hpp"
#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/storage/damaged_store.hpp"
#include "libpaxtor/storage/memory_store.hpp"
#include "libpaxtor/storage/sqlite_settings.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "net/caf/durable/content_hash.hpp"
#include "net/caf/remoting/wire_flush.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/type_facts.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// How long an actor may take to end when told to.
constexpr std::chrono::milliseconds end_timeout{2000};

/// How long a node's leaving is waited for beside its ttl. A node that cannot reach a majority
/// cannot close its session: it leaves without, and the others wait for the session to expire.
constexpr std::chrono::milliseconds leave_patience{1000};
/// Docker kills a process 10 s after SIGTERM, and the node needs the rest to leave.
constexpr std::chrono::milliseconds usual_grace_period{8000};
/// How long `leave` waits until the node's wires are empty.
constexpr std::chrono::seconds wires_patience{10};

/// How long the end of a node waits for whoever reads its log.
constexpr std::chrono::milliseconds flush_patience{500};

std::chrono::milliseconds founding_wait(const plan& what) {
  return what.is_voter && !what.leases.founding.first_start ? net::usual_founding_wait
                                                            : std::chrono::milliseconds{0};
}

/// L5: whether the other voters are a majority, which can give this node its place back.
bool can_be_replaced(const plan& what) {
  return !what.is_voter || what.voters.size() >= 3;
}

/// The test kit proves ends in place of a guardian.
void add_proofs_of(const simulated_process& process, agent_setup& setup) {
  setup.info.seal = sha256(process.secret);
  setup.proofs.insert(setup.proofs.begin(), process.proofs.begin(), process.proofs.end());
  setup.proof_settled = [data = setup.proof_settled, kit = process.proof_settled](node_id ended) {
    if (data)
      data(ended);
    kit(ended);
  };
}

std::uint64_t random_number() {
  std::random_device source;
  return (std::uint64_t{source()} << 32) | source();
}

/// The start of a program may hang with its file system.
constexpr std::chrono::seconds guardian_patience{30};

std::runtime_error no_guardian(const std::string& why) {
  return std::runtime_error{"no guardian, so a stopped holder or a dead one's children could run "
                            "beside the next holder (to accept that, turn the option guardian "
                            "off): "
                            + why};
}

} // namespace

node::node(caf::actor_system& sys, plan what)
    : sys_(&sys),
      plan_(std::move(what)),
      log_(plan_.options.name),
      peers_(std::make_shared<net::peer_table>()),
      names_(std::make_shared<name_table>(sys, plan_.handle_buffer_bytes, peers_)),
      lease_(std::make_shared<detail::lease_view>()),
      meters_(std::make_shared<type_meters>(make_type_meters(sys, plan_.options.slow_request))),
      progress_(std::make_shared<join_progress>()) {}

node::~node() = default;

// -- start ----------------------------------------------------------------------------------------

caf::expected<std::shared_ptr<node>> node::join(caf::actor_system& sys, const plan& what,
                                                net::parking_unit* unit,
                                                const start_hook& started) {
  auto result = std::make_shared<node>(sys, what);
  std::vector<std::string> voters;
  for (const auto& one : what.voters)
    voters.push_back(one.name);
  if (what.may_change_name)
    result->progress_->yield_name();
  // A node that was never used has nothing that its guardian could free.
  const auto undo = [&result] {
    if (result->guardian_)
      result->guardian_->stop(stay_end::closed);
    result->stop(); // I38
  };
  caf::error problem;
  try {
    problem = result->start(unit, [&] { started(result); });
  } catch (const std::exception& ex) {
    // No descriptor is left, or no thread.
    problem =
      make_error(errc::cannot_open, std::string{"the node cannot be started: "} + ex.what());
  }
  if (problem) {
    undo();
    return problem;
  }
  const auto timeout = what.options.join_timeout;
  const auto why_not = [&](std::chrono::milliseconds waited) {
    return result->progress_->explain(voters, what.options.name, waited);
  };
  // A service may wait for minutes, and its log is all that people see of it.
  using outcome = join_progress::outcome;
  const auto wait = [&result](std::chrono::milliseconds time) {
    return result->progress_->wait(time);
  };
  std::chrono::milliseconds next{15'000};
  auto left = timeout;
  auto how = wait(std::min(next, left));
  for (; how == outcome::timed_out && left > next; how = wait(std::min(next, left))) {
    left -= std::exchange(next, std::chrono::minutes{1});
    result->log_.warn("still joining", {{"why", describe(why_not(timeout - left))}});
  }
  // V3: the level can be raised only while every voter is up, so this one must not give up.
  while (how == outcome::timed_out && what.keeps_log() && result->progress_->awaits_level()) {
    result->log_.warn("still joining", {{"why", describe(why_not(timeout))}});
    how = wait(std::chrono::minutes{1});
  }
  // L5: the wait before founding does not count against the timeout.
  if (const auto extra = founding_wait(what);
      how == outcome::timed_out && result->progress_->about_to_found(voters, what.options.name))
    how = wait(extra);
  // S10: nor does the wait for the session of this node's previous process.
  if (const auto extra = result->progress_->name_free_within();
      how == outcome::timed_out && extra.count() > 0) {
    result->log_.info("waiting beyond the join timeout until the old session of this name expires",
                      {{"at_most_ms", extra.count()}});
    how = result->progress_->wait_for_name();
  }
  if (how == outcome::joined) {
    if (result->data_)
      result->data_->joined();
    if (result->data_ && what.keeps_log())
      result->remove_damaged_store();
    return result;
  }
  auto why = why_not(timeout);
  if (!what.tls_warning.empty())
    why = make_error(code_of(why), what.tls_warning + "; " + describe(why));
  undo();
  return why;
}

std::unique_ptr<guardian_keeper> node::make_guardian() const {
  guardian_setup setup;
  for (const auto& one : plan_.voters)
    if (one.name != plan_.options.name)
      setup.voters.push_back(one);
  if (!plan_.options.guardian)
    return nullptr;
  setup.node_name = plan_.options.name;
  setup.program = plan_.options.guardian_program;
  setup.tls = plan_.tls;
  setup.awaits = plan_.options.guardian_awaits;
  // Owners with a guard of their own do their work in other processes, which that guard kills.
  if (setup.awaits.empty())
    setup.page = dog_->page();
  // Then nobody is left to tell, as long as no voter is added.
  const auto alone = setup.voters.empty();
  std::string why;
  auto made = guardian_keeper::make(std::move(setup), why);
  // The kernel kills the children of PID 1 at its end.
  if (!made && !alone && plan_.options.guardian_awaits.empty() && ::getpid() != 1)
    throw no_guardian(why);
  if (!made && !alone)
    log_.warn("no guardian: if this process crashes, its locks are freed only after the ttl "
              "(paxtor.guardian=false turns off the guardian and this warning)",
              {{"why", why}, {"ttl_ms", plan_.options.ttl.count()}});
  return made;
}

std::function<void(const paxos::configuration&)> node::guardian_news() const {
  return [guardian = std::weak_ptr<guardian_keeper>{guardian_},
          plan = plan_](const paxos::configuration& voters) {
    const auto keeper = guardian.lock();
    if (!keeper)
      return;
    std::vector<struct plan::voter> others;
    for (const auto& who : voters.members) {
      if (who.name == plan.options.name)
        continue;
      auto where = net::parse_endpoint(who.address);
      const auto given = std::find_if(plan.voters.begin(), plan.voters.end(),
                                      [&who](const auto& one) { return one.name == who.name; });
      // Only this node's own list knows of a name's final dot.
      if (where && (given == plan.voters.end() || given->address != *where))
        others.push_back({who.name, *where});
      else if (given != plan.voters.end())
        others.push_back(*given);
    }
    keeper->voters_are(std::move(others));
  };
}

caf::error node::open_data(agent_setup& setup) {
  const auto& path = plan_.options.data_dir;
  if (path.empty())
    return {};
  auto opened = data_dir::open(path, plan_.options.name);
  if (!opened)
    return std::move(opened.error());
  data_ = std::move(*opened);
  if (const auto& revocations = plan_.tls_needs.revocations)
    revocations->save_with([data = std::weak_ptr{data_}](std::string pem) {
      if (const auto open = data.lock())
        open->save_revocations(std::move(pem));
    });
  if (plan_.keeps_log() && data_->may_renumber_inodes())
    log_.warn("this file system may renumber inodes at the next mount, and the voter then refuses "
              "its store as a copy: put the data directory on a block device, with ext4 or XFS",
              {{"path", path}});
  if (!data_->forgotten().empty())
    log_.warn("the data directory does not prove that the previous process has ended",
              {{"path", path}, {"why", data_->forgotten()}});
  for (const auto& life : data_->ended()) {
    registry::certify_end proof;
    proof.node = life.node;
    proof.proof = registry::end_reason::store_reopened;
    proof.secret = life.secret;
    proof.detail = "node " + life.name + " was restarted";
    setup.proofs.push_back(std::move(proof));
  }
  setup.proof_settled = [data = data_](node_id ended) { data->forget(ended); };
  // What this process's owners have started may outlive it, and only the guardian knows how to wait
  // for that: then the directory's lock proves nothing.
  if (!plan_.options.guardian_awaits.empty())
    return {};
  auto secret = guardian_ ? guardian_->secret() : make_secret();
  if (plan_.simulated)
    secret = plan_.simulated->secret;
  if (secret.empty())
    return make_error(errc::cannot_open, "cannot get random bytes for a secret from the system");
  setup.info.seal = sha256(secret);
  return data_->begin({id_, std::move(secret), plan_.options.name});
}

caf::error node::start_voter(const std::string& seal, bool may_set_aside) {
  if (data_ || plan_.history_bytes > 0) {
    const auto cache_bytes = data_ ? std::optional{plan_.state_cache_bytes} : std::nullopt;
    if (const auto why = storage::unusable_sqlite_setting(cache_bytes); !why.empty())
      return make_error(errc::cannot_open, why);
  }
  voter_setup setup;
  setup.name = plan_.options.name;
  for (const auto& one : plan_.voters) {
    setup.initial_names.push_back(one.name);
    // Where others find them, whatever those others' settings say in some years.
    if (one.address.port != 0)
      setup.addresses.emplace(one.name, to_string(one.address));
  }
  setup.peers = peers_;
  generator random{random_number()};
  const auto fresh = random.make_id<voter_id>();
  const storage::damaged_store damaged{plan_.options.data_dir};
  std::shared_ptr<storage::sqlite_store> on_disk;
  if (data_) {
    damaged.resume();
    setup.replaces_damaged = damaged.exists();
    setup.store = on_disk = std::make_shared<storage::sqlite_store>(plan_.options.data_dir, fresh);
    on_disk->report_checks_to(log_progress(log_));
  } else if (plan_.simulated) {
    setup.store = plan_.simulated->store;
  } else {
    setup.store = std::make_unique<storage::memory_store>(fresh);
  }
  if (!plan_.tls.empty() && plan_.options.tls_names && !plan_.leases.require_operator)
    log_.warn("require-operator is off: while this node leads, any client can make operators' "
              "calls, such as erasing saved state");
  log_.info("opened the voter's store", {{"store", setup.store->describe()}});
  if (const auto why = setup.store->warning(); !why.empty())
    log_.warn("the store has dropped its last commit", {{"why", why}});
  setup.times = plan_.times;
  setup.leases = plan_.leases;
  setup.leases.alone = promise_;
  setup.leases.shared_clock = static_cast<bool>(plan_.simulated);
  setup.seed = random.next();
  setup.listener = agent_;
  setup.clock = clock_;
  setup.seal = {id_, seal};
  setup.history = {plan_.history_bytes, plan_.options.data_dir};
  auto& cells = setup.cell_limits;
  cells.cache_bytes = plan_.state_cache_bytes;
  cells.unmerged_bytes = std::min(cells.unmerged_bytes, cells.cache_bytes / 4);
  cells.disk_reserve_bytes = plan_.disk_reserve_bytes;
  auto made = spawn_voter(*sys_, std::move(setup));
  if (!made && may_set_aside && on_disk && !on_disk->damage().empty()) {
    log_.error("has set its damaged store aside, and comes back as a new voter: check this disk",
               {{"why", on_disk->damage()}, {"folder", damaged.folder()}});
    on_disk.reset();
    damaged.set_aside();
    return start_voter(seal, false);
  }
  if (!made)
    return std::move(made.error());
  voter_ = std::move(*made);
  if (voter_->cluster.valid()) {
    std::vector<std::string> names;
    for (const auto& member : voter_->stored.voters.members)
      names.push_back(member.name);
    progress_->formed();
    progress_->voters_are(std::move(names));
  }
  return {};
}

void node::remove_damaged_store() const {
  const storage::damaged_store damaged{plan_.options.data_dir};
  if (!damaged.exists())
    return;
  damaged.remove_those_of(cluster_id{status().cluster_id});
  if (damaged.exists())
    log_.warn("keeps the files of a damaged voter, which may be of another cluster: remove them if "
              "this cluster has all data",
              {{"folder", damaged.folder()}});
}

caf::expected<std::uint16_t> node::start_hub(const session::hello_frame& hello) {
  net::hub_options options;
  options.self = hello;
  options.member_secret = make_secret();
  options.on_dropped = [names = std::weak_ptr{names_}](const char* log_line) {
    if (const auto table = names.lock())
      table->count_dropped(log_line);
  };
  for (const auto& one : plan_.voters)
    if (one.name != plan_.options.name)
      options.targets.push_back({one.name, one.address});
  options.boxes[net::mailbox::agent] = caf::actor_cast<caf::strong_actor_ptr>(agent_);
  options.boxes.host = caf::actor_cast<caf::strong_actor_ptr>(host_);
  options.listener = agent_;
  options.tls = plan_.tls;
  options.needs = plan_.tls_needs;
  options.check_names = plan_.options.tls_names;
  options.insecure = plan_.options.insecure;
  if (!plan_.tls.empty() && !options.check_names && plan_.listen)
    log_.warn(
      "tls-names is off: anyone with a certificate from the CA can pose as any node or voter");
  options.max_links = max_links();
  options.founding_wait = founding_wait(plan_);
  if (voter_) {
    options.boxes[net::mailbox::acceptor] =
      caf::actor_cast<caf::strong_actor_ptr>(voter_->acceptor);
    options.boxes[net::mailbox::proposer] =
      caf::actor_cast<caf::strong_actor_ptr>(voter_->proposer);
    options.boxes[net::mailbox::learner] = caf::actor_cast<caf::strong_actor_ptr>(voter_->learner);
    options.voter = voter_->supervisor;
    options.store = std::move(voter_->start);
  }
  hub_ = net::spawn_hub(*sys_, peers_, std::move(options));
  if (!hub_) {
    auto why = net::check_tls(plan_.tls);
    return why ? why : make_error(errc::cannot_open, "the node's links cannot be set up");
  }
  if (!plan_.listen)
    return std::uint16_t{0};
  return net::listen(hub_, *plan_.listen);
}

caf::error node::start(net::parking_unit* unit, const std::function<void()>& started) {
  if (!plan_.tls_warning.empty())
    log_.warn("other nodes may refuse this node's certificate", {{"why", plan_.tls_warning}});
  if (auto problem = check_durable_types(*sys_))
    return problem;
  if (const auto types = durable_types(*sys_); plan_.lacks_data_dir() && !types.empty())
    return make_error(errc::invalid,
                      "paxtor.data-dir is missing: this cluster of one has the durable type '"
                        + types.begin()->first
                        + "', so give it a directory for the saved state. For a test, set "
                          "paxtor.memory instead: the state is then lost when the process exits");
  if (const auto warning = loopback_warning(plan_); !warning.empty())
    log_.warn(warning);
  if (plan_.listen)
    net::wait_for_port(*plan_.listen, plan_.options.join_timeout);
  id_ = net::make_node_id(plan_.options.name, random_number());
  if (plan_.options.alone)
    promise_ = std::make_shared<own_promise>(id_, plan_.leases.ttl, plan_.leases.margin());
  lease_->rely_on(promise_);
  try {
    dog_ = std::make_shared<watchdog>(
      plan_.options.name, plan_.simulated ? plan_.simulated->on_watchdog : nullptr, promise_);
  } catch (const std::exception& ex) {
    return make_error(errc::cannot_open,
                      std::string{"the watchdog cannot be started: "} + ex.what());
  }
  (*dog_->page())->margin_ns = std::chrono::nanoseconds{plan_.leases.margin()}.count();
  agent_setup setup;
  setup.info = {id_, plan_.options.name, {}, {}, plan_.labels, plan_.options.capacity, {}, {}};
  setup.info.types = net::actor_types(*sys_);
  // Nobody could reach what it hosts.
  if (!plan_.listen || plan_.has_client_certificate)
    setup.info.idle_types.swap(setup.info.types);
  if (plan_.listen && !setup.info.idle_types.empty())
    log_.warn("this node hosts no singletons, because it has a client's certificate: restart it "
              "with one from 'paxtor certs issue host'");
  hosts_singletons_ = !setup.info.types.empty();
  if (hosts_singletons_)
    for (const auto& [type, settings] : durable_types(*sys_))
      setup.info.types.push_back(
        registry::schema_tag(type, static_cast<std::uint64_t>(settings.schema)));
  if (hosts_singletons_)
    for (const auto& [type, settings] : durable_types(*sys_))
      for (const auto& [call, example] : settings.calls)
        setup.info.types.push_back(call_tag(type, call, example));
  for (const auto& [type, settings] : durable_types(*sys_))
    if (hosts_singletons_ && !settings.call_key_prefix.empty())
      setup.info.types.push_back(key_prefix_tag(type, settings.call_key_prefix));
  if (hosts_singletons_ && !durable_types(*sys_).empty()
      && setup.info.types.size() < registry::max_types_per_node)
    setup.info.types.emplace_back(registry::extended_cells_tag);
  for (const auto& [type, options] : net::type_facts<actor_type_options>(*sys_))
    if (hosts_singletons_ && options.rebalance)
      setup.info.types.push_back(std::string{type}.append(registry::rebalance_tag_suffix));
  const bool is_rebalanced = !durable_types(*sys_).empty()
                             || std::ranges::any_of(setup.info.types, registry::is_rebalance_tag);
  if (hosts_singletons_ && is_rebalanced && setup.info.labels.size() < registry::max_labels)
    setup.info.labels.emplace(registry::build_label, std::to_string(net::build_hash(*sys_)));
  // A leader of 0.9.0 dials a host before it moves singletons there only if it has this label.
  if (hosts_singletons_ && is_rebalanced && setup.info.labels.size() < registry::max_labels)
    setup.info.labels.emplace(registry::needs_probe_label, "yes");
  add_interface_tags(*sys_, setup.info.types);
  guardian_ = make_guardian();
  if (guardian_)
    setup.info.seal = guardian_->seal();
  if (auto problem = open_data(setup))
    return problem;
  if (guardian_)
    guardian_->start(id_);
  if (plan_.simulated)
    add_proofs_of(*plan_.simulated, setup);
  setup.voters_changed = guardian_news();
  // Unless the next process proves the end of this one.
  setup.strict_wanted = [guardian = std::weak_ptr<guardian_keeper>{guardian_},
                         alone = !data_ || !data_->proves_ends()
                                 || !plan_.options.guardian_awaits.empty()] {
    if (const auto keeper = guardian.lock(); keeper && alone)
      keeper->has_strict_owners();
  };
  setup.leases = plan_.leases;
  setup.leases.alone = promise_;
  setup.seed = random_number();
  setup.peers = peers_;
  setup.names = names_;
  setup.lease = lease_;
  setup.dog = dog_;
  const auto holders = setup.info.types.empty() ? nullptr : std::make_shared<lock_holders>();
  setup.holders = holders;
  setup.progress = progress_;
  setup.clock = clock_;
  auto seal = setup.info.seal;
  if (canary("ROLES_SHARE_THREADS"))
    agent_ = sys_->spawn<agent_actor, caf::hidden>(std::move(setup));
  else
    agent_ = net::spawn_own_thread<agent_actor>(*sys_, std::move(setup));
  const session::host_limits limits{.move_timeout = plan_.options.move_timeout,
                                    .capacity = plan_.options.capacity,
                                    .lease = plan_.leases.ttl - plan_.leases.margin()};
  host_ = net::spawn_own_thread<host_actor>(*sys_, plan_.options.name, unit, limits, lease_, clock_,
                                            names_->poster(), meters_, names_->mailbox_settings(),
                                            holders);
  names_->resolver(agent_);
  if (plan_.keeps_log())
    if (auto problem = start_voter(seal, can_be_replaced(plan_)))
      return problem;
  session::hello_frame hello;
  hello.cluster_name = plan_.options.cluster;
  hello.node = id_;
  hello.node_name = plan_.options.name;
  hello.versions = session::own_versions();
  hello.caf_version = net::caf_version;
  hello.ttl_us = static_cast<std::uint64_t>(plan_.leases.ttl.count());
  hello.newest_level = registry::newest_level;
  hello.opens_passages = true;
  if (const auto where = plan_.reached_at())
    hello.endpoint = to_string(*where);
  for (const auto& one : plan_.voters)
    hello.listed.members.push_back({{}, one.name, to_string(one.address)});
  // A standby waits for what has formed without it.
  if (plan_.is_voter)
    for (const auto& one : plan_.voters)
      hello.initial_voters.push_back(one.name);
  auto port = start_hub(hello);
  if (!port)
    return std::move(port.error());
  port_ = *port;
  std::string endpoint;
  if (plan_.listen) {
    auto where = plan_.reached_at().value_or(*plan_.listen);
    if (where.port == 0)
      where.port = port_;
    endpoint = to_string(where);
  }
  // Before the session opens, because the first lock or singleton needs it too.
  if (guardian_)
    if (const auto why = guardian_->await_first_start(guardian_patience); !why.empty())
      throw no_guardian(why);
  // The test kit's nodes share one process, so no node would be left to hear of a crash.
  if (hosts_singletons_ && !plan_.simulated)
    crash_watch_.emplace([this](const crash_site& site) { report_crash(site); });
  started();
  const begin first{endpoint, agent_, hub_, host_, voter_ ? voter_->supervisor : caf::actor{}};
  caf::anon_send(host_, first);
  caf::anon_send(agent_, first);
  // Nobody can guess a port that the system has picked, so that line must show by default.
  if (plan_.options.alone)
    net::log(plan_.voters.front().address.port == 0 ? net::level::warn : net::level::info,
             "this is a cluster of one; commands reach it with",
             {{"PAXTOR_VOTERS", plan_.options.name + "=" + endpoint}});
  log_.info("node started", {{"listen", endpoint.empty() ? std::string{"-"} : endpoint},
                             {"role", plan_.is_voter      ? "voter"
                                      : plan_.keeps_log() ? "standby"
                                                          : "client"},
                             {"ttl_ms", plan_.options.ttl.count()}});
  return {};
}

// -- what paxtor::cluster calls -------------------------------------------------------------------

caf::actor node::hub() const {
  std::lock_guard guard{mutex_};
  return leaving_ ? caf::actor{} : hub_;
}

caf::actor node::host() const {
  std::lock_guard guard{mutex_};
  return leaving_ ? caf::actor{} : host_;
}

caf::actor node::agent() const {
  std::lock_guard guard{mutex_};
  return leaving_ ? caf::actor{} : agent_;
}

caf::actor_system* node::system() const {
  std::lock_guard guard{mutex_};
  return stopped_ ? nullptr : sys_;
}

std::shared_ptr<guardian::shared_page> node::prepare_for_threads() {
  dog_->leave_count_to_caller();
  if (guardian_)
    guardian_->cover_children(guardian_patience);
  return dog_->page();
}

void node::on_time_moved() const {
  std::lock_guard guard{mutex_};
  if (host_)
    caf::anon_send(host_, time_moved_atom::value);
}

bool node::leaving() const {
  std::lock_guard guard{mutex_};
  return leaving_;
}

caf::strong_actor_ptr node::named(const key& k, const std::string& type, const caf::message& args,
                                  const name_options& options, detail::interface_source source) {
  auto* sys = system();
  if (sys == nullptr)
    return nullptr;
  registry::singleton_spec spec;
  auto problem =
    k.ok() ? make_spec(*sys, type, args, options, spec) : make_error(errc::invalid, k.problem());
  const auto& interface = names_->interface_of(source);
  spec.interface = interface.codes;
  if (!problem) {
    const auto name = term::from_canonical(k.text());
    auto handle = names_->handle(name, spec, interface.signatures);
    if (options.always_on)
      names_->turn_on(name, spec, interface.signatures);
    return handle;
  }
  // Its program may never send it a message, and so never get the error.
  if (options.always_on)
    log_.error("an always-on singleton cannot start", {{"type", type}, {"why", describe(problem)}});
  // A handle all the same, so that the caller hears of it where answers are heard.
  auto refusing = std::make_shared<name_table>(*sys);
  refusing->close(problem);
  return refusing->handle(term{}, spec, interface.signatures);
}

// -- the end --------------------------------------------------------------------------------------

void node::on_finish_clients(clients_hook hook) {
  const std::lock_guard guard{leave_mutex_};
  finish_clients_ = std::move(hook);
}

std::chrono::steady_clock::time_point node::expect_leave() {
  const auto now = std::chrono::steady_clock::now();
  // Without a lease it was not ready before either, as after a join that has failed.
  if (!is_stopping_ && lease().left_ns() > 0)
    serves_until_ = now + plan_.options.shutdown_delay;
  is_stopping_ = true;
  // Only the HTTP server keeps a node for its `shutdown_delay`.
  return plan_.http || plan_.health ? std::max(now, serves_until_.load()) : now;
}

std::chrono::steady_clock::time_point
node::finish_clients(std::chrono::steady_clock::time_point end) {
  expect_leave();
  const std::lock_guard guard{leave_mutex_};
  const auto hook = std::exchange(finish_clients_, {});
  if (!hook || leaving())
    return end;
  if (const auto rest = serves_until_.load() - std::chrono::steady_clock::now(); rest.count() > 0) {
    std::this_thread::sleep_for(rest);
    end += rest;
  }
  hook(end, exits_);
  return end;
}

std::chrono::milliseconds node::grace_period() const {
  return std::max(usual_grace_period, plan_.options.drain_on_sigterm);
}

void node::leave() {
  drain_without_waiting(*this, grace_period());
  leave_now(std::chrono::steady_clock::now() + wires_patience);
}

void node::leave_at_signal(int number) {
  expect_exit();
  if (const auto grace = plan_.options.drain_on_sigterm; number == SIGTERM && grace.count() > 0)
    (void)drain_and_leave(*this, grace); // It logs what it loses.
  else
    leave_now(drain_without_waiting(*this, grace_period()));
  hand_over();
}

void node::leave_now(std::chrono::steady_clock::time_point end) {
  std::lock_guard one{leave_mutex_};
  caf::actor agent;
  {
    std::lock_guard guard{mutex_};
    if (stopped_ || std::exchange(leaving_, true))
      return;
    agent = agent_;
  }
  if (!agent)
    return;
  caf::anon_send(agent, leave_atom::value);
  const auto patience = std::min<std::chrono::milliseconds>(plan_.options.ttl, leave_patience);
  if (!progress_->wait_left(patience))
    log_.warn("the session could not be closed in time: it will expire");
  send_proofs_away();
  // Last, so that no lock waits for a slow wire.
  send_queued_messages(std::max(end, std::chrono::steady_clock::now() + leave_patience));
}

void node::send_queued_messages(std::chrono::steady_clock::time_point end) {
  if (has_unsent_messages_ || net::flush_wires(*sys_, end))
    return;
  has_unsent_messages_ = true;
  log_.warn("leaving before other nodes have confirmed this node's last messages and replies: "
            "check the network, or give the drain a longer grace period");
}

void node::send_proofs_away() {
  if (!progress_->told()) {
    // While owners live, the guardian stays for the end of the process. The life in the data
    // directory stays for who has its lock next.
    if (guardian_ && progress_->wait_ended({}))
      guardian_->stop(stay_end::unheard);
    return;
  }
  if (guardian_)
    guardian_->stop(stay_end::closed);
  if (data_)
    data_->forget(id_);
}

bool node::leave_and_wait(std::chrono::milliseconds timeout) {
  leave();
  return progress_->wait_ended(timeout);
}

bool node::cut_off(std::chrono::milliseconds timeout) {
  std::unique_lock guard{mutex_};
  const auto hub = hub_;
  guard.unlock();
  // First, so that no peer hears of the ends below, nor of errors that they cause.
  if (!net::stop_and_wait(*sys_, {hub}, timeout))
    return false;
  guard.lock();
  if (!std::exchange(leaving_, true))
    caf::anon_send(agent_, leave_atom::value);
  return true;
}

void node::stop() {
  leave();
  std::lock_guard one{leave_mutex_};
  {
    std::lock_guard guard{mutex_};
    if (std::exchange(stopped_, true))
      return;
    leaving_ = true;
  }
  // F2, F4: while an owner lives here, also one of a session that was lost, all that guards it and
  // all that would prove its end stays: agent, watchdog, guardian, the data directory's lock. So it
  // does while the agent is too busy to say that none does.
  while (agent_ && !progress_->wait_ended(plan_.options.ttl))
    log_.error("waiting for lock owners or singletons that have not stopped");
  crash_watch_.reset();
  hand_over();
  // Briefly, because `leave` has had the time for a backlog, and a grace period may be over.
  send_queued_messages(std::chrono::steady_clock::now() + end_timeout);
  end_actors();
  // The agent may have left after `leave` had lost its patience.
  send_proofs_away();
  if (guardian_)
    guardian_->stop(stay_end::open);
  if (dog_)
    dog_->stop();
  dog_.reset();
  // F4: whoever has its lock from here on may say that all owners of this node have ended.
  data_.reset();
  log_.info("node stopped");
  net::flush_log(flush_patience);
}

void node::hand_over() {
  const auto is_voter = [](const net::peer& linked) { return linked.hello.voter.valid(); };
  if (!voter_ || std::ranges::none_of(peers_->all(), is_voter))
    return;
  // The offer and the choice each last for the shortest election timeout, and end with a tick.
  retire_voter(*voter_, std::chrono::ceil<std::chrono::milliseconds>(3 * plan_.times.election_min));
}

void node::end_actors() {
  caf::actor agent;
  caf::actor host;
  caf::actor hub;
  std::optional<voter_handles> voter;
  {
    std::lock_guard guard{mutex_};
    agent = std::exchange(agent_, {});
    host = std::exchange(host_, {});
    hub = std::exchange(hub_, {});
    voter = std::exchange(voter_, std::nullopt);
  }
  names_->resolver({});
  caf::scoped_actor self{*sys_, true};
  std::size_t left = 0;
  auto end = [&](caf::actor& who, auto order) {
    if (!who)
      return;
    self->monitor(who);
    self->send(who, order);
    ++left;
  };
  auto watch = [&](const caf::actor& who) {
    if (!who)
      return;
    self->monitor(who);
    ++left;
  };
  // The host first: what it kills has ended before the links are cut.
  end(host, quit_atom::value);
  end(hub, net::stop_atom::value);
  if (voter) {
    for (const auto& role : {voter->acceptor, voter->proposer, voter->learner, voter->storage,
                             voter->snapshots, voter->history, voter->cell_reader})
      watch(role);
    end(voter->supervisor, net::stop_atom::value);
  }
  end(agent, quit_atom::value);
  // CAF's system cannot end while one of them lives; a thread that hangs is better said than waited
  // for in silence.
  while (left > 0) {
    auto timed_out = false;
    self->receive([&](const caf::down_msg&) { --left; },
                  caf::after(end_timeout) >> [&] { timed_out = true; });
    if (timed_out) {
      log_.error("actors of this node have not stopped", {{"left", left}});
      break;
    }
  }
  // What CAF's broker has not read when the system ends keeps the actors' threads for ever.
  if (!net::settle(*sys_, end_timeout))
    log_.error("CAF's I/O is still busy at shutdown");
}

} // namespace paxtor::actors
