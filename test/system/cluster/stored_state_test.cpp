// Voters with more saved state than cache, as real processes: catch-up, restarts, backups, damage.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>
#include <tuple>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace stored_state_test {

using namespace paxtor::test;

namespace {

const words small_cache{"--state-cache", "1MiB", "--first-start", "--log-level", "info"};
constexpr int keys = 1500;

std::string must(const outcome& result) {
  REQUIRE_MESSAGE(result.status == 0, result.err);
  return result.out;
}

/// Saves 2 kB for each key.
void import_all(const kept_nodes& nodes, char letter) {
  for (int first = 0; first < keys; first += 500) {
    std::string lines;
    for (int i = first; i < first + 500; ++i)
      lines += R"({"kind":"singleton","key":)" + std::to_string(i)
               + R"(,"type":"t","schema":1,"value":")" + std::string(2000, letter) + "\"}\n";
    must(nodes.mark.run({"state", "import", nodes.files.write("in.jsonl", lines), "--overwrite",
                         "--voters", nodes.voters}));
  }
}

/// Runs a script in which `paxtor` is the program.
outcome shell(const kept_nodes& nodes, const std::string& script) {
  auto child = nodes.mark.start_under(
    {"/bin/bash", "-o", "pipefail", "-c", "paxtor() { \"$0\" \"$@\"; }; " + script}, {});
  outcome result;
  result.status = child->wait(in_time).value_or(-1);
  result.err = child->read_errors(100ms);
  return result;
}

/// The lines of an export, without its first one, which has the time.
std::string exported(const kept_nodes& nodes, const words& source) {
  must(shell(nodes, "paxtor state export " + source.at(0) + " " + source.at(1) + " >"
                      + nodes.files.file("out.jsonl")));
  const auto text = nodes.files.read("out.jsonl");
  return text.substr(text.find('\n') + 1);
}

void end(kept_nodes& nodes, const std::string& name, int signal) {
  nodes.running[name]->signal(signal);
  REQUIRE(nodes.running[name]->wait(in_time));
}

void restart_all(kept_nodes& nodes) {
  for (const auto& name : nodes.names)
    nodes.begin(name);
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
}

/// Changes one byte in the first value after this share of the file, or wipes its whole page.
void damage_a_row(const kept_nodes& nodes, const std::string& name, std::size_t percent = 50,
                  bool whole_page = false) {
  constexpr std::size_t page_bytes = 4096;
  const auto path = nodes.dir(name) + "/state.db";
  std::string bytes(std::filesystem::file_size(path), '\0');
  std::fstream file{path, std::ios::binary | std::ios::in | std::ios::out};
  file.read(bytes.data(), std::ssize(bytes));
  const auto at = bytes.find(std::string(1000, 'g'), bytes.size() * percent / 100);
  REQUIRE(at != std::string::npos);
  if (whole_page)
    file.seekp(static_cast<std::streamoff>(at - at % page_bytes)) << std::string(page_bytes, '\0');
  else
    file.seekp(static_cast<std::streamoff>(at + 500)).put('h');
}

/// The export of the cluster when this voter leads.
std::string exported_by(const kept_nodes& nodes, const std::string& name) {
  REQUIRE(eventually(in_time, [&] {
    return nodes.run("members", {"move-leader", name}).status == 0;
  }));
  return exported(nodes, {"--voters", nodes.voters});
}

} // namespace

TEST_CASE("stored state: a blank voter copies it, and it survives kill -9 of all voters") {
  kept_nodes nodes{small_cache};
  import_all(nodes, 'a');
  // More than the log keeps below a snapshot, so a blank voter cannot catch up by the log.
  for (const char letter : {'b', 'c', 'd', 'e', 'f', 'g'})
    import_all(nodes, letter);
  end(nodes, "c", SIGKILL);
  std::filesystem::remove_all(nodes.dir("c"));
  nodes.begin("c");
  must(nodes.mark.run({"state", "erase", "7", "--voters", nodes.voters}));
  const auto expected = exported(nodes, {"--voters", nodes.voters});
  REQUIRE(contains(expected, R"("key":1499,)"));
  REQUIRE_FALSE(contains(expected, R"("key":7,)"));
  CHECK((exported_by(nodes, "c") == expected));

  for (const auto& name : nodes.names)
    end(nodes, name, SIGKILL);
  CHECK(contains(nodes.running["c"]->read_errors(1s), "copying all saved state"));
  CHECK((exported(nodes, {"--from", nodes.dir("c")}) == expected));
  restart_all(nodes);
  CHECK((exported(nodes, {"--voters", nodes.voters}) == expected));
}

