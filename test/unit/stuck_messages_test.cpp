// Two turn runners against a real registry: messages that are given up (C17), limits that must not
// keep a backlog from draining (C18), the steps that only tidy up (C19), and refusals (C22).

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"
#include "libpaxtor/registry/replies.hpp"
#include "libpaxtor/session/durable/erasure.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "libpaxtor/session/durable/sleeping_inbox.hpp"
#include "libpaxtor/session/durable/turn_runner.hpp"
#include "libpaxtor/session/voter/durable/host_saves.hpp"
#include "test/unit/cluster_world.hpp"

namespace stuck_messages_test {

using namespace paxtor;
using namespace paxtor::registry::test;
using session::message_order;
using session::outbox;
using session::turn_failure;
using session::turn_result;
using texts = std::vector<std::string>;

namespace {

const std::uint64_t withdrawal_ms = session::outbox_limits{}.withdrawal_ms;

struct host_world : cluster_world {
  explicit host_world(std::uint64_t level = registry::newest_level, std::uint64_t capacity = 0)
      : cluster_world(0, false, level) {
    const texts types{"job", registry::schema_tag("job", 1), registry::extended_cells_tag};
    const auto node = nodes["host"] = node_id{next_node++};
    hosts["host"] =
      ask(registry::open_session{node, 1, "host", {}, types, {}, capacity, sha256(secret())})
        .opened;
    set_quota(std::uint64_t{1} << 30U);
  }

  void set_quota(std::uint64_t bytes) { ask(registry::set_quota{from(caller), bytes}); }
  [[nodiscard]] std::uint64_t used() const { return query(registry::query_counts{}).state_bytes; }

  [[nodiscard]] stored_state stored(const std::string& name) const {
    const auto page = [&](const std::string& next) {
      return reg.ask(registry::query_state{state_kind::singleton, key(name), next});
    };
    auto all = page({}).value_or(stored_state{});
    while (!all.next_part.empty())
      REQUIRE(registry::append_page(all, page(all.next_part)));
    return all;
  }

  std::uint64_t now_ms = 1'800'000'000'000;
  std::uint64_t last_nonce = 0;
  disk_room room = disk_room::enough;
};

/// One singleton. Its value is the text of all that its handlers have seen.
struct party : session::turn_driver {
  party(host_world& in, std::string own_name) : world(&in), name(std::move(own_name)) {
    world->run(name);
    restart();
  }

  /// A crash: what is not saved is lost.
  void restart() {
    open_save.reset();
    tries.clear();
    turns.emplace(*this,
                  session::durable_instance{key(name),
                                            token{world->report(name).token},
                                            registry::cell_of(world->stored(name)),
                                            {.nonce = ++world->last_nonce, .messages = limits}});
    value = turns->instance().value().view();
    turns->on_started(true);
  }

  /// Settles, and commits all saves. A refusal restarts it.
  void save() {
    for (turns->settle(); open_save; turns->settle()) {
      auto command = *std::exchange(open_save, std::nullopt);
      command.from = world->from(world->hosts.at("host"));
      command.room = world->room;
      registry::outcome out;
      world->reg.apply(world->at = world->at.next(), command, out);
      const auto& answer = out.answers.at(0).what;
      if (answer.code != registry::status::ok) {
        ++refusals;
        return restart();
      }
      ++saves;
      turns->on_saved(paxtor::index{answer.grant.value});
    }
  }

  void send(const std::string& body, std::uint64_t timeout_ms = 0,
            const std::string& spec = "spec") {
    session::outgoing_message message{"\"b\"", blob{spec}, blob{body}, "told", body.substr(0, 9)};
    message.queued_ms = world->now_ms;
    message.deadline_ms = timeout_ms != 0 ? world->now_ms + timeout_ms : 0;
    REQUIRE(turns->rows().send(std::move(message)).why.empty());
  }
  void send_one_way(const std::string& body, const std::string& spec = "spec") {
    REQUIRE(
      turns->rows().send({"\"b\"", blob{spec}, blob{body}, {}, {}, world->now_ms}).why.empty());
  }
  void run_job(const std::string& body, std::uint64_t timeout_ms = 0) {
    send(body, timeout_ms, "");
  }
  std::size_t cancel(const std::string& body) { return turns->rows().cancel("told", body); }

  [[nodiscard]] std::map<std::string, session::outgoing_message> saved_messages() const {
    const session::row_table rows{registry::cell_of(world->stored(name)).parts};
    std::map<std::string, session::outgoing_message> found;
    for (const auto& [row, content] : rows.all())
      if (auto message = session::read_message(rows, row))
        found.emplace(row, std::move(*message));
    return found;
  }
  /// Returns how many messages the order has found.
  std::size_t order(message_order::kind action, const std::string& body) {
    message_order wanted{action};
    for (const auto& [row, message] : saved_messages())
      if (message.answer_id == body)
        wanted.ids.emplace(row, message.id);
    return std::get<std::size_t>(turns->on_order(wanted).outcome);
  }

  outbox::attempt next_try() {
    REQUIRE(tries.size() == 1);
    return std::exchange(tries, {}).front();
  }
  session::delivery_reply receive(const outbox::attempt& sent) {
    const auto& content = std::get<outbox::message_try>(sent.what).content;
    auto reply = std::get<session::delivery_reply>(turns->on_delivery(content).outcome);
    ++deliveries;
    const auto before = refusals;
    save();
    return refusals == before ? reply : session::delivery_reply{.problem = "full"};
  }

  turn_result note(const std::string& text) {
    turns->on_edit();
    value += text + ' ';
    if (failing.contains(text))
      return turn_failure{.why = "a bug " + text};
    if (const auto refusal = fills ? put(text, 1000) : session::row_refusal{}; !refusal.why.empty())
      return turn_failure{.why = refusal.why};
    return std::nullopt;
  }
  session::row_refusal put(const std::string& row, std::size_t bytes) {
    return turns->rows().put(*session::name_of_row("m", row), blob{std::string(bytes, 'x')});
  }

  session::clock_reading read_clocks() override { return {world->now_ms}; }
  bool has_lease() override { return true; }
  bool awaits_responses() override { return false; }
  result<blob> encode_value() override { return blob{value}; }
  bool restore_value(const blob& encoded, std::uint64_t /*schema*/) override {
    value = encoded.view();
    return true;
  }
  turn_result run_alarm(const session::named_alarm& /*alarm*/) override { return {}; }
  std::variant<session::message_answer, turn_failure>
  run_message(const session::delivery::message& message) override {
    if (has_no_effect)
      return session::message_answer{blob{}};
    if (!error.empty() && message.body.view().starts_with("no"))
      return session::message_answer{blob{error}, true};
    if (auto failure = note(std::string{message.body.view().substr(0, 9)}))
      return *failure;
    return session::message_answer{blob{"ok"}};
  }
  turn_result run_answer(const session::outgoing_message& message, const blob& answer) override {
    const bool is_one_way = message.answer_handler.empty() && !message.answered;
    if (is_one_way && !answer.empty())
      (void)turns->rows().keep_refused(message, std::string{answer.view()});
    return is_one_way ? turn_result{} : note(message.answer_id + ":done");
  }
  turn_result run_no_answer(const session::outgoing_message& message, bool may_have_run) override {
    last_failure = message.error;
    return note(message.answer_id + (may_have_run ? ":unknown" : ":not_run"));
  }
  turn_result run_action(session::reply_id /*action*/) override { return {}; }
  void drop_action(session::reply_id /*action*/) override {}
  void keep_requests() override {}
  void drop_requests() override {}
  result<blob> pack_refusal(const turn_failure& /*limit*/) override { return blob{"refused"}; }
  void send_reply(session::reply_id /*reply*/) override { ++replies; }
  void send_save(registry::save command) override { open_save = std::move(command); }
  std::optional<problem> send_try(const outbox::attempt& next) override {
    tries.push_back(next);
    return std::nullopt;
  }
  bool recall_job(const std::string& /*id*/) override {
    if (jobs_wait)
      tries.clear();
    return jobs_wait;
  }
  void on_turn_undone(session::turn_cause /*cause*/, const turn_failure& /*failure*/) override {}
  void on_fatal_turn(session::turn_cause /*cause*/, const turn_failure& failure,
                     const session::after_refusal& /*next*/) override {
    FAIL(failure.why);
  }
  void on_save_refused(errc /*code*/, const std::string& why,
                       const session::after_refusal& /*next*/) override {
    FAIL(why);
  }

