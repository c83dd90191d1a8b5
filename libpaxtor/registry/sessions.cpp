#include "libpaxtor/registry/sessions.hpp"

#include <algorithm>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/registry/image.hpp"

namespace paxtor::registry {

namespace {

std::string_view to_words(end_reason reason) {
  switch (reason) {
    case end_reason::exited:
      return "has exited";
    case end_reason::left:
      return "has left";
    case end_reason::expired:
      return "was silent for longer than its lease";
    case end_reason::process_died:
      return "has died";
    case end_reason::store_reopened:
      return "was replaced by a new process";
    case end_reason::forced:
      return "was released by force";
  }
  return "has ended";
}

} // namespace

node_end describe_end(const ended_session& x) {
  return {x.name, x.node.value, x.session.value, x.reason, x.detail, x.at.value};
}

std::optional<node_end> taken_from(token grant, const sessions& who) {
  const auto* before = who.ended_by(index{grant.value});
  return before != nullptr ? std::optional{describe_end(*before)} : std::nullopt;
}

std::uint64_t hash_text(std::string_view text) {
  std::uint64_t hash = 0xcbf29ce484222325ULL;
  for (char c : text) {
    hash ^= static_cast<unsigned char>(c);
    hash *= 0x100000001b3ULL;
  }
  return hash;
}

bool session::hosts_type(std::string_view type) const {
  return std::binary_search(types.begin(), types.end(), type);
}

session* sessions::open(index at, const open_session& what, answer& reply, bool& fresh) {
  fresh = false;
  if (auto mine = by_node_.find(what.node); mine != by_node_.end()) {
    auto& known = all_.at(mine->second);
    if (known.nth == what.nth)
      return &known;
    // F3: the node closes its old session first, or silence ends it. Opening another is no proof.
    reply.code = what.nth < known.nth ? status::no_session : status::name_taken;
    reply.detail = "session " + to_string(known.id) + " of this node is still open; close it first";
    return nullptr;
  }
  // R1: a ghost of an open_session whose session has ended must not open one that nobody renews.
  bool drained = false;
  for (const auto& x : ended_) {
    if (x.node != what.node)
      continue;
    if (what.nth <= x.nth) {
      reply.code = status::no_session;
      reply.detail = "this session of the node has ended already; open the next one";
      return nullptr;
    }
    drained = x.drained;
  }
  if (auto other = by_name_.find(what.name); other != by_name_.end()) {
    const auto& known = all_.at(other->second);
    reply.code = status::name_taken;
    reply.detail = "a node named " + what.name + " is in the cluster already"
                   + (known.endpoint.empty() ? std::string{} : ", at " + known.endpoint)
                   + "; choose another name, or, if that is this node's previous process, wait "
                     "until its session has expired";
    if (known.ttl_ms != 0)
      reply.detail += describe_expiry(std::chrono::milliseconds{known.ttl_ms});
    return nullptr;
  }
  if (all_.size() >= max_sessions) {
    reply.code = status::invalid;
    reply.detail =
      "the cluster has " + std::to_string(max_sessions) + " sessions, which is the limit";
    return nullptr;
  }
  fresh = true;
  auto& added = all_[session_id{at.value}];
  added.id = session_id{at.value};
  added.node = what.node;
  added.nth = what.nth;
  added.name = what.name;
  added.endpoint = what.endpoint;
  added.types = what.types;
  std::sort(added.types.begin(), added.types.end());
  added.types.erase(std::unique(added.types.begin(), added.types.end()), added.types.end());
  added.labels = what.labels;
  added.capacity = what.capacity;
  added.seal = what.seal;
  added.name_hash = hash_text(what.name);
  added.last_effect = at;
  by_name_.emplace(added.name, added.id);
  by_node_.emplace(added.node, added.id);
  drain(added, drained);
  return &added;
}

void sessions::drain(session& who, bool on) {
  PAXTOR_CHECK("I13", who.open);
  who.drained = on;
  who.is_last_resort = false;
  if (!on)
    who.sweep = {};
  if (on)
    drained_.insert(who.id);
  else
    drained_.erase(who.id);
}

void sessions::note_end(const session& who, index at, end_reason reason,
                        const std::string& detail) {
  ended_session note{who.node, who.nth, who.id, who.name, at, reason, detail, who.drained, {}};
  // A process that has ended opens nothing more, whatever of it is still on its way.
  if (reason == end_reason::process_died || reason == end_reason::store_reopened)
    note.nth = ~std::uint64_t{0};
  auto known =
    std::find_if(ended_.begin(), ended_.end(), [&](const auto& x) { return x.node == who.node; });
  if (known != ended_.end()) {
    // The end of an old session's strict owners does not make a ghost of a newer one welcome (R1).
    note.nth = std::max(note.nth, known->nth);
    if (!who.open) { // kept for strict owners alone, which are not drained
      note.drained = known->drained;
      note.lost_in_drain = known->lost_in_drain;
    }
    ended_.erase(known);
  } else if (ended_.size() >= max_ended_remembered) {
    // A node that is cut off stays drained while many others come and go. Most drained ones never
    // come back: the newer half is kept whatever it is.
    const auto newer = ended_.begin() + max_ended_remembered / 2;
    const auto oldest =
      std::find_if(ended_.begin(), newer, [](const auto& x) { return !x.drained; });
    ended_.erase(oldest != newer ? oldest : ended_.begin());
  }
  ended_.push_back(std::move(note));
}

std::uint64_t sessions::lost_in_drain(node_id node) const {
  const auto known = std::ranges::find(ended_, node, &ended_session::node);
  return known != ended_.end() ? known->lost_in_drain : 0;
}

void sessions::note_reaped(session_id who, index at) {
  auto known =
    std::find_if(ended_.rbegin(), ended_.rend(), [&](const auto& x) { return x.session == who; });
  if (known != ended_.rend())
    known->reaped.push_back(at);
}

const ended_session* sessions::end_of(session_id who) const {
  auto known =
    std::find_if(ended_.rbegin(), ended_.rend(), [&](const auto& x) { return x.session == who; });
  return known != ended_.rend() ? &*known : nullptr;
}

std::string_view sessions::how_ended(session_id who) const {
  const auto* known = end_of(who);
  return known != nullptr ? to_words(known->reason) : "has ended";
}

const ended_session* sessions::ended_by(index at) const {
  auto pos = std::find_if(ended_.rbegin(), ended_.rend(), [&](const auto& x) {
    return x.at == at || std::binary_search(x.reaped.begin(), x.reaped.end(), at);
  });
  return pos != ended_.rend() ? &*pos : nullptr;
}

std::vector<session_id> sessions::of_node(node_id node) const {
  std::vector<session_id> result;
  for (const auto& [id, x] : all_) {
    if (x.node == node)
      result.push_back(id);
  }
  return result;
}

void sessions::shut(session& who) {
  auto names = by_name_.erase(who.name);
  auto nodes = by_node_.erase(who.node);
  PAXTOR_CHECK("I13", who.open && names == 1 && nodes == 1);
  drain(who, false);
  who.open = false;
  who.ttl_ms = 0;
  who.applied.clear();
  who.ended_owners.clear();
  who.forgotten.clear();
  who.saved.clear();
  who.types.clear();
  who.labels.clear();
}

void sessions::erase(session_id id) {
  auto pos = all_.find(id);
  PAXTOR_CHECK("I13", pos != all_.end() && !pos->second.open);
  PAXTOR_CHECK("I13", pos->second.load() == 0 && pos->second.watching.empty());
  all_.erase(pos);
}

session* sessions::find(session_id id) {
  auto pos = all_.find(id);
  return pos != all_.end() ? &pos->second : nullptr;
}

const session* sessions::find(session_id id) const {
  auto pos = all_.find(id);
  return pos != all_.end() ? &pos->second : nullptr;
}

session* sessions::find_open(session_id id) {
  auto* result = find(id);
  return result != nullptr && result->open ? result : nullptr;
}

const session* sessions::find_open(session_id id) const {
  const auto* result = find(id);
  return result != nullptr && result->open ? result : nullptr;
}

session* sessions::find_named(const std::string& name) {
  auto pos = by_name_.find(name);
  return pos != by_name_.end() ? find_open(pos->second) : nullptr;
}

const session* sessions::find_named(const std::string& name) const {
  auto pos = by_name_.find(name);
  return pos != by_name_.end() ? find_open(pos->second) : nullptr;
}

const char* sessions::audit() const {
  std::size_t open = 0;
  std::size_t drained = 0;
  for (const auto& [id, x] : all_) {
    if (x.id != id || !id.valid() || !x.node.valid() || x.name.empty())
      return "I13";
    if (x.name_hash != hash_text(x.name) || !x.ended_owners.indexes_agree()
        || !x.forgotten.indexes_agree() || !x.saved.indexes_agree())
      return "I13";
    if (const char* broken = x.applied.audit())
      return broken;
    if (!x.open) {
      if (!x.incoming.empty() || !x.watching.empty() || x.drained)
        return "I13";
      continue;
    }
    ++open;
    drained += x.drained ? 1 : 0;
    if (x.drained != drained_.contains(id))
      return "I55";
    auto name = by_name_.find(x.name);
    auto node = by_node_.find(x.node);
    if (name == by_name_.end() || name->second != id || node == by_node_.end()
        || node->second != id)
      return "I13";
  }
  if (drained != drained_.size())
    return "I55";
  return open == by_name_.size() && open == by_node_.size() ? nullptr : "I13";
}

namespace {

void save_terms(image_writer& out, const tombstones<term>& keys) {
  out.number(keys.by_seq().size());
  for (const auto& [at, key] : keys.by_seq()) {
    out.id(at);
    out.text(key.text());
  }
}

void load_terms(image_reader& in, tombstones<term>& keys) {
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    auto at = in.id<seq>();
    keys.add(term::from_canonical(std::string{in.text(max_term_bytes)}), at);
  }
}

void save_one(image_writer& out, const session& x) {
  out.id(x.id);
  out.id(x.node);
  out.number(x.nth);
  out.text(x.name);
  out.text(x.endpoint);
  out.text(x.seal);
  out.number(x.open ? 1 : 0);
  out.number(x.at);
  if (!x.open)
    return;
  out.number(x.types.size());
  for (const auto& type : x.types)
    out.text(type);
  out.number(x.labels.size());
  for (const auto& [key, value] : x.labels) {
    out.text(key);
    out.text(value);
  }
  out.number(x.capacity);
  out.number((x.sweep.left > 0 ? 2 : x.drained ? 1 : 0) + (x.is_last_resort ? 2 : 0));
  if (x.sweep.left > 0) {
    out.number(x.sweep.left);
    out.text(x.sweep.after ? x.sweep.after->text() : std::string{});
    out.number(x.sweep.repeated ? 1 : 0);
  }
  out.id(x.last_effect);
  x.applied.save(out);
  out.number(x.ended_owners.by_seq().size());
  for (const auto& [at, actor] : x.ended_owners.by_seq()) {
    out.id(at);
    out.id(actor);
  }
  save_terms(out, x.forgotten);
  if (out.has(level_1_image))
    save_terms(out, x.saved);
  if (out.has(level_2_image))
    out.number(x.ttl_ms);
}

bool load_one(image_reader& in, session& x) {
  x.id = in.id<session_id>();
  x.node = in.id<node_id>();
  x.nth = in.number();
  x.name = in.text(max_text_bytes);
  x.endpoint = in.text(max_text_bytes);
  x.seal = in.text(digest_bytes);
  x.open = in.number_upto(1) == 1;
  x.at = in.number_since(level_0_image);
  x.name_hash = hash_text(x.name);
  if (!in.ok() || !x.open)
    return in.ok();
  auto types = in.count();
  for (std::size_t i = 0; in.ok() && i < types; ++i) {
    std::string type{in.text(max_text_bytes)};
    if (i > 0 && !(x.types.back() < type))
      return false;
    x.types.push_back(std::move(type));
  }
  auto labels = in.count();
  for (std::size_t i = 0; in.ok() && i < labels; ++i) {
    std::string key{in.text(max_text_bytes)};
    std::string value{in.text(max_text_bytes)};
    if (!x.labels.emplace(std::move(key), std::move(value)).second)
      return false;
  }
  x.capacity = in.number();
  const auto drained = in.has(legacy_image) ? in.number_upto(4) : 0;
  x.drained = drained > 0;
  x.is_last_resort = drained > 2;
  if (drained == 2 || drained == 4) {
    x.sweep.left = in.number();
    if (const auto after = in.text(max_term_bytes); !after.empty())
      x.sweep.after = term::from_canonical(std::string{after});
    x.sweep.repeated = in.number_upto(1) == 1;
    if (x.sweep.left == 0)
      return false;
  }
  x.last_effect = in.id<index>();
  if (!in.ok() || !x.applied.load(in))
    return false;
  auto owners = in.count();
  for (std::size_t i = 0; in.ok() && i < owners; ++i) {
    auto at = in.id<seq>();
    x.ended_owners.add(in.id<local_actor_id>(), at);
  }
  load_terms(in, x.forgotten);
  if (in.has(level_1_image))
    load_terms(in, x.saved);
  if (in.has(level_2_image))
    x.ttl_ms = in.number_upto(max_logged_ttl_ms);
  return in.ok();
}

} // namespace

