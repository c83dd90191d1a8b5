// What an instance_model does with rows: a map, named alarms, messages and jobs.

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/session/durable/row_names.hpp"
#include "libpaxtor/session/durable/sleeping_inbox.hpp"
#include "test/sim/instance_model.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

using deed_kind = row_checker::deed::kind;

const std::string simulated_map = session::prefix_of_map("m");
/// Runs with `feed` also have the map "m2". The rows of both maps begin so.
constexpr std::string_view simulated_maps = "map:m";

/// The body of a poison message has this padding. Its handler always fails.
constexpr std::size_t poison_padding = 7;

/// The handler of such a message answers with an error, in each run.
bool is_refused_deed(deed_id message) {
  return message % 2 == 0;
}

deed_id deed_of_request(const session::outgoing_message& message) {
  return std::stoull(message.answer_id);
}

/// The feed shows only rows whose names have real keys.
std::string name_of_simulated_row(const knobs& how, std::uint64_t number) {
  return how.feed ? *session::name_of_row(number < 6 ? "m" : "m2", number)
                  : simulated_map + std::to_string(number);
}

} // namespace

bool instance_model::uses_rows() {
  return all_.how.rows_percent != 0 && !all_.calm && random_.chance(all_.how.rows_percent);
}

deed_id instance_model::record(row_checker::deed done) {
  auto& rows = turns_.rows();
  if (const auto* last = rows.table().find(deed_row))
    done.parent = turn_of_value(last->content.view());
  else if (all_.calm && done.what >= row_checker::deed::kind::answered)
    // An import has left the row out. This handler adds it, which a full quota may refuse for good.
    later(0us, [](instance_model& self) {
      self.owner_.node_.order(registry::set_quota{}, self.all_.how.ttl * 2);
    });
  const auto id = all_.rows.did(done);
  all_.note(id, owner_.home_.name() + " " + name_of_cell(where_.key) + " deed " + std::to_string(id)
                  + " of kind " + std::to_string(static_cast<int>(done.what)) + " about "
                  + std::to_string(done.about));
  (void)rows.put(deed_row, value_of_turn(id, 0));
  return id;
}

// -- the map --------------------------------------------------------------------------------------

void instance_model::spoil_rows() {
  turns_.rows().clear(simulated_map);
  (void)turns_.rows().put(simulated_map + "undone", blob{"x"});
}

void instance_model::check_map() {
  row_checker::map_content found;
  for (const auto& [name, row] : turns_.rows().table().all())
    if (name.starts_with(simulated_maps))
      found.emplace(name, row.content.view());
  wrong_if(found != all_.rows.map_after(memory_.state), "state is kept",
           "begins with another map than that of turn " + std::to_string(memory_.state));
}

void instance_model::clear_all_maps() {
  auto& rows = turns_.rows();
  const auto* last = rows.table().find(deed_row);
  const auto deed = last != nullptr ? last->content : blob{};
  rows.clear(registry::map_prefix);
  if (!deed.empty())
    (void)rows.put(deed_row, deed);
  (void)rows.set_tag("");
}

void instance_model::change_rows(turn_id before) {
  auto& rows = turns_.rows();
  auto& expected = all_.rows.map_after(memory_.state) = all_.rows.map_after(before);
  const bool changes = !memory_.erased && uses_rows();
  if (memory_.erased && all_.how.feed) {
    clear_all_maps();
    expected.clear();
  } else if (memory_.erased || (changes && random_.chance(10))) {
    rows.clear(simulated_map);
    std::erase_if(expected, [](const auto& row) { return row.first.starts_with(simulated_map); });
  }
  if (changes && all_.how.feed && random_.chance(10))
    (void)rows.set_tag("turn " + std::to_string(memory_.state));
  for (auto left = changes ? random_.between(1, 4) : 0; left > 0; --left) {
    const auto name = name_of_simulated_row(all_.how, random_.below(8));
    const auto pick = random_.below(100);
    if (pick < 40) {
      // Two large ones do not fit into the cell's own row.
      const auto content =
        value_of_turn(memory_.state, random_.chance(all_.how.feed ? 60 : 30) ? 4000 : 0);
      (void)rows.put(name, content);
      expected[name] = content.view();
    } else if (pick < 50) {
      (void)rows.erase(name);
      expected.erase(name);
    } else if (pick < 62) {
      const auto id = record({deed_kind::alarm_set});
      (void)rows.set_alarm({"ring", std::to_string(id), draw_alarm()});
    } else if (pick < 70) {
      send_request({});
    } else if (pick < 95) {
      send_request(singleton_name(random_.below(all_.how.names)).text());
    } else {
      cancel_something();
    }
  }
}

// -- receiving ------------------------------------------------------------------------------------

