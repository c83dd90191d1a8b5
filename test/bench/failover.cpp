/// What a killed process costs: until its lock has the next owner, until its singleton answers
/// again. With guardians, which certify its end, or without, when the ttl decides.

#include <csignal>
#include <fstream>
#include <future>
#include <stdexcept>
#include <thread>

#include <unistd.h>

#include "actors/guardian/guardian_program.hpp"
#include "test/bench/kills.hpp"
#include "test/support/processes/launcher.hpp"
#include "test/support/processes/stamp.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

constexpr std::chrono::seconds patience{90};

/// One kill: how long, and whether the killed process was still alive when it was replaced.
struct takeover {
  clock::duration took{};
  bool overlap = false;
};

struct tally {
  samples times;
  int overlaps = 0;

  void add(const takeover& one) {
    times.add(micros(one.took));
    overlaps += one.overlap ? 1 : 0;
  }

  [[nodiscard]] json summary() const {
    auto result = times.summary();
    result["overlaps"] = overlaps;
    return result;
  }
};

/// `holder` takes the lock and signs that it lives; then it is killed, while this process waits.
/// `inner`: the process to kill, if it is not the holder's child process but runs below that.
takeover kill_holder(client& here, test_member& holder, const json& what, int run,
                     pid_t inner = 0) {
  const life_sign life;
  if (!holder.ask({{"op", "hold"}, {"key", what}}).contains("token"))
    throw std::runtime_error("the holder did not get its lock");
  if (!holder.ask({{"op", "stamp"}, {"file", life.file()}}).value("ok", false))
    throw std::runtime_error("the holder cannot write its timestamps");
  auto granted = std::make_shared<std::promise<instant>>();
  auto answer = granted->get_future();
  const auto waiting = here.system().spawn(keeper, here.api(), what, granted);
  // Kills at different moments between two renewals (ttl/6).
  std::this_thread::sleep_for(milliseconds{200 + run * 37 % 500});
  const auto killed = clock::now();
  if (inner > 0)
    ::kill(inner, SIGKILL);
  else
    holder.child().kill_now();
  if (answer.wait_for(patience) != std::future_status::ready)
    throw std::runtime_error("the lock of a killed holder was not granted again");
  const auto when = answer.get();
  caf::anon_send_exit(waiting, caf::exit_reason::user_shutdown);
  return {when.steady - killed, life.last() > when.boot};
}

/// The words that run a program as a container does: under `paxtor run`, which is process 1.
std::vector<std::string> container_wrapper() {
  std::vector<std::string> words{"unshare", "--pid", "--kill-child", "--mount-proc"};
  if (::geteuid() != 0)
    words.emplace_back("--map-root-user");
  words.insert(words.end(), {actors::find_program("paxtor"), "run", "--"});
  return words;
}

pid_t only_child_of(pid_t parent) {
  const auto id = std::to_string(parent);
  pid_t child = 0;
  if (!(std::ifstream{"/proc/" + id + "/task/" + id + "/children"} >> child))
    throw std::runtime_error("cannot find the child of process " + id);
  return child;
}

struct counted {
  std::int64_t count = 0;
  std::string node;
};

/// Asks the counter until it answers.
template <class Atom = get_atom>
counted ask_counter(client& here, const caf::actor& counter, milliseconds each) {
  const auto until = clock::now() + patience;
  while (clock::now() < until) {
    std::promise<counted> promise;
    auto future = promise.get_future();
    here.system().spawn([&promise, &counter, each](caf::event_based_actor* self) {
      self->request(counter, each, Atom::value)
        .then(
          [&promise](std::int64_t count, const std::string& node) {
            promise.set_value({count, node});
          },
          [&promise](const caf::error&) { promise.set_value({}); });
    });
    if (auto answer = future.get(); !answer.node.empty())
      return answer;
  }
  throw std::runtime_error("the counter does not answer");
}

/// A singleton that lives on that node.
caf::actor name_on(client& here, const std::string& node, const std::string& type, int run) {
  for (int i = 0; i < 400; ++i) {
    auto handle = here.api().name(json{"bench", "singleton", run, i}, type);
    if (ask_counter(here, handle, std::chrono::seconds{2}).node == node)
      return handle;
  }
  throw std::runtime_error("no name was placed on node " + node);
}

