#include "libpaxtor/registry/commands.hpp"

#include <algorithm>
#include <type_traits>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

namespace {

bool refuse(std::string& why, const char* text) {
  why = text;
  return false;
}

// -- canonical JSON: nearly all keys are plain strings, integers or lists of them ----------------

bool is_plain_string(std::string_view text) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"')
    return false;
  auto inner = text.substr(1, text.size() - 2);
  return std::all_of(inner.begin(), inner.end(),
                     [](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; });
}

bool is_plain_integer(std::string_view text) {
  if (text.empty() || text.size() > 18 || text.front() == '0')
    return text == "0";
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c <= '9'; });
}

bool is_plain(std::string_view text) {
  return is_plain_string(text) || is_plain_integer(text);
}

/// As ["invoice",7]. One with a comma in a string is left to the parser.
bool is_plain_list(std::string_view text) {
  if (!text.starts_with('[') || !text.ends_with(']'))
    return false;
  auto rest = text.substr(1, text.size() - 2);
  for (auto comma = rest.find(','); comma != rest.npos; comma = rest.find(',')) {
    if (!is_plain(rest.substr(0, comma)))
      return false;
    rest.remove_prefix(comma + 1);
  }
  return is_plain(rest);
}

bool is_canonical(std::string_view text, std::size_t most) {
  if (text.size() > most)
    return false;
  if (is_plain(text) || is_plain_list(text))
    return true;
  if (text.empty() || find_too_deep(text, max_term_depth) != std::string_view::npos)
    return false;
  try {
    auto value = nlohmann::json::parse(text, nullptr, false);
    return !value.is_discarded() && value.dump() == text;
  } catch (const nlohmann::json::exception&) {
    return false;
  }
}

// -- parts ----------------------------------------------------------------------------------------

bool check_text(const std::string& text, std::string& why) {
  return text.size() <= max_text_bytes || refuse(why, "a text is longer than 1024 bytes");
}

bool check_note(const std::string& note, std::string& why) {
  return note.size() <= max_note_bytes || refuse(why, "a note is longer than 256 bytes");
}

bool check_term(const term& what, std::string& why) {
  return is_canonical(what.text(), max_term_bytes)
         || refuse(why, "a term is over 4096 bytes, nested too deep or not canonical JSON");
}

bool check_labels(const std::map<std::string, std::string>& labels, std::string& why) {
  if (labels.size() > max_labels)
    return refuse(why, "more than 64 labels");
  return std::all_of(labels.begin(), labels.end(), [&](const auto& x) {
    return check_text(x.first, why) && check_text(x.second, why);
  });
}

bool check_origin(const origin& from, std::string& why) {
  if (!from.session.valid() || !from.number.valid())
    return refuse(why, "a command without its session or number");
  if (from.number.value > max_seq)
    return refuse(why, "a command's number is beyond any that can be reached by counting");
  // Its sender does not have the answer of this very command yet.
  return from.done_below <= from.number || refuse(why, "done_below is above the command's number");
}

bool check_actor(local_actor_id actor, std::string& why) {
  return actor.valid() || refuse(why, "an owner without an actor id");
}

/// msgpack reads any number into an enum.
template <class Enum>
bool check_enum(Enum value, Enum last, std::string& why) {
  using number = std::underlying_type_t<Enum>;
  return static_cast<number>(value) <= static_cast<number>(last)
         || refuse(why, "an option that this version does not know");
}

bool check_token(token grant, std::string& why) {
  return grant.valid() || refuse(why, "a report without its token");
}

bool check_spec(const singleton_spec& spec, std::string& why) {
  if (spec.type.empty())
    return refuse(why, "a singleton without a type");
  if (spec.args.size() > max_value_bytes)
    return refuse(why, "the arguments of a singleton are over 64 KiB");
  return check_text(spec.type, why) && check_labels(spec.labels, why)
         && check_enum(spec.where, placement::fewest, why)
         && check_enum(spec.restart, reserved_restart_policy, why)
         && check_enum(spec.activate, activation::always, why) && check_note(spec.note, why);
}

