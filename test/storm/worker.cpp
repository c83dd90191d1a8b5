#include "test/storm/worker.hpp"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "test/storm/contest.hpp"
#include "test/storm/deadly.hpp"
#include "test/storm/own_network.hpp"
#include "test/storm/probe.hpp"
#include "test/storm/readers.hpp"
#include "test/storm/singleton.hpp"
#include "test/storm/teller.hpp"
#include "test/storm/trials.hpp"
#include "test/storm/wallet.hpp"
#include "test/support/processes/bank.hpp"
#include "test/support/processes/stamp.hpp"
#include "test/support/processes/steady_load.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::storm {

namespace {

using nlohmann::json;

struct worker_args {
  tools::settings given;
  std::string records;
  std::string stamp;
  std::string author;
  int keys = 6;
  int names = 4;
  tools::child_kind children = tools::child_kind::adopted;
};

void say(const json& what) {
  std::cout << what.dump() + "\n" << std::flush;
}

/// The same file as the load's: each line is one write at its end.
line_writer writer_to(const std::string& path) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  return [fd, path](const std::string& line) {
    const auto whole = line + "\n";
    if (write(fd, whole.data(), whole.size()) != static_cast<ssize_t>(whole.size()))
      _exit(tools::complain(path + ": " + std::strerror(errno), tools::exit_failure));
  };
}

class worker {
public:
  worker(tools::client& node, const worker_args& args, bool strict, line_writer write,
         const std::string& address)
      : node_(node),
        args_(args),
        strict_(strict),
        write_(std::move(write)),
        own_network_(node.system(), address, beside_records("own-network")),
        contest_(node, args.author, write_),
        readers_(node, args.author, beside_records("shared-copy"),
                 writer_to(beside_records(args.author + ".feed"))) {}

  void run() {
    std::string line;
    while (std::getline(std::cin, line)) {
      const auto order = json::parse(line, nullptr, false);
      if (!order.is_object())
        continue;
      auto answer = take(order);
      answer["id"] = order.value("id", 0);
      say(answer);
    }
  }

private:
  [[nodiscard]] std::string beside_records(const std::string& name) const {
    return std::filesystem::path{args_.records}.replace_filename(name);
  }

  json take(const json& order) {
    const auto op = order.value("op", "");
    if (op == "go") {
      // It may be told again while it works.
      if (!std::exchange(working_, true))
        begin(order.value("first_entry", std::uint64_t{0}));
      return {{"ok", true}};
    }
    if (op == "rest" && std::exchange(working_, false)) {
      load_->stop();
      callers_->stop();
      teller_->stop();
      wallet_teller_->stop();
      contest_.stop();
    }
    if (op == "poison")
      send_poison(node_, std::chrono::nanoseconds{order["until_ns"].get<std::int64_t>()});
    if (op == "ballast")
      add_ballast(node_);
    if (op == "backlog") {
      json result{{"failed", json::array()}};
      drain_backlog_at_quota(node_, args_.records + ".backlog", write_,
                             std::chrono::milliseconds{order["patience_ms"].get<int>()}, result);
      return result;
    }
    if (op != "probe")
      return counts();
    auto result = probe(node_, order);
    if (result["failed"].empty())
      contest_.probe_observer(std::chrono::milliseconds{order["patience_ms"].get<int>()}, result);
    if (result["failed"].empty())
      audit_bank(node_, write_, std::chrono::milliseconds{order["patience_ms"].get<int>()}, result,
                 all_wallets(node_.api()));
    if (result["failed"].empty())
      run_trials(node_, args_.records + ".gate",
                 std::chrono::milliseconds{order["patience_ms"].get<int>()}, result);
    if (result["failed"].empty())
      readers_.probe(std::chrono::milliseconds{order["patience_ms"].get<int>()}, result);
    if (result["failed"].empty())
      own_network_.probe(std::chrono::milliseconds{order["patience_ms"].get<int>()}, result);
    return result;
  }

