#include "libpaxtor/session/durable/inbox.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/term.hpp"

namespace paxtor::session {

namespace {

constexpr std::size_t max_message_id_bytes = 64;
/// Further senders get their turn when these have delivered.
constexpr std::size_t max_challenged_senders = 1024;
/// Otherwise a singleton that never sleeps would fill its list, however few messages it gets.
constexpr std::uint64_t remembers_erased_ms = 60'000;
/// The sender asks again for the answers that a reply has no room for.
constexpr std::size_t max_reply_bytes = std::size_t{256} << 10U;
/// The rest of an extended cell is for the value and the idempotency keys.
constexpr std::size_t max_bytes_with_answers = registry::max_singleton_bytes + (2U << 20U);

} // namespace

delivery_reply inbox::receive(row_table& rows, std::uint64_t now_ms, const delivery& arrived,
                              const handler& run) {
  for (const auto& id : arrived.answered)
    forget(rows, now_ms, id, arrived.as_of);
  delivery_reply reply;
  std::size_t bytes = 0;
  for (const auto& message : arrived.messages) {
    const auto& id = message.id;
    bytes += reply.answers.empty() ? 0 : reply.answers.back().size();
    if (bytes >= max_reply_bytes)
      break;
    if (const auto* known = rows.find(name_of_answer(id)); known && !canary("REPEAT_RUNS_AGAIN")) {
      reply.answers.push_back(known->content);
      continue;
    }
    if (may_be_old(arrived, id)) {
      reply.challenge = nonce_;
      break;
    }
    const auto answer = id.size() > max_message_id_bytes || arrived.sender.size() > max_term_bytes
                          ? problem{"its id or its sender's key is too long"}
                        : rows.bytes() > max_bytes_with_answers
                          ? result<blob>{problem{"the receiver is full"}}
                          : run(message);
    if (!answer) {
      reply.problem = answer.why();
      break;
    }
    rows.put_answer(name_of_answer(id), *answer, arrived.sender);
    reply.answers.push_back(*answer);
  }
  if (reply.challenge != 0) {
    challenged_ms_ = now_ms;
    if (challenged_.size() < max_challenged_senders)
      challenged_.insert(arrived.sender.substr(0, max_term_bytes));
  } else if (!arrived.messages.empty()) {
    challenged_.erase(arrived.sender);
  }
  return reply;
}

void inbox::tick(std::uint64_t now_ms, std::uint64_t patience_ms) {
  challenged_ms_ = std::min(challenged_ms_, now_ms);
  if (now_ms - challenged_ms_ >= patience_ms)
    challenged_.clear();
}

void inbox::on_saved(index version) {
  if (!first_version_.valid())
    first_version_ = version;
}

void inbox::forget(row_table& rows, std::uint64_t now_ms, const std::string& id, index as_of) {
  if (id.size() > max_message_id_bytes)
    return;
  // A message that its sender has given up may have no row, and a copy of it still be on its way.
  rows.erase(name_of_answer(id));
  const auto [known, is_new] = forgotten_.try_emplace(id);
  known->second = std::max(known->second, as_of);
  if (is_new)
    forgotten_in_order_.emplace_back(now_ms, id);
  for (; !forgotten_in_order_.empty(); forgotten_in_order_.pop_front()) {
    const auto& [erased_ms, oldest] = forgotten_in_order_.front();
    if (forgotten_in_order_.size() <= max_forgotten_ && now_ms < erased_ms + remembers_erased_ms)
      return;
    floor_ = std::max(floor_, forgotten_.extract(oldest).mapped());
  }
}

bool inbox::may_be_old(const delivery& arrived, const std::string& id) const {
  const auto known = forgotten_.find(id);
  if (arrived.as_of < (known != forgotten_.end() ? known->second : floor_)
      && !canary("OLD_COPY_RUNS_AGAIN"))
    return true;
  const bool after_earlier_instances =
    arrived.challenge == nonce_ || (first_version_.valid() && arrived.as_of >= first_version_);
  return !after_earlier_instances && !canary("OLD_COPY_RUNS_AFTER_RESTART");
}

} // namespace paxtor::session
