#include "net/caf/runtime/actor_ids.hpp"

#include <unistd.h>

#include <array>
#include <cstddef>
#include <random>

namespace paxtor::net {

caf::actor_id secret_actor_id() {
  // A program may make a named handle for each request, so one system call draws many ids.
  thread_local std::array<caf::actor_id, 32> drawn{};
  thread_local std::size_t left = 0;
  if (left == 0) {
    if (::getentropy(drawn.data(), sizeof drawn) != 0) {
      std::random_device random;
      for (auto& id : drawn)
        id = std::uniform_int_distribution<caf::actor_id>{}(random);
    }
    left = drawn.size();
  }
  constexpr auto lowest = front_id_mark / 2;
  return lowest + drawn[--left] % lowest;
}

} // namespace paxtor::net
