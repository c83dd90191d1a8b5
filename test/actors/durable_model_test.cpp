// Random programs of requests, alarms, operators' calls and crashes, on a real durable singleton
// and on its model. A seed fixes the program, but not how threads interleave.
// PAXTOR_MODEL_SEEDS=FIRST-LAST chooses other seeds.

#include "test/actors/durable_model.hpp"

#include <cstdlib>
#include <functional>
#include <initializer_list>
#include <list>
#include <utility>

#include <paxtor/testing.hpp>

#include "libpaxtor/base/random.hpp"
#include "test/actors/authority.hpp"
#include "test/actors/scripted_actor.hpp"

namespace durable_model_test {

using namespace test;
using namespace test::scripted;
using paxtor::errc;
using paxtor::stored_state;

namespace {

constexpr const char* name = "subject";
constexpr auto kind = paxtor::state_kind::singleton;

using open_request =
  decltype(std::declval<caf::scoped_actor>()->request(caf::actor{}, patience, std::uint64_t{}));

enum class lifetime : std::uint8_t { stays, passivates, restarts, always_on };

struct certificates {
  paxtor::test::authority authority;
  paxtor::net::tls_files of_operator = authority.operator_files();
};

/// In the words of `model::handle`.
std::string reply_text(const outcome<std::string>& reply) {
  if (reply.ok())
    return reply.value;
  if (reply.error == caf::sec::runtime_error)
    return "thrown";
  if (reply.error == caf::sec::invalid_argument)
    return "returned";
  return reply.code != errc::none ? to_string(reply.code) : paxtor::describe(reply.error);
}

/// Null if no value is stored.
nlohmann::json value_of(const stored_state& stored) {
  if (!stored.parts.contains("value"))
    return nullptr;
  const auto value = paxtor::decode_cbor(stored.parts.at("value"));
  REQUIRE(value);
  return *value;
}

/// Empty if the cluster stores what the model says.
std::string difference(const model& expected, const stored_state& stored) {
  const auto value = value_of(stored);
  const auto text = text_of(value.is_null() ? journal{} : value.get<journal>(), stored.alarm);
  if (const auto wanted = text_of(expected.state, expected.alarm); text != wanted)
    return "stored: " + text + "; expected: " + wanted;
  if (!value.is_null() && !expected.edited)
    return "a value is stored without an edit";
  if (value.contains("unknown") != expected.has_unknown_field)
    return "the unknown field is lost, or has come back";
  if (stored.version != 0 && !stored.at)
    return "the time of the save is missing";
  if (stored.alarm && stored.stopped != expected.stopped)
    return stored.stopped ? "the alarm is suspended" : "the alarm is not suspended";
  return {};
}

/// One cluster with two hosts, a caller and an operator. After each operation it waits until the
/// cluster is as the model says. Its time moves in days, so real time decides nothing.
class program {
public:
  program(std::uint64_t seed, const certificates& tls)
      : random_(seed),
        lifetime_(static_cast<lifetime>(seed % 4)),
        checks_rights_(seed % 3 == 0),
        cluster_(
          {.configure = [this, &tls](auto& config, auto& node) { configure(config, node, tls); },
           .timeout = patience}),
        caller_(cluster_.add_node("caller")),
        operator_(cluster_.add_node("operator")),
        self_(caller_.system()),
        subject_(caller_.cluster().name(name, "scripted", {},
                                        {.restart_on_failure = lifetime_ == lifetime::restarts,
                                         .min_backoff = 1ms,
                                         .max_backoff = 4ms,
                                         .always_on = lifetime_ == lifetime::always_on})) {}

