#include "tools/state/backup/scratch_store.hpp"

#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>
#include <tuple>

#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "tools/cli/deferred_signals.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/temporary_directory.hpp"

namespace paxtor::tools {

std::shared_ptr<registry::cell_store> make_scratch_store() {
  const deferred_signals until_nameless;
  auto path = temporary_directory() + "/paxtor-backup-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr)
    throw failure{"cannot make a directory in " + temporary_directory()
                    + ": set TMPDIR to a writable one",
                  exit_unavailable};
  const auto remove_directory = [](const std::string* made) {
    std::error_code ignored;
    std::filesystem::remove_all(*made, ignored);
  };
  const std::unique_ptr<std::string, decltype(remove_directory)> removed_on_return{
    &path, remove_directory};
  auto store = std::make_shared<storage::sqlite_cell_store>(
    path, voter_id{1}, storage::sqlite_cell_store::access::write);
  // After its first write and read, the store holds all its files open.
  store->write(registry::cell_area::main, {}, {});
  std::ignore = store->find("s");
  return store;
}

} // namespace paxtor::tools
