#pragma once

/// \file
/// Judges the maps, named alarms and durable messages of singletons by what the log has saved.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "test/sim/state_checker.hpp"

namespace paxtor::sim {

/// A *deed* is one thing that a handler has done. An instance saves the number of its last deed in
/// this row, and each deed knows the one before. So each save tells which deeds it has made true.
inline const std::string deed_row{"map:deeds\0last", 14};
/// A request has the number of the deed that has sent it as its `answer_id`, in decimal.
using deed_id = std::uint64_t;

/// - C12: an instance begins with the map of the turn whose value it has.
/// - C13: an alarm that was set rings once at most.
/// - C14, C15: a message takes effect only after it was saved, once, and after the one before. Its
///   answer takes effect once, and is the one that the receiver has saved.
/// - C17: a request (a message or a job) has one outcome, which is saved when its row is settled.
///   One that "has not run" never takes effect, before or after. A message may be overtaken only if
///   it is given up, and may run after that only if its outcome is unknown or it was erased.
/// - An imported message gets another outcome, and may run again and out of order. But it "has not
///   run" only if that holds for the time before the import too.
/// - C19: a one-way message may leave the outbox with any save after its answer.
/// - C20: an erase that does not warn lets no message take effect a second time.
/// - C22: a refused message is kept as a new request, which runs only after an operator's retry.
class row_checker {
public:
  using map_content = std::map<std::string, std::string>;

  struct deed {
    enum class kind : std::uint8_t {
      sent,
      received,
      alarm_set,
      rang,
      // The outcomes of a request. `erased` is an operator's order, which no handler hears of.
      answered,
      not_run,
      unknown,
      erased,
      /// As `sent`, for the copy of a refused message. It has no message before it.
      kept,
    };

    kind what = kind::sent;
    /// sent: the message before it that the outbox has for the same receiver. received and the
    /// outcomes: the request. rang: the deed that has set the alarm.
    deed_id about = 0;
    /// answered: the deed that its answer names. 0: it names none.
    deed_id answer = 0;
    deed_id parent = 0;
  };

  [[nodiscard]] deed_id did(const deed& done);
  [[nodiscard]] verdict saved(cluster_id cluster, const cell_change& change);
  /// A thread takes the job. That counts at once, because no crash undoes it.
  [[nodiscard]] verdict job_begins(cluster_id cluster, deed_id job);
  /// The sender of a one-way message has its answer. No deed says so, and a crash may undo it.
  void hears_answer(deed_id message) { heard_answers_.insert(message); }
  /// An operator orders a retry. A crash may undo that too.
  void retries(deed_id message) { retried_.insert(message); }

  /// The map after this turn. It is empty until the turn's owner changes it.
  [[nodiscard]] map_content& map_after(turn_id state) { return maps_[state]; }

  /// The answers and named alarms that were saved.
  [[nodiscard]] std::uint64_t effects_checked() const { return effects_; }
  /// The outcomes that were saved in place of an answer.
  [[nodiscard]] std::uint64_t given_up() const { return given_up_; }

private:
  /// What has become of a request in one cluster.
  struct fate {
    /// Set when a receiver has saved its effect.
    std::optional<state_checker::place> receiver;
    bool job_has_begun = false;
    bool is_withdrawn = false;
    /// A later message has taken effect before it.
    bool is_overtaken = false;
    bool is_imported = false;
    std::optional<deed::kind> outcome;
  };

  /// A cell since an operator last erased it.
  struct cell_history {
    /// The messages that it has received, and the alarms that have rung.
    std::set<deed_id> taken;
    /// Its requests without an outcome: as its deeds say, and as the rows of its outbox say.
    std::set<deed_id> open_requests;
    std::map<std::string, deed_id> open_rows;
  };

  [[nodiscard]] verdict judge(const state_checker::place& where, deed_id id);
  /// These two return what is wrong, or null.
  [[nodiscard]] const char* judge_receipt(const state_checker::place& where, deed_id message);
  [[nodiscard]] const char* judge_outcome(const state_checker::place& where, const deed& done);
  void on_imported(const state_checker::place& where, const registry::cell_parts& written);
  [[nodiscard]] verdict judge_outbox(const state_checker::place& where,
                                     const registry::cell_parts& written);

  std::vector<deed> deeds_{1};
  std::map<turn_id, map_content> maps_;
  std::set<std::pair<cluster_id, deed_id>> saved_;
  std::map<std::pair<cluster_id, deed_id>, fate> fates_;
  /// Of all clusters, because a restored one has the saves of another.
  std::set<deed_id> heard_answers_;
  std::set<deed_id> retried_;
  std::map<state_checker::place, cell_history> cells_;
  std::uint64_t effects_ = 0;
  std::uint64_t given_up_ = 0;
};

} // namespace paxtor::sim
