#include "tools/cli/command_line.hpp"

#include <algorithm>
#include <exception>
#include <iostream>

#include <CLI/CLI.hpp>

#include "actors/config/typed_input.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/wire/versions.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "net/caf/runtime/types.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/inherited.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

std::vector<std::string> names_of(const CLI::App& app) {
  std::vector<std::string> result;
  for (const auto* option : app.get_options()) {
    for (const auto& name : option->get_lnames())
      result.push_back("--" + name);
  }
  for (const auto* sub :
       app.get_subcommands([](const CLI::App* one) { return !one->get_group().empty(); }))
    result.push_back(sub->get_name());
  return result;
}

/// The innermost subcommand that was picked.
const CLI::App& picked(const CLI::App& app) {
  const auto subs = app.get_subcommands();
  return subs.empty() ? app : picked(*subs.front());
}

std::string full_name(const CLI::App& app) {
  return app.get_parent() == nullptr ? app.get_name()
                                     : full_name(*app.get_parent()) + " " + app.get_name();
}

int complain_usage(const CLI::App& app, const CLI::ParseError& err) {
  const auto& where = picked(app);
  std::string what = err.what();
  if (dynamic_cast<const CLI::ExtrasError*>(&err) != nullptr) {
    auto extra = remaining_words(app);
    const auto flag = std::find_if(extra.begin(), extra.end(),
                                   [](const auto& one) { return one.starts_with('-'); });
    // A flag that is not known takes its value along: the flag is the typo.
    if (flag != extra.end())
      std::iter_swap(extra.begin(), flag);
    if (!extra.empty()) {
      const auto word = extra.front().substr(0, extra.front().find('='));
      const auto near = nearest(word, names_of(where));
      const auto* kind = word.starts_with('-') ? "unknown option '"
                         : &where == &app      ? "unknown command '"
                                               : "unexpected '";
      what = kind + word + "'" + (near.empty() ? "" : "; did you mean '" + near + "'?");
      if (near == word)
        what = "'" + word + "' must come after '" + where.get_name() + "'";
      else if (near.empty() && where.get_name() == "lock")
        what += "; if it belongs to your command, write: paxtor lock KEY -- command " + word;
      else if (!word.starts_with('-') && word != extra.front())
        what = "unexpected '" + extra.front() + "'; separate the entries of a list with commas";
    }
  }
  for (auto& c : what) {
    if (c == '\n')
      c = ' ';
  }
  return complain(what + " (see " + full_name(where) + " --help)", exit_usage);
}

/// What is wrong with an argument FILE or DIR of the command; empty: nothing. The node's options
/// are checked where they are read, since they also come from variables and files.
std::string fault_of_paths(const CLI::App& command) {
  for (const auto* option : command.get_options()) {
    const auto kind = option->get_positional() ? option->get_name() : option->get_type_name();
    if ((kind != "FILE" && kind != "DIR") || option->get_group() == "Node")
      continue;
    for (const auto& path : option->results()) {
      if (const auto why = actors::path_fault(path); !why.empty())
        return option->get_name() + ": " + why;
    }
  }
  return {};
}

/// The versions of the formats that this build speaks and writes, as "wire 5-6 image 8 store 2".
std::string format_versions() {
  const auto wire = session::own_versions();
  return "wire " + std::to_string(wire.min)
         + (wire.max == wire.min ? "" : "-" + std::to_string(wire.max)) + " image "
         + std::to_string(registry::image_version) + " store "
         + std::to_string(storage::sqlite_store::format);
}

int run(const program& what, int argc, char** argv) {
  CLI::App app{what.description, what.name};
  app.set_version_flag("--version", what.name + " " + what.version + " (CAF "
                                      + std::to_string(net::caf_version / 10000) + "."
                                      + std::to_string(net::caf_version / 100 % 100) + "."
                                      + std::to_string(net::caf_version % 100) + ") "
                                      + format_versions());
  app.require_subcommand(0, 1);
  command_line line;
  line.first_word = argc > 1 ? argv[1] : "";
  app.footer(what.footer);
  what.fill(app, line);
  // What stands behind "--" is a command's own, whatever it looks like.
  int count = 1;
  for (; count < argc && std::string_view{argv[count]} != "--"; ++count) {
    const std::string word = argv[count];
    // CLI11 ends a subcommand here, and would drop the word.
    if (word == "++")
      return complain(R"(the argument ++ is reserved; write '"++"')", exit_usage);
    // As from --insecure=$UNSET. CLI11 would turn a flag on, and give an option the next word.
    if (word.starts_with("--") && word.find('=') == word.size() - 1)
      return complain("'" + word + "' has no value: write one, or leave the option out",
                      exit_usage);
  }
  line.has_tail = count < argc;
  for (int i = count + 1; i < argc; ++i)
    line.tail.emplace_back(argv[i]);
  try {
    parse_literally(app, {argv + std::min(argc, 1), argv + std::min(argc, count)});
  } catch (const CLI::ParseError& err) {
    if (err.get_exit_code() == 0)
      return app.exit(err);
    return complain_usage(app, err);
  }
  if (!line.chosen) {
    std::cerr << app.help();
    return exit_usage;
  }
  if (line.has_tail && picked(app).get_name() != "lock"
      && full_name(picked(app)) != "paxtor state repair")
    return complain(
      "only 'paxtor lock', 'paxtor run' and 'paxtor state repair' take a command after --",
      exit_usage);
  if (const auto why = fault_of_paths(picked(app)); !why.empty())
    return complain(why, exit_usage);
  try {
    return line.chosen();
  } catch (const failure& why) {
    return complain(why.what(), why.status);
  }
}

/// `status`, unless what was to be said could not be written (a full disk, a closed descriptor):
/// whoever reads it must not take silence for an answer.
int said(int status) {
  const auto& why = flush_output();
  return why.empty() ? status : complain(why, status == exit_ok ? exit_failure : status);
}

} // namespace

bool has_command(const CLI::App& app, const std::string& name) {
  return !app.get_subcommands([&name](const CLI::App* sub) { return sub->get_name() == name; })
            .empty();
}

int run_program(const program& what, int argc, char** argv) {
  // Before any file or socket is opened, and before any signal is handled.
  (void)inherited::at_start();
  end_without_memory();
  try {
    return said(run(what, argc, argv));
  } catch (const std::exception& err) {
    return complain(err.what(), exit_failure);
  }
}

} // namespace paxtor::tools
