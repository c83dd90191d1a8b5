#include "actors/client/erase_errand.hpp"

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

#include "actors/durable/save_messages.hpp"
#include "actors/singleton/specs.hpp"
#include "libpaxtor/session/durable/message_order.hpp"

namespace paxtor::actors {

namespace {

class erase_errand : public caf::event_based_actor {
public:
  erase_errand(caf::actor_config& cfg, caf::actor agent, std::shared_ptr<name_table> names,
               net::logger log, detail::call_body call, std::optional<duration> patience)
      : caf::event_based_actor(cfg),
        agent_(std::move(agent)),
        names_(std::move(names)),
        log_(std::move(log)),
        call_(std::move(call)),
        receiver_(std::exchange(call_.erases, std::nullopt).value_or(term{})),
        patience_(patience),
        hand_over_time_(patience ? std::min(*patience / 2, longest_hand_over) : longest_hand_over) {
  }

  const char* name() const override { return "paxtor.erase"; }

  caf::behavior make_behavior() override {
    return {
      [this](erase_atom) -> caf::result<caf::message> {
        promise_ = make_response_promise();
        // This page has no value, which may be large, and most singletons have no rows.
        read_page(receiver_, std::string{registry::inbox_prefix}, 1, [this](const auto& outline) {
          if (!outline || !outline->extended)
            return erase();
          read_answers();
        });
        return caf::delegated<caf::message>{};
      },
      [this](retry_atom) { serve_next_sender(); },
    };
  }

  void on_exit() override {
    agent_ = nullptr;
    names_ = nullptr;
  }

private:
  using milliseconds = std::chrono::milliseconds;
  using retry_atom = detail::atom<"pxEraseTry">;
  using page_handler = std::function<void(const std::optional<stored_state>&)>;

  static constexpr duration longest_hand_over = std::chrono::seconds{10};
  /// After a sender has changed, or was found running.
  static constexpr milliseconds retry_pause{50};
  /// The pages share a link with this node's lease renewals.
  static constexpr std::uint64_t page_bytes = std::uint64_t{64} << 10U;

  [[nodiscard]] milliseconds time_left(duration of) const {
    const auto spent = std::chrono::steady_clock::now() - began_;
    return std::max(std::chrono::ceil<milliseconds>(of - spent), milliseconds{1});
  }
  [[nodiscard]] bool is_late() const { return time_left(hand_over_time_) == milliseconds{1}; }

  auto ask(detail::call_body::content question) {
    return detail::request(this, agent_,
                           detail::make_call(std::move(question), time_left(hand_over_time_)));
  }

  void read_page(const term& name, std::string from, std::uint64_t bytes, page_handler next) {
    const registry::query_state query{state_kind::singleton, name, std::move(from), bytes};
    ask(registry::query{query})
      .then([next = std::move(next)](const std::optional<stored_state>& page) { next(page); },
            [this](const caf::error& why) { on_failed(why); });
  }

  /// Passes on the first page, and each later one with rows of this prefix. Then it passes none.
  void read_rows(const term& name, std::string_view prefix, const std::string& from,
                 const page_handler& take) {
    read_page(name, from, from.empty() ? 1 : page_bytes, [=, this](const auto& page) {
      if (page)
        take(page);
      const auto next = page && !page->next_part.empty()
                          ? std::max(page->next_part, std::string{prefix})
                          : std::string{};
      if (next.starts_with(prefix))
        read_rows(name, prefix, next, take);
      else
        take(std::nullopt);
    });
  }

  void read_answers() {
    read_rows(receiver_, registry::inbox_prefix, {}, [this](const auto& page) {
      if (page)
        return session::collect_answers(*page, answers_);
      answers_.erase(receiver_.text());
      serve_next_sender();
    });
  }

