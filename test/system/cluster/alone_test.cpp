// S11: a cluster of one survives a pause of its process.

#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace alone_test {

using namespace paxtor::test;

TEST_CASE("alone: 'paxtor node' needs a directory, or the word that it may forget") {
  const marked mark;
  const auto refused = mark.run({"node", "--alone"});
  CHECK(refused.status == 64);
  CHECK(refused.err.find("--data-dir is missing") != std::string::npos);
  const auto node = mark.start({"node", "--alone", "--memory", "--json"});
  CHECK(node->read_line(in_time).value_or("").find("ready") != std::string::npos);
}

TEST_CASE("alone: its owner outlasts a pause, and a node that joins meanwhile must wait for it") {
  const marked mark;
  const auto voters = paxtor::tools::address_book{}.voters({"a"});
  const auto node = mark.start({"demo-node", "--alone", "--name", "a", "--listen", voters.substr(2),
                                "--first-start", "--ttl", "1s", "--max-ttl", "30s"},
                               {}, PAXTOR_BENCH);
  node->write_line(R"({"op":"hold","id":1,"key":"k"})");
  REQUIRE(answer(*node, 1, in_time).contains("token"));
  node->signal(SIGSTOP);
  const words lock{"lock", "--voters", voters, "--ttl", "30s", "--join-timeout",
                   "60s",  "--try",    "k",    "--",    "true"};
  const auto rival = mark.start(lock);
  CHECK_FALSE(rival->wait(2s).has_value());
  node->signal(SIGCONT);
  CHECK(rival->wait(in_time) == 77);
  node->write_line(R"({"op":"release","id":1})");
  CHECK(eventually(in_time, [&] { return mark.run(lock).status == 0; }));
}

} // namespace alone_test
