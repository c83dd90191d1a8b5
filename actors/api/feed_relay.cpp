// cluster::follow: an actor for each feed. It decodes the agent's pages, which would take too long
// on the agent's thread, and passes them on.

#include <utility>
#include <variant>

#include <caf/actor_cast.hpp>
#include <caf/event_based_actor.hpp>

#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/session/durable/feed_changes.hpp"

namespace paxtor::detail {

namespace {

call follow_call(const follow_options& options) {
  if (options.key && !options.key->ok())
    return invalid_call(options.key->problem());
  if (!is_utf8(options.prefix))
    return invalid_call("the prefix is not UTF-8");
  if (options.prefix.size() > max_term_bytes || options.type.size() > registry::max_text_bytes)
    return invalid_call("the prefix is over 4 KiB, or the type over 1 KiB");
  registry::feed_filter filter{options.type, options.prefix,
                               options.key ? options.key->text() : ""};
  const auto cursor = session::read_cursor(options.after, filter);
  if (!cursor)
    return invalid_call(cursor.why());
  return make_call(session::follow_request{std::move(filter), *cursor}, {});
}

change_list list_for_error(const caf::error& error) {
  const auto code = code_of(error);
  // An agent that has ended gives one of CAF's errors.
  if (code == errc::none)
    return {.error = errc::not_joined, .problem = "this node has left the cluster", .ended = true};
  const bool passes = code == errc::timed_out || code == errc::overloaded;
  return {.error = code, .problem = describe(error), .ended = !passes};
}

/// Ends with its reader, or after an error that does not pass. It asks for the next page only when
/// the reader has handled the last one.
class feed_relay : public caf::event_based_actor {
public:
  feed_relay(caf::actor_config& cfg, caf::actor agent, const caf::actor& reader, call next)
      : caf::event_based_actor(cfg),
        agent_(std::move(agent)),
        reader_(caf::actor_cast<caf::actor_addr>(reader)),
        next_(std::move(next)) {
    set_down_handler([this](const caf::down_msg&) { quit(); });
    monitor(reader);
  }

  const char* name() const override { return "paxtor.follow"; }

  caf::behavior make_behavior() override {
    ask();
    return {}; // It lives as long as it waits for an answer.
  }

  void on_exit() override { agent_ = nullptr; }

private:
  void ask() {
    request(agent_, caf::infinite, next_)
      .then([this](const session::followed& news) { tell(list_for(news)); },
            [this](const caf::error& error) { tell(list_for_error(error)); });
  }

  [[nodiscard]] change_list list_for(const session::followed& news) const {
    const auto& filter = std::get<session::follow_request>(next_.body->request).filter;
    const auto& page = *news.page;
    return {.changes = session::changes_of(page),
            .cursor = session::cursor_text(news.cursor, filter),
            .current = page.current,
            .index = page.current ? page.next.since.value : 0,
            .behind = page.behind};
  }

  void tell(change_list page) {
    const auto reader = caf::actor_cast<caf::actor>(reader_);
    if (reader && page.ended)
      send(reader, std::move(page));
    else if (reader)
      request(reader, caf::infinite, std::move(page))
        .then([this] { ask(); }, [this](const caf::error&) { quit(); });
  }

  caf::actor agent_;
  /// Weak, so that following keeps no actor alive.
  caf::actor_addr reader_;
  call next_;
};

} // namespace

void start_following(caf::actor agent, const caf::actor& reader, const follow_options& options) {
  // Hidden, so that the actor system does not wait for it.
  reader->home_system().spawn<feed_relay, caf::hidden>(std::move(agent), reader,
                                                       follow_call(options));
}

} // namespace paxtor::detail
