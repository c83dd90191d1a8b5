#include "test/sim/name_user.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <variant>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"
#include "libpaxtor/session/singleton/waiting_messages.hpp"
#include "test/sim/describe.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

/// All handles of one name and type: as actors/proxy_state, but for threads.
class name_user::proxy final : public session::name_proxy,
                               public std::enable_shared_from_this<proxy> {
public:
  struct target {
    process_number host = 0;
    token grant;
    /// Its handle came by this link, and is worth nothing without it.
    std::uint64_t link = 0;
    local_actor_id instance;
  };

  proxy(name_user& owner, term name, registry::singleton_spec spec)
      : owner_(owner),
        name_(std::move(name)),
        spec_(std::move(spec)),
        handle_(++owner.all_.handles) {
    note("for type " + spec_.type);
  }

  void send(open_call request, local_actor_id sender = {}) {
    if (over_)
      return;
    // Each instance has its own order.
    const auto message = owner_.all_.letters.sent(handle_ + sender.value * 1'000'000);
    request.call.asked = owner_.all_.states.now();
    request.handle = weak_from_this();
    owner_.calls_.emplace(message, std::move(request));
    if (to_ && waiting_.may_pass())
      return pass_on(message, *to_);
    waiting_.push({message, sender.value});
    const bool is_news = sender.valid() && !std::exchange(told_of_singleton_, true);
    if (!std::exchange(asked_, true) || is_news)
      later([](auto& names, time_point now, const auto& self) { names.wanted(now, self); });
  }

  /// An exit message that the instance traps: only its way through the resolver counts.
  void send_exit() {
    if (over_ || to_ || !waiting_.empty())
      return;
    exit_waits_ = true;
    if (!std::exchange(asked_, true))
      later([](auto& names, time_point now, const auto& self) { names.wanted(now, self); });
  }

  /// A hint is lost unless the handle is connected.
  void send_end_of_wait(std::uint64_t ticket) {
    if (to_)
      owner_.all_.post.send(owner_.home_.number(), to_->host,
                            {letter::kind::end_wait, name_, to_->grant, ticket, to_->instance},
                            to_->link);
  }

  void reset_link() {
    if (to_ && to_->host != owner_.home_.number() && !owner_.all_.calm)
      owner_.all_.post.end_link(owner_.home_.number(), to_->host);
  }

  void connect(target to) {
    exit_waits_ = false;
    note("reaches token " + to_string(to.grant) + " at p" + std::to_string(to.host));
    to_ = to;
    asked_ = false;
    pass_waiting();
  }

  void aim_at(target to) {
    note("has a passage to token " + to_string(to.grant));
    passage_ = to;
  }

  [[nodiscard]] bool holds_request_of_singleton() override {
    told_of_singleton_ = false;
    return waiting_.any_of([this](const waiting_request& request) {
      return is_among(request.sender, session::passage_for::all_singletons);
    });
  }

  void let_pass(session::passage_for senders) override {
    told_of_singleton_ = false;
    (void)waiting_.let_pass([&](const auto& request) { return is_among(request.sender, senders); },
                            [this](const waiting_request& request) {
                              if (passage_)
                                pass_on(request.number, *passage_);
                              return passage_.has_value();
                            });
    asked_ = asked_ && waiting() > 0;
  }

  /// Returns the message, or 0. Two of three count as calls, and the others as plain requests.
  std::uint64_t lend_first_call() {
    const auto* first = waiting_.first();
    if (first == nullptr || exit_waits_ || first->number % 3 == 0)
      return 0;
    const auto message = first->number;
    waiting_.lend_first();
    return message;
  }

  void settle_loan(bool is_returned) {
    note(is_returned ? "gets its first call back" : "has sent its first call");
    if (is_returned)
      waiting_.on_returned();
    else
      (void)waiting_.on_taken();
    if (to_) {
      asked_ = false;
      pass_waiting();
    }
    if (waiting() == 0) {
      asked_ = false;
      if (!in_use())
        later([](auto& names, time_point now, const auto& self) { names.idle(now, self); });
    } else if (!std::exchange(asked_, true)) {
      later([](auto& names, time_point now, const auto& self) { names.wanted(now, self); });
    }
  }

  /// The link to this host is gone; or only this instance, if one is named.
  void target_ended(process_number peer, local_actor_id instance = {}) {
    if (passage_ && passage_->host == peer && (!instance.valid() || passage_->instance == instance))
      passage_.reset();
    if (!to_ || to_->host != peer || (instance.valid() && to_->instance != instance))
      return;
    note("has lost its target");
    to_.reset();
    later([](auto& names, time_point now, const auto& self) { names.lost(now, self); });
  }

  void hold() { ++users_; }
  void release() {
    if (--users_ == 0)
      later([](auto& names, time_point now, const auto& self) { names.idle(now, self); });
  }

  /// Also of a program that has ended while its process stays for the last checks.
  void process_ended() {
    over_ = true;
    for (const auto& [message, sender, is_request] : waiting_.take_all()) {
      owner_.all_.letters.lost(message);
      owner_.all_.letters.sender_ended(message);
    }
  }

  [[nodiscard]] const term& name() const override { return name_; }
  [[nodiscard]] const registry::singleton_spec& spec() const override { return spec_; }
  [[nodiscard]] const std::set<std::string>& interface() const override { return interface_; }
  [[nodiscard]] bool connected() const override { return to_.has_value(); }
  [[nodiscard]] std::size_t waiting() const override {
    return waiting_.size() + (exit_waits_ ? 1 : 0);
  }
  [[nodiscard]] bool exit_comes_first() const override { return exit_waits_; }
  void drop_first_exits() override {
    exit_waits_ = false;
    asked_ = !waiting_.empty();
  }
  [[nodiscard]] bool in_use() const override { return users_ > 0; }

  void disconnect() override {
    if (to_)
      note("lets go");
    passage_.reset();
    to_.reset();
  }
  void refuse(errc code, const std::string& why) override {
    asked_ = exit_waits_ = false;
    if (!waiting_.empty()
        && (why.ends_with(session::ended_idle) || why.ends_with(session::ended_retired)))
      owner_.all_.judge.hear(wrong("messages to a name",
                                   "a passivation of " + name_.text() + " loses messages: " + why));
    for (const auto& [message, sender, is_request] : waiting_.take_all()) {
      owner_.all_.judge.hear(
        owner_.all_.letters.refused(message, std::string{describe(code)} + ": " + why));
      owner_.call_ended(message, code);
    }
  }
  [[nodiscard]] bool retire() override {
    if (users_ == 0)
      owner_.proxies_.erase({name_, spec_.type});
    return users_ == 0;
  }

private:
  struct waiting_request {
    std::uint64_t number = 0;
    std::uint64_t sender = 0;
    bool is_request = true;
  };

  [[nodiscard]] bool is_among(std::uint64_t sender, session::passage_for senders) const {
    return owner_.node_.actors().host().is_among(local_actor_id{sender}, senders);
  }

  void note(const std::string& what) const {
    owner_.all_.note(handle_, owner_.home_.name() + " handle " + std::to_string(handle_) + " of "
                                + name_.text() + " " + what);
  }

  void pass_waiting() {
    while (waiting_.first() != nullptr)
      pass_on(waiting_.take_first().number, *to_);
  }

  void pass_on(std::uint64_t message, const target& to) {
    (void)owner_.open_.add(message, {message, to.host});
    letter request{letter::kind::message, name_, to.grant, message, to.instance};
    request.call = owner_.try_of(message);
    request.chain = owner_.calls_.at(message).chain;
    owner_.all_.post.send(owner_.home_.number(), to.host, std::move(request), to.link);
  }

  /// The agent's actor hears of it by its mailbox, and so in order.
  template <class Use>
  void later(Use what) {
    heard_at_ = std::max(heard_at_, owner_.all_.events.now() + draw(owner_.random_, 0us, 100us));
    owner_.home_.at(heard_at_, [self = shared_from_this(), what] {
      self->owner_.resolve([&](auto& names, time_point now) { what(names, now, self); });
    });
  }

  name_user& owner_;
  const term name_;
  const registry::singleton_spec spec_;
  const std::set<std::string> interface_;
  const std::uint64_t handle_;
  std::optional<target> to_;
  std::optional<target> passage_;
  session::waiting_messages<waiting_request> waiting_;
  bool told_of_singleton_ = false;
  bool exit_waits_ = false;
  bool asked_ = false;
  bool over_ = false;
  unsigned users_ = 0;
  moment heard_at_{};
};

