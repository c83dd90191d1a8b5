#pragma once

/// \file
/// A session::turn_runner whose user code, actor and registry the test plays.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "libpaxtor/session/durable/row_names.hpp"
#include "libpaxtor/session/durable/turn_runner.hpp"

namespace paxtor::session::turn_fixture {

inline constexpr std::uint64_t hour = 3'600'000;

using user_code = std::function<turn_result()>;

/// The user's value is a text, and is its own encoding.
struct turn_world : turn_driver {
  turn_world() { start(); }

  // -- what the test chooses ----------------------------------------------------------------------
  durable_settings settings;
  std::uint64_t now = 1000 * hour;
  term name = term::from_canonical("1");
  /// Runs for every cause but a call and a response.
  user_code code = [] { return turn_result{}; };
  message_answer answer{blob{"answer"}};
  bool open_request = false;
  bool is_readable = true;
  bool is_leased = true;
  bool is_edit_unannounced = false;

  // -- what it sees -------------------------------------------------------------------------------
  registry::cell stored{paxtor::index{1}};
  recent_refusals refusals;
  std::optional<turn_runner> turns;
  std::string value;
  std::optional<registry::save> open_save;
  std::vector<reply_id> sent;
  std::vector<outbox::attempt> tries;
  std::vector<named_alarm> rung;
  std::map<reply_id, user_code> actions;
  int undone = 0;
  int requests_dropped = 0;
  int encodings = 0;
  std::uint64_t restored_schema = 0;
  bool is_fatal = false;
  errc refused = errc::none;

  clock_reading read_clocks() override { return {now}; }
  bool has_lease() override { return is_leased; }
  bool awaits_responses() override { return open_request; }
  result<blob> encode_value() override {
    ++encodings;
    is_edit_unannounced = false;
    if (value == "deep")
      return problem{"it is too deep"};
    return blob{value};
  }
  bool has_unannounced_edit() override { return is_edit_unannounced; }
  bool restore_value(const blob& encoded, std::uint64_t schema) override {
    is_edit_unannounced = false;
    restored_schema = schema;
    value = encoded.view();
    return is_readable;
  }
  turn_result run_alarm(const named_alarm& alarm) override {
    rung.push_back(alarm);
    return code();
  }
  std::variant<message_answer, turn_failure>
  run_message(const delivery::message& /*message*/) override {
    if (auto failure = code())
      return *failure;
    return answer;
  }
  turn_result run_answer(const outgoing_message& /*message*/, const blob& /*answer*/) override {
    return code();
  }
  turn_result run_no_answer(const outgoing_message& /*message*/, bool /*may_have_run*/) override {
    return code();
  }
  bool recall_job(const std::string& /*id*/) override { return false; }
  turn_result run_action(reply_id action) override { return actions.extract(action).mapped()(); }
  void drop_action(reply_id action) override { actions.erase(action); }
  void keep_requests() override {}
  void drop_requests() override { ++requests_dropped; }
  result<blob> pack_refusal(const turn_failure& limit) override {
    return blob{"refused: " + limit.why};
  }
  void send_reply(reply_id reply) override { sent.push_back(reply); }
  void send_save(registry::save command) override {
    CHECK_FALSE(open_save);
    open_save = std::move(command);
  }
  std::optional<problem> send_try(const outbox::attempt& next) override {
    tries.push_back(next);
    return std::nullopt;
  }
  void on_turn_undone(turn_cause /*cause*/, const turn_failure& /*failure*/) override { ++undone; }
  void on_fatal_turn(turn_cause /*cause*/, const turn_failure& /*failure*/,
                     const after_refusal& next) override {
    is_fatal = true;
    refusals.remember(name, next);
  }
  void on_save_refused(errc why, const std::string& /*text*/, const after_refusal& next) override {
    refused = why;
    refusals.remember(name, next);
  }