void sessions::save(image_writer& out) const {
  out.number(all_.size());
  for (const auto& [id, x] : all_)
    save_one(out, x);
  out.number(ended_.size());
  for (const auto& x : ended_) {
    out.id(x.node);
    out.number(x.nth);
    out.id(x.session);
    out.text(x.name);
    out.id(x.at);
    out.number(static_cast<std::uint64_t>(x.reason));
    out.text(x.detail);
    out.number(x.drained ? 1 + x.lost_in_drain : 0);
    out.number(x.reaped.size());
    for (auto at : x.reaped)
      out.id(at);
  }
}

bool sessions::load(image_reader& in) {
  auto size = in.count();
  if (size > max_sessions)
    return false;
  for (std::size_t i = 0; in.ok() && i < size; ++i) {
    session x;
    if (!load_one(in, x))
      return false;
    if (x.open
        && (!by_name_.emplace(x.name, x.id).second || !by_node_.emplace(x.node, x.id).second))
      return false;
    if (x.drained)
      drained_.insert(x.id);
    auto id = x.id;
    if (!all_.emplace(id, std::move(x)).second)
      return false;
  }
  auto ended = in.count();
  if (ended > max_ended_remembered)
    return false;
  for (std::size_t i = 0; in.ok() && i < ended; ++i) {
    ended_session x;
    x.node = in.id<node_id>();
    x.nth = in.number();
    x.session = in.id<session_id>();
    x.name = in.text(max_text_bytes);
    x.at = in.id<index>();
    x.reason =
      static_cast<end_reason>(in.number_upto(static_cast<std::uint64_t>(end_reason::forced)));
    x.detail = in.text(max_text_bytes);
    const auto drain = in.has(legacy_image) ? in.number() : 0;
    x.drained = drain > 0;
    x.lost_in_drain = x.drained ? drain - 1 : 0;
    const auto reaped = in.has(level_0_image) ? in.count() : 0;
    for (std::size_t k = 0; in.ok() && k < reaped; ++k)
      x.reaped.push_back(in.id<index>());
    ended_.push_back(std::move(x));
  }
  return in.ok();
}

} // namespace paxtor::registry
