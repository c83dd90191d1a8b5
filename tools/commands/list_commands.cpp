/// `paxtor locks`, `names`, `entries` and `buckets`: what there is, a page at a time, so that a
/// million are no problem.

#include <algorithm>
#include <functional>
#include <iostream>

#include <CLI/CLI.hpp>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

/// One page of a table for people, and one question.
constexpr std::uint64_t page_size = 500;

struct list_args : query_args {
  list_options which;
  std::string bucket;
  std::uint64_t longest = 0;
};

/// Joins, asks `ask(self, which)` for one page after the other and calls `take(page)`, which
/// returns how many it has found.
template <class Page, class Ask, class Take>
void each_page(const list_args& args, std::chrono::milliseconds patience, const char* tool, Ask ask,
               Take take) {
  const auto node = join_for_command(args.given, tool);
  auto which = args.which;
  which.limit = page_size;
  which.deadline = patience;
  std::size_t found = 0;
  do {
    const auto page = ask_cluster<Page>(
      *node, patience, [&](caf::event_based_actor* self) { return ask(node->api(), self, which); });
    found += take(page);
    which.after = page.next;
    // Nobody reads on.
  } while (!which.after.empty() && std::cout.good());
  if (found == 0 && !args.given.json)
    mention(std::string{"no "} + tool + " found");
}

/// What there is on a page: JSON, one object a line, or a table for people. Nothing if it is empty.
void print_page(bool json, const std::function<nlohmann::json()>& objects,
                const std::function<table()>& rows) {
  if (json) {
    for (const auto& one : objects())
      std::cout << json_line(one) << '\n';
  } else if (const auto out = rows(); !out.empty()) {
    out.print(std::cout);
  }
  flush_output();
}

/// The tokens grow with the log, so the smallest is held for longest.
class longest_held {
public:
  explicit longest_held(std::size_t most) : most_(most) {}

  void take(const std::vector<lock_report>& page) {
    for (const auto& one : page)
      if (one.holder)
        found_.push_back(one);
    const auto by_age = [](const lock_report& x, const lock_report& y) {
      return x.holder->token < y.holder->token;
    };
    std::sort(found_.begin(), found_.end(), by_age);
    found_.resize(std::min(found_.size(), most_));
  }

  [[nodiscard]] const std::vector<lock_report>& found() const { return found_; }

private:
  std::size_t most_;
  std::vector<lock_report> found_;
};

void print_locks(const std::vector<lock_report>& all, bool json) {
  const auto rows = [&] {
    table out{{"KEY", "HELD BY", "NODE", ">FOR", ">WAITING"}};
    for (const auto& one : all) {
      const auto& holder = one.holder;
      out.add({one.key, holder ? name_of(*holder) : "(" + to_string(one.state) + ")",
               holder ? holder->node + (holder->session_open ? "" : " (gone)") : "-",
               holder ? show_age(holder->at) : "-",
               one.waiting_count > 0 ? std::to_string(one.waiting_count) : "-"});
      for (std::size_t i = 1; i < one.shared_by.size(); ++i) {
        const auto& other = one.shared_by[i];
        out.add({one.key, name_of(other), other.node + (other.session_open ? "" : " (gone)"),
                 show_age(other.at), ""});
      }
      if (const auto more = one.shared_count - one.shared_by.size(); more > 0)
        out.add({one.key, "(" + std::to_string(more) + " more)", "-", "-", ""});
    }
    return out;
  };
  print_page(
    json, [&] { return nlohmann::json(all); }, rows);
}

int run_locks(const list_args& args, std::chrono::milliseconds patience) {
  longest_held longest{args.longest};
  each_page<lock_list>(
    args, patience, "locks",
    [](const cluster& api, auto* self, const list_options& which) {
      return api.list_locks(self, which);
    },
    [&](const lock_list& page) {
      if (args.longest > 0)
        longest.take(page.locks);
      else
        print_locks(page.locks, args.given.json);
      return page.locks.size();
    });
  if (args.longest > 0)
    print_locks(longest.found(), args.given.json);
  return exit_ok;
}

