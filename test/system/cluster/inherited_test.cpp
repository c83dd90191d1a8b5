// What a program is started with: signals, masks, descriptors, /proc.

#include <csignal>
#include <filesystem>
#include <fstream>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "net/transport/descriptors.hpp"
#include "test/system/cluster/support.hpp"

namespace inherited_test {

using namespace paxtor::test;

namespace {

/// A shell's line that ends in `exec "$@"`.
words by_shell(const std::string& script) {
  return {"bash", "-c", script, "x"};
}

words lock_words(const three_nodes& nodes, const words& args) {
  words result{"lock", "--voters", nodes.voters(), "--ttl", nodes.ttl()};
  result.insert(result.end(), args.begin(), args.end());
  return result;
}

outcome ended(process& child, milliseconds patience = in_time) {
  outcome result;
  result.status = child.wait(patience).value_or(-1);
  result.out = child.read_all(1s);
  result.err = child.read_errors(1s);
  return result;
}

/// `paxtor lock ARGS` by way of a shell's line.
outcome run_under(const three_nodes& nodes, const words& prefix, const words& args) {
  const auto child = nodes.mark().start_under(prefix, lock_words(nodes, args));
  child->close_stdin();
  return ended(*child);
}

/// Where a descriptor of a process leads.
std::string behind(const std::string& pid, int fd) {
  std::error_code failed;
  return std::filesystem::read_symlink("/proc/" + pid + "/fd/" + std::to_string(fd), failed)
    .string();
}

/// Whether a program that wants privileges runs here.
bool can(const words& command) {
  process child{command};
  return child.wait(in_time) == 0;
}

} // namespace

TEST_CASE("inherited: SIGCHLD ignored by the parent hides no command's end") {
  three_nodes nodes;
  const auto prefix = by_shell("trap '' CHLD; exec \"$@\"");
  CHECK(run_under(nodes, prefix, {"k", "--", "sh", "-c", "exit 3"}).status == 3);
  CHECK(run_under(nodes, prefix, {"--strict", "k", "--", "sh", "-c", "exit 3"}).status == 3);
  CHECK(nodes.run("why", {"k", "--json"}).json()["state"] == "free");
}

TEST_CASE("inherited: processes of one number, as in containers, do not take each other's place") {
  // CAF knows a node by its process's number and the host's hardware addresses.
  const words first_process{"unshare", "-pf", "--mount-proc"};
  if (!can({"unshare", "-pf", "--mount-proc", "true"})) {
    MESSAGE("skipped: no namespace can be made here");
    return;
  }
  three_nodes nodes{"1s"};
  const auto owner = nodes.mark().start_under(
    first_process, lock_words(nodes, {"k", "--", "sh", "-c", "echo held; read line; exit 7"}));
  REQUIRE(owner->read_line(in_time) == "held");
  for (int i = 0; i < 3; ++i)
    CHECK(run_under(nodes, first_process, {"other", "--", "true"}).status == 0);
  // Three times as long as it may be without a majority.
  CHECK_FALSE(owner->wait(3s));
  owner->close_stdin();
  CHECK(ended(*owner).status == 7);
}

TEST_CASE("inherited: a command sees the signals and limits that paxtor was started with") {
  three_nodes nodes;
  const auto prefix = by_shell(
    "umask 027; ulimit -n 500; ulimit -c 0; exec env --ignore-signal=HUP --ignore-signal=INT "
    "--ignore-signal=CHLD --ignore-signal=PIPE --block-signal=USR2 --block-signal=TERM \"$@\"");
  // The command reads its own state. A shell would not do: it changes its mask while it forks.
  const words command{"grep", "-hE", "^(Sig(Blk|Ign)|Umask|Max (open files|core file size))",
                      "/proc/self/status", "/proc/self/limits"};
  words args{"k", "--"};
  args.insert(args.end(), command.begin(), command.end());
  const auto under = run_under(nodes, prefix, args);
  CHECK(under.status == 0);
  auto argv = prefix;
  argv.insert(argv.end(), command.begin(), command.end());
  process plain{argv};
  const auto wanted = ended(plain).out;
  for (const auto* line : {"SigBlk", "SigIgn", "Umask:\t0027", "Max open files", "Max core"})
    CHECK(contains(wanted, line));
  CHECK(under.out == wanted);
}

TEST_CASE("inherited: under nohup SIGHUP ends neither paxtor lock nor its command") {
  three_nodes nodes;
  const auto holder = nodes.mark().start_under(
    {"nohup"}, lock_words(nodes, {"k", "--", "sh", "-c", "echo held; read line; exit 5"}));
  REQUIRE(holder->read_line(in_time) == "held");
  holder->signal(SIGHUP);
  // While the cluster is asked, it would have its effect.
  CHECK(nodes.run("why", {"k", "--json"}).json()["state"] == "held");
  holder->write_line("go");
  CHECK(holder->wait(in_time) == 5);
  // A shell without job control ignores INT and QUIT for what it starts with `&`.
  const auto waiter =
    nodes.mark().start_under(by_shell("trap '' INT QUIT; exec \"$@\""),
                             lock_words(nodes, {"k", "--", "sh", "-c", "echo held; read line"}));
  REQUIRE(waiter->read_line(in_time) == "held");
  waiter->signal(SIGINT);
  waiter->signal(SIGQUIT);
  waiter->signal(SIGTERM);
  CHECK(waiter->wait(in_time) == 128 + SIGTERM);
}

TEST_CASE("inherited: SIGHUP to all voters does not end the cluster") {
  three_nodes nodes;
  for (const auto* name : {"a", "b", "c"})
    nodes.node(name).signal(SIGHUP);
  for (const auto* name : {"a", "b", "c"}) {
    std::string said;
    CHECK(eventually(in_time, [&] {
      said += nodes.node(name).read_errors(20ms);
      return contains(said, "SIGHUP is ignored");
    }));
    CHECK(nodes.node(name).running());
  }
  CHECK(nodes.run("put", {"t", "k", "1"}).status == 0);
  nodes.node("a").signal(SIGTERM);
  CHECK(nodes.node("a").wait(in_time) == 0);
}

TEST_CASE("inherited: 0 to 2 closed at the start: no socket or pipe of ours gets their numbers") {
  three_nodes nodes;
  const scratch dir;
  const auto closed = by_shell("exec \"$@\" <&- >&- 2>&-");
  // The command's parent is the guard, and that one's is paxtor; 0 to 2 of the command are closed,
  // as it would have them without paxtor.
  const auto script =
    "P=$(cut -d' ' -f4 /proc/$PPID/stat); for p in $PPID $P; do for f in 0 1 2; do"
    " readlink /proc/$p/fd/$f; done; done > "
    + dir.file("ours") + "; ls /proc/$$/fd > " + dir.file("command") + "; exit 4";
  const auto command =
    nodes.mark().start_under(closed, lock_words(nodes, {"k", "--", "bash", "-c", script}));
  CHECK(command->wait(in_time) == 4);
  CHECK(dir.lines("ours") == words(6, "/dev/null"));
  // What bash opens for itself is there, and it was not given 0.
  CHECK_FALSE(contains("\n" + dir.read("command"), "\n2\n"));
  // A node that logs all it does, and its guardian.
  const auto ports = paxtor::tools::free_ports(1);
  const auto alone = "a=127.0.0.1:" + std::to_string(ports.front());
  const marked mark;
  const auto node = mark.start_under(
    closed, {"node", "--name", "a", "--voters", alone, "--log-level", "debug", "--memory"});
  CHECK(eventually(in_time, [&] {
    return mark.run({"put", "--voters", alone, "t", "k", "1"}).status == 0;
  }));
  for (const auto pid : mark.left()) {
    for (int fd = 0; fd < 3; ++fd)
      CHECK(behind(std::to_string(pid), fd) == "/dev/null");
  }
  node->signal(SIGTERM);
  // A moment earlier it is still joining by its own account, and the signal ends it at once.
  const auto end = node->wait(in_time).value_or(-1);
  CHECK_MESSAGE((end == 0 || end == 128 + SIGTERM), end);
}

TEST_CASE("inherited: in a library, descriptors are moved to 3 and above") {
  const int kept = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 10);
  close(STDIN_FILENO);
  const int bell = paxtor::net::above_standard(eventfd(0, EFD_CLOEXEC));
  CHECK(bell >= 3);
  CHECK(fcntl(STDIN_FILENO, F_GETFD) < 0);
  CHECK((fcntl(bell, F_GETFD) & FD_CLOEXEC) != 0);
  CHECK(paxtor::net::above_standard(bell) == bell);
  CHECK(paxtor::net::above_standard(-1) == -1);
  close(bell);
  if (kept >= 0) {
    dup2(kept, STDIN_FILENO);
    close(kept);
  }
}

