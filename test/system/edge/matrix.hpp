#pragma once

/// \file
/// Commands in odd environments. The judges know nothing of the cell: a command ends in time; it
/// says 0 only if its work was done; else it says one line; and it leaves nothing behind, no
/// process and no lock.

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"
#include "tools/cli/text.hpp"

namespace edge_test {

using namespace paxtor::test;

/// What a shell does before it becomes the command, `"$@"`.
struct environment {
  const char* name;
  const char* script;
  /// The command must do its work here; elsewhere it may refuse.
  bool must_work = true;
  /// What it prints, and what it complains, can be read here.
  bool out = true;
  bool err = true;
};

inline constexpr environment environments[] = {
  {"as it is", R"(exec "$@")"},
  {"stdin closed", R"(exec "$@" <&-)"},
  {"stdout closed", R"(exec "$@" >&-)", false, false},
  {"stderr closed", R"(exec "$@" 2>&-)", true, true, false},
  {"all closed", R"(exec "$@" <&- >&- 2>&-)", false, false, false},
  {"stdin and stderr closed", R"(exec "$@" <&- 2>&-)", true, true, false},
  {"stdout on a full disk", R"(exec "$@" >/dev/full)", false, false},
  {"stderr on a full disk", R"(exec "$@" 2>/dev/full)", true, true, false},
  {"stderr a full pipe that nobody reads",
   R"(d=$(mktemp -d) && mkfifo "$d/f" && exec 9<>"$d/f" && rm -r "$d" &&)"
   R"( { dd if=/dev/zero bs=4096 of=/proc/self/fd/9 oflag=nonblock 2>&-; exec "$@" 2>&9 9>&-; })",
   true, true, false},
  {"stdin is a directory", R"(exec "$@" </)"},
  {"stdout read-only", R"(exec "$@" 1</dev/null)", false, false},
  {"CHLD ignored", R"(exec env --ignore-signal=CHLD "$@")"},
  {"CHLD blocked", R"(exec env --block-signal=CHLD "$@")"},
  {"HUP ignored", R"(exec env --ignore-signal=HUP "$@")"},
  {"INT and QUIT ignored", R"(exec env --ignore-signal=INT --ignore-signal=QUIT "$@")"},
  {"TERM ignored", R"(exec env --ignore-signal=TERM "$@")"},
  {"PIPE ignored", R"(exec env --ignore-signal=PIPE "$@")"},
  {"PIPE blocked", R"(exec env --block-signal=PIPE "$@")"},
  {"all signals ignored", R"(exec env --ignore-signal "$@")"},
  {"all signals blocked", R"(exec env --block-signal "$@")"},
  {"nohup", R"(exec nohup "$@" </dev/null)"},
  {"a session of its own", R"(exec setsid -w "$@")"},
  {"in the background of a shell", R"("$@" & wait $!)"},
  {"64 descriptors", R"(ulimit -n 64; exec "$@")", false},
  {"16 descriptors", R"(ulimit -n 16; exec "$@")", false},
  {"files of no size", R"(ulimit -f 0; exec "$@")", false},
  {"no core, little stack", R"(ulimit -c 0; ulimit -s 256; exec "$@")", false},
  {"a gigabyte of addresses", R"(ulimit -v 1048576; exec "$@")", false},
  {"no locale", R"(exec env LC_ALL=xx_XX.none LANG=nonsense "$@")"},
  {"no home, no temporary folder", R"(exec env -u HOME TMPDIR=/nowhere "$@")"},
  {"an empty environment", R"(exec env -i CLUSTER_TEST_RUN="$CLUSTER_TEST_RUN" PATH="$PATH" "$@")"},
  {"a folder that is gone", R"(d=$(mktemp -d) && cd "$d" && rmdir "$d" && exec "$@")"},
  {"a mask of 777", R"(umask 777; exec "$@")"},
  {"another user", R"(exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@")", false},
  {"another host name",
   R"(exec unshare -u sh -c 'echo "a,b=c" >/proc/sys/kernel/hostname && exec "$@"' sh "$@")"},
  {"no /proc", R"(exec unshare -m sh -c 'umount -l /proc && exec "$@"' sh "$@")", false},
  {"another namespace's /proc", R"(exec unshare -pf "$@")", false},
  {"a namespace with its /proc", R"(exec unshare -pf --mount-proc "$@")"},
};

/// One command, with how its work shows.
struct work {
  words args;
  /// Part of what it prints.
  std::string prints;
  /// True once its work is done, as seen from outside; none: it changes nothing.
  std::function<bool()> done;
  /// False: it takes no flags of a node.
  bool joins = true;
};

class matrix {
public:
  /// Runs the command that `make` gives for a cell's number in each environment, some at a time if
  /// they do not depend on each other: most of the time they wait.
  void run(const std::function<work(int)>& make, std::size_t at_once = 4) {
    std::deque<cell> open;
    const auto finish_first = [&] {
      finish(open.front());
      open.pop_front();
    };
    for (const auto& where : environments) {
      auto what = make(++cell_);
      words args = what.args;
      if (what.joins)
        args.insert(args.begin() + 1, {"--voters", nodes_.voters(), "--ttl", nodes_.ttl()});
      auto child = nodes_.mark().start_under({"sh", "-c", where.script, "sh"}, args);
      child->close_stdin();
      open.push_back({&where, std::move(what), std::move(child)});
      if (open.size() == at_once)
        finish_first();
    }
    while (!open.empty())
      finish_first();
  }

  [[nodiscard]] three_nodes& nodes() { return nodes_; }
  [[nodiscard]] const scratch& dir() const { return dir_; }

private:
  struct cell {
    const environment* where;
    work what;
    std::unique_ptr<process> child;
  };

  void finish(const cell& one) const {
    const std::string name = one.where->name;
    CAPTURE(name);
    const auto status = one.child->wait(60s);
    const auto out = one.child->read_all(1s);
    const auto err = one.child->read_errors(1s);
    CAPTURE(out);
    CAPTURE(err);
    if (!status) {
      one.child->kill_now();
      FAIL_CHECK("no end within a minute");
      return;
    }
    judge(*one.where, one.what, *status, out, err);
  }

  void judge(const environment& where, const work& what, int status, const std::string& out,
             const std::string& err) const {
    CAPTURE(status);
    if (where.must_work)
      CHECK(status == 0);
    if (status == 0) {
      if (where.out)
        CHECK(contains(out, what.prints));
      else
        // What nobody can read was not said.
        CHECK(what.prints.empty());
      if (what.done)
        CHECK(what.done());
    } else if (where.err && (what.args.front() != "lock" || status < 128)) {
      // Of a signal that ended its command, as files of no size do, `lock` has nothing to say.
      auto lines = paxtor::tools::split(err, '\n');
      // `members` says so what it waits for.
      std::erase_if(lines, [](const auto& line) { return line.starts_with("paxtor: waiting: "); });
      REQUIRE(lines.size() == 1);
      CHECK(lines.front().starts_with("paxtor: "));
    }
  }

  scratch dir_;
  three_nodes nodes_;
  int cell_ = 0;
};

} // namespace edge_test
