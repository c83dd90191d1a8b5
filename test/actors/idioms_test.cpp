// Runs each CAF idiom against a spawned actor, a local singleton and a remote one, in each style of
// actor. Each belongs to a row of the manual's table, which may say "unchanged" only if it works.

#include <atomic>
#include <fstream>
#include <future>
#include <map>

#include "test/actors/nodes.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/scheduled_actor/flow.hpp>
#endif

namespace idioms_test {

using namespace test;
using actor_self = caf::event_based_actor*;
constexpr bool is_caf0 = paxtor::net::caf_version < 10000;

#if CAF_VERSION_MAJOR < 1
constexpr auto registered_name = caf::atom("subject");
#else
constexpr auto registered_name = "subject";
#endif

/// CAF 0.17 streams only registered types to another node.
enum class streamed_digit {};

caf::behavior doubler() {
  return {[](int number) { return 2 * number; }};
}

/// Tells the actor that it has got whether that is the sender too.
caf::behavior comparer(actor_self self) {
  return {[self](const caf::actor& other) { return self->current_sender() == other; }};
}

using typed_subject =
  caf::typed_actor<answers<int, int>, answers<caf::actor, caf::actor>,
                   answers<void, caf::put_atom, int>, answers<int, caf::get_atom>,
                   answers<int, caf::div_atom>, answers<bool, caf::ping_atom, caf::actor>,
                   answers<caf::actor, where_atom>, answers<std::string, caf::ok_atom>,
                   answers<void, caf::close_atom>, answers<void, stop_atom>>;

/// Calls `use` with the handlers of `typed_subject`, which all styles have.
auto with_basic_handlers(caf::local_actor* self, const std::shared_ptr<int>& digits,
                         const std::function<void()>& stop, auto use) {
  const auto context = paxtor::singleton_context::of(self);
  return use(
    [](int number) { return number + 1; }, [](const caf::actor& handle) { return handle; },
    [=](caf::put_atom, int digit) { *digits = *digits * 10 + digit; },
    [=](caf::get_atom) { return *digits; },
    [](caf::div_atom) -> caf::result<int> { return caf::make_error(caf::sec::invalid_argument); },
    [=](caf::ping_atom, const caf::actor& other) { return self->current_sender() == other; },
    [=](where_atom) { return caf::actor_cast<caf::actor>(self->ctrl()); },
    [=](caf::ok_atom) {
      return context.valid() ? context.key() + std::to_string(context.token()) : std::string{};
    },
    [=](caf::close_atom) { context.retire(); }, [=](stop_atom) { stop(); });
}

caf::behavior subject(actor_self self) {
  const auto digits = std::make_shared<int>(0);
  const auto sender = [self] { return caf::actor_cast<caf::actor>(self->current_sender()); };
  const auto append = [=](int digit) { *digits = *digits * 10 + digit; };
#if CAF_VERSION_MAJOR < 1
  const auto on_stream = [=](caf::stream<streamed_digit> numbers) {
    return caf::attach_stream_sink(
      self, numbers, [](caf::unit_t&) {},
      [=](caf::unit_t&, streamed_digit digit) { append(static_cast<int>(digit)); });
  };
#else
  const auto on_stream = [=](const caf::stream& numbers) {
    self->observe_as<int>(numbers, 8, 1).for_each(append);
  };
#endif
  const auto basic = with_basic_handlers(
    self, digits, [self] { self->quit(caf::exit_reason::user_shutdown); },
    [](auto... handlers) { return caf::message_handler{std::move(handlers)...}; });
  const caf::message_handler others{
    [](int first, int second) { return caf::make_message(second, first); },
    [=](caf::publish_atom) {
      self->system().registry().put(registered_name, caf::actor{self});
      return true;
    },
    [=](caf::link_atom) {
      auto child = self->spawn(doubler);
      paxtor::adopt(self, child);
      return child;
    },
    [=](caf::forward_atom, const caf::actor& other) { return self->delegate(other, 21); },
    [=](caf::get_atom, const caf::actor& other) {
      auto promise = self->make_response_promise();
      self->request(other, patience, 21).then([promise](int sum) mutable { promise.deliver(sum); });
      return promise;
    },
    [=](caf::spawn_atom) {
      auto promise = self->make_response_promise();
      self->send(self->spawn(comparer), caf::actor_cast<caf::actor>(self));
      self->become(caf::keep_behavior, caf::behavior{[=](bool is_same) mutable {
                     promise.deliver(is_same);
                     self->unbecome();
                   }});
      return promise;
    },
    [=](caf::ping_atom) { self->send(sender(), 7); },
    [=](caf::subscribe_atom, const caf::actor& other) {
      const auto promise = std::make_shared<caf::response_promise>(self->make_response_promise());
      self->set_down_handler([promise](const caf::down_msg&) { promise->deliver(true); });
      self->monitor(other);
      self->send_exit(other, caf::exit_reason::user_shutdown);
      return *promise;
    },
    on_stream,
  };
  return basic.or_else(others);
}

struct subject_class : caf::event_based_actor {
  using event_based_actor::event_based_actor;
  caf::behavior make_behavior() override { return subject(this); }
};

struct subject_state {
  explicit subject_state(actor_self actor) : self(actor) {}
  [[nodiscard]] caf::behavior make_behavior() const { return subject(self); }
  actor_self self;
};

#if CAF_VERSION_MAJOR < 1
caf::behavior from_state(caf::stateful_actor<subject_state>* self) {
  return self->state.make_behavior();
}
#else
constexpr auto from_state = caf::actor_from_state<subject_state>;
#endif

typed_subject::behavior_type typed_function(typed_subject::pointer self) {
  return with_basic_handlers(
    self, std::make_shared<int>(0), [self] { self->quit(caf::exit_reason::user_shutdown); },
    [](auto... handlers) { return typed_subject::behavior_type{std::move(handlers)...}; });
}

void blocking_function(caf::blocking_actor* self) {
  bool runs = true;
  const auto stop = [&] {
    self->fail_state(caf::exit_reason::user_shutdown);
    runs = false;
  };
  with_basic_handlers(self, std::make_shared<int>(0), stop, [&](auto... handlers) {
    self->receive_while(runs)(handlers..., [&](const caf::exit_msg&) { stop(); });
  });
}

struct style {
  const char* type;
  caf::actor (*spawn)(caf::actor_system&);
  bool has_all_handlers = true;
};

const style styles[] = {
  {"idiomatic", [](caf::actor_system& sys) { return sys.spawn(subject); }},
  {"idiomatic-class", [](caf::actor_system& sys) { return sys.spawn<subject_class>(); }},
  {"idiomatic-state", [](caf::actor_system& sys) { return sys.spawn(from_state); }},
  {"idiomatic-typed",
   [](caf::actor_system& sys) { return caf::actor_cast<caf::actor>(sys.spawn(typed_function)); },
   false},
  {"idiomatic-blocking", [](caf::actor_system& sys) { return sys.spawn(blocking_function); },
   false},
};

caf::behavior deputy(actor_self self, const caf::actor& boss) {
  return {[self, boss](int number) { return self->delegate(boss, number); }};
}

const auto registered = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "idiomatic", subject);
    paxtor::add_actor_type<subject_class>(cfg, "idiomatic-class");
    paxtor::add_actor_type(cfg, "idiomatic-state", from_state);
    paxtor::add_actor_type(cfg, "idiomatic-typed", typed_function);
    paxtor::add_actor_type(cfg, "idiomatic-blocking", blocking_function);
    paxtor::add_actor_type(cfg, "deputy", deputy);