int run_names(const list_args& args, std::chrono::milliseconds patience) {
  each_page<name_list>(
    args, patience, "names",
    [](const cluster& api, auto* self, const list_options& which) {
      return api.list_names(self, which);
    },
    [&](const name_list& page) {
      const auto rows = [&] {
        table out{{"NAME", "STATE", "TYPE", "NODE", ">FOR", "NOTE"}};
        for (const auto& one : page.names)
          out.add({one.name, to_string(one.state), one.type, show(one.node),
                   one.session != 0 ? show_age(one.at) : "-", one.note});
        return out;
      };
      print_page(
        args.given.json, [&] { return nlohmann::json(page.names); }, rows);
      return page.names.size();
    });
  return exit_ok;
}

int run_entries(const list_args& args, std::chrono::milliseconds patience) {
  each_page<entry_list>(
    args, patience, "entries",
    [&](const cluster& api, auto* self, const list_options& which) {
      return api.list_entries(self, args.bucket, which);
    },
    [&](const entry_list& page) {
      const auto rows = [&] {
        table out{{"KEY", "VALUE", "ENDS WITH"}};
        for (const auto& one : page.entries)
          out.add({one.key, one.value, one.owned_by ? show_owner(*one.owned_by) : "-"});
        return out;
      };
      print_page(
        args.given.json, [&] { return nlohmann::json(page)["entries"]; }, rows);
      return page.entries.size();
    });
  return exit_ok;
}

int run_buckets(const list_args& args, std::chrono::milliseconds patience) {
  each_page<bucket_list>(
    args, patience, "buckets",
    [](const cluster& api, auto* self, const list_options& which) {
      return api.list_buckets(self, which);
    },
    [&](const bucket_list& page) {
      const auto rows = [&] {
        table out{{"BUCKET", ">ENTRIES", ">SIZE"}};
        for (const auto& bucket : page.buckets)
          out.add({bucket.name, std::to_string(bucket.entries), show_size(bucket.bytes)});
        return out;
      };
      print_page(
        args.given.json, [&] { return nlohmann::json(page)["buckets"]; }, rows);
      return page.buckets.size();
    });
  return exit_ok;
}

constexpr const char* prefix_help =
  "only keys with this prefix: invoice matches invoice/7 and [\"invoice\",7]";

} // namespace

void add_list_commands(CLI::App& app, command_line& line) {
  {
    const auto [sub, args] =
      add_query(app, line, "locks", "List the locks that are held or waited for", run_locks);
    add_query_flags(*sub, *args);
    sub->add_option("PREFIX", args->which.prefix, prefix_help);
    sub->add_option("--node", args->which.node, "only locks that this node holds or waits for")
      ->type_name("NAME");
    sub->add_flag("--waited", args->which.waited, "only locks that have waiters");
    sub->add_option("--longest", args->longest, "only the N locks that have been held longest")
      ->type_name("N")
      ->check(CLI::Range(1, 100'000));
    sub->footer("Examples:\n"
                "  paxtor locks --waited\n"
                "  paxtor locks stock/ --longest 10\n"
                "`paxtor why KEY` shows the details of one lock.");
  }
  {
    const auto [sub, args] =
      add_query(app, line, "names", "List the singletons and their hosts", run_names);
    add_query_flags(*sub, *args);
    sub->add_option("PREFIX", args->which.prefix, prefix_help);
    sub->add_option("--node", args->which.node, "only singletons on this node")->type_name("NAME");
    sub->footer("Example:\n  paxtor names --node b");
  }
  {
    const auto [sub, args] =
      add_query(app, line, "entries", "List the entries of a bucket", run_entries);
    add_query_flags(*sub, *args);
    sub->add_option("BUCKET", args->bucket, "the bucket's name")->required();
    sub->add_option("PREFIX", args->which.prefix, prefix_help);
    sub->footer("Example:\n  paxtor entries settings");
  }
  {
    const auto [sub, args] =
      add_query(app, line, "buckets", "List the buckets, with their sizes", run_buckets);
    add_query_flags(*sub, *args);
    sub->add_option("PREFIX", args->which.prefix, "only buckets whose name begins with this");
    sub->footer("Example:\n  paxtor buckets");
  }
}

} // namespace paxtor::tools
