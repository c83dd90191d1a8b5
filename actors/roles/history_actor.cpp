#include "actors/roles/history_actor.hpp"

#include <exception>
#include <iterator>
#include <utility>

#include "net/links/hub.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// Between two transactions, unless somebody asks.
constexpr std::chrono::seconds write_every{1};
/// Messages of events that wait: each has a few hundred at most.
constexpr std::uint64_t most_orders = 1024;

} // namespace

history_actor::history_actor(caf::actor_config& cfg, role_setup setup, const std::string& directory,
                             std::uint64_t max_bytes)
    : net::own_actor(cfg),
      setup_(std::move(setup)),
      store_(std::in_place, directory, max_bytes, setup_.self) {}

void history_actor::post(caf::mailbox_element_ptr what, net::executor* unit) {
  if (what->content().match_elements<past_order>()) {
    // Questions are asked again: what has happened goes before them.
    const auto& events = what->content().get_as<past_order>(0).news.events;
    if (++orders_ > (events.empty() ? most_orders / 2 : most_orders)) {
      --orders_;
      return;
    }
  }
  net::own_actor::post(std::move(what), unit);
}

void history_actor::on_exit() {
  setup_.peers = nullptr;
  // Whoever has the directory next opens the files, and a timer that still runs keeps this object.
  setup_.store = nullptr;
  store_.reset();
}

caf::behavior history_actor::make_behavior() {
  set_exception_handler(
    [](std::exception_ptr& problem) -> caf::error { net::die("paxtor.history", problem); });
  set_error_handler([](caf::error&) {});
  return {
    [this](past_order& order) {
      --orders_;
      take(order);
    },
    [this](write_atom) { write(); },
    [this](net::stop_atom) {
      write();
      end();
    },
  };
}

void history_actor::take(past_order& order) {
  if (!answered_.empty() && copies_in_-- == 0)
    answered_.clear();
  const auto first = answered_.empty();
  if (waiting_.empty() && !order.news.events.empty())
    delayed_send(this, write_every, write_atom::value);
  waiting_.insert(waiting_.end(), std::make_move_iterator(order.news.events.begin()),
                  std::make_move_iterator(order.news.events.end()));
  if (order.news.questions.empty())
    return;
  write();
  for (auto& question : order.news.questions) {
    // Who waits asks again; what came meanwhile is answered by the first.
    if (!answered_.emplace(question.node, question.id).second)
      continue;
    const auto answer = store_->answer(question.what, std::move(question.known));
    session::voter_frame frame{order.cluster, setup_.self, question.node,
                               session::read_answer{question.id, registry::encode(answer)}};
    setup_.peers->to_node(question.node,
                          net::peer_table::wrap(session::encode_frame(
                            std::move(frame), setup_.peers->version_for(question.node))));
  }
  if (first)
    copies_in_ = orders_;
  complain();
}

void history_actor::write() {
  if (!waiting_.empty())
    store_->add(std::exchange(waiting_, {}));
  complain();
}

void history_actor::complain() {
  if (const auto problem = store_->take_problem(); !problem.empty())
    net::logger{setup_.node_name}.warn("cannot store the history", {{"why", problem}});
}

} // namespace paxtor::actors