name_user::name_user(sim_context& all, process& home, node_side& node, generator random)
    : all_(all), home_(home), node_(node), random_(random) {}

name_user::~name_user() = default;

template <class Use>
void name_user::resolve(Use what) {
  node_.use([&](session::agent&, time_point now) { what(node_.core().names(), now); });
}

void name_user::use(const term& name, const registry::singleton_spec& spec, generator own) {
  auto& one = proxies_[{name, spec.type}];
  if (!one) {
    auto wanted = spec;
    // C18: as the handle that delivers durable messages.
    wanted.for_message = all_.how.state && all_.how.rows_percent != 0 && own.chance(30);
    one = std::make_shared<proxy>(*this, name, std::move(wanted));
  }
  one->hold();
  if (own.chance(10))
    one->send_exit();
  if (own.chance(15))
    node_.use([&](session::agent& a, time_point t) { a.suspect(t, name); });
  const auto messages = static_cast<unsigned>(own.between(1, all_.how.state ? 8 : 4));
  send_later(one, messages, own);
}

void name_user::call(const call_chain& chain, local_actor_id sender,
                     std::function<void()> on_ended) {
  const auto name = calling_name(chain.stops.front());
  registry::singleton_spec spec;
  spec.type = calling_type;
  auto& handle = proxies_[{name, spec.type}];
  if (!handle)
    handle = std::make_shared<proxy>(*this, name, spec);
  handle->hold();
  handle->send({{}, {}, {}, chain, std::move(on_ended)}, sender);
  handle->release();
}