  host_world* world;
  std::string name;
  session::outbox_limits limits;
  std::optional<session::turn_runner> turns;
  std::string value;
  std::optional<registry::save> open_save;
  std::vector<outbox::attempt> tries;
  /// The handlers that throw, by what they note.
  std::set<std::string> failing;
  /// As the latest handler of an error has heard it.
  std::string last_failure;
  /// Each handler puts a row.
  bool fills = false;
  /// Its handler of messages changes nothing.
  bool has_no_effect = false;
  /// Not empty: its error for each message that begins with "no".
  std::string error;
  /// No thread takes a job.
  bool jobs_wait = false;
  int refusals = 0;
  int replies = 0;
  int saves = 0;
  int deliveries = 0;
};

/// "a" sends to "b".
struct pair_world : host_world {
  using host_world::host_world;

  void pass(std::uint64_t ms) {
    now_ms += ms;
    a.save();
  }
  void finish(const outbox::attempt& sent) {
    (void)a.turns->on_try_ended(sent.lane, b.receive(sent));
    a.save();
  }
  /// Carries all tries there and back, until none is due.
  void exchange() {
    a.save();
    for (int left = 1000; left > 0 && !a.tries.empty(); --left)
      finish(a.next_try());
  }
  void fail_try(bool may_have_run, const std::string& why = "no host") {
    a.save();
    (void)a.turns->on_try_ended(a.next_try().lane, problem{why}, may_have_run);
    a.save();
  }
  /// An operator stops the singleton, and saves this in its name.
  void save_as_operator(const std::string& name, registry::save command) {
    order(registry::control_action::stop, name);
    settle();
    command.from = from(caller);
    command.key = key(name);
    command.by_operator = true;
    REQUIRE(ask(command).code == registry::status::ok);
  }
  void import_state(const std::string& name, const stored_state& exported) {
    auto cell = registry::cell_of(exported);
    session::mark_as_imported(cell.parts);
    save_as_operator(name, {.from = {},
                            .key = {},
                            .replace = true,
                            .parts = cell.parts,
                            .schema = cell.schema,
                            .type = exported.type,
                            .spec = blob{exported.spec},
                            .extension = cell.extension});
  }
  /// No row of a message is left on either side.
  [[nodiscard]] bool is_tidy() const { return !stored("a").extended && !stored("b").extended; }

  party a{*this, "a"};
  party b{*this, "b"};
};

/// Both have run for a while, and have a value.
struct warm_world : pair_world {
  warm_world() {
    for (auto* one : {&b, &a}) {
      CHECK_FALSE(one->note(one->name));
      one->save();
      one->saves = 0;
    }
    now_ms += session::tidy_delay_ms;
  }

