#include "tools/state/state_answers.hpp"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include <paxtor/admin.hpp>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

/// By the id of the message.
using saved_answers = std::map<std::string, blob>;

saved_answers read_answers(client& node, const stored_state& receiver,
                           std::chrono::milliseconds patience) {
  constexpr auto prefix = registry::inbox_prefix;
  saved_answers answers;
  auto page = ask_cluster<std::optional<stored_state>>(node, patience, [&](auto* self) {
    return admin{node.api()}.get_state(self, state_kind::singleton,
                                       nlohmann::json::parse(receiver.key), {.deadline = patience});
  });
  while (page) {
    for (const auto& [name, bytes] : page->parts)
      if (session::stored_row row; name.starts_with(prefix) && paxtor::decode(bytes, row))
        answers.emplace(name.substr(prefix.size()), std::move(row.content));
    if (page->next_part.empty() || page->next_part.substr(0, prefix.size()) > prefix)
      break;
    page = ask_cluster<std::optional<stored_state>>(node, patience, [&](auto* self) {
      return admin{node.api()}.get_state_page(self, *page, {.deadline = patience});
    });
  }
  return answers;
}

} // namespace

void hand_answers_to_senders(client& node, const std::vector<stored_state>& receivers,
                             std::chrono::milliseconds patience) {
  std::map<std::string, saved_answers> by_receiver;
  for (const auto& receiver : receivers)
    if (receiver.kind == state_kind::singleton && receiver.extended)
      if (auto answers = read_answers(node, receiver, patience); !answers.empty())
        by_receiver.emplace(receiver.key, std::move(answers));
  if (by_receiver.empty())
    return;

  const message_source source{node, patience};
  const auto hand_over = [&](const listed_sender& sender) {
    session::message_order order{session::message_order::kind::keep_answers};
    for (const auto& listed : sender.messages) {
      const auto& message = listed.message;
      const auto answers = by_receiver.find(message.receiver);
      if (message.answered || message.answer || answers == by_receiver.end())
        continue;
      if (const auto answer = answers->second.find(message.id); answer != answers->second.end()) {
        order.ids.emplace(listed.name, message.id);
        order.answers.insert(*answer);
      }
    }
    try {
      (void)source.carry_out(sender, order, false);
    } catch (const failure& error) {
      // As with a sender on a host of 0.4.0. That must not keep anybody from erasing data.
      mention("warning: messages that have run may run again after the erase; see paxtor messages "
              "--from "
              + printable(registry::brief(sender.state.key)) + " (" + error.what() + ")");
    }
    return true;
  };
  progress_reporter progress;
  source.for_each({}, hand_over, [&progress](std::size_t) {
    progress.step("looking for the senders of its latest messages");
    return true;
  });
}

} // namespace paxtor::tools
