// Two owners at once, in whatever environment the first one works: its holder is frozen or killed,
// and the next owner looks whether anything of the first one's command lives.

#include <csignal>
#include <fstream>

#include <sys/stat.h>

#include "actors/client/watchdog.hpp"
#include "test/system/edge/matrix.hpp"
#include "tools/cli/exit_status.hpp"

namespace edge_test {

namespace {

/// The command of an owner. All that it starts has the file's lock, in whatever namespace; what is
/// written into the file says that it works.
constexpr const char* works = R"(exec 8<>"$0" && flock -n 8 && echo works >&8 || exit 9
setsid sleep 1000 & sleep 1000 & exec sleep 1000)";

/// One owner, with a mark of its own so that `paxtor lock` is found among its processes.
struct owner {
  const environment* where;
  std::string key;
  std::unique_ptr<marked> life = std::make_unique<marked>();
  std::unique_ptr<process> child{};

  void signal(int number) const {
    for (const auto pid : life->left()) {
      std::string name;
      std::ifstream{"/proc/" + std::to_string(pid) + "/comm"} >> name;
      if (name == "paxtor")
        kill(pid, number);
    }
  }
};

} // namespace

TEST_CASE("edge: no second owner while anything of the first one's command lives") {
  int blow = 0;
  SUBCASE("its holder is frozen") {
    blow = SIGSTOP;
  }
  SUBCASE("its holder is killed") {
    blow = SIGKILL;
  }
  three_nodes nodes{"2s"};
  const scratch dir;
  REQUIRE(chmod(dir.file("").c_str(), 0777) == 0);
  std::vector<owner> owners;
  std::size_t working = 0;
  for (const auto& where : environments) {
    auto& one = owners.emplace_back(owner{&where, "cell-" + std::to_string(owners.size())});
    const auto file = dir.write(one.key, "");
    REQUIRE(chmod(file.c_str(), 0777) == 0);
    one.child = one.life->start_under(
      {"sh", "-c", where.script, "sh"},
      {"lock", "--voters", nodes.voters(), "--ttl", "2s", one.key, "--", "sh", "-c", works, file});
    one.child->close_stdin();
    // One after the other: all at once may leave one too little time to renew its lease.
    const std::string name = one.where->name;
    CAPTURE(name);
    CHECK(eventually(in_time, [&] { return !dir.read(one.key).empty() || !one.child->running(); }));
    working += dir.read(one.key).empty() ? 0 : 1;
    // Elsewhere it may have been refused, with a line that others look at.
    if (one.where->must_work)
      CHECK(!dir.read(one.key).empty());
  }
  CHECK(working > std::size(environments) / 2);
  for (const auto& one : owners)
    one.signal(blow);
  const auto look = [&](const owner& at) {
    return nodes.start(
      "lock", {"--join-timeout", "60s", at.key, "--", "flock", "-n", dir.file(at.key), "true"});
  };
  std::vector<std::unique_ptr<process>> next;
  for (const auto& one : owners)
    next.push_back(look(one));
  for (std::size_t i = 0; i < owners.size(); ++i) {
    const std::string name = owners[i].where->name;
    CAPTURE(name);
    auto status = next[i]->wait(in_time);
    // So many at once may leave the next one too little time to renew its own lease: then another
    // comes.
    if (status == paxtor::tools::exit_lock_lost || status == paxtor::actors::watchdog_exit_status)
      status = look(owners[i])->wait(in_time);
    CHECK(status.value_or(-1) == 0); // 1: flock found the first one's command alive.
    owners[i].signal(SIGCONT);
    CHECK(owners[i].child->wait(in_time));
  }
}

} // namespace edge_test
