#pragma once

/// \file
/// The nodes, locks, observers and queues of this process, by the numbers that the program has.

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "actors/c/embedded_node.hpp"
#include "actors/c/handles.hpp"

namespace paxtor::c {

/// Any thread may call it. Its functions throw `failure`.
class handle_table {
public:
  /// Never destroyed: threads may hold locks while the process exits.
  [[nodiscard]] static handle_table& of_process();

  [[nodiscard]] paxtor_handle join(std::vector<std::string> options);
  [[nodiscard]] paxtor_handle start_join(std::vector<std::string> options);
  void lose_locks(paxtor_handle node);
  void leave(paxtor_handle node);
  /// As `thread_locks::request`. It sets the request's owner.
  [[nodiscard]] paxtor_handle request(paxtor_handle node, actors::thread_request asked,
                                      const session::nested_locks::site* site);
  [[nodiscard]] paxtor_handle observe(paxtor_handle node, const key& observed);
  [[nodiscard]] paxtor_handle open_queue();
  [[nodiscard]] paxtor_handle open_log();
  void notify(paxtor_handle number, paxtor_handle queue);
  [[nodiscard]] int check(paxtor_handle number);
  void release(paxtor_handle number);
  /// As `paxtor_start_release`.
  [[nodiscard]] int start_release(paxtor_handle number, paxtor_handle queue);

  /// Returns `use(handle, guard)`. The handle outlives the call, also if it is released meanwhile.
  template <class Handle, class Use>
  auto with(paxtor_handle number, Use use) {
    table_guard guard{mutex_};
    const auto found = find<Handle>(number);
    return use(*found, guard);
  }

private:
  handle_table() = default;

  template <class Handle>
  [[nodiscard]] std::shared_ptr<Handle> find(paxtor_handle number) const {
    auto found = std::dynamic_pointer_cast<Handle>(find_any(number));
    if (!found)
      throw failure{PAXTOR_INVALID, "this function takes another kind of handle"};
    return found;
  }

  [[nodiscard]] const std::shared_ptr<handle>& find_any(paxtor_handle number) const;
  [[nodiscard]] std::shared_ptr<embedded_node> find_node(paxtor_handle number) const;
  /// Removes the handle, ends it and closes it. Drop the result without the mutex.
  [[nodiscard]] std::shared_ptr<embedded_node> remove(handle& released, table_guard& guard);
  void refuse_lost_threads() const;
  void add_node(paxtor_handle number, std::shared_ptr<embedded_node> node);
  void keep_joining(join_handle& joining, std::vector<std::string> options);
  [[nodiscard]] bool take_log_line(std::uint32_t level, std::string_view text);
  void on_fork_in_child();
  void on_exit();
  void refuse_inherited(paxtor_handle number) const;

  std::mutex mutex_;
  paxtor_handle next_ = 1;
  /// Smaller numbers belong to a process that forked this one.
  paxtor_handle first_own_ = 1;
  /// A node's threads were lost in a fork, and may have held mutexes of OpenSSL, SQLite or ours.
  bool has_lost_threads_ = false;
  std::size_t joining_threads_ = 0;
  /// The latest of `open_log`.
  paxtor_handle log_ = 0;
  std::map<paxtor_handle, std::shared_ptr<embedded_node>> nodes_;
  /// Also of nodes that have left, and still hold locks.
  std::vector<std::weak_ptr<thread_locks>> locks_of_nodes_;
  std::unordered_map<paxtor_handle, std::shared_ptr<handle>> handles_;
  guardian::child_marks marks_;
  const handle_end released_ = make_reason(PAXTOR_INVALID, "this handle was released");
};

} // namespace paxtor::c
