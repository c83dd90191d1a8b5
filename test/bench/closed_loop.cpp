#include "test/bench/closed_loop.hpp"

#include <atomic>
#include <chrono>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

namespace paxtor::tools {

struct closed_loop::shared {
  step ask;
  std::uint64_t requests = 0;
  std::atomic<std::uint64_t> next{0};
  std::atomic<std::uint64_t> answered{0};
  std::atomic<std::uint64_t> alive{0};
  std::atomic<bool> stopping{false};
  std::mutex mutex;
  std::string error;
};

closed_loop::closed_loop(client& node, std::uint64_t callers, step ask, std::uint64_t requests)
    : shared_(std::make_shared<shared>()) {
  shared_->ask = std::move(ask);
  shared_->requests = requests;
  shared_->alive = callers;
  for (std::uint64_t caller = 0; caller < callers; ++caller)
    node.system().spawn(ask_next, shared_, caller);
}

closed_loop::~closed_loop() {
  shared_->stopping = true;
  while (shared_->alive > 0)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
}

std::uint64_t closed_loop::answered() const {
  const std::lock_guard guard{shared_->mutex};
  if (!shared_->error.empty())
    throw std::runtime_error{"a request has failed: " + shared_->error};
  return shared_->answered;
}

void closed_loop::ask_next(caf::event_based_actor* self, const std::shared_ptr<shared>& loop,
                           std::uint64_t caller) {
  const auto number = loop->next++;
  if (loop->stopping || number >= loop->requests) {
    --loop->alive;
    return;
  }
  loop->ask(self, caller, number, [self, loop, caller](const caf::error& error) {
    if (error) {
      const std::lock_guard guard{loop->mutex};
      loop->error = describe(error);
      loop->stopping = true;
    } else {
      ++loop->answered;
    }
    ask_next(self, loop, caller);
  });
}

} // namespace paxtor::tools
