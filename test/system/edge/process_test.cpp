// Processes that stay, programs of users, and limits, in the environments of matrix.hpp.

#include <csignal>
#include <cstdlib>
#include <fstream>
#include <optional>

#include <sys/stat.h>
#include <unistd.h>

#include "test/system/edge/matrix.hpp"

namespace edge_test {

TEST_CASE("edge: a voter with a directory serves, and keeps what it said, or says why not") {
  const marked mark;
  const scratch dir;
  const auto voters = "v=127.0.0.1:" + std::to_string(paxtor::tools::free_ports(1)[0]);
  const words with{"--voters", voters, "--ttl", "1s"};
  const auto run = [&](words args) {
    args.insert(args.begin() + 1, with.begin(), with.end());
    return mark.start(args);
  };
  const auto node = words{"node", "--name", "v", "--data-dir", dir.file("v")};
  words kept;
  // One directory for all: what one process was told, and a kill -9 has ended, the next one knows.
  for (const auto& where : environments) {
    const std::string name = where.name;
    CAPTURE(name);
    const marked life;
    words args = node;
    args.insert(args.end(), with.begin(), with.end());
    const auto voter = life.start_under({"sh", "-c", where.script, "sh"}, args);
    voter->close_stdin();
    const auto key = "cell-" + std::to_string(kept.size());
    const auto put = run({"put", "edge", key, "7"});
    put->close_stdin();
    std::optional<int> refused;
    std::optional<int> served;
    CHECK(eventually(60s, [&] {
      refused = voter->wait(0ms);
      served = put->wait(0ms);
      return refused || served;
    }));
    if (served == 0)
      kept.push_back(key);
    put->kill_now();
    const auto killed = life.left();
    for (const auto pid : killed)
      ::kill(pid, SIGKILL);
    // The next one wants its port and its directory's lock.
    for (const auto pid : killed)
      CHECK(eventually(in_time, [pid] { return !alive(pid); }));
    const auto status = voter->wait(in_time);
    const auto err = voter->read_errors(1s);
    CAPTURE(err);
    if (where.must_work)
      CHECK(served == 0);
    if (refused && where.err) {
      CHECK(status != 0);
      CHECK(std::count(err.begin(), err.end(), '\n') == 1);
      CHECK(err.find("paxtor: ") == 0);
    }
  }
  const auto last = run(node);
  for (const auto& key : kept) {
    const auto get = run({"get", "edge", key});
    get->close_stdin();
    CHECK_MESSAGE(get->wait(in_time) == 0, key);
  }
  // It serves others before it has joined itself, and until then the signal kills it. That may take
  // a ttl: nothing proves the end of the process that had no /proc.
  REQUIRE(contains(last->read_line(in_time).value_or(""), "ready"));
  last->signal(SIGTERM);
  CHECK(last->wait(in_time) == 0);
}

#ifdef PAXTOR_EXAMPLES
TEST_CASE("edge: programs of users join, lock and host, or say why not") {
  for (const std::string program : {"pool", "carts"}) {
    for (const auto& where : environments) {
      const std::string name = program + ": " + where.name;
      CAPTURE(name);
      const marked mark;
      // They exit with 0 only if all was as it should be.
      const auto run = mark.start_under({"sh", "-c", where.script, "sh"}, {},
                                        std::string{PAXTOR_EXAMPLES "/"} + program);
      run->close_stdin();
      const auto status = run->wait(60s);
      const auto err = run->read_errors(1s);
      CAPTURE(err);
      REQUIRE(status);
      if (where.must_work)
        CHECK(*status == 0);
      CHECK(*status < 128);
      if (*status != 0 && where.err)
        CHECK(err.size() > 1);
    }
  }
}
#endif

namespace {

/// A control group that allows few processes. Threads count, too.
class few_processes {
public:
  few_processes() {
    for (const std::string base : {"/sys/fs/cgroup/pids", "/sys/fs/cgroup"}) {
      const auto path = base + "/paxtor-edge-" + std::to_string(getpid());
      if (mkdir(path.c_str(), 0755) != 0)
        continue;
      path_ = path;
      if (allow(100))
        return;
      rmdir(path.c_str());
      path_.clear();
    }
  }
  ~few_processes() {
    if (made())
      CHECK(eventually(10s, [this] { return rmdir(path_.c_str()) == 0; }));
  }
  few_processes(const few_processes&) = delete;
  few_processes& operator=(const few_processes&) = delete;

