#include "test/system/cluster/kept_nodes.hpp"

#include <algorithm>

#include <doctest/doctest.h>

namespace paxtor::test {

kept_nodes::kept_nodes(words more, std::string what, std::map<std::string, std::string> other_dirs,
                       std::string program)
    : flags(std::move(more)),
      command(std::move(what)),
      elsewhere(std::move(other_dirs)),
      usual_program(std::move(program)) {
  voters = tools::address_book{}.voters(names);
  for (const auto& name : names)
    begin(name);
  for (const auto& name : names)
    wait_ready(name);
}

words kept_nodes::with_ttl(words rest) const {
  // The voters allow no longer ttl than their own.
  if (const auto ttl = std::ranges::find(flags, "--ttl");
      ttl != flags.end() && std::ranges::count(rest, "--ttl") == 0)
    rest.insert(rest.begin(), ttl, ttl + 2);
  return rest;
}

words kept_nodes::args(const std::string& what, const words& rest) const {
  auto all = with_ttl(rest);
  all.insert(all.begin(), {what, "--voters", voters});
  return all;
}

std::string kept_nodes::dir(const std::string& name) const {
  const auto found = elsewhere.find(name);
  return found != elsewhere.end() ? found->second : files.file(name);
}

void kept_nodes::begin(const std::string& name, const std::string& program,
                       const words& variables) {
  running[name] = mark.launch(
    {program.empty() ? usual_program : program, command, name, voters, dir(name), flags},
    variables);
}

void kept_nodes::wait_ready(const std::string& name) {
  auto ready = await_ready(*running[name], name, in_time);
  if (command == "node")
    CHECK(ready["role"] == "voter");
}

std::unique_ptr<process> kept_nodes::client(const std::string& name, const words& more,
                                            const std::string& program) const {
  return mark.client(name, voters, with_ttl(more), program);
}

} // namespace paxtor::test