  /// Begins the next instance. `function` is the actor's.
  void start(
    const std::function<void()>& function = [] {}, bool has_alarm_handler = true) {
    open_save.reset();
    turns.emplace(*this, durable_instance{name, token{7}, stored, settings, refusals.find(name)});
    value = turns->instance().value().view();
    function();
    turns->on_started(has_alarm_handler);
  }

  void append(const std::string& text) {
    turns->on_change();
    turns->on_edit();
    value += text;
  }
  void append_unannounced(const std::string& text) {
    is_edit_unannounced = true;
    value += text;
  }
  void after_save(user_code action) { actions.emplace(turns->after_save(), std::move(action)); }
  void put_row(const std::string& content) {
    turns->on_change();
    REQUIRE(turns->rows().put(*name_of_row("m", content.substr(0, 9)), blob{content}).why.empty());
  }
  void queue(bool is_job) {
    const blob spec{is_job ? "" : "spec"};
    REQUIRE(turns->rows().send({"b", spec, blob{"body"}, "told", {}, now}).why.empty());
  }

  call_result call(const incoming_call& incoming, const user_code& handler) {
    return turns->on_call(incoming, [&]() -> std::variant<call_reply, turn_failure> {
      if (auto failure = handler())
        return *failure;
      return call_reply{true, blob{value}};
    });
  }
  call_result request(const std::string& text, const incoming_call& incoming = {}) {
    return call(incoming, [&] { return append(text), turn_result{}; });
  }
  delivery_reply deliver(answer_use use, const std::string& id = "id") {
    const auto [outcome, held] = turns->on_delivery({stored.version, {{id, blob{"body"}, use}}});
    const auto* reply = std::get_if<delivery_reply>(&outcome);
    return reply != nullptr ? *reply : delivery_reply{.problem = "refused"};
  }

  /// Commits the open save, and then all that follow.
  void save_all() {
    for (turns->settle(); open_save; turns->settle()) {
      const auto command = *std::exchange(open_save, std::nullopt);
      for (const auto& [part, bytes] : command.parts) {
        stored.parts.erase(part);
        if (!bytes.empty())
          stored.parts.emplace(part, bytes);
      }
      stored = {stored.version.next(), command.schema, command.alarm_ms,
                command.tidy_ms,       stored.parts,   command.extension};
      turns->on_saved(stored.version);
    }
  }
  [[nodiscard]] std::string saved_value() const {
    const auto part = stored.parts.find(registry::value_part);
    return part != stored.parts.end() ? std::string{part->second.view()} : "";
  }

  /// Saves what a turn of this cause needs before it can run.
  void prepare(turn_cause cause) {
    if (cause == turn_cause::alarm)
      turns->rows().set_alarm(now + 1);
    if (cause == turn_cause::answer)
      queue(false);
    save_all();
    if (cause == turn_cause::after_save) {
      (void)request("");
      put_row("open");
      after_save([this] { return code(); });
      turns->settle();
    }
  }
  /// Runs `code` in a turn of this cause.
  void take_turn(turn_cause cause) {
    if (cause == turn_cause::durable_message) {
      (void)deliver(answer_use::unwanted);
    } else if (cause == turn_cause::answer) {
      (void)turns->on_try_ended(tries.at(0).lane, delivery_reply{{blob{}}});
    } else if (cause == turn_cause::alarm) {
      ++now;
      turns->settle();
    } else if (cause == turn_cause::response) {
      turns->on_response(code);
    } else if (cause == turn_cause::after_save) {
      open_save.reset();
      turns->on_saved(stored.version = stored.version.next());
    } else {
      (void)call({cause}, code);
    }
  }
};

template <class Outcome>
bool is(const call_result& result) {
  return std::holds_alternative<Outcome>(result.outcome);
}

inline bool is_refused(const call_result& result, call_refusal why) {
  return is<call_refusal>(result) && std::get<call_refusal>(result.outcome) == why;
}

inline incoming_call keyed(const std::string& key, std::uint64_t content = 1,
                           turn_cause cause = turn_cause::request) {
  return {cause, {{key, 0, {1, content}}}};
}

} // namespace paxtor::session::turn_fixture
