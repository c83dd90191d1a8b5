#include "test/formal/scope/program.hpp"

int main(int argc, char** argv) {
  return paxtor::scope::run_program(argc, argv);
}