void name_user::send_later(const std::shared_ptr<proxy>& one, unsigned messages, generator own) {
  auto wait = messages == 0 ? draw_around(own, all_.how.hold) : draw(own, 0us, all_.how.hold / 2);
  home_.later(wait, [this, one, messages, own]() mutable {
    if (messages == 0)
      return one->release();
    auto call = all_.how.state ? draw_call(one->name(), own) : state_call{};
    if (all_.how.state && all_.how.waits && !call.one_way && own.chance(50))
      add_condition(call, own);
    std::optional<session::once_caller> once;
    if (!call.key.empty() || call.condition) {
      once.emplace(node_.now() + call.timeout);
      one->hold();
    }
    one->send({std::move(call), {}, once});
    send_later(one, messages - 1, own);
  });
}

state_call name_user::draw_call(const term& name, generator& own) {
  using kind = state_call::kind;
  const auto pick = own.below(100);
  state_call call;
  call.action = pick < 35   ? kind::read
                : pick < 75 ? kind::change
                : pick < 94 ? kind::set_alarm
                : pick < 97 ? kind::cancel_alarm
                            : kind::erase;
  call.forget = std::exchange(to_forget_[name], {});
  if (call.action == kind::read)
    return call;
  call.padding = draw_padding(own, all_.how);
  call.one_way = own.chance(15);
  if (call.one_way || own.chance(30))
    return call;
  call.timeout = draw(own, 0us, own.chance(50) ? duration{20ms} : all_.how.ttl * 3);
  call.own_key = own.chance(50);
  if (call.own_key)
    call.expires_ms = home_.wall_ms() + own.below(5'000);
  // For a while, all nodes use the same few other keys.
  const auto period = micros(all_.events.now()) / static_cast<std::uint64_t>(all_.how.ttl.count());
  call.key = call.own_key ? keys_.open(&name) : "common-" + std::to_string(period + own.below(3));
  call.shares_key = !call.own_key;
  return call;
}

void name_user::add_condition(state_call& call, generator& own) const {
  const auto handler = own.below(wait_condition::queue_handlers + 1);
  const auto divisor = own.between(2, 6);
  call.condition = handler < wait_condition::queue_handlers
                     ? wait_condition{handler, 3, handler + 1}
                     : wait_condition{handler, divisor, own.below(divisor)};
  call.timeout = draw(own, 0us, own.chance(15) ? duration{20ms} : all_.how.ttl * 3);
  // A read without a key is one of `request_retrying`.
  call.is_json = !call.own_key && (call.action != state_call::kind::read || own.chance(50));
  if (call.shares_key && own.chance(70)) {
    call.key = "client-" + std::to_string(own.next());
    call.shares_key = false;
  }
}

state_call name_user::try_of(std::uint64_t message) const {
  const auto& open = calls_.at(message);
  auto call = open.call;
  if (const auto since = open.once ? open.once->waits_since() : std::nullopt) {
    call.wait.waited = node_.now() - *since;
    call.wait.time_left = std::max(open.once->deadline() - node_.now(), duration::zero());
  }
  return call;
}

void name_user::call_ended(std::uint64_t message, errc code) {
  using session::once_caller;
  auto ended = std::move(calls_.extract(message).mapped());
  if (ended.on_ended)
    home_.later(0us, ended.on_ended);
  const auto handle = ended.handle.lock();
  if (!ended.once || !handle)
    return;
  auto& call = ended.call;
  // Nothing would keep a second try from running too.
  if (call.is_json && call.key.empty() && code != not_yet_code)
    return handle->release();
  const auto step = step_after(*ended.once, code);
  if (const auto* retry = std::get_if<once_caller::retry>(&step)) {
    if (ended.once->waits_since() && call.wait.ticket == 0)
      begin_wait(call, handle);
    all_.counts.waits_resent += call.wait.ticket != 0 && code == errc::outcome_unknown ? 1 : 0;
    return home_.later(retry->pause, [handle, ended = std::move(ended)] { handle->send(ended); });
  }
  if (call.own_key)
    to_forget_[handle->name()] = keys_.close(call.key, ended.once->copy_may_exist());
  const bool denies_run = std::holds_alternative<once_caller::report_timeout>(step)
                          || (std::holds_alternative<once_caller::pass_reply>(step)
                              && code != errc::none && code != errc::outcome_unknown);
  // The reply to a shared key says nothing about the requests of its other callers.
  if (denies_run && !call.key.empty() && !call.shares_key)
    all_.judge.hear(all_.states.told_not_run(
      {home_.cluster(), {state_kind::singleton, handle->name()}}, call.key));
  handle->release();
}

session::once_caller::step name_user::step_after(session::once_caller& once, errc code) {
  const bool caller_waits = !random_.chance(5);
  const auto now = node_.now();
  if (code == not_yet_code)
    return once.on_not_yet(now, caller_waits);
  if (code == wait_ended_code)
    return once.on_wait_ended(now, errc::timed_out, caller_waits);
  // A try that waits mostly gets this error for being late.
  if (code == errc::overloaded && !once.waits_since())
    return once.on_no_room(now, caller_waits);
  return once.on_reply(now, code, caller_waits);
}

void name_user::begin_wait(state_call& call, const std::shared_ptr<proxy>& handle) {
  ++all_.counts.waits;
  const auto ticket = call.wait.ticket = random_.next() | 1U;
  if (call.is_json && call.key.empty()) {
    call.wait.has_added_key = true;
    call.key = "wait-" + std::to_string(ticket);
  }
  all_.note(ticket, home_.name() + " begins wait " + std::to_string(ticket) + " " + call.key);
  if (random_.chance(30))
    home_.later(draw(random_, 0us, std::min(call.timeout, all_.how.hold)),
                [this, ticket] { hang_up(ticket); });
  // A cut mostly ends the instance too. After a reset, the next try meets the one before.
  if (random_.chance(10))
    home_.later(draw(random_, 0us, all_.how.hold / 4), [handle] { handle->reset_link(); });
}

void name_user::hang_up(std::uint64_t ticket) {
  for (auto& [message, open] : calls_) {
    const auto handle = open.call.wait.ticket == ticket ? open.handle.lock() : nullptr;
    if (!handle || !open.once)
      continue;
    ++all_.counts.hang_ups;
    all_.note(ticket, home_.name() + " hangs up wait " + std::to_string(ticket));
    open.once->end_wait(node_.now());
    return handle->send_end_of_wait(ticket);
  }
}

// -- links ----------------------------------------------------------------------------------------

bool name_user::linked(node_id node) const {
  const auto peer = all_.where.nodes.at(node);
  const auto self = home_.number();
  return peer == self || (!all_.net.is_cut(self, peer) && !all_.net.is_cut(peer, self));
}

bool name_user::ask_host(std::uint64_t question, const registry::location& where,
                         const session::name_resolver::proxy_ptr& asker) {
  if (!linked(where.node))
    return false;
  const auto host = all_.where.nodes.at(where.node);
  asked_[host].insert(where.node);
  letter fetch{letter::kind::fetch, where.name, where.grant, question};
  const auto lender = std::static_pointer_cast<proxy>(asker);
  fetch.first_call = lender && host != home_.number() ? lender->lend_first_call() : 0;
  if (fetch.first_call != 0) {
    fetch.call = try_of(fetch.first_call);
    fetch.chain = calls_.at(fetch.first_call).chain;
    (void)open_.add(fetch.first_call, {fetch.first_call, host});
    loans_.emplace(question, loan{lender, fetch.first_call, host});
  }
  all_.post.send(home_.number(), host, std::move(fetch));
  return true;
}

bool name_user::ask_for_passage(const registry::location& where) {
  if (!linked(where.node)) {
    relink(where.node);
    return false;
  }
  const auto host = all_.where.nodes.at(where.node);
  asked_[host].insert(where.node);
  all_.post.send(home_.number(), host, {letter::kind::wants_passage, where.name, where.grant});
  return true;
}

void name_user::relink(node_id node) {
  if (!all_.how.calls || !unlinked_.insert(node).second)
    return;
  home_.later(100ms, [this, node] {
    unlinked_.erase(node);
    if (linked(node))
      resolve([node](auto& names, time_point now) { names.link_up(now, node); });
    else
      relink(node);
  });
}

void name_user::settle_loan(std::uint64_t question, bool is_returned) {
  const auto settled = loans_.extract(question);
  if (!settled)
    return;
  if (is_returned)
    (void)open_.answered(settled.mapped().message);
  settled.mapped().lender->settle_loan(is_returned);
}

void name_user::look_for(node_id node, const std::string&) {
  home_.later(draw(random_, 1ms, 10ms), [this, node] {
    resolve([&](auto& names, time_point now) {
      const bool there = linked(node);
      names.looked_for(node, there ? "" : "cut");
      if (there)
        names.link_up(now, node);
    });
  });
}

void name_user::warn(const std::string& why) {
  all_.note(0, home_.name() + " refuses messages: " + why);
}

void name_user::receive(process_number from, const letter& what) {
  switch (what.what) {
    case letter::kind::link_ended:
      return link_ended(from);
    case letter::kind::instance_ended:
      for (const auto& [which, one] : proxies_)
        one->target_ended(from, what.instance);
      return;
    case letter::kind::let_go:
      resolve([&](auto& names, time_point now) { names.let_go(now, what.name, what.grant); });
      return all_.post.send(home_.number(), from,
                            {letter::kind::let_gone, what.name, what.grant, 0}, what.link);
    case letter::kind::not_given:
      settle_loan(what.message, true);
      return resolve(
        [&](auto& names, time_point now) { names.not_given(now, what.message, true); });
    case letter::kind::given:
      settle_loan(what.message, false);
      return resolve([&](auto& names, time_point now) {
        const proxy::target to{from, what.grant, what.link, what.instance};
        names.given(now, what.message, {},
                    [&](session::name_proxy& one) { static_cast<proxy&>(one).connect(to); });
      });
    case letter::kind::passage:
      return resolve([&](auto& names, time_point now) {
        names.open_passage(
          now, what.name, what.grant, static_cast<session::passage_for>(what.message), {},
          [&](session::name_proxy& handle, const registry::location&) {
            static_cast<proxy&>(handle).aim_at({from, what.grant, what.link, what.instance});
            return true;
          });
      });
    case letter::kind::answer:
    case letter::kind::no_answer:
      if (!open_.answered(what.message))
        return;
      all_.judge.hear(what.what == letter::kind::answer
                        ? all_.letters.answered(what.message)
                        : all_.letters.outcome_unknown(what.message));
      return call_ended(what.message, what.code);
    case letter::kind::fetch:
    case letter::kind::message:
    case letter::kind::let_gone:
    case letter::kind::wants_passage:
    case letter::kind::end_wait:
      return;
  }
}

void name_user::link_ended(process_number peer) {
  for (const auto& [which, one] : proxies_)
    one->target_ended(peer);
  for (const auto& [question, lent] : std::map{loans_}) {
    if (lent.host == peer) {
      all_.letters.lost(lent.message);
      settle_loan(question, false);
    }
  }
  if (!canary("OPEN_REQUESTS_STAY"))
    for (const auto& one : open_.link_ended(peer)) {
      all_.judge.hear(all_.letters.outcome_unknown(one.message));
      call_ended(one.message, errc::outcome_unknown);
    }
  const auto known = asked_.extract(peer);
  if (known.empty())
    return;
  resolve([&](auto& names, time_point now) {
    for (auto node : known.mapped())
      names.link_down(now, node);
  });
  for (const auto node : known.mapped())
    relink(node);
}

void name_user::process_ended() {
  for (const auto& [which, one] : proxies_)
    one->process_ended();
  proxies_.clear();
  for (const auto& [question, lent] : std::exchange(loans_, {}))
    all_.letters.lost(lent.message);
  for (const auto& one : open_.take_if([](const request&) { return true; }))
    all_.letters.sender_ended(one.message);
  // A process that stays for the last checks keeps its links, so it must fail the requests that
  // wait for these calls.
  for (auto& [message, open] : calls_)
    if (open.on_ended && all_.calm)
      home_.later(0us, std::exchange(open.on_ended, {}));
}

} // namespace paxtor::sim