TEST_CASE("stored state: a backup goes through pipes, and restores all of it") {
  kept_nodes nodes{small_cache};
  import_all(nodes, 'a');
  const auto expected = exported(nodes, {"--voters", nodes.voters});
  const auto file = nodes.files.file("backup");
  const auto saved = nodes.mark.run({"snapshot", "save", file, "--json", "--voters", nodes.voters});
  REQUIRE_MESSAGE(saved.status == 0, saved.err);
  CHECK(saved.json()["format"] == 2);
  CHECK(saved.json()["states"] == keys);
  CHECK(nodes.mark.run({"snapshot", "inspect", file, "--json"}).json() == saved.json());
  CHECK((exported(nodes, {"--from", file}) == expected));

  must(
    shell(nodes, "paxtor snapshot save - --voters " + nodes.voters + " | gzip >" + file + ".gz"));
  for (const auto& name : nodes.names) {
    end(nodes, name, SIGKILL);
    std::filesystem::remove_all(nodes.dir(name));
  }
  const auto cut = shell(nodes, "head -c 1000000 " + file
                                  + " | paxtor snapshot restore - --data-dir " + nodes.dir("a"));
  CHECK(cut.status == 1);
  CHECK(contains(cut.err, "is truncated"));
  CHECK_FALSE(std::filesystem::exists(nodes.dir("a") + "/state.db"));
  for (const auto& name : nodes.names)
    must(shell(nodes,
               "zcat " + file + ".gz | paxtor snapshot restore - --data-dir " + nodes.dir(name)));
  restart_all(nodes);
  CHECK((exported(nodes, {"--voters", nodes.voters}) == expected));
}

TEST_CASE("stored state: force-new-cluster keeps it, and a sole voter needs its state.db") {
  kept_nodes nodes{small_cache};
  import_all(nodes, 'a');
  const auto expected = exported(nodes, {"--voters", nodes.voters});
  for (const auto& name : nodes.names)
    end(nodes, name, SIGTERM);

  const auto store = nodes.mark.run({"store", "inspect", nodes.dir("a"), "--json"}).json();
  must(nodes.mark.run({"store", "force-new-cluster", nodes.dir("a"), "--yes-i-lose-data",
                       store.at("cluster").at("id")}));
  nodes.voters = nodes.voters.substr(0, nodes.voters.find(','));
  nodes.begin("a");
  nodes.wait_ready("a");
  CHECK((exported(nodes, {"--voters", nodes.voters}) == expected));

  end(nodes, "a", SIGTERM);
  std::filesystem::remove(nodes.dir("a") + "/state.db");
  nodes.begin("a");
  CHECK(nodes.running["a"]->wait(in_time) == 69);
  CHECK(contains(nodes.running["a"]->read_errors(1s), "state.db, which has the saved state"));
}

TEST_CASE("stored state: a voter finds a damaged row that nobody reads, and is repaired") {
  kept_nodes nodes{small_cache};
  for (const char letter : {'a', 'b', 'c', 'd', 'e', 'f', 'g'})
    import_all(nodes, letter);
  const auto expected = exported(nodes, {"--voters", nodes.voters});
  const auto ids = [&nodes] {
    words all;
    for (const auto& voter : nodes.run("members", {"--json"}).json().at("voters"))
      all.push_back(voter.at("voter"));
    return all;
  };
  const auto before = ids();
  end(nodes, "c", SIGTERM);
  const auto inspect = [&nodes](const std::string& name) {
    return nodes.mark.run({"store", "inspect", nodes.dir(name), "--json"});
  };
  const auto intact = inspect("c");
  CHECK_MESSAGE(intact.status == 0, intact.err);
  CHECK(intact.json()["state"]["rows"] == keys);
  damage_a_row(nodes, "c");
  const auto damaged = inspect("c");
  CHECK(damaged.status == 1);
  CHECK(contains(damaged.json()["damages"].dump(), "does not match its checksum"));
  nodes.begin("c");
  CHECK(nodes.running["c"]->wait(in_time) == 70);
  CHECK(contains(nodes.running["c"]->read_errors(1s), "does not match its checksum"));
  nodes.begin("c");
  CHECK((exported_by(nodes, "c") == expected));
  CHECK_FALSE(std::filesystem::exists(nodes.dir("c") + "/damaged"));

  // A missing file is repaired too, also when all voters start at once.
  for (const auto& name : nodes.names)
    end(nodes, name, SIGKILL);
  std::filesystem::remove(nodes.dir("b") + "/state.db");
  must(inspect("a"));
  CHECK(contains(inspect("b").err, "state.db, which has the saved state, is missing"));
  restart_all(nodes);
  CHECK((exported_by(nodes, "b") == expected));
  CHECK(ids() == before);
}