takeover kill_host(client& here, test_member& host, bool durable, int run) {
  const life_sign life;
  const auto counter = name_on(here, host.name, durable ? "durable-counter" : "counter", run);
  const auto before = ask_counter<inc_atom>(here, counter, patience).count;
  if (!host.ask({{"op", "stamp"}, {"file", life.file()}}).value("ok", false))
    throw std::runtime_error("the host cannot write its timestamps");
  std::this_thread::sleep_for(milliseconds{200 + run * 37 % 500});
  const auto killed = clock::now();
  host.child().kill_now();
  // What was under way to the dead node is answered by an error, and asked again.
  const auto after = ask_counter(here, counter, milliseconds{50});
  const instant answered;
  if (after.node == host.name)
    throw std::runtime_error("the killed host answered");
  if (durable && after.count != before)
    throw std::runtime_error("the durable counter has lost its count");
  return {answered.steady - killed, life.last() > answered.boot};
}

template <class Step>
json repeat(int runs, const std::string& what, const progress_line& say, Step step) {
  tally all;
  for (int run = 0; run < runs; ++run) {
    const takeover one = step(run);
    all.add(one);
    say(what, run, runs, one.took);
  }
  return all.summary();
}

} // namespace

json bench_owner_killed(const failover_options& how, const progress_line& say) {
  test_cluster nodes{{"a", "b", "c"}, flags_of(how), -1, how.store_under};
  const auto here = join_test_cluster(nodes, how.ttl);
  return repeat(how.runs, "owner", say, [&](int run) {
    return kill_holder(*here, nodes.add_client("owner-" + std::to_string(run)),
                       {"bench", "owner", run}, run);
  });
}

std::string why_no_container() {
  if (actors::find_program("paxtor").empty())
    return "the program paxtor is neither next to paxtor-bench nor on PATH";
  auto words = container_wrapper();
  words.emplace_back("true");
  process_options options;
  options.pipe_stderr = true;
  if (process{words, options}.wait(patience) != 0)
    return "unshare cannot make a PID namespace here: it needs root, or user namespaces";
  return {};
}

json bench_container_owner_killed(const failover_options& how, const progress_line& say) {
  const test_cluster nodes{{"a", "b", "c"}, flags_of(how), -1, how.store_under};
  const auto here = join_test_cluster(nodes, how.ttl);
  process_options options;
  options.pipe_stdin = true;
  return repeat(how.runs, "owner in a container", say, [&](int run) {
    const node_launch node{.program = own_program(),
                           .command = "demo-node",
                           .name = "owner-" + std::to_string(run),
                           .voters = nodes.voters(),
                           .flags = flags_of(how),
                           .wrapper = container_wrapper()};
    test_member holder{node.name, {}, launch(node, options)};
    holder.require_ready(patience);
    const auto init = only_child_of(holder.child().pid());
    return kill_holder(*here, holder, {"bench", "container", run}, run, only_child_of(init));
  });
}

json bench_host_killed(const failover_options& how, const progress_line& say) {
  test_cluster nodes{{"a", "b", "c"}, flags_of(how), -1, how.store_under};
  const auto here = join_test_cluster(nodes, how.ttl);
  return repeat(how.runs, "host", say, [&](int run) {
    return kill_host(*here, nodes.add_host("host-" + std::to_string(run)), false, run);
  });
}

json bench_durable_host_killed(const failover_options& how, const progress_line& say) {
  test_cluster nodes{{"a", "b", "c"}, flags_of(how), -1, how.store_under};
  const auto here = join_test_cluster(nodes, how.ttl);
  return repeat(how.runs, "durable host", say, [&](int run) {
    return kill_host(*here, nodes.add_host("host-" + std::to_string(run)), true, run);
  });
}

json bench_owning_leader_killed(const failover_options& how, const progress_line& say) {
  return repeat(how.runs, "leader that owns", say, [&](int run) {
    // It takes a majority to go on, so each leader has a cluster of its own.
    test_cluster nodes{{"a", "b", "c"}, flags_of(how), -1, how.store_under};
    const auto here = join_test_cluster(nodes, how.ttl);
    return kill_holder(*here, nodes.member(leader_of(nodes)), {"bench", "leader", run}, run);
  });
}

} // namespace paxtor::tools
