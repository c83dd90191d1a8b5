#include "actors/client/durable/erase_errand.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include <caf/actor_cast.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/response_promise.hpp>
#include <caf/sec.hpp>

#include <paxtor/error.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/common/instance_state.hpp"
#include "actors/durable/save_messages.hpp"
#include "actors/singleton/specs.hpp"
#include "libpaxtor/session/durable/erasure.hpp"

namespace paxtor::actors {

namespace {

session::erasure::limits limits_of_erase(const detail::call_body& call,
                                         std::optional<duration> patience) {
  // By default this outlasts the move_timeout, after which a host kills an instance that hangs.
  const auto until = boot_now() + patience.value_or(std::chrono::seconds{60}) * 3 / 4;
  return {.instance_until = until, .until = until, .forces = static_cast<bool>(call.on_risk)};
}

bool is_instance_of(const caf::strong_actor_ptr& actor, const term& name) {
  const auto instance = find_instance(actor.get());
  return instance && instance->key() == name.text();
}

class erase_errand : public caf::event_based_actor {
public:
  erase_errand(caf::actor_config& cfg, caf::actor agent, std::shared_ptr<name_table> names,
               net::logger log, const detail::call_body& call, std::optional<duration> patience)
      : caf::event_based_actor(cfg),
        agent_(std::move(agent)),
        names_(std::move(names)),
        log_(std::move(log)),
        on_risk_(call.on_risk),
        receiver_(call.erases.value_or(term{})),
        deadline_(patience ? std::optional{boot_now() + *patience} : std::nullopt),
        erasure_(receiver_, std::get<registry::command>(call.request),
                 limits_of_erase(call, patience)) {}

  const char* name() const override { return "paxtor.erase"; }

  caf::behavior make_behavior() override {
    return {
      [this](erase_atom) -> caf::result<caf::message> {
        is_own_key_ = is_instance_of(current_sender(), receiver_);
        // An instance that erases itself may be unable to end before it has the answer.
        if (is_own_key_)
          erasure_.shorten_wait_for_instance(boot_now() + std::chrono::seconds{2});
        promise_ = make_response_promise();
        plan(erasure_.begin(boot_now()));
        return caf::delegated<caf::message>{};
      },
      [this](step_atom) { take_step(); },
    };
  }

  void on_exit() override {
    agent_ = nullptr;
    names_ = nullptr;
  }

private:
  using milliseconds = std::chrono::milliseconds;
  using step_atom = detail::atom<"pxEraseTry">;

  /// False: it has finished.
  bool plan(session::erasure::step next) {
    step_ = std::move(next);
    if (std::holds_alternative<session::erasure::finished>(step_.request))
      return false;
    if (step_.delay > duration::zero())
      delayed_send(this, step_.delay, step_atom::value);
    else
      send(this, step_atom::value);
    return true;
  }

  [[nodiscard]] std::optional<milliseconds> time_left() const {
    const auto left = step_.timeout || !deadline_ ? step_.timeout : *deadline_ - boot_now();
    return left ? std::optional{std::max(std::chrono::ceil<milliseconds>(*left), milliseconds{1})}
                : std::nullopt;
  }

  void take_step() {
    if (const auto* query = std::get_if<registry::query>(&step_.request))
      return std::holds_alternative<registry::query_name>(*query)
               ? ask<std::optional<singleton_report>>(*query)
               : ask<std::optional<stored_state>>(*query);
    if (const auto* command = std::get_if<registry::command>(&step_.request))
      return std::holds_alternative<registry::save>(*command) ? ask<save_report>(*command)
                                                              : ask<control_report>(*command);
    send_order(std::get<session::erasure::sender_order>(step_.request));
  }

  template <class Report>
  void ask(detail::call_body::content question) {
    detail::request(this, agent_, detail::make_call(std::move(question), time_left()))
      .then([this](const Report& reply) { on_reply(reply); },
            [this](const caf::error& why) { on_failed(why); });
  }

  void send_order(const session::erasure::sender_order& next) {
    registry::singleton_spec spec;
    if (const auto why = make_spec(home_system(), next.type, {}, {.provisional = true}, spec))
      return on_failed(why);
    const auto instance = caf::actor_cast<caf::actor>(names_->handle(next.sender, spec, {}));
    detail::request_within(this, instance, time_left().value_or(milliseconds{1}),
                           message_order_atom::value, session::encode_order(next.order))
      .then([this](message_order_atom, std::uint64_t) { on_reply(save_report{}); },
            [this](const caf::error& why) { on_failed(why); });
  }

  void on_reply(const registry::report& reply) {
    if (plan(erasure_.on_reply(boot_now(), reply)))
      return;
    if (const auto code = erasure_.refusal())
      return refuse(*code);
    if (const auto& risk = erasure_.risk(); !risk.empty() && on_risk_)
      on_risk_(risk);
    const auto* told = std::get_if<control_report>(&reply);
    if (told == nullptr)
      return finish(std::get<save_report>(reply));
    const bool still_runs = told->singleton && told->singleton->session != 0;
    finish(erasure_.stopped() && !still_runs ? control_report{erasure_.stopped()} : *told);
  }

  void on_failed(const caf::error& why) {
    if (plan(erasure_.on_error(boot_now(), code_of(why), describe(why))))
      return;
    if (why == caf::sec::request_receiver_down)
      return finish(make_error(errc::not_joined, "this node has left the cluster"));
    if (const auto code = erasure_.refusal())
      return refuse(*code);
    finish(why);
  }

  void refuse(errc code) {
    auto text = "nothing was erased, because " + erasure_.risk();
    if (code == errc::busy && is_own_key_)
      text += ". A singleton erases its own state with self->erase()";
    else if (erasure_.would_lose_message())
      text += ", and would be lost. See paxtor messages --from, retry or drop its messages, and "
              "try again, or use paxtor state erase --force";
    else if (code == errc::busy)
      text += ", so a durable message could run again. See paxtor why and paxtor messages --to, "
              "and try again, or use paxtor state erase --force";
    // The caller may be an instance that has ended meanwhile.
    log_.warn("a singleton was not erased", {{"name", receiver_.text()}, {"why", text}});
    finish(make_error(code == errc::none ? errc::not_delivered : code, std::move(text)));
  }

  void finish(auto answer) {
    promise_.deliver(std::move(answer));
    quit();
  }

  caf::actor agent_;
  std::shared_ptr<name_table> names_;
  net::logger log_;
  std::function<void(const std::string&)> on_risk_;
  caf::response_promise promise_;
  term receiver_;
  bool is_own_key_ = false;
  std::optional<time_point> deadline_;
  session::erasure erasure_;
  session::erasure::step step_;
};

} // namespace

caf::actor spawn_erase_errand(const caf::actor& agent, std::shared_ptr<name_table> names,
                              const net::logger& log, const detail::call_body& erase,
                              std::optional<duration> patience) {
  // Hidden, so that the actor system does not wait for it.
  return agent->home_system().spawn<erase_errand, caf::hidden>(agent, std::move(names), log, erase,
                                                               patience);
}

} // namespace paxtor::actors
