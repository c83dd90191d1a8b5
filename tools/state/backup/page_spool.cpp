#include "tools/state/backup/page_spool.hpp"

#include "libpaxtor/base/codec.hpp"
#include "tools/state/temporary_database.hpp"

namespace paxtor::tools {

namespace {

constexpr int page_spool_cache_kib = 8 << 10;
constexpr const char* page_spool_purpose = "the state that changes during a backup";

} // namespace

page_spool::page_spool() {
  on_temporary_database(page_spool_purpose, [this] {
    begin_temporary_database(db_, page_spool_cache_kib);
    db_.execute("CREATE TEMP TABLE pages(id INTEGER PRIMARY KEY, page)");
  });
}

void page_spool::add(const registry::cell_page& page) {
  const auto bytes = paxtor::encode(page);
  on_temporary_database(page_spool_purpose,
                        [&] { db_.use("INSERT INTO pages(page) VALUES(?)").bind(bytes).run(); });
  bytes_ += bytes.size();
}

void page_spool::for_each(progress_reporter& progress, const storage::page_handler& visit) {
  on_temporary_database(page_spool_purpose, [&] {
    std::uint64_t done = 0;
    for (auto rows = db_.use("SELECT page FROM pages ORDER BY id"); rows.step();) {
      progress.step("writing the changes since the backup began", done, bytes_);
      registry::cell_page page;
      if (!paxtor::decode(rows.bytes(0), page))
        throw_temporary_disk_failure(page_spool_purpose);
      visit(page);
      done += rows.bytes(0).size();
    }
  });
}

} // namespace paxtor::tools