  void begin(std::uint64_t first_entry) {
    tools::load_options how;
    how.file = args_.records;
    how.author = args_.author;
    how.keys = args_.keys;
    how.owners = 5;
    how.own_key = "own-" + args_.author.substr(0, args_.author.find('.'));
    how.writers = 1;
    how.first_entry = first_entry;
    how.longest_work = std::chrono::milliseconds{120};
    how.rest = std::chrono::milliseconds{60};
    how.put_pause = std::chrono::milliseconds{100};
    how.pairs_percent = 20;
    how.deadline_percent = 25;
    how.deadline = std::chrono::milliseconds{1500};
    how.strict_percent = strict_ ? 30 : 0;
    how.shared_percent = 60;
    how.children = args_.children;
    load_ = std::make_unique<tools::steady_load>(node_, how);
    callers_ = std::make_unique<callers>(node_, 2, args_.names, std::chrono::milliseconds{80});
    teller_ = std::make_unique<teller>(node_, args_.author, write_);
    wallet_teller_ =
      std::make_unique<teller>(node_, args_.author + "w", write_, order_wallet_payment);
    contest_.start();
  }

  [[nodiscard]] json counts() const {
    if (!load_)
      return {{"busy", 0}};
    auto result = load_->counts();
    result["busy"] = result["busy"].get<int>() + callers_->busy() + teller_->busy()
                     + wallet_teller_->busy() + contest_.busy();
    result["failed"] = result["failed"].get<std::uint64_t>() + callers_->failed();
    result["calls"] = callers_->answered();
    return result;
  }

  tools::client& node_;
  const worker_args& args_;
  /// Strict owners want a data directory, which proves their end if no guardian can.
  const bool strict_;
  const line_writer write_;
  own_network own_network_;
  contest contest_;
  feed_readers readers_;
  bool working_ = false;
  std::unique_ptr<tools::steady_load> load_;
  std::unique_ptr<callers> callers_;
  std::unique_ptr<teller> teller_;
  std::unique_ptr<teller> wallet_teller_;
};

int run_worker(const worker_args& args) {
  const auto given = args.given.resolve(tools::stay::node, {});
  if (!given)
    return tools::complain(given.why(), tools::exit_usage);
  auto options = *given;
  const auto write = writer_to(args.records);
  tools::stall_watch stalls;
  stalls.every = std::chrono::milliseconds{1};
  stalls.tell = [write](std::chrono::nanoseconds from, std::chrono::nanoseconds until) {
    write("stall " + std::to_string(from.count()) + " " + std::to_string(until.count()));
  };
  if (!tools::stamp_until_death(args.stamp, stalls))
    return tools::complain(args.stamp + ": " + std::strerror(errno), tools::exit_unavailable);
  caf::error problem;
  const auto node = tools::client::join(options, problem, [&](auto& config) {
    add_singleton_type(config, write, args.children);
    add_trial_type(config);
    add_deadly_type(config, args.records);
    tools::add_bank(config);
    add_wallet_type(config);
  });
  if (!node)
    return tools::complain("cannot join: " + tools::why_not_joined(problem),
                           tools::exit_unavailable);
  say({{"ready", true}, {"pid", getpid()}});
  const auto address = options.listen.substr(0, options.listen.rfind(':'));
  worker{*node, args, !options.data_dir.empty(), write, address}.run();
  return tools::exit_ok;
}

} // namespace

void add_worker_command(CLI::App& app, int& status) {
  auto args = std::make_shared<worker_args>();
  auto* sub = app.add_subcommand("worker", "A node under load, driven by JSON lines on stdin");
  sub->group("");
  args->given.add_to(*sub, tools::stay::node);
  sub->add_option("--records", args->records, "where it writes what it was told")->required();
  sub->add_option("--stamp", args->stamp, "the file that its signs of life go into")->required();
  sub->add_option("--author", args->author, "what it puts")->required();
  sub->add_option("--keys", args->keys, "keys that all workers compete for");
  sub->add_option("--names", args->names, "singletons that they all call");
  sub->add_flag_callback(
    "--no-adopt", [args] { args->children = tools::child_kind::linked; }, "only link children");
  sub->callback([args, &status] { status = run_worker(*args); });
}

} // namespace paxtor::storm
