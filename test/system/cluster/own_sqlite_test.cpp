// A voter inside a program that uses SQLite too. unit/sqlite_settings_test.cpp has all settings.

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <sqlite3.h>

#include <paxtor/paxtor.hpp>

#include "test/system/cluster/support.hpp"

namespace own_sqlite_test {

using namespace paxtor::test;

TEST_CASE("the program's SQLite: the first join names a bad setting, and the next one works") {
  const scratch files;
  caf::actor_system_config config;
  paxtor::load(config, {.name = "a",
                        .listen = "127.0.0.1:0",
                        .voters = {"a=127.0.0.1:0"},
                        .data_dir = files.file("a"),
                        .guardian = false,
                        .first_start = true});
  caf::actor_system system{config};

  sqlite3_hard_heap_limit64(50 << 20);
  const auto refused = paxtor::join(system, config);
  sqlite3_hard_heap_limit64(0);
  REQUIRE_FALSE(static_cast<bool>(refused));
  CHECK(paxtor::code_of(refused.error()) == paxtor::errc::cannot_open);
  const auto why = paxtor::describe(refused.error());
  CHECK_MESSAGE(contains(why, "hard heap limit"), why);
  CHECK(static_cast<bool>(paxtor::join(system, config)));
}

} // namespace own_sqlite_test
