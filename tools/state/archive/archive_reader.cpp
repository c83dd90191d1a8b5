#include "tools/state/archive/archive_reader.hpp"

#include <cerrno>
#include <utility>
#include <vector>

#include <unistd.h>

#include "actors/common/typed_time.hpp"
#include "libpaxtor/registry/cells/cells.hpp"
#include "libpaxtor/registry/key_prefix.hpp"

namespace paxtor::tools {

namespace {

std::string checked_archive_path(const std::string& path) {
  if (::access(path.c_str(), R_OK) != 0)
    throw failure{"cannot read " + path + ": " + net::errno_text(errno), exit_unavailable};
  if (!is_sql_file(path, sql_file_kind::archive))
    throw failure{path + " is not an archive: give a file that 'paxtor state archive' writes",
                  exit_failure};
  return path;
}

} // namespace

archive_reader::archive_reader(const std::string& path)
    : db_(checked_archive_path(path), sql_file_kind::archive) {
  db_.run("PRAGMA cell_size_check = ON");
  db_.run("BEGIN");
  tables_.load();
  if (tables_.summary.last_moment == 0)
    throw failure{path + " has no moment yet: let 'paxtor state archive' finish its first copy",
                  exit_failure};
  moments_ = {tables_.summary.first_moment, tables_.summary.last_moment,
              [this](std::uint64_t number) { return tables_.moment(number); }};
  pruned_upto_ = tables_.moment(moments_.first).past_states;
}

archive_moment archive_reader::choose_moment(const char* flag, const std::string& text,
                                             wall_time now) const {
  if (const auto warning = actors::warning_about_past_time(text); !warning.empty())
    complain("warning: " + warning, exit_ok);
  const auto found = moments_.find_typed(text, now);
  if (!found)
    throw failure{flag + (": " + found.why()), exit_usage};
  auto line = flag + (" is " + describe_moment(found->number, found->first_seen));
  if (found->last_seen != found->first_seen)
    line += ", unchanged until " + paxtor::to_string(found->last_seen);
  complain(line + ", at log position " + std::to_string(found->log_index), exit_ok);
  return *found;
}

std::optional<archived_version> archive_reader::find(state_kind kind, const std::string& key) {
  const auto wanted = registry::row_key(kind, key);
  auto found = tables_.state_or_previous(wanted);
  return found.key == wanted ? std::optional{std::move(found)} : std::nullopt;
}

void archive_reader::for_each_key(state_kind kind, const std::string& prefix,
                                  const std::function<bool(const archived_version&)>& visit) {
  std::vector heads{registry::key_head(prefix)};
  if (!prefix.empty())
    heads.push_back("[" + heads.front());
  else if (!std::exchange(has_checked_states_, true))
    tables_.check_states();
  for (const auto& head : heads) {
    const auto begin = registry::row_key(kind, head);
    const auto end = end_of_key_range(begin);
    for (auto rows = tables_.states_in(begin, end); !rows.empty();
         rows = tables_.states_in(rows.back().key + '\0', end))
      for (const auto& row : rows)
        if (!visit(row))
          return;
  }
}

archived_version archive_reader::version_at(archived_version version, std::uint64_t moment) {
  for (std::size_t stride = 0; stride + 1 < version.links.size(); ++stride) {
    while (version.since > moment && version.links.at(stride) > pruned_upto_) {
      auto earlier = tables_.past_state(version.links.at(stride), version.key);
      if (earlier.since < moment)
        break;
      version = std::move(earlier);
    }
  }
  while (version.since > moment)
    version = version.links.back() != 0 ? tables_.past_state(version.links.back(), version.key)
                                        : archived_version{version.key};
  return version;
}

bool archive_reader::is_hidden(const archived_version& version) const {
  return !version.erased()
         && tables_.cell_in(version, false).content.schema == registry::unfinished_import_schema;
}

void archive_reader::refuse_hidden_start(const std::string& row_key) {
  std::uint64_t released = 0;
  for (auto version = version_at(tables_.state_or_previous(row_key), moments_.last);
       version.since > moments_.first; version = version_at(version, version.since - 1))
    if (!is_hidden(version))
      released = version.since;
  const auto name = registry::key_of_row(row_key);
  if (released != 0)
    throw failure{"the archive begins during an import of " + name.text() + ": give "
                    + describe_moment(released, moments_.read(released).first_seen)
                    + " or a later one as --at or --since",
                  exit_usage};
  has_left_out_hidden_ = true;
  complain("warning: " + name.text() + " is left out, because its import has not finished",
           exit_ok);
}

std::optional<stored_state> archive_reader::state_at(const archived_version& newer,
                                                     std::uint64_t moment, bool with_parts) {
  auto version = version_at(newer, moment);
  while (is_hidden(version)) {
    if (version.since <= moments_.first) {
      refuse_hidden_start(version.key);
      return std::nullopt;
    }
    if (!std::exchange(has_mentioned_import_, true))
      complain("note: an import had not finished at moment:" + std::to_string(moment)
                 + ". The keys that it hid, such as " + registry::key_of_row(version.key).text()
                 + ", are read as they were before it",
               exit_ok);
    moment = version.since - 1;
    version = version_at(version, moment);
  }
  if (version.erased())
    return std::nullopt;
  const auto kept = tables_.cell_in(version, with_parts);
  auto state = registry::cells::report_of(registry::kind_of_row(version.key),
                                          registry::key_of_row(version.key), kept);
  if (!with_parts)
    return state;
  state.spec = kept.spec.view();
  for (const auto& [name, bytes] : kept.content.parts)
    state.parts.emplace(name, bytes.view());
  if (version.parts.empty())
    add_parts(state, owner_of_row_parts(version.key), moment, kept.part_bytes - kept.spilled_bytes);
  if (kept.spill.valid())
    add_parts(state, registry::part_row_key(kept.spill, {}), moment, kept.spilled_bytes);
  if (registry::counted_size(state) != state.bytes)
    throw tables_.damage("a part of " + state.key + " is missing");
  return state;
}

std::optional<stored_state> archive_reader::last_state(archived_version version) {
  while ((version.erased() || is_hidden(version)) && version.since > moments_.first)
    version = version_at(version, version.since - 1);
  return is_hidden(version) ? std::nullopt : state_at(version, version.since, false);
}

void archive_reader::add_parts(stored_state& state, const std::string& owner, std::uint64_t moment,
                               std::size_t expected_bytes) {
  std::size_t bytes = 0;
  const auto add = [&](const std::vector<archived_part>& parts) {
    for (const auto& part : parts) {
      if (part.since > moment)
        continue;
      const auto name = part.key.substr(owner.size());
      bytes += registry::part_size(name, part.bytes.size());
      if (!state.parts.emplace(name, part.bytes).second)
        throw tables_.damage("it has a part of " + state.key + " twice");
    }
  };
  const auto end = end_of_key_range(owner);
  for (auto parts = tables_.parts_in(owner, end); !parts.empty();
       parts = tables_.parts_in(parts.back().key + '\0', end))
    add(parts);
  if (bytes != expected_bytes)
    add(tables_.past_parts_at(owner, moment));
}

} // namespace paxtor::tools
