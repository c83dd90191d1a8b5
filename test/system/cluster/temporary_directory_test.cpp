// Where the commands about saved state put their temporary files.

#include <cstdlib>
#include <filesystem>
#include <set>
#include <string>
#include <system_error>

#include <doctest/doctest.h>

#include "test/support/scratch_folder.hpp"
#include "tools/cli/temporary_directory.hpp"
#include "tools/state/backup/scratch_store.hpp"
#include "tools/state/temporary_database.hpp"

namespace temporary_directory_test {

namespace fs = std::filesystem;

namespace {

/// The paths that this process's open files had before they were deleted.
std::set<fs::path> nameless_files() {
  std::set<fs::path> paths;
  std::error_code ignored;
  for (const auto& descriptor : fs::directory_iterator{"/proc/self/fd"})
    if (const auto path = fs::read_symlink(descriptor, ignored);
        path.string().ends_with(" (deleted)"))
      paths.insert(path);
  return paths;
}

/// The directories that a scratch store and a temporary table really use.
std::set<fs::path> directories_in_use() {
  const auto earlier = nameless_files();
  const auto store = paxtor::tools::make_scratch_store();
  const auto with_store = nameless_files();
  paxtor::storage::connection db{paxtor::storage::connection::in_memory, true};
  paxtor::tools::begin_temporary_database(db, 64);
  db.execute("CREATE TEMP TABLE t(bytes); INSERT INTO t VALUES(zeroblob(2000000))");
  const auto with_both = nameless_files();
  REQUIRE(with_store.size() > earlier.size());
  REQUIRE(with_both.size() > with_store.size());
  std::set<fs::path> directories;
  for (const auto& path : with_both)
    if (!earlier.contains(path)) // The store has a subdirectory of its own.
      directories.insert((with_store.contains(path) ? path.parent_path() : path).parent_path());
  return directories;
}

} // namespace

TEST_CASE("temporary directory: all files go to TMPDIR, and one that is missing is refused") {
  const paxtor::test::scratch_folder files;
  const auto named = files.path / "it's here";
  ::setenv("TMPDIR", named.c_str(), 1);
  CHECK_THROWS_WITH(directories_in_use(), doctest::Contains("set TMPDIR"));
  fs::create_directory(named);
  CHECK(directories_in_use() == std::set{fs::canonical(named)});
  CHECK(fs::is_empty(named));
  ::setenv("TMPDIR", "", 1);
  CHECK(paxtor::tools::temporary_directory() == "/tmp");
  ::unsetenv("TMPDIR");
}

} // namespace temporary_directory_test
