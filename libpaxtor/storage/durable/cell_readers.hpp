#pragma once

/// \file
/// The pool of connections through which threads read `state.db`.

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <type_traits>
#include <utility>

#include "libpaxtor/storage/durable/cell_tables.hpp"

namespace paxtor::storage {

/// Any thread may use it. A read waits only while other reads use all connections.
class cell_readers {
public:
  void add(std::unique_ptr<cell_tables> tables) {
    const std::lock_guard lock{mutex_};
    readers_.push_back({std::move(tables)});
  }

  /// Returns `query(tables)`, or an empty result if the pool has no connection yet.
  template <class Query>
  std::invoke_result_t<Query, cell_tables&> read(Query query) {
    const auto give_back = [this](reader* used) {
      const std::lock_guard lock{mutex_};
      used->ticket = 0;
      returned_.notify_all();
    };
    const std::unique_ptr<reader, decltype(give_back)> borrowed{borrow(), give_back};
    if (!borrowed)
      return {};
    return query(*borrowed->tables);
  }

  /// Waits until the reads that run now have ended. It does not delay later ones.
  void await_running_reads() {
    std::unique_lock lock{mutex_};
    const auto running = [last = last_ticket_](const reader& candidate) {
      return candidate.ticket != 0 && candidate.ticket <= last;
    };
    returned_.wait(lock, [&] { return std::none_of(readers_.begin(), readers_.end(), running); });
  }

private:
  struct reader {
    std::unique_ptr<cell_tables> tables;
    /// The number of the read that uses it. 0: it is idle.
    std::uint64_t ticket = 0;
  };

  reader* borrow() {
    std::unique_lock lock{mutex_};
    while (!readers_.empty()) {
      for (auto& candidate : readers_) {
        if (candidate.ticket == 0) {
          candidate.ticket = ++last_ticket_;
          return &candidate;
        }
      }
      returned_.wait(lock);
    }
    return nullptr;
  }

  std::mutex mutex_;
  std::condition_variable returned_;
  std::list<reader> readers_;
  std::uint64_t last_ticket_ = 0;
};

} // namespace paxtor::storage
