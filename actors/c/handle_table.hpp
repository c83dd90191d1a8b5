#pragma once

/// \file
/// The nodes, locks and observers of this process, by the numbers that the program has.

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "actors/c/handles.hpp"

namespace paxtor::c {

/// Any thread may call it. Its functions throw `failure`.
class handle_table {
public:
  /// Never destroyed: threads may hold locks while the process exits.
  [[nodiscard]] static handle_table& of_process();

  [[nodiscard]] paxtor_handle join(const char* const* options);
  void leave(paxtor_handle node);
  [[nodiscard]] paxtor_handle request(paxtor_handle node, const std::vector<key>& wanted,
                                      const lock_options& options, std::uint64_t caller);
  [[nodiscard]] paxtor_handle observe(paxtor_handle node, const key& observed);
  [[nodiscard]] int check(paxtor_handle number);
  void release(paxtor_handle number);

  /// Returns `use(handle, guard)`. The handle outlives the call, also if it is released meanwhile.
  template <class Handle, class Use>
  auto with(paxtor_handle number, Use use) {
    table_guard guard{mutex_};
    const auto found = std::dynamic_pointer_cast<Handle>(find(number).target);
    if (!found)
      throw failure{PAXTOR_INVALID, "this function takes another kind of handle"};
    return use(*found, guard);
  }

private:
  /// A node, a caller, a key, and a lock that this caller has requested for the key.
  using claim = std::tuple<paxtor_handle, std::uint64_t, std::string, paxtor_handle>;

  struct entry {
    std::shared_ptr<handle> target;
    std::vector<claim> claims{};
  };

  handle_table() = default;

  void on_fork_in_child();
  void refuse_inherited(paxtor_handle number) const;
  void refuse_self_deadlock(paxtor_handle node, const lock_handle& lock, std::uint64_t caller);
  [[nodiscard]] std::shared_ptr<embedded_node> find_node(paxtor_handle number) const;
  [[nodiscard]] entry& find(paxtor_handle number);
  paxtor_handle start(entry added);

  std::mutex mutex_;
  paxtor_handle next_ = 1;
  /// Smaller numbers belong to a process that forked this one.
  paxtor_handle first_own_ = 1;
  /// A node's threads were lost in a fork, and may have held mutexes of OpenSSL, SQLite or ours.
  bool has_lost_threads_ = false;
  std::map<paxtor_handle, std::shared_ptr<embedded_node>> nodes_;
  std::map<paxtor_handle, entry> handles_;
  std::set<claim> claims_;
};

} // namespace paxtor::c
