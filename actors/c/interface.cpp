// The functions of <paxtor/paxtor.h>. They check their arguments, and turn exceptions into codes.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <exception>
#include <span>
#include <string>
#include <vector>

#include <pthread.h>

#include <paxtor/paxtor.h>

#include "actors/c/handle_table.hpp"

namespace paxtor::c {

namespace {

/// The sizes of the first release. A program may pass no less.
constexpr std::size_t first_options_size = 32 + 2 * sizeof(void*);
constexpr std::size_t first_grant_size = 24;
constexpr std::size_t first_holder_size = 552;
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

key key_of(const char* text, std::uint32_t flags) {
  required(text, "key");
  auto result = (flags & PAXTOR_JSON_KEYS) != 0 ? key::from_text(text) : key{text};
  if (!result.ok())
    throw failure{PAXTOR_INVALID, result.problem()};
  return result;
}

paxtor_handle request_lock(handle_table& table, paxtor_handle node, const char* first_key,
                           std::int64_t timeout_ms, const paxtor_lock_options& given) {
  check_flags(given.flags, PAXTOR_STRICT | PAXTOR_JSON_KEYS);
  std::vector<key> wanted{key_of(first_key, given.flags)};
  for (const auto* more = given.more_keys; more != nullptr && *more != nullptr; ++more)
    wanted.push_back(key_of(*more, given.flags));
  if (given.holders > PAXTOR_SHARED)
    throw failure{PAXTOR_INVALID,
                  "holders is " + std::to_string(given.holders) + ": use 1 to 4096"};
  const lock_options options{.deadline = limit_of(timeout_ms),
                             .kind = (given.flags & PAXTOR_STRICT) != 0 ? ownership::strict
                                                                        : ownership::bounded,
                             .note = given.note != nullptr ? given.note : "",
                             .holders = std::max(static_cast<std::uint32_t>(given.holders), 1U),
                             .lock_delay = std::chrono::milliseconds{given.lock_delay_ms}};
  return table.request(node, wanted, options, given.caller);
}

static_assert(PAXTOR_SHARED == shared);

} // namespace

// With C linkage, these are the functions of the header, whatever their namespace.
extern "C" {

int paxtor_join(const char* const* options, paxtor_handle* node) {
  return without_exceptions([&](handle_table& table) {
    required(node, "node") = 0;
    *node = table.join(options);
    return PAXTOR_OK;
  });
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
