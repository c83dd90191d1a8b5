/// How long `paxtor state export` takes for one key of an archive with a long history.

#include <algorithm>
#include <filesystem>
#include <stdexcept>
#include <string>

#include "actors/guardian/guardian_program.hpp"
#include "test/bench/follow.hpp"
#include "test/support/processes/test_cluster.hpp"
#include "tools/state/archive/archive_writer.hpp"

namespace paxtor::tools {

namespace {

wall_time time_of_bench_moment(std::uint64_t moment) {
  return wall_time{std::chrono::sys_days{std::chrono::year{2026} / 1 / 1}}
         + std::chrono::seconds{moment};
}

/// A singleton that changes in every second, and keeps its last 100 idempotency keys.
class busy_bench_cell {
public:
  [[nodiscard]] registry::row_page page_of(std::uint64_t moment) {
    constexpr std::uint64_t receipts = 100;
    const auto value =
      nlohmann::json::to_cbor({{"count", moment}, {"padding", std::string(100, 'x')}});
    registry::cell_parts written{{"value", blob{std::string{value.begin(), value.end()}}},
                                 {"once:" + std::to_string(moment), blob{std::string(30, 'r')}}};
    if (moment > receipts)
      written["once:" + std::to_string(moment - receipts)] = {};
    for (const auto& [name, bytes] : written) {
      if (const auto old = kept_.content.parts.extract(name))
        kept_.uncount_part(name, old.mapped().size());
      if (!bytes.empty()) {
        kept_.content.parts.emplace(name, bytes);
        kept_.count_part(name, bytes.size());
      }
    }
    kept_.type = "counter";
    kept_.content.schema = 1;
    kept_.content.version = paxtor::index{moment};
    const auto row = registry::row_key(state_kind::singleton, "\"busy\"");
    return {.rows = {{row, registry::head_of(kept_), written, true}},
            .cells = 1,
            .bytes = registry::quota_size(registry::key_of_row(row), kept_)};
  }

private:
  registry::kept_cell kept_;
};

double time_archived_export(const std::string& file, std::uint64_t moment) {
  constexpr std::chrono::minutes patience{1};
  process_options options;
  options.pipe_stderr = true;
  const auto start = clock::now();
  process command{{actors::find_program("paxtor"), "state", "export", "--key", "busy", "--from",
                   file, "--at", to_string(time_of_bench_moment(moment))},
                  options};
  const auto output = command.read_all(patience);
  const auto took_us = micros(clock::now() - start);
  if (command.wait(patience) != 0
      || output.find("\"count\":" + std::to_string(moment) + ",") == std::string::npos)
    throw std::runtime_error{"the export is wrong: " + command.read_errors(patience)};
  return took_us;
}

} // namespace

nlohmann::json bench_archived_past(const follow_bench_options& how) {
  const temporary_dir folder{how.mirror_under, "paxtor-bench"};
  const auto file = folder.path() + "/archive";
  busy_bench_cell busy;
  auto rows = nlohmann::json::array();
  std::uint64_t written = 0;
  for (const auto moments : {how.moments / 10, how.moments}) {
    how.say("writing " + std::to_string(moments) + " moments");
    for (archive_writer writer{file, std::chrono::seconds{moments}, [] {}}; written < moments;) {
      const auto page = busy.page_of(++written);
      writer.apply(page, {cluster_id{1}, {paxtor::index{written}}});
      writer.add_moment(page, time_of_bench_moment(written));
      if (written % 10'000 == 0 || written == moments)
        writer.commit();
    }
    double slowest_us = 0;
    for (std::uint64_t quarter = 0; quarter <= 4; ++quarter)
      slowest_us =
        std::max(slowest_us, time_archived_export(file, 1 + (moments - 1) * quarter / 4));
    rows.push_back({{"moments", moments},
                    {"file_bytes", std::filesystem::file_size(file)},
                    {"slowest_us", slowest_us}});
  }
  return rows;
}

} // namespace paxtor::tools