  void serve_next_sender() {
    if (answers_.empty())
      return erase();
    sender_.reset();
    messages_.clear();
    const auto name = term::from_canonical(answers_.begin()->first);
    read_rows(name, registry::outbox_prefix, {}, [this](const auto& page) {
      if (!page)
        return hand_over();
      // The version of the first page makes the save fail if a later one has another.
      if (!sender_)
        sender_ = page;
      for (auto& [row, message] : session::messages_of(*page))
        if (answers_.begin()->second.contains(message.id))
          messages_.emplace(row, std::move(message));
    });
  }

  void hand_over() {
    const auto order = session::order_to_keep(answers_.begin()->second, messages_);
    if (!sender_ || order.ids.empty())
      return on_sender_served();
    // A save needs no host, and starts no singleton.
    ask(registry::command{session::save_of_order(*sender_, messages_, order)})
      .then([this](const save_report&) { on_sender_served(); },
            [this, order, type = sender_->type](const caf::error& why) {
              // A sender that runs has mostly saved the answer by itself after one pause.
              if (code_of(why) == errc::busy && std::exchange(was_busy_, true))
                return send_order(type, order);
              on_failed(why);
            });
  }

  void send_order(const std::string& type, const session::message_order& order) {
    registry::singleton_spec spec;
    if (const auto why = make_spec(home_system(), type, {}, {.provisional = true}, spec))
      return on_failed(why);
    const auto instance = caf::actor_cast<caf::actor>(
      names_->handle(term::from_canonical(answers_.begin()->first), spec, {}));
    detail::request_within(this, instance, time_left(hand_over_time_), message_order_atom::value,
                           session::encode_order(order))
      .then([this](message_order_atom, std::uint64_t) { on_sender_served(); },
            [this](const caf::error& why) { on_failed(why); });
  }

  void on_sender_served() {
    answers_.erase(answers_.begin());
    was_busy_ = false;
    serve_next_sender();
  }

  /// No failure may keep anybody from erasing data.
  void on_failed(const caf::error& why) {
    const auto code = code_of(why);
    const bool may_pass = code == errc::busy || code == errc::conflict
                          || code == errc::not_delivered || code == errc::outcome_unknown
                          || code == errc::overloaded;
    if (may_pass && sender_ && !is_late())
      return (void)delayed_send(this, retry_pause, retry_atom::value);
    problem_ = describe(why);
    if (answers_.empty() || is_late())
      return erase();
    on_sender_served();
  }

  void erase() {
    if (patience_)
      call_.deadline = time_left(*patience_);
    const auto on_erased = [this](auto report) {
      if (!problem_.empty())
        log_.warn("an erased singleton's latest messages may run again: see paxtor messages --to",
                  {{"name", receiver_.text()}, {"why", problem_}});
      finish(std::move(report));
    };
    const auto on_error = [this](const caf::error& why) {
      finish(why == caf::sec::request_receiver_down
               ? make_error(errc::not_joined, "this node has left the cluster")
               : why);
    };
    auto answer =
      detail::request(this, agent_, detail::call{std::make_shared<const detail::call_body>(call_)});
    if (std::holds_alternative<registry::save>(std::get<registry::command>(call_.request)))
      answer.then([on_erased](const save_report& report) { on_erased(report); }, on_error);
    else
      answer.then([on_erased](const control_report& report) { on_erased(report); }, on_error);
  }

  void finish(auto answer) {
    promise_.deliver(std::move(answer));
    quit();
  }

  caf::actor agent_;
  std::shared_ptr<name_table> names_;
  net::logger log_;
  detail::call_body call_;
  caf::response_promise promise_;
  term receiver_;
  std::optional<duration> patience_;
  duration hand_over_time_;
  std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  /// By the senders that are left. The next three are of the first.
  std::map<std::string, session::saved_answers> answers_;
  std::optional<stored_state> sender_;
  std::map<std::string, session::outgoing_message> messages_;
  bool was_busy_ = false;
  /// Not empty: some answers could not be handed over.
  std::string problem_;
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
