#pragma once

/// \file
/// Memory that a node shares with its guardian. The node writes it without a system call, and the
/// guardian can read it when the node is stopped or dead.

#include <atomic>
#include <cstdint>

#include "net/transport/channel.hpp"

namespace paxtor::guardian {

/// All zero at first.
struct lease_page {
  /// On the lease clock. 0: the node has never had a lease, or cannot lose it (S11).
  std::atomic<std::int64_t> lease_end_ns;
  /// A new lease with owners lasts at least this long.
  std::atomic<std::int64_t> margin_ns;
  /// The owners that must not outlive the lease. Write it after `lease_end_ns`, and read it before.
  std::atomic<std::uint64_t> owners;
  /// The marks of the processes that were started under a held lock. 0 first: there are none.
  std::atomic<std::uint64_t> first_mark;
  std::atomic<std::uint64_t> last_mark;
  /// As `first_mark`, but only for the locks that end with the lease.
  std::atomic<std::uint64_t> first_bounded_mark;
};

/// A mapping of a `lease_page`.
class shared_page {
public:
  /// Makes a new page. ERRORS: throws std::system_error.
  shared_page();
  /// Maps the page behind this descriptor, and owns the descriptor. ERRORS: the same.
  explicit shared_page(int descriptor);
  ~shared_page();
  shared_page(const shared_page&) = delete;
  shared_page& operator=(const shared_page&) = delete;

  [[nodiscard]] int descriptor() const { return file_.fd(); }
  [[nodiscard]] lease_page* operator->() const { return page_; }

private:
  net::channel file_;
  lease_page* page_ = nullptr;
};

} // namespace paxtor::guardian