void instance_model::open_inbox() {
  all_.inboxes[where_].emplace_back(
    [this, alive = std::weak_ptr{alive_}](const session::delivery& arrived,
                                          const delivery_answer& answer) {
      if (alive.expired())
        return false;
      later(0us, [arrived, answer](instance_model& self) { self.receive(arrived, answer); });
      return true;
    });
}

void instance_model::receive(const session::delivery& arrived, const delivery_answer& answer) {
  if (all_.calm)
    return;
  // The erase begins while the handlers of this delivery are at work, or their save is.
  if (all_.how.mends && all_.how.erase_weight != 0 && !arrived.messages.empty()
      && random_.chance(10))
    owner_.node_.erase(where_.key.second);
  const auto asked = all_.states.now();
  const auto [outcome, number] = turns_.on_delivery(arrived);
  if (const auto* reply = std::get_if<session::delivery_reply>(&outcome)) {
    if (reply->challenge != 0)
      challenged_[arrived.sender] = {all_.events.now(), all_.counts.clock_jumps};
    else
      challenged_.erase(arrived.sender);
    held_reply held{[answer, answers = *reply](errc code) {
                      if (code == errc::none)
                        answer(answers);
                    },
                    memory_.state, asked};
    if (number)
      held_.emplace(*number, std::move(held));
    else
      release(held);
  }
  settle_after(draw(random_, 0us, 300us));
}

auto instance_model::run_message(const session::delivery::message& message)
  -> std::variant<session::message_answer, session::turn_failure> {
  begin_handler();
  last_message_ = message;
  const auto about = turn_of_value(message.body.view());
  const auto done = record({deed_kind::received, about});
  if (message.body == value_of_turn(about, poison_padding))
    return session::turn_failure{.why = "it is poison"};
  if (auto failure = end_handler())
    return std::move(*failure);
  if (is_refused_deed(about))
    return session::message_answer{value_of_turn(done, 0), true};
  if (random_.chance(5))
    return session::message_answer{problem{"it is too large"}};
  return session::message_answer{value_of_turn(done, 0)};
}

result<blob> instance_model::pack_refusal(const session::turn_failure& /*limit*/) {
  wrong_if(last_message_.answer != session::answer_use::wanted, "exactly once",
           "drops a message whose sender does not hear of it");
  // A refusal takes the message's place, so the checker sees if the message runs as well.
  return value_of_turn(record({deed_kind::received, turn_of_value(last_message_.body.view())}), 0);
}

// -- sending --------------------------------------------------------------------------------------

void instance_model::send_request(const std::string& receiver) {
  const bool is_job = receiver.empty();
  const auto id = record({deed_kind::sent, is_job ? 0 : last_sent_[receiver]});
  const bool is_poison = !is_job && random_.chance(4);
  // A withdrawn message has no body, so its handler knows it only by `answer_id`.
  session::outgoing_message message{is_job ? "work" : receiver,
                                    is_job ? blob{} : blob{"spec"},
                                    value_of_turn(id, is_poison ? poison_padding : 0),
                                    is_job || random_.chance(60) ? "told" : "",
                                    std::to_string(id),
                                    owner_.home_.wall_ms()};
  if (!message.answer_handler.empty() && random_.chance(is_poison ? 70 : 30)) {
    const auto longest = random_.chance(50) ? all_.how.ttl : all_.how.delay_max * 16;
    const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(draw(random_, 0us, longest));
    message.deadline_ms = message.queued_ms + static_cast<std::uint64_t>(timeout.count());
  }
  if (!is_job)
    last_sent_[receiver] = id;
  (void)turns_.rows().send(std::move(message));
  alert_operator();
}

void instance_model::end_try(const std::string& lane, const result<session::delivery_reply>& reply,
                             bool may_have_run) {
  later(draw(random_, 0us, all_.how.delay_max), [lane, reply, may_have_run](instance_model& self) {
    if (!self.turns_.on_try_ended(lane, reply, may_have_run))
      self.alert_operator();
    self.settle_after(draw(self.random_, 0us, 300us));
  });
}

std::optional<problem> instance_model::send_try(const session::outbox::attempt& next) {
  const auto* messages = std::get_if<session::outbox::message_try>(&next.what);
  const auto* job = std::get_if<session::outbox::job_try>(&next.what);
  if (!all_.calm && random_.chance(3))
    return problem{"it cannot begin"};
  if (job != nullptr)
    queue_job(next.lane, *job);
  else if (messages == nullptr)
    end_try(next.lane, session::delivery_reply{{blob{}}});
  // A delivery starts no singleton here. So that the run can end, the outboxes are then emptied.
  else if (all_.calm)
    end_try(next.lane,
            session::delivery_reply{std::vector<blob>(messages->content.messages.size())});
  else if (random_.chance(15))
    end_try(next.lane, problem{"no host"}, false);
  else if (!ack_sleeping_receiver(next.lane, *messages))
    send_delivery(next.lane, *messages);
  return std::nullopt;
}

