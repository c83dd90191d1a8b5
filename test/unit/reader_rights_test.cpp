// S9: what a reader's certificate allows on a link.

#include <string>
#include <variant>

#include <doctest/doctest.h>

#include "libpaxtor/session/voter/reader_rights.hpp"

namespace reader_rights_test {

using namespace paxtor;
using session::screen_for_reader;

namespace {

bool may_ask(const registry::query& question) {
  const auto screened = screen_for_reader(session::read{7, question}, "me");
  if (screened.allowed)
    return true;
  const auto& refusal = std::get<session::read_answer>(screened.refusals.at(0));
  CHECK(refusal.id == 7);
  CHECK_FALSE(refusal.forbidden.empty());
  return false;
}

bool may_submit(const registry::command& command) {
  return screen_for_reader(session::submit{{registry::encode(command)}}, "me").allowed.has_value();
}

} // namespace

TEST_CASE("S9: a reader sees no values") {
  CHECK(may_ask(registry::query_why{}));
  CHECK(may_ask(registry::query_states{}));
  CHECK(may_ask(registry::query_counts{}));
  CHECK_FALSE(may_ask(registry::query_get{}));
  CHECK_FALSE(may_ask(registry::query_entries{}));
  CHECK_FALSE(may_ask(registry::query_state{}));
  CHECK_FALSE(may_ask(registry::query_states{.with_parts = true}));
  CHECK_FALSE(may_ask(registry::query_changes{}));
  CHECK_FALSE(may_ask(registry::query_counts{.backup = registry::backup_cursor{}}));
}

TEST_CASE("S9: a reader keeps a session of its own name, and changes nothing") {
  registry::open_session opening;
  opening.name = "me";
  CHECK(may_submit(opening));
  opening.types = {"account"};
  CHECK_FALSE(may_submit(opening));
  opening.types.clear();
  opening.name = "a";
  CHECK_FALSE(may_submit(opening));
  CHECK(screen_for_reader(session::renew{}, "me").allowed);
  CHECK_FALSE(screen_for_reader(session::certify{}, "me").allowed);
  session::change_voters change;
  CHECK(screen_for_reader(change, "me").allowed);
  change.kind = voter_change::remove;
  CHECK_FALSE(screen_for_reader(change, "me").allowed);
}

TEST_CASE("S9: a reader's lock is refused also among commands that are allowed") {
  registry::acquire lock;
  lock.from.session = session_id{3};
  lock.from.number = seq{4};
  const auto close = registry::encode(registry::command{registry::close_session{}});
  const auto screened = screen_for_reader(
    session::submit{{registry::encode(registry::command{lock}), close, "no command"}}, "me");
  REQUIRE(screened.allowed);
  CHECK(std::get<session::submit>(*screened.allowed).commands == std::vector{close});
  REQUIRE(screened.refusals.size() == 1);
  const auto& refusal = std::get<session::answers>(screened.refusals.front());
  CHECK(refusal.session == session_id{3});
  CHECK(refusal.items.at(0).number == seq{4});
  CHECK(refusal.items.at(0).code == registry::status::forbidden);
}

} // namespace reader_rights_test
