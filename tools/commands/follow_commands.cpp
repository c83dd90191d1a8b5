/// `paxtor state follow` and `paxtor state mirror`: the two commands that read the feed of changes.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <CLI/CLI.hpp>

#include "actors/api/durable/feed_relay.hpp"
#include "actors/common/boot_clock.hpp"
#include "libpaxtor/session/node/durable/feed_cursor.hpp"
#include "libpaxtor/session/node/durable/feed_lag.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/feed_loop.hpp"
#include "tools/state/mirror/mirror_file.hpp"

namespace paxtor::tools {

namespace {

struct feed_args {
  settings given;
  bool until_current = false;
  // follow
  std::optional<std::string> prefix;
  std::optional<std::string> type;
  std::optional<std::string> key;
  std::optional<std::string> after;
  // mirror
  std::string file;
  bool reset = false;
};

void read_feed_pages(feed_loop& loop, const follow_options& which, bool until_current,
                     const std::function<void(const change_list&)>& take,
                     const std::function<void()>& idle) {
  const auto follow = detail::follow_call(which);
  const auto on_page = [&](const session::followed& news, paxtor::duration) {
    take(detail::list_for(news, follow));
    return !until_current || !news.page->current;
  };
  loop.read(follow, {on_page, idle});
}

// -- follow ---------------------------------------------------------------------------------------

std::string lines_of_feed_page(const change_list& page) {
  std::string lines;
  for (const auto& change : page.changes)
    lines.append(json_line(change)).append("\n");
  // `kind` comes first, so that a script finds these lines without a JSON parser.
  lines += page.current ? R"({"kind":"current","index":)" + std::to_string(page.index)
                        : R"({"kind":"cursor")";
  return lines + R"(,"cursor":)" + json_line(page.cursor) + "}\n";
}

int run_state_follow(const feed_args& args) {
  const follow_options which{.type = args.type.value_or(""),
                             .prefix = args.prefix.value_or(""),
                             .key = args.key ? std::optional{typed_key(*args.key)} : std::nullopt,
                             .after = args.after.value_or("")};
  return feed_loop::run(args.given, "state", [&](feed_loop& loop) {
    // A mistyped filter would look like a quiet feed.
    bool is_first_copy_empty = which.after.empty();
    const auto print = [&](const change_list& page) {
      loop.print(lines_of_feed_page(page));
      if (std::ranges::count(page.changes, change_kind::singleton, &state_change::kind) > 0)
        is_first_copy_empty = false;
      if (page.current && std::exchange(is_first_copy_empty, false))
        mention(args.until_current ? "no saved state found"
                                   : "no saved state found so far; waiting for changes");
    };
    const auto notice_closed_pipe = [&] { loop.print({}); };
    read_feed_pages(loop, which, args.until_current, print, notice_closed_pipe);
  });
}

// -- mirror ---------------------------------------------------------------------------------------

/// Decides when a `mirror_file` commits, and tells people how far it is.
class mirror_writer {
public:
  mirror_writer(const feed_args& args, feed_loop& loop)
      : args_(args),
        loop_(loop),
        file_(args.file, [this] { wait_for_unlock(); }),
        cluster_id_(args.reset ? 0 : file_.cluster_id()) {}

  void run() {
    check_cluster();
    const follow_options which{.after = args_.reset ? "" : file_.cursor()};
    if (!session::read_cursor(which.after, {}))
      throw failure{"the cursor in " + args_.file + " is damaged: " + reset_advice, exit_failure};
    if (!which.after.empty() && !file_.has_been_current())
      begin_progress(file_.count_singletons());
    read_feed_pages(
      loop_, which, args_.until_current, [this](const change_list& page) { take(page); },
      [this] { commit(); });
  }

private:
  using steady = std::chrono::steady_clock;

  static constexpr std::chrono::milliseconds min_commit_interval{50};
  static constexpr std::chrono::milliseconds unlock_poll_interval{10};
  static constexpr std::chrono::seconds silent_unlock_wait{2};
  static constexpr const char* reset_advice =
    "add --reset to replace its rows, which keeps your indexes and views";

  void wait_for_unlock() {
    if (!mention_lock_at_)
      mention_lock_at_ = steady::now() + silent_unlock_wait;
    if (steady::now() >= *mention_lock_at_) {
      mention("waiting for another program's transaction in " + args_.file);
      mention_lock_at_ = steady::time_point::max();
    }
    loop_.pause(unlock_poll_interval);
  }

  void check_cluster() {
    const auto joined = loop_.node().api().status().cluster_id;
    if (cluster_id_ != 0 && cluster_id_ != joined)
      throw failure{args_.file + " mirrors the cluster " + std::to_string(cluster_id_)
                      + ", and this is the cluster " + std::to_string(joined)
                      + ". Check --voters. If the cluster was restored or founded anew, "
                      + reset_advice + ". Copy the file first: it may have changes that were lost",
                    exit_failure};
    cluster_id_ = joined;
  }

