#pragma once

/// \file
/// Many requests at once, for commands that work through long lists.

#include <vector>

#include <caf/expected.hpp>
#include <caf/scoped_actor.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::tools {

/// Sends `ask(self, item)` for all items, and then waits for the answers. Returns them in the order
/// of the items. REQUIRES: each request has a deadline.
template <class Answer, class Items, class Ask>
[[nodiscard]] std::vector<caf::expected<Answer>> ask_all(client& node, const Items& items,
                                                         Ask ask) {
  caf::scoped_actor self{node.system()};
  std::vector<decltype(ask(self, *items.begin()))> requests;
  requests.reserve(items.size());
  for (const auto& item : items)
    requests.push_back(ask(self, item));
  std::vector<caf::expected<Answer>> answers;
  answers.reserve(requests.size());
  for (auto& request : requests)
    request.receive([&](const Answer& answer) { answers.emplace_back(answer); },
                    [&](const caf::error& error) { answers.emplace_back(error); });
  return answers;
}

} // namespace paxtor::tools
