#include "actors/http/routes/change_stream.hpp"

#include <string>
#include <utility>

#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/http/routes/api.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

std::string event_of_page(change_list page) {
  // The feed ends with this node, but the client's cursor is good on the next one.
  page.ended = page.ended && page.error != errc::not_joined;
  const auto head = page.error == errc::none ? "id: " + page.cursor : "event: problem";
  return head + "\ndata: " + printable_json(json_text(page)) + "\n\n";
}

reply piece_of_page(change_list page, bool is_first, bool streams) {
  // A stream says that its cluster was replaced in the same way at its start as later on.
  const bool is_replaced = page.error == errc::wrong_cluster;
  // An EventSource comes back only after a 503.
  if (is_first && page.error != errc::none && !(is_replaced && streams))
    return refusal(page.ended && !is_replaced ? status_of(page.error) : 503, page.problem);
  if (!streams)
    return {.body = printable_json(json_text(page)) + "\n"};
  const bool goes_on = !page.ended;
  return {200, "text/event-stream",
          std::string{is_first ? reconnect_advice : ""} + event_of_page(std::move(page)), goes_on};
}

/// It answers the feed's request with a page only when it gets an ok_atom from the stream.
class change_reader : public caf::event_based_actor {
public:
  change_reader(caf::actor_config& cfg, responder client, cluster node, follow_options options,
                bool streams)
      : caf::event_based_actor(cfg),
        client_(std::move(client)),
        node_(std::move(node)),
        options_(std::move(options)),
        streams_(streams) {}

  const char* name() const override { return "paxtor.http.changes"; }

  caf::behavior make_behavior() override {
    // A proxy may have confined this client to its filter, so it must learn no other key.
    detail::start_following(detail::call_sender::agent_of(node_, system()),
                            caf::actor_cast<caf::actor>(this), options_, true);
    return {
      [this](const change_list& page) {
        taken_ = make_response_promise();
        client_.post(piece_of_page(page, !std::exchange(has_begun_, true), streams_));
        return taken_;
      },
      [this](caf::ok_atom) { taken_.deliver(caf::unit); },
    };
  }

  void on_exit() override {
    if (taken_.pending())
      taken_.deliver(make_error(errc::invalid, "the HTTP client needs no more pages"));
    taken_ = {};
  }

private:
  responder client_;
  cluster node_;
  follow_options options_;
  bool streams_;
  bool has_begun_ = false;
  caf::response_promise taken_;
};

} // namespace

// The actor is hidden: an actor system that ends does not wait for it.
change_stream::change_stream(const responder& client, caf::actor_system& sys, const cluster& node,
                             const follow_options& options, bool streams,
                             std::shared_ptr<void> place)
    : reader_(sys.spawn<change_reader, caf::hidden>(client, node, options, streams)),
      place_(std::move(place)) {}

change_stream::~change_stream() {
  caf::anon_send_exit(reader_, caf::exit_reason::user_shutdown);
}

void change_stream::next() {
  caf::anon_send(reader_, caf::ok_atom_v);
}

} // namespace paxtor::http