TEST_CASE("inherited: without its own /proc paxtor lock asks for no lock") {
  if (!can({"unshare", "-m", "true"})) {
    MESSAGE("skipped: no namespace can be made here");
    return;
  }
  three_nodes nodes;
  const scratch dir;
  const auto refused = [&](const words& prefix, const std::string& what) {
    const auto result = run_under(nodes, prefix, {"k", "--", "touch", dir.file("ran")});
    CHECK(result.status == 69);
    CHECK(contains(result.err, what));
    CHECK(contains(result.err, "--mount-proc"));
    CHECK_FALSE(std::filesystem::exists(dir.file("ran")));
  };
  refused({"unshare", "-pf", "--kill-child"}, "/proc belongs to another PID namespace");
  refused({"unshare", "-m", "sh", "-c", "umount -l /proc; exec \"$@\"", "x"},
          "/proc is not mounted here");
  const auto own = run_under(nodes, {"unshare", "-pf", "--kill-child", "--mount-proc"},
                             {"k", "--", "sh", "-c", "exit 6"});
  CAPTURE(own.err);
  CHECK(own.status == 6);
}

TEST_CASE("inherited: /proc that goes while the command runs saves nothing of it") {
  if (!can({"unshare", "-m", "true"})) {
    MESSAGE("skipped: no namespace can be made here");
    return;
  }
  three_nodes nodes;
  const auto holder = nodes.mark().start_under(
    {"unshare", "-m"},
    lock_words(nodes, {"k", "--", "sh", "-c",
                       "setsid sleep 1000 & umount -l /proc; echo $$; exec sleep 1000"}));
  const auto pid = holder->read_line(in_time);
  REQUIRE(pid);
  holder->kill_now();
  // And what left its session: `marked` looks for that.
  CHECK(eventually(in_time, [&] { return !alive(std::stoi(*pid)); }));
}