bool check_writer(const save& x, std::string& why) {
  const bool by_host = !x.by_operator && x.kind == state_kind::singleton;
  const bool by_holder = !x.by_operator && x.kind == state_kind::lock;
  if (x.grant.valid() != by_host || x.actor.valid() != by_holder)
    return refuse(why, "a save without its writer");
  if (x.kind == state_kind::lock ? x.schema != 0 || x.alarm_ms != 0 || x.tidy_ms != 0
                                 : by_host && x.schema == 0)
    return refuse(why, "a singleton's state has a schema, and a lock's has no schema or alarm");
  return (x.by_operator && x.kind == state_kind::singleton)
         || (x.type.empty() && x.spec.empty() && !x.stopped)
         || refuse(why, "only the import of a singleton's state names a type");
}

bool check_parts(const cell_parts& parts, std::string& why) {
  std::size_t written = 0;
  std::size_t erased = 0;
  for (const auto& [name, bytes] : parts) {
    if (!check_text(name, why))
      return false;
    (bytes.empty() ? erased : written) += part_size(name, bytes.size());
  }
  return std::max(written, erased) <= max_cell_bytes
         || refuse(why, "the state of one key is over 1 MiB; spread it over several keys");
}

bool check_extended(const save& cmd, const cell_extension& extension, std::string& why) {
  if (cmd.kind != state_kind::singleton)
    return refuse(why, "only a singleton's state has maps, messages or a tag");
  if (extension.wake_ms > latest_alarm_ms)
    return refuse(why, "an alarm after the year 9999");
  if (extension.tag.size() > max_tag_bytes || !is_utf8(extension.tag))
    return refuse(why, "a tag is UTF-8 text of 64 bytes at most");
  std::size_t sum = 0;
  for (const auto& [name, bytes] : cmd.parts) {
    if (!check_text(name, why))
      return false;
    if (part_size(name, bytes.size()) > max_cell_bytes)
      return refuse(why, "a value or a row is over 1 MiB; spread it over several rows");
    sum += wire_size(name, bytes.size());
  }
  return check_text(extension.stuck, why)
         && (sum <= max_save_bytes || refuse(why, "one save is over 3,968 KiB"));
}

// -- commands -------------------------------------------------------------------------------------

struct validator {
  std::string& why;

  bool operator()(const open_session& x) const {
    if (!x.node.valid() || x.nth == 0)
      return refuse(why, "a session without its node or number");
    if (x.name.empty())
      return refuse(why, "a node without a name");
    if (!x.seal.empty() && x.seal.size() != digest_bytes)
      return refuse(why, "a seal that is no SHA-256");
    if (x.types.size() > max_types_per_node)
      return refuse(why, "more than 1024 actor types");
    return check_text(x.name, why) && check_text(x.endpoint, why) && check_labels(x.labels, why)
           && std::all_of(x.types.begin(), x.types.end(),
                          [&](const auto& type) { return check_text(type, why); });
  }

  bool operator()(const close_session& x) const {
    if (x.proof != end_reason::left && x.proof != end_reason::exited)
      return refuse(why, "a node closes its own session; what others prove is a certify_end");
    return (x.session.valid() || refuse(why, "no session to close")) && check_text(x.detail, why);
  }

  bool operator()(const certify_end& x) const {
    if (!x.node.valid())
      return refuse(why, "a certificate without its node");
    if (x.proof == end_reason::forced) {
      if (!x.session.valid())
        return refuse(why, "no session to release");
    } else if (x.proof != end_reason::process_died && x.proof != end_reason::store_reopened) {
      return refuse(why, "neither silence nor a closed connection is a proof of an end");
    } else if (x.secret.size() < min_secret_bytes || x.secret.size() > max_secret_bytes) {
      return refuse(why, "a certificate shows a secret of 16 to 64 bytes");
    }
    return check_text(x.detail, why);
  }

  bool operator()(const expire_session& x) const {
    return (x.session.valid() && x.at.valid()) || refuse(why, "no session or epoch to expire");
  }

