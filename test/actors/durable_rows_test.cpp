// Maps, named alarms, durable messages and jobs, through the public calls.

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <mutex>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/nodes.hpp"

namespace durable_rows_test {

using namespace test;
using nlohmann::json;
using paxtor::errc;
using paxtor::once;
using paxtor::testing::test_cluster;

using actor = paxtor::durable<std::string>*;
using script = std::function<json(actor)>;

/// Its singletons run the test's code in their handlers. n1 is their only host.
struct world {
  std::mutex mutex;
  std::vector<script> scripts;
  std::function<void(actor)> on_start = [](actor) {};
  paxtor::durable_options options{};
  std::atomic<int> starts = 0;
  std::optional<test_cluster> cluster;

  void begin() {
    const auto function = [this](actor self) -> caf::behavior {
      ++starts;
      on_start(self);
      return {
        [this, self](int number) {
          std::unique_lock guard{mutex};
          const auto code = scripts.at(static_cast<std::size_t>(number));
          guard.unlock();
          return code(self).dump();
        },
        [self](const std::string& text) -> caf::result<std::string> {
          if (text == "no")
            return paxtor::make_error(errc::busy, "refused");
          return self->edit() += text;
        },
        [](const once&, int number) { return number; },
      };
    };
    const auto configure = [this, function](auto& config, auto& node) {
      if (node.name == "n1")
        paxtor::add_durable_type(config, "thing", function, options);
    };
    cluster.emplace(paxtor::testing::cluster_options{
      .voters = 1, .nodes = 1, .configure = configure, .timeout = patience});
  }

  paxtor::testing::test_node& caller() {
    if (!cluster)
      begin();
    return cluster->node("v1");
  }
  caf::actor handle(const paxtor::key& name) { return caller().cluster().name(name, "thing"); }

  int add(const auto& code) {
    const std::lock_guard guard{mutex};
    scripts.emplace_back([code](actor self) -> json {
      if constexpr (std::is_void_v<decltype(code(self))>)
        return code(self), nullptr;
      else
        return code(self);
    });
    return static_cast<int>(scripts.size()) - 1;
  }

  /// What the code returns, or the name of the error.
  json run_script(const paxtor::key& name, int number) {
    json result;
    caf::scoped_actor self{caller().system()};
    caller()
      .cluster()
      .request_retrying(self, handle(name), patience, number)
      .receive([&](const std::string& text) { result = json::parse(text); },
               [&](const caf::error& error) { result = to_string(paxtor::code_of(error)); });
    return result;
  }
  json run(const auto& code, const paxtor::key& name = "a") { return run_script(name, add(code)); }
  json text(const paxtor::key& name = "a") {
    return run([](actor self) { return self->state(); }, name);
  }
  void await_text(const std::string& name, const std::string& expected) {
    cluster->wait_until(name + " has " + expected, [&] { return text(name) == expected; });
  }

  void crash(const std::function<void()>& meanwhile = [] {}) {
    cluster->node("n1").crash();
    meanwhile();
    cluster->node("n1").restart();
  }

