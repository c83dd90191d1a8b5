#pragma once

/// \file
/// A node's guardian, as the node sees it: the secret that its certificate will show, and a thread
/// that keeps one guardian running.

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <nlohmann/json.hpp>

#include <sys/types.h>

#include "actors/config/plan.hpp"
#include "actors/guardian/guardian_program.hpp"
#include "libpaxtor/base/ids.hpp"
#include "net/guardian/lease_page.hpp"
#include "net/guardian/orders.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// 32 random bytes; empty if the system has none to give.
[[nodiscard]] std::string make_secret();

struct guardian_setup {
  std::string node_name;
  /// As in node_options; empty: look for it.
  std::string program;
  /// All voters but this node.
  std::vector<plan::voter> voters;
  net::tls_files tls;
  /// As node_options::guardian_awaits.
  std::vector<int> awaits;
  /// F10. Null: the guardian knows nothing of the lease.
  std::shared_ptr<guardian::shared_page> page;
};

/// How a node's stay has ended, as far as its guardian is concerned.
enum class stay_end : std::uint8_t {
  /// The session was closed in good order. The guardian has nothing to report, and ends.
  closed,
  /// All owners have ended, but the cluster has not heard that. The guardian reports it, and ends.
  unheard,
  /// Owners may live. The guardian stays until this process ends, and reports that.
  open,
};

/// Sleeps unless the guardian has something to say. If the guardian ends first, another is started.
///
/// I43 at most one guardian of a node runs, and none after a stay has `closed`.
class guardian_keeper {
public:
  /// Null with `why` if there can be no guardian.
  [[nodiscard]] static std::unique_ptr<guardian_keeper> make(guardian_setup setup,
                                                             std::string& why);
  explicit guardian_keeper(guardian_setup setup);
  /// As `stop` with `open`.
  ~guardian_keeper();
  guardian_keeper(const guardian_keeper&) = delete;
  guardian_keeper& operator=(const guardian_keeper&) = delete;

  /// The SHA-256 of the secret: what the session is opened with.
  [[nodiscard]] std::string seal() const;
  [[nodiscard]] const std::string& secret() const { return secret_; }

  void start(node_id self);
  /// Waits until the first guardian runs and has its orders, or until it is clear that none will.
  /// Returns why none runs, or "". Without `awaits`, it is no child of this process by then.
  [[nodiscard]] std::string await_first_start(std::chrono::milliseconds patience) const;

  /// These are the voters from now on, all but this node: the guardian is told.
  void voters_are(std::vector<plan::voter> voters);

  /// From now on this node may hold strict locks that no other proof can free: if it dies, its
  /// guardian tells the cluster however long that is away.
  void has_strict_owners();
  /// F10: starts a guardian even while this node is the only voter. It waits as
  /// `await_first_start`.
  void cover_children(std::chrono::milliseconds patience);

  /// R9: the guardian's certificate will name this singleton. It allocates nothing and takes no
  /// lock, since the process has crashed.
  void name_culprit(std::uint64_t culprit_hash) const;

  /// After `closed`, the guardian is gone when this returns. Only the first call counts.
  void stop(stay_end how);

  /// Of the guardian that lives now.
  [[nodiscard]] std::optional<pid_t> pid() const;
  [[nodiscard]] nlohmann::json status() const;

private:
  using clock = std::chrono::steady_clock;

  void run();
  void start_one();
  void hear();
  void lost();
  /// Takes over what `voters_are` said. True if that is news.
  [[nodiscard]] bool take_voters();
  /// Asks the resolver for all voters' hosts, and waits for none.
  void look_up();
  void look_up_again();
  /// Tells the guardian what is new. False: it does not read now, and must be told later.
  bool tell();
  /// The voters whose hosts were found.
  [[nodiscard]] std::vector<guardian::voter_address> found() const;
  [[nodiscard]] std::string order() const;

  guardian_setup setup_;
  net::logger log_;
  std::string secret_;
  node_id self_;
  struct inbox;
  std::shared_ptr<inbox> inbox_;
  /// The socket of `child_`, for other threads. -1: there is none.
  std::atomic<int> child_socket_ = -1;

  // The thread's.
  std::unique_ptr<guardian_child> child_;
  /// So `child_` has taken its first order.
  bool has_reported_ = false;
  std::vector<guardian::voter_address> told_;
  std::string last_order_;
  net::channel memory_;
  clock::time_point started_at_{};
  clock::time_point next_try_{};
  clock::time_point looked_up_at_{};
  std::chrono::milliseconds backoff_{0};
  std::string last_problem_;
  std::vector<plan::voter> voters_;

  mutable std::mutex mutex_;
  mutable std::condition_variable tried_signal_;
  bool tried_ = false;
  /// Why the first starts have failed.
  std::string start_problem_;
  bool strict_ = false;
  bool covers_children_ = false;
  /// What setup or `voters_are` said last.
  std::vector<plan::voter> given_;
  bool stopping_ = false;
  stay_end end_ = stay_end::open;
  pid_t pid_ = -1;
  std::uint64_t starts_ = 0;
  guardian::report last_;
  std::thread thread_;
};

} // namespace paxtor::actors