  /// Lets time pass as an actor does, which settles only when its runner asks for that.
  void idle_for(std::uint64_t ms) {
    const auto end_ms = now_ms + ms;
    for (int left = 100; left > 0; --left) {
      const auto wake_ms = a.turns->next_wake_ms();
      if (wake_ms == 0 || wake_ms > end_ms)
        break;
      now_ms = std::max(now_ms, wake_ms);
      exchange();
    }
    now_ms = end_ms;
  }
  /// The saves of both, and the deliveries.
  [[nodiscard]] std::pair<int, int> cost() const { return {a.saves + b.saves, b.deliveries}; }
};

} // namespace

// -- C17 ------------------------------------------------------------------------------------------

TEST_CASE_FIXTURE(pair_world,
                  "C15: a receiver stays until its challenge is met, but not for ever") {
  a.send("1");
  a.save();
  finish(a.next_try());
  REQUIRE(b.value.empty());
  CHECK(b.turns->is_busy());
  SUBCASE("the sender comes again") {
    exchange();
    CHECK(b.value == "1 ");
  }
  SUBCASE("it is gone") {
    now_ms += session::durable_settings{}.challenge_patience_ms;
    CHECK(b.turns->next_wake_ms() == now_ms);
    b.save();
  }
  CHECK_FALSE(b.turns->is_busy());
}

TEST_CASE_FIXTURE(pair_world, "C15: a delivery without messages does not meet a challenge") {
  a.send("1");
  a.save();
  auto sent = a.next_try();
  REQUIRE(b.receive(sent).challenge != 0);
  std::get<outbox::message_try>(sent.what).content.messages.clear();
  (void)b.receive(sent);
  CHECK(b.turns->is_busy());
}

TEST_CASE_FIXTURE(pair_world, "C17: a message that no try has delivered has not run") {
  a.send("1", 1000);
  a.send("2");
  fail_try(false);
  CHECK(stored("a").wake_at == wall_time{std::chrono::milliseconds{now_ms + 1000}});
  now_ms += 999;
  fail_try(false);
  CHECK(a.value.empty());
  now_ms += 1;
  a.turns->settle();
  CHECK(a.value == "1:not_run ");
  // A crash would bring it back, behind the second.
  CHECK(a.tries.empty());
  exchange();
  CHECK(a.value == "1:not_run 2:done ");
  CHECK(b.value == "2 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: a try that may have arrived makes the outcome unknown") {
  a.send("1", 1000);
  SUBCASE("its reply is lost") {
    fail_try(true);
  }
  SUBCASE("it is still under way") {
    a.save();
    (void)a.next_try();
  }
  SUBCASE("an earlier instance has made it") {
    a.save();
    a.restart();
  }
  pass(1000);
  pass(withdrawal_ms - 1);
  CHECK(a.value.empty());
  CHECK(a.turns->is_busy());
  pass(1);
  CHECK(a.value == "1:unknown ");
}

TEST_CASE_FIXTURE(pair_world, "C17: a late answer is no second outcome, and leaves no row") {
  b.turns->on_edit();
  b.value = "b ";
  b.save();
  a.send("1", 1000);
  a.save();
  const auto slow = a.next_try();
  SUBCASE("after its deadline") {}
  SUBCASE("after a cancel") {
    a.cancel("1");
  }
  pass(1000);
  pass(withdrawal_ms);
  finish(slow);
  exchange();
  CHECK(a.value == "1:unknown ");
  CHECK(b.value == "b 1 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: a receiver knows whether a withdrawn message has run") {
  a.send("0");
  exchange();
  a.send("1");
  a.save();
  const auto copy = a.next_try();
  std::string expected = "1:not_run ";
  SUBCASE("it has") {
    (void)b.receive(copy);
    expected = "1:done ";
  }
  SUBCASE("it has not"){}(void)a.turns->on_try_ended(copy.lane, problem{"the link is lost"});
  CHECK(a.cancel("1") == 1);
  CHECK(a.cancel("1") == 0);
  a.turns->settle();
  // After a crash the message would wait again, and its receiver refuse it for no reason.
  CHECK(a.tries.empty());
  a.save();
  finish(a.next_try());
  CHECK(a.value == "0:done " + expected);
  const auto before = b.value;
  (void)b.receive(copy);
  exchange();
  (void)b.receive(copy);
  CHECK(b.value == before);
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: a withdrawal overtakes a message that fails") {
  b.failing = {"1"};
  for (const auto* body : {"1", "2", "3"})
    a.send(body, body == std::string{"2"} ? 500 : 0);
  exchange();
  pass(500);
  exchange();
  CHECK(a.value == "2:not_run ");
  CHECK(a.order(message_order::kind::drop, "1") == 1);
  CHECK(a.replies == 0);
  exchange();
  CHECK(a.replies == 1);
  CHECK(a.value == "2:not_run 1:not_run 3:done ");
  CHECK(b.value == "3 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world,
                  "C17: a cancel counts in the turn that sends, and is undone with it") {
  a.send("1");
  a.send("2");
  CHECK(a.cancel("1") == 1);
  CHECK(a.turns->rows().cancel("other", "2") == 0);
  a.turns->on_response([this] {
    CHECK(a.cancel("2") == 1);
    return turn_result{turn_failure{.why = "a bug"}};
  });
  exchange();
  CHECK(a.value == "1:not_run 2:done ");
}

TEST_CASE_FIXTURE(pair_world, "C17: a cancel counts towards the limit of its turn") {
  for (int i = 0; i < 3; ++i) {
    CHECK(a.turns->rows().check_cancel("told", "m").why.empty());
    a.send("m", 0, std::string(800'000, 's'));
    a.save();
  }
  CHECK(a.turns->rows().check_cancel("told", "m").why.starts_with("one handler may change"));
}

TEST_CASE_FIXTURE(pair_world, "C17: a copy does not run after its receiver was told to forget it") {
  a.send("0");
  exchange();
  a.send("1", 10);
  a.save();
  const auto copy = a.next_try();
  pass(10);
  pass(withdrawal_ms);
  (void)a.turns->on_try_ended(copy.lane, problem{"the link is lost"});
  now_ms += 10;
  exchange();
  CHECK(b.receive(copy).answers.empty());
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: no overdue message leaves, however many there are") {
  for (int i = 0; i < 1000; ++i)
    a.run_job("j", 10);
  a.save();
  a.restart();
  now_ms += 10;
  a.turns->settle();
  CHECK(a.tries.empty());
  CHECK(a.turns->next_wake_ms() <= now_ms);
}

TEST_CASE_FIXTURE(pair_world, "C17: a drop gets rid of an answer that its handler cannot take") {
  a.failing = {"1:done", "1:unknown"};
  a.send("1");
  a.send("2");
  exchange();
  (void)a.order(message_order::kind::drop, "1");
  exchange();
  pass(withdrawal_ms);
  std::string expected = "2:done ";
  CHECK(a.value == expected);
  CHECK(a.saved_messages().begin()->second.error.ends_with("a bug 1:unknown"));
  SUBCASE("its error handler is mended") {
    a.failing = {"1:done"};
    pass(withdrawal_ms);
    expected += "1:unknown ";
  }
  SUBCASE("it is erased") {
    (void)a.order(message_order::kind::erase, "1");
  }
  exchange();
  pass(1000);
  exchange();
  CHECK(a.value == expected);
  CHECK(a.saved_messages().empty());
}

TEST_CASE_FIXTURE(pair_world, "C17: an answer that has arrived outlasts a deadline and a cancel") {
  a.failing = {"1:done"};
  a.send("1", 1000);
  a.send("2");
  exchange();
  SUBCASE("a deadline") {}
  SUBCASE("a cancel") {
    a.cancel("1");
  }
  for (int i = 0; i < 4; ++i) {
    pass(withdrawal_ms);
    exchange();
  }
  // It holds up nothing meanwhile.
  CHECK(a.value == "2:done ");
  a.failing.clear();
  pass(withdrawal_ms);
  exchange();
  CHECK(a.value == "2:done 1:done ");
  CHECK(b.value == "1 2 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: the result of a job outlasts its deadline") {
  a.failing = {"j:done"};
  a.run_job("j", 1000);
  a.save();
  const auto lane = a.next_try().lane;
  (void)a.turns->on_try_ended(lane, session::delivery_reply{{blob{}}});
  for (int i = 0; i < 4; ++i)
    pass(withdrawal_ms);
  CHECK(a.value.empty());
  CHECK(a.turns->rows().needs_job_result(lane));
  a.failing.clear();
  pass(withdrawal_ms);
  CHECK(a.value == "j:done ");
  CHECK(a.tries.empty());
  CHECK_FALSE(a.turns->rows().needs_job_result(lane));
}

TEST_CASE_FIXTURE(pair_world, "C17: a handler that throws does not make a known outcome unknown") {
  a.failing = {"1:not_run"};
  a.send("1", 1000);
  a.send("2");
  SUBCASE("it has never left") {
    fail_try(false);
  }
  SUBCASE("its receiver has said so") {
    fail_try(true);
  }
  for (int i = 0; i < 4; ++i) {
    pass(i == 0 ? 1000 : withdrawal_ms);
    exchange();
  }
  CHECK(a.value == "2:done ");
  a.failing.clear();
  pass(withdrawal_ms);
  CHECK(a.value == "2:done 1:not_run ");
  CHECK(a.last_failure == "no host");
}

TEST_CASE_FIXTURE(pair_world, "C17: an imported sender does not hear that a request has not run") {
  a.send("1", 1000);
  a.save();
  const auto exported = stored("a");
  exchange();
  REQUIRE(is_tidy());
  import_state("a", exported);
  now_ms += 1000;
  run("a");
  a.restart();
  SUBCASE("at once") {}
  SUBCASE("after it has saved the withdrawal, and has crashed") {
    a.save();
    a.restart();
  }
  exchange();
  CHECK(a.value == "1:unknown ");
  CHECK(b.value == "1 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: a message that is given up holds up none to another type") {
  const auto spec_of = [](const char* type) {
    return registry::encode(registry::singleton_spec{type, {}, {}});
  };
  SUBCASE("its sender has had the outcome") {}
  SUBCASE("its handler of errors throws") {
    a.failing = {"1:unknown"};
  }
  a.send("1", 0, spec_of("retired"));
  a.save();
  a.restart();
  a.cancel("1");
  a.send("2", 0, spec_of("new"));
  for (int second = 0; second < 15; ++second) {
    pass(1000);
    for (const auto& next : std::exchange(a.tries, {})) {
      if (std::get<outbox::message_try>(next.what).spec.view() == spec_of("new"))
        finish(next);
      else
        (void)a.turns->on_try_ended(next.lane, problem{"no host"}, false);
    }
  }
  CHECK(a.value.ends_with("2:done "));
  CHECK(b.value == "2 ");
}

TEST_CASE_FIXTURE(pair_world, "C17: a sender that has taken over an answer does not send again") {
  a.send("0");
  exchange();
  a.send("1");
  a.save();
  const auto reply = b.receive(a.next_try());
  a.restart();
  std::map<std::string, session::saved_answers> answers;
  session::collect_answers(stored("b"), answers);
  REQUIRE(answers.size() == 1);
  const auto messages = session::messages_of(stored("a"));
  const auto keep = session::order_to_keep(answers.at(key("a").text()), messages);
  REQUIRE(keep.ids.size() == 1);
  CHECK(keep.answers.begin()->second == reply.answers.at(0));
  SUBCASE("it runs") {
    (void)a.turns->on_order(keep);
  }
  SUBCASE("it does not") {
    save_as_operator("a", session::save_of_order(stored("a"), messages, keep));
    run("a");
    a.restart();
  }
  save_as_operator("b", {.from = {}, .key = {}, .replace = true});
  run("b");
  b.restart();
  exchange();
  CHECK(a.value == "0:done 1:done ");
  CHECK(b.value.empty());
}

TEST_CASE("C20: an erase during a handler hands over its answer, or else is refused") {
  using session::erasure;
  bool instance_ends = true;
  bool sender_has_map = false;
  bool save_fails = false;
  bool forces = false;
  std::string risk;
  SUBCASE("the instance ends") {}
  SUBCASE("it does not") {
    instance_ends = false;
    risk = "its instance was still at work";
    SUBCASE("by default") {}
    SUBCASE("with force") {
      forces = true;
    }
  }
  SUBCASE("the sender's messages are not on its first page") {
    sender_has_map = true;
  }
  SUBCASE("the sender does not take an answer in the first pass") {
    save_fails = true;
  }
  pair_world w;
  if (sender_has_map)
    REQUIRE(w.a.put("row", 100'000).why.empty());
  w.a.send("0");
  w.exchange();
  w.a.send("1");
  w.a.save();
  std::optional at_work = w.a.next_try();
  if (save_fails)
    (void)w.b.receive(*at_work);
  w.quit("a");

  time_point now;
  const auto until = now + std::chrono::seconds{1};
  erasure erase{key("b"),
                registry::control{{}, key("b"), registry::control_action::erase, {}},
                {.instance_until = until, .until = until, .forces = forces}};
  for (auto next = erase.begin(now); !std::holds_alternative<erasure::finished>(next.request);
       now += next.delay) {
    if (instance_ends && at_work && w.state("b") == "stopping") {
      (void)w.b.receive(*at_work);
      at_work.reset();
      w.settle();
    }
    if (const auto* query = std::get_if<registry::query>(&next.request)) {
      const auto* page = std::get_if<registry::query_state>(query);
      next =
        page != nullptr ? erase.on_reply(now, w.reg.ask(*page)) : erase.on_reply(now, w.find("b"));
      continue;
    }
    auto command = std::get<registry::command>(next.request);
    if (std::holds_alternative<registry::save>(command) && std::exchange(save_fails, false)) {
      next = erase.on_error(now, errc::timed_out, "no answer");
      continue;
    }
    *registry::origin_of(command) = w.from(w.caller);
    const auto answer = w.ask(command);
    registry::report reply;
    next = registry::decode(answer.value, reply)
             ? erase.on_reply(now, reply)
             : erase.on_error(now, registry::errc_of(answer.code), answer.detail);
  }
  w.settle();
  const bool is_refused = !risk.empty() && !forces;
  CHECK((erase.refusal() == errc::busy) == is_refused);
  CHECK((w.stored("b").version != 0) == is_refused);
  CHECK(erase.risk() == risk);
  CHECK(w.a.saved_messages().rbegin()->second.answer.has_value() == risk.empty());
}

TEST_CASE_FIXTURE(warm_world, "C17: the reply to an order waits for a mark that was deferred") {
  a.send_one_way("m");
  exchange();
  const auto messages = a.saved_messages();
  const auto& [row, message] = *messages.begin();
  REQUIRE_FALSE(message.answered);
  CHECK(a.turns->on_order({message_order::kind::keep_answers, {{row, message.id}}}).held);
  a.save();
  CHECK(a.saved_messages().at(row).answered);
}

TEST_CASE_FIXTURE(pair_world, "C14: a job that throws takes its own first pause") {
  a.limits.first_job_pauses_ms = {{"\"b\"", 20'000}};
  a.restart();
  a.run_job("j");
  for (const std::uint64_t pause_ms : {20'000U, 30'000U, 30'000U}) {
    fail_try(true);
    pass(pause_ms - 1);
    CHECK(a.tries.empty());
    pass(1);
    CHECK(a.tries.size() == 1);
  }
}

TEST_CASE_FIXTURE(warm_world, "C17: a receiver forgets its answer to a drop that it has missed") {
  a.send("1");
  a.save();
  const auto sent = a.next_try();
  REQUIRE(b.receive(sent).answers.size() == 1);
  (void)a.turns->on_try_ended(sent.lane, problem{"the reply is lost"}, true);
  (void)a.order(message_order::kind::drop, "1");
  fail_try(false);
  pass(withdrawal_ms);
  fail_try(false);
  REQUIRE(a.value == "a 1:unknown ");
  idle_for(withdrawal_ms);
  CHECK(b.value == "b 1 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(pair_world, "C17: a drop deletes a message whose ack keeps failing") {
  a.send("1", 10);
  fail_try(true);
  for (const auto ms : {std::uint64_t{10}, withdrawal_ms, withdrawal_ms}) {
    pass(ms);
    fail_try(false);
  }
  CHECK(a.value == "1:unknown ");
  REQUIRE(a.saved_messages().size() == 1);
  CHECK(a.order(message_order::kind::drop, "") == 1);
  a.save();
  CHECK(a.saved_messages().empty());
}

TEST_CASE("C17: a drop leaves an answered message alone, so that its receiver can forget it") {
  const auto answered = session::as_answered({"\"b\""}, 1);
  CHECK(session::after_order({message_order::kind::drop}, answered));
}

TEST_CASE_FIXTURE(pair_world,
                  "C17: an order names a message by its id, and a retry ends its pause") {
  a.send("1");
  fail_try(false);
  const message_order stale{message_order::kind::erase, {{session::name_of_message(1), "old"}}};
  CHECK(std::get<std::size_t>(a.turns->on_order(stale).outcome) == 0);
  a.save();
  CHECK(a.tries.empty());
  CHECK(a.order(message_order::kind::retry, "1") == 1);
  exchange();
  CHECK(a.value == "1:done ");
}

TEST_CASE_FIXTURE(pair_world, "C17: the newest message says which host its receiver needs") {
  const auto spec_with = [](const std::string& type, const std::string& zone,
                            const std::string& args = "first") {
    return registry::encode(registry::singleton_spec{type, blob{args}, {{"zone", zone}}});
  };
  const auto tried = [this] {
    a.save();
    const auto next = a.next_try();
    (void)a.turns->on_try_ended(next.lane, problem{"no host"}, false);
    now_ms += 1000;
    const auto& sent = std::get<outbox::message_try>(next.what);
    return std::pair{std::string{sent.spec.view()}, sent.content.messages.size()};
  };
  a.send("1", 0, spec_with("job", "old"));
  a.send("2", 0, spec_with("job", "new", "second"));
  CHECK(tried() == std::pair{spec_with("job", "new"), std::size_t{2}});
  a.send("3", 0, spec_with("other", "new"));
  CHECK(tried() == std::pair{spec_with("job", "old"), std::size_t{2}});
  set_quota(1);
  const auto saved = a.saved_messages();
  const auto& [row, oldest] = *saved.begin();
  (void)a.turns->on_order(
    {message_order::kind::relabel, {{row, oldest.id}}, {{"zone", "anywhere"}}});
  CHECK(tried() == std::pair{spec_with("job", "anywhere"), std::size_t{2}});
}

TEST_CASE_FIXTURE(pair_world, "C17: a job that is given up says whether it has begun") {
  a.run_job("j", 1000);
  a.save();
  const auto run = a.tries.at(0);
  SUBCASE("it waits for a thread") {
    a.jobs_wait = true;
    pass(1000);
    CHECK(a.value == "j:not_run ");
  }
  SUBCASE("an operator erases it while it waits") {
    a.jobs_wait = true;
    (void)a.order(message_order::kind::erase, "j");
    a.save();
    CHECK(a.tries.empty());
    CHECK(a.value.empty());
  }
  SUBCASE("an operator erases another message") {
    a.jobs_wait = true;
    (void)a.order(message_order::kind::erase, "other");
    CHECK(a.tries.size() == 1);
    pass(1000);
  }
  SUBCASE("it has thrown") {
    fail_try(true);
    pass(1000);
    CHECK(a.value == "j:unknown ");
    CHECK(a.tries.empty());
  }
  SUBCASE("it has thrown, and so does the error handler") {
    a.failing = {"j:unknown"};
    fail_try(true);
    pass(1000);
    CHECK(a.tries.empty());
    a.failing.clear();
    pass(10);
    CHECK(a.value == "j:unknown ");
  }
  SUBCASE("it ends in time") {
    pass(1000);
    pass(withdrawal_ms - 1);
    (void)a.turns->on_try_ended(run.lane, session::delivery_reply{{blob{}}});
    pass(1);
    CHECK(a.value == "j:done ");
  }
  SUBCASE("it ends too late") {
    pass(1000);
    pass(withdrawal_ms);
    (void)a.turns->on_try_ended(run.lane, session::delivery_reply{{blob{}}});
    pass(1);
    CHECK(a.value == "j:unknown ");
  }
  CHECK(is_tidy());
  CHECK_FALSE(a.turns->is_busy());
}

TEST_CASE_FIXTURE(pair_world, "C17: an instance that closes takes back its jobs that wait") {
  a.jobs_wait = true;
  a.run_job("j");
  a.save();
  a.turns->close(time_point{}, std::chrono::seconds{10}, true);
  a.save();
  CHECK(a.tries.empty());
  CHECK(a.turns->may_exit(time_point{}));
  CHECK(a.saved_messages().size() == 1);
}

TEST_CASE_FIXTURE(pair_world, "C17: a clock that is set back does not delay an outcome") {
  a.send("1", 10);
  fail_try(true);
  pass(10);
  now_ms -= 3'600'000;
  pass(0);
  pass(withdrawal_ms);
  CHECK(a.value == "1:unknown ");
}

TEST_CASE("C17: the message that fails has its error, also in a full cluster") {
  pair_world w;
  w.b.failing = {"2"};
  for (const auto* body : {"1", "2", "3"})
    w.a.send(body);
  w.exchange();
  CHECK(w.a.saved_messages().rbegin()->second.error.empty());
  w.pass(10);
  w.exchange();
  w.set_quota(w.used() / 2);
  w.pass(1000);
  w.exchange();
  const auto saved = w.a.saved_messages();
  CHECK(saved.begin()->second.error == "its receiver failed: a bug 2");
  CHECK(saved.rbegin()->second.error.empty());
  CHECK(w.a.refusals == 0);
}

TEST_CASE_FIXTURE(pair_world, "C17: a stuck sender names each cause, without keys and numbers") {
  a.send("1");
  a.run_job("j");
  a.save();
  for (const auto& next : std::exchange(a.tries, {}))
    (void)a.turns->on_try_ended(
      next.lane, problem{next.lane == "\"b\"" ? R"(no host for ["b",17])" : "no product 4711"});
  pass(61'000);
  CHECK(registry::causes_in(stored("a").stuck)
        == texts{R"(no host for ["...",#])", "no product #"});
  CHECK(registry::causes_in({}).empty());
  CHECK(registry::cause_of("an open \" stays") == "an open \" stays");
  const std::string long_text(300, 'x');
  CHECK(registry::stuck_text(long_text, long_text, {"a" + long_text, "b" + long_text}).size()
        <= registry::max_text_bytes);
}

TEST_CASE("C17: from level 3 on, a stopped singleton with messages counts as stuck") {
  for (const std::uint64_t level : {2U, 3U})
    for (const std::size_t bytes : {10U, 200'000U}) {
      pair_world w{level};
      w.a.send(std::string(bytes, 'x'));
      w.a.save();
      CHECK(w.b.put("row", 10).why.empty());
      w.b.save();
      for (const auto* name : {"a", "b"})
        w.order(registry::control_action::stop, name);
      w.settle();
      CHECK(w.query(registry::query_counts{}).stuck_outboxes == level - 2);
      w.run("a");
      w.a.restart();
      w.a.save();
      CHECK(w.stored("a").stuck.empty());
    }
}

TEST_CASE("C17: an order about messages needs level 3") {
  for (const std::uint64_t level : {2U, 3U}) {
    host_world w{level};
    CHECK(w.ask(registry::record_order{w.from(w.caller), key("a"), "drop 1 message"}).code
          == (level == 3 ? registry::status::ok : registry::status::invalid));
  }
}

// -- C18 ------------------------------------------------------------------------------------------

TEST_CASE("C18: a backlog drains, however far the cluster is beyond its quota or its disks") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    pair_world w;
    if (random.chance(50)) {
      w.a.send("0");
      w.exchange();
    }
    // A receiver without state needs as much room as a few messages.
    const auto count = random.between(w.b.value.empty() ? 10 : 1, 400);
    for (std::uint64_t i = 0; i < count; ++i)
      w.a.send(std::string(random.between(1, random.chance(5) ? 5000 : 9), 'm'));
    w.a.turns->on_edit();
    w.a.value += "a ";
    w.a.save();
    const auto before = w.used();
    if (random.chance(30))
      w.room = disk_room::none;
    else
      w.set_quota(random.between(1, before));
    w.exchange();
    for (int step = 0; step < 3; ++step) {
      w.pass(session::tidy_delay_ms);
      w.exchange();
    }
    CHECK(w.a.refusals + w.b.refusals == 0);
    CHECK(w.is_tidy());
    CHECK(w.used() < before);
  }
}

TEST_CASE("C18: below level 3 the quota ignores a credit, as a voter of 0.3.0 does") {
  pair_world w{2};
  w.a.send("1");
  w.a.save();
  w.set_quota(w.used());
  w.exchange();
  CHECK(w.b.refusals > 0);
  CHECK(w.b.value.empty());
}

TEST_CASE_FIXTURE(pair_world, "C18: messages that need more than they free get 5 % of the quota") {
  CHECK(a.put("ballast", 50'000).why.empty());
  b.fills = true;
  a.save();
  const auto quota = used() + 1000;
  set_quota(quota);
  for (int i = 0; i < 4 && b.refusals == 0; ++i) {
    set_quota(std::uint64_t{1} << 30U);
    a.send(std::to_string(i));
    a.save();
    set_quota(quota);
    exchange();
  }
  CHECK(b.refusals == 1);
  CHECK(used() > quota + 1000);
  CHECK(used() < quota + quota / 20 + 500);
  CHECK(a.put("more", 1000).why.empty());
  a.save();
  CHECK(a.refusals == 1);
}

TEST_CASE_FIXTURE(pair_world,
                  "C18: a full singleton has the room that a message or a clear frees") {
  const auto fill = [](party& full) {
    for (int row = 0; full.turns->rows().room() > 500; ++row) {
      const auto bytes = std::min<std::size_t>(full.turns->rows().room() - 300, 900'000);
      REQUIRE(full.put(std::to_string(row), bytes).why.empty());
      full.save();
    }
    REQUIRE(full.put("one more", 1000).code == errc::full);
  };
  a.send(std::string(2000, 'm'));
  fill(a);
  fill(b);
  a.fills = b.fills = true;
  exchange();
  CHECK(a.value == "mmmmmmmmm:done ");
  CHECK(b.put("one more", 1000).code == errc::full);
  CHECK(b.turns->rows().room() == 0);
  b.turns->rows().clear(session::prefix_of_map("m"));
  CHECK(b.put("one more", 900'000).why.empty());
  CHECK(b.turns->rows().room() < session::max_turn_bytes);
  b.save();
  CHECK(b.refusals == 0);
}

TEST_CASE_FIXTURE(pair_world, "C18: a full singleton can say that it erases itself") {
  for (int row = 0; a.turns->rows().room() > 400; ++row) {
    const auto bytes = std::min<std::size_t>(a.turns->rows().room() - 300, 900'000);
    REQUIRE(a.put(std::to_string(row), bytes).why.empty());
    a.save();
  }
  const auto send = [this](std::size_t bytes) {
    return a.turns->rows().send({"\"b\"", blob{"spec"}, blob{std::string(bytes, 'm')}});
  };
  CHECK(send(5000).code == errc::full);
  for (int i = 0; i < 16; ++i)
    CHECK(send(1000).why.empty());
  CHECK(send(1000).code == errc::full);
  a.turns->on_erase();
  exchange();
  CHECK(a.refusals == 0);
  CHECK(b.value.size() == 160);
  CHECK(stored("a").parts.empty());
}

TEST_CASE("C18: from level 3 on, a full host has spare room for the receivers of messages") {
  for (const auto& [level, capacity, spare] :
       {std::tuple{2U, 1U, 0U}, std::tuple{3U, 1U, 1U}, std::tuple{3U, 20U, 2U}}) {
    host_world w{level, capacity};
    for (unsigned i = 0; i < capacity; ++i)
      w.run("sender " + std::to_string(i));
    CHECK(w.use("called").code == registry::status::no_host);
    auto receiver = job();
    receiver.for_message = true;
    for (unsigned i = 0; i < spare; ++i)
      w.run("receiver " + std::to_string(i), receiver);
    CHECK(w.use("one more", receiver).hosts_are_full);
  }
}

TEST_CASE_FIXTURE(pair_world, "C18: a sender stays while its try is under way") {
  a.send("1");
  a.save();
  CHECK(a.turns->is_busy());
  fail_try(false);
  CHECK_FALSE(a.turns->is_busy());
}

// -- C19 ------------------------------------------------------------------------------------------

TEST_CASE_FIXTURE(warm_world, "C19: a message costs two saves and one delivery, and a timer ends") {
  for (int i = 1; i <= 20; ++i) {
    a.send_one_way("m");
    exchange();
    idle_for(session::mark_delay_ms - 1);
    CHECK(cost() == std::pair{2 * i, i});
    CHECK(a.saved_messages().size() + b.turns->rows().table().all().size() <= 3);
    CHECK_FALSE(a.turns->is_busy());
  }
  idle_for(1);
  CHECK(a.saved_messages().rbegin()->second.answered);
  idle_for(session::tidy_delay_ms);
  CHECK(cost() == std::pair{41, 21});
  idle_for(session::tidy_delay_ms);
  CHECK(cost() == std::pair{42, 22});
  CHECK_FALSE(stored("b").extended);
  CHECK(stored("a").wake_at);
  idle_for(session::tidy_delay_ms);
  CHECK(cost() == std::pair{43, 22});
  CHECK(is_tidy());
  CHECK(a.turns->next_wake_ms() == 0);
}

TEST_CASE_FIXTURE(warm_world, "C19: between singletons that save anyway, a message costs three") {
  a.send_one_way("m");
  exchange();
  constexpr int rounds = 8;
  for (int i = 0; i < rounds; ++i) {
    idle_for(session::tidy_delay_ms / 2 - 1);
    for (auto* one : {&a, &b}) {
      CHECK_FALSE(one->note("other"));
      one->save();
    }
  }
  CHECK(is_tidy());
  CHECK(cost().first == 3 + 2 * rounds);
}

TEST_CASE_FIXTURE(warm_world, "C19: an ack counts only when its receiver has saved it") {
  a.send_one_way("m");
  exchange();
  idle_for(session::tidy_delay_ms);
  REQUIRE(b.deliveries == 2);
  b.restart();
  idle_for(2 * session::tidy_delay_ms);
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(warm_world, "C19: a receiver that does not run forgets without a start") {
  bool keeps_value = true;
  SUBCASE("it has a value") {}
  SUBCASE("it has erased itself") {
    keeps_value = false;
    b.turns->on_erase();
    b.value.clear();
    b.has_no_effect = true;
  }
  a.send_one_way("m");
  a.save();
  const auto copy = a.next_try();
  finish(copy);
  const std::vector ids{a.saved_messages().begin()->second.id};
  CHECK_FALSE(session::save_that_forgets(stored("b"), {"other"}));
  auto command = session::save_that_forgets(stored("b"), ids).value_or(registry::save{});
  CHECK(command.is_hosts_work());
  CHECK(session::judge_host_save(command, stored("b"))
        == session::host_save::finding::only_erases_answers);
  command.from = from(caller);
  CHECK(ask(command).code == registry::status::busy);
  save_as_operator("b", command);
  CHECK(stored("b").parts.size() == (keeps_value ? 1 : 0));
  CHECK(stored("b").stopped == keeps_value);
  CHECK_FALSE(stored("b").extended);
  run("b");
  b.restart();
  CHECK(b.receive(copy).answers.empty());
}

TEST_CASE_FIXTURE(warm_world, "C19: only an alarm or an outcome needs the function of a sender") {
  const auto due_ms = [this] { return a.turns->rows().function_due_ms(now_ms); };
  a.send_one_way("m");
  a.save();
  CHECK(due_ms() == 0);
  a.send("asks");
  a.save();
  CHECK(due_ms() == 1);
  exchange();
  REQUIRE(a.turns->rows().has_messages());
  CHECK(due_ms() == 0);
  a.turns->rows().set_alarm(now_ms + 60'000);
  a.save();
  CHECK(due_ms() == now_ms + 60'000);
  CHECK(a.turns->rows().function_due_ms(now_ms + 60'000) == 1);
}

TEST_CASE_FIXTURE(warm_world, "C19: an instance that closes erases its cleared rows first") {
  for (int row = 0; row < 20'000; ++row)
    REQUIRE(a.put(std::to_string(row), 1).why.empty());
  a.save();
  a.turns->on_erase();
  a.value.clear();
  a.turns->close(time_point{}, std::chrono::seconds{10}, false);
  a.save();
  CHECK(a.turns->may_exit(time_point{}));
  CHECK(stored("a").parts.empty());
  CHECK_FALSE(stored("a").wake_at);
}

TEST_CASE_FIXTURE(warm_world, "C19: an instance that has erased itself waits for its last ack") {
  a.send_one_way("1");
  a.turns->on_erase();
  a.value.clear();
  a.turns->close(time_point{}, std::chrono::seconds{10}, false);
  fail_try(false);
  const auto later = time_point{} + std::chrono::seconds{1};
  CHECK_FALSE(a.turns->may_exit(later));
  CHECK(a.turns->may_exit(later + std::chrono::seconds{2}));
  now_ms += 1000;
  exchange();
  CHECK(a.turns->may_exit(later));
  CHECK(stored("a").parts.empty());
}

TEST_CASE_FIXTURE(warm_world, "C19: later marks do not put off the save of the first") {
  a.send_one_way("1");
  a.save();
  a.send_one_way("2");
  a.save();
  finish(a.next_try());
  now_ms += session::mark_delay_ms - 1;
  finish(a.next_try());
  const auto is_saved = [this] { return a.saved_messages().begin()->second.answered; };
  CHECK_FALSE(is_saved());
  idle_for(1);
  CHECK(is_saved());
}

TEST_CASE_FIXTURE(warm_world, "C19: an answer with a handler is saved at once") {
  for (int i = 1; i <= 3; ++i) {
    // This handler changes nothing, but may have other effects.
    a.send("quiet");
    a.save();
    const auto sent = a.next_try();
    (void)a.turns->rows().on_reply(now_ms, sent.lane, b.receive(sent),
                                   [](const auto&, auto, const auto&) { return std::nullopt; });
    a.save();
    CHECK(a.saved_messages().rbegin()->second.answered);
    CHECK(cost() == std::pair{3 * i, i});
  }
}

TEST_CASE_FIXTURE(warm_world, "C19: a message counts once if a crash loses its mark") {
  a.send_one_way("1");
  a.save();
  const auto first = a.next_try();
  a.send_one_way("2");
  a.save();
  // The second leaves without a save in between, so the first must not be forgotten.
  finish(first);
  exchange();
  CHECK(cost() == std::pair{4, 2});
  SUBCASE("of the sender") {}
  SUBCASE("of both") {
    b.restart();
  }
  a.restart();
  exchange();
  CHECK(b.value == "b 1 2 ");
  // The cluster has started it only for this.
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(warm_world, "C19: an instance that closes tidies up first") {
  a.send_one_way("1");
  SUBCASE("its mark is not saved") {
    exchange();
  }
  SUBCASE("its last row is not erased") {
    exchange();
    idle_for(2 * session::tidy_delay_ms);
  }
  SUBCASE("its answer is still to come") {}
  a.turns->close(time_point{}, std::chrono::seconds{10}, true);
  a.turns->settle();
  CHECK_FALSE(a.turns->may_exit(time_point{}));
  exchange();
  CHECK(a.turns->may_exit(time_point{}));
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(warm_world, "C19: a receiver that lacks room forgets at once") {
  bool hurries = true;
  SUBCASE("it has room") {
    hurries = false;
  }
  SUBCASE("it is nearly full") {
    for (int row = 0; row < 60; ++row) {
      REQUIRE(b.put(std::to_string(row), 1'000'000).why.empty());
      b.save();
    }
  }
  a.send_one_way("1");
  exchange();
  CHECK(a.saved_messages().empty() == hurries);
}

TEST_CASE_FIXTURE(warm_world, "C19: large messages and backlogs free their room at once") {
  std::size_t most_left = 0;
  SUBCASE("a large one") {
    a.send_one_way(std::string(session::max_delayed_ack_bytes + 1, 'm'));
  }
  SUBCASE("a backlog") {
    most_left = session::outbox_limits{}.delivery_messages;
    for (int i = 0; i < 1000; ++i)
      a.send_one_way("m");
  }
  exchange();
  CHECK(b.turns->rows().table().all().size() <= most_left);
  CHECK(std::ranges::count_if(a.saved_messages(),
                              [](const auto& row) { return row.second.is_waiting(); })
        <= std::ssize(b.turns->rows().table().all()));
}

TEST_CASE_FIXTURE(warm_world, "C19: a message that has failed goes at once") {
  a.send_one_way("1");
  fail_try(false);
  idle_for(10);
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(warm_world, "C19: an operator's order saves the mark at once") {
  a.send_one_way("1");
  exchange();
  // It has run, so the operator must not hear that it was dropped.
  CHECK(a.order(message_order::kind::drop, "") == 0);
  exchange();
  CHECK(a.value == "a ");
  CHECK(a.saved_messages().begin()->second.answered);
}

TEST_CASE_FIXTURE(warm_world, "C19: a resting message holds up none to another type") {
  a.send_one_way("1", registry::encode(registry::singleton_spec{"old", {}, {}}));
  exchange();
  const auto spec = registry::encode(registry::singleton_spec{"new", {}, {}});
  a.send_one_way("2", spec);
  a.save();
  const auto sent = std::get<outbox::message_try>(a.next_try().what);
  CHECK(sent.spec.view() == spec);
  CHECK(sent.content.messages.size() == 1);
  CHECK(sent.content.answered.empty());
}

TEST_CASE_FIXTURE(warm_world, "C19: the first failure to tidy up is shown to nobody") {
  a.send_one_way("1");
  exchange();
  now_ms += session::tidy_delay_ms;
  fail_try(false);
  CHECK(a.saved_messages().begin()->second.error.empty());
  now_ms += 1000;
  fail_try(false);
  CHECK(a.saved_messages().begin()->second.error == "no host");
  idle_for(100 + 2 * session::tidy_delay_ms);
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(warm_world, "C19: a clock that is set back does not prolong the rest") {
  a.send_one_way("1");
  exchange();
  now_ms -= 3'600'000;
  pass(0);
  idle_for(2 * session::tidy_delay_ms);
  CHECK_FALSE(stored("b").extended);
}

TEST_CASE_FIXTURE(warm_world, "C19: a clock that jumps ahead leaves no warning") {
  a.send_one_way("1");
  exchange();
  pass(3'600'000);
  CHECK(query(registry::query_counts{}).stuck_outboxes == 0);
  exchange();
  idle_for(2 * session::tidy_delay_ms);
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(warm_world, "C19: a save gets no room beyond the quota for carrying a mark") {
  CHECK(a.put("ballast", 50'000).why.empty());
  a.send_one_way("1");
  exchange();
  set_quota(used());
  CHECK(a.put("more", 1000).why.empty());
  a.save();
  CHECK(a.refusals == 1);
}

TEST_CASE("C17: a receiver's word still counts when the wait for it is over") {
  using enum session::message_state;
  CHECK(session::state_after(overdue, session::message_event::answer_arrives) == has_run);
  CHECK(session::state_after(overdue, session::message_event::denial_arrives) == never_ran);
}

TEST_CASE("C19: an ack erases answers beyond the first page, but none of an unfinished import") {
  stored_state page;
  page.key = "1";
  page.schema = 1;
  page.extended = true;
  page.parts = {{"in:a", "answer"}};
  page.next_part = "in:b";
  const auto command = session::save_that_forgets(page, {"a", "z"}).value_or(registry::save{});
  CHECK(command.parts == registry::cell_parts{{"in:a", {}}, {"in:z", {}}});
  CHECK(command.extension);
  page.schema = registry::unfinished_import_schema;
  CHECK_FALSE(session::save_that_forgets(page, {"a"}));
}

TEST_CASE("C17: an operator's order leaves the times of a sleeping sender as they are") {
  stored_state sender;
  sender.key = "1";
  sender.alarm = wall_time{std::chrono::milliseconds{5'000}};
  sender.tidy_at = wall_time{std::chrono::milliseconds{6'000}};
  const auto command = session::save_of_order(sender, {}, {message_order::kind::drop});
  CHECK(command.alarm_ms == 5'000);
  CHECK(command.tidy_ms == 6'000);
}

// -- C22 ------------------------------------------------------------------------------------------

namespace {

/// "b" refuses the messages that begin with "no".
struct refusing_world : warm_world {
  refusing_world() { b.error = "account 7 is closed"; }

  /// Delivers all that can be, with the acks.
  void drain() {
    exchange();
    idle_for(4 * session::tidy_delay_ms);
    b.save();
    idle_for(4 * session::tidy_delay_ms);
  }
  [[nodiscard]] texts refused() const {
    texts bodies;
    for (const auto& [row, message] : a.saved_messages())
      if (message.is_refused)
        bodies.emplace_back(message.body.view());
    return bodies;
  }
  [[nodiscard]] message_order order_for_all(message_order::kind action) const {
    message_order wanted{action};
    for (const auto& [row, message] : a.saved_messages())
      wanted.ids.emplace(row, message.id);
    return wanted;
  }
};

} // namespace

TEST_CASE_FIXTURE(refusing_world, "C22: an erase loses no message of its sender, unless forced") {
  using session::erasure;
  std::string risk;
  bool forces = false;
  bool arrives = false;
  SUBCASE("it was refused") {
    a.send_one_way("no");
    drain();
    CHECK_FALSE(registry::shown_wake_time(stored("a").wake_at));
    SUBCASE("by default") {
      risk = "its durable message to \"b\" was refused";
    }
    SUBCASE("with force") {
      forces = true;
    }
  }
  SUBCASE("it waits behind the first page") {
    REQUIRE(a.put("row", 100'000).why.empty());
    a.send_one_way("1");
    a.save();
    CHECK(registry::shown_wake_time(stored("a").wake_at));
    SUBCASE("for good") {
      risk = "its durable message to \"b\" still waits";
    }
    SUBCASE("for a moment") {
      arrives = true;
    }
  }

  time_point now;
  const auto until = now + std::chrono::seconds{1};
  erasure erase{key("a"),
                registry::control{{}, key("a"), registry::control_action::erase, {}},
                {.instance_until = until, .until = until, .forces = forces}};
  for (auto next = erase.begin(now); !std::holds_alternative<erasure::finished>(next.request);
       now += next.delay) {
    if (now > time_point{} && std::exchange(arrives, false))
      drain();
    if (const auto* query = std::get_if<registry::query>(&next.request)) {
      const auto* page = std::get_if<registry::query_state>(query);
      next = page != nullptr ? erase.on_reply(now, reg.ask(*page)) : erase.on_reply(now, find("a"));
      continue;
    }
    auto command = std::get<registry::command>(next.request);
    *registry::origin_of(command) = from(caller);
    const auto answer = ask(command);
    settle();
    registry::report reply;
    next = registry::decode(answer.value, reply)
             ? erase.on_reply(now, reply)
             : erase.on_error(now, registry::errc_of(answer.code), answer.detail);
  }
  CHECK(erase.risk() == risk);
  CHECK((erase.refusal() == errc::busy) == !risk.empty());
  CHECK(erase.would_lose_message() == !risk.empty());
  CHECK((stored("a").version != 0) == !risk.empty());
}

TEST_CASE_FIXTURE(refusing_world, "C22: a refused message stays, and holds up nothing") {
  for (const auto* body : {"1", "no", "2"})
    a.send_one_way(body);
  drain();
  CHECK(b.value == "b 1 2 ");
  CHECK(refused() == texts{"no"});
  CHECK(a.saved_messages().size() == 1);
  CHECK_FALSE(stored("b").extended);
  CHECK(registry::causes_in(stored("a").stuck)
        == texts{"its receiver refused it: account # is closed"});

  // It costs no start, no save and no try, and a later message does not take its row.
  CHECK(stored("a").wake_at == registry::wall_time_of(registry::latest_alarm_ms));
  CHECK_FALSE(a.turns->rows().has_messages());
  CHECK_FALSE(a.turns->is_busy());
  const auto before = cost();
  b.error.clear();
  a.restart();
  pass(24 * 3'600'000);
  CHECK(a.tries.empty());
  CHECK(cost() == before);
  for (const auto* body : {"3", "4", "5", "6"})
    a.send_one_way(body);
  a.turns->on_erase();
  drain();
  CHECK(b.value == "b 1 2 3 4 5 6 ");
  CHECK(refused() == texts{"no"});
}

TEST_CASE_FIXTURE(refusing_world, "C22: a crash before the sender's save loses no refusal") {
  a.send_one_way("no");
  a.save();
  const auto sent = a.next_try();
  (void)a.turns->on_try_ended(sent.lane, b.receive(sent));
  a.restart();
  b.error.clear();
  drain();
  CHECK(b.value == "b ");
  CHECK(refused() == texts{"no"});
}

TEST_CASE_FIXTURE(refusing_world, "C22: a retry runs refused messages once, in their order") {
  a.send_one_way("no1");
  a.send_one_way("no2");
  exchange();
  (void)a.turns->on_order(order_for_all(message_order::kind::retry));
  exchange();
  REQUIRE(refused() == texts{"no1", "no2"});

  // The receiver still has its errors of the last try.
  b.error.clear();
  const auto retry = order_for_all(message_order::kind::retry);
  SUBCASE("the sender runs") {
    (void)a.turns->on_order(retry);
  }
  SUBCASE("it does not") {
    save_as_operator("a", session::save_of_order(stored("a"), a.saved_messages(), retry));
    run("a");
    a.restart();
  }
  exchange();
  (void)a.turns->on_order(retry);
  drain();
  CHECK(b.value == "b no1 no2 ");
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(refusing_world, "C22: a drop erases a refused message, and new labels do not") {
  a.send_one_way("no");
  drain();
  (void)a.turns->on_order(order_for_all(message_order::kind::relabel));
  a.save();
  CHECK(a.tries.empty());
  CHECK(refused() == texts{"no"});
  (void)a.turns->on_order(order_for_all(message_order::kind::drop));
  a.save();
  CHECK(a.tries.empty());
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(refusing_world, "C22: a cause goes with the last message that has it") {
  a.send_one_way("no1");
  drain();
  const auto drop_first = order_for_all(message_order::kind::drop);
  b.error = "out of stock";
  a.send_one_way("no2");
  drain();
  REQUIRE(registry::causes_in(stored("a").stuck).size() == 2);
  (void)a.turns->on_order(drop_first);
  drain();
  CHECK(registry::causes_in(stored("a").stuck) == texts{"its receiver refused it: out of stock"});
}

TEST_CASE_FIXTURE(refusing_world, "C22: a refusal ends the doubt about an imported message") {
  a.send_one_way("no");
  a.save();
  import_state("a", stored("a"));
  run("a");
  a.restart();
  REQUIRE(a.saved_messages().begin()->second.is_imported);
  drain();
  REQUIRE(refused() == texts{"no"});
  CHECK_FALSE(a.saved_messages().begin()->second.is_imported);
}

TEST_CASE_FIXTURE(refusing_world, "C22: a request, and a message that is dropped, are not kept") {
  SUBCASE("a request") {
    a.send("no");
    drain();
    CHECK(a.value == "a no:done ");
  }
  SUBCASE("a drop while the refusal is on its way") {
    a.send_one_way("no");
    a.save();
    const auto sent = a.next_try();
    (void)a.turns->on_order(order_for_all(message_order::kind::drop));
    finish(sent);
    drain();
  }
  CHECK(is_tidy());
}

TEST_CASE_FIXTURE(refusing_world, "C22: a refusal that an erase has handed over is kept") {
  a.send_one_way("no");
  a.save();
  (void)b.receive(a.next_try());
  a.restart();
  std::map<std::string, session::saved_answers> answers;
  session::collect_answers(stored("b"), answers);
  (void)a.turns->on_order(session::order_to_keep(answers.at("\"a\""), a.saved_messages()));
  b.error.clear();
  drain();
  CHECK(b.value == "b ");
  CHECK(refused() == texts{"no"});
}

TEST_CASE_FIXTURE(refusing_world, "C22: neither the quota nor a full sender loses a refusal") {
  b.error = std::string(300, 'e');
  std::size_t count = 0;
  SUBCASE("the quota") {
    for (; count < 300; ++count)
      a.send_one_way("no");
    a.save();
    set_quota(1);
  }
  SUBCASE("the sender's 64 MiB") {
    for (int row = 0; a.turns->rows().room() > (3U << 20U); ++row) {
      REQUIRE(a.put(std::to_string(row), 900'000).why.empty());
      a.save();
    }
    for (; a.turns->rows().room() > 500; ++count) {
      a.send_one_way("no");
      if (count % 1000 == 0)
        a.save();
    }
  }
  drain();
  CHECK(a.refusals + b.refusals == 0);
  CHECK(refused().size() == count);
  CHECK(stored("a").bytes < registry::max_singleton_bytes + 2 * registry::max_cell_bytes);
}

TEST_CASE_FIXTURE(refusing_world, "C22: a stuck message and a refused one both show") {
  a.send_one_way("no");
  drain();
  b.failing = {"bad"};
  a.send_one_way("bad");
  idle_for(1);
  for (int minute = 0; minute < 2; ++minute) {
    exchange();
    pass(60'000);
  }
  CHECK(registry::causes_in(stored("a").stuck)
        == texts{"its receiver failed: a bug bad", "its receiver refused it: account # is closed"});
  b.failing.clear();
  drain();
  CHECK(registry::causes_in(stored("a").stuck).size() == 1);
}

TEST_CASE("C22: a host of 0.9.0 cannot send a refused message, and keeps all of it") {
  const session::outgoing_message refused{.receiver = "\"b\"",
                                          .spec = blob{"spec"},
                                          .body = blob{"body"},
                                          .error = "closed\nfor good",
                                          .is_refused = true};
  // That release reads the fields as they are stored, and saves its own error.
  session::outgoing_message old;
  REQUIRE(decode(session::content_of_message(refused).view(), old));
  CHECK_FALSE(term::parse(old.receiver));
  old.error = "its receiver's key or definition is malformed";
  const auto read = [](const session::outgoing_message& saved) {
    return session::message_in(encode(saved)).value_or(session::outgoing_message{});
  };
  CHECK(session::content_of_message(read(old)) == session::content_of_message(refused));

  const auto dropped = read(session::as_withdrawn(old, session::withdrawal::dropped));
  CHECK_FALSE(dropped.is_refused);
  CHECK(dropped.receiver == refused.receiver);
}

} // namespace stuck_messages_test