  std::vector<paxtor::stored_state> list(const paxtor::list_options& which = {}) {
    std::vector<paxtor::stored_state> found;
    caf::scoped_actor self{caller().system()};
    caller()
      .cluster()
      .list_states(self, paxtor::state_kind::singleton, which)
      .receive([&](const paxtor::state_list& page) { found = page.states; },
               [](const caf::error& error) { FAIL(paxtor::describe(error)); });
    return found;
  }
};

auto texts(actor self) {
  return self->map<int, std::string>("texts");
}

caf::actor other(actor self, const char* name = "b") {
  return paxtor::cluster::of(self->system()).name(name, "thing");
}

TEST_CASE_FIXTURE(world, "rows: maps survive a crash, and are scanned in the order of their keys") {
  using place = std::tuple<std::string, int>;
  run([](actor self) {
    for (const int number : {10, -1, 9, 255, 256})
      texts(self).put(number, "x");
    for (const auto& key : {place{"a", 2}, place{"ab", 1}, place{"a", 1}})
      self->map<place, int>("text").update(key, [](int& count) { ++count; });
    for (const char* key : {"b", "ab", "a"})
      self->map<std::string, int>("words").put(key, 0);
  });
  crash();
  const auto keys = [this](const paxtor::scan_options<int>& range) {
    std::string found;
    for (const auto& row : run([range](actor self) { return texts(self).scan(range); }))
      found += row[0].dump() + ' ';
    return found;
  };
  CHECK(keys({}) == "-1 9 10 255 256 ");
  CHECK(keys({.from = 9, .to = 255}) == "9 10 ");
  CHECK(keys({.to = 256, .reverse = true, .limit = 2}) == "255 10 ");
  CHECK(keys({.prefix = 255}) == "255 ");
  CHECK(keys({.from = 10, .to = 9}).empty());
  CHECK(run([](actor self) { return self->map<place, int>("text").scan({.prefix = "a"}); }).dump()
        == R"([[["a",1],1],[["a",2],1]])");
  CHECK(run([](actor self) {
          return self->map<std::string, int>("words").scan({.prefix = "a"}).size();
        })
        == 2);
  CHECK(run([](actor self) {
          self->map<place, int>("text").clear();
          return json{texts(self).erase(9), texts(self).erase(9), texts(self).size(),
                      texts(self).get(10).value(), self->map<place, int>("text").size()};
        })
        == json{true, false, 4, "x", 0});
  run([](actor self) {
    self->set_tag("open");
    self->set_alarm("kind", "id", self->now() + 1h);
    self->erase();
  });
  CHECK(list().empty());
}

TEST_CASE_FIXTURE(world, "rows: a refused call undoes its handler, and the singleton goes on") {
  run([](actor self) { texts(self).put(1, "kept"); });
  const std::vector<std::function<void(actor)>> mistakes{
    [](actor self) { texts(self).put(2, std::string(1 << 20, 'x')); },
    [](actor self) {
      for (int i = 0; i < 3; ++i)
        texts(self).put(i, std::string(900'000, 'x'));
    },
    [](actor self) { (void)self->map<int, int>(""); },
    [](actor self) { self->map<std::string, int>("m").put(std::string(600, 'k'), 1); },
    [](actor self) { (void)self->map<int, int>("texts").get(7); },
    [](actor self) { self->set_tag(std::string(65, 't')); },
    [](actor self) { self->request_durably("unknown", other(self), 1); },
    [](actor self) { self->send_durably(caf::actor{self}, 1); },
    [](actor self) { self->send_durably(other(self, "\xff"), 1); },
    [](actor self) { self->send_durably(other(self), std::string(70'000, 'x')); },
    [](actor self) { self->run_job("unknown", 1); },
  };
  std::atomic<int> actions = 0;
  for (const auto& mistake : mistakes) {
    const auto wrong = add([&](actor self) {
      self->erase();
      self->edit() = "undone";
      texts(self).put(7, "undone");
      self->set_alarm(self->now() + 1h);
      self->send_durably(other(self), std::string{"undone"});
      self->after_save([&] { ++actions; });
      mistake(self);
    });
    CHECK(run_script("a", wrong) == "invalid");
    // Once more, right behind an edit that is not saved yet.
    run([wrong](actor self) {
      caf::anon_send(caf::actor{self}, wrong);
      self->edit() += "x";
    });
  }
  CHECK(text() == std::string(mistakes.size(), 'x'));
  CHECK(run([](actor self) {
          return json{self->alarm().has_value(), texts(self).scan()};
        }).dump()
        == R"([false,[[1,"kept"]]])");
  CHECK(starts == 1);
  CHECK(actions == 0);
}

TEST_CASE_FIXTURE(world, "rows: a struct at its limit is listed, and only what grows it fails") {
  const auto grow = [this](std::size_t bytes) {
    return run([bytes](actor self) { self->edit().append(bytes, 'x'); });
  };
  SUBCASE("step by step") {
    grow(900'000);
    CHECK(list({.warnings = true}).at(0).near_limit);
    CHECK(run([](actor self) { return self->room().value; }) == 148'438);
  }
  SUBCASE("in leaps") {
    grow(600'000);
    CHECK(list({.warnings = true}).empty());
  }
  for (int i = 0; i < 3; ++i)
    CHECK(grow(500'000) == "invalid");
  CHECK(grow(1).is_null());
  CHECK(starts == 1);
}

TEST_CASE_FIXTURE(world, "rows: a burst of large handlers is saved whole, and loaded in pages") {
  const auto put = [](actor self) {
    texts(self).put(static_cast<int>(texts(self).size()), std::string(700'000, 'x'));
    self->edit() += "x";
  };
  SUBCASE("in message handlers") {
    run([number = add(put)](actor self) {
      for (int i = 0; i < 8; ++i)
        caf::anon_send(caf::actor{self}, number);
    });
  }
  SUBCASE("in the handlers of responses") {
    run([put](actor self) {
      for (int i = 0; i < 8; ++i)
        self->request(other(self), patience, std::string{"x"}).then([=](const std::string&) {
          put(self);
        });
    });
  }
  await_text("a", "xxxxxxxx");
  crash();
  CHECK(run([](actor self) { return texts(self).size(); }) == 8);
}

TEST_CASE_FIXTURE(world, "rows: a singleton remembers more idempotency keys than fit into 1 MiB") {
  const auto key = [](int number) { return once{std::string(240, 'k') + std::to_string(number)}; };
  run([key](actor self) {
    for (int i = 0; i < 3500; ++i)
      caf::anon_send(caf::actor{self}, key(i), i);
  });
  text();
  REQUIRE(list().at(0).receipts == 3500);
  CHECK(list().at(0).extended);
  crash();
  text();
  CHECK(caller().request<int>(handle("a"), key(3499), 3499) == 3499);
  CHECK_FALSE(caller().request<int>(handle("a"), key(3499), 0));
  cluster->advance_time(2h);
  cluster->wait_until("the keys have expired", [&] { return list().empty(); });
}

struct older {
  int euros = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(older, euros)

TEST_CASE_FIXTURE(world, "rows: they follow the rules for schemas") {
  const auto prices = [](actor self) { return self->map<int, json>("prices"); };
  const auto read = [&](int key) {
    return run([=](actor self) { return prices(self).get(key).value(); }).dump();
  };
  run([=](actor self) {
    prices(self).put(1, {{"euros", 1}, {"later", true}});
    self->map<int, older>("prices").put(1, {2});
  });
  CHECK(read(1) == R"({"euros":2,"later":true})");
  crash([&] {
    options = {.schema = 2, .write_schema = 1};
    options.upgrade_row = [](const auto&, json& row, auto) {
      row = row.at("euros").get<int>() * 100;
    };
    options.downgrade_row = [](const auto&, json& row, auto) {
      row = {{"euros", row.get<int>() / 100}};
    };
  });
  CHECK(read(1) == "200");
  CHECK(run([=](actor self) { prices(self).put(2, 300); }).is_null());
  CHECK(run([=](actor self) { prices(self).put(3, 350); }) == "invalid");
  CHECK(list().at(0).schema == 1);
  crash([&] { options.write_schema.reset(); });
  run([](actor self) { self->set_tag("no new row"); });
  CHECK(list().at(0).schema == 1);
  run([=](actor self) { prices(self).put(3, 350); });
  CHECK(list().at(0).schema == 2);
  CHECK(read(2) + read(3) == "300350");
}

TEST_CASE_FIXTURE(world,
                  "rows: named alarms wake their singleton, and one that throws pauses alone") {
  std::atomic<bool> throws = true;
  on_start = [&throws](actor self) {
    self->on_alarm("ring", [&throws, self](const std::string& id, paxtor::wall_time) {
      self->edit() += id != "s" && self->alarm("ring", id) ? "still set" : id;
      if (id == "1" && throws)
        throw std::runtime_error{"not yet"};
    });
    self->set_alarm("ring", "s", self->now() + 5h);
  };
  run([](actor self) {
    for (const int hours : {3, 1, 2, 4})
      self->set_alarm("ring", std::to_string(hours), self->now() + hours * 1h);
    self->cancel_alarm("ring", "4");
    self->singleton().retire();
  });
  cluster->wait_until("it sleeps", [&] { return cluster->find_host("a") == nullptr; });
  cluster->advance_time(6h, false);
  cluster->wait_until("it is woken", [&] { return starts == 2; });
  await_text("a", "23s");
  throws = false;
  cluster->advance_time(5h);
  CHECK(text() == "23s1s");
}

TEST_CASE_FIXTURE(world,
                  "rows: messages wait behind one that fails, show as stuck, and count once") {
  std::atomic<bool> receiver_throws = true;
  std::atomic<int> answers = 0;
  on_start = [&answers](actor self) {
    self->on_answer(
      "told",
      [&answers, self](const std::string& all) {
        self->edit() += self->answer_id() + ':' + all + ' ';
        if (++answers == 1)
          throw std::runtime_error{"not yet"};
      },
      [self](const caf::error& error) { self->edit() += paxtor::describe(error); });
  };
  const auto flaky = add([&](actor self) {
    self->edit() += "y";
    if (receiver_throws)
      throw std::runtime_error{"a bug"};
  });
  run([flaky](actor self) {
    self->request_durably({"told", "1"}, other(self), std::string{"x"});
    self->send_durably(other(self), flaky);
    self->request_durably({"told", "2"}, other(self), std::string{"z"});
    self->request_durably("told", other(self), std::string{"no"});
    self->send_durably(other(self, "c"), std::string{"passes"});
  });
  await_text("a", "1:x ");
  await_text("c", "passes");
  cluster->wait_until("it is stuck", [&] {
    cluster->advance_time(2min);
    const auto found = list({.warnings = true});
    return !found.empty() && found[0].stuck.starts_with("a message to \"b\"")
           && found[0].stuck.ends_with("a bug");
  });
  CHECK(text("b") == "x");
  crash([&] { receiver_throws = false; });
  await_text("a", "1:x 2:xyz busy: refused");
  cluster->wait_until("no row is left", [&] {
    return std::ranges::none_of(list(), &paxtor::stored_state::extended);
  });
  CHECK(text("b") == "xyz");
}

TEST_CASE_FIXTURE(world, "rows: one-way messages count once, and go without further traffic") {
  run([](actor self) { self->edit() = ">"; }, "b");
  for (const std::string expected : {">x", ">xx", ">xxx"}) {
    run([](actor self) { self->send_durably(other(self), std::string{"x"}); });
    await_text("b", expected);
  }
  SUBCASE("by the sender's timers") {}
  SUBCASE("after a crash") {
    crash();
    cluster->advance_time(1min);
  }
  cluster->wait_until("no row is left", [&] {
    return std::ranges::none_of(list(), &paxtor::stored_state::extended);
  });
  CHECK(text("b") == ">xxx");
}

TEST_CASE_FIXTURE(world, "rows: a receiver that a message has erased or stopped is not started") {
  std::atomic<int> receiver_starts = 0;
  on_start = [&](actor self) {
    if (self->key().as<std::string>() == "b") {
      ++receiver_starts;
      self->set_alarm(self->now() + 24h);
    }
  };
  run([](actor self) { self->edit() = "private"; }, "b");
  const auto is_gone = [&] { return list().empty(); };
  const auto leave = add([](actor self) {
    self->erase();
    self->quit();
  });
  SUBCASE("its sender stays") {
    run([leave](actor self) { self->send_durably(other(self), leave); });
    cluster->wait_until("nothing is left", is_gone);
  }
  SUBCASE("its sender erases itself too") {
    run([leave](actor self) {
      self->send_durably(other(self), leave);
      self->erase();
      self->quit();
    });
    cluster->wait_until("nothing is left", is_gone);
    CHECK(starts == 2);
  }
  SUBCASE("an operator stops it") {
    run([](actor self) { self->send_durably(other(self), std::string{"!"}); });
    await_text("b", "private!");
    caf::scoped_actor self{caller().system()};
    REQUIRE_FALSE(
      wait<paxtor::control_report>(paxtor::admin{caller().cluster()}.stop_singleton(self, "b"))
        .error);
    cluster->wait_until("it is stopped, and tidy", [&] {
      const auto all = list();
      return all.size() == 1 && all[0].stopped && !all[0].extended;
    });
  }
  CHECK(receiver_starts == 1);
}

TEST_CASE_FIXTURE(world, "rows: a sender that is started to tidy up does not run its function") {
  std::atomic<int> sender_starts = 0;
  std::atomic<int> rings = 0;
  std::atomic<bool> has_crashed = false;
  on_start = [&](actor self) {
    self->on_alarm([&rings](paxtor::wall_time) { ++rings; });
    if (self->key().as<std::string>() == "a" && ++sender_starts == 1)
      self->edit() = "private";
  };
  begin();
  // No node hosts this type, so the message waits.
  const auto send_to_nobody = [](actor self) {
    self->send_durably(paxtor::cluster::of(self->system()).name("c", "unknown"), 1);
  };
  const auto sender = [&]() -> std::optional<paxtor::stored_state> {
    const auto all = list({.prefix = "a"});
    return all.empty() ? std::nullopt : std::optional{all.front()};
  };
  // Returns when an instance that nobody has asked for has saved.
  const auto crash_and_wake = [&] {
    std::uint64_t version = 0;
    crash([&] {
      version = sender().value().version;
      has_crashed = true;
    });
    cluster->advance_time(1min);
    cluster->wait_until("it has saved", [&] {
      const auto state = sender();
      return !state || state->version != version;
    });
  };
  // A handle would keep the singleton wanted, so its host makes the call.
  const auto run_on_host = [&](auto code) {
    auto& host = cluster->node("n1");
    caf::scoped_actor self{host.system()};
    REQUIRE(wait<std::string>(self->request(host.cluster().name("a", "thing"), patience, add(code)))
              .ok());
  };

  SUBCASE("it has erased itself") {
    // A message that arrived before the crash could leave nothing to tidy up.
    const auto append_after_crash = add([&has_crashed](actor self) {
      if (!has_crashed)
        throw std::runtime_error{"not yet"};
      self->edit() += "!";
    });
    run_on_host([append_after_crash](actor self) {
      self->send_durably(other(self), append_after_crash);
      self->erase();
    });
    crash_and_wake();
    cluster->wait_until("it is gone", [&] { return !sender(); });
    CHECK(sender_starts == 1);
    CHECK(text("b") == "!");
  }
  SUBCASE("until a caller comes") {
    run_on_host(send_to_nobody);
    crash_and_wake();
    CHECK(sender_starts == 1);
    CHECK(text() == "private");
    CHECK(sender_starts == 2);
  }
  SUBCASE("until its alarm is due") {
    run_on_host([&](actor self) {
      send_to_nobody(self);
      self->set_alarm(self->now() + 1h);
    });
    crash_and_wake();
    CHECK(sender_starts == 1);
    cluster->advance_time(1h);
    cluster->wait_until("it has rung", [&] { return rings == 1; });
    CHECK(sender_starts == 2);
  }
}

TEST_CASE_FIXTURE(world, "rows: a message that has run does not run again after admin erases") {
  std::atomic<bool> is_broken = true;
  std::array<std::atomic<bool>, 2> has_tried{};
  on_start = [&](actor self) {
    self->on_answer(
      "told",
      [&, self](const std::string& answer) {
        has_tried.at(self->key().as<std::string>() == "a" ? 0 : 1) = true;
        if (is_broken)
          throw std::runtime_error{"a bug"};
        self->edit() = answer;
      },
      [self](const caf::error& error) { self->edit() = paxtor::describe(error); });
  };
  const auto ask = [](actor self) {
    self->request_durably("told", other(self), std::string{"private"});
  };
  // One after the other, because the second answer has both texts.
  run(ask, "a");
  cluster->wait_until("a's handler has failed", [&] { return has_tried[0].load(); });
  run(ask, "c");
  cluster->wait_until("c's handler has failed", [&] { return has_tried[1].load(); });
  caf::scoped_actor self{caller().system()};
  const paxtor::admin admin{caller().cluster()};
  const auto stop = [&](const char* name) {
    REQUIRE(wait<paxtor::control_report>(admin.stop_singleton(self, name)).ok());
    cluster->wait_until("it is stopped", [&] { return list({.prefix = name}).at(0).stopped; });
  };
  SUBCASE("both run") {
    REQUIRE(wait<paxtor::control_report>(admin.erase_singleton(self, "b")).ok());
  }
  SUBCASE("neither runs") {
    // The receiver last, because a sender that runs repeats its message, and so starts it.
    stop("a");
    stop("c");
    stop("b");
    REQUIRE(
      wait<paxtor::save_report>(admin.erase_state(self, paxtor::state_kind::singleton, "b")).ok());
    CHECK(list({.prefix = "a"}).at(0).stopped);
  }
  cluster->wait_until("it is erased", [&] { return list({.prefix = "b"}).empty(); });
  // The instance that has heard the answer would not send the message again anyway.
  crash([&] { is_broken = false; });
  await_text("a", "private");
  cluster->wait_until("c has its answer", [&] { return !text("c").empty(); });
  CHECK(text("b") == "");
}

TEST_CASE_FIXTURE(world,
                  "rows: a job keeps its result and its pause, and a deadline names the cause") {
  std::atomic<int> runs = 0;
  std::atomic<bool> is_broken = true;
  const auto pay = [&runs](const once&, int number) {
    if (++runs > 1)
      throw std::runtime_error{"the bank is down"};
    return number;
  };
  options.jobs.emplace("pay", paxtor::durable_job{pay, 1h});
  std::atomic<int> handled = 0;
  on_start = [&](actor self) {
    self->on_answer(
      "pay",
      [&, self](int number) {
        ++handled;
        if (is_broken)
          throw std::runtime_error{"a bug"};
        self->edit() += std::to_string(number);
      },
      [self](const caf::error& error) { self->edit() += paxtor::describe(error); });
  };
  run([](actor self) { self->run_job({"pay", "", 10min}, 7); });
  cluster->wait_until("its handler has failed", [&] { return handled > 0; });
  cluster->advance_time(11min);
  const int before = handled;
  cluster->wait_until("it fails after the deadline too", [&] {
    cluster->advance_time(1min);
    return handled > before + 2;
  });
  is_broken = false;
  cluster->advance_time(1min);
  await_text("a", "7");

  run([](actor self) { self->run_job({"pay", "", 30min}, 8); });
  cluster->wait_until("its deadline has passed", [&] {
    cluster->advance_time(runs > 1 ? 5min : 0min);
    return text() != "7";
  });
  CHECK(text().get<std::string>().ends_with("The last failure: the bank is down"));
  CHECK(runs == 2);
}

TEST_CASE_FIXTURE(world, "jobs: one that has run never ends as not_delivered") {
  options.jobs.emplace("pay", [](const once&, int) -> caf::result<int> {
    return paxtor::make_error(paxtor::errc::not_delivered);
  });
  on_start = [](actor self) {
    self->on_answer(
      "pay", [](int) {},
      [self](const caf::error& error) { self->edit() += to_string(paxtor::code_of(error)); });
  };
  run([](actor self) { self->run_job("pay", 7); });
  await_text("a", "outcome_unknown");
}

/// Notes the id of each answer "told" and "slow", and the code of its error.
void note_outcomes(actor self) {
  for (const char* name : {"told", "slow"})
    self->on_answer(
      name, [self] { self->edit() += self->answer_id() + ":done "; },
      [self](const caf::error& error) {
        self->edit() += self->answer_id() + ':' + to_string(paxtor::code_of(error)) + ' ';
      });
}

TEST_CASE_FIXTURE(world, "rows: a request that is given up gets one error, and blocks nothing") {
  on_start = note_outcomes;
  const auto poison = add([](actor) { throw std::runtime_error{"a bug"}; });
  CHECK(run([](actor self) {
          self->request_durably({"told", "", 0s}, other(self), 0);
        })
        == "invalid");
  run([poison](actor self) {
    const auto nowhere = paxtor::cluster::of(self->system()).name("c", "unhosted");
    self->request_durably({"told", "lost", 1h}, nowhere, 0);
    const auto cannot_start =
      paxtor::cluster::of(self->system()).name("d", "thing", caf::make_message(1));
    self->request_durably({"told", "broken", 1h}, cannot_start, 0);
    self->request_durably({"told", "late", 2h}, other(self), poison);
    self->request_durably({"told", "bad"}, other(self), poison);
    self->request_durably({"told", "good"}, other(self), std::string{"x"});
  });
  cluster->advance_time(61min);
  cluster->wait_until("both have their error", [this] {
    const std::string all = text();
    return all == "lost:timed_out broken:timed_out " || all == "broken:timed_out lost:timed_out ";
  });
  run([](actor self) { self->edit().clear(); });
  crash();
  cluster->advance_time(1h);
  await_text("a", "late:timed_out ");
  CHECK(run([](actor self) { return self->cancel_request({"told", "late"}); }) == false);
  CHECK(run([](actor self) { return self->cancel_request({"told", "bad"}); }) == true);
  await_text("a", "late:timed_out bad:not_delivered good:done ");
  cluster->wait_until("no row is left", [&] {
    return std::ranges::none_of(list(), &paxtor::stored_state::extended);
  });
  CHECK(text("b") == "x");
}

TEST_CASE_FIXTURE(world,
                  "rows: a job does not begin after a cancel, or after its key was stopped") {
  std::promise<void> release;
  std::mutex begun_mutex;
  std::vector<int> begun;
  const auto count_begun = [&] {
    const std::lock_guard guard{begun_mutex};
    return begun.size();
  };
  options.job_threads = 1;
  options.jobs.emplace("slow",
                       [&, released = release.get_future().share()](const once&, int number) {
                         std::unique_lock guard{begun_mutex};
                         begun.push_back(number);
                         guard.unlock();
                         released.wait_for(patience);
                         return number;
                       });
  on_start = note_outcomes;
  run([](actor self) { self->run_job({"slow", "running", 1h}, 1); });
  cluster->wait_until("the first job runs", [&] { return count_begun() == 1; });
  run([](actor self) { self->run_job({"slow", "queued"}, 2); });
  run([](actor self) { self->run_job("slow", 3); }, "b");
  run([](actor self) { self->cancel_request({"slow", "queued"}); });
  await_text("a", "queued:not_delivered ");
  caf::scoped_actor self{caller().system()};
  paxtor::admin{caller().cluster()}.stop_singleton(self, "b").receive(
    [](const paxtor::control_report&) {},
    [](const caf::error& error) { FAIL(paxtor::describe(error)); });
  cluster->wait_until("b has stopped", [&] { return list({.prefix = "b"}).at(0).stopped; });
  CHECK(list({.warnings = true}).at(0).stuck.starts_with("it is stopped"));
  cluster->wait_until("the deadline has passed", [&] {
    cluster->advance_time(1h);
    return text() == "queued:not_delivered running:outcome_unknown ";
  });
  release.set_value();
  run([](actor sender) { sender->run_job({"slow", "last"}, 4); });
  await_text("a", "queued:not_delivered running:outcome_unknown last:done ");
  CHECK(begun == std::vector{1, 4});
}

TEST_CASE_FIXTURE(world, "rows: a cancel of too many requests is refused, and changes nothing") {
  on_start = note_outcomes;
  const std::string long_id(500'000, 'i');
  for (int i = 0; i < 5; ++i)
    run([&long_id](actor self) {
      const auto nowhere = paxtor::cluster::of(self->system()).name("c", "unhosted");
      self->request_durably({"told", long_id}, nowhere, 0);
    });
  CHECK(run([&long_id](actor self) {
          return self->cancel_request({"told", long_id});
        })
        == "invalid");
  CHECK(text() == "");
}

TEST_CASE_FIXTURE(world, "rows: jobs share few threads, and block neither requests nor messages") {
  std::promise<void> release;
  std::atomic<int> begun = 0;
  options.job_threads = 2;
  options.jobs.emplace("slow",
                       [&begun, released = release.get_future().share()](const once&, int number) {
                         ++begun;
                         released.wait_for(patience);
                         return number * 2;
                       });
  on_start = [](actor self) {
    self->on_answer(
      "slow", [self](int twice) { self->edit() += std::to_string(twice); },
      [](const caf::error&) {});
  };
  CHECK(run([](actor self) { self->run_job("slow", 1.5); }) == "invalid");
  for (const char* name : {"a", "a", "a", "b", "b"})
    run([](actor self) { self->run_job("slow", 2); }, name);
  cluster->wait_until("two jobs run", [&] { return begun >= 2; });
  run([](actor self) { self->send_durably(other(self), std::string{"x"}); });
  await_text("b", "x");
  CHECK(begun == 2);
  release.set_value();
  await_text("a", "444");
  await_text("b", "x44");
  CHECK(begun == 5);
}

TEST_CASE_FIXTURE(world,
                  "rows: a list finds singletons by their tag, and its keys lead back to them") {
  const auto tag = [](actor self) {
    self->set_tag(self->key().as<std::pair<std::string, int>>().second == 7 ? "open" : "done");
  };
  for (const int number : {6, 7, 8})
    run(tag, json{"order", number});
  CHECK(list({.prefix = "order", .type = "thing"}).size() == 3);
  CHECK(list({.type = "other", .tag = "open"}).empty());
  const auto open = list({.tag = "open"});
  REQUIRE(open.size() == 1);
  CHECK(run([](actor self) { return self->tag(); }, paxtor::key::from(open[0])) == "open");
}

TEST_CASE_FIXTURE(world, "rows: request_retrying repeats a request whose instance was killed") {
  CHECK(run([this](actor self) {
          if (starts == 1) {
            caf::anon_send_exit(caf::actor{self}, caf::exit_reason::kill);
            self->edit() = "lost";
          }
          return starts.load();
        })
        == 2);
}

TEST_CASE_FIXTURE(world, "turns: what is undone or checked leaves the other edits to be saved") {
  const auto wrong = add([](actor self) {
    self->erase();
    self->set_tag(std::string(65, 't'));
  });
  run([wrong](actor self) {
    caf::anon_send(caf::actor{self}, wrong);
    self->edit().assign(900'000, 'x');
  });
  CHECK(list().size() == 1);
  for (int i = 0; i < 2; ++i)
    run([](actor self) { self->edit() += "x"; });
  crash();
  CHECK(run([](actor self) { return self->state().size(); }) == 900'002);
}

TEST_CASE_FIXTURE(world,
                  "jobs: a job runs once, whatever happens to its instance on the same host") {
  std::promise<void> release;
  std::atomic<int> runs = 0;
  std::atomic<int> answers = 0;
  options.job_threads = 1;
  options.jobs.emplace("slow", [&runs, released = release.get_future().share()](const once&, int) {
    ++runs;
    released.wait_for(patience);
  });
  int failures = 0;
  on_start = [&](actor self) {
    self->on_answer(
      "slow",
      [&, self] {
        if (++answers <= failures)
          throw std::runtime_error{"not yet"};
        self->edit() += "x";
      },
      [](const caf::error&) {});
  };
  for (int i = 0; i < 2; ++i)
    run([](actor self) { self->run_job("slow", 1); });
  cluster->wait_until("one runs", [&] { return runs == 1; });
  SUBCASE("the handler of its answer throws") {
    failures = 2;
  }
  SUBCASE("the instance retires") {
    std::optional<paxtor::singleton_context> context;
    run([&](actor self) { context.emplace(self->singleton()).retire(); });
    // Time is what is tested: the instance must stay.
    std::this_thread::sleep_for(500ms);
    CHECK(context->valid());
  }
  SUBCASE("the instance is killed, and the next one takes both jobs over") {
    caf::anon_send_exit(handle("a"), caf::exit_reason::kill);
    cluster->wait_until("it runs again", [&] { return text().is_string() && starts == 2; });
  }
  release.set_value();
  await_text("a", "xx");
  CHECK(runs == 2);
}

TEST_CASE_FIXTURE(world, "jobs: they begin in their order, and only for an instance that runs") {
  std::promise<void> release;
  std::atomic<int> runs = 0;
  std::string order;
  options.job_threads = 1;
  options.jobs.emplace(
    "slow", [&, released = release.get_future().share()](const once&, const std::string& name) {
      ++runs;
      released.wait_for(patience);
      const std::lock_guard guard{mutex};
      // After a third start, it runs for the next instance of "a".
      order += name != "orphan" || starts == 2 ? name : "";
    });
  on_start = [](actor self) {
    self->on_answer(
      "slow", [self] { self->edit() += "x"; }, [](const caf::error&) {});
  };
  const auto run_jobs = [this](const char* name, const std::vector<std::string>& jobs) {
    for (const auto& job : jobs)
      run([job](actor self) { self->run_job("slow", job); }, name);
    (void)text(name); // The last one has been handed to the pool.
  };
  run_jobs("a", {"1", "orphan"});
  run_jobs("b", {"2", "3"});
  cluster->wait_until("one runs", [&] { return runs == 1; });
  std::optional<paxtor::singleton_context> context;
  run([&](actor self) { context.emplace(self->singleton()); });
  caf::anon_send_exit(handle("a"), caf::exit_reason::kill);
  cluster->wait_until("it has ended", [&] { return !context->valid(); });
  release.set_value();
  await_text("b", "xx");
  {
    const std::lock_guard guard{mutex};
    CHECK(order == "123");
  }
  cluster.reset(); // Its jobs refer to this frame.
}

} // namespace durable_rows_test
