// The commands that show what there is: locks, names, entries, top, watch.

#include <csignal>
#include <optional>
#include <sstream>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace list_test {

using namespace paxtor::test;

namespace {

/// What a command prints with --json, one object a line.
std::vector<nlohmann::json> objects(const outcome& of) {
  std::vector<nlohmann::json> result;
  std::istringstream in{of.out};
  for (std::string line; std::getline(in, line);)
    result.push_back(nlohmann::json::parse(line, nullptr, false));
  return result;
}

words keys_of(const std::vector<nlohmann::json>& all) {
  words result;
  for (const auto& one : all)
    result.push_back(one.at("key").dump());
  return result;
}

std::unique_ptr<process> hold(const three_nodes& nodes, const words& keys) {
  words args = keys;
  for (const auto* word : {"--", "sh", "-c", "echo held; exec cat"})
    args.emplace_back(word);
  auto holder = nodes.start("lock", args);
  REQUIRE(holder->read_line(in_time) == "held");
  return holder;
}

} // namespace

TEST_CASE("lists: who holds which locks, and who waits") {
  three_nodes nodes;
  const auto first = hold(nodes, {"stock/1", "stock/2"});
  const auto second = hold(nodes, {R"(["stock",7])", "other"});
  const auto waiter = nodes.start("lock", {"stock/2", "--", "true"});
  REQUIRE(eventually(in_time, [&] {
    return !objects(nodes.run("locks", {"--waited", "--json"})).empty();
  }));

  const auto all = nodes.run("locks", {"--json"});
  CHECK(keys_of(objects(all))
        == words{R"("other")", R"("stock/1")", R"("stock/2")", R"(["stock",7])"});
  CHECK(keys_of(objects(nodes.run("locks", {"stock", "--json"})))
        == words{R"("stock/1")", R"("stock/2")", R"(["stock",7])"});
  const auto waited = objects(nodes.run("locks", {"--waited", "--json"}));
  REQUIRE(keys_of(waited) == words{R"("stock/2")"});
  CHECK(waited[0]["waiting_count"] == 1);
  // Both keys came with one grant, before the others.
  const auto longest = keys_of(objects(nodes.run("locks", {"--longest", "2", "--json"})));
  CHECK(longest == words{R"("stock/1")", R"("stock/2")"});

  const auto node = waited[0]["holder"]["node"].get<std::string>();
  CHECK(keys_of(objects(nodes.run("locks", {"--node", node, "--json"})))
        == words{R"("stock/1")", R"("stock/2")"});
  const auto text = nodes.run("locks", {}).out;
  CHECK(contains(text, "HELD BY"));
  CHECK(contains(text, node));

  const auto top = nodes.run("top", {"--times", "1", "--every", "200ms"});
  CHECK(top.status == 0);
  CHECK(contains(top.out, "MOST WAITED FOR"));
  CHECK(contains(top.out, R"("stock/2")"));
  for (const auto& one : {&first, &second})
    (*one)->close_stdin();
  CHECK(waiter->wait(in_time) == 0);
  CHECK(first->wait(in_time) == 0);
  CHECK(second->wait(in_time) == 0);
}

TEST_CASE("lists: singletons and entries") {
  three_hosts nodes;
  for (const auto* name : {"cart/1", "cart/2", "till"})
    REQUIRE(nodes.run("whereis", {name, "--type", "counter"}).status == 0);
  const auto names = objects(nodes.run("names", {"cart/", "--json"}));
  REQUIRE(names.size() == 2);
  CHECK(names[0]["name"] == "cart/1");
  CHECK(names[0]["type"] == "counter");
  const auto node = names[0]["node"].get<std::string>();
  CHECK(contains(nodes.run("names", {"--node", node}).out, "cart/1"));
  CHECK(eventually(in_time, [&] {
    const auto top = nodes.run("top", {"--times", "1", "--every", "100ms"}).out;
    return contains(top, "BUSIEST KEY") && contains(top, "counter        3");
  }));

  CHECK(nodes.run("entries", {"none"}).out.empty());
  for (int i = 0; i < 3; ++i)
    REQUIRE(nodes.run("put", {"settings", "k" + std::to_string(i), std::to_string(i)}).status == 0);
  const auto entries = objects(nodes.run("entries", {"settings", "--json"}));
  CHECK(keys_of(entries) == words{R"("k0")", R"("k1")", R"("k2")"});
  CHECK(entries[1]["value"] == 1);
  CHECK(contains(nodes.run("entries", {"settings", "k2"}).out, R"("k2")"));
}

TEST_CASE("lists: top goes on until it is stopped, and leaves") {
  three_nodes nodes;
  const auto top = nodes.start("top", {"--every", "100ms"});
  // Two looks.
  for (int seen = 0; seen < 2;) {
    const auto line = top->read_line(in_time);
    REQUIRE(line);
    seen += contains(*line, "singletons") ? 1 : 0;
  }
  top->signal(SIGINT);
  CHECK(top->wait(in_time) == 128 + SIGINT);
  CHECK(eventually(in_time,
                   [&] { return nodes.run("members", {"--json"}).json()["members"].size() == 3; }));
  CHECK(nodes.run("top", {"--every", "1ms"}).status == 64);
}

TEST_CASE("lists: watch tells what happens until it is stopped, and leaves") {
  three_nodes nodes;
  const auto watch = nodes.start("watch", {"stock/"});
  std::optional<std::string> line;
  // What was before it had joined is no news to it.
  REQUIRE(eventually(in_time, [&] {
    CHECK(nodes.run("lock", {"stock/1", "--note", "a buyer", "--", "true"}).status == 0);
    line = watch->read_line(1s);
    return line.has_value();
  }));
  CHECK(contains(*line, R"("stock/1" is )"));
  CHECK(contains(*line, "a buyer"));
  // More than a pipe takes, and nobody reads.
  words many;
  for (int i = 0; i < 60; ++i)
    many.push_back("stock/" + std::string(700, 'x') + std::to_string(i));
  many.insert(many.end(), {"--", "true"});
  for (int i = 0; i < 3; ++i)
    CHECK(nodes.run("lock", many).status == 0);
  watch->signal(SIGINT);
  CHECK(watch->wait(in_time) == 128 + SIGINT);
  CHECK(eventually(in_time,
                   [&] { return nodes.run("members", {"--json"}).json()["members"].size() == 3; }));
}

} // namespace list_test
