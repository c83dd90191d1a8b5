/// `paxtor state archive`: reads the feed of rows, and writes it to an archive.

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <CLI/CLI.hpp>

#include "actors/client/call.hpp"
#include "actors/common/boot_clock.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/archive_commands.hpp"
#include "tools/state/archive/archive_writer.hpp"
#include "tools/state/feed_loop.hpp"

namespace paxtor::tools {

namespace {

struct archive_args {
  settings given;
  std::string file;
  std::optional<std::string> keep;
  bool until_current = false;
  bool new_cluster = false;
  bool compare = false;
};

/// Decides when the archive commits, and tells people how it fares.
class archive_run {
public:
  archive_run(const archive_args& args, std::optional<std::chrono::milliseconds> keep,
              feed_loop& loop)
      : args_(args), loop_(loop), file_(args.file, keep, [this] {
          report("waiting for another program's transaction in " + args_.file);
          loop_.pause(poll_interval);
        }) {}

  void run() {
    // First, because a full disk may have ended the last run.
    {
      progress_reporter progress;
      progress.step("pruning");
      prune_until(paxtor::time_point::max());
    }
    const session::follow_request rows{{.key = std::string{registry::all_rows_key}},
                                       args_.compare ? session::feed_cursor{} : file_.cursor()};
    const auto on_page = [this](const session::followed& news, paxtor::duration waited) {
      // The leader may have made a slow page long before this time.
      take(news, waited <= max_moment_distance);
      return !args_.until_current || !has_moment_;
    };
    loop_.read(detail::make_call(rows, {}), {on_page, [this] { commit(); }, exit_failure});
  }

private:
  static constexpr std::chrono::milliseconds poll_interval{100};
  static constexpr std::chrono::seconds commit_interval{1};
  static constexpr std::chrono::seconds lag_interval{10};

  void report(const std::string& news) {
    if (std::exchange(last_report_, news) != news)
      mention(news);
  }

  void commit() {
    file_.commit();
    committed_at_ = actors::boot_now();
  }

  void prune_until(paxtor::time_point deadline) {
    while (file_.prune() && actors::boot_now() < deadline) {
      commit();
      loop_.pause({});
    }
    commit();
  }

  void take(const session::followed& news, bool is_fresh) {
    const auto received = now();
    const auto rows = registry::unwrap_rows(*news.page);
    if (!rows)
      throw failure{"the leader has sent a page of changes that cannot be read", exit_failure};
    check_cluster(news.cursor.cluster);
    if (news.page->reset && file_.cursor().cluster.valid())
      report("comparing all state with " + args_.file + "; its moments stay");
    file_.apply(*rows, news.cursor);
    rows_since_moment_ += rows->rows.size();
    if (news.page->current && is_fresh)
      on_current(*rows, received);
    else
      on_behind(*news.page);
  }

  /// Else an empty new cluster would become the latest moment of a lost one.
  void check_cluster(cluster_id joined) const {
    const auto known = file_.cursor().cluster;
    if (known.valid() && known != joined && !args_.new_cluster)
      throw failure{args_.file + " archives the cluster " + std::to_string(known.value)
                      + ", and this is the cluster " + std::to_string(joined.value)
                      + ". Check --voters. If the cluster was restored or founded anew, run this "
                        "once with --new-cluster, which keeps the old moments",
                    exit_usage};
  }

  void on_current(const registry::row_page& rows, wall_time received) {
    file_.add_moment(rows, received);
    // A backlog must not delay the next moment so long that a gap forms.
    prune_until(actors::boot_now() + commit_interval);
    has_moment_ = true;
    rows_since_moment_ = 0;
    report_lag_at_ = committed_at_ + lag_interval;
    if (!args_.until_current)
      report(args_.file + " is current, and follows the cluster until Ctrl-C");
  }

  void on_behind(const registry::feed_page& page) {
    if (actors::boot_now() >= committed_at_ + commit_interval)
      commit();
    if (page.current || actors::boot_now() < report_lag_at_)
      return;
    report_lag_at_ = actors::boot_now() + lag_interval;
    report(page.next.next_key
             ? "copying: " + std::to_string(rows_since_moment_) + " rows so far"
             : args_.file + " gets no new moment, because it is " + std::to_string(page.behind)
                 + " log entries behind. If that number does not fall, give it a faster disk, or "
                   "run it closer to the voters");
  }

  const archive_args& args_;
  feed_loop& loop_;
  /// Opening `file_` already uses it.
  std::string last_report_;
  archive_writer file_;
  paxtor::time_point committed_at_;
  paxtor::time_point report_lag_at_ = actors::boot_now() + lag_interval;
  std::uint64_t rows_since_moment_ = 0;
  bool has_moment_ = false;
};

std::chrono::milliseconds typed_keep(const std::string& text) {
  const auto keep = parse_duration(text);
  // "30" meant as days, or "3m" as months, would prune the past at once.
  if (!keep || keep->count() == 0 || text.find_first_of("dhns") == std::string::npos)
    throw failure{"--keep needs a time above 0 with a clear unit, such as 90min, 12h or 30d",
                  exit_usage};
  return *keep;
}

int run_state_archive(const archive_args& args) {
  const auto keep = args.keep ? std::optional{typed_keep(*args.keep)} : std::nullopt;
  return feed_loop::run(args.given, "archive", [&](feed_loop& loop) {
    archive_run{args, keep, loop}.run();
  });
}

} // namespace

void add_archive_command(CLI::App& state_group, command_line& line) {
  const auto args = std::make_shared<archive_args>();
  auto* sub =
    state_group.add_subcommand("archive", "Keep the past of all saved state in a file, for undo");
  sub->add_option("FILE", args->file, "a new file, or one that this command has made")->required();
  add_optional_word(*sub, "--keep", args->keep,
                    "prune older moments (default: as in the last run, at first 7d)")
    ->type_name("TIME");
  sub->add_flag("--until-current", args->until_current, "exit after one moment");
  sub->add_flag("--new-cluster", args->new_cluster,
                "go on with a restored or new cluster; keeps the old moments");
  sub->add_flag("--compare", args->compare,
                "first compare all state with the cluster, and archive what differs");
  args->given.add_to(*sub, stay::command);
  sub->remove_option(sub->get_option("--json"));
  sub->footer(
    R"(It records a consistent moment of all keys about once a second. 'state get', 'list' and
'export' read one with --from FILE --at TIME, also while this runs. You can kill it at any
time: the next run goes on where it was. Erased data stays in the file until it is pruned.

Example:
  paxtor state archive shop.archive --keep 30d)");
  sub->callback([args, &line] { line.chosen = [args] { return run_state_archive(*args); }; });
}

} // namespace paxtor::tools
