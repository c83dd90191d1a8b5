#include "libpaxtor/session/voter/intake.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/join/old_releases.hpp"
#include "libpaxtor/session/voter/session_ttls.hpp"

namespace paxtor::session {

// -- commands ----------------------------------------------------------------------------------

void intake::on_submit(time_point now, const caller& from, submit&& request) {
  if (request.commands.size() > registry::max_window) {
    ++io_.dropped;
    io_.say_overloaded(from.node);
    return;
  }
  // They are proposed also before the own epoch is applied: they stand behind it in the log.
  auto patient = request.patient.begin();
  answers receipt;
  for (std::size_t i = 0; i < request.commands.size(); ++i) {
    const bool deferrable = patient != request.patient.end() && *patient == i;
    if (deferrable)
      ++patient;
    submission next{{}, std::move(request.commands[i])};
    if (!decode(next.bytes, next.command)) {
      ++io_.dropped; // Without a number there is nobody to answer.
      continue;
    }
    const bool opens = std::holds_alternative<registry::open_session>(next.command);
    if (!admit(now, from, next.command) || (opens && !admit_opening(from, next)))
      continue;
    if (const auto* release = std::get_if<registry::owner_exited>(&next.command);
        release != nullptr && request.wants_receipt) {
      receipt.session = release->from.session;
      receipt.received.push_back(release->from.number);
    }
    if (!opens || io_.admits_sessions)
      gate_.submit(from.node, std::move(next.command), std::move(next.bytes), deferrable);
    else if (joining_.size() < max_joining) // A node that finds no room here asks again.
      joining_.insert_or_assign(from.node, std::move(next));
  }
  if (request.is_urgent)
    proposals_.flush();
  if (!receipt.received.empty())
    io_.out.send.push_back({from.node, std::move(receipt)});
}

bool intake::admit(time_point now, const caller& from, const registry::command& command) {
  const auto* opening = std::get_if<registry::open_session>(&command);
  session_id session; // Not valid() for open_session.
  seq number;
  if (const auto* origin = registry::origin_of(command)) {
    session = origin->session;
    number = origin->number;
  } else if (const auto* closing = std::get_if<registry::close_session>(&command)) {
    session = closing->session;
  } else if (opening != nullptr) {
    number = seq{opening->nth};
  } else {
    // Only a leader proposes these. S1: only its own clock may say that a session has expired. A
    // certify_end comes as a `certify`, which is answered.
    ++io_.dropped;
    return false;
  }
  // An unknown session is over, or its opening is not applied here yet. There is no answer, because
  // a leader that was deposed without knowing cannot tell these apart; the node's renewal can.
  if (session.valid() && !lessor_.is_open(session, from.node)) {
    ++io_.dropped;
    return false;
  }
  std::string why;
  const bool foreign = opening != nullptr && opening->node.valid() && opening->node != from.node;
  if (foreign)
    why = "a node opens sessions for itself alone";
  if (foreign || !registry::validate(command, why)) {
    refuse(from.node, session, number, registry::status::invalid, std::move(why));
    return false;
  }
  if (registry::level_needed(command) > io_.level && !canary("PROPOSED_ABOVE_LEVEL")) {
    // V1. No answer: its node may have heard the level from a later leader, and sends it again.
    ++io_.dropped;
    return false;
  }
  return permits_command(now, from, command);
}

bool intake::admit_opening(const caller& from, submission& opening) {
  auto& request = std::get<registry::open_session>(opening.command);
  auto why = check_session_release(request, from.is_relayed);
  if (why.empty())
    why = check_session_ttl(request, io_.options);
  if (why.empty() && io_.options.lacks_data_dir
      && std::ranges::count(request.types, registry::extended_cells_tag) > 0)
    why = "this node has a durable type, but its cluster of one would lose the saved state at its "
          "next restart: start that voter with paxtor.data-dir, or with paxtor.memory for a test";
  if (!why.empty()) {
    refuse(from.node, {}, seq{request.nth}, registry::status::conflict, std::move(why));
    return false;
  }
  request.max_ttl_ms = logged_ms(io_.options.longest_ttl()); // B1
  opening.bytes = encode(opening.command);
  return true;
}

void intake::refuse(node_id node, session_id session, seq number, registry::status code,
                    std::string detail) {
  registry::answer refusal;
  refusal.number = number;
  refusal.code = code;
  refusal.detail = std::move(detail);
  io_.out.send.push_back({node, answers{session, {std::move(refusal)}}});
}

void intake::admit_joining() {
  for (auto& [node, opening] : std::exchange(joining_, {}))
    proposals_.submit(node, opening.command, std::move(opening.bytes));
}

void intake::on_refused(const service_output::proposal& proposal) {
  certifying_.erase(proposal.command);
  if (io_.leadership.leading)
    io_.say_overloaded(proposal.node);
  else
    io_.say_not_leading(proposal.node);
}

void intake::end_epoch() {
  for (const auto& [command, askers] : std::exchange(certifying_, {}))
    for (const auto node : askers)
      io_.say_not_leading(node);
  for (const auto& [node, opening] : std::exchange(joining_, {}))
    io_.say_not_leading(node);
  rights_ = {}; // S6: its records may be lost with the epoch.
}

// -- operators' calls (S6) ---------------------------------------------------------------------

bool intake::permits(time_point now, const caller& from, const node_message& message) {
  if (!io_.options.require_operator || !io_.leadership.leading)
    return true;
  const auto summary = operator_call_in(message);
  if (summary.empty())
    return true;
  const auto verdict = judge_call(now, from, summary, {});
  if (verdict == rights::verdict::forbidden)
    io_.out.send.push_back({from.node, refusal_of(message, from.certificate_name)});
  return verdict == rights::verdict::allowed;
}

bool intake::permits_command(time_point now, const caller& from, const registry::command& command) {
  const auto* origin = registry::origin_of(command);
  if (!io_.options.require_operator || origin == nullptr)
    return true;
  const auto summary = registry::operator_call_of(command, lessor_.name_of(origin->session));
  if (summary.empty())
    return true;
  if (!registry::is_hosts_work(command) || !lessor_.is_host(origin->session))
    return permits_call(now, from, command, summary);
  const auto* save = std::get_if<registry::save>(&command);
  if (save == nullptr || !from.operator_name.empty())
    return true;
  io_.out.reads.push_back({from.node, 0, registry::query_state{save->kind, save->key, {}, 1},
                           io_.applied, nullptr,
                           std::make_shared<const host_save>(host_save{from.node, *save})});
  return false;
}

void intake::on_judged(time_point now, const host_save& save) {
  const auto& origin = save.command.from;
  const registry::command command{save.command};
  if (!io_.leadership.leading)
    io_.say_not_leading(save.node);
  else if (save.verdict == host_save::finding::is_outdated)
    refuse(save.node, origin.session, origin.number, registry::status::conflict,
           "the key's state has changed");
  else if (save.verdict == host_save::finding::only_erases_answers
           || permits_call(now, caller{save.node}, command, save.command.summary()))
    gate_.submit(save.node, command, encode(command), false);
}

bool intake::permits_call(time_point now, const caller& from, const registry::command& command,
                          const std::string& summary) {
  const auto& origin = *registry::origin_of(command);
  const auto verdict =
    judge_call(now, from, summary, registry::is_repeatable(command) ? seq{} : origin.number);
  if (verdict == rights::verdict::forbidden)
    refuse(from.node, origin.session, origin.number, registry::status::forbidden,
           describe_forbidden(summary, from.certificate_name));
  return verdict == rights::verdict::allowed;
}

rights::verdict intake::judge_call(time_point now, const caller& from, const std::string& summary,
                                   seq number) {
  const auto verdict = rights_.judge(now, from, summary, number);
  for (const auto& call : rights_.take_records()) {
    io_.out.notices.push_back(describe_call(call, lessor_.name_of(call.node)));
    if (registry::level_of(call) <= io_.level)
      proposals_.propose(call);
  }
  return verdict;
}

// -- certificates (F4) -------------------------------------------------------------------------

void intake::on_certify(node_id from, certify&& request) {
  std::string why;
  const registry::command command = std::move(request.proof);
  if (!registry::validate(command, why)) {
    const auto& proof = std::get<registry::certify_end>(command);
    io_.out.send.push_back({from, certified{proof.node, proof.session, 0, why}});
    return;
  }
  // Whether it is true is decided where it is applied, on all replicas alike.
  auto bytes = encode(command);
  auto known = certifying_.find(bytes);
  if (known == certifying_.end()) {
    if (certifying_.size() >= max_certifying) {
      io_.say_overloaded(from);
      return;
    }
    proposals_.submit(from, command, bytes);
    known = certifying_.try_emplace(std::move(bytes)).first;
  }
  if (known->second.size() < max_askers)
    known->second.insert(from);
  else
    ++io_.dropped;
}

void intake::on_end_certified(const registry::end_certified& event) {
  const auto asked = certifying_.find(encode(registry::command{event.what}));
  if (asked == certifying_.end())
    return;
  for (const auto node : asked->second)
    io_.out.send.push_back(
      {node, certified{event.what.node, event.what.session, event.closed, event.problem}});
  certifying_.erase(asked);
}

} // namespace paxtor::session
