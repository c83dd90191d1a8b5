/// `paxtor node`: a node that stays until it is told to leave.

#include <algorithm>
#include <chrono>
#include <csignal>
#include <memory>
#include <utility>

#include <sys/prctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/client/call.hpp"
#include "actors/common/limits.hpp"
#include "actors/config/data_dir.hpp"
#include "actors/node/node.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/service.hpp"
#include "tools/cli/signals.hpp"
#include "tools/cli/stay.hpp"
#include "tools/cli/terminal.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

/// The address of the voter `name`; empty if it is none.
std::string voter_address(const node_options& options, const std::string& name) {
  for (const auto& voter : options.voters) {
    if (voter.starts_with(name + "="))
      return voter.substr(name.size() + 1);
  }
  return {};
}

/// A voter whose log is new: the cluster has not given it its vote back.
bool awaits_vote(const client& node) {
  const auto now = node.api().status();
  return now.role == node_role::standby
         && std::ranges::find(now.voters, now.node) != now.voters.end();
}

/// L6: more than half of the voters have stored that they are the voters.
bool is_stored(client& node) {
  try {
    const std::chrono::milliseconds patience{1000};
    const auto now = ask_cluster<voter_set>(node, patience, [&](caf::event_based_actor* self) {
      return node.api().voters(self, {.deadline = patience});
    });
    return now.is_stored();
  } catch (const failure&) {
    return false;
  }
}

std::string ready_line(const node_options& options, const cluster& api, bool json) {
  const auto status = api.status();
  const auto role = to_string(status.role);
  const auto& address = status.endpoint;
  const auto page = status.http.empty() ? std::string{}
                                        : (options.tls_certificate.empty() ? "http://" : "https://")
                                            + status.http + "/";
  const auto or_null = [](const std::string& text) {
    return text.empty() ? nlohmann::json{} : nlohmann::json(text);
  };
  if (json)
    return json_line({{"ready", true},
                      {"name", options.name},
                      {"address", address},
                      {"role", role},
                      {"cluster", options.cluster},
                      {"pid", getpid()},
                      {"store", or_null(status.store)},
                      {"http", or_null(page)}});
  return printable("ready: node " + options.name + ", " + role + " of cluster " + options.cluster
                   + (address.empty() ? ", not listening" : ", at " + address)
                   + (status.store.empty() ? std::string{} : ", log in " + status.store)
                   + (page.empty() ? std::string{} : ", dashboard at " + page) + " (pid "
                   + std::to_string(getpid()) + ")");
}

/// Which signals end a node. A service manager's reload and logrotate send SIGHUP to all nodes: it
/// must not end the cluster. A terminal that is closed sends it as well, and then it ends the node.
class end_signals {
public:
  bool operator()(int number) const {
    if (number != SIGHUP)
      return number == SIGTERM || number == SIGINT || number == SIGQUIT;
    if (had_terminal_ && !terminal{}.found())
      return true;
    mention("SIGHUP is ignored: settings are read at startup, and certificates when their files "
            "change; SIGTERM stops the node");
    return false;
  }

private:
  bool had_terminal_ = terminal{}.found();
};

/// Waits until stdout takes the line. Returns the signal that ends the node meanwhile, or 0.
int print_ready(signals& stop, const end_signals& ends, const std::string& name,
                const std::string& line) {
  int number = 0;
  try {
    do {
      number = write_out(stop, line + '\n');
    } while (number != 0 && number != SIGPIPE && !ends(number));
    if (number != SIGPIPE)
      return number;
  } catch (const failure&) {
    // A node whose stdout is closed or full does its work, and ends well.
  }
  return complain("node " + name + " is ready, but cannot write the ready line to stdout", 0);
}

/// Asks the kernel to kill this process when its parent ends. False: the parent has just ended.
bool exit_with_parent() {
  const auto parent = getppid();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  return getppid() == parent;
}

