#include "libpaxtor/session/voter/rights.hpp"

#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::session {

void name_by_certificate(node_frame& frame, certificate_identity certificate) {
  if (frame.relayed_by.valid() || (frame.operator_name && canary("FRAME_NAMES_OPERATOR")))
    return;
  frame.operator_name = std::move(certificate.operator_name);
  frame.certificate_name = std::move(certificate.subject);
}

caller caller_of(const node_frame& frame) {
  return {.node = frame.from,
          .operator_name = frame.operator_name ? *frame.operator_name : std::string_view{},
          .certificate_name = frame.certificate_name,
          .is_relayed = frame.relayed_by.valid()};
}

std::string operator_call_in(const node_message& message) {
  if (const auto* question = std::get_if<read>(&message))
    return registry::operator_call_of(question->what, {});
  if (const auto* request = std::get_if<certify>(&message))
    return registry::operator_call_of(request->proof, {});
  return registry::operator_call_of(message, {});
}

std::string describe_forbidden(const std::string& summary, std::string_view certificate_name) {
  const std::string name{certificate_name.substr(0, registry::max_note_bytes)};
  return "only an operator may " + summary
         + (name.empty() ? "" : ", and the certificate " + name + " names no operator")
         + ": use an operator's certificate ('paxtor certs issue operator NAME' makes one; your "
           "own "
           "authority adds URI:paxtor-operator://CLUSTER/NAME), or let every node do that with "
           "--require-operator=off on all voters";
}

std::string describe_call(const registry::record_call& call, const std::string& node) {
  if (!call.operator_name.empty())
    return "operator " + call.operator_name + " on node " + node + " asks to " + call.summary;
  const auto& name = call.certificate_name;
  return "node " + node + (name.empty() ? "" : " with the certificate " + name)
         + " is no operator, and may not " + call.summary;
}

voter_message refusal_of(const node_message& message, std::string_view certificate_name) {
  const auto why = describe_forbidden(operator_call_in(message), certificate_name);
  if (const auto* request = std::get_if<certify>(&message))
    return certified{request->proof.node, request->proof.session, 0, why, true};
  if (const auto* question = std::get_if<read>(&message))
    return read_answer{question->id, {}, why};
  return read_answer{std::get<change_voters>(message).id, {}, why};
}

rights::verdict rights::judge(time_point now, const caller& from, const std::string& summary,
                              seq number) {
  const std::string name{from.operator_name.substr(0, registry::max_note_bytes)};
  if (recent_.size() >= max_recent)
    recent_.clear();
  const auto [last, first] = recent_.try_emplace({from.node, name, summary, number}, now);
  if (first || now - last->second > repeat_within)
    records_.push_back(
      {from.node, name, summary.substr(0, registry::max_text_bytes),
       std::string{name.empty() ? from.certificate_name.substr(0, registry::max_note_bytes) : ""}});
  last->second = now;
  return name.empty() && !canary("ANYBODY_OPERATES") ? verdict::forbidden : verdict::allowed;
}

std::vector<registry::record_call> rights::take_records() {
  return std::exchange(records_, {});
}

} // namespace paxtor::session