  bool operator()(const acquire& x) const {
    if (x.keys.empty() || x.keys.size() > max_keys_per_acquire)
      return refuse(why, "an acquire has 1 to 64 keys");
    if (x.enclosing.size() > max_enclosing_owners)
      return refuse(why, "an acquire names at most 64 enclosing owners");
    if (x.co_holders >= max_holders)
      return refuse(why, "a key has 1 to 4096 holders");
    if (x.delay_ms > max_lock_delay_ms)
      return refuse(why, "a lock delay is at most 10 minutes");
    if (!check_origin(x.from, why) || !check_actor(x.actor, why)
        || !check_enum(x.mode, acquire_mode::try_once, why)
        || !check_enum(x.kind, ownership::strict, why))
      return false;
    for (std::size_t i = 0; i < x.keys.size(); ++i) {
      if (i > 0 && !(x.keys[i - 1] < x.keys[i]))
        return refuse(why, "the keys of an acquire are not sorted and distinct");
      if (!check_term(x.keys[i], why))
        return false;
    }
    return check_note(x.note, why);
  }

  bool operator()(const withdraw& x) const {
    if (!x.of.valid() || x.of >= x.from.number)
      return refuse(why, "a withdraw names no earlier command");
    return check_origin(x.from, why) && check_actor(x.actor, why);
  }

  bool operator()(const owner_exited& x) const {
    if (x.keys.size() > (x.lender.valid() ? max_keys_per_acquire : 0))
      return refuse(why, "an owner's end frees at most 64 keys of a lender");
    if (!std::ranges::all_of(x.keys, [this](const term& key) { return check_term(key, why); }))
      return false;
    return check_origin(x.from, why) && check_actor(x.actor, why) && check_text(x.reason, why)
           && (x.owner_session.valid() || refuse(why, "an owner without its session"));
  }

  bool operator()(const resolve& x) const {
    return check_spec(x.spec, why) && check_origin(x.from, why) && check_term(x.name, why);
  }

  bool operator()(const forget& x) const {
    const auto is_valid = [this](const term& name) { return check_term(name, why); };
    return check_origin(x.from, why) && is_valid(x.name) && check_bundle(x.more.size())
           && std::ranges::all_of(x.more, is_valid);
  }

  bool operator()(const started& x) const {
    const auto is_valid = [this](const auto& one) {
      return check_term(one.name, why) && check_token(one.grant, why)
             && check_actor(one.actor, why);
    };
    return check_origin(x.from, why) && is_valid(x) && check_bundle(x.more.size())
           && std::ranges::all_of(x.more, is_valid);
  }

  [[nodiscard]] bool check_bundle(std::size_t more) const {
    return more < max_bundled_reports || refuse(why, "a report about too many singletons");
  }

  bool operator()(const start_failed& x) const {
    return check_origin(x.from, why) && check_term(x.name, why) && check_token(x.grant, why)
           && check_text(x.error, why);
  }

  bool operator()(const singleton_exited& x) const {
    return check_origin(x.from, why) && check_term(x.name, why) && check_token(x.grant, why)
           && check_text(x.reason, why);
  }

  bool operator()(const put& x) const {
    if (x.bucket.empty())
      return refuse(why, "a put without a bucket");
    if (x.owner && *x.owner == 0)
      return refuse(why, "an owner without an actor id");
    if (!is_canonical(x.value, max_value_bytes))
      return refuse(why, "a value is over 64 KiB, nested too deep or not canonical JSON");
    return check_origin(x.from, why) && check_text(x.bucket, why) && check_term(x.key, why);
  }

  bool operator()(const drain& x) const {
    if (x.node.empty())
      return refuse(why, "no node to drain");
    return check_origin(x.from, why) && check_text(x.node, why);
  }

  bool operator()(const reap& x) const {
    return x.most > 0 || refuse(why, "a reap that frees nothing");
  }

  bool operator()(const set_level& x) const {
    return (x.level > 0 && x.level <= newest_level) || refuse(why, "an unknown feature level");
  }

  bool operator()(const advance_clock& x) const {
    constexpr std::uint64_t hour_ms = 3'600'000;
    return (x.elapsed_ms <= hour_ms && x.ttl_ms <= hour_ms)
           || refuse(why, "a step of the clock, or a ttl, of more than an hour");
  }

