#include "libpaxtor/session/voter/kept_requests.hpp"

#include <utility>
#include <variant>

#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

namespace {

bool is_worth_keeping(const node_message& message) {
  const auto* batch = std::get_if<submit>(&message);
  if (batch == nullptr)
    return !std::holds_alternative<voter_report>(message);
  registry::command command;
  return batch->commands.size() == 1 && decode(batch->commands.front(), command)
         && std::holds_alternative<registry::open_session>(command);
}

} // namespace

void kept_requests::keep(time_point now, const node_frame& frame) {
  const bool has_room = requests_.size() < max_nodes || requests_.contains(frame.from);
  if (has_room && is_worth_keeping(frame.what))
    requests_.insert_or_assign(frame.from, request{now, frame});
}

void kept_requests::expire(time_point now) {
  std::erase_if(requests_,
                [this, now](const auto& kept) { return now - kept.second.arrived > keep_for_; });
}

std::vector<node_frame> kept_requests::take(time_point now) {
  expire(now);
  std::vector<node_frame> frames;
  frames.reserve(requests_.size());
  for (auto& [node, kept] : std::exchange(requests_, {}))
    frames.push_back(std::move(kept.frame));
  return frames;
}

} // namespace paxtor::session
