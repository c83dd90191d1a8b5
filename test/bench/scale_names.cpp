/// Singletons by the thousand: how fast they start, and start anew when their host is killed or
/// drained, and how fast they are passivated.

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <thread>

#include <paxtor/admin.hpp>

#include "test/bench/scale.hpp"
#include "test/support/processes/durable_counter.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

/// How one asks for an answer.
struct asking {
  /// So many names at a time; the others when these have answered.
  std::size_t at_once;
  /// The node that shall not answer any more.
  std::string gone{};
  /// For durable counters: adds one, and pads the state with so many bytes.
  std::optional<std::int64_t> pad{};
  /// The least count that a counter may answer.
  std::int64_t least = 0;
};

/// A client that starts its singletons.
const asking one_after_the_other{1000};

/// Clients that used all of them when the host was killed.
const asking all_at_once{~std::size_t{0}, "first"};

/// Asks each of the names until it has answered.
class roll_call {
public:
  roll_call(client& from, const std::vector<caf::actor>& names, const asking& how)
      : shared_(std::make_shared<shared>(names, how)) {
    for (std::size_t i = 0; i < std::min(how.at_once, names.size()); i += each_caller)
      callers_.push_back(from.system().spawn(caller, shared_));
  }
  ~roll_call() {
    for (const auto& one : callers_)
      caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
  }
  roll_call(const roll_call&) = delete;
  roll_call& operator=(const roll_call&) = delete;

  /// For each answer so far: the time since `start`.
  [[nodiscard]] samples waits_since(clock::time_point start) const {
    const std::lock_guard guard{shared_->mutex};
    samples result;
    for (const auto time : shared_->answered_at)
      result.add(micros(time - start));
    return result;
  }

  [[nodiscard]] std::uint64_t answered() const {
    if (shared_->full)
      throw std::runtime_error("the quota of saved state is reached");
    if (shared_->lost)
      throw std::runtime_error("a durable counter has lost its count");
    return shared_->answered;
  }

private:
  /// Open requests of one actor. CAF searches them one by one for each answer: with all in one
  /// actor, that search would be what is measured.
  static constexpr std::size_t each_caller = 250;

  struct shared {
    shared(const std::vector<caf::actor>& all, asking what) : names(all), how(std::move(what)) {}

    const std::vector<caf::actor> names;
    const asking how;
    std::atomic<std::size_t> next{0};
    std::atomic<std::uint64_t> answered{0};
    std::atomic<bool> full{false};
    std::atomic<bool> lost{false};
    std::mutex mutex;
    std::vector<clock::time_point> answered_at;
  };
  using shared_ptr = std::shared_ptr<shared>;

  static void ask(caf::event_based_actor* self, const shared_ptr& all, std::size_t number) {
    const auto again = [=] {
      self->delayed_send(self, milliseconds{10}, ping_atom::value,
                         static_cast<std::int64_t>(number));
    };
    const auto on_count = [=](std::int64_t count, const std::string& node) {
      if (node == all->how.gone)
        return again();
      if (count < all->how.least)
        all->lost = true;
      {
        const std::lock_guard guard{all->mutex};
        all->answered_at.push_back(clock::now());
      }
      ++all->answered;
      ask_next(self, all);
    };
    const auto on_error = [=](const caf::error& error) {
      if (code_of(error) == errc::full)
        all->full = true;
      again();
    };
    const auto& counter = all->names[number];
    if (all->how.pad)
      self->request(counter, caf::infinite, pad_atom::value, *all->how.pad)
        .then(on_count, on_error);
    else
      self->request(counter, caf::infinite, get_atom::value).then(on_count, on_error);
  }

  static void ask_next(caf::event_based_actor* self, const shared_ptr& all) {
    if (const auto number = all->next++; number < all->names.size())
      ask(self, all, number);
  }

  static caf::behavior caller(caf::event_based_actor* self, const shared_ptr& all) {
    for (std::size_t i = 0; i < each_caller; ++i)
      ask_next(self, all);
    return {
      [=](ping_atom, std::int64_t number) { ask(self, all, static_cast<std::size_t>(number)); }};
  }

  shared_ptr shared_;
  std::vector<caf::actor> callers_;
};