namespace {

/// `paxtor lock` of an ordinary user, whose command has started a process of root's.
class with_root_child {
public:
  /// `prefix`: what runs all of that.
  explicit with_root_child(words prefix = {}) {
    std::filesystem::copy_file("/usr/bin/setpriv", dir_.file("as-root"));
    std::filesystem::permissions(dir_.file("as-root"), std::filesystem::perms{04755});
    std::filesystem::permissions(std::filesystem::path{dir_.file("x")}.parent_path(),
                                 std::filesystem::perms{0755});
    prefix.insert(prefix.end(), {"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"});
    holder_ = nodes_.mark().start_under(
      prefix,
      lock_words(nodes_, {"k", "--", "sh", "-c",
                          dir_.file("as-root")
                            + " --reuid=0 sleep 1000 & echo $!; echo $PPID; wait; exit 0"}));
    child = std::stoi(holder_->read_line(in_time).value_or("0"));
    guard = std::stoi(holder_->read_line(in_time).value_or("0"));
    REQUIRE(child > 0);
    REQUIRE(guard > 0);
    // Until it has become `sleep` it may not be root's yet.
    REQUIRE(eventually(in_time, [this] {
      std::string name;
      std::ifstream{"/proc/" + std::to_string(child) + "/comm"} >> name;
      return name == "sleep";
    }));
  }
  ~with_root_child() {
    for (const auto* name : {"b", "c"})
      nodes_.node(name).signal(SIGCONT);
  }
  with_root_child(const with_root_child&) = delete;
  with_root_child& operator=(const with_root_child&) = delete;

  static bool possible() { return getuid() == 0 && can({"setpriv", "--reuid=65534", "true"}); }

  /// The lock is lost.
  outcome lose() {
    for (const auto* name : {"b", "c"})
      nodes_.node(name).signal(SIGSTOP);
    return ended(*holder_);
  }

