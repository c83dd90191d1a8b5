#include "test/bench/allocations.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <new>
#include <string>
#include <system_error>

#include <dlfcn.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

namespace paxtor::tools {

namespace {

/// Holds the number of the inherited descriptor. Children get no variable that begins with PAXTOR_.
constexpr const char* allocation_table_variable = "BENCH_ALLOCATION_TABLE";

/// Fills a cache line, so that no thread slows another.
struct alignas(64) allocation_counter {
  std::atomic<std::uint64_t> calls;
};

/// A new file of zeros is an empty table. When all counters are taken, they are used again.
struct allocation_table {
  std::atomic<std::size_t> processes;
  std::atomic<std::size_t> threads;
  std::array<allocation_counter, 16'384> counters;
};

constinit std::atomic<allocation_table*> shared_allocations{nullptr};
constinit thread_local allocation_counter* own_allocations = nullptr;

/// Runs inside `malloc`, so it must not allocate.
void count_allocation() noexcept {
  if (own_allocations == nullptr) {
    auto* table = shared_allocations.load(std::memory_order_acquire);
    if (table == nullptr)
      return;
    own_allocations = &table->counters[table->threads++ % table->counters.size()];
  }
  // The only writer needs no locked instruction.
  auto& calls = own_allocations->calls;
  calls.store(calls.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
}

} // namespace

} // namespace paxtor::tools

#ifdef PAXTOR_SANITIZED

// A sanitizer has its own malloc. GCC has no header for the hooks, and UBSan alone has no hooks.
// NOLINTBEGIN(bugprone-reserved-identifier)
extern "C" [[gnu::weak]] int
__sanitizer_install_malloc_and_free_hooks(void (*on_malloc)(const volatile void*, std::size_t),
                                          void (*on_free)(const volatile void*));
// NOLINTEND(bugprone-reserved-identifier)

#else

// The program's definition comes before every library's. It calls the next one, which is the C
// library's or a preloaded one, so `free` and the other functions need no replacement.
extern "C" void* malloc(std::size_t size) noexcept {
  using function = void* (*)(std::size_t);
  static constinit std::atomic<function> next{nullptr};
  if (next.load(std::memory_order_relaxed) == nullptr)
    next = reinterpret_cast<function>(dlsym(RTLD_NEXT, "malloc"));
  paxtor::tools::count_allocation();
  return next.load(std::memory_order_relaxed)(size);
}

#endif

namespace paxtor::tools {

namespace {

bool counts_operator_new() {
  const auto calls = [] { return own_allocations != nullptr ? own_allocations->calls.load() : 0; };
  // Through a volatile pointer, so that the compiler keeps the call.
  void* (*volatile allocate)(std::size_t) = ::operator new;
  const auto before = calls();
  ::operator delete(allocate(1));
  return calls() > before;
}

/// Returns false if the file is no table, or cannot be mapped.
bool count_allocations_in(int fd) {
  struct stat file {};
  if (fstat(fd, &file) != 0 || file.st_size != static_cast<off_t>(sizeof(allocation_table)))
    return false;
  void* memory = mmap(nullptr, sizeof(allocation_table), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (memory == MAP_FAILED)
    return false;
  auto* table = static_cast<allocation_table*>(memory);
  shared_allocations = table;
#ifdef PAXTOR_SANITIZED
  if (__sanitizer_install_malloc_and_free_hooks != nullptr)
    __sanitizer_install_malloc_and_free_hooks(
      [](const volatile void*, std::size_t) { count_allocation(); }, [](const volatile void*) {});
#endif
  if (counts_operator_new())
    ++table->processes;
  return true;
}

} // namespace

void start_allocation_count() {
  // It stays open, and children inherit it.
  const int fd = memfd_create("allocations", 0);
  if (fd < 0 || ftruncate(fd, sizeof(allocation_table)) != 0 || !count_allocations_in(fd)
      || setenv(allocation_table_variable, std::to_string(fd).c_str(), 1) != 0)
    throw std::system_error{errno, std::generic_category(), "cannot count allocations"};
}

void join_allocation_count() {
  const char* number = std::getenv(allocation_table_variable);
  if (number == nullptr)
    return;
  if (const auto fd = static_cast<int>(std::strtol(number, nullptr, 10)); count_allocations_in(fd))
    close(fd);
  unsetenv(allocation_table_variable);
}

std::optional<std::uint64_t> counted_allocations(std::size_t processes) {
  const auto* table = shared_allocations.load();
  if (table == nullptr || table->processes < processes)
    return std::nullopt;
  const auto used = std::min(table->threads.load(), table->counters.size());
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < used; ++i)
    sum += table->counters[i].calls;
  return sum;
}

} // namespace paxtor::tools
