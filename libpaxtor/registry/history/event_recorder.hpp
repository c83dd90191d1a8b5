#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// None: it is not known.
[[nodiscard]] std::optional<wall_time> wall_time_of(std::uint64_t unix_ms);

/// Tells people what the log does: who got a lock, who has ended, when. Owned by the machine; its
/// state is part of the image, so that all voters tell the same.
///
/// Nobody reads thousands of grants a second. So ends and grants of locks that are held for less
/// than `lasting_ms` share a budget, by the log's time, and ends of others have a larger one. What
/// exceeds them is counted, at the cost of an addition.
///
/// I66 no rule reads the time or what is told: the same log without them makes the same state, but
///     for the times and the notes themselves.
class event_recorder {
public:
  /// Longer than this: somebody may want to know.
  static constexpr std::uint64_t lasting_ms = 1000;
  /// What is told at once after a quiet time, and what each stamp adds: ten come in a second.
  static constexpr std::uint64_t most_grants = 500;
  static constexpr std::uint64_t grants_per_stamp = 50;
  static constexpr std::uint64_t most_lasting = 10000;
  static constexpr std::uint64_t lasting_per_stamp = 200;

  /// REQUIRES: `who` lives as long as this.
  explicit event_recorder(const sessions& who) : who_(who) {}
  event_recorder(const event_recorder&) = delete;
  event_recorder& operator=(const event_recorder&) = delete;

  /// The clock of the leader, as it stands in the log: milliseconds since 1970.
  void time_is(std::uint64_t unix_ms);
  /// As of the last stamp; 0: no leader has told the time yet, and no event is told.
  [[nodiscard]] std::uint64_t now() const { return now_; }

  /// What follows is caused by this entry.
  void begin(index at) {
    at_ = at;
    part_ = 0;
    because(end_reason::exited, {});
  }
  /// What ends from here on in this entry, ends so.
  void because(end_reason reason, std::string_view detail) {
    reason_ = reason;
    detail_ = detail;
  }

  /// A lock was granted that was asked for at `asked`. True: that is told, so its end will be, too.
  [[nodiscard]] bool granted(const std::string& key, owner_id who, std::string_view note,
                             std::uint64_t asked) {
    if (now_ == 0)
      return false;
    count();
    if (grants_ == 0)
      return false;
    --grants_;
    tell_granted(key, who, note, asked);
    return true;
  }

  /// The lock that was granted by the entry `grant`, at `since`.
  void freed(const std::string& key, owner_id who, std::string_view note, std::uint64_t grant,
             std::uint64_t since, bool told) {
    if (now_ == 0)
      return;
    count();
    if (now_ >= since + lasting_ms ? take_lasting() : told)
      tell_freed(key, who, note, grant, since);
  }

  /// An event of a singleton. `detail`: why it could not be started, or is quarantined.
  void add(event_kind kind, const term& name, const singleton& what, std::string_view detail = {});
  /// node_joined or node_ended.
  void add(event_kind kind, const session& who);
  void elected(ballot by);
  void voters_are(std::string names);
  /// S6. `caller` is not valid() if the node has no session.
  void called(const record_call& call, session_id caller);
  /// C17. It is recorded even when the budget is spent.
  void ordered(const record_order& order, session_id caller);

  /// False: events are counted as ever, but not made. For who wants the state alone.
  void tell(bool on) { telling_ = on; }
  [[nodiscard]] bool tells() const { return telling_; }
  /// Adds what this entry has caused.
  void take(std::vector<told_event>& to) {
    if (out_.empty())
      return;
    std::move(out_.begin(), out_.end(), std::back_inserter(to));
    out_.clear();
  }

  /// The place of the last event that was told: index and part.
  [[nodiscard]] std::pair<std::uint64_t, std::uint64_t> last() const {
    return {told_at_.value, told_part_};
  }

  void save(image_writer& out) const;
  void load(image_reader& in);

private:
  void count() {
    ++number_;
    ++dropped_;
    ++part_;
  }
  [[nodiscard]] bool take_lasting() {
    if (lasting_ == 0)
      return false;
    --lasting_;
    return true;
  }
  /// One that is always told, if the budget lets it. Null: it is not.
  event* add(event_kind kind);
  /// One that is told. Null: nobody wants to hear it here.
  event* make(event_kind kind);
  void end(event& what, std::uint64_t since) const;
  [[nodiscard]] owner_info describe(owner_id who, std::string_view note) const;
  void tell_granted(const std::string& key, owner_id who, std::string_view note,
                    std::uint64_t asked);
  void tell_freed(const std::string& key, owner_id who, std::string_view note, std::uint64_t grant,
                  std::uint64_t since);

  const sessions& who_;
  // In the image.
  std::uint64_t now_ = 0;
  std::uint64_t number_ = 0;
  std::uint64_t dropped_ = 0;
  index told_at_;
  std::uint64_t told_part_ = 0;
  std::uint64_t grants_ = most_grants;
  std::uint64_t lasting_ = most_lasting;
  // Of the entry at hand.
  index at_;
  std::uint64_t part_ = 0;
  end_reason reason_ = end_reason::exited;
  std::string_view detail_;
  bool telling_ = true;
  std::vector<told_event> out_;
};

} // namespace paxtor::registry