#if CAF_VERSION_MAJOR < 1
    cfg.add_message_type<streamed_digit>("streamed_digit");
#endif
  });
  return true;
}();

enum class place { spawned, local, remote };

struct scene {
  ~scene() {
    end_sent_actors(*home.sys);
    if (where == place::spawned)
      caf::anon_send_exit(handle, caf::exit_reason::kill);
  }

  template <class Reply = int, class... Values>
  outcome<Reply> ask(const Values&... values) {
    return wait<Reply>(self->request(handle, patience, values...));
  }

  /// `function` is that of an event-based actor. It also gets a function for the result.
  bool
  in_actor(const std::function<caf::behavior(actor_self, std::function<void(bool)>)>& function) {
    const auto result = std::make_shared<std::promise<bool>>();
    const auto actor = home.sys->spawn([=](actor_self inside) {
      return function(inside, [result](bool holds) { result->set_value(holds); });
    });
    auto future = result->get_future();
    const auto status = future.wait_for(patience);
    caf::anon_send_exit(actor, caf::exit_reason::kill);
    REQUIRE(status == std::future_status::ready);
    return future.get();
  }

  /// Whether the answer to this plain message comes from the handle.
  bool answer_is_from_handle(const caf::message& message) {
    return in_actor([&](actor_self inside, const auto& done) -> caf::behavior {
      inside->send(handle, message);
      return {[=, this](int) { done(inside->current_sender() == handle); }};
    });
  }

