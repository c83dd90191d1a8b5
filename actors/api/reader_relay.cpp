#include "actors/api/reader_relay.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <caf/actor_cast.hpp>

#include <paxtor/error.hpp>

#include "net/telemetry/log.hpp"

namespace paxtor::detail {

bool is_returned_value(caf::event_based_actor& self, const caf::error& error) {
  return error == caf::sec::unexpected_response
         && !self.current_mailbox_element()->content().match_elements<caf::error>();
}

reader_relay::reader_relay(caf::actor_config& cfg, const caf::actor& reader)
    : caf::event_based_actor(cfg), reader_(reader.address()) {
  set_down_handler([this](const caf::down_msg&) { quit(); });
  // Here, while there is a handle: CAF would monitor what is destroyed already.
  monitor(reader);
}

caf::message_handler reader_relay::retry_handlers() {
  return {[this](caf::tick_atom, std::uint64_t number, const std::string& why) {
    if (number != number_)
      return;
    // Only now, because a reader that ends answers with an error too.
    net::log(net::level::warn, "an actor has failed to handle a message, and gets it again",
             {{"from", name()}, {"actor", reader_.id()}, {"why", why}});
    send_news();
  }};
}

void reader_relay::pass_on(caf::message news, bool is_last) {
  news_ = std::move(news);
  is_last_ = is_last;
  ++number_;
  if (!awaits_reader_)
    send_news();
}

void reader_relay::send_news() {
  const auto reader = caf::actor_cast<caf::actor>(reader_);
  if (!reader)
    return quit();
  awaits_reader_ = true;
  request(reader, caf::infinite, news_)
    .then([this, number = number_] { on_answer(number, {}); },
          [this, number = number_](const caf::error& error) { on_answer(number, error); });
}

void reader_relay::on_answer(std::uint64_t number, const caf::error& error) {
  awaits_reader_ = false;
  if (number != number_)
    return send_news();
  if (!error || is_returned_value(*this, error)) {
    news_ = {};
    pause_ = first_pause;
    return is_last_ ? quit() : on_handled();
  }
  delayed_send(this, pause_, caf::tick_atom_v, number, describe(error));
  pause_ = std::min(2 * pause_, longest_pause);
  if (!is_last_)
    on_failed();
}

} // namespace paxtor::detail
