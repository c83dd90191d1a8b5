// An election among programs without CAF. Start several with PAXTOR_VOTERS, and kill the leader.
// Usage: mutex_election ADDRESS

#include <chrono>
#include <iostream>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include <paxtor/mutex.hpp>

using namespace std::chrono_literals;

namespace {

void say(const std::string& line) {
  std::cout << line + '\n' << std::flush;
}

void campaign(const paxtor::node& node, const std::string& address) {
  paxtor::mutex leader{node, "leader", {.note = address}};
  for (;;) {
    const std::scoped_lock guard{leader};
    say(address + " leads with token " + std::to_string(leader.token()));
    const std::stop_token lost = leader.get_stop_token();
    while (!lost.stop_requested())
      std::this_thread::sleep_for(50ms); // One short step of the leader's work.
  }
}

void follow(const paxtor::node& node) {
  paxtor::observer observer{node, "leader"};
  while (const auto report = observer.next())
    if (report->current && !report->holders.empty())
      say("the leader is " + report->holders.front().note);
}

} // namespace

int main(int argc, char** argv) try {
  const paxtor::node node;
  std::thread{[&node] { follow(node); }}.detach();
  campaign(node, argc > 1 ? argv[1] : "localhost:8080");
} catch (const paxtor::lock_error& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