  /// Calls `order`, and waits until the actor behind the handle has ended.
  bool ends_by(const std::function<void()>& order) {
    const auto instance = ask<caf::actor>(where_atom::value).value;
    const caf::scoped_actor observer{*home.sys};
    observer->monitor(instance);
    order();
    bool has_ended = false;
    observer->receive([&](const caf::down_msg&) { has_ended = true; },
                      caf::after(patience) >> [] {});
    return has_ended;
  }

  /// Stops the actor, and tells whether the handle has ended with it.
  bool handle_ends() {
    REQUIRE(ends_by([this] { caf::anon_send(handle, stop_atom::value); }));
    // A singleton answers again, though perhaps not at the first try.
    bool answers = false;
    REQUIRE(eventually([&] {
      answers = ask(1).ok();
      return answers || handle->getf(caf::abstract_actor::is_terminated_flag);
    }));
    return !answers;
  }

  template <class Message>
  bool hears(bool is_due) {
    bool heard = false;
    self->receive([&](const Message&) { heard = true; },
                  caf::after(is_due ? patience : 0s) >> [] {});
    return heard;
  }

  caf::actor helper() const { return home.sys->spawn(doubler); }

  /// Spawns or names a `deputy`.
  bool has_deputy_for(const caf::actor& boss) {
    const auto made = where == place::spawned
                        ? home.sys->spawn(deputy, boss)
                        : home.api.name(key + " deputy", "deputy", caf::make_message(boss));
    return wait<int>(self->request(made, patience, 1)).value == 2;
  }

  node& home;
  place where;
  std::string key;
  style kind = styles[0];
  caf::actor handle =
    where == place::spawned ? kind.spawn(*home.sys) : home.api.name(key, kind.type);
  caf::scoped_actor self{*home.sys};
};

struct table_row {
  const char* first_cell;
  bool is_unchanged;
};

namespace row {
constexpr table_row messages{"`mail`, `send`, `request`, `await`; delayed and urgent messages",
                             true};
constexpr table_row replies{"`delegate`, response promises, errors as replies, `become`", true};
constexpr table_row streams{"A stream into the actor", true};
constexpr table_row exits{"`send_exit`; the actor monitors another, or ends with a linked one",
                          true};
constexpr table_row handles{"An untyped handle in a message, or as an argument", true};
constexpr table_row senders{
  "`current_sender()` of a request, or of a reply to an event-based actor", true};
constexpr table_row starts{"`spawn` starts the actor at once", false};
constexpr table_row serves{"`main` returns, and the actor runs on", false};
constexpr table_row runs_once{"The actor runs once, and the program ends with it", false};
constexpr table_row children{"The actor spawns children", false};
constexpr table_row parents{"A parent or another spawned actor as an argument", false};
constexpr table_row monitors{"`monitor` or `link_to` the handle", false};
constexpr table_row last_handle{"The actor ends with its last handle", false};
constexpr table_row addresses{"Others keep `self`, or find it in CAF's registry", false};
constexpr table_row other_senders{"Any other `current_sender()`", false};
} // namespace row

enum class needs { basic_handlers, all_handlers };

struct idiom {
  const char* name;
  table_row documented;
  needs handlers;
  bool (*works)(scene&);
  bool fails_locally = !documented.is_unchanged;
  bool fails_remotely = !documented.is_unchanged;
};

void stream_digits(actor_self self, const caf::actor& sink) {
#if CAF_VERSION_MAJOR < 1
  caf::attach_stream_source(
    self, sink, [](int& next) { next = 1; },
    [](int& next, caf::downstream<streamed_digit>& out, std::size_t) {
      while (next <= 3)
        out.push(streamed_digit{next++});
    },
    [](const int& next) { return next > 3; });
#else
  self->send(sink, self->make_observable().iota(1).take(3).to_stream("digits", 1ms, 3));
#endif
}