  bool operator()(const backing_off& x) const {
    return check_origin(x.from, why) && check_term(x.name, why) && check_token(x.grant, why)
           && check_text(x.reason, why);
  }

  bool operator()(const move_declined& x) const {
    return check_origin(x.from, why) && check_term(x.name, why) && check_token(x.grant, why)
           && check_text(x.reason, why);
  }

  bool operator()(const singleton_crashed& x) const {
    return check_origin(x.from, why) && check_term(x.name, why) && check_token(x.grant, why);
  }

  bool operator()(const control& x) const {
    if (x.action == control_action::move && x.node.empty())
      return refuse(why, "no node to move to");
    if (x.action == control_action::redefine && !x.spec)
      return refuse(why, "no definition");
    return check_origin(x.from, why) && check_term(x.name, why) && check_text(x.node, why)
           && check_enum(x.action, control_action::redefine, why)
           && (!x.spec || check_spec(*x.spec, why));
  }

  bool operator()(const rebalance& x) const {
    if (x.max_moving == 0)
      return refuse(why, "a rebalance must be allowed at least one move at a time");
    return check_origin(x.from, why)
           && (x.after.size() <= max_term_bytes || refuse(why, "`after` is no singleton's name"));
  }

  bool operator()(const balance_step& x) const {
    if (x.moves.size() > balance_step::max_moves)
      return refuse(why, "more than 64 moves in one step");
    return std::ranges::all_of(x.moves,
                               [&](const auto& move) { return check_term(move.name, why); });
  }

  bool operator()(const save& x) const {
    if (std::max(x.alarm_ms, x.tidy_ms) > latest_alarm_ms)
      return refuse(why, "an alarm after the year 9999");
    if (x.schema > (x.extension ? unfinished_import_schema : max_schema)
        || x.spec.size() > max_cell_bytes)
      return refuse(why, "a schema above 1,000,000, or a spec over 1 MiB");
    return check_origin(x.from, why) && check_enum(x.kind, state_kind::lock, why)
           && check_term(x.key, why) && check_text(x.type, why) && check_writer(x, why)
           && (x.extension ? check_extended(x, *x.extension, why) : check_parts(x.parts, why))
           && check_enum(x.room, disk_room::none, why);
  }

  bool operator()(const erase_entry& x) const {
    if (!x.if_value.empty() && !is_canonical(x.if_value, max_value_bytes))
      return refuse(why, "a value is over 64 KiB, nested too deep or not canonical JSON");
    return check_origin(x.from, why) && check_text(x.bucket, why) && check_term(x.key, why);
  }

  bool operator()(const set_quota& x) const {
    return (x.bytes <= max_quota || refuse(why, "the quota of saved state is 256 GiB at most"))
           && check_origin(x.from, why);
  }

  bool operator()(const record_backup& x) const { return check_origin(x.from, why); }
  bool operator()(const record_order& x) const {
    return check_origin(x.from, why) && check_term(x.key, why) && check_text(x.order, why);
  }

  bool operator()(const record_call& x) const {
    return check_text(x.operator_name, why) && check_text(x.summary, why);
  }
};

} // namespace

std::uint64_t culprit_hash_of(std::string_view name) {
  return hash_text(name);
}

std::string certify_end::summary() const {
  return "force the release of the locks of session " + std::to_string(session.value);
}

std::string drain::summary() const {
  return (on ? "drain node " : "undo the drain of node ") + brief(node);
}

std::string control::summary() const {
  const auto singleton = "singleton " + brief(name.text());
  switch (action) {
    case control_action::stop:
      return "stop " + singleton;
    case control_action::restart:
      return "restart " + singleton;
    case control_action::move:
      return "move " + singleton + " to node " + brief(node);
    case control_action::erase:
      return "stop " + singleton + " and erase its state";
    case control_action::hold:
      return "hold " + singleton;
    case control_action::release:
      return "release " + singleton;
    case control_action::redefine:
      return "redefine " + singleton;
    case control_action::lift_quarantine:
      break;
  }
  return "lift the quarantine of " + singleton;
}

std::string save::summary() const {
  return std::string{replace && parts.empty() ? "erase" : "write"} + " the state of "
         + (kind == state_kind::lock ? "lock " : "singleton ") + brief(key.text());
}

