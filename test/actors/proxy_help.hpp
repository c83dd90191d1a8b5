#pragma once

/// \file
/// Named handles without a cluster: the test plays the name resolver.

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/error.hpp>
#include <paxtor/message_type.hpp>

#include "actors/singleton/name_table.hpp"
#include "actors/singleton/singleton_proxy.hpp"
#include "test/actors/caf_help.hpp"
#include "test/actors/request_errors.hpp"
#include "test/actors/seen.hpp"

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(std::vector<int>)
#endif

namespace singleton_proxy_test {

using namespace paxtor;
using namespace ::test;

using put_atom = paxtor::detail::atom<"put">;

/// Notes what it gets, by sender.
struct sink_state {
  std::vector<std::pair<int, int>> got;
};

inline caf::behavior sink(caf::stateful_actor<sink_state>* self,
                          std::shared_ptr<std::atomic<int>> count) {
  return {
    [=](put_atom, int sender, int number) {
      state_of(self).got.emplace_back(sender, number);
      ++*count;
    },
    [=](caf::get_atom) {
      std::vector<int> flat;
      for (const auto& [sender, number] : state_of(self).got) {
        flat.push_back(sender);
        flat.push_back(number);
      }
      return flat;
    },
  };
}

/// Stands in for the name resolver: notes what proxies tell.
struct keeper_notes {
  std::atomic<int> wanted{0};
  std::atomic<int> lost{0};
  std::atomic<int> idle{0};
};

inline caf::behavior keeper(std::shared_ptr<keeper_notes> notes,
                            std::shared_ptr<actors::name_table> table) {
  using kind = actors::proxy_news::kind;
  return {[=](actors::proxy_news_atom) {
    for (const auto& [what, proxy] : table->take_news())
      if (what == kind::more)
        proxy->pass_more();
      else
        ++(what == kind::wanted ? notes->wanted : what == kind::lost ? notes->lost : notes->idle);
  }};
}

struct fixture {
  caf::actor_system_config cfg;
  caf::actor_system sys{cfg};
  std::shared_ptr<keeper_notes> notes = std::make_shared<keeper_notes>();
  std::shared_ptr<actors::name_table> table;
  std::shared_ptr<std::atomic<int>> count = std::make_shared<std::atomic<int>>(0);
  std::vector<caf::actor> made;
  caf::actor keeping;

  explicit fixture(std::uint64_t handle_buffer = session::default_handle_buffer)
      : table(std::make_shared<actors::name_table>(sys, handle_buffer)) {
    keeping = sys.spawn(keeper, notes, table);
    table->resolver(keeping);
  }

  ~fixture() {
    table->close(make_error(errc::not_joined));
    for (const auto& one : made)
      caf::anon_send_exit(one, caf::exit_reason::kill);
  }

  template <class Passive, class... Ts>
  caf::strong_actor_ptr make(Ts... xs) {
    caf::actor_config config;
    return caf::make_actor<Passive, caf::strong_actor_ptr>(sys.next_actor_id(), sys.node(), &sys,
                                                           config, xs...);
  }

  caf::actor spawn_sink() {
    made.push_back(sys.spawn(sink, count));
    return made.back();
  }

  caf::actor handle(const std::string& name = "\"apple\"",
                    const std::set<std::string>& interface = {}) {
    registry::singleton_spec spec;
    spec.type = "sink";
    return caf::actor_cast<caf::actor>(table->handle(term::from_canonical(name), spec, interface));
  }

  /// The proxy behind a handle: what the resolver is told of.
  std::shared_ptr<actors::proxy_state> proxy_of(const caf::actor& handle) {
    return static_cast<actors::singleton_proxy*>(caf::actor_cast<caf::abstract_actor*>(handle))
      ->proxy();
  }

  std::vector<int> got(const caf::actor& from) {
    caf::scoped_actor self{sys};
    std::vector<int> result;
    self->request(from, caf::infinite, caf::get_atom_v)
      .receive([&](const std::vector<int>& all) { result = all; }, ::test::only_note_error);
    return result;
  }
};

} // namespace singleton_proxy_test
