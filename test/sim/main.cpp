#include "test/sim/program.hpp"

int main(int argc, char** argv) {
  return paxtor::sim::run_program(argc, argv);
}
