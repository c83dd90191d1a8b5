// /metrics: what it says, and that it is what the manual, board and alerts say.

#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include <paxtor/durable.hpp>
#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "test/actors/http/web.hpp"

namespace http_metrics_test {

using namespace test;

namespace {

caf::behavior make_number(paxtor::durable<int>* self) {
  return {[self](where_atom) { return self->state(); }};
}

/// A voter with its log on a disk.
struct on_disk {
  std::filesystem::path folder =
    std::filesystem::temp_directory_path() / ("paxtor-http-" + std::to_string(::getpid()));
  paxtor::node_options options = alone_with_http();

  on_disk() {
    std::filesystem::remove_all(folder);
    options.memory = false;
    options.data_dir = folder / "a";
  }
  ~on_disk() { std::filesystem::remove_all(folder); }
};

} // namespace

TEST_CASE("http, metrics: names, types and meanings are those of the table, board and alerts") {
  on_disk store;
  {
    more_types().push_back(
      [](caf::actor_system_config& cfg) { paxtor::add_durable_type(cfg, "number", make_number); });
    web_node a{store.options};
    more_types().pop_back();
    // The voter notes the feature level a moment after its start.
    REQUIRE(eventually([&] {
      return metric_in(get(a.port, "/metrics").body, "paxtor_cluster_backup_age_seconds") > 0;
    }));
    const auto page = get(a.port, "/metrics");
    CHECK(page.header("Content-Type") == "text/plain; version=0.0.4; charset=utf-8");
    const auto file = store.folder / "metrics";
    std::ofstream{file} << page.body;
    const std::string root = PAXTOR_ROOT;
    const auto check = "/usr/bin/python3 '" + root + "/test/actors/http/metrics.py' '"
                       + file.string() + "' '" + root + "'";
    CHECK(std::system(check.c_str()) == 0);
  }
}

TEST_CASE("http, metrics: locks, refusals, waits and commits are counted") {
  on_disk store;
  {
    web_node a{store.options};
    const auto page = [&] { return get(a.port, "/metrics").body; };
    CHECK(metric_in(page(), "paxtor_is_leader") == 1);
    {
      owner first{a, "a"};
      REQUIRE(first.result().ok());
      owner second{a, "a"};
      paxtor::lock_options once;
      once.try_once = true;
      owner third{a, "a", once};
      CHECK(third.result().code == paxtor::errc::busy);
      CHECK(eventually([&] { return metric_in(page(), "paxtor_cluster_waiters") == 1; }));
      CHECK(eventually([&] { return metric_in(page(), "paxtor_oldest_request_seconds") > 0; }));
      first.end();
      REQUIRE(second.result().ok());
    }
    CHECK(eventually([&] { return metric_in(page(), "paxtor_lock_hold_seconds_count") == 2; }));
    CHECK(eventually([&] { return metric_in(page(), "paxtor_oldest_request_seconds") == 0; }));
    const auto last = page();
    CHECK(metric_in(last, "paxtor_lock_grants_total") == 2);
    CHECK(metric_in(last, "paxtor_lock_wait_seconds_count") == 2);
    CHECK(metric_in(last, "paxtor_requests_refused_total{code=\"busy\"}") == 1);
    CHECK(metric_in(last, "paxtor_commit_seconds_count") >= 4);
    // The index of a new cluster begins near 10^15.
    CHECK(metric_in(last, "paxtor_log_entries_total") >= 4);
    CHECK(metric_in(last, "paxtor_log_entries_total") < 10'000);
    CHECK(metric_in(last, "paxtor_sync_seconds_count") > 0);
    CHECK(metric_in(last, "paxtor_lease_renewals_total") > 0);
    CHECK(metric_in(last, "paxtor_voter_linked{voter=\"a\"}") == 1);
    // Of each histogram the last range has all.
    CHECK(metric_in(last, "paxtor_commit_seconds_bucket{le=\"+Inf\"}")
          == metric_in(last, "paxtor_commit_seconds_count"));
  }
}

TEST_CASE("http, metrics: saved state, its quota, and an alarm that no host handles") {
  web_node a;
  const auto metric = [&](const char* name) {
    return metric_in(get(a.port, "/metrics").body, name);
  };
  CHECK(metric("paxtor_cluster_alarm_overdue_seconds") == 0);
  paxtor::stored_state state;
  state.key = "1";
  state.type = "bank";
  state.schema = 1;
  state.alarm = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()) - 1h;
  state.spec = paxtor::registry::encode(paxtor::registry::singleton_spec{"bank", {}, {}});
  caf::scoped_actor self{*a.sys};
  REQUIRE(wait<paxtor::save_report>(paxtor::admin{a.api}.import_state(self, state)).ok());
  REQUIRE(eventually([&] { return metric("paxtor_cluster_alarm_overdue_seconds") >= 3600; }));
  CHECK(metric("paxtor_cluster_alarm_overdue_seconds") < 7200);
  CHECK(metric("paxtor_cluster_states") == 1);
  CHECK(metric("paxtor_cluster_alarms") == 1);
  CHECK(metric("paxtor_cluster_state_bytes") == paxtor::registry::counted_size(state));
  CHECK(metric("paxtor_cluster_state_quota_bytes") == paxtor::registry::first_stored_quota);
}

TEST_CASE("http, metrics: the size of the store, the free disk, and the age of the backup") {
  on_disk store;
  {
    web_node a{store.options};
    const auto metric = [&](const char* name) {
      return metric_in(get(a.port, "/metrics").body, name);
    };
    CHECK(metric("paxtor_disk_free_bytes") > 0);
    const auto bytes = metric("paxtor_store_bytes");
    CHECK(bytes > 0);
    // The WAL has a second name, which takes no room.
    CHECK(eventually([&] {
      double files = 0;
      double links = 0;
      for (const auto& file : std::filesystem::recursive_directory_iterator{store.folder}) {
        std::error_code no_file;
        const auto size = static_cast<double>(file.file_size(no_file));
        if (!no_file)
          (file.path().filename().string().starts_with("voter.wal-") ? links : files) += size;
      }
      return links > 0 && metric("paxtor_store_bytes") == files;
    }));
    caf::scoped_actor self{*a.sys};
    REQUIRE(wait<paxtor::document>(a.api.put(self, "b", "k", std::string(60'000, 'x'))).ok());
    CHECK(eventually([&] { return metric("paxtor_store_bytes") > bytes; }));

    REQUIRE(eventually([&] { return std::isinf(metric("paxtor_cluster_backup_age_seconds")); }));
    const paxtor::registry::command backup = paxtor::registry::record_backup{};
    const auto call = paxtor::detail::make_call(backup, patience);
    REQUIRE(
      wait<paxtor::cluster_counts>(paxtor::detail::call_sender::send(a.api, self, call)).ok());
    CHECK(eventually([&] { return metric("paxtor_cluster_backup_age_seconds") < 60; }));
    CHECK(get(a.port, "/api/v1/cluster").json().at("counts").at("last_backup").is_string());
  }
}

TEST_CASE("http, metrics: singletons, links and frames between nodes") {
  nodes all{1};
  auto options = all.client_options("b");
  options.http = "127.0.0.1:0";
  auto& b = all.add(options);
  const auto port = http_port(b.api);
  caf::scoped_actor self{*b.sys};
  const auto sum =
    wait<int>(self->request(b.api.name("n", "counter"), patience, inc_atom::value, 2));
  CHECK(sum.value == 2);
  const auto page = get(port, "/metrics").body;
  CHECK(metric_in(page, "paxtor_links") == 1);
  CHECK(metric_in(page, "paxtor_singletons_started_total")
        == metric_in(page, "paxtor_singletons_running"));
  CHECK(metric_in(page, "paxtor_handle_messages_waited_total") == 1);
  CHECK(metric_in(page, "paxtor_frames_sent_total{to=\"proposer\"}") > 0);
  CHECK(metric_in(page, "paxtor_frames_received_total{to=\"agent\"}") > 0);
  // It keeps no log.
  CHECK(metric_in(page, "paxtor_is_leader") == -1);
}

} // namespace http_metrics_test