const idiom idioms[] = {
  {"request and receive", row::messages, needs::basic_handlers,
   [](scene& s) { return s.ask(1).value == 2; }},
  {"an error as the reply", row::replies, needs::basic_handlers,
   [](scene& s) { return s.ask(caf::div_atom_v).error == caf::sec::invalid_argument; }},
  {"an unexpected message", row::replies, needs::all_handlers,
   [](scene& s) { return s.ask(1.5).error == caf::sec::unexpected_message; }},
  {"await a reply of two values", row::messages, needs::all_handlers,
   [](scene& s) {
     return s.in_actor([&](actor_self self, const auto& done) {
       self->request(s.handle, patience, 1, 2).await([=](int a, int b) { done(a == 2 && b == 1); });
       return doubler();
     });
   }},
  {"messages keep their order, and a void handler sends nothing", row::messages,
   needs::basic_handlers,
   [](scene& s) {
     s.self->send(s.handle, caf::put_atom_v, 1);
     caf::anon_send(s.handle, caf::put_atom_v, 2);
     s.self->send(s.handle, caf::put_atom_v, 3);
     return s.ask(caf::get_atom_v).value == 123 && !s.self->has_next_message();
   }},
  {"a delayed message", row::messages, needs::basic_handlers,
   [](scene& s) {
     s.self->delayed_send(s.handle, 1ms, 1);
     return s.hears<int>(true);
   }},
  {"an urgent message", row::messages, needs::basic_handlers,
   [](scene& s) {
     s.self->send<caf::message_priority::high>(s.handle, 1);
     return s.hears<int>(true);
   }},
  {"delegate a request", row::replies, needs::all_handlers,
   [](scene& s) { return s.ask(caf::forward_atom_v, s.helper()).value == 42; }},
  {"delegate a plain message", row::replies, needs::all_handlers,
   [](scene& s) {
     s.self->send(s.handle, caf::forward_atom_v, s.helper());
     return s.hears<int>(true);
   }},
  {"a response promise", row::replies, needs::all_handlers,
   [](scene& s) { return s.ask(caf::get_atom_v, s.helper()).value == 42; }},
  {"a request to itself", row::replies, needs::all_handlers,
   [](scene& s) { return s.ask(caf::get_atom_v, s.handle).value == 22; }},
  {"become, and a worker that sees its parent", row::replies, needs::all_handlers,
   [](scene& s) { return s.ask<bool>(caf::spawn_atom_v).value && s.ask(1).ok(); }},
  {"the actor sees its caller", row::senders, needs::basic_handlers,
   [](scene& s) { return s.ask<bool>(caf::ping_atom_v, caf::actor{s.self}).value; }},
  {"the actor monitors another", row::exits, needs::all_handlers,
   [](scene& s) { return s.ask<bool>(caf::subscribe_atom_v, s.helper()).value; }},
  {"a stream into the actor", row::streams, needs::all_handlers,
   [](scene& s) {
     const auto source = s.home.sys->spawn(stream_digits, s.handle);
     const bool has_all = eventually([&] { return s.ask(caf::get_atom_v).value == 123; });
     caf::anon_send_exit(source, caf::exit_reason::kill);
     return has_all;
   }},
  {"send_exit", row::exits, needs::basic_handlers,
   [](scene& s) {
     return s.ends_by([&] { s.self->send_exit(s.handle, caf::exit_reason::user_shutdown); });
   }},
  {"a linked actor fails", row::exits, needs::basic_handlers,
   [](scene& s) {
     return s.ends_by([&] {
       s.home.sys->spawn([handle = s.handle](actor_self self) {
         self->link_to(handle);
         self->quit(caf::exit_reason::user_shutdown);
       });
     });
   }},
  {"the handle in a message", row::handles, needs::basic_handlers,
   [](scene& s) { return s.ask<caf::actor>(s.handle).value == s.handle; }},
  {"the handle as an argument", row::handles, needs::basic_handlers,
   [](scene& s) { return s.has_deputy_for(s.handle); }},
  {"the sender of a response", row::senders, needs::basic_handlers,
   [](scene& s) {
     return s.in_actor([&](actor_self self, const auto& done) {
       self->request(s.handle, patience, 1).then([&s, self, done](int) {
         done(self->current_sender() == s.handle);
       });
       return doubler();
     });
   }},
  {"the sender of the reply to a plain message", row::senders, needs::basic_handlers,
   [](scene& s) { return s.answer_is_from_handle(caf::make_message(1)); }},
  {"the sender of a message that the actor sends itself", row::other_senders, needs::all_handlers,
   [](scene& s) { return s.answer_is_from_handle(caf::make_message(caf::ping_atom_v)); }, is_caf0,
   false},
  {"the sender of a response to a blocking actor", row::other_senders, needs::basic_handlers,
   [](scene& s) {
     caf::actor sender;
     s.self->request(s.handle, patience, 1)
       .receive([&](int) { sender = caf::actor_cast<caf::actor>(s.self->current_sender()); },
                ::test::only_note_error);
     CHECK(wait<int>(s.self->request(sender, patience, 2)).value == 3);
     return sender == s.handle;
   },
   !is_caf0, false},
  {"the sender of a delegate's response", row::other_senders, needs::all_handlers,
   [](scene& s) {
     return s.in_actor([&](actor_self self, const auto& done) {
       const auto delegate = s.helper();
       self->request(s.handle, patience, caf::forward_atom_v, delegate).then([=](int) {
         done(self->current_sender() == delegate);
       });
       return doubler();
     });
   },
   is_caf0, is_caf0},
  {"monitor the handle", row::monitors, needs::basic_handlers,
   [](scene& s) {
     s.self->monitor(s.handle);
     return s.hears<caf::down_msg>(s.handle_ends());
   }},
  {"link to the handle", row::monitors, needs::basic_handlers,
   [](scene& s) {
     s.self->link_to(s.handle);
     const bool heard = s.hears<caf::exit_msg>(s.handle_ends());
     s.self->unlink_from(s.handle);
     return heard;
   }},
  {"the actor ends with its last handle", row::last_handle, needs::all_handlers,
   [](scene& s) {
     s.self->send(s.handle, caf::put_atom_v, 4);
     s.self->monitor(s.ask<caf::actor>(where_atom::value).value);
     s.handle = nullptr;
     if (s.where == place::spawned)
       return s.hears<caf::down_msg>(true);
     s.handle = s.home.api.name(s.key, s.kind.type);
     return s.ask(caf::get_atom_v).value != 4;
   }},
  {"self equals the handle", row::addresses, needs::basic_handlers,
   [](scene& s) { return s.ask<caf::actor>(where_atom::value).value == s.handle; }},
  {"any handle as an argument", row::parents, needs::all_handlers,
   [](scene& s) { return s.has_deputy_for(s.helper()); }},
  {"the actor puts itself into the registry", row::addresses, needs::all_handlers,
   [](scene& s) {
     REQUIRE(s.ask<bool>(caf::publish_atom_v).ok());
     const bool is_found = s.home.sys->registry().get(registered_name) != nullptr;
     s.home.sys->registry().erase(registered_name);
     return is_found;
   },
   false},
  {"an adopted child ends with the actor", row::children, needs::all_handlers,
   [](scene& s) {
     const auto child = s.ask<caf::actor>(caf::link_atom_v).value;
     s.self->monitor(child);
     caf::anon_send(s.handle, stop_atom::value);
     return s.hears<caf::down_msg>(true);
   },
   false, false},
  {"the actor system waits for the actor", row::serves, needs::all_handlers,
   [](scene& s) {
     const auto instance = s.ask<caf::actor>(where_atom::value).value;
     return instance && instance->getf(caf::abstract_actor::is_registered_flag);
   }},
  {"wait_for the instance", row::runs_once, needs::basic_handlers,
   [](scene& s) {
     const auto instance =
       s.where == place::spawned
         ? s.handle
         : wait<paxtor::instance_whereabouts>(s.home.api.whereis(s.self, s.handle, patience))
             .value.instance;
     REQUIRE(instance);
     caf::anon_send(s.handle, stop_atom::value);
     s.self->wait_for(instance);
     return instance->getf(caf::abstract_actor::is_terminated_flag);
   },
   false, false},
  {"the actor starts at once", row::starts, needs::basic_handlers,
   [](scene& s) {
     return s.where == place::spawned
            || wait<paxtor::lock_report>(s.home.api.why(s.self, s.key)).value.singleton.has_value();
   }},
};