  void begin_progress(std::uint64_t copied) {
    constexpr std::chrono::seconds patience{2};
    const auto counts = await<cluster_counts>(loop_.node().system(), patience,
                                              [api = loop_.node().api(), patience](auto* self) {
                                                return api.counts(self, {.deadline = patience});
                                              });
    total_ = counts ? counts->states : 0;
    copied_ = copied;
    progress_.emplace();
  }

  /// The share is an estimate: the total includes locks, and a key that changes comes again.
  void show_progress(const change_list& page) {
    if (page.current)
      progress_.reset();
    if (!progress_)
      return;
    copied_ += static_cast<std::uint64_t>(
      std::ranges::count(page.changes, change_kind::singleton, &state_change::kind));
    progress_->step("copying", total_ > 0 ? std::min(copied_, total_ - 1) : 0, total_);
  }

  void take(const change_list& page) {
    const auto received = now();
    const auto began = actors::boot_now();
    if (!page.changes.empty() && page.changes.front().kind == change_kind::reset) {
      check_cluster();
      if (file_.has_been_current())
        mention("copying all state anew; readers see the old rows until that is done");
      if (!page.current)
        begin_progress(0);
    }
    file_.apply(page, cluster_id_, received);
    show_progress(page);
    if (page.current || steady::now() >= committed_at_ + min_commit_interval)
      commit();
    // A copy shows its progress instead.
    if (!progress_)
      if (const auto news = lag_.on_page(page, began, actors::boot_now()); !news.empty())
        mention(args_.file + " " + news);
    if (!page.current || args_.until_current)
      return;
    if (!std::exchange(has_said_current_, true))
      mention(args_.file + " is current, and follows the cluster until Ctrl-C");
    // Later changes then share a page, and other writers find the file unlocked.
    loop_.pause(min_commit_interval);
  }

  void commit() {
    if (file_.commit_if_allowed())
      committed_at_ = steady::now();
    mention_lock_at_.reset();
  }

  const feed_args& args_;
  feed_loop& loop_;
  /// Set if the file was locked since the last commit. Opening `file_` already uses it.
  std::optional<steady::time_point> mention_lock_at_;
  mirror_file file_;
  /// The cluster that the file may be filled from. 0: any.
  std::uint64_t cluster_id_;
  steady::time_point committed_at_;
  bool has_said_current_ = false;
  session::feed_lag lag_;
  /// Set during a copy.
  std::optional<progress_reporter> progress_;
  std::uint64_t copied_ = 0;
  std::uint64_t total_ = 0;
};

int run_state_mirror(const feed_args& args) {
  return feed_loop::run(args.given, "state", [&](feed_loop& loop) {
    mirror_writer{args, loop}.run();
  });
}

// -- the command line -----------------------------------------------------------------------------

/// They have no --timeout, because they wait for a cluster that is down.
void add_feed_flags(CLI::App& sub, command_line& line, const std::shared_ptr<feed_args>& args,
                    int (*run)(const feed_args&)) {
  sub.add_flag("--until-current", args->until_current, "exit as soon as it has caught up");
  args->given.add_to(sub, stay::command);
  sub.remove_option(sub.get_option("--json"));
  sub.callback([args, run, &line] { line.chosen = [args, run] { return run(*args); }; });
}

} // namespace

void add_follow_commands(CLI::App& state_group, command_line& line) {
  {
    const auto args = std::make_shared<feed_args>();
    auto* sub = state_group.add_subcommand(
      "follow", "Print the singletons' state and then each change, as JSON lines");
    auto* prefix = add_optional_word(*sub, "PREFIX", args->prefix, "only keys with this prefix");
    add_optional_word(*sub, "--type", args->type, "only singletons of this type")
      ->type_name("TYPE");
    add_optional_word(*sub, "--key", args->key, "only this key")
      ->type_name("KEY")
      ->excludes(prefix);
    add_optional_word(*sub, "--after", args->after,
                      "go on behind this cursor, which a run with the same filter has printed")
      ->type_name("CURSOR");
    add_feed_flags(*sub, line, args, run_state_follow);
    sub->footer(
      R"(Each page of changes ends with a line that has the cursor. Its kind is "current" if the
lines so far give the exact state of one moment, and else "cursor". It starts no singleton.

Example:
  paxtor state follow --type order)");
  }
  {
    const auto args = std::make_shared<feed_args>();
    auto* sub = state_group.add_subcommand(
      "mirror", "Keep a copy of the singletons' state in a SQLite file, for queries");
    sub->add_option("FILE", args->file, "a new file, or one that this command has made")
      ->required();
    sub->add_flag("--reset", args->reset,
                  "copy all anew, also from another cluster; keeps your indexes and views");
    add_feed_flags(*sub, line, args, run_state_mirror);
    sub->footer(
      R"(Query the tables singletons, map_rows and messages, and the view mirror_lag, while it runs.
You can kill it at any time: the next run goes on where it was.

Example:
  paxtor state mirror shop.db &
  sqlite3 shop.db "SELECT tag, count(*) FROM singletons WHERE type = 'order' GROUP BY tag")");
  }
}

} // namespace paxtor::tools
