#pragma once

/// \file
/// Scripts for the handlers of a durable singleton, and a model of what the manual promises for
/// them. The model knows nothing of saves, instances or hosts.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/reports.hpp>

namespace test::scripted {

/// The singleton's state.
struct journal {
  std::vector<int> entries;
  std::string ballast;
  nlohmann::json nested;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(journal, entries, ballast, nested)

/// More than all idempotency keys that the same save may free.
inline constexpr std::size_t ballast_bytes = 16'000;

enum class verb : std::uint8_t {
  append,
  edit_nothing,
  grow,
  erase,
  set_alarm,
  cancel_alarm,
  /// A side effect outside the state, in `after_save`.
  publish,
  append_after_save,
  append_in_then,
  /// These two block until the host crashes, the first time that they run.
  stall,
  stall_after_save,
  /// By its number, it calls `quit`, or sends the actor an error or an exit message.
  quit,
  retire,
  return_error,
  throw_exception,
  throw_after_save,
  /// Makes the state too deep to be saved.
  nest,
};

struct step {
  verb action = verb::append;
  /// Unique in a program.
  int number = 0;
  paxtor::wall_time due{};
};

/// The calls of one handler.
using script = std::vector<step>;

inline bool has(const script& steps, verb action) {
  return std::any_of(steps.begin(), steps.end(),
                     [action](const step& next) { return next.action == action; });
}

inline std::string text_of(const script& steps) {
  constexpr std::array names{"append",
                             "edit_nothing",
                             "grow",
                             "erase",
                             "set_alarm",
                             "cancel_alarm",
                             "publish",
                             "append_after_save",
                             "append_in_then",
                             "stall",
                             "stall_after_save",
                             "quit",
                             "retire",
                             "return_error",
                             "throw_exception",
                             "throw_after_save",
                             "nest"};
  std::string text;
  for (const auto& [action, number, due] : steps) {
    text += names.at(static_cast<std::size_t>(action));
    text +=
      '(' + (action == verb::set_alarm ? paxtor::to_string(due) : std::to_string(number)) + ") ";
  }
  return text;
}

/// A handler replies with this text.
inline std::string text_of(const journal& state, std::optional<paxtor::wall_time> alarm) {
  return nlohmann::json(state.entries).dump() + ", ballast " + std::to_string(state.ballast.size())
         + ", alarm " + (alarm ? paxtor::to_string(*alarm) : "none");
}

/// All that the cluster keeps for one singleton.
struct model {
  journal state;
  std::optional<paxtor::wall_time> alarm;
  /// False: no value may be stored. True: a default value may be stored or not.
  bool edited = false;
  /// The stored value has a field that `journal` lacks.
  bool has_unknown_field = false;
  /// An operator has stopped the singleton, and no message has come since.
  bool stopped = false;
  /// By idempotency key.
  std::map<std::string, std::string> replies;

  /// Returns the reply to a message, or the name of its error. Appends its side effects to
  /// `published`. `key` may be empty.
  std::string handle(const script& steps, std::vector<int>& published,
                     const std::string& key = {}) {
    stopped = false;
    if (replies.contains(key))
      return replies.at(key);
    if (has(steps, verb::throw_exception))
      return "thrown";
    if (has(steps, verb::nest))
      return "invalid";
    for (const auto& next : steps)
      apply(next);
    auto reply = has(steps, verb::return_error) ? "returned" : text_of(state, alarm);
    if (!key.empty())
      replies.emplace(key, reply);
    for (const auto& next : steps) {
      if (next.action == verb::publish)
        published.push_back(next.number);
      if (next.action == verb::append_after_save || next.action == verb::append_in_then)
        edit().entries.push_back(next.number);
    }
    return reply;
  }

  void ring(const script& steps, std::vector<int>& published) {
    alarm.reset();
    handle(steps, published);
  }

private:
  journal& edit() {
    edited = true;
    return state;
  }

  void apply(const step& next) {
    switch (next.action) {
      case verb::append:
        edit().entries.push_back(next.number);
        break;
      case verb::edit_nothing:
        edit();
        break;
      case verb::grow:
        edit().ballast.append(ballast_bytes, 'x');
        break;
      case verb::erase:
        state = {};
        alarm.reset();
        edited = has_unknown_field = false;
        break;
      case verb::set_alarm:
        alarm = next.due;
        break;
      case verb::cancel_alarm:
        alarm.reset();
        break;
      default:
        break;
    }
  }
};

} // namespace test::scripted
