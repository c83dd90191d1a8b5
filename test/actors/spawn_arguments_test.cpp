// `name` takes the arguments that `spawn` takes, or says what to write.

#include <stdexcept>
#include <string>
#include <thread>

#include <paxtor/durable.hpp>

#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"

namespace spawn_arguments_test {

struct contact {
  caf::actor boss;
};

template <class Inspector>
auto inspect(Inspector& archive, contact& value) {
#if CAF_VERSION_MAJOR < 1
  return archive(value.boss);
#else
  return archive.object(value).fields(archive.field("boss", value.boss));
#endif
}

} // namespace spawn_arguments_test

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(::spawn_arguments_test::contact)
#endif

namespace spawn_arguments_test {

using namespace test;
using caf::make_message;

caf::behavior answering(const std::string& text) {
  return {[text](caf::get_atom) { return text; }};
}

caf::behavior joining(caf::event_based_actor* /*self*/, const int& number, std::string&& text) {
  return answering(std::to_string(number) + text);
}

#if CAF_VERSION_MAJOR >= 1
struct greeting_state {
  greeting_state(caf::event_based_actor* self, const std::string& greeting)
      : text(greeting + paxtor::singleton_context::of(self).key()) {}
  explicit greeting_state(bool&& /*fails*/) {}

  [[nodiscard]] caf::behavior make_behavior() const {
    if (text.empty())
      throw std::runtime_error{"no greeting"};
    return answering(text);
  }

  std::string text;
};
#endif

struct two_nodes {
  two_nodes() {
    more_types().push_back([](caf::actor_system_config& cfg) {
      paxtor::add_actor_type(cfg, "answering", answering);
      paxtor::add_actor_type(cfg, "joining", joining);
      paxtor::add_durable_type(cfg, "saving", [](paxtor::durable<int>*, const std::string& text) {
        return answering(text);
      });
      paxtor::add_actor_type(cfg, "typed-boss", [](const typed_counter& boss) {
        return answering(boss ? "has one" : "null");
      });
      paxtor::add_actor_type(cfg, "struct-boss", [](const contact& given) {
        return answering(given.boss ? "has one" : "null");
      });
#if CAF_VERSION_MAJOR < 1
      cfg.add_message_type<contact>("contact");
#else
      paxtor::add_actor_type(cfg, "greeting", caf::actor_from_state<greeting_state>,
                             caf::type_list_v<std::string>, caf::type_list_v<bool>);
#endif
    });
    host = &cluster.add("host");
    other = &cluster.add("other", true, false);
    more_types().pop_back();
  }

  /// The answer of a new singleton, or the text of its error.
  std::string ask(node* caller, const std::string& type, const caf::message& args) {
    const caf::scoped_actor self{*caller->sys};
    const auto handle = caller->api.name(++keys, type, args);
    const auto got = wait<std::string>(self->request(handle, patience, caf::get_atom_v));
    return got.ok() ? got.value : paxtor::describe(got.error);
  }

  nodes cluster{1};
  node* host = nullptr;
  node* other = nullptr;
  int keys = 0;
};

void check_says(const std::string& text, const std::string& words) {
  CHECK_MESSAGE(text.find(words) != std::string::npos, text);
}

TEST_CASE_FIXTURE(two_nodes, "arguments: a function takes references, and a mismatch names both") {
  CHECK(ask(other, "answering", make_message("text")) == "text");
  CHECK(ask(other, "joining", make_message(1, "st")) == "1st");
  check_says(ask(other, "joining", make_message(1.5)),
             paxtor::net::caf_version < 10000 ? "(double). It takes (@i32+@str)"
                                              : "(double). It takes (int32_t+std::string)");
}

TEST_CASE_FIXTURE(two_nodes, "arguments: the mismatch of a durable type, or one that takes none") {
  check_says(ask(other, "saving", make_message(1.5)), "(double). It takes (");
  check_says(ask(other, "counter", make_message(1.5)), "(double). It takes ()");
}

#if CAF_VERSION_MAJOR >= 1
TEST_CASE_FIXTURE(two_nodes, "arguments: a state class has several constructors") {
  CHECK(ask(other, "greeting", make_message("key ")) == "key 1");
  check_says(ask(other, "greeting", make_message(true)), "no greeting");
  check_says(ask(other, "greeting", {}), "(). It takes (std::string) or (bool)");
}
#endif

TEST_CASE_FIXTURE(two_nodes, "arguments: a handle that is typed or in a struct") {
  const auto warns = [&](node* caller, const typed_counter& boss, const std::string& words) {
    std::string log;
    // Each thread has its own limit of warnings.
    std::thread{[&] {
      log = logged_by([&] { (void)caller->api.name(0, "typed-boss", make_message(boss)); });
    }}.join();
    check_says(ask(caller, "typed-boss", make_message(boss)), words);
    const contact inside{caf::actor_cast<caf::actor>(boss)};
    check_says(ask(caller, "struct-boss", make_message(inside)), words);
    end_sent_actors(*caller->sys);
    return log.find("no other node can start") != std::string::npos;
  };
  CHECK_FALSE(warns(other, other->api.name<typed_counter>("b", "strict-counter"), "has one"));
  CHECK(warns(host, host->sys->spawn(strict_counter), "has one"));
  CHECK(warns(other, other->sys->spawn(strict_counter), "actor handle of another node: send"));
}

TEST_CASE("arguments: name before join says to join") {
  check_says(logged_by([] { CHECK(!paxtor::cluster{}.name("early", "counter")); }),
             "call paxtor::join first");
}

} // namespace spawn_arguments_test