  [[nodiscard]] bool made() const { return !path_.empty(); }

  [[nodiscard]] bool allow(int count) const {
    std::ofstream out{path_ + "/pids.max"};
    return static_cast<bool>(out << count << std::flush);
  }

  /// For start_under: a shell in the group becomes the command.
  [[nodiscard]] words prefix() const {
    return {"sh", "-c", R"(echo $$ > "$0/cgroup.procs" && exec "$@")", path_};
  }

private:
  std::string path_;
};

/// The number behind "needs ".
int needed(const std::string& line) {
  const auto at = line.find("needs ");
  return at == std::string::npos ? 0 : std::atoi(line.c_str() + at + 6);
}

} // namespace

TEST_CASE("edge: too little memory is one line, and no lock waits for it") {
  // Who hangs would be ended by its watchdog only after that.
  three_nodes nodes{"20s"};
  words keys;
  bool served = false;
  // From too little for a program of this size to enough.
  for (int mib = 48; !served && mib < 1 << 17; mib += mib < 200 ? 4 : mib) {
    CAPTURE(mib);
    keys.push_back("k-" + std::to_string(mib));
    const auto child = nodes.mark().start_under(
      {"sh", "-c", "ulimit -v " + std::to_string(mib * 1024) + "; exec \"$@\"", "sh"},
      {"lock", "--voters", nodes.voters(), "--ttl", "20s", keys.back(), "--", "echo", "ran"});
    child->close_stdin();
    const auto status = child->wait(15s);
    const auto err = child->read_errors(1s);
    CAPTURE(err);
    REQUIRE(status);
    served = *status == 0;
    if (served) {
      CHECK(child->read_all(1s) == "ran\n");
      continue;
    }
    CHECK((*status == 1 || *status == 69));
    CHECK(std::count(err.begin(), err.end(), '\n') == 1);
    CHECK(err.find("paxtor: ") == 0);
  }
  CHECK(served);
  CHECK(keys.size() > 1);
  for (const auto& key : keys)
    CHECK(nodes.run("lock", {"--timeout", "5s", key, "--", "true"}).status == 0);
}

TEST_CASE("edge: too few processes are known before anything is started, with the number") {
  three_nodes nodes;
  const few_processes group;
  if (!group.made()) {
    MESSAGE("skipped: no control group of processes can be made here");
    return;
  }
  const words end{"--voters", nodes.voters(), "--ttl", nodes.ttl()};
  for (words args : {words{"lock", "k", "--", "echo", "ran"}, words{"get", "t", "k"},
                     words{"node", "--name", "d", "--standby", "--memory"}}) {
    const auto command = args.front();
    CAPTURE(command);
    args.insert(args.begin() + 1, end.begin(), end.end());
    auto enough = 0;
    for (int allowed = 1; enough == 0 || allowed <= enough; allowed += allowed < 4 ? 1 : 5) {
      CAPTURE(allowed);
      REQUIRE(group.allow(allowed));
      const auto child = nodes.mark().start_under(group.prefix(), args);
      child->close_stdin();
      CHECK(child->wait(60s) == 69);
      const auto err = child->read_errors(1s);
      CAPTURE(err);
      CHECK(std::count(err.begin(), err.end(), '\n') == 1);
      REQUIRE(needed(err) > 0);
      enough = needed(err);
    }
    CHECK(nodes.run("lock", {"--try", "k", "--", "true"}).status == 0);
    if (command != "lock")
      continue;
    // What it asks for is enough, beside the process itself.
    REQUIRE(group.allow(enough + 1));
    const auto child = nodes.mark().start_under(group.prefix(), args);
    CHECK(child->wait(60s) == 0);
    CHECK(child->read_all(1s) == "ran\n");
  }
}

} // namespace edge_test