TEST_CASE("idioms: a singleton of any style differs from a spawned actor only as the table says") {
  nodes cluster{1};
  auto& other = cluster.add("x", true, false);
  for (const auto& kind : styles) {
    for (const auto& tried : idioms) {
      if (tried.handlers == needs::all_handlers && !kind.has_all_handlers)
        continue;
      const auto name = std::string{kind.type} + ": " + tried.name;
      CAPTURE(name);
      const auto works = [&](node& home, place where) {
        scene at{home, where, name + " from " + home.api.node_name(), kind};
        return tried.works(at);
      };
      CHECK(works(cluster[0], place::spawned));
      CHECK(works(cluster[0], place::local) != tried.fails_locally);
      CHECK(works(other, place::remote) != tried.fails_remotely);
    }
  }
  cluster[0].sys->registry().erase(registered_name);
}

TEST_CASE("idioms: the manual's table has exactly these rows") {
  std::map<std::string, bool> shown;
  for (const auto& tried : idioms) {
    shown[tried.documented.first_cell] = tried.documented.is_unchanged;
    CHECK_FALSE((tried.documented.is_unchanged && (tried.fails_locally || tried.fails_remotely)));
  }
  std::ifstream page{PAXTOR_ROOT "/docs/guide/singletons.md"};
  std::map<std::string, bool> listed;
  bool is_in_section = false;
  int table_lines = 0;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("## "))
      is_in_section = line == "## What to change in a CAF program";
    if (is_in_section && line.starts_with("| ") && ++table_lines > 2)
      listed[line.substr(2, line.find(" | ") - 2)] = line.ends_with("| unchanged |");
  }
  CHECK(listed == shown);
}