  pid_t child = 0;
  pid_t guard = 0;

private:
  scratch dir_;
  three_nodes nodes_{usual_ttl, {"--insecure"}}; // The holder has another account.
  std::unique_ptr<process> holder_;
};

/// A control group that belongs to the ordinary user, as systemd delegates them.
class delegated_group {
public:
  delegated_group() {
    for (const std::string base : {"/sys/fs/cgroup/unified", "/sys/fs/cgroup"}) {
      path_ = base + "/paxtor-test-" + std::to_string(getpid());
      std::error_code none;
      if (std::filesystem::create_directory(path_, none)
          && std::filesystem::exists(path_ + "/cgroup.kill"))
        break;
      std::filesystem::remove(path_, none);
      path_.clear();
    }
    if (made())
      for (const auto* file : {"", "/cgroup.procs", "/cgroup.threads", "/cgroup.subtree_control"})
        CHECK(chown((path_ + file).c_str(), 65534, 65534) == 0);
  }
  ~delegated_group() {
    // Nothing is left in it, and no group below it.
    if (made())
      CHECK(eventually(in_time, [this] { return rmdir(path_.c_str()) == 0; }));
  }
  delegated_group(const delegated_group&) = delete;
  delegated_group& operator=(const delegated_group&) = delete;

  [[nodiscard]] bool made() const { return !path_.empty(); }
  [[nodiscard]] words prefix() const {
    return {"sh", "-c", R"(echo $$ > "$0/cgroup.procs" && exec "$@")", path_};
  }

private:
  std::string path_;
};

} // namespace

TEST_CASE("inherited: what may not be killed is named, and the node does not say that it is gone") {
  if (!with_root_child::possible()) {
    MESSAGE("skipped: needs root, and setpriv");
    return;
  }
  with_root_child lock;
  const auto guard = lock.guard;
  const auto end = lock.lose();
  CHECK(end.status == 76);
  CHECK(contains(end.err, "process " + std::to_string(lock.child) + " (sleep) cannot be killed"));
  CHECK(alive(lock.child));
  CHECK(alive(guard));
  const auto ticks = [guard] {
    process stat{{"cut", "-d", " ", "-f", "14,15", "/proc/" + std::to_string(guard) + "/stat"}};
    const auto line = stat.read_line(in_time).value_or("0 0");
    return std::stol(line) + std::stol(line.substr(line.find(' ')));
  };
  // It waits, and does not look 500 times a second: over 2 s that took some 90 ticks of 10 ms.
  const auto before = ticks();
  const auto start = clock::now();
  CHECK(eventually(in_time, [&] { return seconds_since(start) >= 2; }));
  CHECK(ticks() - before < 20);
  kill(lock.child, SIGKILL);
  CHECK(eventually(in_time, [&] { return !alive(guard); }));
}

TEST_CASE("inherited: what a signal may not kill is killed with its control group, if it has one") {
  const delegated_group group;
  if (!with_root_child::possible() || !group.made()) {
    MESSAGE("skipped: needs root, setpriv, and cgroup v2 with cgroup.kill");
    return;
  }
  with_root_child lock{group.prefix()};
  const auto end = lock.lose();
  CHECK(end.status == 76);
  CHECK(contains(end.err, "the command was killed"));
  CHECK_FALSE(contains(end.err, "cannot be"));
  CHECK_FALSE(alive(lock.child));
}

TEST_CASE("inherited: killing a control group spares what frees a nested strict lock") {
  const delegated_group group;
  if (!with_root_child::possible() || !group.made()) {
    MESSAGE("skipped: needs root, setpriv, and cgroup v2 with cgroup.kill");
    return;
  }
  three_nodes nodes{usual_ttl, {"--insecure"}}; // The holder has another account.
  auto prefix = group.prefix();
  prefix.insert(prefix.end(), {"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"});
  auto args = lock_words(nodes, {"outer", "--", PAXTOR_PROGRAM});
  for (const auto& word :
       lock_words(nodes, {"inner", "--strict", "--", "sh", "-c", "echo held; exec sleep 1000"}))
    args.push_back(word);
  const auto holder = nodes.mark().start_under(prefix, args);
  REQUIRE(holder->read_line(in_time) == "held");
  holder->kill_now();
  CHECK(nodes.run("lock", {"inner", "--timeout", "30s", "--", "true"}).status == 0);
}

} // namespace inherited_test
