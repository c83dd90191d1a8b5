#include "test/sim/transcripts/names.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/errc_texts.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "test/sim/fields_text.hpp"

namespace paxtor::transcripts {

using paxos::overloaded;

std::string text_of(const std::vector<term>& keys) {
  std::string out;
  for (const auto& key : keys)
    out += (out.empty() ? "" : " and ") + key.text();
  return out;
}

std::string names::of(voter_id id) const {
  const auto known = voters_.find(id);
  return known != voters_.end() ? known->second : "voter " + to_string(id);
}

std::string names::of(node_id id) const {
  const auto known = nodes_.find(id);
  return known != nodes_.end() ? known->second : "node " + to_string(id);
}

std::string names::node_of(session_id id) const {
  const auto known = sessions_.find(id);
  return known != sessions_.end() ? of(known->second) : "?";
}

std::string names::of(session_id id) const {
  return node_of(id) + ", session " + to_string(id);
}

std::string names::of(session_id id, local_actor_id actor) const {
  return node_of(id) + "/a" + to_string(actor);
}

std::string names::of(ballot at) const {
  return std::to_string(at.round) + " of " + of(at.voter);
}

std::string names::describe(const registry::command& what) const {
  using namespace registry;
  const auto from = [this](const origin& x) { return node_of(x.session); };
  return std::visit(
    overloaded{
      [&](const open_session& x) { return "open_session " + x.name; },
      [&](const close_session& x) { return "close_session " + of(x.session); },
      [&](const expire_session& x) {
        return "expire_session " + of(x.session) + ", in epoch " + of(x.at);
      },
      [&](const certify_end& x) { return "certify_end " + of(x.node); },
      [&](const acquire& x) {
        return "acquire " + of(x.from.session, x.actor) + " " + text_of(x.keys)
               + (x.mode == acquire_mode::try_once ? ", try" : "")
               + (x.kind == ownership::strict ? ", strict" : "");
      },
      [&](const withdraw& x) { return "withdraw " + of(x.from.session, x.actor); },
      [&](const owner_exited& x) { return "owner_exited " + of(x.owner_session, x.actor); },
      [&](const resolve& x) { return "resolve " + from(x.from) + " " + x.name.text(); },
      [&](const forget& x) { return "forget " + from(x.from) + " " + x.name.text(); },
      [&](const started& x) {
        return "started " + of(x.from.session, x.actor) + " as " + x.name.text() + ", token "
               + to_string(x.grant);
      },
      [&](const start_failed& x) {
        return "start_failed " + from(x.from) + " " + x.name.text() + ", token "
               + to_string(x.grant);
      },
      [&](const singleton_exited& x) {
        return "singleton_exited " + from(x.from) + " " + x.name.text() + ", token "
               + to_string(x.grant);
      },
      [&](const put& x) {
        return "put " + from(x.from) + " " + x.bucket + " " + x.key.text() + " = " + x.value;
      },
      [](const reap& x) { return "reap " + std::to_string(x.most); },
      [](const set_level& x) { return "set_level " + std::to_string(x.level); },
      [&](const registry::drain& x) {
        return "drain " + x.node + (x.on ? "" : ", no more") + ", asked by " + from(x.from);
      },
      [&](const auto&) { return sim::fields_text(what); },
    },
    what);
}

std::string names::describe(const paxos::entry& what) const {
  switch (what.kind) {
    case paxos::entry_kind::noop:
      return "noop";
    case paxos::entry_kind::epoch: {
      ballot at;
      return decode(what.data, at) ? "epoch " + of(at) : "epoch, unreadable";
    }
    case paxos::entry_kind::begin:
      return "begin";
    case paxos::entry_kind::configure:
      return "configure";
    case paxos::entry_kind::command: {
      registry::command command;
      return decode(what.data, command) ? describe(command) : "command, unreadable";
    }
  }
  return "?";
}

namespace {

std::string word(errc code) {
  std::string name{errc_text_of(code).name};
  std::replace(name.begin(), name.end(), '_', ' ');
  return name;
}

/// As `--json` prints it.
std::string text_of(const registry::report& what) {
  return std::visit(
    []<class Report>(const Report& x) {
      nlohmann::json result;
      if constexpr (requires { to_json(result, x); })
        to_json(result, x);
      else if constexpr (requires { x->value; })
        result = x ? x->value : "no entry";
      return json_text(result);
    },
    what);
}

} // namespace

std::string names::describe(const session::completion& what) const {
  return std::visit(overloaded{
                      [](const session::failed& x) {
                        return "refused, " + word(x.code)
                               + (x.detail.empty() ? "" : ": " + x.detail);
                      },
                      [](const session::granted& x) {
                        return "a" + to_string(x.actor) + " owns " + text_of(x.keys) + ", token "
                               + to_string(x.grant);
                      },
                      [](const session::located& x) {
                        return x.where.name.text() + " lives at " + x.where.node_name + "/a"
                               + to_string(x.where.actor) + ", token " + to_string(x.where.grant);
                      },
                      [](const session::replied& x) { return "answer " + text_of(*x.what); },
                    },
                    what);
}

std::string names::kind_of(const session::frame& what) {
  if (const auto* paxos = std::get_if<session::paxos_frame>(&what))
    return std::visit(overloaded{
                        [](const paxos::accept&) { return "accept"; },
                        [](const paxos::accepted&) { return "accepted"; },
                        [](const paxos::prepare&) { return "prepare"; },
                        [](const paxos::promise&) { return "promise"; },
                        [](const paxos::heartbeat&) { return "heartbeat"; },
                        [](const paxos::heartbeat_reply&) { return "heartbeat_reply"; },
                        [](const paxos::prevote_request&) { return "prevote_request"; },
                        [](const paxos::prevote_reply&) { return "prevote_reply"; },
                        [](const paxos::rejected&) { return "rejected"; },
                        [](const paxos::learn&) { return "learn"; },
                        [](const paxos::learned_values&) { return "learned_values"; },
                        [](const paxos::learn_snapshot&) { return "learn_snapshot"; },
                        [](const paxos::snapshot_chunk&) { return "snapshot_chunk"; },
                        [](const auto&) { return "local"; },
                      },
                      paxos->what);
  if (const auto* node = std::get_if<session::node_frame>(&what))
    return std::visit(overloaded{
                        [](const session::submit&) { return "submit"; },
                        [](const session::renew&) { return "renew"; },
                        [](const session::read&) { return "read"; },
                        [](const auto&) { return "node"; },
                      },
                      node->what);
  if (const auto* voter = std::get_if<session::voter_frame>(&what))
    return std::visit(overloaded{
                        [](const session::answers&) { return "answers"; },
                        [](const registry::effects_for&) { return "effects"; },
                        [](const session::renewed&) { return "renewed"; },
                        [](const auto&) { return "voter"; },
                      },
                      voter->what);
  return "frame";
}

} // namespace paxtor::transcripts
