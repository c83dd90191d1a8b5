// The actor and the C++ thread of attack.py. One program has both, so it also shows that the C
// library works beside a program's own CAF and Paxtor.
// Usage: paxtor-contender actor|mutex

#include <chrono>
#include <cstdint>
#include <fstream>
#include <mutex>
#include <string>
#include <thread>

#include <unistd.h>

#include <caf/all.hpp>

#include <paxtor/mutex.hpp>
#include <paxtor/paxtor.hpp>

namespace {

template <class Valid>
void work_as(const std::string& name, std::uint64_t token, const Valid& valid) {
  const auto order = "hold." + name;
  for (int step = 0; valid() && (step < 3 || ::access(order.c_str(), F_OK) == 0); ++step) {
    std::ofstream{"history", std::ios::app} << std::to_string(token) + " " + name + "\n";
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  }
}

[[noreturn]] void contend_as_thread() {
  const paxtor::node node;
  paxtor::mutex prize{node, "prize"};
  for (;;) {
    const std::scoped_lock guard{prize};
    work_as("mutex", prize.token(),
            [stop = prize.get_stop_token()] { return !stop.stop_requested(); });
  }
}

} // namespace

int main(int argc, char** argv) {
  caf::actor_system_config config;
  paxtor::load(config);
  caf::actor_system system{config};
  if (argc > 1 && std::string{argv[1]} == "mutex")
    contend_as_thread();
  const auto cluster = paxtor::join(system, config);
  const auto work = [](const paxtor::grant& held) {
    work_as("actor", held.token(), [&held] { return held.valid(); });
  };
  while (cluster) {
    const caf::scoped_actor self{system};
    cluster->with_lock(self, "prize", work).receive([] {}, [](const caf::error&) {});
  }
  return 1;
}
