// The node's side of a guardian: a process that is found, started, started again, and reaped.

#include <atomic>
#include <csignal>
#include <cstring>
#include <filesystem>

#include <dlfcn.h>
#include <doctest/doctest.h>
#include <netdb.h>
#include <paxtor/config.hpp>
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "actors/guardian/guardian_keeper.hpp"
#include "libpaxtor/base/digest.hpp"
#include "test/system/cluster/fake_voter.hpp"
#include "test/system/cluster/support.hpp"

namespace guardian_keeper_test {

using namespace paxtor::test;
using paxtor::actors::find_guardian;
using paxtor::actors::guardian_keeper;
using paxtor::actors::guardian_setup;

namespace {

/// The names of two hosts, as the resolver knows them at first, and later.
constexpr const char* unknown_at_first = "late.test";
constexpr const char* elsewhere_at_first = "moved.test";
std::atomic<bool> later{false};

std::unique_ptr<guardian_keeper> keeper_of(const fake_voter& voter, const words& hosts = {}) {
  guardian_setup setup;
  setup.node_name = "w";
  setup.program = PAXTOR_GUARDIAN;
  const auto address = voter.address("a");
  for (const auto& host : hosts)
    setup.voters.push_back({host, {host, address.port}});
  if (hosts.empty())
    setup.voters.push_back({"a", {address.hosts.front(), address.port}});
  std::string why;
  auto made = guardian_keeper::make(std::move(setup), why);
  REQUIRE_MESSAGE(made, why);
  return made;
}

pid_t linked_guardian(const guardian_keeper& keeper) {
  REQUIRE(eventually(in_time, [&] { return keeper.status()["linked"] == 1; }));
  return keeper.status()["pid"].get<pid_t>();
}

} // namespace

extern "C" int getaddrinfo(const char* node, const char* service, const addrinfo* hints,
                           addrinfo** result) {
  using function = int (*)(const char*, const char*, const addrinfo*, addrinfo**);
  static const auto real = reinterpret_cast<function>(dlsym(RTLD_NEXT, "getaddrinfo"));
  const auto asked = [&](const char* name) {
    return node != nullptr && (hints == nullptr || (hints->ai_flags & AI_NUMERICHOST) == 0)
           && std::strcmp(node, name) == 0;
  };
  if (asked(unknown_at_first))
    return later ? real("127.0.0.1", service, hints, result) : EAI_AGAIN;
  if (asked(elsewhere_at_first))
    return real(later ? "127.0.0.1" : "127.0.0.2", service, hints, result);
  return real(node, service, hints, result);
}

TEST_CASE("keeper: finds the program where it was told, or beside this one, or says why not") {
  std::string why;
  CHECK(find_guardian(PAXTOR_GUARDIAN, why) == PAXTOR_GUARDIAN);
  CHECK(find_guardian("/", why).empty());
  CHECK(contains(why, "'/' is not an executable program"));
  const std::filesystem::path program{PAXTOR_GUARDIAN};
  const std::string before = std::getenv("PATH");
  static const auto folder = program.parent_path().string();
  paxtor::detail::set_program_folder("/no/such/prefix/bin");
  setenv("PATH", (folder + ":" + before).c_str(), 1);
  CHECK(find_guardian({}, why) == program);
  setenv("PATH", "relative:/no/such/folder", 1);
  CHECK(find_guardian({}, why).empty());
  CHECK(
    contains(why, "no paxtor-guardian next to this program, in PATH or in /no/such/prefix/bin"));
  // As the CMake package of an installed Paxtor does.
  paxtor::detail::set_program_folder(folder.c_str());
  CHECK(find_guardian({}, why) == program);
  setenv("PATH", before.c_str(), 1);
}

TEST_CASE("keeper: a seal that nobody can guess") {
  fake_voter voter{fake_voter::manner::certifies};
  const auto one = keeper_of(voter);
  const auto two = keeper_of(voter);
  CHECK(one->seal().size() == paxtor::digest_bytes);
  CHECK(one->seal() != two->seal());
}

TEST_CASE("keeper: starts another guardian when one ends, and none is left after the farewell") {
  fake_voter voter{fake_voter::manner::certifies};
  const auto keeper = keeper_of(voter, {"localhost"});
  keeper->start(paxtor::node_id{5});
  const auto first = linked_guardian(*keeper);
  CHECK(getsid(first) == first);
  kill(first, SIGKILL);
  REQUIRE(eventually(in_time, [&] { return keeper->status()["started"] == 2; }));
  const auto second = linked_guardian(*keeper);
  CHECK(second != first);
  CHECK_FALSE(alive(first));
  keeper->stop(paxtor::actors::stay_end::closed);
  CHECK_FALSE(alive(second));
  CHECK(keeper->status()["on"] == false);
  CHECK(voter.heard() == 0);
}

TEST_CASE("keeper: a child that somebody else has reaped is no trouble") {
  fake_voter voter{fake_voter::manner::certifies};
  const auto keeper = keeper_of(voter);
  const auto before = std::signal(SIGCHLD, SIG_IGN);
  keeper->start(paxtor::node_id{5});
  const auto first = linked_guardian(*keeper);
  kill(first, SIGKILL);
  REQUIRE(eventually(in_time, [&] { return keeper->status()["started"] == 2; }));
  linked_guardian(*keeper);
  keeper->stop(paxtor::actors::stay_end::closed);
  std::signal(SIGCHLD, before);
}

TEST_CASE("keeper: names of voters that were not found, or have moved, are looked up again") {
  std::string name;
  SUBCASE("not found") {
    name = unknown_at_first;
  }
  SUBCASE("moved") {
    name = elsewhere_at_first;
  }
  fake_voter voter{fake_voter::manner::certifies};
  later = false;
  const auto keeper = keeper_of(voter, {name});
  keeper->start(paxtor::node_id{5});
  REQUIRE(eventually(in_time, [&] { return keeper->status()["started"] == 1; }));
  CHECK(keeper->status()["linked"] == 0);
  later = true;
  // It is looked up every 5 s.
  REQUIRE(eventually(50s, [&] { return keeper->status()["linked"] == 1; }));
  keeper->stop(paxtor::actors::stay_end::closed);
}

TEST_CASE("keeper: without a farewell the guardian stays") {
  fake_voter voter{fake_voter::manner::certifies};
  auto keeper = keeper_of(voter);
  keeper->start(paxtor::node_id{5});
  const auto guardian = linked_guardian(*keeper);
  keeper.reset();
  poll(nullptr, 0, 200);
  CHECK(alive(guardian));
  kill(guardian, SIGKILL);
}

TEST_CASE("keeper: a guardian is no child of its node, and reports a leave that nobody has heard") {
  fake_voter voter{fake_voter::manner::certifies};
  const auto keeper = keeper_of(voter);
  keeper->start(paxtor::node_id{5});
  const auto guardian = linked_guardian(*keeper);
  int is_subreaper = 0;
  prctl(PR_GET_CHILD_SUBREAPER, &is_subreaper);
  CHECK((is_subreaper != 0 || parent_of(guardian) != getpid()));
  keeper->stop(paxtor::actors::stay_end::unheard);
  REQUIRE(eventually(in_time, [&] { return !alive(guardian); }));
  CHECK(voter.proof().node == paxtor::node_id{5});
  CHECK(voter.proof().detail == "left the cluster while it did not answer");
}

} // namespace guardian_keeper_test
