// R9: a node tells the cluster which singleton has crashed its process.

#include <chrono>

#include <caf/scoped_actor.hpp>

#include "actors/client/call.hpp"
#include "actors/common/instance_state.hpp"
#include "actors/node/node.hpp"

namespace paxtor::actors {

// Either way alone can fail. The agent needs a heap that works and a leader. The guardian may be
// turned off, die with the container, or speak only after a core dump that outlasts the ttl.
void node::report_crash(const crash_site& site) const {
  constexpr std::chrono::seconds report_deadline{10};
  constexpr std::chrono::milliseconds log_patience{200};
  if (!site.actor.belongs_to(*sys_))
    return;
  const auto culprit = find_crashed_instance(*sys_, site.thread, site.actor.id);
  if (!culprit)
    return;
  if (guardian_)
    guardian_->name_culprit(registry::culprit_hash_of(culprit->key()));
  log_.error("a singleton has crashed this process",
             {{"name", culprit->key()}, {"token", culprit->token()}, {"by", site.cause}});
  if (const auto session_agent = agent()) {
    const registry::command report = registry::singleton_crashed{
      {}, term::from_canonical(culprit->key()), token{culprit->token()}};
    const caf::scoped_actor self{*sys_, true};
    self->request(session_agent, caf::infinite, detail::make_call(report, report_deadline))
      .receive([](const control_report&) {}, [](const caf::error&) {});
  }
  net::flush_log(log_patience);
}

} // namespace paxtor::actors