bool instance_model::ack_sleeping_receiver(const std::string& lane,
                                           const session::outbox::message_try& acks) {
  // The checker of operators' calls does not know which nodes are hosts.
  if (!acks.content.messages.empty() || all_.how.require_operator)
    return false;
  const auto& log = owner_.home_.record().log;
  const auto receiver = term::from_canonical(acks.receiver);
  // Now and then it has started since the sender has looked, and the registry must refuse the save.
  if (log.judged().names().find(receiver) != nullptr && random_.chance(80))
    return false;
  const auto state = log.state_of(receiver);
  const auto command =
    state ? session::save_that_forgets(*state, acks.content.answered) : std::nullopt;
  if (command)
    owner_.home_.later(draw(random_, 0us, all_.how.delay_max),
                       [&node = owner_.node_, command = *command, patience = all_.how.ttl] {
                         node.order(command, patience);
                       });
  // The next try finds out whether the save has succeeded.
  end_try(lane, session::delivery_reply{.is_pending = command.has_value()});
  return true;
}

void instance_model::send_delivery(const std::string& lane,
                                   const session::outbox::message_try& messages) {
  // The first call ends the try.
  const auto end = [this, alive = std::weak_ptr{alive_}, lane, open = std::make_shared<bool>(true)](
                     const result<session::delivery_reply>& reply) {
    if (!alive.expired() && std::exchange(*open, false))
      end_try(lane, reply);
  };
  all_.events.after(draw(random_, 1ms, all_.how.ttl / 2), [end] { end(problem{"no reply"}); });
  const state_checker::place to{where_.cluster,
                                {state_kind::singleton, term::from_canonical(messages.receiver)}};
  // Each instance of the receiver gets it, also one that has been replaced.
  const auto arrive = [&all = all_, to, content = messages.content, end] {
    std::erase_if(all.inboxes[to], [&](const auto& inbox) { return !inbox(content, end); });
  };
  // As in production, it starts its receiver, and waits for that.
  if (const auto& log = owner_.home_.record().log;
      all_.how.mends && !messages.content.messages.empty()
      && log.judged().names().find(to.key.second) == nullptr) {
    const auto state = log.state_of(to.key.second);
    owner_.node_.actors().names().use(to.key.second, {state ? state->type : "t0", {}, {}},
                                      random_.fork());
    for (const int quarters : {1, 2, 3})
      all_.events.after(all_.how.delay_max * 8 + all_.how.hold * quarters / 4, arrive);
  }
  if (random_.chance(90))
    all_.events.after(draw(random_, 0us, all_.how.delay_max), arrive);
  // The first of these copies mostly meets the same instance, and the second a later one.
  if (random_.chance(50))
    all_.events.after(draw(random_, 0us, all_.how.hold + all_.how.delay_max * 16), arrive);
  if (random_.chance(50))
    all_.events.after(draw(random_, 0us, all_.how.ttl * 2), arrive);
}

void instance_model::queue_job(const std::string& lane, const session::outbox::job_try& job) {
  const auto draw_wait = [this] {
    return !all_.calm && random_.chance(40) ? draw_around(random_, all_.how.hold) : 0us;
  };
  queued_jobs_.insert(job.id);
  later(draw_wait(), [lane, job, takes = draw_wait()](instance_model& begins) {
    if (begins.queued_jobs_.erase(job.id) == 0)
      return;
    begins.all_.judge.hear(
      begins.all_.rows.job_begins(begins.where_.cluster, turn_of_value(job.arguments.view())));
    begins.later(takes, [lane](instance_model& self) {
      if (!self.all_.calm && self.random_.chance(20))
        self.end_try(lane, problem{"it throws"});
      else
        self.end_try(lane, session::delivery_reply{{blob{}}});
    });
  });
}

bool instance_model::recall_job(const std::string& id) {
  return queued_jobs_.erase(id) != 0;
}

// -- outcomes -------------------------------------------------------------------------------------

session::turn_result instance_model::run_outcome(const session::outgoing_message& message,
                                                 row_checker::deed outcome) {
  auto& [told, runs] = outcomes_told_.try_emplace(message.id, outcome.what, 0).first->second;
  // Only an operator may take an answer away, from a handler that cannot take it.
  const bool is_dropped =
    told == deed_kind::answered && message.withdrawn == session::withdrawal::dropped;
  wrong_if(told != outcome.what && told != deed_kind::unknown && !is_dropped, "exactly once",
           "knows the outcome of the request of deed " + message.answer_id + ", and tells another");
  told = outcome.what;
  begin_handler();
  (void)record(outcome);
  // Some handlers fail for so long that a deadline, a cancel or a drop comes between.
  if (!all_.calm && outcome.about % 5 == 0 && ++runs < 6)
    return session::turn_failure{.why = "it throws for a while"};
  if (!all_.calm && random_.chance(5))
    cancel_something();
  return end_handler();
}

