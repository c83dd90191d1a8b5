// The hub's view of its cluster (L5): it feeds hellos to the pure classes that decide which cluster
// the node joins, whether it may found one and what a rival means, and acts on their rulings.

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <nlohmann/json.hpp>

#include "net/caf/version.hpp"
#include "net/links/hub_actor.hpp"
#include "net/links/voter_list.hpp"

namespace paxtor::net {

namespace {

/// A hello names at most this many nodes whose --voters list is out of date.
constexpr std::size_t max_outdated_told = 32;

/// A node that has just started may know an old voter set for a moment.
constexpr std::chrono::seconds list_warning_delay{2};

/// A rival cluster is logged again after this time.
constexpr std::chrono::minutes rival_reminder{1};

time_point as_node_time(std::chrono::steady_clock::time_point now) {
  return time_point{std::chrono::duration_cast<duration>(now.time_since_epoch())};
}

} // namespace

// -- which cluster --------------------------------------------------------------------------------

bool hub_actor::is_listed_address(const session::hello_frame& hello) const {
  return std::any_of(options_.targets.begin(), options_.targets.end(), [&hello](const auto& entry) {
    return entry.name == hello.node_name && to_string(entry.address) == hello.endpoint;
  });
}

session::given_voter hub_actor::ask_listed(const std::string& name) const {
  session::given_voter result{name};
  if (name == options_.self.node_name) {
    result.asked = true;
    result.voter = options_.self.voter;
    return result;
  }
  paxtor::node_id answers;
  for (const auto& [id, goal] : targets_) {
    if (goal.name != name)
      continue;
    result.asked = goal.state == phase::linked || !goal.last_problem.empty();
    if (goal.state == phase::linked)
      answers = goal.node;
  }
  // A caller of this name may belong to another cluster. It counts only if nobody answers at the
  // listed address, as after a move.
  for (const auto& [node, known] : links_) {
    const auto& hello = known.hello;
    // A client node does not speak for a voter: it may have outlived its cluster.
    if (!result.asked || hello.node_name != name || !hello.voter.valid()
        || (answers.valid() && node != answers))
      continue;
    result.cluster = hello.cluster;
    result.list = hello.initial_voters;
    result.voters = hello.latest_voters();
    result.node = node;
    result.voter = hello.voter;
  }
  return result;
}

std::vector<session::given_voter> hub_actor::ask_all_listed() const {
  std::vector<session::given_voter> result;
  result.reserve(given_.size());
  for (const auto& name : given_)
    result.push_back(ask_listed(name));
  return result;
}

void hub_actor::check_quorum() {
  const auto* latest = &options_.self.latest_voters();
  std::map<std::string, voter_id> linked{{options_.self.node_name, options_.self.voter}};
  for (const auto& [node, known] : links_) {
    const auto& hello = known.hello;
    if (!hello.voter.valid() || (hello.cluster.valid() && hello.cluster != home()))
      continue;
    linked.emplace(hello.node_name, hello.voter);
    if (hello.cluster.valid() && hello.latest_voters().newer_than(*latest))
      latest = &hello.latest_voters();
  }
  hindered(session::lost_majority(*latest, linked));
}

void hub_actor::decide(const session::hello_frame* refused) {
  if (stopped_)
    return;
  const auto known_already = home().valid();
  if (known_already && refused == nullptr) {
    // A store that has not taken over the chosen cluster may found one after that has gone.
    if (founding_)
      (void)guard_founding(ask_all_listed());
    check_quorum();
    return;
  }
  // The node's own store outweighs its list.
  if (refused != nullptr && !chosen_.valid())
    return;
  auto given = ask_all_listed();
  for (auto& entry : given)
    if (refused != nullptr && refused->node_name == entry.name && refused->voter.valid())
      entry.cluster = refused->cluster;
  auto found = session::choose_cluster(given);
  if (!known_already) {
    auto founding = guard_founding(given);
    hindered(std::move(found.waiting.empty() ? founding.why : found.waiting));
    if (const auto cluster = found.taken.valid() ? found.taken : founding.rejoin; cluster.valid())
      choose(cluster);
  }
  if (found.conflict.empty() || found.conflict == conflict_)
    return;
  conflict_ = std::move(found.conflict);
  tell(caf::make_message(two_clusters_atom::value, conflict_), false);
}

// -- founding -------------------------------------------------------------------------------------

void hub_actor::listen_before_founding() {
  if (!founding_)
    return;
  founding_->listening(as_node_time(clock::now()));
  if (may_found_)
    return;
  founding_due_ = clock::now() + options_.founding_wait;
  log_.info("listening for an older cluster before founding one (--first-start skips this)",
            {{"wait_ms", options_.founding_wait.count()}});
  arm();
}

session::founding_guard::ruling
hub_actor::guard_founding(const std::vector<session::given_voter>& given) {
  if (!founding_)
    return {};
  std::vector<const session::hello_frame*> hellos;
  hellos.reserve(links_.size());
  for (const auto& [node, known] : links_)
    hellos.push_back(&known.hello);
  auto ruling = founding_->decide(as_node_time(clock::now()), given, hellos);
  if (std::exchange(may_found_, ruling.may_found) != ruling.may_found)
    send(options_.voter, may_found_atom::value, may_found_);
  return ruling;
}

// -- rivals ---------------------------------------------------------------------------------------

void hub_actor::on_refused_hello(const connection_ptr& from, const session::hello_frame& hello) {
  using contact = session::rival_watch::contact;
  const auto incoming = from->peer() != 0;
  const auto answers = std::any_of(targets_.begin(), targets_.end(), [&](const auto& entry) {
    const auto& goal = entry.second;
    // The unnamed ones include the voters that a restarted node has found in its store.
    return goal.link == from && (goal.name.empty() || goal.name == hello.node_name);
  });
  if (incoming || answers)
    rivals_.heard(as_node_time(clock::now()), options_.self, hello,
                  incoming ? contact::called : contact::answered);
  if (incoming ? is_listed_address(hello) : answers)
    decide(&hello);
  check_rivals(clock::now());
}

void hub_actor::check_rivals(clock::time_point now) {
  auto ruling = rivals_.decide(as_node_time(now), options_.self, founder_);
  if (ruling.replaced != replaced_) {
    replaced_ = std::move(ruling.replaced);
    tell(caf::make_message(replaced_atom::value, replaced_), false);
  }
  if (ruling.warnings != rival_warnings_ || now >= next_rival_reminder_) {
    rival_warnings_ = std::move(ruling.warnings);
    next_rival_reminder_ = now + rival_reminder;
    for (const auto& warning : rival_warnings_)
      log_.error(warning);
  }
  if (!ruling.superseded.empty() && options_.voter)
    send(options_.voter, superseded_atom::value, std::move(ruling.superseded));
}

// -- outdated lists -------------------------------------------------------------------------------

void hub_actor::check_list(const session::hello_frame& hello) {
  if (is_outdated(hello.listed, options_.self.voters.voters))
    outdated_[hello.node] = hello.node_name;
  else
    outdated_.erase(hello.node);
}

void hub_actor::check_all_lists() {
  for (const auto& [node, known] : links_)
    check_list(known.hello);
  check_list(options_.self);
  list_warning_due_.reset();
  if (outdated_.contains(options_.self.node))
    list_warning_due_ = clock::now() + list_warning_delay;
}

void hub_actor::review_cluster(clock::time_point now) {
  if (founding_due_ && now >= *founding_due_) {
    founding_due_.reset();
    decide();
  }
  check_rivals(now);
  if (list_warning_due_ && now >= *list_warning_due_) {
    list_warning_due_.reset();
    log_.warn(outdated_warning("this node", options_.self.voters.voters));
  }
}

session::hello_frame hub_actor::own_hello() const {
  auto hello = options_.self;
  if (!hello.voter.valid())
    return hello;
  hello.warnings = rival_warnings_;
  for (const auto& [node, name] : outdated_) {
    if (hello.outdated.size() == max_outdated_told)
      break;
    hello.outdated.push_back(name);
  }
  return hello;
}

void hub_actor::add_warnings(nlohmann::json& status) const {
  auto warnings = rival_warnings_;
  std::set<std::string> outdated;
  for (const auto& [node, name] : outdated_)
    outdated.insert(name);
  for (const auto& [node, known] : links_) {
    outdated.insert(known.hello.outdated.begin(), known.hello.outdated.end());
    for (const auto& warning : known.hello.warnings)
      warnings.push_back("node '" + known.hello.node_name + "' reports: " + warning);
  }
  outdated.erase(options_.self.node_name);
  const std::vector<std::string> names{outdated.begin(), outdated.end()};
  const auto& voters = options_.self.voters.voters;
  if (!names.empty())
    warnings.push_back(outdated_warning(
      (names.size() == 1 ? "node " : "nodes ") + session::quoted_names(names), voters));
  if (outdated_.contains(options_.self.node))
    warnings.push_back(outdated_warning("this process", voters));
  status["warnings"] = warnings;
  status["outdated_lists"] = names;
}

} // namespace paxtor::net
