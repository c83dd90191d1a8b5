// The functions of <paxtor/paxtor.h>. They check their arguments, and turn exceptions into codes.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <exception>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <pthread.h>

#include <paxtor/paxtor.h>

#include "actors/c/handle_table.hpp"
#include "actors/client/watchdog.hpp"
#include "actors/singleton/specs.hpp"

namespace paxtor::c {

namespace {

/// The sizes of the first release. A program may pass no less.
constexpr std::size_t first_options_size = 32 + 2 * sizeof(void*);
constexpr std::size_t first_grant_size = 24;
constexpr std::size_t first_holder_size = 552;
constexpr std::size_t first_log_line_size = 4096;
/// More is taken for a field that nobody has set.
constexpr std::size_t max_struct_size = 4096;

/// It needs no destructor, so destructors of other thread-local and static objects can use it.
constinit thread_local std::array<char, 2048> last_error_text{};

int report_failure(int status, const char* text) {
  std::snprintf(last_error_text.data(), last_error_text.size(), "%s", text);
  return status;
}

template <class Body>
int without_exceptions(Body body) noexcept {
  // glibc cancels a thread by an exception, which would leave a lock half released.
  int cancel_state = 0;
  ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
  int status = PAXTOR_OK;
  try {
    status = body(handle_table::of_process());
  } catch (const failure& problem) {
    status = report_failure(problem.status, problem.what());
  } catch (const std::exception& problem) {
    status = report_failure(PAXTOR_FAILED, problem.what());
  } catch (...) {
    status = report_failure(PAXTOR_FAILED, "an exception that is not a std::exception");
  }
  ::pthread_setcancelstate(cancel_state, nullptr);
  return status;
}

template <class T>
T& required(T* pointer, const char* name) {
  if (pointer == nullptr)
    throw failure{PAXTOR_INVALID, std::string{"the argument '"} + name + "' is NULL"};
  return *pointer;
}

template <class Struct>
std::size_t size_given_in(const Struct& given, std::size_t first_size) {
  if (given.size < first_size || given.size > max_struct_size)
    throw failure{PAXTOR_INVALID, "the struct's field 'size' is " + std::to_string(given.size)
                                    + ": set it to the sizeof of the struct"};
  return given.size;
}

/// A program of an older release has fewer fields. One of a newer release must not use its others.
paxtor_lock_options read_options(const paxtor_lock_options* given) {
  paxtor_lock_options known{};
  if (given == nullptr)
    return known;
  const std::span bytes{reinterpret_cast<const char*>(given),
                        size_given_in(*given, first_options_size)};
  const auto common = std::min(bytes.size(), sizeof known);
  if (std::ranges::any_of(bytes.subspan(common), [](char byte) { return byte != 0; }))
    throw failure{PAXTOR_INVALID, "the options use a field of a later release: upgrade Paxtor"};
  std::memcpy(&known, given, common);
  return known;
}

/// Fields of a newer release become zero.
template <class Struct>
void write_struct(Struct known, Struct& target, std::size_t first_size) {
  const auto size = size_given_in(target, first_size);
  known.size = target.size;
  std::memset(&target, 0, size);
  std::memcpy(&target, &known, std::min(size, sizeof known));
}

wait_limit limit_of(std::int64_t timeout_ms) {
  if (timeout_ms < PAXTOR_FOREVER)
    throw failure{PAXTOR_INVALID, "the timeout is negative: use 0 or more, or PAXTOR_FOREVER"};
  const std::chrono::milliseconds timeout{timeout_ms};
  // A longer one would overflow the clock.
  if (timeout_ms == PAXTOR_FOREVER || timeout > std::chrono::years{100})
    return std::nullopt;
  return timeout;
}

void check_flags(std::uint32_t flags, std::uint32_t known) {
  if ((flags & ~known) != 0)
    throw failure{PAXTOR_INVALID, "this function does not know the flags "
                                    + std::to_string(flags & ~known) + ": remove them"};
}

/// Reads no more of a text than can be valid.
std::string_view bounded_text(const char* text, std::size_t max_bytes, const char* name) {
  const auto size = ::strnlen(&required(text, name), max_bytes + 1);
  if (size > max_bytes)
    throw failure{PAXTOR_INVALID, std::string{"the "} + name + " is too long: a key has at most "
                                    + std::to_string(max_term_bytes) + " bytes, and a note "
                                    + std::to_string(registry::max_note_bytes)};
  return {text, size};
}

key key_of(const char* text, std::uint32_t flags) {
  // JSON may have blanks and escapes that the key has not.
  const auto given = bounded_text(text, 4 * max_term_bytes, "key");
  auto result = (flags & PAXTOR_JSON_KEYS) != 0 ? key::from_text(given) : key{given};
  if (!result.ok())
    throw failure{PAXTOR_INVALID, result.problem()};
  return result;
}

/// The items before the 0 or NULL that ends a list, which may be NULL itself.
template <class Item>
std::span<const Item> items_of(const Item* list, std::size_t max_size) {
  std::size_t size = 0;
  while (list != nullptr && size < max_size && list[size] != Item{})
    ++size;
  return {list, size};
}

std::vector<std::string> texts_of(const char* const* list) {
  const auto texts = items_of(list, SIZE_MAX);
  return {texts.begin(), texts.end()};
}

registry::acquire command_for(const char* first_key, std::int64_t timeout_ms,
                              const paxtor_lock_options& given) {
  const auto more_keys = items_of(given.more_keys, registry::max_keys_per_acquire);
  if (more_keys.size() == registry::max_keys_per_acquire)
    throw failure{PAXTOR_INVALID, "a lock has at most 64 keys"};
  if (given.holders > PAXTOR_SHARED)
    throw failure{PAXTOR_INVALID,
                  "holders is " + std::to_string(given.holders) + ": use 1 to 4096"};
  registry::acquire command;
  command.keys.push_back(term::from_canonical(key_of(first_key, given.flags).text()));
  for (const auto* more : more_keys)
    command.keys.push_back(term::from_canonical(key_of(more, given.flags).text()));
  if (timeout_ms == 0)
    command.mode = registry::acquire_mode::try_once;
  if ((given.flags & PAXTOR_STRICT) != 0)
    command.kind = ownership::strict;
  if (given.note != nullptr)
    command.note = bounded_text(given.note, registry::max_note_bytes, "note");
  if (const auto problem = actors::check_note(command.note))
    throw failure{problem};
  command.co_holders = std::max(static_cast<std::uint32_t>(given.holders), 1U) - 1;
  command.delay_ms = static_cast<std::uint64_t>(given.lock_delay_ms);
  if (command.delay_ms > registry::max_lock_delay_ms)
    throw failure{PAXTOR_INVALID, "lock_delay is out of range: use 0 to 10 minutes"};
  return command;
}

paxtor_handle request_lock(handle_table& table, paxtor_handle node, const char* first_key,
                           std::int64_t timeout_ms, const paxtor_lock_options& given) {
  check_flags(given.flags, PAXTOR_STRICT | PAXTOR_JSON_KEYS | PAXTOR_REENTRANT);
  actors::thread_request asked{command_for(first_key, timeout_ms, given), limit_of(timeout_ms)};
  const bool is_reentrant = (given.flags & PAXTOR_REENTRANT) != 0;
  if (given.caller == 0) {
    if (is_reentrant || given.outer_callers != nullptr || given.blocked_callers != nullptr)
      throw failure{PAXTOR_INVALID,
                    "a nested lock needs a caller: set it to paxtor_thread_caller()"};
    return table.request(node, std::move(asked), nullptr);
  }
  const auto outer = items_of(given.outer_callers, SIZE_MAX);
  const auto others = items_of(given.blocked_callers, SIZE_MAX);
  std::vector<std::uint64_t> callers;
  if (std::ranges::find(others, given.caller) == others.end())
    callers.push_back(given.caller);
  callers.insert(callers.end(), outer.begin(), outer.end());
  const auto lenders = is_reentrant ? callers.size() : 0;
  callers.insert(callers.end(), others.begin(), others.end());
  const std::span all{callers};
  const session::nested_locks::site site{given.caller, all.first(lenders), all.subspan(lenders)};
  return table.request(node, std::move(asked), &site);
}

static_assert(PAXTOR_SHARED == shared);

} // namespace

// With C linkage, these are the functions of the header, whatever their namespace.
extern "C" {

int paxtor_join(const char* const* options, paxtor_handle* node) {
  return without_exceptions([&](handle_table& table) {
    required(node, "node") = 0;
    *node = table.join(texts_of(options));
    return PAXTOR_OK;
  });
}

int paxtor_start_join(const char* const* options, paxtor_handle* node) {
  return without_exceptions([&](handle_table& table) {
    required(node, "node") = 0;
    *node = table.start_join(texts_of(options));
    return PAXTOR_OK;
  });
}

int paxtor_lose_locks(paxtor_handle node) {
  return without_exceptions([&](handle_table& table) {
    table.lose_locks(node);
    return PAXTOR_OK;
  });
}

int paxtor_open_log(paxtor_handle* log) {
  return without_exceptions([&](handle_table& table) {
    required(log, "log") = 0;
    *log = table.open_log();
    return PAXTOR_OK;
  });
}

int paxtor_read_log(paxtor_handle log, paxtor_log_line* line) {
  return without_exceptions([&](handle_table& table) {
    (void)size_given_in(required(line, "line"), first_log_line_size);
    const auto read =
      table.with<log_handle>(log, [](log_handle& target, table_guard&) { return target.read(); });
    if (read)
      write_struct(*read, *line, first_log_line_size);
    return read ? PAXTOR_OK : PAXTOR_PENDING;
  });
}

void paxtor_set_last_line_descriptor(int descriptor) {
  actors::watchdog::last_line_descriptor = descriptor;
}

int paxtor_leave(paxtor_handle node) {
  return without_exceptions([&](handle_table& table) {
    table.leave(node);
    return PAXTOR_OK;
  });
}

int paxtor_request(paxtor_handle node, const char* key, int64_t timeout_ms,
                   const paxtor_lock_options* options, paxtor_handle* lock) {
  return without_exceptions([&](handle_table& table) {
    required(lock, "lock") = 0;
    *lock = request_lock(table, node, key, timeout_ms, read_options(options));
    return PAXTOR_OK;
  });
}

int paxtor_acquire(paxtor_handle node, const char* key, int64_t timeout_ms,
                   const paxtor_lock_options* options, paxtor_handle* lock) {
  // Other threads must not find a handle in `*lock` that is not held yet.
  paxtor_handle request = 0;
  int status = ::paxtor_request(node, key, timeout_ms, options, lock != nullptr ? &request : lock);
  if (status == PAXTOR_OK)
    status = ::paxtor_wait(request, PAXTOR_FOREVER);
  if (status != PAXTOR_OK && request != 0)
    ::paxtor_release(request);
  if (lock != nullptr)
    *lock = status == PAXTOR_OK ? request : 0;
  return status;
}

int paxtor_wait(paxtor_handle number, int64_t timeout_ms) {
  return without_exceptions([&](handle_table& table) {
    return table.with<handle>(number, [&](handle& target, table_guard& guard) {
      return target.wait(guard, limit_of(timeout_ms));
    });
  });
}

int paxtor_check(paxtor_handle number) {
  return without_exceptions([&](handle_table& table) { return table.check(number); });
}

int paxtor_wait_lost(paxtor_handle lock, int64_t timeout_ms) {
  return without_exceptions([&](handle_table& table) {
    return table.with<lock_handle>(lock, [&](lock_handle& target, table_guard& guard) {
      return target.wait_lost(guard, limit_of(timeout_ms));
    });
  });
}

int paxtor_descriptor(paxtor_handle number, int* descriptor) {
  return without_exceptions([&](handle_table& table) {
    required(descriptor, "descriptor") = -1;
    *descriptor = table.with<handle>(
      number, [](handle& target, table_guard&) { return target.open_descriptor(); });
    return PAXTOR_OK;
  });
}

int paxtor_read_grant(paxtor_handle lock, uint32_t index, paxtor_grant* grant) {
  return without_exceptions([&](handle_table& table) {
    const auto read = table.with<lock_handle>(
      lock, [&](lock_handle& target, table_guard&) { return target.read_grant(index); });
    write_struct(read, required(grant, "grant"), first_grant_size);
    return PAXTOR_OK;
  });
}

int paxtor_release(paxtor_handle number) {
  return without_exceptions([&](handle_table& table) {
    table.release(number);
    return PAXTOR_OK;
  });
}

int paxtor_start_release(paxtor_handle lock, paxtor_handle queue) {
  return without_exceptions([&](handle_table& table) { return table.start_release(lock, queue); });
}

int paxtor_open_queue(paxtor_handle* queue) {
  return without_exceptions([&](handle_table& table) {
    required(queue, "queue") = 0;
    *queue = table.open_queue();
    return PAXTOR_OK;
  });
}

int paxtor_notify(paxtor_handle number, paxtor_handle queue) {
  return without_exceptions([&](handle_table& table) {
    table.notify(number, queue);
    return PAXTOR_OK;
  });
}

int paxtor_read_queue(paxtor_handle queue, paxtor_handle* handles, uint32_t capacity,
                      uint32_t* count) {
  return without_exceptions([&](handle_table& table) {
    required(count, "count") = 0;
    const std::span into{&required(handles, "handles"), capacity};
    *count = table.with<queue_handle>(queue, [&](queue_handle& target, table_guard&) {
      return static_cast<std::uint32_t>(target.read(into));
    });
    return PAXTOR_OK;
  });
}

uint64_t paxtor_thread_caller() {
  // Far from the numbers that a program chooses itself.
  static constinit std::atomic<std::uint64_t> latest{std::uint64_t{1} << 63U};
  static constinit thread_local std::uint64_t own = 0;
  if (own == 0)
    own = ++latest;
  return own;
}

int paxtor_observe(paxtor_handle node, const char* key, uint32_t flags, paxtor_handle* observer) {
  return without_exceptions([&](handle_table& table) {
    required(observer, "observer") = 0;
    check_flags(flags, PAXTOR_JSON_KEYS);
    *observer = table.observe(node, key_of(key, flags));
    return PAXTOR_OK;
  });
}

int paxtor_read_holder(paxtor_handle observer, uint32_t index, paxtor_holder* holder) {
  return without_exceptions([&](handle_table& table) {
    const auto read = table.with<observer_handle>(
      observer, [&](observer_handle& target, table_guard&) { return target.read_holder(index); });
    write_struct(read, required(holder, "holder"), first_holder_size);
    return PAXTOR_OK;
  });
}

const char* paxtor_last_error() {
  return last_error_text.data();
}

} // extern "C"

} // namespace paxtor::c
