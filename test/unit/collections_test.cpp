// The rows of a durable instance, against a real registry: maps (C12), named alarms (C13), messages
// (C14, C15), and extended cells (C11, D8). The simulator mixes them with faults.

#include "libpaxtor/session/durable/collections.hpp"

#include <algorithm>
#include <map>
#include <string>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/durable/durable_instance.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "test/unit/cluster_world.hpp"

namespace collections_test {

using namespace paxtor;
using namespace paxtor::registry::test;
using nlohmann::json;
using paxtor::session::durable_instance;
using paxtor::session::reply_id;
using message_try = paxtor::session::outbox::message_try;

namespace {

constexpr std::uint64_t noon = 1'800'000'000'000;

std::string row_name(std::uint64_t number, const char* map = "m") {
  return *paxtor::session::name_of_row(map, number);
}

struct rows_world : cluster_world {
  rows_world() : cluster_world(0, false, registry::newest_level) {
    // C19 has its own tests.
    settings.messages.tidies_after_ms = 0;
    add_host("new", {"job", registry::schema_tag("job", 1), registry::extended_cells_tag});
    ask(registry::set_quota{from(caller), std::uint64_t{1} << 30U});
    run("a");
    run("b");
  }

  void add_host(const std::string& name, const std::vector<std::string>& types) {
    const auto node = nodes[name] = node_id{next_node++};
    hosts[name] =
      ask(registry::open_session{node, 1, name, {}, types, {}, 0, sha256(secret())}).opened;
  }

  [[nodiscard]] std::optional<stored_state> page(const std::string& name,
                                                 const std::string& next = {}) const {
    return reg.ask(registry::query_state{state_kind::singleton, key(name), next, 3000});
  }

  [[nodiscard]] stored_state stored(const std::string& name) const {
    auto all = page(name).value_or(stored_state{});
    while (!all.next_part.empty())
      REQUIRE(registry::append_page(all, page(name, all.next_part)));
    return all;
  }

  durable_instance load(const std::string& name, const paxtor::session::after_refusal& pause = {}) {
    ++settings.nonce;
    return {key(name), token{report(name).token}, registry::cell_of(stored(name)), settings, pause};
  }

  std::vector<reply_id> commit(durable_instance& instance, registry::save command) {
    command.from = from(hosts.at("new"));
    registry::outcome out;
    reg.apply(at = at.next(), command, out);
    REQUIRE(out.answers.at(0).what.code == registry::status::ok);
    return instance.on_saved(paxtor::index{out.answers[0].what.grant.value});
  }

  /// False: it had nothing to save.
  bool save_once(durable_instance& instance, const std::string& value = {}) {
    instance.tick(now_ms);
    if (!instance.wants_save() || instance.skip_save(blob{value}))
      return false;
    const auto command = instance.take_save(now_ms, blob{value});
    REQUIRE(command);
    commit(instance, *command);
    return true;
  }

  void fill(durable_instance& instance, std::uint64_t rows) {
    for (std::uint64_t i = 0; i < rows; ++i)
      REQUIRE(instance.rows().put(row_name(i), blob{std::string(1000, 'x')}).why.empty());
    save_once(instance);
  }

  [[nodiscard]] std::uint64_t part_rows() const {
    return registry::cells_of_image(reg.image(), false)->totals.part_rows;
  }

  paxtor::session::durable_settings settings;
  std::uint64_t now_ms = noon;
};

/// "a" sends to "b".
struct message_world : rows_world {
  void send(const std::string& body) {
    REQUIRE(
      sender.rows().send({"\"b\"", blob{"spec"}, blob{body}, "told", {}, now_ms}).why.empty());
    sender.end_turn();
  }

  paxtor::session::delivery_reply arrive(const paxtor::session::delivery& copy) {
    auto reply = receiver.rows().receive(now_ms, copy, [this](const auto& message) -> result<blob> {
      const blob& body = message.body;
      if (body.view() == failing)
        return problem{"a bug"};
      received += body.view();
      return body;
    });
    save_once(receiver);
    return reply;
  }

