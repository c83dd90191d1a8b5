#include "libpaxtor/session/voter/reader_rights.hpp"

#include <string>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::session {

namespace {

template <class... Listed, class Variant>
bool holds_one_of(const Variant& value) {
  return (std::holds_alternative<Listed>(value) || ...);
}

bool reader_may_submit(const registry::command& command, std::string_view node_name) {
  // A host would get the state of its singletons, and a session takes its name from other nodes.
  if (const auto* opening = std::get_if<registry::open_session>(&command))
    return opening->types.empty() && opening->name == node_name;
  // These only give up what their own session has asked for.
  return holds_one_of<registry::close_session, registry::withdraw, registry::owner_exited,
                      registry::forget>(command);
}

bool reader_may_ask(const registry::query& question) {
  if (const auto* states = std::get_if<registry::query_states>(&question))
    return !states->with_parts;
  if (const auto* counts = std::get_if<registry::query_counts>(&question))
    return !counts->backup;
  return holds_one_of<registry::query_why, registry::query_members, registry::query_name,
                      registry::query_locks, registry::query_names, registry::query_events,
                      registry::query_history, registry::query_buckets, registry::query_holders>(
    question);
}

screened_message screen_commands(submit request, std::string_view node_name) {
  screened_message result;
  if (request.commands.size() > registry::max_window)
    return result;
  submit allowed;
  for (auto& bytes : request.commands) {
    registry::command command;
    if (!decode(bytes, command))
      continue;
    if (reader_may_submit(command, node_name)) {
      allowed.commands.push_back(std::move(bytes));
      continue;
    }
    const auto* origin = registry::origin_of(command);
    const auto* opening = std::get_if<registry::open_session>(&command);
    if (origin == nullptr && opening == nullptr)
      continue; // Without a number there is nobody to answer.
    registry::answer refusal;
    refusal.number = origin != nullptr ? origin->number : seq{opening->nth};
    refusal.code = registry::status::forbidden;
    refusal.detail = readers_refusal;
    result.refusals.emplace_back(
      answers{origin != nullptr ? origin->session : session_id{}, {std::move(refusal)}});
  }
  if (!allowed.commands.empty())
    result.allowed = std::move(allowed);
  return result;
}

} // namespace

screened_message screen_for_reader(node_message message, std::string_view node_name) {
  if (canary("READERS_ARE_CLIENTS"))
    return {std::move(message)};
  const std::string why{readers_refusal};
  const auto refuse = [](voter_message refusal) {
    return screened_message{std::nullopt, {std::move(refusal)}};
  };
  return std::visit(
    paxos::overloaded{
      [&](submit& request) { return screen_commands(std::move(request), node_name); },
      [](const renew& request) { return screened_message{request}; },
      [&](const read& request) {
        return reader_may_ask(request.what) ? screened_message{request}
                                            : refuse(read_answer{request.id, {}, why});
      },
      [&](const certify& request) {
        return refuse(certified{request.proof.node, request.proof.session, 0, why, true});
      },
      [&](const change_voters& request) {
        return request.kind == voter_change::look ? screened_message{request}
                                                  : refuse(read_answer{request.id, {}, why});
      },
      [](const voter_report&) { return screened_message{}; },
    },
    message);
}

} // namespace paxtor::session
