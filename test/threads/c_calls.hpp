#pragma once

/// \file
/// Short forms of the C functions.

#include <cstdint>
#include <filesystem>
#include <set>
#include <string_view>

#include "test/threads/support.hpp"

namespace paxtor::thread_tests {

inline paxtor_lock_options defaults() {
  paxtor_lock_options options{};
  options.size = sizeof options;
  return options;
}

inline paxtor_handle acquire(const node& member, const char* key,
                             const paxtor_lock_options& options = defaults()) {
  paxtor_handle lock = 0;
  const int status = paxtor_acquire(member.native_handle(), key, patience_ms, &options, &lock);
  INFO(std::string{paxtor_last_error()});
  REQUIRE(status == PAXTOR_OK);
  return lock;
}

inline paxtor_handle request(const node& member, const char* key) {
  paxtor_handle lock = 0;
  REQUIRE(paxtor_request(member.native_handle(), key, PAXTOR_FOREVER, nullptr, &lock) == PAXTOR_OK);
  return lock;
}

/// Releases what it gets.
inline int attempt(const node& member, const char* key, std::int64_t timeout_ms,
                   const paxtor_lock_options& options = defaults()) {
  paxtor_handle lock = 77;
  const int status = paxtor_acquire(member.native_handle(), key, timeout_ms, &options, &lock);
  CHECK((status == PAXTOR_OK ? paxtor_release(lock) == PAXTOR_OK : lock == 0));
  return status;
}

/// As `attempt` without a wait. A stalled machine may let that time out, so it asks again then.
inline int try_once(const node& member, const char* key,
                    const paxtor_lock_options& options = defaults()) {
  int status = PAXTOR_UNREACHABLE;
  for (int tries = 0; tries < 100 && status == PAXTOR_UNREACHABLE; ++tries)
    status = attempt(member, key, 0, options);
  return status;
}

inline paxtor_grant grant_of(paxtor_handle lock, std::uint32_t index = 0) {
  paxtor_grant grant{sizeof(paxtor_grant), 0, 0, 0};
  REQUIRE(paxtor_read_grant(lock, index, &grant) == PAXTOR_OK);
  return grant;
}

inline int descriptor_of(paxtor_handle handle) {
  int descriptor = -1;
  REQUIRE(paxtor_descriptor(handle, &descriptor) == PAXTOR_OK);
  return descriptor;
}

/// Takes reports until one satisfies `wanted`.
template <class Predicate>
paxtor_holder await_report(paxtor_handle observer, Predicate wanted) {
  paxtor_holder holder{};
  holder.size = sizeof holder;
  do {
    REQUIRE(paxtor_wait(observer, patience_ms) == PAXTOR_OK);
    REQUIRE(paxtor_read_holder(observer, 0, &holder) == PAXTOR_OK);
  } while (!wanted(holder));
  return holder;
}

inline bool last_error_has(std::string_view part) {
  return std::string_view{paxtor_last_error()}.find(part) != std::string_view::npos;
}

inline std::set<std::string> entries_of(const char* folder) {
  std::set<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator{folder})
    names.insert(entry.path().string());
  return names;
}

} // namespace paxtor::thread_tests
