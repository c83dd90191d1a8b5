#include "test/support/processes/poison.hpp"

#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <exception>

#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <caf/blocking_actor.hpp>
#include <caf/event_based_actor.hpp>

#include <paxtor/adopt.hpp>
#include <paxtor/config.hpp>

namespace paxtor::tools {

namespace {

std::uint64_t overflow_stack(const volatile std::uint64_t* depth) {
  const volatile std::uint64_t next = *depth + 1;
  return next == 0 ? 0 : overflow_stack(&next) + next;
}

/// The allocator checks blocks of this size only under its lock.
void free_twice() {
  void* volatile block = std::malloc(5000);
  std::free(block);
  std::free(block);
}

class poison_constructor : public caf::event_based_actor {
public:
  explicit poison_constructor(caf::actor_config& config) : caf::event_based_actor(config) {
    crash_process("abort");
  }
};

class blocking_poison : public caf::blocking_actor {
public:
  explicit blocking_poison(caf::actor_config& config) : caf::blocking_actor(config) {}
  void act() override { crash_process("abort"); }
};

} // namespace

void crash_process(const std::string& way) {
  ::prctl(PR_SET_DUMPABLE, 0);
  const std::uint64_t depth = 0;
  if (way == "segfault")
    *static_cast<volatile char*>(
      ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) = 1;
  else if (way == "overflow")
    overflow_stack(&depth);
  else if (way == "terminate")
    std::terminate();
  else if (way == "exit")
    std::exit(3);
  else if (way == "heap")
    free_twice();
  std::abort();
}

void add_poison(caf::actor_system_config& config, const std::string& way) {
  if (way == "handled")
    (void)std::signal(SIGABRT, [](int) { ::_exit(42); });
  if (way == "constructor")
    add_actor_type<poison_constructor>(config, "poison");
  else if (way == "blocking")
    add_actor_type<blocking_poison>(config, "poison");
  else if (way == "child")
    add_actor_type(config, "poison", [](caf::event_based_actor* self) -> caf::behavior {
      const auto child =
        self->spawn([]() -> caf::behavior { return {[](int) { crash_process("abort"); }}; });
      adopt(self, child);
      self->send(child, 1);
      return {[](int) {}};
    });
  else
    add_actor_type(config, "poison", [way](caf::event_based_actor* self) -> caf::behavior {
      self->send(self, way);
      return {[](const std::string& chosen) { crash_process(chosen); }};
    });
}

} // namespace paxtor::tools