int run_node(const settings& given, type_adder add_types, bool tied_to_parent) {
  if (tied_to_parent && !exit_with_parent())
    return complain("--exit-with-parent: the parent process has ended", exit_failure);
  const auto found = given.resolve(stay::node, actors::default_options(stay::node));
  if (!found)
    return complain(found.why(), exit_usage);
  auto options = *found;
  // It serves only other processes, and any of those may have a durable type.
  if (options.alone && options.data_dir.empty() && !options.memory && add_types == nullptr)
    return complain("--data-dir is missing: give this cluster of one a directory for its log. For "
                    "a test, set --memory instead: a restart then loses all locks, entries and "
                    "saved state",
                    exit_usage);
  if (options.name.empty())
    options.name = actors::data_dir::owner_of(options.data_dir);
  if (options.name.empty())
    options.name = unique_name("node");
  const auto own = voter_address(options, options.name);
  if (options.listen.empty())
    options.listen = own;
  actors::raise_descriptors();
  check_may_start_enough(stay::node);
  // Process 1 starts no guardian, so it has no child of its own.
  reap_orphans_as_init();
  const service_notifier service;
  const auto voters = options.alone ? "a cluster of one" : join_text(options.voters, ", ");
  service.status("joining " + voters);
  signals stop;
  const end_signals ends;
  std::unique_ptr<client> node;
  {
    impatience quit{stop, {}, ends};
    caf::error problem;
    if (isatty(STDERR_FILENO) != 0)
      complain("node " + options.name + " joins (" + voters + ") ...", 0);
    node = client::join(options, problem, [&](auto& config) {
      if (add_types != nullptr)
        add_types(config, options.name);
      else
        rest_when_idle(config);
    });
    if (!node)
      return complain("node " + options.name + " cannot join: " + why_not_joined(problem),
                      code_of(problem) == errc::timed_out ? exit_unavailable : status_of(problem));
  }
  bool ended = false;
  int last_signal = 0;
  for (bool told = false; !ended && (awaits_vote(*node) || (told && !is_stored(*node)));) {
    if (!std::exchange(told, true)) {
      const auto news = "node " + options.name
                        + " has joined with an empty log and cannot vote yet: do not restart "
                          "another voter until it is ready";
      service.status(news);
      complain(news, 0);
    }
    last_signal = wait_for_end(stop, std::chrono::milliseconds{50});
    ended = last_signal != 0 && ends(last_signal);
  }
  if (!ended) {
    service.ready(ready_line(options, node->api(), false));
    last_signal =
      print_ready(stop, ends, options.name, ready_line(options, node->api(), given.json));
    ended = last_signal != 0;
  }
  int status = exit_ok;
  // A voter or standby may have the last copy of the log, so it stays when its cluster is replaced.
  const auto is_client = node->api().status().role == node_role::client;
  while (!ended) {
    last_signal = is_client ? wait_for_end(stop, std::chrono::milliseconds{500}) : stop.wait();
    ended = ends(last_signal);
    if (ended || !is_client)
      continue;
    if (const auto now = node->api().status(); now.cluster_replaced) {
      status = complain("node " + options.name + " stops: " + now.problem, exit_unavailable);
      ended = true;
    }
  }
  // The second signal does not wait.
  impatience quit{stop, {}, ends};
  service.stopping();
  detail::call_sender::node_of(node->api())->expect_exit();
  // The log says why if the drain is not complete.
  if (const auto grace = options.drain_on_sigterm; last_signal == SIGTERM && grace.count() > 0)
    (void)cluster{node->api()}.drain_and_leave(grace);
  node.reset();
  // A shell ends its loop or script only if Ctrl-C has terminated the command.
  if (last_signal == SIGINT)
    die_of(SIGINT);
  return status;
}

} // namespace

void add_node_command(CLI::App& app, command_line& line, type_adder add_types) {
  auto given = std::make_shared<settings>();
  auto* sub = app.add_subcommand(
    "node", "Run a node until SIGTERM or Ctrl-C, then leave the cluster gracefully");
  given->add_to(*sub, stay::node);
  auto tied = std::make_shared<bool>(false);
  sub->add_flag("--exit-with-parent", *tied, "exit by SIGKILL when the parent process exits");
  sub->footer(R"(A node whose name is in --voters is a voter. Any other node is a client, or
with --standby a future voter ('paxtor members add'). A voter listens at its address in --voters
unless --listen is given, and stores the cluster's log in its own --data-dir. With --memory it
needs no directory. Use that only for experiments: the cluster is lost when a majority of such
voters restarts at once. Singletons run in your own programs, which join as client nodes.

Each flag has an environment variable (--join-timeout: PAXTOR_JOIN_TIMEOUT) and a key in the
--config file ("join_timeout"). Flags override variables, and variables override the file.

The node prints one line on stdout when it is ready. A voter prints it once its vote counts;
you may then restart the next voter. It tells systemd (Type=notify) at the same moment. A guardian
(a small separate process) tells the cluster at once if the node dies. With --guardian off, a
dead node's locks are freed after the ttl.

Example:
  paxtor node --name a --data-dir data/a \
    --voters a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803)");
  sub->callback([=, &line] { line.chosen = [=] { return run_node(*given, add_types, *tied); }; });
}

} // namespace paxtor::tools
