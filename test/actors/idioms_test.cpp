// Runs each CAF idiom against a spawned actor, a local singleton and a remote one. An idiom that
// fails for a singleton must be a pitfall of the manual, and the manual may list no other.

#include <fstream>
#include <future>
#include <set>

#include "test/actors/nodes.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/scheduled_actor/flow.hpp>
#endif

namespace idioms_test {

using namespace test;
using actor_self = caf::event_based_actor*;
constexpr bool is_caf0 = paxtor::net::caf_version < 10000;

/// CAF 0.17 streams only registered types to another node.
enum class streamed_digit {};

caf::behavior doubler() {
  return {[](int number) { return 2 * number; }};
}

/// Tells the actor that it has got whether that is the sender too.
caf::behavior comparer(actor_self self) {
  return {[self](const caf::actor& other) { return self->current_sender() == other; }};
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
  return {
    [](int number) { return number + 1; },
    [](int first, int second) { return caf::make_message(second, first); },
    [](const caf::actor& handle) { return handle; },
    [](const std::string& text) { return text; },
    [=](caf::put_atom, int digit) { append(digit); },
    [=](caf::get_atom) { return *digits; },
    [](caf::div_atom) -> caf::result<int> { return caf::make_error(caf::sec::invalid_argument); },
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
    [=](caf::ping_atom, const caf::actor& other) { return sender() == other; },
    [=](where_atom) { return caf::actor_cast<caf::actor>(self); },
    [=](caf::subscribe_atom, const caf::actor& other) {
      const auto promise = std::make_shared<caf::response_promise>(self->make_response_promise());
      self->set_down_handler([promise](const caf::down_msg&) { promise->deliver(true); });
      self->monitor(other);
      self->send_exit(other, caf::exit_reason::user_shutdown);
      return *promise;
    },
    [=](stop_atom) { self->quit(caf::exit_reason::user_shutdown); },
    on_stream,
  };
}

caf::behavior deputy(actor_self self, caf::actor boss) {
  return {[self, boss = std::move(boss)](int number) { return self->delegate(boss, number); }};
}

const auto registered = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "idiomatic", subject);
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
  caf::actor handle =
    where == place::spawned ? home.sys->spawn(subject) : home.api.name(key, "idiomatic");
  caf::scoped_actor self{*home.sys};
};

struct idiom {
  const char* name;
  bool (*works)(scene&);
  /// The bold words of the pitfall that explains a failure.
  const char* pitfall = nullptr;
  bool fails_locally = pitfall != nullptr;
  bool fails_remotely = pitfall != nullptr;
};