  void run() {
    const std::initializer_list<std::pair<std::size_t, void (program::*)()>> weights{
      {16, &program::request},
      {8, &program::request_with_key},
      {2, &program::send_twice_with_key},
      {6, &program::repeat_key},
      {6, &program::request_once},
      {8, &program::advance_time},
      {3, &program::toggle_alarm_failure},
      {2, &program::stop},
      {2, &program::erase},
      {2, &program::export_state},
      {3, &program::import_state},
      {2, &program::fill_quota},
      {5, &program::hand_over},
      {5, &program::fail_in_traffic},
      {2, &program::crash_in_request_once},
      {1, &program::crash_all_hosts},
      {1, &program::crash_voter}};
    std::vector<void (program::*)()> operations;
    for (const auto& [weight, operation] : weights)
      operations.insert(operations.end(), weight, operation);
    // With restart_on_failure, the caller's node waits twice as long after each failure.
    const int length = lifetime_ == lifetime::restarts ? 20 : 60;
    INFO("the program so far:\n", trace_);
    try {
      read();
      for (int i = 0; i < length; ++i) {
        (this->*operations[random_.below(operations.size())])();
        settle();
      }
      read();
    } catch (const paxtor::testing::failure& error) {
      FAIL(std::string{error.what()});
    }
  }

private:
  struct keyed_message {
    std::string key;
    script steps;
    std::uint64_t index = 0;
    int day = 0;
  };

  void configure(caf::actor_system_config& config, paxtor::node_options& node,
                 const certificates& tls) const {
    node.move_timeout = 3 * patience;
    if (checks_rights_) {
      const auto files = node.name == "operator" ? tls.of_operator : tls.authority.files();
      node.tls_certificate = files.certificate;
      node.tls_key = files.key;
      node.tls_ca = files.ca;
      node.require_operator = node.name == "v1";
    }
    if (node.name.starts_with('n'))
      paxtor::add_durable_type(
        config, "scripted",
        [board = board_](paxtor::durable<journal>* self) { return scripted_actor(self, board); },
        {.idle = lifetime_ == lifetime::passivates ? std::optional{4ms} : std::nullopt,
         .remember = 36h});
  }

  void trace(const std::string& line) { trace_ += line + '\n'; }

  // -- scripts ------------------------------------------------------------------------------------

  /// An alarm of this step is not due before the day after tomorrow.
  step draw_step(std::initializer_list<verb> choices) {
    const auto action = *(choices.begin() + random_.below(choices.size()));
    const auto day = today_ + (random_.chance(70) ? 2 : 3);
    ++last_number_;
    return {action, last_number_, start_ + day * 24h - 1h + last_number_ * 1ms};
  }

  /// Steps that are complete when their reply arrives.
  script draw_changes() {
    script steps(random_.below(5));
    for (auto& next : steps)
      next =
        draw_step({verb::append, verb::append, verb::edit_nothing, verb::erase, verb::set_alarm,
                   verb::set_alarm, verb::cancel_alarm, verb::publish, verb::publish});
    return steps;
  }

  /// The state shows whether these ran. They publish nothing, since a crash may drop `after_save`.
  script draw_changes_for_crash() {
    auto steps = draw_changes();
    std::erase_if(steps, [](const step& next) { return next.action == verb::publish; });
    steps.push_back(draw_step({verb::append}));
    return steps;
  }

  /// At most one change follows the handler, because two would have no promised order.
  script draw_request() {
    auto steps = draw_changes();
    if (random_.chance(10)) {
      steps.push_back(draw_step({verb::append}));
      steps.push_back(draw_step({verb::throw_exception, verb::throw_after_save, verb::nest}));
      return steps;
    }
    if (random_.chance(40)) {
      steps.push_back(draw_step(
        {verb::append_after_save, verb::append_in_then, verb::set_alarm, verb::set_alarm}));
      steps.back().due -= 3 * 24h;
    }
    if (random_.chance(30)) {
      // `quit` does not wait for `.then`.
      const auto extra = draw_step({verb::return_error, verb::retire,
                                    has(steps, verb::append_in_then) ? verb::retire : verb::quit});
      steps.insert(random_.chance(50) ? steps.begin() : steps.end(), extra);
    }
    return steps;
  }

  void draw_alarm_script() {
    auto steps = draw_changes();
    if (random_.chance(30))
      steps.push_back(draw_step({verb::append_after_save, verb::quit, verb::retire}));
    board_->alarm_script = steps;
  }

  /// Returns the message that runs these steps.
  std::uint64_t post(const std::string& label, const script& steps) {
    trace(label + ": " + text_of(steps));
    board_->scripts.push_back(steps);
    return board_->scripts.size() - 1;
  }

  /// The same with a new idempotency key, which later operations repeat.
  keyed_message post_keyed(const script& steps) {
    const auto key = "key " + std::to_string(++last_number_);
    keyed_.push_back({key, steps, post(key, steps), today_});
    return keyed_.back();
  }

