// `paxtor lock` at a terminal: a shell's job, as nice(1) and `timeout --foreground` are.

#include <csignal>
#include <filesystem>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <unistd.h>

#include "test/system/cluster/support.hpp"
#include "test/system/cluster/terminal_session.hpp"

namespace terminal_test {

using namespace paxtor::test;

namespace {

/// In its script, "$@" is `paxtor lock --voters .. --ttl .. k`.
struct session : terminal_session {
  session(const three_nodes& nodes, const std::string& shell_flags, const std::string& script)
      : terminal_session(nodes.mark(),
                         {"lock", "--voters", nodes.voters(), "--ttl", nodes.ttl(), "k"},
                         shell_flags, script) {}
};

bool exists(const std::string& file) {
  return eventually(in_time, [&] { return std::filesystem::exists(file); });
}

std::string until_there(const std::string& file) {
  return "until [ -e " + file + " ]; do sleep 0.02; done";
}

} // namespace

TEST_CASE("terminal: the other end of a pipeline keeps it") {
  three_nodes nodes;
  const scratch dir;
  SUBCASE("as a pager does") {
    session at{nodes, "-m",
               "\"$@\" -- sh -c 'touch " + dir.file("up") + "; exec sleep 1000' | sh -c '"
                 + until_there(dir.file("up")) + "; read line < /dev/tty; echo got $line > "
                 + dir.file("got") + "; cat'"};
    REQUIRE(exists(dir.file("up")));
    at.type("hello\n");
    CHECK(eventually(in_time, [&] { return dir.read("got") == "got hello\n"; }));
    at.type("\003");
    CHECK(at.shell().wait(in_time) == 128 + SIGINT);
  }
  SUBCASE("as what reads the keyboard does") {
    session at{nodes, "-m",
               "sh -c '" + until_there(dir.file("up"))
                 + "; read line < /dev/tty; echo got $line' | \"$@\" -- sh -c 'touch "
                 + dir.file("up") + "; cat > " + dir.file("got") + "'; echo status $?"};
    REQUIRE(exists(dir.file("up")));
    at.type("hello\n");
    CHECK(at.shows("status 0"));
    CHECK(dir.read("got") == "got hello\n");
    CHECK(at.shell().wait(in_time) == 0);
  }
}

TEST_CASE("terminal: Ctrl-C ends the shell's loop, after the lock was given back") {
  three_nodes nodes;
  const scratch dir;
  session at{nodes, "",
             "for i in 1 2 3; do \"$@\" -- sh -c 'echo up >> " + dir.file("ups")
               + "; exec sleep 1000'; echo went on $?; done"};
  REQUIRE(eventually(in_time, [&] { return dir.lines("ups").size() == 1; }));
  at.type("\003");
  CHECK(at.shell().wait(in_time) == 128 + SIGINT);
  CHECK(dir.lines("ups").size() == 1);
  CHECK(nodes.run("why", {"k", "--json"}).json()["state"] == "free");
}

TEST_CASE("terminal: Ctrl-C ends a command that has left the job's group, as timeout does") {
  three_nodes nodes;
  const scratch dir;
  session at{nodes, "-m",
             "\"$@\" -- timeout 1000 sh -c 'touch " + dir.file("up") + "; exec sleep 1000'"};
  REQUIRE(exists(dir.file("up")));
  at.type("\003");
  CHECK(at.shell().wait(in_time) == 128 + SIGINT);
}

TEST_CASE("terminal: a command that stops its whole group costs no lock") {
  three_nodes nodes{"1s"};
  const scratch dir;
  session at{nodes, "-m",
             "\"$@\" -- sh -c 'kill -STOP 0; touch " + dir.file("on") + "; sleep 2; touch "
               + dir.file("kept") + "'; " + until_there(dir.file("kept"))};
  CHECK(exists(dir.file("on")));
  // Longer than its lease.
  CHECK(exists(dir.file("kept")));
}

TEST_CASE("terminal: Ctrl-Z suspends neither the holder nor its command") {
  three_nodes nodes;
  const scratch dir;
  session at{nodes, "-m",
             "\"$@\" -- sh -c 'touch " + dir.file("up") + "; read line; exit 6'; echo status $?"};
  REQUIRE(exists(dir.file("up")));
  at.type("\032");
  CHECK(at.shows("cannot be suspended"));
  at.type("go\n");
  CHECK(at.shows("status 6"));
}

TEST_CASE("terminal: Ctrl-Z does not leave the rest of a pipeline stopped") {
  const three_nodes nodes;
  // timeout leaves the job's group, so the command does not get the key.
  for (const std::string wrapper : {"", "timeout 600 "}) {
    const scratch dir;
    session at{nodes, "-m",
               "\"$@\" -- " + wrapper + "sh -c 'touch " + dir.file("up") + "; "
                 + until_there(dir.file("go")) + "; seq 200000' | tail -1"};
    REQUIRE(exists(dir.file("up")));
    at.type("\032");
    CHECK(at.shows("cannot be suspended"));
    (void)dir.write("go", "");
    CHECK(at.shows("200000\r\n"));
  }
}

TEST_CASE("terminal: fg continues a command that wanted the terminal in the background") {
  three_nodes nodes;
  const scratch dir;
  session at{nodes, "-m",
             "\"$@\" -- sh -c 'read line; echo got $line > " + dir.file("got") + "' 2> "
               + dir.file("said") + " & until grep -q 'needs the terminal' " + dir.file("said")
               + "; do sleep 0.02; done; fg; echo status $?"};
  at.type("hello\n");
  CHECK(at.shows("status 0"));
  CHECK(dir.read("got") == "got hello\n");
}

TEST_CASE("terminal: a line of its own does not stop a holder in the background") {
  three_nodes nodes;
  const scratch dir;
  session at{nodes, "-m",
             "stty tostop; \"$@\" -- sh -c 'echo $$ > " + dir.file("pid")
               + "; kill -STOP $$; exit 5' & wait -f $!; echo status $?"};
  CHECK(at.shows("is stopped and keeps the lock"));
  const auto lines = dir.lines("pid");
  REQUIRE(lines.size() == 1);
  // The shell that waits may write at any time.
  kill(std::stoi(lines.front()), SIGCONT);
  CHECK(at.shows("status 5"));
}

TEST_CASE("terminal: one that is stopped (Ctrl-S) makes no holder lose its lock") {
  three_nodes nodes{"1s"};
  const scratch dir;
  session at{nodes, "-m",
             "\"$@\" -- sh -c 'echo $$ > " + dir.file("pid") + "; " + until_there(dir.file("go"))
               + "; kill -STOP $$; exit 5'; echo status $?"};
  REQUIRE(eventually(in_time, [&] { return dir.lines("pid").size() == 1; }));
  const auto pid = std::stoi(dir.lines("pid").front());
  at.type("\023");
  const auto stopped = clock::now();
  (void)dir.write("go", "");
  // More than a ttl: who waited for the terminal would have lost the lock.
  CHECK(eventually(in_time, [&] { return seconds_since(stopped) > 3; }));
  CHECK(alive(pid));
  CHECK(nodes.run("why", {"k", "--json"}).json()["state"] == "held");
  at.type("\021");
  kill(pid, SIGCONT);
  CHECK(at.shows("status 5"));
}

} // namespace terminal_test