session::turn_result instance_model::run_answer(const session::outgoing_message& message,
                                                const blob& answer) {
  const auto request = deed_of_request(message);
  const row_checker::deed outcome{deed_kind::answered, request,
                                  answer.empty() ? 0 : turn_of_value(answer.view())};
  if (!message.answer_handler.empty())
    return run_outcome(message, outcome);
  // A deed would need a save, which the mark of a one-way message must do without (C19).
  if (answer.empty() || message.withdrawn != session::withdrawal::none) {
    wrong_if(answer.empty() && is_refused_deed(request) && !all_.calm, "exactly once",
             "takes the refusal of the message of deed " + message.answer_id + " for a success");
    all_.rows.hears_answer(request);
    return std::nullopt;
  }
  (void)record(outcome);
  // The copy has an id of its own, so it is another request for the checker.
  const auto id = record({deed_kind::kept});
  auto copy = message;
  copy.body = value_of_turn(id, 0);
  copy.answer_id = std::to_string(id);
  (void)turns_.rows().keep_refused(copy, "it is unwanted");
  for (int orders = 0; orders < 2 && !all_.calm && random_.chance(70); ++orders)
    later(draw(random_, 0us, all_.how.delay_max * 8),
          [](instance_model& self) { self.obey_operator(); });
  return std::nullopt;
}

session::turn_result instance_model::run_no_answer(const session::outgoing_message& message,
                                                   bool may_have_run) {
  return run_outcome(
    message, {may_have_run ? deed_kind::unknown : deed_kind::not_run, deed_of_request(message)});
}

// -- giving up ------------------------------------------------------------------------------------

auto instance_model::draw_messages(std::size_t most)
  -> std::map<std::string, session::outgoing_message> {
  const auto& table = turns_.rows().table();
  std::vector<std::string> names;
  for (const auto& [name, row] : table.all())
    if (name.starts_with(session::outbox_prefix))
      names.push_back(name);
  std::map<std::string, session::outgoing_message> drawn;
  for (; most > 0 && !names.empty(); --most) {
    // The oldest is the one that blocks its lane.
    const auto& name = names[random_.chance(30) ? 0 : random_.below(names.size())];
    if (auto message = session::read_message(table, name))
      drawn.emplace(name, std::move(*message));
  }
  return drawn;
}

void instance_model::cancel_something() {
  for (const auto& [name, message] : draw_messages(1))
    (void)turns_.rows().cancel("told", message.answer_id);
}

void instance_model::alert_operator() {
  if (!all_.calm && random_.chance(10))
    later(draw(random_, 0us, all_.how.hold), [](instance_model& self) { self.obey_operator(); });
}

void instance_model::obey_operator() {
  using order_kind = session::message_order::kind;
  const auto pick = random_.below(5);
  session::message_order order{pick >= 3   ? order_kind::retry
                               : pick == 1 ? order_kind::erase
                                           : order_kind::drop};
  // A larger order may take several saves, and the deed must be in the one that erases its row.
  const auto erases = [&order](const std::pair<std::string, session::outgoing_message>& row) {
    return order.action == order_kind::erase
             ? !row.second.answered
             : order.action == order_kind::drop && row.second.is_refused;
  };
  auto messages = draw_messages(order.action == order_kind::erase ? 1 : random_.between(1, 3));
  // Few messages are refused, and nothing but an order moves them on.
  auto refused = draw_messages(32);
  std::erase_if(refused, [](const auto& row) { return !row.second.is_refused; });
  if (!refused.empty() && random_.chance(70))
    messages = decltype(messages){*refused.begin()};
  if (const auto first = std::ranges::find_if(messages, erases); first != messages.end())
    messages = decltype(messages){*first};
  for (const auto& [name, message] : messages) {
    order.ids.emplace(name, message.id);
    if (order.action == order_kind::retry && message.is_refused)
      all_.rows.retries(deed_of_request(message));
  }
  if (all_.calm || messages.empty()
      || !std::holds_alternative<std::size_t>(turns_.on_order(order).outcome))
    return;
  for (const auto& [name, message] : messages) {
    all_.note(pick, owner_.home_.name() + " " + name_of_cell(where_.key) + " obeys order "
                      + std::to_string(static_cast<int>(order.action)) + " about " + message.id
                      + " of deed " + message.answer_id);
    if (erases({name, message}))
      (void)record({deed_kind::erased, deed_of_request(message)});
  }
  settle_after(draw(random_, 0us, 300us));
}

} // namespace paxtor::sim