  /// Carries one try there and back, and returns it.
  paxtor::session::delivery exchange() {
    const auto next = sender.rows().take_try(now_ms);
    REQUIRE(next);
    const auto& content = std::get<message_try>(next->what).content;
    sender.rows().on_reply(now_ms, next->lane, arrive(content),
                           [this](const auto&, auto, const blob& answer) {
                             answered += answer.view();
                             return std::nullopt;
                           });
    sender.end_turn();
    return content;
  }

  /// Returns all tries.
  std::vector<paxtor::session::delivery> deliver_all() {
    std::vector<paxtor::session::delivery> tries;
    for (save_once(sender); stored("a").extended && tries.size() < 9; save_once(sender))
      tries.push_back(exchange());
    return tries;
  }

  durable_instance sender = load("a");
  durable_instance receiver = load("b");
  std::string failing;
  std::string received;
  std::string answered;
};

} // namespace

TEST_CASE("C12: the names of rows keep the order of their keys, and give them back") {
  const auto keys = json::parse(R"([-9223372036854775808, -1, 0, 9, 10, 256, 18446744073709551615,
    "", "a", "a\u0000", "a\u0000b", "a\u0001", "ab", "ü",
    [1], [1, "a"], [2], ["a", -1], ["a", 0], ["a\u0000", 0]])");
  std::string before;
  for (const auto& next : keys) {
    const auto name = *paxtor::session::name_of_row("m", next);
    CHECK(std::exchange(before, name) < name);
    CHECK(paxtor::session::key_in_name(name).value().dump() == next.dump());
    CHECK_FALSE(paxtor::session::key_in_name(name.substr(0, name.size() - 1)));
  }
  CHECK(to_hex(*paxtor::session::name_of_row("m", json{"a", 1}))
        == "6d61703a6d0074736100016e0000000000000001");
  for (const auto& wrong : json::parse("[1.5, null, true, {}, [[1]]]"))
    CHECK_FALSE(paxtor::session::name_of_row("m", wrong));
}

TEST_CASE("C12: maps equal a model through clears, failed turns and crashes") {
  for (std::uint64_t seed = 1; seed <= 15; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    rows_world w;
    w.settings.sweep_bytes = 30;
    auto instance = w.load("a");
    std::map<std::string, std::string> model;
    auto saved = model;
    for (int step = 0; step < 200; ++step) {
      instance.end_turn();
      const auto before = model;
      for (auto left = random.between(1, 6); left > 0; --left) {
        const auto name = row_name(random.below(12), random.chance(50) ? "m" : "n");
        const auto pick = random.below(100);
        if (pick < 75) {
          (void)instance.rows().put(
            name,
            blob{model[name] = std::to_string(step) + std::string(random.below(2) * 3000, ' ')});
        } else if (pick < 95) {
          (void)instance.rows().erase(name);
          model.erase(name);
        } else {
          const auto prefix = name.substr(0, pick < 99 ? 6 : 4);
          instance.rows().clear(prefix);
          std::erase_if(model, [&](const auto& row) { return row.first.starts_with(prefix); });
        }
      }
      instance.on_edit();
      if (random.chance(15)) {
        instance.undo_turn();
        model = before;
      }
      if (random.chance(50) && w.save_once(instance, std::to_string(step)))
        saved = model;
      if (random.chance(15)) {
        instance = w.load("a");
        model = saved;
      }
      std::map<std::string, std::string> found;
      const auto& table = instance.rows().table();
      for (const auto& [name, row] : table.all())
        if (name.starts_with("map:"))
          found.emplace(name, row.content.view());
      REQUIRE(found == model);
      REQUIRE(table.count(paxtor::session::prefix_of_map("m"))
                + table.count(paxtor::session::prefix_of_map("n"))
              == model.size());
    }
    w.check_image();
    instance.rows().erase_user_data();
    while (w.save_once(instance, "last"))
      CHECK(w.stored("a").wake_at.has_value() == w.stored("a").extended);
    CHECK(w.stored("a").parts.size() == 1);
    CHECK(instance.rows().table().bytes() + w.part_rows() == 0);
  }
}

