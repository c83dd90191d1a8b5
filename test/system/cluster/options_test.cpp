// The table of a node's options, each through every door that leads to it.

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <limits>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <doctest/doctest.h>
#include <sys/resource.h>

#include <paxtor/config.hpp>
#include <paxtor/error.hpp>

#include "actors/config/option_table.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "test/actors/caf_help.hpp"
#include "test/system/cluster/support.hpp"
#include "tools/cli/settings.hpp"

namespace options_test {

using namespace paxtor;
using namespace std::chrono_literals;
using actors::option;
using nlohmann::json;

namespace {

/// Nothing as it is by default.
node_options unusual() {
  node_options x;
  x.cluster = "c1";
  x.name = "n1";
  x.listen = "127.0.0.1:7";
  x.advertise = "[::1]:8";
  x.http = "127.0.0.1:9";
  x.health = "0.0.0.0:10";
  x.http_hosts = {"paxtor.example", "2001:db8::1"};
  x.voters = {"a=127.0.0.1:1", "b=[::1]:2"};
  x.standby = true;
  x.alone = true;
  x.labels = {"disk=fast", "zone=1"};
  x.capacity = std::numeric_limits<std::int64_t>::max();
  x.ttl = 1500ms;
  x.join_timeout = 7min;
  x.data_dir = "/x/dir";
  x.memory = true;
  x.history = "2MiB";
  x.state_cache = "5MiB";
  x.disk_reserve = "7MiB";
  x.tls_certificate = "/x/certificate";
  x.tls_key = "/x/key";
  x.tls_ca = "/x/ca";
  x.tls_crl = "/x/crl";
  x.tls_names = false;
  x.require_operator = true;
  x.insecure = true;
  x.guardian = false;
  x.guardian_program = "/x/guardian";
  x.log_level = "trace";
  x.log_format = "json";
  x.http_calls = true;
  x.http_values = true;
  x.first_start = true;
  x.token_floor = 5000;
  x.drain_on_sigterm = 25s;
  x.handle_buffer = "3MiB";
  x.move_timeout = 2min;
  x.slow_request = 250ms;
  x.rebalance_after = 90s;
  x.shutdown_delay = 7s;
  x.min_ttl = 1s;
  x.max_ttl = 45s;
  return x;
}

/// Texts that no door may take. What is missing here takes every text.
const std::map<std::string_view, std::vector<std::string>> wrong{
  {"voters",
   {"a", "=h:1", "a=", "a=h", "a=h:99999", "a=h:1,a=h:2", "a,b=h:1", "a =h:1",
    R"({"a":"h:1","a":"h:2"})", R"(["a=h:1")"}},
  {"cluster", {std::string(201, 'x'), "c "}},
  {"name", {"a=b", "a,b", " a", "a\xc2\x9b[2J", std::string(201, 'x')}},
  {"listen", {"here", "h:65536"}},
  {"advertise", {"here"}},
  {"http", {"here", "h:65536"}},
  {"health", {"here", "h:0"}},
  {"http_hosts", {"h:80", "https://h", "*", "a/b", "h,h"}},
  {"http_calls", {"perhaps"}},
  {"http_values", {"perhaps"}},
  {"standby", {"perhaps"}},
  {"alone", {"perhaps"}},
  {"labels", {"fast", "a=1,a=2", "a =1", "a=" + std::string(1100, 'x'), "paxtor.votes=no"}},
  {"capacity", {"-1", "many", "18446744073709551616"}},
  {"handle_buffer", {"much", "off", "1KiB", "5GiB"}},
  {"slow_request", {"25h", "-1s", "soon"}},
  {"rebalance_after", {"25h", "-1s", "soon"}},
  {"shutdown_delay", {"61min", "-1s", "soon"}},
  {"move_timeout", {"99ms", "25h", "soon"}},
  {"ttl", {"299ms", "61s", "soon"}},
  {"min_ttl", {"-1s", "61s", "soon"}},
  {"max_ttl", {"-1s", "61s", "soon"}},
  {"join_timeout", {"8761h", "-1s", "soon"}},
  {"memory", {"perhaps"}},
  {"history", {"much", "1KiB", "65GiB"}},
  {"state_cache", {"much", "off", "1KiB", "65GiB"}},
  {"disk_reserve", {"much", "1KiB", "1048577GiB"}},
  {"tls_names", {"perhaps"}},
  {"require_operator", {"perhaps"}},
  {"insecure", {"perhaps", "2", "enable"}},
  {"guardian", {"perhaps"}},
  {"log_level", {"loud"}},
  {"log_format", {"xml"}},
  {"first_start", {"perhaps"}},
  {"token_floor", {"-1", "many"}},
  {"drain_on_sigterm", {"25h", "-1s", "soon"}},
};

const std::vector<std::string> wrong_paths{"~/data",   "$HOME/data", "/x/${NAME}", "/x/$(POD)",
                                           "/x/data ", "/x/a\tb",    "'/x/data'"};

/// What a door made of one option: the node's, or the complaint.
struct outcome {
  node_options options;
  std::string why;
};

/// What is given to all of them: the program wants voters.
node_options given() {
  node_options result;
  result.voters = {"v=127.0.0.1:9"};
  return result;
}

/// `group`: what CAF's config file says of Paxtor.
outcome from_caf(const std::vector<std::string>& args, const std::string& group,
                 const node_options& defaults) {
  struct config : caf::actor_system_config {
    explicit config(const node_options& x) { paxtor::load(*this, x); }
  } cfg{defaults};
  std::istringstream text{::test::config_file(group)};
  REQUIRE(!cfg.parse(args, text));
  auto got = options_of(cfg);
  if (got)
    return {*got, {}};
  const auto why = describe(got.error());
  return {{}, why.substr(why.find(": ") + 2)};
}

outcome from_program(const tools::settings& from, tools::stay kind = tools::stay::node) {
  const auto resolved = from.resolve(kind, given());
  return {resolved ? *resolved : given(), resolved.why()};
}

std::string as_text(const json& value) {
  std::string result;
  if (!value.is_array())
    return value.is_string() ? value.get<std::string>() : value.dump();
  for (const auto& item : value)
    result += (result.empty() ? "" : ",") + item.get<std::string>();
  return result;
}

std::string variable(const option& one) {
  return one.variable();
}

struct door {
  /// How an error names the option here.
  std::string (*origin)(const option&);
  outcome (*set)(const option&, const json&);
};

std::string in_caf(const option& one) {
  return "paxtor." + one.dashed();
}

std::string flag(const option& one) {
  return "--" + one.dashed();
}

outcome through_code(const option& one, const json& value) {
  auto defaults = given();
  // A value that is out of bounds is set all the same, as it would be in code.
  (void)one.read(value, defaults);
  return from_caf({}, {}, defaults);
}

outcome through_caf_flag(const option& one, const json& value) {
  return from_caf({"--paxtor." + one.dashed() + (one.is_flag() ? "" : "=" + as_text(value))}, {},
                  given());
}

outcome through_caf_file(const option& one, const json& value) {
  return from_caf({}, "" + one.dashed() + "=" + value.dump() + "\n", given());
}

outcome through_caf_variable(const option& one, const json& value) {
  ::setenv(variable(one).c_str(), as_text(value).c_str(), 1);
  // What is given in code counts more.
  auto result = from_caf({}, {}, one.name == "voters" ? node_options{} : given());
  ::unsetenv(variable(one).c_str());
  return result;
}

outcome through_flag(const option& one, const json& value) {
  CLI::App app;
  tools::settings settings;
  settings.add_to(app, tools::stay::node);
  app.parse(std::vector{flag(one) + (one.is_flag() && value == true ? "" : "=" + as_text(value))});
  return from_program(settings);
}

outcome through_variable(const option& one, const json& value) {
  ::setenv(variable(one).c_str(), as_text(value).c_str(), 1);
  auto result = from_program({});
  ::unsetenv(variable(one).c_str());
  return result;
}

const std::string& json_file() {
  static const paxtor::test::scratch dir;
  static const auto path = dir.file("paxtor.json");
  return path;
}

outcome through_json(const option& one, const json& value) {
  std::ofstream{json_file()} << json{{std::string{one.name}, value}};
  tools::settings settings;
  settings.config_file = json_file();
  return from_program(settings);
}

const std::map<std::string, door> doors{
  {"C++", {in_caf, through_code}},
  {"CAF's command line", {in_caf, through_caf_flag}},
  {"CAF's config file", {in_caf, through_caf_file}},
  {"variable of a program of CAF", {variable, through_caf_variable}},
  {"flag", {flag, through_flag}},
  {"variable", {variable, through_variable}},
  {"JSON file",
   {[](const option& one) { return json_file() + ":1: \"" + std::string{one.name} + '"'; },
    through_json}},
};

/// The table of docs/reference/options.md.
std::string page_table() {
  std::string table =
    "| option | value | default | `paxtor node` | `paxtor lock` | other commands | what |\n"
    "| --- | --- | --- | --- | --- | --- | --- |\n";
  for (const auto& one : actors::all_options()) {
    const std::string form{one.is_flag() ? "" : one.form == "on|off" ? "on, off" : one.form};
    table += "| `" + std::string{one.name} + "` | " + form + " | " + std::string{one.usual.library};
    for (const auto kind : {tools::stay::node, tools::stay::owner, tools::stay::command}) {
      const std::string own{one.usual.of(kind)};
      table += " | "
               + (kind > one.scope           ? ""
                  : own == one.usual.library ? "yes"
                                             : "**" + own + "**");
    }
    table += " | " + one.explain({}) + " |\n";
  }
  return table;
}

} // namespace

TEST_CASE("options: a node may open as many files as its links can need") {
  const paxtor::test::marked mark;
  const auto node =
    mark.start_under({"prlimit", "--nofile=1024:"},
                     {"node", "--name", "a", "--voters", "a=127.0.0.1:0", "--memory", "--json"});
  REQUIRE(node->read_json(paxtor::test::in_time));
  rlimit files{};
  REQUIRE(::prlimit(node->pid(), RLIMIT_NOFILE, nullptr, &files) == 0);
  CHECK(files.rlim_cur == std::min<rlim_t>(files.rlim_max, 5 * 4096));
  node->signal(SIGTERM);
  CHECK(node->wait(paxtor::test::in_time) == 0);
}

TEST_CASE("options: each is set through every door, and read back equal") {
  const auto sample = unusual();
  for (const auto& one : actors::all_options()) {
    auto expected = given();
    std::visit([&](auto member) { expected.*member = sample.*member; }, one.where);
    INFO(std::string{one.name});
    // Also fails for an option that `unusual` forgets.
    REQUIRE(expected != given());
    for (const auto& [name, door] : doors) {
      const auto got = door.set(one, one.write(sample));
      CHECK_MESSAGE(got.why.empty(), name << ": " << got.why);
      CHECK_MESSAGE(got.options == expected, name);
    }
  }
}

TEST_CASE("options: what is wrong is refused at every door, with the same words") {
  for (const auto& one : actors::all_options()) {
    const bool any_text = one.fault == nullptr && one.write({}).is_string() && one.write({}) == "";
    REQUIRE_MESSAGE(any_text != wrong.contains(one.name), std::string{one.name});
    if (any_text && !one.is_path())
      continue;
    for (const auto& text : any_text ? wrong_paths : wrong.at(one.name)) {
      node_options bad = given();
      const auto why = one.read(text, bad);
      CHECK_MESSAGE(!why.empty(), text);
      for (const auto& [name, door] : doors) {
        // CAF reads a flag's value itself; and a text of the wrong type can not be set in code.
        if ((one.is_flag() && name == "CAF's command line")
            || (name == "C++" && one.check(bad).empty()))
          continue;
        const auto got = door.set(one, text);
        CHECK_MESSAGE(got.why == door.origin(one) + ": " + why, name);
      }
    }
  }
}

TEST_CASE("options: require_operator can be turned off, which differs from leaving it out") {
  const auto& one = *actors::find_option("require_operator");
  for (const auto& [name, door] : doors) {
    // CAF's flags take no value.
    if (name == "CAF's command line")
      continue;
    CHECK_MESSAGE(!door.set(one, false).options.require_operator.value_or(true), name);
    CHECK_MESSAGE(door.set(one, "auto").options == given(), name);
  }
  node_options options{.require_operator = true};
  const bool is_on = options.require_operator;
  CHECK((is_on && options.require_operator == true));
  options.require_operator = false;
  CHECK((!options.require_operator && options.require_operator != true));
}

TEST_CASE("options: lists take the separators that people use, and values a line end") {
  struct sample {
    const char* name;
    const char* text;
    json value;
  };
  const auto voters = json::array({"a=h:1", "b=[::1]:2"});
  const auto labels = json::array({"disk=ssd", "zone=1"});
  const std::vector<sample> samples{
    {"voters", "a=h:1 b=[::1]:2", voters},
    {"voters", "a=h:1\r\nb=[::1]:2\r\n", voters},
    {"voters", "a=h:1;b=[::1]:2", voters},
    {"voters", " a=h:1,\n\tb=[::1]:2,", voters},
    {"voters", "my node=h:1", json::array({"my node=h:1"})},
    {"labels", "disk=ssd zone=1", labels},
    {"labels", "disk=ssd; zone=1", labels},
    {"labels", "rack=row 3 zone=1", json::array({"rack=row 3", "zone=1"})},
    {"labels", "run=x --fast=1", json::array({"run=x --fast=1"})},
    {"labels", R"(["query=a=1 b=2"])", json::array({"query=a=1 b=2"})},
    {"http_hosts", "a.example b.example", json::array({"a.example", "b.example"})},
    {"data_dir", "/x/data\r", "/x/data"},
    {"name", "a\r", "a"},
    {"ttl", "5s\n", "5s"},
    {"insecure", "True\r", true},
  };
  for (const auto& [name, text, value] : samples) {
    const auto& one = *actors::find_option(name);
    for (const auto set : {through_flag, through_variable, through_caf_variable, through_json}) {
      const auto got = set(one, text);
      INFO(std::string{text}, got.why);
      CHECK(one.write(got.options).dump() == value.dump());
    }
  }
}

TEST_CASE("options: a directory that has an odd name already stays in use") {
  const paxtor::test::scratch dir;
  for (const auto* name : {"data\r", "data "}) {
    std::filesystem::create_directory(dir.file(name));
    CHECK(through_variable(*actors::find_option("data_dir"), dir.file(name)).options.data_dir
          == dir.file(name));
  }
}

TEST_CASE("options: in a program of CAF a variable counts least") {
  ::setenv("PAXTOR_CLUSTER", "variable", 1);
  ::setenv("PAXTOR_TTL", "soon", 1);
  node_options code;
  code.cluster = "code";
  code.ttl = 2s;
  CHECK(from_caf({}, {}, code).options == code);
  CHECK(from_caf({"--paxtor.cluster=flag"}, {}, code).options.cluster == "flag");
  CHECK(from_caf({}, "cluster=\"file\"\nttl=\"2s\"\n", {}).options.cluster == "file");
  CHECK_FALSE(from_caf({}, {}, {}).why.empty());
  ::unsetenv("PAXTOR_TTL");
  CHECK(from_caf({}, {}, {}).options.cluster == "variable");
  ::unsetenv("PAXTOR_CLUSTER");
}

TEST_CASE("options: the hint for a wrong key in CAF's file is a key that works there") {
  for (const std::string key : {"data_dir", "data-dri"})
    CHECK(from_caf({}, key + "=\"x\"\n", {}).why
          == "there is no option paxtor." + key + ": did you mean \"data-dir\"?");
}

TEST_CASE("options: nothing given, nothing changed") {
  CHECK(from_caf({}, {}, {}).options == node_options{});
  CHECK(from_program({}).options == given());
  CHECK(node_options{}.ttl == session::lease_options{}.ttl);
  for (const auto& one : actors::all_options())
    CHECK_MESSAGE(one.check({}).empty(), std::string{one.name});
}

TEST_CASE("options: node_options shows the table's defaults") {
  for (const auto& one : actors::all_options()) {
    const auto shown = one.write({});
    const std::string usual{one.usual.library};
    INFO(std::string{one.name});
    CHECK((shown.is_boolean() ? (shown == true ? "on" : "off") : as_text(shown)) == usual);
  }
}

TEST_CASE("options: the program starts from the table's defaults, and its help names them") {
  node_options node;
  node.join_timeout = 5min;
  CHECK(actors::default_options(tools::stay::node) == node);
  node_options owner;
  owner.join_timeout = 5s;
  owner.log_level = "off";
  CHECK(actors::default_options(tools::stay::owner) == owner);
  auto command = owner;
  command.guardian = false;
  CHECK(actors::default_options(tools::stay::command) == command);
  const paxtor::test::marked mark;
  CHECK(paxtor::test::contains(mark.run({"node", "--help"}).out, "(default: 5min)"));
  CHECK(paxtor::test::contains(mark.run({"status", "--help"}).out, "(default: 5s)"));
}

TEST_CASE("options: the page has the table") {
  std::ifstream page{PAXTOR_ROOT "/docs/reference/options.md"};
  std::string found;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with('|'))
      found += line + '\n';
  }
  const bool same = found == page_table();
  CHECK_MESSAGE(same, "put this table into docs/reference/options.md:\n" << page_table());
}

TEST_CASE("options: a command leaves what is the node's of this machine alone") {
  for (const auto* name : {"name", "listen", "advertise", "labels", "capacity"}) {
    const auto& one = *actors::find_option(name);
    const auto value = one.write(unusual());
    std::ofstream{json_file()} << json{{name, value}};
    ::setenv(variable(one).c_str(), as_text(value).c_str(), 1);
    tools::settings settings;
    settings.config_file = json_file();
    CHECK_MESSAGE(from_program(settings, tools::stay::command).options == given(), name);
    CHECK_MESSAGE(from_program(settings).options != given(), name);
    ::unsetenv(variable(one).c_str());
  }
}

} // namespace options_test
