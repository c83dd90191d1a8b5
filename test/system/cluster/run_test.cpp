// `paxtor run`, the init of a container: alone, and as process 1 of real PID namespaces.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <pty.h>
#include <unistd.h>

#include "net/transport/channel.hpp"
#include "test/system/cluster/support.hpp"
#include "test/system/cluster/terminal_session.hpp"
#include "tools/cli/init_rule.hpp"

namespace run_test {

using namespace paxtor::test;

namespace {

constexpr const char* gave_up = "gave up waiting for guardians";
/// A shell that stays the parent of its command, and handles no signal.
constexpr const char* plain_script = R"("$@"; exit $?)";

words operator+(words front, const words& back) {
  front.insert(front.end(), back.begin(), back.end());
  return front;
}

words in_namespace() {
  return {"unshare", "--pid", "--kill-child", "--mount-proc"};
}

words under_init() {
  return {PAXTOR_PROGRAM, "run", "--"};
}

words behind(const std::string& script) {
  return {"sh", "-c", script, "sh"};
}

/// Says that the test is skipped if this command fails.
bool can_run(const words& command) {
  const bool works = process{command}.wait(in_time) == 0;
  if (!works)
    MESSAGE("skipped: no PID namespace can be made here, or not with these rights");
  return works;
}

bool has_namespaces() {
  return can_run(in_namespace() + words{"true"});
}

std::string proc_line(pid_t pid, const std::string& file) {
  std::string line;
  std::getline(std::ifstream{"/proc/" + std::to_string(pid) + "/" + file}, line);
  return line;
}

pid_t first_child_of(pid_t parent) {
  const auto children = proc_line(parent, "task/" + std::to_string(parent) + "/children");
  REQUIRE_FALSE(children.empty());
  return std::stoi(children);
}

/// A node `paxtor-bench demo-node` below the command `wrapper`, which begins with unshare.
struct container {
  container(const three_nodes& nodes, const words& wrapper, const words& flags = {})
      : outside(nodes.mark().launch({.program = PAXTOR_BENCH,
                                     .command = "demo-node",
                                     .name = "inside",
                                     .voters = nodes.voters(),
                                     .flags = words{"--ttl", nodes.ttl()} + flags,
                                     .wrapper = wrapper})) {
    paxtor::tools::await_ready(*outside, "inside", in_time);
    init = first_child_of(outside->pid());
    node = init;
    while (proc_line(node, "comm") != "paxtor-bench")
      node = first_child_of(node);
  }

  void hold_lock() const {
    outside->write_json({{"op", "hold"}, {"id", 1}, {"key", "k"}});
    REQUIRE(answer(*outside, 1, in_time).contains("token"));
  }

  /// Also checks that the init did not run into its bound.
  void check_exit(int status) const {
    CHECK(outside->wait(in_time) == status);
    CHECK_FALSE(contains(outside->read_errors(in_time), gave_up));
  }

  /// Exits with the status of process 1.
  std::unique_ptr<process> outside;
  /// The ids that this test's namespace has for them.
  pid_t init = -1;
  pid_t node = -1;
};

/// A client that waits for the lock "k".
class successor {
public:
  explicit successor(const three_nodes& nodes) : nodes_(nodes), client_(nodes.client("next")) {
    client_->write_json({{"op", "hold"}, {"id", 1}, {"key", "k"}});
    REQUIRE(eventually(in_time, [&] { return why()["waiting_count"] == 1; }));
  }

  /// Waits for the grant. Returns "process_died" after a guardian's report, and "expired" after
  /// the ttl.
  std::string end_of_holder() {
    REQUIRE(answer(*client_, 1, in_time).contains("token"));
    return why()["holder"]["taken_from"]["reason"];
  }

private:
  [[nodiscard]] nlohmann::json why() const { return nodes_.run("why", {"k", "--json"}).json(); }