constexpr auto outlives = "A handle outlives its instances.";
constexpr auto local_sender = "On the host's own node, a sender can be the instance.";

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
  {"request and receive", [](scene& s) { return s.ask(1).value == 2; }},
  {"an error as the reply",
   [](scene& s) { return s.ask(caf::div_atom_v).error == caf::sec::invalid_argument; }},
  {"an unexpected message",
   [](scene& s) { return s.ask(1.5).error == caf::sec::unexpected_message; }},
  {"await a reply of two values",
   [](scene& s) {
     return s.in_actor([&](actor_self self, const auto& done) {
       self->request(s.handle, patience, 1, 2).await([=](int a, int b) { done(a == 2 && b == 1); });
       return doubler();
     });
   }},
  {"messages keep their order, and a void handler sends nothing",
   [](scene& s) {
     s.self->send(s.handle, caf::put_atom_v, 1);
     caf::anon_send(s.handle, caf::put_atom_v, 2);
     s.self->send(s.handle, caf::put_atom_v, 3);
     return s.ask(caf::get_atom_v).value == 123 && !s.self->has_next_message();
   }},
  {"a delayed message",
   [](scene& s) {
     s.self->delayed_send(s.handle, 1ms, 1);
     return s.hears<int>(true);
   }},
  {"an urgent message",
   [](scene& s) {
     s.self->send<caf::message_priority::high>(s.handle, 1);
     return s.hears<int>(true);
   }},
  {"delegate a request",
   [](scene& s) { return s.ask(caf::forward_atom_v, s.helper()).value == 42; }},
  {"delegate a plain message",
   [](scene& s) {
     s.self->send(s.handle, caf::forward_atom_v, s.helper());
     return s.hears<int>(true);
   }},
  {"a response promise", [](scene& s) { return s.ask(caf::get_atom_v, s.helper()).value == 42; }},
  {"a request to itself", [](scene& s) { return s.ask(caf::get_atom_v, s.handle).value == 22; }},
  {"become, and a worker that sees its parent",
   [](scene& s) { return s.ask<bool>(caf::spawn_atom_v).value && s.ask(1).ok(); }},
  {"the actor sees its caller",
   [](scene& s) { return s.ask<bool>(caf::ping_atom_v, caf::actor{s.self}).value; }},
  {"the actor monitors another",
   [](scene& s) { return s.ask<bool>(caf::subscribe_atom_v, s.helper()).value; }},
  {"a stream into the actor",
   [](scene& s) {
     const auto source = s.home.sys->spawn(stream_digits, s.handle);
     const bool has_all = eventually([&] { return s.ask(caf::get_atom_v).value == 123; });
     caf::anon_send_exit(source, caf::exit_reason::kill);
     return has_all;
   }},
  {"send_exit",
   [](scene& s) {
     return s.ends_by([&] { s.self->send_exit(s.handle, caf::exit_reason::user_shutdown); });
   }},
  {"a linked actor fails",
   [](scene& s) {
     return s.ends_by([&] {
       s.home.sys->spawn([handle = s.handle](actor_self self) {
         self->link_to(handle);
         self->quit(caf::exit_reason::user_shutdown);
       });
     });
   }},
  {"the handle in a message",
   [](scene& s) { return s.ask<caf::actor>(s.handle).value == s.handle; }},
  {"the handle as an argument", [](scene& s) { return s.has_deputy_for(s.handle); }},
  {"the sender of a response",
   [](scene& s) {
     return s.in_actor([&](actor_self self, const auto& done) {
       self->request(s.handle, patience, 1).then([&s, self, done](int) {
         done(self->current_sender() == s.handle);
       });
       return doubler();
     });
   }},
  {"the sender of the reply to a plain message",
   [](scene& s) { return s.answer_is_from_handle(caf::make_message(1)); }},
  {"the sender of a message that the actor sends itself",
   [](scene& s) { return s.answer_is_from_handle(caf::make_message(caf::ping_atom_v)); },
   local_sender, is_caf0, false},
  {"the sender of a response to a blocking actor",
   [](scene& s) {
     caf::actor sender;
     s.self->request(s.handle, patience, 1)
       .receive([&](int) { sender = caf::actor_cast<caf::actor>(s.self->current_sender()); },
                [](const caf::error&) {});
     CHECK(wait<int>(s.self->request(sender, patience, 2)).value == 3);
     return sender == s.handle;
   },
   local_sender, !is_caf0, false},
  {"the sender of a delegate's response",
   [](scene& s) {
     return s.in_actor([&](actor_self self, const auto& done) {
       const auto delegate = s.helper();
       self->request(s.handle, patience, caf::forward_atom_v, delegate).then([=](int) {
         done(self->current_sender() == delegate);
       });
       return doubler();
     });
   },
   "With CAF 0.17, a delegate's reply can come from the handle.", is_caf0, is_caf0},
  {"monitor the handle",
   [](scene& s) {
     s.self->monitor(s.handle);
     return s.hears<caf::down_msg>(s.handle_ends());
   },
   outlives},
  {"link to the handle",
   [](scene& s) {
     s.self->link_to(s.handle);
     const bool heard = s.hears<caf::exit_msg>(s.handle_ends());
     s.self->unlink_from(s.handle);
     return heard;
   },
   outlives},
  {"the actor ends with its last handle",
   [](scene& s) {
     s.self->send(s.handle, caf::put_atom_v, 4);
     s.self->monitor(s.ask<caf::actor>(where_atom::value).value);
     s.handle = nullptr;
     if (s.where == place::spawned)
       return s.hears<caf::down_msg>(true);
     s.handle = s.home.api.name(s.key, "idiomatic");
     return s.ask(caf::get_atom_v).value != 4;
   },
   "An instance outlives its handles."},
  {"self equals the handle",
   [](scene& s) { return s.ask<caf::actor>(where_atom::value).value == s.handle; },
   "`self` is the instance, and not the handle."},
  {"any handle as an argument", [](scene& s) { return s.has_deputy_for(s.helper()); },
   "Only a named handle can be an argument."},
  {"the actor starts at once",
   [](scene& s) {
     return s.where == place::spawned
            || wait<paxtor::lock_report>(s.home.api.why(s.self, s.key)).value.singleton.has_value();
   },
   "`name` starts nothing."},
};

TEST_CASE("idioms: a singleton differs from a spawned actor only by the pitfalls") {
  nodes cluster{1};
  auto& other = cluster.add("x", true, false);
  for (const auto& tried : idioms) {
    const std::string name = tried.name;
    CAPTURE(name);
    const auto works = [&](node& home, place where) {
      scene at{home, where, name + " from " + home.api.node_name()};
      return tried.works(at);
    };
    CHECK(works(cluster[0], place::spawned));
    CHECK(works(cluster[0], place::local) != tried.fails_locally);
    CHECK(works(other, place::remote) != tried.fails_remotely);
  }
}

TEST_CASE("idioms: the manual lists exactly these pitfalls") {
  std::set<std::string> shown;
  for (const auto& tried : idioms)
    if (tried.pitfall != nullptr)
      shown.insert(tried.pitfall);
  std::ifstream page{PAXTOR_ROOT "/docs/guide/singletons.md"};
  std::set<std::string> listed;
  bool is_in_section = false;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("## "))
      is_in_section = line == "## Pitfalls";
    if (is_in_section && line.starts_with("- **"))
      listed.insert(line.substr(4, line.find("**", 4) - 4));
  }
  CHECK(listed == shown);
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
               [](const caf::error&) {});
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
