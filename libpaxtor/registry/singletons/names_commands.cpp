// The commands that the table of singletons applies, their repeats, and their cost.

#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

// -- from the nodes that use a singleton ----------------------------------------------------------

void names::apply(const registry::resolve& cmd, const command_context& context) {
  // R1: the session has said since that it does not want the name.
  if (context.from.forgotten.ended_after(cmd.name, cmd.from.number))
    locate(context.from, cmd, context.reply);
  else
    resolve(context.at, context.from, cmd, context.reply, context.effects);
}

void names::repeat(const registry::resolve& cmd, const session& from, answer& reply) const {
  if (reply.code != status::located && reply.code != status::starting)
    return;
  reply.grant = {};
  locate(from, cmd, reply);
}

std::uint64_t names::effort(const registry::resolve&, std::uint64_t) const {
  return effort_of_placing();
}

void names::apply(const registry::forget& cmd, const command_context& context) {
  forget(context.from, cmd);
  if (context.from.applied.first_gap() < cmd.from.number)
    context.from.forgotten.add(cmd.name, cmd.from.number);
}

// -- from its host --------------------------------------------------------------------------------

void names::apply(const registry::started& cmd, const command_context& context) {
  context.reply.code = started(context.at, context.from, cmd, context.effects);
}

std::uint64_t names::effort(const registry::started&, std::uint64_t) const {
  return effort_of_placing();
}

void names::apply(const registry::start_failed& cmd, const command_context& context) {
  context.reply.code = start_failed(context.at, context.from, cmd, context.effects);
}

std::uint64_t names::effort(const registry::start_failed&, std::uint64_t) const {
  return effort_of_placing();
}

void names::apply(const singleton_exited& cmd, const command_context& context) {
  context.reply.code = exited(context.at, context.from, cmd, context.effects);
}

std::uint64_t names::effort(const singleton_exited&, std::uint64_t) const {
  return effort_of_placing();
}

void names::apply(const registry::backing_off& cmd, const command_context& context) {
  context.reply.code = backing_off(context.from, cmd);
}

// -- from operators -------------------------------------------------------------------------------

void names::apply(const registry::drain& cmd, const command_context& context) {
  if (auto* node = sessions_.find_named(cmd.node)) {
    drain(*node, cmd.on, cmd.retry);
    sweep(context.at, context.batch_limit, context.effects);
  }
  repeat(cmd, context.from, context.reply);
}

void names::repeat(const registry::drain& cmd, const session&, answer& reply) const {
  if (const auto* node = sessions_.find_named(cmd.node))
    accept_with(reply, describe_drain(*node));
  else
    refuse_with(reply, status::no_node,
                "no node named " + cmd.node + " is in the cluster; paxtor members lists them");
}

std::uint64_t names::effort(const registry::drain& cmd, std::uint64_t batch_limit) const {
  const auto* node = sessions_.find_named(cmd.node);
  // A drain that is taken back makes room for what stays on other drained nodes.
  return (node != nullptr ? node->load() : 0) + (!cmd.on || to_sweep() > 0 ? batch_limit : 0);
}

void names::apply(const registry::control& cmd, const command_context& context) {
  if (auto refused = control(context.at, cmd, context.effects); refused.code != status::ok)
    refuse_with(context.reply, refused.code, std::move(refused.detail));
  repeat(cmd, context.from, context.reply);
}

void names::repeat(const registry::control& cmd, const session&, answer& reply) const {
  if (reply.code != status::ok)
    return;
  control_report result;
  if (const auto* x = find(cmd.name))
    result.singleton = report_of(cmd.name, *x);
  accept_with(reply, result);
}

void names::apply(const registry::rebalance& cmd, const command_context& context) {
  accept_with(context.reply, rebalance(context.at, cmd, context.batch_limit, context.effects));
}

void names::repeat(const registry::rebalance& cmd, const session&, answer& reply) const {
  accept_with(reply, balance(cmd));
}

std::uint64_t names::effort(const registry::rebalance&, std::uint64_t batch_limit) const {
  return batch_limit * (1 + effort_of_placing());
}

} // namespace paxtor::registry
