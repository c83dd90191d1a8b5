#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include "net/transport/transport.hpp"

int main(int argc, char** argv) {
  // libuv makes a pipe once for each process: tests count what is left.
  { const paxtor::net::transport first; }
  return doctest::Context{argc, argv}.run();
}