  // -- comparing ----------------------------------------------------------------------------------

  /// The version is 0 if nothing is stored.
  stored_state stored() {
    const auto reply = wait<std::optional<stored_state>>(
      paxtor::admin{caller_.cluster()}.get_state(self_, kind, name));
    REQUIRE(reply.ok());
    return reply.value.value_or(stored_state{});
  }

  /// The type is empty if the cluster has no such singleton.
  paxtor::singleton_report placement() {
    const auto reply = wait<paxtor::name_list>(caller_.cluster().list_names(self_));
    REQUIRE(reply.ok());
    return reply.value.names.empty() ? paxtor::singleton_report{} : reply.value.names.front();
  }

  [[nodiscard]] bool alarm_is_due() const {
    return model_.alarm && *model_.alarm <= cluster_.now();
  }

  void note_end(const script& steps) {
    ended_abruptly_ = ended_abruptly_ || has(steps, verb::quit);
  }

  /// Rings the model's alarm if it is due, and waits until the cluster has done all that it owes.
  void settle() {
    if (alarm_is_due() && !model_.stopped) {
      const auto steps = board_->alarm_script;
      trace("  the alarm is due: " + text_of(steps));
      // A message cuts short the pause before the cluster restarts a singleton that must run.
      if (ended_abruptly_ && (lifetime_ == lifetime::always_on || board_->alarm_throws))
        ask();
      cluster_.wait_until("the alarm's handler has run",
                          [&] { return board_->last_due == model_.alarm; });
      if (!board_->alarm_throws) {
        model_.ring(steps, published_);
        note_end(steps);
        // An instance that no node has used would stay for 5 s.
        if (has(steps, verb::retire))
          ask();
      }
    }
    std::string problem;
    const bool agrees =
      eventually([&] { return (problem = difference(model_, stored())).empty(); });
    REQUIRE_MESSAGE(agrees, problem);
    cluster_.wait_until("after_save has run",
                        [&] { return board_->published.size() >= published_.size(); });
    const auto published = nlohmann::json(board_->published).dump();
    REQUIRE(published == nlohmann::json(published_).dump());
    cluster_.wait_until("the instance has ended", [&] { return board_->pending_exits == 0; });
    draw_alarm_script();
  }

  /// Sends the empty script until an instance replies.
  std::string ask() {
    outcome<std::string> reply;
    cluster_.wait_until("an instance replies", [&] {
      reply = wait<std::string>(self_->request(subject_, patience, std::uint64_t{0}));
      REQUIRE_MESSAGE((reply.ok() || ended_abruptly_), paxtor::describe(reply.error));
      return reply.ok();
    });
    return reply.value;
  }

  /// Compares the instance's memory. Afterwards no request may fail on its way.
  void read() {
    trace("  read");
    if (std::exchange(model_.stopped, false) && alarm_is_due()) {
      // The alarm may ring before or after this message.
      note_end(board_->alarm_script);
      ask();
      settle();
    }
    const auto reply = ask();
    REQUIRE(reply == text_of(model_.state, model_.alarm));
    ended_abruptly_ = false;
  }

  /// Makes sure that the next message has only one right outcome.
  void prepare() {
    if (ended_abruptly_ || (model_.stopped && alarm_is_due()))
      read();
  }

  template <class Request>
  void expect_reply(Request&& sent, const script& steps, const std::string& key = {}) {
    const auto reply = reply_text(answer_of<std::string>(sent));
    REQUIRE(reply == model_.handle(steps, published_, key));
    note_end(steps);
  }

  // -- callers and time ---------------------------------------------------------------------------

  void request() {
    prepare();
    const auto steps = draw_request();
    expect_reply(self_->request(subject_, patience, post("request", steps)), steps);
  }

  void send_keyed(const keyed_message& message) {
    expect_reply(self_->request(subject_, patience, paxtor::once{message.key}, message.index),
                 message.steps, message.key);
  }

  void request_with_key() {
    prepare();
    send_keyed(post_keyed(draw_request()));
  }

