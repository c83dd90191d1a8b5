// Where the commands about saved state put their temporary files.

#include "tools/state/temporary_directory.hpp"

#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <system_error>

#include <doctest/doctest.h>

#include "test/support/scratch_folder.hpp"
#include "tools/state/backup/scratch_store.hpp"
#include "tools/state/temporary_database.hpp"

namespace temporary_directory_test {

namespace fs = std::filesystem;
using paxtor::tools::prefers_tmp;
using paxtor::tools::temporary_directory;
using paxtor::tools::temporary_space;

namespace {

/// Unsets the variables that name a temporary directory, and restores them at its end.
class unset_variables {
public:
  unset_variables() {
    for (const char* name : {"TMPDIR", "SQLITE_TMPDIR", "TMP", "TEMP", "TEMPDIR"}) {
      const char* value = std::getenv(name);
      before_[name] = value != nullptr ? std::optional<std::string>{value} : std::nullopt;
      ::unsetenv(name);
    }
  }
  ~unset_variables() {
    for (const auto& [name, value] : before_)
      if (value)
        ::setenv(name.c_str(), value->c_str(), 1);
      else
        ::unsetenv(name.c_str());
  }
  unset_variables(const unset_variables&) = delete;
  unset_variables& operator=(const unset_variables&) = delete;

private:
  std::map<std::string, std::optional<std::string>> before_;
};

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

TEST_CASE("temporary directory: /tmp replaces /var/tmp only if it is the safer place") {
  const temporary_space small_disk{.device = 1, .free_bytes = 10};
  const temporary_space large_disk{.device = 2, .free_bytes = 20};
  const temporary_space small_memory{.device = 3, .free_bytes = 5, .is_in_memory = true};
  const temporary_space large_memory{.device = 4, .free_bytes = 30, .is_in_memory = true};
  CHECK(prefers_tmp(large_disk, small_disk));
  CHECK_FALSE(prefers_tmp(small_disk, large_disk));
  CHECK_FALSE(prefers_tmp(temporary_space{.device = 1, .free_bytes = 11}, small_disk));
  CHECK_FALSE(prefers_tmp(large_memory, small_disk));
  CHECK(prefers_tmp(large_memory, small_memory));
  CHECK_FALSE(prefers_tmp(small_disk, large_memory));
  CHECK(prefers_tmp(small_memory, temporary_space{.device = 1, .free_bytes = 0}));
  CHECK(prefers_tmp(small_memory, std::nullopt));
  CHECK_FALSE(prefers_tmp(std::nullopt, small_disk));
  CHECK_FALSE(prefers_tmp(std::nullopt, std::nullopt));
}

TEST_CASE("temporary directory: all files go to the same one, also if TMPDIR cannot be used") {
  const paxtor::test::scratch_folder files;
  const auto named = files.path / "it's here";
  fs::create_directory(named);
  const unset_variables unset;
  const auto usual = temporary_directory().value_or("");
  REQUIRE((usual == "/var/tmp" || usual == "/tmp"));
  CHECK(directories_in_use() == std::set{fs::canonical(usual)});

  for (const auto& unusable : {files.path / "missing", fs::path{"/bin/sh"}, fs::path{}}) {
    CAPTURE(unusable);
    ::setenv("TMPDIR", unusable.c_str(), 1);
    CHECK(directories_in_use() == std::set{fs::canonical(usual)});
  }
  ::unsetenv("TMPDIR");

  // Each variable overrides those before it.
  for (const char* name : {"TEMPDIR", "TEMP", "TMP", "SQLITE_TMPDIR", "TMPDIR"}) {
    CAPTURE(name);
    const auto path = named / name;
    fs::create_directory(path);
    ::setenv(name, path.c_str(), 1);
    CHECK(directories_in_use() == std::set{fs::canonical(path)});
    CHECK(fs::is_empty(path));
  }
}

} // namespace temporary_directory_test