/// Has the label that the singletons want: they run here, and not on voters.
test_member& add_host(scale_run& run, const std::string& name) {
  return run.nodes().add_client(name, {"--listen", "127.0.0.1:0", "--labels", "scale=host"});
}

/// Singletons that all run on the host "first".
std::vector<caf::actor> start_names(scale_run& run) {
  const name_options on_hosts{.labels = {{"scale", "host"}}};
  std::vector<caf::actor> names;
  for (std::uint64_t i = 0; i < run.size(); ++i)
    names.push_back(run.here().api().name(json{"scale", i}, "counter", {}, on_hosts));
  const auto host = add_host(run, "first").child().pid();
  std::optional<roll_call> roll;
  run.step(
    "started", host, [&] { roll.emplace(run.here(), names, one_after_the_other); },
    [&] { return roll->answered(); });
  return names;
}

/// How many singletons node "first", which shall have none, still hosts. Asked as a person would,
/// not again at once.
std::uint64_t left_on_first(client& here) {
  std::this_thread::sleep_for(milliseconds{20});
  const std::chrono::seconds patience{10};
  const auto answer =
    await<drain_report>(here.system(), patience, [&](caf::event_based_actor* self) {
      return admin{here.api()}.drain(self, "first", {.deadline = patience});
    });
  if (!answer)
    throw std::runtime_error("the host cannot be drained: " + describe(answer.error()));
  return answer->singletons;
}

/// How many singletons the cluster has.
std::uint64_t names_in_cluster(client& here) {
  std::this_thread::sleep_for(milliseconds{5});
  const auto counts =
    await<cluster_counts>(here.system(), std::chrono::seconds{10},
                          [&](caf::event_based_actor* self) { return here.api().counts(self); });
  if (!counts)
    throw std::runtime_error("the cluster does not answer: " + describe(counts.error()));
  return counts->names;
}

/// How many singletons the cluster has placed on this node.
std::uint64_t placed_on(client& here, const std::string& node) {
  std::this_thread::sleep_for(milliseconds{20});
  const auto list =
    await<member_list>(here.system(), std::chrono::seconds{10},
                       [&](caf::event_based_actor* self) { return here.api().members(self); });
  if (!list)
    throw std::runtime_error("the cluster does not answer: " + describe(list.error()));
  const auto member = std::ranges::find(list->members, node, &node_report::node);
  return member != list->members.end() ? member->singletons : 0;
}

/// Handles of durable counters that stay awake: `count` of them, spread evenly over `total`.
std::vector<caf::actor> spread_counters(client& caller, std::uint64_t count, std::uint64_t total) {
  const name_options options{.labels = {{"scale", "host"}}, .idle_timeout = std::chrono::hours{1}};
  std::vector<caf::actor> names;
  for (std::uint64_t i = 0; i < count; ++i)
    names.push_back(
      caller.api().name(json{"scale", i * total / count}, "durable-counter", {}, options));
  return names;
}

/// Returns when all have answered.
void await_answers(scale_run& run, const roll_call& roll, std::uint64_t count) {
  const auto deadline = clock::now() + run.options().patience;
  while (roll.answered() < count) {
    if (clock::now() > deadline)
      throw std::runtime_error("singletons that were asked for have not answered");
    std::this_thread::sleep_for(milliseconds{1});
  }
}

/// Kills the host of `count` singletons, and asks for a few of them at once. Adds a row of their
/// waits since the kill, and one for the restart of all.
void kill_and_ask(scale_run& run, client& caller, std::uint64_t count, const std::string& label,
                  const std::string& victim, const std::string& next) {
  const auto asked = spread_counters(caller, std::min<std::uint64_t>(count, 100), count);
  await_answers(run, roll_call{caller, asked, one_after_the_other}, asked.size());
  auto& doomed = run.nodes().member(victim).child();
  const auto heir = add_host(run, next).child().pid();
  std::optional<roll_call> roll;
  clock::time_point killed_at;
  run.step(
    "host killed, all placed, " + label, heir,
    [&] {
      killed_at = clock::now();
      doomed.kill_now();
      roll.emplace(caller, asked, asking{asked.size(), victim, {}, 1});
    },
    [&] { return placed_on(run.here(), next) * run.size() / count; });
  await_answers(run, *roll, asked.size());
  run.add_waits("asked for, " + label, roll->waits_since(killed_at));
}

} // namespace