  void send_twice_with_key() {
    prepare();
    const auto message = post_keyed(draw_changes());
    trace("  sent twice without a sender");
    for (int i = 0; i < 2; ++i)
      caf::anon_send(subject_, paxtor::once{message.key}, message.index);
    model_.handle(message.steps, published_, message.key);
    read();
  }

  void repeat_key() {
    std::erase_if(keyed_, [this](const keyed_message& old) { return old.day + 1 < today_; });
    if (keyed_.empty())
      return;
    prepare();
    const auto& message = keyed_[random_.below(keyed_.size())];
    trace("repeat " + message.key);
    send_keyed(message);
  }

  void request_once() {
    const auto steps = draw_request();
    // It needs no help after an abrupt end, but a second try may hide `invalid`.
    if (model_.stopped || has(steps, verb::nest))
      prepare();
    expect_reply(
      caller_.cluster().request_once(self_, subject_, patience, post("request_once", steps)),
      steps);
  }

  void advance_time() {
    if (lifetime_ == lifetime::passivates && !alarm_is_due() && random_.chance(50)) {
      read();
      cluster_.wait_until("it is passivated", [&] { return placement().type.empty(); });
    }
    const int days = random_.chance(50) ? 1 : 2;
    today_ += days;
    draw_alarm_script();
    cluster_.advance_time(days * 24h, false);
    trace("the time is " + paxtor::to_string(cluster_.now()));
  }

  void toggle_alarm_failure() {
    const bool throws = !board_->alarm_throws;
    trace(throws ? "alarms throw from now on" : "alarms work again");
    board_->alarm_throws = throws;
    cluster_.advance_time(5min, false); // The longest pause.
  }

  /// Sends messages before and after `event` without waiting. All must count, in their order.
  void with_traffic(const std::function<void()>& event) {
    std::list<std::pair<script, std::optional<open_request>>> messages;
    for (int i = 0; i < 6; ++i) {
      if (i == 3)
        event();
      const auto steps = draw_changes();
      if (i < 5 && random_.chance(40)) {
        caf::anon_send(subject_, post("  send", steps));
        messages.emplace_back(steps, std::nullopt);
      } else {
        messages.emplace_back(steps, self_->request(subject_, patience, post("  request", steps)));
      }
    }
    for (auto& [steps, sent] : messages) {
      if (sent)
        expect_reply(*sent, steps);
      else
        model_.handle(steps, published_);
    }
  }

  // -- operators ----------------------------------------------------------------------------------

  /// Makes an operator's call. If rights are checked, the caller's node tries it first.
  template <class Report, class Call>
  outcome<Report> operate(const Call& call) {
    const auto from = [&](paxtor::testing::test_node& node) {
      const caf::scoped_actor self{node.system()};
      return wait<Report>(call(paxtor::admin{node.cluster()}, self));
    };
    if (checks_rights_)
      REQUIRE(from(caller_).code == errc::forbidden);
    return from(operator_);
  }

  /// Waits for the end of the instance that has got an order.
  void await_order(const outcome<paxtor::control_report>& order) {
    REQUIRE_MESSAGE(order.ok(), paxtor::describe(order.error));
    if (const auto& old = order.value.singleton;
        old && old->state != paxtor::singleton_state::starting)
      cluster_.wait_until("the order is carried out",
                          [&] { return placement().token != old->token; });
  }

  void stop() {
    trace("stop");
    await_order(operate<paxtor::control_report>(
      [](const auto& admin, auto& self) { return admin.stop_singleton(self, name); }));
    model_.stopped = true;
  }

  errc erase_state(const paxtor::state_options& options) {
    return operate<paxtor::save_report>([&](const auto& admin, auto& self) {
             return admin.erase_state(self, kind, name, options);
           })
      .code;
  }

  void erase() {
    if (lifetime_ != lifetime::passivates && random_.chance(30)) {
      read();
      trace("erase_state while it runs");
      REQUIRE(erase_state({}) == errc::busy);
      return;
    }
    if (random_.chance(40)) {
      stop();
      trace("erase_state");
      REQUIRE(erase_state({.if_version = 1}) == errc::conflict);
      settle();
      REQUIRE(erase_state({}) == errc::none);
    } else {
      trace("erase_singleton");
      await_order(operate<paxtor::control_report>(
        [](const auto& admin, auto& self) { return admin.erase_singleton(self, name); }));
    }
    model_ = {};
    REQUIRE(stored().version == 0);
  }