TEST_CASE("stored state: the exports of damaged voters fill each other's gaps") {
  kept_nodes nodes{small_cache};
  import_all(nodes, 'g');
  // Other keys follow, until no snapshot has a copy of the first ones.
  for (const auto* key : {"1", "2", "3", "4"}) {
    const auto line =
      R"({"kind":"lock","value":")" + std::string(300'000, 'x') + R"(","key":)" + key + "}";
    must(nodes.mark.run(
      {"state", "import", nodes.files.write("in.jsonl", line), "--voters", nodes.voters}));
  }
  // A leader has all saves.
  std::ignore = exported_by(nodes, "a");
  std::ignore = exported_by(nodes, "b");
  const auto expected = nodes.files.lines("out.jsonl");
  for (const auto& name : nodes.names)
    end(nodes, name, SIGTERM);
  damage_a_row(nodes, "a", 2);
  damage_a_row(nodes, "b", 10, true);
  REQUIRE(nodes.mark.run({"store", "inspect", nodes.dir("a")}).status == 1);
  // Voter a finds its damage, sets its file aside, and waits for a repair.
  nodes.begin("a");
  nodes.begin("c");
  REQUIRE(nodes.running["a"]->wait(in_time) == 70);
  end(nodes, "c", SIGKILL);
  nodes.begin("a");
  REQUIRE(eventually(in_time, [&] {
    return std::filesystem::exists(nodes.dir("a") + "/damaged/state.db")
           && std::filesystem::exists(nodes.dir("a") + "/state.db");
  }));
  end(nodes, "a", SIGKILL);

  std::set<std::string> salvaged;
  for (const auto* name : {"a", "b"}) {
    const auto command =
      "paxtor state export >" + nodes.files.file("out.jsonl") + " --from " + nodes.dir(name);
    CHECK(shell(nodes, command).status != 0);
    const auto result = shell(nodes, command + " --skip-damaged");
    must(result);
    CHECK_MESSAGE(contains(result.err, "warning: 1 of "), result.err);
    const auto lines = nodes.files.lines("out.jsonl");
    REQUIRE(lines.size() == expected.size() - 1);
    salvaged.insert(lines.begin() + 1, lines.end() - 1);
  }
  CHECK((salvaged == std::set<std::string>{expected.begin() + 1, expected.end() - 1}));
}

TEST_CASE("stored state: while one voter's disk is below its reserve, only growth is refused") {
  kept_nodes nodes{small_cache};
  const auto save = [&nodes](const std::string& key, const std::string& text) {
    return nodes.run("lock",
                     {key, "--state", "--", "sh", "-c", "printf " + text + " > \"$PAXTOR_STATE\""});
  };
  const auto warns = [&nodes] {
    return contains(nodes.run("status", {}).out, "the disk of voter c has only");
  };
  must(save("old", "12"));
  CHECK_FALSE(warns());
  end(nodes, "c", SIGTERM);
  nodes.flags.insert(nodes.flags.end(), {"--disk-reserve", "1048576GiB"});
  nodes.begin("c");
  REQUIRE(eventually(in_time, warns));
  std::size_t length = 2;
  CHECK(eventually(in_time, [&] {
    return contains(save("old", std::string(++length, '1')).err, "disk is nearly full");
  }));
  must(save("old", "1"));
  CHECK(save("new", "1").status != 0);
  must(nodes.run("lock", {"other", "--", "true"}));
  end(nodes, "c", SIGTERM);
  CHECK(eventually(in_time, [&] { return save("new", "1").status == 0; }));
}

} // namespace stored_state_test
