// A trace follows a request through handlers, durable messages, jobs and their answers.

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/http/web.hpp"

namespace http_trace_test {

using namespace test;
using paxtor::json_call;
using paxtor::span_kind;
using paxtor::trace_context;

namespace {

constexpr const char* trace_id = "4bf92f3577b34da6a3ce929d0e0e4736";

std::string parent(const std::string& span_id = "00f067aa0ba902b7", const char* flags = "01") {
  return "00-" + std::string{trace_id} + "-" + span_id + "-" + flags;
}

std::mutex seen_mutex;
/// The trace that each step has had last.
std::map<std::string, trace_context> seen;
std::vector<paxtor::trace_span> spans;
std::atomic<bool> job_fails = false;

void note(const std::string& step) {
  const std::lock_guard guard{seen_mutex};
  seen[step] = paxtor::current_trace();
}

int charge(const paxtor::once&, int amount) {
  note("job");
  if (job_fails)
    throw std::runtime_error{"the bank is closed"};
  return amount;
}

/// A purchase asks another singleton, then runs a job, and then sets an alarm.
caf::behavior shop(paxtor::durable<int>* self) {
  const auto ignore = [](const caf::error&) {};
  self->on_answer(
    "reserved",
    [self](int amount) {
      note("answer");
      self->run_job("charge", amount);
    },
    ignore);
  self->on_answer(
    "charge",
    [self](int) {
      note("result");
      self->set_alarm(self->now());
    },
    ignore);
  self->on_alarm([self](paxtor::wall_time) {
    note("alarm");
    ++self->edit();
  });
  return {
    [self](inc_atom, int amount) {
      note("call");
      self->after_save([] { note("after_save"); });
      self->request_durably("reserved", paxtor::cluster::of(self->system()).name("stock", "shop"),
                            caf::put_atom_v, amount);
      return amount;
    },
    [](caf::put_atom, int amount) {
      note("message");
      return amount;
    },
    [self](caf::get_atom) -> caf::result<int> {
      if (self->state() == 0)
        return self->not_yet();
      return self->state();
    },
    [](hang_atom) {
      std::this_thread::sleep_for(60ms);
      throw std::runtime_error{"a bug"};
    },
  };
}

struct shops {
  explicit shops(bool wants_spans = true)
      : cluster({.configure = [=](caf::actor_system_config& config, paxtor::node_options& options) {
          options.http = "127.0.0.1:0";
          options.http_calls = true;
          options.slow_request = 50ms;
          if (options.name == "v1")
            return;
          if (wants_spans)
            paxtor::on_span(config, [](const paxtor::trace_span& ended) {
              const std::lock_guard guard{seen_mutex};
              spans.push_back(ended);
            });
          paxtor::add_durable_type(config, "shop", shop,
                                   {.jobs = {{"charge", charge}},
                                    .calls = {{"buy", json_call<int(inc_atom, int)>},
                                              {"done", json_call<int(caf::get_atom)>},
                                              {"fail", json_call<void(hang_atom)>}},
                                    .transactional = true});
        }}) {
    const std::lock_guard guard{seen_mutex};
    seen.clear();
    spans.clear();
    job_fails = false;
  }

  [[nodiscard]] answer post(const std::string& call, const std::string& body,
                            const std::string& headers) const {
    return send_raw(port,
                    post_bytes("shop/order/" + call, body, headers + "Connection: close\r\n"));
  }
  [[nodiscard]] static std::string header(const std::string& value = parent()) {
    return "traceparent: " + value + "\r\n";
  }
  void await_purchase() const { REQUIRE(post("done", "", "").status == 200); }

  [[nodiscard]] static trace_context trace_of(const std::string& step) {
    const std::lock_guard guard{seen_mutex};
    return seen.at(step);
  }
  [[nodiscard]] static std::vector<paxtor::trace_span> await_spans(std::size_t count) {
    std::vector<paxtor::trace_span> all;
    CHECK(eventually([&] {
      const std::lock_guard guard{seen_mutex};
      all = spans;
      return all.size() >= count;
    }));
    REQUIRE(all.size() == count);
    return all;
  }

