#include "libpaxtor/base/canary.hpp"

#include <atomic>
#include <cstdio>
#include <cstdlib>

namespace paxtor {

namespace {

std::atomic<bool> asked_for{false};

std::string_view taken_out() noexcept {
  static const std::string_view name = [] {
    const char* value = std::getenv("PAXTOR_CANARY");
    if (value == nullptr || *value == '\0')
      return std::string_view{};
    // Else a misspelt name would look like a rule that no test needs.
    std::atexit([] {
      if (!asked_for)
        std::fprintf(stderr,
                     "PAXTOR_CANARY=%s: no code that ran here asks for this rule; the names are "
                     "in test/sim/canaries/canaries.md\n",
                     taken_out().data());
    });
    return std::string_view{value};
  }();
  return name;
}

} // namespace

bool with_canaries::canary(std::string_view rule) noexcept {
  if (rule != taken_out())
    return false;
  asked_for.store(true, std::memory_order_relaxed);
  return true;
}

} // namespace paxtor
