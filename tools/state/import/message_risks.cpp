#include "tools/state/import/message_risks.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/message_order.hpp"

namespace paxtor::tools {

namespace {

/// By id.
std::map<std::string, session::outgoing_message> waiting_messages_of(const stored_state& state) {
  std::map<std::string, session::outgoing_message> found;
  if (state.wake_at)
    for (const auto& [name, message] : session::messages_of(state))
      if (message.is_waiting())
        found.emplace(message.id, message);
  return found;
}

/// By the ids of the messages that have run. A host of 0.4.0 has saved no sender.
std::map<std::string, std::string> senders_of_answers(const stored_state& state) {
  std::map<std::string, std::string> found;
  for (const auto& [name, bytes] : state.parts)
    if (session::stored_answer answer; name.starts_with(registry::inbox_prefix)
                                       && paxtor::decode(bytes, answer)
                                       && answer.content.view() != session::withdrawn_answer)
      found.emplace(name.substr(registry::inbox_prefix.size()), answer.sender);
  return found;
}

class message_judge {
public:
  message_judge(const stored_state& before, const replacement& context)
      : context_(context),
        goes_back_(before.version != 0 && context.file_version <= before.version) {}

  void on_returning(const session::outgoing_message& message) {
    message_risk risk{"runs_again", message, "comes back, and may run again"};
    if (message.is_job())
      return risks.push_back(std::move(risk));
    const auto& receiver = end_of(message.receiver);
    // A receiver forgets a message only after its sender has saved the answer.
    const bool may_have_forgotten =
      receiver.version == 0U ? goes_back_
                             : receiver.version.value_or(UINT64_MAX) > context_.file_version;
    // A sender that has gone on is about to let its receiver forget the answer.
    const bool keeps_answer = receiver.answered.contains(message.id)
                              && (!goes_back_ || receiver.from == source::other_moment);
    if (receiver.from != source::same_moment && may_have_forgotten && !keeps_answer)
      add(std::move(risk), message.receiver, receiver);
  }

  void on_dropped(const session::outgoing_message& message) {
    message_risk risk{"dropped", message, "is dropped, and may never run"};
    if (message.is_job()) {
      if (goes_back_ || context_.is_edited)
        risks.push_back(std::move(risk));
      return;
    }
    const auto& receiver = end_of(message.receiver);
    if (receiver.from == source::same_moment) {
      if (context_.is_edited)
        risks.push_back(std::move(risk));
    } else if (receiver.answered.contains(message.id)) {
      risk.text = "is dropped, but has run, and keeps its effect";
      if (goes_back_)
        add(std::move(risk), message.receiver, receiver);
    } else if (goes_back_) {
      // It is undone with the change that has sent it, so no other key helps.
      risks.push_back(std::move(risk));
    } else {
      add(std::move(risk), message.receiver, receiver);
    }
  }

  void on_forgotten(const std::string& key, std::vector<std::string> ids) {
    const auto& sender = end_of(key);
    // A newer state has the effects, and only a sender that still waits can repeat them.
    if (!goes_back_)
      std::erase_if(
        ids, [&](const std::string& id) { return sender.version && !sender.waiting.contains(id); });
    if (sender.from == source::same_moment || ids.empty())
      return;
    add({goes_back_ ? "loses_effect" : "runs_again", std::nullopt,
         "it forgets " + std::to_string(ids.size())
           + (ids.size() == 1 ? " durable message" : " durable messages")
           + (goes_back_ ? ", whose effect may be lost" : ", which may run again")},
        key, sender);
  }

  std::vector<message_risk> risks;

private:
  using source = message_end::source;

  /// A file may hold any bytes in place of a key.
  [[nodiscard]] const message_end& end_of(const std::string& key) const {
    const auto parsed = term::parse(key);
    return parsed ? context_.find_end(parsed->text()) : nameless_;
  }

  void add(message_risk risk, const std::string& key, const message_end& other) {
    risk.breaks_exactly_once = true;
    if (&other != &nameless_) {
      risk.text += ", because " + registry::brief(key)
                   + (other.from == source::missing ? " is missing from the file"
                      : other.from == source::kept  ? " keeps its state"
                                                    : " is from another point in time");
      if (other.from != source::kept)
        risk.missing_key = key;
    }
    risks.push_back(std::move(risk));
  }

  const replacement& context_;
  /// False if the file is ahead of the cluster, as in a rebuild.
  bool goes_back_;
  message_end nameless_;
};

} // namespace

message_end message_end_of(message_end::source from, const stored_state& state) {
  message_end end{from, state.version};
  for (const auto& [id, sender] : senders_of_answers(state))
    end.answered.insert(id);
  for (const auto& [id, message] : waiting_messages_of(state))
    end.waiting.insert(id);
  return end;
}

std::vector<message_risk> message_risks(const stored_state& before, const stored_state& after,
                                        const replacement& context) {
  message_judge judge{before, context};
  auto dropped = waiting_messages_of(before);
  for (const auto& [id, message] : waiting_messages_of(after))
    if (dropped.erase(id) == 0)
      judge.on_returning(message);
  for (const auto& [id, message] : dropped)
    judge.on_dropped(message);
  std::map<std::string, std::vector<std::string>> forgotten;
  for (const auto& [id, sender] : senders_of_answers(before))
    if (!after.parts.contains(std::string{registry::inbox_prefix} + id))
      forgotten[sender].push_back(id);
  for (auto& [sender, ids] : forgotten)
    judge.on_forgotten(sender, std::move(ids));
  return std::move(judge.risks);
}

} // namespace paxtor::tools