  const three_nodes& nodes_;
  std::unique_ptr<process> client_;
};

nlohmann::json increment(process& client, int id) {
  client.write_json({{"op", "increment"}, {"id", id}, {"name", "apple"}});
  return answer(client, id, in_time);
}

/// The row of the container's node in `paxtor members`, or null.
nlohmann::json member_inside(const three_nodes& nodes) {
  const auto list = nodes.run("members", {"--json"}).json();
  for (const auto& row : list.at("members"))
    if (row.at("node") == "inside")
      return row;
  return nullptr;
}

} // namespace

TEST_CASE("run: it exits as its program does") {
  const marked mark;
  const scratch dir;
  const auto echoed = mark.run({"run", "--", "echo", "--help", "--", ""});
  CHECK(echoed.out == "--help -- \n");
  CHECK(echoed.err.empty());
  CHECK(echoed.status == 0);
  CHECK(mark.run({"run", "--", "sh", "-c", "exit 42"}).status == 42);
  CHECK(mark.run({"run", "--", "sh", "-c", "kill -USR1 $$"}).status == 128 + SIGUSR1);
  const auto missing = mark.run({"run", "--", dir.file("missing")});
  CHECK(missing.status == 127);
  CHECK(contains(missing.err, "cannot run '" + dir.file("missing")));
  CHECK(mark.run({"run", "--", dir.write("text", "true\n")}).status == 126);
  // These settings are for the program alone.
  CHECK(mark.run({"run", "--", "true"}, {"PAXTOR_TTL=wrong", "PAXTOR_CONFIG=/"}).status == 0);
  for (const auto& wrong : {words{}, words{"--"}, words{"true"}, words{"-g", "--", "true"}}) {
    const auto refused = mark.run(words{"run"} + wrong);
    CHECK(refused.status == 64);
    CHECK(contains(refused.err, "paxtor run -- PROGRAM"));
  }
}

TEST_CASE("run: its program starts with the same signals and descriptors as without it") {
  const marked mark;
  const auto start = behind(R"(trap '' HUP; exec "$@" <&-)");
  for (const auto& show :
       {words{"grep", "^Sig[BI]", "/proc/self/status"}, words{"ls", "/proc/self/fd"}}) {
    const auto expected = process{start + show}.read_all(in_time);
    REQUIRE_FALSE(expected.empty());
    CHECK(mark.start_under(start, words{"run", "--"} + show)->read_all(in_time) == expected);
  }
}

TEST_CASE("run: it has one thread, passes on signals, and takes its program along") {
  const marked mark;
  const auto init = mark.start({"run", "--", "bash", "-c",
                                R"(for s in HUP INT QUIT USR1 TERM WINCH TSTP RTMIN; do
                                     trap "echo $s" $s
                                   done
                                   echo $$; while :; do read -rt 0.05 _; done)"});
  const auto program = std::stoi(init->read_line(in_time).value_or(""));
  const std::filesystem::directory_iterator threads{"/proc/" + std::to_string(init->pid())
                                                    + "/task"};
  CHECK(std::distance(begin(threads), end(threads)) == 1);
  for (const auto& [number, name] : {std::pair{SIGHUP, "HUP"},
                                     {SIGINT, "INT"},
                                     {SIGQUIT, "QUIT"},
                                     {SIGUSR1, "USR1"},
                                     {SIGTERM, "TERM"},
                                     {SIGWINCH, "WINCH"},
                                     {SIGTSTP, "TSTP"},
                                     {SIGRTMIN, "RTMIN"}}) {
    init->signal(number);
    CHECK(init->read_line(in_time) == name);
  }
  init->kill_now();
  CHECK(eventually(in_time, [&] { return !alive(program); }));
}

TEST_CASE("run: it reaps orphans, and a daemon does not hold up its end") {
  words wrapper;
  SUBCASE("as a subreaper") {}
  SUBCASE("as process 1") {
    if (!has_namespaces())
      return;
    wrapper = in_namespace();
  }
  const marked mark;
  // A zombie would stay in /proc. The mark checks that the daemon is gone.
  const auto init = mark.start_under(wrapper, {"run", "--", "sh", "-c", R"sh(
    orphan=$(sleep 1000 >/dev/null & echo $!)
    grep -q "^PPid:.$PPID$" /proc/$orphan/status || exit 1
    kill $orphan; while [ -e /proc/$orphan ]; do sleep 0.01; done
    trap '' TERM; setsid sleep 1000 & exit 7)sh"});
  CHECK(init->wait(in_time) == 7);
  CHECK(init->read_errors(in_time).empty());
}

TEST_CASE("run: a daemon that it may not kill does not hold up its end") {
  const auto wrapper = in_namespace() + words{"setpriv", "--bounding-set=-kill"};
  if (!can_run(wrapper + words{"setpriv", "--reuid=65534", "true"}))
    return;
  const marked mark;
  const auto init = mark.start_under(wrapper, {"run", "--", "sh", "-c", R"(
    setpriv --reuid=65534 sleep 1000 &
    while kill -0 $! 2>/dev/null; do sleep 0.01; done; exit 7)"});
  CHECK(init->wait(in_time) == 7);
  CHECK(init->read_errors(in_time).empty());
}

TEST_CASE("run: at a terminal, its program reads the keyboard and gets each signal once") {
  int master_fd = -1;
  int slave_fd = -1;
  REQUIRE(::openpty(&master_fd, &slave_fd, nullptr, nullptr, nullptr) == 0);
  paxtor::net::channel master{master_fd};
  const paxtor::net::channel slave{slave_fd};
  ::fcntl(master_fd, F_SETFD, FD_CLOEXEC);
  const auto device = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(slave_fd));
  const marked mark;
  // It takes waiting signals by their number. A shell's traps may swap or miss them.
  const auto* script = R"(
import os
from signal import *
wanted = {SIGHUP, SIGINT, SIGTERM, SIGCONT, SIGWINCH}
pthread_sigmask(SIG_BLOCK, wanted)
print(os.getpid())
print(input())
while (got := sigwait(wanted)) != SIGHUP:
    print(got.name[3:])
os._exit(5))";
  const auto init = mark.start_under(behind(R"(exec setsid -c "$@" <>)" + device.string()),
                                     {"run", "--", "python3", "-uc", script});
  const auto program = std::stoi(init->read_line(in_time).value_or(""));
  REQUIRE(::write(master_fd, "hello\n", 6) == 6);
  REQUIRE(init->read_line(in_time) == "hello");
  // Nobody could continue this job, so Ctrl-Z must not leave it stopped.
  REQUIRE(::write(master_fd, "\032", 1) == 1);
  CHECK(init->read_line(in_time) == "CONT");
  // The init is stopped, so that a second signal could not merge with the first.
  init->signal(SIGSTOP);
  REQUIRE(::write(master_fd, "\003", 1) == 1);
  CHECK(init->read_line(in_time) == "INT");
  REQUIRE(::kill(-init->pid(), SIGTERM) == 0);
  REQUIRE(::kill(program, SIGWINCH) == 0);
  CHECK(init->read_line(in_time) == "WINCH");
  init->signal(SIGCONT);
  CHECK(init->read_line(in_time) == "TERM");
  CHECK(init->read_line(in_time) == "CONT");
  master = {};
  CHECK(init->wait(in_time) == 5);
}

TEST_CASE("run: at a terminal, it is a job like any other") {
  const marked mark;
  const words run{"run", "--"};
  SUBCASE("Ctrl-Z stops it, and fg continues it") {
    terminal_session at{
      mark, run, "-m",
      R"("$@" sh -c 'echo up; read a; echo "got $a"'; echo "job: $?"; fg >/dev/null)"};
    REQUIRE(at.shows("up"));
    at.type("\032");
    REQUIRE(at.shows("job: " + std::to_string(128 + SIGTSTP)));
    at.type("one\n");
    CHECK(at.shows("got one"));
    CHECK(at.shell().wait(in_time) == 0);
  }
  SUBCASE("in the background it stops when its program wants the keyboard") {
    terminal_session at{
      mark, run, "-m",
      R"("$@" sh -c 'read a; echo "got $a"' & wait $!; echo "job: $?"; fg >/dev/null)"};
    REQUIRE(at.shows("job: " + std::to_string(128 + SIGTTIN)));
    at.type("one\n");
    CHECK(at.shows("got one"));
    CHECK(at.shell().wait(in_time) == 0);
  }
  SUBCASE("a script lends it the keyboard, and Ctrl-C ends both") {
    // The line comes from the last process, because a shell may miss Ctrl-C while it forks.
    const scratch dir;
    terminal_session at{mark, run, "", "file=" + dir.file("line") + R"(
      "$@" sh -c 'read a; echo "got $a"'; read b; echo then $b >$file
      trap 'echo script ends; exit' INT; "$@" sh -c "tail -f $file; :"; sleep 1000)"};
    at.type("one\ntwo\n");
    CHECK(at.shows("got one"));
    REQUIRE(at.shows("then two"));
    at.type("\003");
    CHECK(at.shows("script ends"));
    CHECK(at.shell().wait(in_time));
  }
  SUBCASE("also a program that no signal can stop has the keyboard, in each kind of job") {
    const std::string job = R"("$@" sh -c 'trap "" TTIN; read a </dev/tty; echo "got $a"')";
    for (const auto* flags : {"", "-m"})
      for (const auto& script : {job, job + " | cat", ": | " + job, "(" + job + "; :) | cat"}) {
        CAPTURE(script);
        terminal_session at{mark, run, flags, script + "; :"};
        at.type("one\n");
        CHECK(at.shows("got one"));
        CHECK(at.shell().wait(in_time) == 0);
      }
  }
  SUBCASE("the shell sees each stop, wherever it is in a pipeline") {
    for (const std::string stop : {"TSTP", "STOP"}) {
      const auto job = R"("$@" sh -c 'kill -)" + stop + R"( 0; read a </dev/tty; echo "got $a"')";
      for (const auto& script : {job, job + " | cat", ": | " + job}) {
        CAPTURE(script);
        terminal_session at{mark, run, "-m", script + "; echo prompt; fg >/dev/null"};
        REQUIRE(at.shows("prompt"));
        at.type("one\n");
        CHECK(at.shows("got one"));
        CHECK(at.shell().wait(in_time) == 0);
      }
    }
  }
  SUBCASE("Ctrl-C reaches a program that has founded a group") {
    terminal_session at{mark, run, "-m", R"("$@" python3 -uc 'import os, signal
os.setpgid(0, 0)
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
print("up")
print("got", signal.sigwait({signal.SIGINT}).name)'; :)"};
    REQUIRE(at.shows("up"));
    at.type("\003");
    CHECK(at.shows("got SIGINT"));
    CHECK(at.shell().wait(in_time) == 0);
  }
  SUBCASE("as process 1, its program has the keyboard, and it ends") {
    if (!has_namespaces())
      return;
    terminal_session at{mark, run, "-m",
                        R"(unshare --pid --kill-child "$@" sh -c 'read a; echo "got $a"'; :)"};
    at.type("one\n");
    CHECK(at.shows("got one"));
    CHECK(at.shell().wait(in_time) == 0);
  }
  SUBCASE("SIGKILL ends a job that is stopped") {
    terminal_session at{mark, run, "-m", R"sh("$@" sh -c 'kill -TSTP 0'; init=$(jobs -p)
      kill -KILL -- -$init; while kill -0 $init; do sleep 0.01; done; echo gone)sh"};
    CHECK(at.shows("gone"));
    CHECK(at.shell().wait(in_time) == 0);
  }
  SUBCASE("Ctrl-Z does not stop a script that no shell could continue") {
    terminal_session at{mark, run, "", R"("$@" sh -c 'echo up; read a; echo "got $a"'; :)"};
    REQUIRE(at.shows("up"));
    at.type("\032one\n");
    CHECK(at.shows("got one"));
    CHECK(at.shell().wait(in_time) == 0);
  }
  SUBCASE("a pager gets the keyboard after its program") {
    terminal_session at{mark, run, "-m", R"("$@" sh -c 'read a; echo $a; exec yes' |
      { read a; read b </dev/tty; echo "got $a $b"; })"};
    at.type("one\ntwo\n");
    CHECK(at.shows("got one two"));
    CHECK(at.shell().wait(in_time));
  }
}

TEST_CASE("run: in a pipeline, a signal to the job or to the init reaches its program once") {
  const marked mark;
  const words run{"run", "--", "python3", "-uc", R"(
import os
from signal import *
pthread_sigmask(SIG_BLOCK, {SIGTERM, SIGCONT})
print('up')
os.kill(0, int(open('/dev/tty').readline()))
got = [sigwaitinfo({SIGTERM})]
while more := sigtimedwait({SIGTERM, SIGCONT}, 0.5):
    if more.si_signo == SIGTERM or more.si_pid == os.getppid():
        got.append(more)
print([Signals(one.si_signo).name + ' passed' * (one.si_pid == os.getppid()) for one in got]))"};
  const std::string job = R"("$@" | (trap '' TERM; exec cat))";
  const auto check = [&](const std::string& script, int first_signal, const std::string& got) {
    CAPTURE(script);
    terminal_session at{mark, run, "-m", script};
    REQUIRE(at.shows("up"));
    at.type(std::to_string(first_signal) + "\n");
    CHECK(at.shows(got));
    CHECK(at.shell().wait(in_time) == 0);
  };
  check(job, SIGTERM, "['SIGTERM']");
  check(job + "; kill -TERM -- -$(jobs -p); fg >/dev/null", SIGTSTP, "['SIGTERM']");
  check(job + "; kill $(jobs -p); fg >/dev/null", SIGTSTP, "['SIGTERM passed']");
}

TEST_CASE("run: at the head of a pipeline, the command of paxtor lock has the keyboard") {
  const three_nodes nodes;
  terminal_session at{nodes.mark(),
                      {"run", "--", PAXTOR_PROGRAM, "lock", "--voters", nodes.voters(), "k", "--"},
                      "-m",
                      R"("$@" sh -c 'read a; echo "got $a"' | cat)"};
  at.type("one\n");
  CHECK(at.shows("got one"));
  CHECK(at.shell().wait(in_time) == 0);
}

TEST_CASE("run: SIGTERM to a job lets the nodes of its script end in order") {
  const three_nodes nodes;
  // The command outlasts the script by many of the init's sweeps.
  terminal_session at{nodes.mark(),
                      words{"run", "--"} + behind(plain_script)
                        + words{PAXTOR_PROGRAM, "lock", "--voters", nodes.voters(), "k", "--"},
                      "-m", R"sh("$@" sh -c 'trap "" TERM; kill 0; sleep 0.5; echo ended in order'
                                 echo "job: $?")sh"};
  CHECK(at.shows("ended in order\r\njob: " + std::to_string(128 + SIGTERM)));
  CHECK(at.shell().wait(in_time) == 0);
}

TEST_CASE("run: a script's node without a guardian also gets SIGTERM") {
  const three_nodes nodes;
  const auto init = nodes.mark().start(
    words{"run", "--"} + behind(plain_script)
    + words{PAXTOR_PROGRAM, "lock", "--voters", nodes.voters(), "--guardian", "off", "k", "--",
            "sh", "-c", "trap 'echo asked; exit' TERM; echo up; while :; do sleep 0.1; done"});
  REQUIRE(init->read_line(in_time) == "up");
  init->signal(SIGTERM);
  CHECK(init->read_line(in_time) == "asked");
  CHECK(init->wait(in_time) == 128 + SIGTERM);
}

TEST_CASE("run: the death of a node in a container is reported") {
  if (!has_namespaces())
    return;
  auto wrapper = in_namespace() + under_init();
  int number = SIGKILL;
  SUBCASE("kill -9") {}
  SUBCASE("a crash") {
    number = SIGABRT;
  }
  SUBCASE("behind a script") {
    wrapper = wrapper + behind(plain_script);
  }
  SUBCASE("below another init") {
    wrapper = in_namespace() + behind(plain_script) + under_init();
  }
  SUBCASE("as another user, below a root with a container's rights") {
    wrapper = in_namespace() + words{"setpriv", "--bounding-set=-sys_ptrace"} + under_init()
              + words{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"};
    if (!can_run(wrapper + words{"test", "-x", PAXTOR_GUARDIAN}))
      return;
  }
  const three_nodes nodes{usual_ttl, {"--insecure"}}; // The node may have another account.
  const container box{nodes, words{"prlimit", "--core=0"} + wrapper};
  box.hold_lock();
  successor next{nodes};
  // The guardian is stopped, so it reports only if the init waits for it.
  (void)guardian_of(*box.outside);
  const auto guardian = paxtor::tools::guardians_of(box.node).at(0);
  ::kill(guardian, SIGSTOP);
  ::kill(box.node, number);
  REQUIRE(eventually(in_time, [&] { return parent_of(box.node) < 0; }));
  CHECK_FALSE(box.outside->wait(100ms).has_value());
  ::kill(guardian, SIGCONT);
  CHECK(next.end_of_holder() == "process_died");
  box.check_exit(128 + number);
}

TEST_CASE("run: a node that outlives its script is killed before its lock is freed") {
  if (!has_namespaces())
    return;
  const three_nodes nodes;
  const container box{nodes, in_namespace() + under_init() + behind(plain_script)};
  box.hold_lock();
  successor next{nodes};
  ::kill(parent_of(box.node), SIGKILL);
  CHECK(next.end_of_holder() == "process_died");
  CHECK_FALSE(alive(box.node));
  box.check_exit(128 + SIGKILL);
}

TEST_CASE("run: the strict lock of a killed paxtor lock is freed") {
  if (!has_namespaces())
    return;
  const three_nodes nodes;
  const auto holder = nodes.mark().start_under(in_namespace() + under_init(),
                                               {"lock", "--voters", nodes.voters(), "--strict", "k",
                                                "--", "sh", "-c", "echo held; exec sleep 1000"});
  REQUIRE(holder->read_line(in_time) == "held");
  successor next{nodes};
  ::kill(first_child_of(first_child_of(holder->pid())), SIGKILL);
  CHECK(next.end_of_holder() == "process_died");
  CHECK(holder->wait(in_time) == 128 + SIGKILL);
}

TEST_CASE("run: without an init, SIGTERM ends a program that still waits in join") {
  if (!has_namespaces())
    return;
  const marked mark;
  paxtor::tools::address_book addresses;
  const auto outside = mark.launch({.program = PAXTOR_BENCH,
                                    .command = "demo-node",
                                    .name = "inside",
                                    .voters = addresses.voters({"absent"}),
                                    .flags = {"--join-timeout", "10min"},
                                    .wrapper = in_namespace()});
  const auto children = "task/" + std::to_string(outside->pid()) + "/children";
  REQUIRE(eventually(in_time, [&] { return !proc_line(outside->pid(), children).empty(); }));
  const auto first = first_child_of(outside->pid());
  // The kernel drops each signal that comes before `join`.
  CHECK(eventually(in_time, [&] {
    ::kill(first, SIGTERM);
    return outside->wait(100ms).has_value();
  }));
  CHECK(outside->wait(in_time) == 128 + SIGTERM);
}

TEST_CASE("run: SIGTERM drains a node, and a second one ends it at once") {
  if (!has_namespaces())
    return;
  const three_nodes nodes;
  const auto client = nodes.client("client");
  int id = 0;
  words script;
  int status = 128 + SIGTERM;
  SUBCASE("as the program") {}
  SUBCASE("behind a script that dies of it") {
    script = behind(plain_script);
  }
  SUBCASE("behind a script that passes it on") {
    script = behind(R"(exec 3<&0; "$@" <&3 & trap 'kill $!' TERM
                       while kill -0 $! 2>/dev/null; do wait $!; done; exit 9)");
    status = 9;
  }
  for (const bool second_signal : {true, false}) {
    CAPTURE(second_signal);
    const container box{nodes,
                        in_namespace() + under_init() + script,
                        {"--listen", "127.0.0.1:0", "--drain-on-sigterm", "10min"}};
    REQUIRE(increment(*client, ++id)["node"] == "inside");
    ::kill(box.init, SIGTERM);
    REQUIRE(eventually(in_time, [&] { return member_inside(nodes)["drained"] == true; }));
    std::unique_ptr<process> relief;
    if (second_signal) {
      // Two signals within 50 ms count as one.
      CHECK_FALSE(box.outside->wait(100ms).has_value());
      ::kill(box.init, SIGTERM);
    } else {
      // The bound for guardians does not apply to a drain.
      CHECK_FALSE(box.outside->wait(paxtor::tools::max_report_wait + 200ms).has_value());
      CHECK(increment(*client, ++id)["node"] == "inside");
      relief = nodes.mark().client("relief", nodes.voters(), {"--listen", "127.0.0.1:0"});
    }
    box.check_exit(status);
    CHECK(eventually(in_time, [&] { return member_inside(nodes).is_null(); }));
    if (relief)
      CHECK(increment(*client, ++id)["node"] == "relief");
  }
}

TEST_CASE("run: without a majority it gives up, and says so") {
  if (!has_namespaces())
    return;
  three_nodes nodes;
  const container box{nodes, in_namespace() + under_init()};
  box.hold_lock();
  nodes.node("a").signal(SIGSTOP);
  nodes.node("b").signal(SIGSTOP);
  const auto start = clock::now();
  ::kill(box.node, SIGKILL);
  // A signal does not cut the wait short.
  REQUIRE(eventually(in_time, [&] { return parent_of(box.node) < 0; }));
  ::kill(box.init, SIGTERM);
  CHECK(box.outside->wait(in_time) == 128 + SIGKILL);
  CHECK(clock::now() - start >= paxtor::tools::max_report_wait);
  CHECK(contains(box.outside->read_errors(in_time), gave_up));
}

TEST_CASE("run: a SIGKILL of the whole container costs the ttl") {
  if (!has_namespaces())
    return;
  const three_nodes nodes;
  const container box{nodes, in_namespace() + under_init()};
  box.hold_lock();
  successor next{nodes};
  // The kernel kills them one by one. A stopped guardian cannot win that race by chance.
  for (const auto pid : paxtor::tools::guardians_of(box.node))
    ::kill(pid, SIGSTOP);
  ::kill(box.init, SIGKILL);
  CHECK(next.end_of_holder() == "expired");
  CHECK_FALSE(alive(box.node));
}

TEST_CASE("run: without a /proc of its own, it still lets the guardian report") {
  if (!has_namespaces())
    return;
  const three_nodes nodes;
  const container box{nodes, words{"unshare", "--pid", "--kill-child"} + under_init()};
  box.hold_lock();
  successor next{nodes};
  ::kill(box.node, SIGKILL);
  CHECK(next.end_of_holder() == "process_died");
  box.check_exit(128 + SIGKILL);
}

TEST_CASE("run: a node that is process 1 asks for it") {
  if (!has_namespaces())
    return;
  const three_nodes nodes;
  const auto node = nodes.mark().launch({.program = PAXTOR_PROGRAM,
                                         .name = "inside",
                                         .voters = nodes.voters(),
                                         .wrapper = in_namespace()});
  paxtor::tools::await_ready(*node, "inside", in_time);
  ::kill(first_child_of(node->pid()), SIGTERM);
  CHECK(node->wait(in_time) == 0);
  CHECK(contains(node->read_errors(in_time), "start it with 'paxtor run -- PROGRAM'"));
}

} // namespace run_test
