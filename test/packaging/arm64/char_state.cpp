// Hosts a durable list of chars, appends its argument to it, and prints the list. For mixed.py.

#include <chrono>
#include <iostream>
#include <string>
#include <vector>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

struct scan {
  std::vector<char> bytes;
};
PAXTOR_MESSAGE(scan, bytes)

caf::behavior archive(paxtor::durable<scan>* self) {
  return {[self](const std::string& text) {
    auto& bytes = self->edit().bytes;
    bytes.insert(bytes.end(), text.begin(), text.end());
    return std::string{bytes.begin(), bytes.end()};
  }};
}

int main(int argc, char** argv) {
  caf::actor_system_config config;
  paxtor::load(config, {.listen = "127.0.0.1:0"});
  paxtor::add_durable_type(config, "archive", archive);
  caf::actor_system system{config};
  caf::error error;
  if (const auto cluster = paxtor::join(system, config)) {
    const caf::scoped_actor self{system};
    const std::string text = argc > 1 ? argv[1] : "";
    self->request(cluster->name("scans", "archive"), std::chrono::minutes{1}, text)
      .receive([](const std::string& all) { std::cout << all; },
               [&error](const caf::error& why) { error = why; });
  } else {
    error = cluster.error();
  }
  if (error)
    std::cerr << paxtor::describe(error) << '\n';
  return error ? 1 : 0;
}