  void export_state() {
    if (model_.state.entries.empty())
      return;
    trace("export");
    exported_ = stored();
    exported_model_ = model_;
    auto value = value_of(exported_);
    value["unknown"] = exported_model_.has_unknown_field = true;
    exported_.parts["value"] = *paxtor::encode_cbor(value);
  }

  void import_state() {
    if (exported_.version == 0)
      return export_state();
    stop();
    model_ = exported_model_;
    model_.stopped = exported_.stopped = random_.chance(50);
    trace(model_.stopped ? "import as stopped" : "import");
    // Keys that expire may change the version.
    auto code = errc::none;
    cluster_.wait_until("the import has the right version", [&] {
      const paxtor::state_options options{.if_version = stored().version};
      code = operate<paxtor::save_report>([&](const auto& admin, auto& self) {
               return admin.import_state(self, exported_, options);
             }).code;
      return code != errc::conflict;
    });
    REQUIRE(code == errc::none);
  }

  void set_quota(std::uint64_t bytes) {
    trace("quota " + std::to_string(bytes));
    const auto reply = operate<paxtor::cluster_counts>(
      [&](const auto& admin, auto& self) { return admin.set_state_quota(self, bytes); });
    REQUIRE(reply.value.state_quota == bytes);
  }

  void fill_quota() {
    read();
    set_quota(1);
    const auto grows =
      post_keyed({draw_step({verb::append, verb::publish, verb::set_alarm}), {verb::grow}});
    const auto reply =
      wait<std::string>(self_->request(subject_, patience, paxtor::once{grows.key}, grows.index));
    REQUIRE(reply_text(reply) == "full");
    ended_abruptly_ = true;
    read();
    const script shrinks{draw_step({verb::erase, verb::cancel_alarm, verb::publish})};
    expect_reply(self_->request(subject_, patience, post("request", shrinks)), shrinks);
    set_quota(1 << 24);
  }

  /// Returns how many singletons are left.
  std::uint64_t drain(const std::string& node, bool undo = false) {
    const auto reply = operate<paxtor::drain_report>(
      [&](const auto& admin, auto& self) { return admin.drain(self, node, {.undo = undo}); });
    REQUIRE(reply.ok());
    return reply.value.singletons;
  }

  void hand_over() {
    read();
    const auto before = placement();
    const std::string host = before.node == "n1" ? "n1" : "n2";
    const std::string other = host == "n1" ? "n2" : "n1";
    const std::string how = std::array{"drain", "move", "restart"}.at(random_.below(3));
    trace(how + " on " + host);
    if (how == "drain") {
      with_traffic([&] { drain(host); });
      cluster_.wait_until("the host is empty", [&] { return drain(host) == 0; });
      drain(host, true);
    } else {
      outcome<paxtor::control_report> order;
      with_traffic([&] {
        order = operate<paxtor::control_report>([&](const auto& admin, auto& self) {
          return how == "move" ? admin.move_singleton(self, name, other)
                               : admin.restart_singleton(self, name);
        });
      });
      // It may have been passivated, and then have started on any host.
      if (lifetime_ == lifetime::passivates)
        REQUIRE((order.ok() || order.code == errc::invalid));
      else
        await_order(order);
    }
    if (lifetime_ == lifetime::passivates)
      return;
    REQUIRE(cluster_.host_of(name).name() == (how == "restart" ? host : other));
    REQUIRE(placement().token > before.token);
  }

  // -- crashes ------------------------------------------------------------------------------------

  /// Adds a step that stalls to `steps`, and returns a function that waits for it and then
  /// crashes its host.
  std::function<void()> plan_crash(script& steps, std::initializer_list<verb> stalls) {
    steps.push_back(draw_step(stalls));
    return [this, number = steps.back().number] {
      cluster_.wait_until("the instance stalls", [&] { return board_->stalled.contains(number); });
      trace("  its host crashes");
      cluster_.node(placement().node).crash();
      ended_abruptly_ = true;
    };
  }

