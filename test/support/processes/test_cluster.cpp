#include "test/support/processes/test_cluster.hpp"

#include <stdexcept>

#include <sys/prctl.h>

#include "test/support/processes/launcher.hpp"
#include "tools/lock_runner/descendants.hpp"

namespace paxtor::tools {

int test_member::order(nlohmann::json what) {
  what["id"] = next_id_;
  child_->write_json(what);
  return next_id_++;
}

nlohmann::json test_member::answer(int id, milliseconds patience) {
  for (auto i = early_.begin(); i != early_.end(); ++i) {
    if ((*i)["id"] == id) {
      auto result = *i;
      early_.erase(i);
      return result;
    }
  }
  const auto deadline = clock::now() + patience;
  while (auto line = child_->read_json(std::chrono::ceil<milliseconds>(deadline - clock::now()))) {
    if (line->value("id", -1) == id)
      return *line;
    early_.push_back(std::move(*line));
  }
  return nullptr;
}

void test_member::require_ready(milliseconds patience) {
  await_ready(*child_, name, patience);
}

test_cluster::test_cluster(const std::vector<std::string>& names,
                           const std::vector<std::string>& flags, int printer_fd,
                           const std::string& store_under, const address_proxy& proxy)
    : flags_(flags), printer_fd_(printer_fd) {
  if (!store_under.empty())
    store_.emplace(store_under, "paxtor-bench");
  // A guardian whose node was killed becomes a child of this process.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  // A port that was free a moment ago may be taken now: try others.
  for (int attempts_left = 2;; --attempts_left) {
    try {
      start(names, proxy);
      return;
    } catch (const std::runtime_error&) {
      if (attempts_left == 0)
        throw;
      members_.clear();
    }
  }
}

test_cluster::~test_cluster() {
  members_.clear();
  descendants{}.kill_all();
}

void test_cluster::start(const std::vector<std::string>& names, const address_proxy& proxy) {
  address_book listening;
  address_book dialed;
  for (const auto& name : names)
    dialed.set(name, proxy ? proxy(listening.of(name)) : listening.of(name));
  voters_ = dialed.voters(names);
  for (const auto& name : names)
    members_.push_back(spawn(name, dialed.of(name),
                             {"--listen", listening.of(name), "--advertise", dialed.of(name)},
                             data_dir(name)));
  for (const auto& member : members_)
    member->require_ready(std::chrono::seconds{20});
}

std::unique_ptr<test_member> test_cluster::spawn(const std::string& name,
                                                 const std::string& address,
                                                 const std::vector<std::string>& more,
                                                 const std::string& directory) {
  node_launch node{own_program(), "demo-node", name, voters_, directory, flags_};
  node.flags.insert(node.flags.end(), more.begin(), more.end());
  process_options options;
  options.pipe_stdin = true;
  options.extra_fd = printer_fd_;
  return std::make_unique<test_member>(name, address, launch(node, options));
}

test_member& test_cluster::add_client(const std::string& name,
                                      const std::vector<std::string>& flags) {
  return add(spawn(name, "", flags));
}

test_member& test_cluster::add_host(const std::string& name) {
  return add(spawn(name, "", {"--listen", "127.0.0.1:0"}));
}

test_member& test_cluster::start_standby(const std::string& name) {
  members_.push_back(spawn(name, "", {"--standby", "--listen", "127.0.0.1:0"}, data_dir(name)));
  return *members_.back();
}

test_member& test_cluster::start_again(const std::string& name) {
  auto& place = find(name);
  place->child().kill_now();
  place = spawn(name, place->address, {}, data_dir(name));
  return *place;
}

test_member& test_cluster::add(std::unique_ptr<test_member> member) {
  member->require_ready(std::chrono::seconds{15});
  members_.push_back(std::move(member));
  return *members_.back();
}

test_member& test_cluster::member(const std::string& name) {
  return *find(name);
}

std::unique_ptr<test_member>& test_cluster::find(const std::string& name) {
  for (auto& member : members_) {
    if (member->name == name)
      return member;
  }
  throw std::runtime_error("no node " + name + " in the test_cluster");
}

} // namespace paxtor::tools