TEST_CASE("idioms: any duration is a timeout, rounded up, and between 1 ms and a year") {
  const auto in_ms = [](paxtor::detail::request_timeout timeout) {
    return timeout.value().count();
  };
  CHECK(in_ms(caf::timespan{30s}) == 30'000);
  CHECK(in_ms(2001us) == 3);
  CHECK(in_ms(1.5s) == 1500);
  CHECK(in_ms({}) == 1);
  CHECK(in_ms(std::chrono::hours::min()) == 1);
  CHECK(in_ms(std::chrono::hours::max())
        == std::chrono::milliseconds{std::chrono::years{1}}.count());
  const std::atomic<std::chrono::milliseconds> setting{7ms};
  CHECK(in_ms(setting) == 7);
}

TEST_CASE("idioms: each style knows its key and token as it retires, fails, moves and fails over") {
  nodes cluster{1};
  for (const auto& kind : styles) {
    const std::string type = kind.type;
    CAPTURE(type);
    auto& first = cluster.add(type + "-1");
    scene at{cluster[0], place::remote, type, kind};
    std::string context;
    const auto check_next_instance = [&](const std::string& host) {
      REQUIRE(eventually([&] {
        const auto now = at.ask<std::string>(caf::ok_atom_v).value;
        return !now.empty() && std::exchange(context, now) != now;
      }));
      const auto found = wait<paxtor::whereabouts>(at.home.api.whereis(at.self, type, type)).value;
      CHECK(context == paxtor::key{type}.text() + std::to_string(found.token));
      CHECK(found.node == host);
    };
    check_next_instance(type + "-1");
    caf::anon_send(at.handle, caf::close_atom_v);
    check_next_instance(type + "-1");
    caf::anon_send(at.handle, stop_atom::value);
    check_next_instance(type + "-1");
    auto& second = cluster.add(type + "-2");
    CHECK_FALSE(first.api.drain_and_leave(patience));
    check_next_instance(type + "-2");
    second.api.leave();
    check_next_instance("a");
  }
}

TEST_CASE("idioms: a reply comes from the handle that was asked, also if nobody has kept it") {
  nodes cluster{1};
  for (auto* home : {&cluster[0], &cluster.add("x", false)}) {
    scene at{*home, place::local, "it"};
    for (const auto* note : {"first", "second", "first"}) {
      const auto name = [=] { return home->api.name("it", "idiomatic", {}, {.note = note}); };
      CHECK(at.in_actor([&](actor_self self, const auto& done) {
        self->request(name(), patience, 1).then([=](int) {
          self->send(name(), 1);
          self->become([=, asked = self->current_sender()](int) {
            done(asked == name() && self->current_sender() == name());
          });
        });
        return doubler();
      }));
    }
    bool is_from_handle = false;
    home->api.request_retrying(at.self, at.handle, patience, 1)
      .receive([&](int) { is_from_handle = at.self->current_sender() == at.handle; },
               ::test::only_note_error);
    CHECK(is_from_handle);
  }
}

TEST_CASE("idioms: the error for a reply that nobody has handled starts no instance") {
  nodes cluster{1};
  scene at{cluster[0], place::local, "it"};
  at.self->send(at.handle, caf::make_error(caf::sec::unexpected_message));
  CHECK(at.ask(1).value == 2);
}

} // namespace idioms_test