void scale_names(scale_run& run) {
  const auto names = start_names(run);
  auto& first = run.nodes().member("first").child();
  const auto second = add_host(run, "second").child().pid();
  std::optional<roll_call> roll;
  run.step(
    "host killed", second,
    [&] {
      first.kill_now();
      roll.emplace(run.here(), names, all_at_once);
    },
    [&] { return roll->answered(); });
}

void scale_state(scale_run& run) {
  // A state of a MiB takes a while. Nobody shall be passivated meanwhile.
  const name_options options{.labels = {{"scale", "host"}}, .idle_timeout = std::chrono::hours{1}};
  std::vector<caf::actor> names;
  for (std::uint64_t i = 0; i < run.size(); ++i)
    names.push_back(run.here().api().name(json{"scale", i}, "durable-counter", {}, options));
  std::optional<roll_call> roll;
  const auto ask_all = [&](const std::string& what, pid_t host, const asking& how,
                           const std::function<void()>& before) {
    const auto begin = [&] {
      before();
      roll.emplace(run.here(), names, how);
    };
    run.step(what, host, begin, [&] { return roll->answered(); });
  };
  const auto bytes = run.options().state_bytes;
  auto& first = add_host(run, "first").child();
  ask_all("saved", first.pid(), {1000, {}, bytes, 1}, [] {});
  ask_all("saved again", first.pid(), {1000, {}, bytes, 2}, [] {});
  const auto second = add_host(run, "second").child().pid();
  ask_all("host killed", second, {all_at_once.at_once, "first", {}, 2}, [&] { first.kill_now(); });
  if (run.options().store_under.empty())
    return;
  run.kill_voters("voters killed", second);
  ask_all("read", second, {1000, {}, {}, 2}, [] {});
}

void scale_asked(scale_run& run) {
  const auto first = add_host(run, "first").child().pid();
  {
    const auto starter = join_test_cluster(run.nodes(), run.options().ttl);
    const auto names = spread_counters(*starter, run.size(), run.size());
    std::optional<roll_call> roll;
    const auto ask_all = [&](const std::string& what, pid_t host, const asking& how) {
      run.step(
        what, host, [&] { roll.emplace(*starter, names, how); }, [&] { return roll->answered(); });
    };
    ask_all("saved", first, {1000, {}, run.options().state_bytes, 1});
    kill_and_ask(run, *starter, run.size(), "N handles", "first", "second");
    ask_all("read", 0, {1000, "first", {}, 1});
  }
  kill_and_ask(run, run.here(), run.size(), "100 handles", "second", "third");
}

void kill_busy_host(scale_run& run, const std::string& host, std::uint64_t count) {
  {
    const auto starter = join_test_cluster(run.nodes(), run.options().ttl);
    const auto names = spread_counters(*starter, count, count);
    await_answers(run, roll_call{*starter, names, {1000, {}, 100, 1}}, count);
  }
  kill_and_ask(run, run.here(), count, std::to_string(count) + " running", host, "heir");
}

void scale_drain(scale_run& run) {
  const auto names = start_names(run);
  const auto second = add_host(run, "second").child().pid();
  run.step(
    "host drained", second, [] {}, [&] { return run.size() - left_on_first(run.here()); });
  std::optional<roll_call> roll;
  run.step(
    "asked anew", second, [&] { roll.emplace(run.here(), names, one_after_the_other); },
    [&] { return roll->answered(); });
}

void scale_passivate(scale_run& run) {
  const auto names = start_names(run);
  const auto host = run.nodes().member("first").child().pid();
  run.step(
    "retired", host,
    [&] {
      for (const auto& name : names)
        caf::anon_send(name, passivate_atom::value);
    },
    [&] { return run.size() - names_in_cluster(run.here()); });
  const name_options options{.labels = {{"scale", "host"}}, .idle_timeout = milliseconds{10}};
  std::vector<caf::actor> idle;
  for (std::uint64_t i = 0; i < run.size(); ++i)
    idle.push_back(run.here().api().name(json{"idle", i}, "counter", {}, options));
  std::optional<roll_call> roll;
  run.step(
    "started, idle, passivated", host, [&] { roll.emplace(run.here(), idle, one_after_the_other); },
    [&] {
      const auto answered = roll->answered();
      return answered - std::min(answered, names_in_cluster(run.here()));
    });
}

} // namespace paxtor::tools
