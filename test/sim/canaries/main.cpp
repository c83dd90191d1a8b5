// paxtor-canaries: simulator, search and tests, over code whose rules can be taken out.

#include <iostream>
#include <string>

#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include "net/transport/transport.hpp"
#include "test/formal/scope/program.hpp"
#include "test/sim/program.hpp"

int main(int argc, char** argv) {
  const std::string finder = argc > 1 ? argv[1] : "";
  if (finder != "sim" && finder != "scope" && finder != "tests") {
    std::cerr << "Usage: PAXTOR_CANARY=RULE paxtor-canaries sim|scope|tests [ARGUMENT...]\n"
                 "The rules, and what finds each, are in test/sim/canaries/canaries.md.\n";
    return 64;
  }
  // A finding says how to see it again.
  auto command = std::string{argv[0]} + " " + finder;
  argv[1] = command.data();
  if (finder == "sim")
    return paxtor::sim::run_program(argc - 1, argv + 1);
  if (finder == "scope")
    return paxtor::scope::run_program(argc - 1, argv + 1);
  // As in test/actors/main.cpp.
  { const paxtor::net::transport first; }
  return doctest::Context{argc - 1, argv + 1}.run();
}
