// cluster::follow: an actor for each feed. It decodes the agent's pages, which would take too long
// on the agent's thread, and passes them on.

#include "actors/api/durable/feed_relay.hpp"

#include <utility>
#include <variant>

#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>

#include "actors/api/reader_relay.hpp"
#include "actors/client/call.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/session/durable/feed_changes.hpp"

namespace paxtor::detail {

call follow_call(const follow_options& options, bool hides_other_types) {
  if (options.key && !options.key->ok())
    return invalid_call(options.key->problem());
  if (!is_utf8(options.prefix))
    return invalid_call("the prefix is not UTF-8");
  if (options.prefix.size() > max_term_bytes || options.type.size() > registry::max_text_bytes)
    return invalid_call("the prefix is over 4 KiB, or the type over 1 KiB");
  registry::feed_filter filter{options.type, options.prefix, options.key ? options.key->text() : "",
                               hides_other_types};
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

change_list list_for(const session::followed& news, const call& follow) {
  const auto& filter = std::get<session::follow_request>(follow.body->request).filter;
  const auto& page = *news.page;
  return {.changes = session::changes_of(page),
          .cursor = session::cursor_text(news.cursor, filter),
          .current = page.current,
          .index = page.current ? page.next.since.value : 0,
          .behind = page.behind};
}

namespace {

/// Ends with its reader, or after an error that does not pass. It asks for the next page only when
/// the reader has handled the last one.
class feed_relay : public reader_relay {
public:
  feed_relay(caf::actor_config& cfg, caf::actor agent, const caf::actor& reader, call next)
      : reader_relay(cfg, reader), agent_(std::move(agent)), next_(std::move(next)) {}

  const char* name() const override { return "paxtor.follow"; }

  caf::behavior make_behavior() override {
    ask();
    return retry_handlers();
  }

  void on_exit() override { agent_ = nullptr; }

private:
  void on_handled() override { ask(); }

  void ask() {
    request(agent_, caf::infinite, next_)
      .then([this](const session::followed& news) { tell(list_for(news, next_)); },
            [this](const caf::error& error) { tell(list_for_error(error)); });
  }

  void tell(change_list page) {
    const bool is_last = page.ended;
    pass_on(caf::make_message(std::move(page)), is_last);
  }

  caf::actor agent_;
  call next_;
};

} // namespace

void start_following(caf::actor agent, const caf::actor& reader, const follow_options& options,
                     bool hides_other_types) {
  // Hidden, so that the actor system does not wait for it.
  reader->home_system().spawn<feed_relay, caf::hidden>(std::move(agent), reader,
                                                       follow_call(options, hides_other_types));
}

} // namespace paxtor::detail