  /// Each request counts as its reply says: once, not at all, or perhaps.
  void fail_in_traffic() {
    read();
    std::vector<script> scripts(4);
    for (auto& steps : scripts)
      steps = draw_changes_for_crash();
    auto& failing = scripts[random_.below(scripts.size())];
    std::function<void()> crash = [] {};
    if (random_.chance(35))
      crash = plan_crash(failing, {verb::stall, verb::stall_after_save});
    else if (random_.chance(75))
      failing.push_back(draw_step({verb::quit, verb::quit, verb::throw_exception}));
    else
      failing.push_back(draw_step({verb::nest}));
    ended_abruptly_ = true;
    std::list<open_request> sent;
    for (const auto& steps : scripts)
      sent.push_back(self_->request(subject_, patience, post("request among others", steps)));
    crash();
    std::vector<model> possible{model_};
    for (const auto& steps : scripts) {
      const auto reply = reply_text(answer_of<std::string>(sent.front()));
      sent.pop_front();
      trace("  reply: " + reply);
      for (auto& candidate : std::exchange(possible, {})) {
        if (reply == "not_delivered"
            || (reply == "outcome_unknown" && !has(steps, verb::stall_after_save)))
          possible.push_back(candidate);
        if (candidate.handle(steps, published_) == reply || reply == "outcome_unknown")
          possible.push_back(candidate);
      }
    }
    ask(); // No save of the old instance can follow the start of the new one.
    const auto actual = stored();
    std::erase_if(possible,
                  [&](const model& candidate) { return !difference(candidate, actual).empty(); });
    REQUIRE_MESSAGE(!possible.empty(), difference(model_, actual));
    model_ = possible.front();
    cluster_.restart_stopped();
  }

  void crash_in_request_once() {
    prepare();
    auto steps = draw_changes_for_crash();
    const auto crash = plan_crash(steps, {verb::stall, verb::stall_after_save});
    auto sent =
      caller_.cluster().request_once(self_, subject_, patience, post("request_once", steps));
    crash();
    expect_reply(sent, steps);
    cluster_.restart_stopped();
  }

  /// The request is saved, and its later tries find no host. Its error must not say "not saved".
  void crash_all_hosts() {
    trace("n1 crashes");
    cluster_.node("n1").crash();
    ended_abruptly_ = true;
    read();
    auto steps = draw_changes_for_crash();
    const auto crash = plan_crash(steps, {verb::stall_after_save});
    auto sent = caller_.cluster().request_once(self_, subject_, 200ms, post("request_once", steps));
    crash();
    const auto reply = answer_of<std::string>(sent);
    const bool unknown =
      reply.code == errc::outcome_unknown || reply.error == caf::sec::request_timeout;
    const auto expected = model_.handle(steps, published_);
    REQUIRE_MESSAGE((unknown || reply.value == expected), reply_text(reply));
    cluster_.restart_stopped();
    read();
  }

  void crash_voter() {
    prepare();
    trace("the voter crashes and restarts");
    with_traffic([this] {
      cluster_.node("v1").crash();
      cluster_.restart_stopped();
    });
  }

  paxtor::generator random_;
  lifetime lifetime_;
  bool checks_rights_;
  blackboard board_;
  paxtor::testing::test_cluster cluster_;
  paxtor::testing::test_node& caller_;
  paxtor::testing::test_node& operator_;
  caf::scoped_actor self_;
  caf::actor subject_;
  paxtor::wall_time start_ = cluster_.now();
  int today_ = 0;
  int last_number_ = 0;
  std::string trace_;

  model model_;
  std::vector<int> published_;
  /// An instance has ended without a hand-over, so the next request may fail.
  bool ended_abruptly_ = false;
  std::vector<keyed_message> keyed_;
  stored_state exported_;
  model exported_model_;
};

} // namespace

TEST_CASE("durable: random programs agree with the model") {
  const char* chosen = std::getenv("PAXTOR_MODEL_SEEDS");
  const std::string seeds = chosen != nullptr ? chosen : "1-5";
  const auto last = std::stoull(seeds.substr(seeds.find('-') + 1));
  const certificates tls;
  for (auto seed = std::stoull(seeds); seed <= last; ++seed) {
    INFO("PAXTOR_MODEL_SEEDS=", seed);
    program{seed, tls}.run();
  }
}

} // namespace durable_model_test