  paxtor::testing::test_cluster cluster;
  std::uint16_t port = http_port(cluster.node("v1").cluster());
};

constexpr const char* traced_steps[] = {"call", "after_save", "message", "answer", "job", "result"};

} // namespace

TEST_CASE("trace: a traceparent is read as the standard says") {
  const trace_context valid{parent()};
  CHECK(valid.traceparent() == parent());
  CHECK(valid.trace_id() == trace_id);
  CHECK(valid.span_id() == "00f067aa0ba902b7");
  CHECK(valid.is_sampled());
  CHECK_FALSE(trace_context{parent("00f067aa0ba902b7", "02")}.is_sampled());
  CHECK(trace_context{parent("00f067aa0ba902b7", "ff")}.traceparent().ends_with("-03"));
  CHECK(trace_context{"cc" + parent().substr(2) + "-more"} == valid);
  const auto with = [](std::size_t place, const std::string& text) {
    return parent().replace(place, text.size(), text);
  };
  for (const auto& text :
       {std::string{}, parent().substr(1), parent() + "-more", "cc" + parent().substr(2) + "more",
        with(0, "ff"), with(0, "0x"), with(2, "_"), with(3, "4BF9"), with(3, std::string(32, '0')),
        with(35, "_"), with(36, std::string(16, '0')), with(36, "g"), with(52, "_"),
        with(53, "0G")}) {
    CAPTURE(text);
    const trace_context invalid{text};
    CHECK_FALSE(invalid);
    CHECK(invalid.traceparent().empty());
    CHECK_FALSE(invalid.is_sampled());
  }
}

TEST_CASE("trace: scopes nest, and belong to their thread") {
  const trace_context outer{parent()};
  {
    const paxtor::trace_scope first{outer};
    {
      const paxtor::trace_scope second{{}};
      CHECK_FALSE(paxtor::current_trace());
    }
    CHECK(paxtor::current_trace() == outer);
    CHECK_FALSE(std::async(std::launch::async, paxtor::current_trace).get());
  }
  CHECK_FALSE(paxtor::current_trace());
}

TEST_CASE_FIXTURE(shops, "trace: each run of a sampled one has a span below its cause") {
  SUBCASE("over HTTP") {
    REQUIRE(post("buy", "5", header()).status == 200);
  }
  SUBCASE("from C++") {
    const auto& node = cluster.node("n1");
    const paxtor::trace_scope traced{trace_context{parent()}};
    REQUIRE(node.request_once<int>(node.cluster().name("order", "shop"), inc_atom::value, 5));
  }
  await_purchase();
  const auto all = await_spans(5);
  const auto span_of = [&](const std::string& step) {
    const auto found = std::ranges::find(all, trace_of(step), &paxtor::trace_span::context);
    REQUIRE(found != all.end());
    CHECK(found->context.trace_id() == trace_id);
    CHECK(found->error.empty());
    CHECK(found->type == "shop");
    CHECK(found->handler > 0ns);
    CHECK(found->end - found->start == found->mailbox + found->handler + found->save);
    return *found;
  };
  const auto call = span_of("call");
  CHECK(call.parent_span_id == "00f067aa0ba902b7");
  CHECK(call.key == "\"order\"");
  CHECK(call.node == cluster.host_of("order").name());
  CHECK((call.name == "buy" || call.name.starts_with("(")));
  CHECK(call.mailbox > 0ns);
  CHECK(call.save > 0ns);
  CHECK(trace_of("after_save") == call.context);
  CHECK(span_of("message").kind == span_kind::durable_message);
  CHECK(span_of("message").parent_span_id == call.context.span_id());
  CHECK(span_of("answer").name == "reserved");
  CHECK(span_of("answer").parent_span_id == call.context.span_id());
  CHECK(span_of("job").kind == span_kind::job);
  CHECK(span_of("job").parent_span_id == trace_of("answer").span_id());
  CHECK(span_of("result").kind == span_kind::answer);
  CHECK_FALSE(trace_of("alarm"));
}

TEST_CASE("trace: without spans, it is passed on unchanged") {
  bool wants_spans = true;
  auto sent = parent();
  SUBCASE("it is not sampled") {
    sent = parent("00f067aa0ba902b7", "00");
  }
  SUBCASE("the program wants none") {
    wants_spans = false;
  }
  const shops world{wants_spans};
  REQUIRE(world.post("buy", "5", shops::header(sent)).status == 200);
  world.await_purchase();
  for (const auto* step : traced_steps)
    CHECK(shops::trace_of(step).traceparent() == sent);
  CHECK(shops::await_spans(0).empty());
}

TEST_CASE_FIXTURE(shops, "trace: an invalid header is ignored, and so are two") {
  for (const auto& headers :
       {header("00-nonsense"), header() + header(parent("1111111111111111"))}) {
    REQUIRE(post("buy", "5", headers).status == 200);
    CHECK_FALSE(trace_of("call"));
  }
}

TEST_CASE_FIXTURE(shops, "trace: it is no part of idempotency, and of no later call") {
  const std::string key = "Idempotency-Key: k\r\n";
  REQUIRE(post("buy", "5", key + header()).json()["reply"] == 5);
  CHECK(post("buy", "5", key + header(parent("2222222222222222"))).json()["reply"] == 5);
  CHECK(post("buy", "5", key).json()["reply"] == 5);
  await_purchase();
  (void)await_spans(5);
  REQUIRE(post("buy", "6", "").status == 200);
  CHECK_FALSE(trace_of("call"));
}

TEST_CASE_FIXTURE(shops, "trace: a job keeps it through a crash, and each try has a span") {
  job_fails = true;
  REQUIRE(post("buy", "5", header()).status == 200);
  const auto has_failed_job = [] {
    const std::lock_guard guard{seen_mutex};
    return std::ranges::any_of(spans, [](const auto& ended) {
      return ended.kind == span_kind::job && ended.error == "the bank is closed";
    });
  };
  REQUIRE(eventually(has_failed_job));
  cluster.host_of("order").crash();
  job_fails = false;
  await_purchase();
  CHECK(trace_of("job").trace_id() == trace_id);
  CHECK(trace_of("result").trace_id() == trace_id);
}

TEST_CASE_FIXTURE(shops, "trace: a call that waits has a span for its first and its last run") {
  line client{port};
  REQUIRE(client.say(post_bytes("shop/order/done", "", header())));
  CHECK(await_spans(1).front().is_not_yet);
  REQUIRE(post("buy", "5", "").status == 200);
  REQUIRE(next_answer(client).status == 200);
  const auto last = await_spans(2).back();
  CHECK(last.name == "done");
  CHECK_FALSE(last.is_not_yet);
  CHECK(last.waited > 0ns);
}

TEST_CASE_FIXTURE(shops, "trace: the records of a slow and of a failed request have its id") {
  REQUIRE(post("fail", "", header()).status == 500);
  CHECK(await_spans(1).front().error == "a bug");
  CHECK(get(port, "/api/v1/why/order").body.find(trace_id) != std::string::npos);
  CHECK(eventually([&] {
    const auto slow = get(port, "/api/v1/types").json()["slow_requests"];
    return std::ranges::any_of(slow, [](const auto& one) { return one["trace_id"] == trace_id; });
  }));
}

TEST_CASE_FIXTURE(shops, "trace: the record of a failed job has its id") {
  job_fails = true;
  REQUIRE(post("buy", "5", header()).status == 200);
  std::string report;
  REQUIRE(eventually([&] {
    report = get(port, "/api/v1/why/order").body;
    return report.find("the bank is closed") != std::string::npos;
  }));
  CHECK(report.find(trace_id) != std::string::npos);
}

TEST_CASE_FIXTURE(shops, "trace: a span has an error if its instance ends before the save") {
  const auto& first = cluster.node("n1");
  REQUIRE(first.request<int>(first.cluster().name("order", "shop"), caf::put_atom_v, 1));
  auto& host = cluster.host_of("order");
  const auto order = host.cluster().name("order", "shop");
  REQUIRE(host.request<int>(order, caf::put_atom_v, 1));
  cluster.node("v1").crash();
  host.spawn([&host, order](caf::event_based_actor* self) {
    const paxtor::trace_scope traced{trace_context{parent()}};
    host.cluster()
      .request_once(self, order, 60s, inc_atom::value, 5)
      .then([](int) {}, [](const caf::error&) {});
  });
  REQUIRE(eventually([] {
    const std::lock_guard guard{seen_mutex};
    return seen.contains("call");
  }));
  host.crash();
  CHECK(await_spans(1).front().error.find("before it knew") != std::string::npos);
}

} // namespace http_trace_test
