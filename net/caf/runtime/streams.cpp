#include "net/caf/runtime/streams.hpp"

#include <cstdint>
#include <utility>

#include <caf/config.hpp>
#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/mailbox_mark.hpp"
#include "net/caf/runtime/types.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <vector>

#include <caf/action.hpp>
#include <caf/system_messages.hpp>
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1

bool has_open_streams(caf::scheduled_actor& self) {
  return !self.stream_managers().empty() || !self.pending_stream_managers().empty();
}

void fail_streams(caf::scheduled_actor& self) {
  for (auto* managers : {&self.stream_managers(), &self.pending_stream_managers()}) {
    for (const auto& [slot, manager] : std::exchange(*managers, {})) {
      try {
        manager->stop(caf::exit_reason::user_shutdown);
      } catch (...) {
        // This runs outside of a handler, where CAF would catch it.
        self.quit(caf::exit_reason::unhandled_exception);
      }
    }
  }
  // Otherwise batches that wait would reach a sink after its finalizer.
  self.get_downstream_queue().cleanup();
}

void fail_streams_later(caf::scheduled_actor& actor) {
  put_mark(actor, [&actor] { fail_streams(actor); });
}

#else

namespace {

std::vector<std::uint64_t> streams_read_by(const caf::scheduled_actor& actor);
bool has_readers(const caf::scheduled_actor& actor);

/// GCC 12 refuses local variables in the friend that calls it.
std::vector<std::uint64_t> stream_ids(const auto& streams) {
  std::vector<std::uint64_t> ids;
  ids.reserve(streams.size());
  for (const auto& [id, stream] : streams)
    ids.push_back(id);
  return ids;
}

/// Both members are private, and only an explicit instantiation may name them.
template <auto Inbound, auto Outbound>
struct streams_access {
  friend std::vector<std::uint64_t> streams_read_by(const caf::scheduled_actor& actor) {
    return stream_ids(actor.*Inbound);
  }
  friend bool has_readers(const caf::scheduled_actor& actor) { return !(actor.*Outbound).empty(); }
};
template struct streams_access<&caf::scheduled_actor::stream_bridges_,
                               &caf::scheduled_actor::stream_subs_>;

} // namespace

bool has_open_streams(caf::scheduled_actor& self) {
  return !streams_read_by(self).empty() || has_readers(self);
}

// CAF 1.x itself sends an error to the readers of an actor that ends.
void fail_streams(caf::scheduled_actor& self) {
  for (const auto id : streams_read_by(self))
    self.categorize(*make_anonymous_element(caf::stream_abort_msg{id, caf::sec::stream_aborted}));
  self.run_actions();
}

void fail_streams_later(caf::scheduled_actor& actor) {
  put_mark(actor, [&actor] {
    // In a message, because an error handler may throw or quit.
    if (!streams_read_by(actor).empty())
      actor.mailbox().push_front(
        make_anonymous_element(caf::make_action([&actor] { fail_streams(actor); })));
  });
}

#endif

} // namespace paxtor::net
