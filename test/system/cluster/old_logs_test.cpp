// Each log that a release wrote replays to the same states for ever. A voter that replayed one in
// another way would differ from the voters that have a snapshot of it.

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <utility>

#include <doctest/doctest.h>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "test/support/processes/process.hpp"
#include "test/support/scratch_folder.hpp"

namespace paxtor::old_logs_test {

namespace {

/// The code of 30dfb33e (0.9.0) computed these. If one differs, change the product.
const std::map<std::string, std::string> pinned_digests{
  {"19d7842-drained", "3a3aa9e49256224a706c48a5"},
  {"19d7842-log", "6fc844d5582a7cefa1b98e31"},
  {"19d7842-snapshot", "d54f340e32be3c5c71bb681d"},
  {"a24e44a-drained", "f866802734b73887887601ea"},
  {"a24e44a-log", "9ddf808a8bb833e6e58f0394"},
  {"020fd0a6-log", "21835623d788aecac6493f57"},
  {"020fd0a6-snapshot", "bdac473bda58ce23e457896b"},
  {"783e3e0f-killed", "b2e809c40b5821ff97f86aa5"},
  {"783e3e0f-log", "dd78709ba3c02f83c9f54d70"},
  {"783e3e0f-snapshot", "5cc78677731b7a3314053f2a"},
  {"5146cf55-killed", "f5a1ecedb85ff865b76fc597"},
  {"5146cf55-log", "53702f0157accb7bcc24ef1f"},
  {"5146cf55-snapshot", "6b9295b261b8767d77a9b11c"},
  {"5a0aec43-killed", "4d1bc20bce64fbd5bd978775"},
  {"5a0aec43-log", "e12c90f675c28bdd1bd8b23b"},
  {"5a0aec43-snapshot", "60cfa3125b1ca5ebce32c7fa"},
  {"d251aed4-killed", "1aba2f205b44ed87c7664684"},
  {"d251aed4-log", "ea2b6d5e9329eaa8965216ca"},
  {"d251aed4-snapshot", "a211bbab50ac9932a479a3a1"},
  {"66717acd-killed", "ff5aec5cc7823cd7fc3af995"},
  {"66717acd-log", "1cca40e95f1f13386229ddbf"},
  {"66717acd-snapshot", "d8b562072b94da9fdd3180e4"},
  {"3f38b85a-killed", "654bd80f8c0ce2258a668397"},
  {"3f38b85a-log", "1fb6b4eef487224f6c02c8bc"},
  {"3f38b85a-snapshot", "98bbf039f84e0e17b7c4c205"},
  {"30dfb33e-killed", "be869aebe4c765b65baaa008"},
  {"30dfb33e-log", "82fbdce849dc0c5407f128d7"},
  {"30dfb33e-snapshot", "7725a21af7adb3a5522d9675"},
};

/// The level that was the newest when the digests were computed.
constexpr std::uint64_t pinned_level = 6;

/// Extends `digest` by a voter's image at its snapshot, after each slot, and after a raise of the
/// level.
void add_replay(const std::filesystem::path& directory, std::string& digest) {
  const auto add = [&digest](const registry::machine& state) {
    digest = sha256(digest + sha256(state.image().view()));
  };
  storage::sqlite_store store{directory.string(), {}, storage::sqlite_store::access::read};
  auto stored = store.load();
  REQUIRE_MESSAGE(stored.outcome.ok(), stored.outcome.why);
  const auto accepted = std::exchange(stored.state.accepted, {});
  auto replayed = session::replay_store(stored.state, {store.cells(std::size_t{1} << 20)});
  REQUIRE_MESSAGE(replayed.why.empty(), replayed.why);
  auto& log = replayed.log;
  add(log.state());
  for (const auto& [position, slot] : accepted)
    if (position == log.upto().next()) {
      log.apply(slot.value);
      add(log.state());
    }
  REQUIRE(log.upto().valid());
  REQUIRE_FALSE(log.unreadable());

  auto state = std::move(log).take_state();
  const auto standing = state.standing();
  const bool migrate = standing.phase == registry::cluster_phase::legacy;
  registry::outcome ignored;
  state.apply(standing.last.next(), registry::set_level{pinned_level, state.epoch(), migrate, 3000},
              ignored);
  CHECK(state.standing().level == pinned_level);
  state.check_all();
  add(state);
}

std::string digest_of_replay(const std::filesystem::path& archive) {
  const test::scratch_folder folder;
  tools::process tar{{"tar", "-xf", archive.string(), "-C", folder.path.string()}};
  REQUIRE(tar.wait(std::chrono::minutes{1}) == 0);
  std::string digest;
  for (const char* voter : {"a", "b", "c"})
    add_replay(folder.path / voter, digest);
  return to_hex(digest).substr(0, 24);
}

} // namespace

TEST_CASE("V1: the log of each release replays to the images that it always did") {
  std::size_t replayed = 0;
  for (const auto& file : std::filesystem::directory_iterator{PAXTOR_ROOT "/test/compat/data"}) {
    const auto name = file.path().stem().stem().string();
    if (file.path().extension() != ".xz" || name.starts_with("archive-"))
      continue;
    CAPTURE(name);
    const auto pinned = pinned_digests.find(name);
    CHECK(digest_of_replay(file.path())
          == (pinned != pinned_digests.end() ? pinned->second : "a digest of this archive"));
    ++replayed;
  }
  CHECK(replayed == pinned_digests.size());
}

} // namespace paxtor::old_logs_test