TEST_CASE_FIXTURE(rows_world,
                  "C3: large turns get saves of their own, and each reply waits for its save") {
  auto instance = load("a");
  std::uint64_t turns = 0;
  for (; !instance.is_backlogged(); ++turns) {
    REQUIRE(turns < 20);
    (void)instance.rows().put(row_name(turns), blob{std::string(1'000'000, 'x')});
    CHECK_FALSE(instance.admit(reply_id{turns}, true));
    REQUIRE(instance.is_save_full());
    instance.queue_save(now_ms, {});
  }
  for (std::uint64_t turn = 0; turn < turns; ++turn) {
    const auto command = instance.take_queued().value();
    CHECK_FALSE(instance.take_queued());
    CHECK(commit(instance, command) == std::vector{reply_id{turn}});
    CHECK_FALSE(instance.is_backlogged());
  }
  CHECK(turns == 9);
}

TEST_CASE_FIXTURE(rows_world,
                  "C11: a full singleton refuses growth, and still takes what frees room") {
  auto instance = load("a");
  auto& rows = instance.rows();
  std::uint64_t count = 0;
  for (const std::size_t size : {1'000'000, 1000, 1})
    for (; rows.put(row_name(count), blob{std::string(size, 'x')}).code != errc::full; ++count)
      save_once(instance);
  CHECK(rows.room() < 200);
  CHECK(page("a")->bytes / 1000 == 67'109);
  CHECK(query(registry::query_counts{}).states_near_limit == 1);
  CHECK(rows.put(row_name(0), blob{std::string(1'000'200, 'y')}).code == errc::full);
  CHECK(rows.put(row_name(0), blob{std::string(1'000'000, 'y')}).why.empty());
  for (const char* request : {"first", "second"}) {
    REQUIRE(instance.check_key(now_ms, request) == durable_instance::key_status::fresh);
    instance.record(now_ms, request, 0, blob{"ok"});
    save_once(instance);
  }
  rows.erase_user_data();
  save_once(instance);
  CHECK(query(registry::query_counts{}).states_near_limit == 0);
}

TEST_CASE_FIXTURE(rows_world, "C11: only a host that announces it gets an extended cell") {
  auto instance = load("a");
  (void)instance.rows().set_tag("open");
  save_once(instance);
  add_host("old", {"job", registry::schema_tag("job", 1)});
  const auto moves = [&] {
    return ask(registry::control{from(caller), key("a"), registry::control_action::move, "old"})
             .code
           == registry::status::ok;
  };
  CHECK_FALSE(moves());
  (void)instance.rows().set_tag({});
  save_once(instance);
  CHECK(moves());
}

TEST_CASE_FIXTURE(rows_world, "C11: the pages of one load are of one version") {
  auto instance = load("a");
  fill(instance, 20);
  auto first = page("a").value();
  fill(instance, 21);
  CHECK_FALSE(registry::append_page(first, page("a", first.next_part)));
}

TEST_CASE_FIXTURE(rows_world,
                  "D8: the rows of an erased cell go step by step, and no new cell has them") {
  auto instance = load("a");
  fill(instance, 107);
  REQUIRE(part_rows() == 108);
  registry::save command{.from = from(hosts.at("new")),
                         .key = key("a"),
                         .grant = token{report("a").token},
                         .replace = true,
                         .schema = 1};
  SUBCASE("erased") {}
  SUBCASE("replaced") {
    command.parts["value"] = blob{"v"};
  }
  apply(command);
  instance = load("a");
  fill(instance, 8);
  CHECK(stored("a").parts.size() == 8 + command.parts.size());
  for (const std::uint64_t left : {76, 36, 9}) {
    REQUIRE(reg.has_to_reap());
    apply(registry::reap{40});
    CHECK(part_rows() == left);
    check_image();
  }
  CHECK_FALSE(reg.has_to_reap());
}

TEST_CASE_FIXTURE(rows_world,
                  "D8: the receipts of a large sleeper expire in steps, and its rows stay") {
  auto instance = load("a");
  (void)instance.rows().set_tag("open");
  fill(instance, 20);
  for (int i = 0; i < 3000; ++i)
    instance.record(now_ms, std::to_string(i), 0, blob{"ok"});
  save_once(instance);
  quit("a");
  int steps = 0;
  for (; reg.next_receipt_expiry_ms() != 0 && steps < 9; ++steps)
    apply(registry::reap{1, 0, noon + settings.remember_ms});
  CHECK(steps == 3);
  CHECK(stored("a").parts.size() == 21);
  CHECK(stored("a").tag == "open");
}

TEST_CASE_FIXTURE(rows_world, "C13: a named alarm wakes its singleton") {
  auto instance = load("a");
  (void)instance.rows().set_alarm({"kind", "late", noon + 9000});
  (void)instance.rows().set_alarm({"kind", "early", noon + 5});
  save_once(instance);
  CHECK_FALSE(instance.rows().due_alarm(noon + 4));
  REQUIRE(instance.rows().due_alarm(noon + 9000));
  CHECK(instance.rows().take_due_alarm().id == "early");
  quit("a");
  CHECK(reg.next_wake_ms() == noon + 5);
}

TEST_CASE_FIXTURE(rows_world, "C13: a clock that is set back makes no paused alarm early") {
  constexpr std::uint64_t day_ms = 86'400'000;
  auto instance = load("a");
  (void)instance.rows().set_alarm({"kind", "today", noon});
  (void)instance.rows().set_alarm({"kind", "tomorrow", noon + day_ms});
  save_once(instance);
  for (const auto* id : {"today", "tomorrow"}) {
    CHECK(instance.rows().take_due_alarm().id == id);
    instance.undo_turn();
    instance.rows().on_alarm_failed(noon + 365 * day_ms);
  }
  instance.tick(noon + 5000);
  now_ms = noon + 6000;
  REQUIRE(instance.rows().due_alarm(now_ms));
  CHECK(instance.rows().take_due_alarm().id == "today");
  save_once(instance);
  CHECK(instance.next_wake_ms() == noon + day_ms);
}

TEST_CASE_FIXTURE(message_world, "C14: each step of a message waits for the sender's save") {
  send("x");
  for (const auto* expected : {"", "x", "x"}) { // The challenge, the message, and its end.
    CHECK_FALSE(sender.rows().take_try(now_ms));
    REQUIRE(save_once(sender));
    CHECK(stored("a").wake_at);
    exchange();
    CHECK(received == expected);
  }
  save_once(sender);
  CHECK(answered == "x");
  CHECK(query(registry::query_counts{}).states == 0);
}

TEST_CASE_FIXTURE(message_world, "C14: messages count once and in order when both sides crash") {
  for (const char* body : {"x", "y", "z"})
    send(body);
  failing = "y";
  for (int i = 0; i < 2; ++i) {
    save_once(sender);
    exchange();
  }
  CHECK(received == "x");
  sender = load("a");
  receiver = load("b");
  answered = failing = "";
  send("!");
  deliver_all();
  CHECK(received == "xyz!");
  CHECK(answered == "xyz!");
}

TEST_CASE_FIXTURE(message_world,
                  "C14: a lane that fails pauses longer each time, and is stuck after a minute") {
  send("x");
  save_once(sender);
  for (std::uint64_t pause_ms = 10; now_ms < noon + 60'000;
       pause_ms = std::min<std::uint64_t>(2 * pause_ms, 30'000)) {
    CHECK(stored("a").stuck.empty());
    sender.rows().on_try_failed(now_ms, sender.rows().take_try(now_ms).value().lane, "no host");
    CHECK_FALSE(sender.rows().take_try((now_ms += pause_ms) - 1));
    save_once(sender);
  }
  CHECK(stored("a").stuck == R"(a message to "b" has waited for 70 s (1 in the outbox): no host)");
  CHECK(query(registry::query_counts{}).stuck_outboxes == 1);
  (void)sender.rows().set_tag("stays");
  for (int i = 0; i < 3; ++i) {
    exchange();
    save_once(sender);
  }
  CHECK(query(registry::query_counts{}).stuck_outboxes == 0);
}

TEST_CASE_FIXTURE(message_world, "C15: no old copy of a message runs again after its row is gone") {
  bool restarts = false;
  SUBCASE("the instance remembers it") {}
  SUBCASE("it has remembered too many") {
    settings.max_forgotten = 0;
    receiver = load("b");
  }
  SUBCASE("the next instance has no cell") {
    restarts = true;
  }
  SUBCASE("the next instance has a cell") {
    restarts = true;
    fill(receiver, 1);
  }
  send("x");
  const auto tries = deliver_all();
  if (restarts)
    receiver = load("b");
  for (const auto& copy : tries)
    arrive(copy);
  CHECK(received == "x");
  sender = load("a");
  send("y");
  deliver_all();
  CHECK(received == "xy");
}

TEST_CASE("C15: a receiver keeps an erased message's id for a minute, and then challenges it") {
  session::row_table rows{registry::cell_parts{}};
  session::inbox box{paxtor::index{1}, 7, 100};
  const auto run = [](const session::delivery::message&) -> result<blob> { return blob{}; };
  const auto acknowledge = [&](std::uint64_t now_ms, std::uint64_t as_of, std::string id) {
    (void)box.receive(rows, now_ms, {paxtor::index{as_of}, {}, {std::move(id)}}, run);
  };
  acknowledge(1'000, 10, "a");
  acknowledge(60'999, 20, "b");
  CHECK(box.remembered() == 2);
  acknowledge(61'000, 30, "c");
  CHECK(box.remembered() == 2);
  CHECK(box.receive(rows, 61'000, {paxtor::index{9}, {{"a", {}}}}, run).challenge == 7);
  CHECK(box.receive(rows, 61'000, {paxtor::index{10}, {{"d", {}}}}, run).answers.size() == 1);
}

TEST_CASE_FIXTURE(message_world,
                  "outbox: new messages follow many that an earlier instance has left") {
  for (const char body : std::string{"abcdefghijklmnopq"})
    send({body});
  save_once(sender);
  sender = load("a");
  send("!");
  deliver_all();
  CHECK(received == "abcdefghijklmnopq!");
}

TEST_CASE_FIXTURE(message_world,
                  "outbox: a message of an imported sender runs again, and blocks nothing") {
  send("x");
  auto copy = deliver_all().at(1);
  copy.as_of = at;
  CHECK(arrive(copy).answers.size() == 1);
}

TEST_CASE_FIXTURE(message_world,
                  "outbox: the wake time is the cluster's, and further off for old messages") {
  const auto sleep_ms = [&] { return registry::cell_of(stored("a")).extension->wake_ms - now_ms; };
  send("x");
  sender.on_clocks_read(now_ms, now_ms - 4000);
  save_once(sender);
  CHECK(sleep_ms() == 6000);
  now_ms += 3'600'000;
  save_once(sender);
  CHECK(sleep_ms() == 296'000);
  send("y");
  save_once(sender);
  CHECK(sleep_ms() == 6000);
}

TEST_CASE_FIXTURE(message_world,
                  "outbox: after a refused save, neither side takes the same turn at once") {
  fill(receiver, 1);
  send("x");
  save_once(sender);
  const auto copy = std::get<message_try>(sender.rows().take_try(now_ms).value().what).content;
  (void)receiver.rows().receive(now_ms, copy, [](const auto& message) { return message.body; });
  receiver = load("b", receiver.pause_after_refusal(now_ms, errc::full));
  CHECK(arrive(copy).answers.empty());
  now_ms += 1000;
  sender = load("a");
  exchange();
  CHECK(answered == "x");
  sender = load("a", sender.pause_after_refusal(now_ms, errc::full));
  CHECK_FALSE(sender.rows().take_try(now_ms + 999));
}

TEST_CASE_FIXTURE(rows_world,
                  "turns: an alarm that shares its time with a cancelled one still wakes") {
  auto instance = load("a");
  for (const auto& [id, due_ms] : {std::pair{"1", noon}, {"2", noon}, {"1", 0}}) {
    (void)instance.rows().set_alarm({"kind", id, due_ms});
    instance.end_turn();
  }
  CHECK(instance.first_alarm_ms() == noon);
}

} // namespace collections_test