bool save::is_hosts_work() const {
  const auto erases_answer = [](const auto& part) {
    return part.first.starts_with(inbox_prefix) && part.second.empty();
  };
  return kind == state_kind::singleton && if_version.value_or(0) != 0 && !replace && type.empty()
         && spec.empty() && !stopped && !parts.empty() && std::ranges::all_of(parts, erases_answer);
}

bool is_hosts_work(const command& request) {
  return std::visit(
    [](const auto& one) {
      if constexpr (requires { one.is_hosts_work(); })
        return one.is_hosts_work();
      else
        return false;
    },
    request);
}

std::string record_order::summary() const {
  if (order.starts_with("import ") || order.starts_with("repair "))
    return "record the " + order.substr(0, order.find(' ')) + " of " + brief(key.text());
  return "change the messages of singleton " + brief(key.text());
}

std::string set_quota::summary() const {
  return "set the quota of saved state to " + std::to_string(bytes) + " bytes";
}

// Without the key, so that the history has one line for all keys of `paxtor erase --all`.
std::string erase_entry::summary() const {
  return "erase entries of the bucket " + brief(bucket);
}

bool validate(const command& what, std::string& why) {
  return std::visit(validator{why}, what);
}

std::vector<started::instance> started::all() const {
  std::vector<instance> instances{{name, grant, actor}};
  instances.insert(instances.end(), more.begin(), more.end());
  return instances;
}

std::uint64_t level_needed(const command& cmd) {
  return std::visit([](const auto& x) { return level_of(x); }, cmd);
}

std::string describe_expiry(std::chrono::milliseconds ttl) {
  return " (within about " + duration_text(ttl) + ", if it has died)";
}

std::string describe_low_level(std::uint64_t needed, std::uint64_t in_force) {
  return "this request needs feature level " + std::to_string(needed)
         + ", but the cluster is at level " + std::to_string(in_force)
         + ": upgrade all voters, then run 'paxtor members raise-level'";
}

bool is_repeatable(const command& cmd) {
  return std::visit(
    [](const auto& x) {
      if constexpr (requires { x.repeatable(); })
        return x.repeatable();
      else
        return false;
    },
    cmd);
}

const term* overwritten_key(const command& cmd) {
  return std::visit(
    [](const auto& x) -> const term* {
      if constexpr (requires { x.overwritten_key(); })
        return x.overwritten_key();
      else
        return nullptr;
    },
    cmd);
}

local_actor_id owning_actor(const command& cmd) {
  return std::visit(
    [](const auto& x) {
      if constexpr (requires { x.owning_actor(); })
        return x.owning_actor();
      else
        return local_actor_id{};
    },
    cmd);
}

void own_by(command& cmd, local_actor_id actor) {
  std::visit(
    [&](auto& x) {
      if constexpr (requires { x.own_by(actor); })
        x.own_by(actor);
    },
    cmd);
}

std::vector<owner_id> acquire::enclosing_owners() const {
  auto owners = enclosing;
  for (auto& outer : owners)
    if (!outer.session.valid())
      outer.session = from.session;
  return owners;
}

std::uint64_t most_ended(const command& what) {
  if (std::holds_alternative<owner_exited>(what) || std::holds_alternative<withdraw>(what))
    return 1;
  const bool ends_session =
    std::holds_alternative<close_session>(what) || std::holds_alternative<expire_session>(what)
    || std::holds_alternative<certify_end>(what) || std::holds_alternative<reap>(what);
  // More than there can be, and few enough to be summed up over an epoch.
  return ends_session ? std::uint64_t{1} << 32 : 0;
}

std::string encode(const command& what) {
  return paxtor::encode<command>(what);
}

bool decode(std::string_view bytes, command& out) {
  return paxtor::decode<command>(bytes, out);
}

std::string encode(const singleton_spec& spec) {
  return paxtor::encode<singleton_spec>(spec);
}

bool decode(std::string_view bytes, singleton_spec& out) {
  std::string why;
  return paxtor::decode<singleton_spec>(bytes, out) && check_spec(out, why);
}

} // namespace paxtor::registry
