#include "test/sim/erase_model.hpp"

#include "test/sim/process.hpp"

namespace paxtor::sim {

void erase_model::begin(const term& name) {
  const auto now = node_->now();
  const auto ttl = all_->how.ttl;
  all_->note(0, "an operator at " + home_->name() + " begins to erase " + name.text());
  const auto work = std::make_shared<session::erasure>(
    name, registry::control{{}, name, registry::control_action::erase, {}},
    session::erasure::limits{
      .instance_until = now + ttl, .until = now + ttl * 2, .patience = ttl, .forces = true});
  plan(work, work->begin(now));
}

void erase_model::plan(const erasure_ptr& work, const session::erasure::step& next) {
  if (!std::holds_alternative<session::erasure::finished>(next.request))
    home_->later(next.delay, [this, work, next] { take(work, next); });
}

void erase_model::take(const erasure_ptr& work, const session::erasure::step& next) {
  // No order reaches a sender here, so the erase waits until that has the answer, or has ended.
  if (std::holds_alternative<session::erasure::sender_order>(next.request))
    return plan(work, work->on_error(node_->now(), errc::not_delivered, "it runs"));
  if (node_->leaving())
    return;
  (void)node_->request("a step of an erase", [&](session::node_core& node, time_point now) {
    const auto deadline = now + next.timeout.value_or(all_->how.ttl * 2);
    const auto* query = std::get_if<registry::query>(&next.request);
    const auto id = query != nullptr
                      ? node.get_agent().ask(now, *query, deadline)
                      : node.submit(now, std::get<registry::command>(next.request), deadline);
    open_.emplace(id, work);
    return id;
  });
}

void erase_model::completed(session::request_id request, const session::completion& outcome) {
  const auto ours = open_.extract(request);
  if (!ours)
    return;
  const auto& work = ours.mapped();
  const auto* error = std::get_if<session::failed>(&outcome);
  plan(work, error != nullptr
               ? work->on_error(node_->now(), error->code, error->detail)
               : work->on_reply(node_->now(), *std::get<session::replied>(outcome).what));
}

} // namespace paxtor::sim
