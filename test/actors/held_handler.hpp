#pragma once

#include <atomic>

/// Lets a test keep an actor inside a handler, so that its mailbox fills.
namespace test::held_handler {

inline std::atomic<bool> is_held = false;

/// Blocks until the next `release`.
inline void hold() {
  is_held = true;
  is_held.wait(true);
}

inline void release() {
  is_held = false;
  is_held.notify_all();
}

} // namespace test::held_handler
