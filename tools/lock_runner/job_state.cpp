#include "tools/lock_runner/job_state.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>
#include <utility>

#include <unistd.h>

#include <caf/scoped_actor.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/temporary_directory.hpp"
#include "tools/cli/text.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::tools {

namespace {

constexpr const char* state_file_name = "/state";

/// The pattern for mkdtemp.
std::string state_directory_pattern() {
  return temporary_directory() + "/paxtor-XXXXXX";
}

bool is_job_state(const nlohmann::json& value) {
  if (!value.is_object())
    return false;
  const auto marks = value.find("marks");
  const auto content = value.find("file");
  const auto runs = value.find("runs");
  return (marks == value.end() || marks->is_array()) && (runs == value.end() || runs->is_array())
         && (content == value.end() || content->is_string() || content->is_binary());
}

std::string digest_of_run(const std::optional<std::string>& mark, const std::vector<key>& names) {
  if (!mark || names.size() < 2)
    return {};
  std::set<std::string> ids;
  for (const auto& name : names)
    ids.insert(id_of_key(name.text()));
  constexpr std::size_t bytes = 16;
  return to_hex(sha256(json_text(nlohmann::json::array({*mark, ids}))).substr(0, bytes));
}

/// Whether the array `member` of a lock's state has this text.
bool state_lists(const nlohmann::json& state, const char* member, const std::string& text) {
  const auto list = state.find(member);
  return list != state.end()
         && std::find(list->begin(), list->end(), nlohmann::json(text)) != list->end();
}

void append_recent(nlohmann::json& list, const std::string& text) {
  list.push_back(text);
  if (list.size() > max_marks)
    list.erase(list.begin(), list.end() - static_cast<std::ptrdiff_t>(max_marks));
}

/// What the lock's state counts towards the quota.
std::size_t job_state_size(const key& name, const nlohmann::json& value) {
  const auto bytes = encode_cbor(value);
  if (value.empty() || !bytes)
    return 0;
  stored_state state;
  state.kind = state_kind::lock;
  state.key = name.text();
  state.parts.emplace(registry::value_part, *bytes);
  return registry::counted_size(state);
}

} // namespace

std::string job_options::problem() const {
  if (mark && (mark->empty() || mark->size() > max_mark_bytes || !is_utf8(*mark)))
    return "--once: the mark must be 1 to " + std::to_string(max_mark_bytes)
           + " bytes of UTF-8, such as today's date";
  return {};
}

std::string job_options::sample_variable() {
  return std::string{state_variable} + state_directory_pattern() + state_file_name;
}

job_state::job_state(job_options options, client& node, signals& incoming, grant held,
                     std::vector<key> names)
    : options_(std::move(options)),
      node_(node),
      incoming_(incoming),
      held_(std::move(held)),
      names_(std::move(names)),
      name_(names_.front()),
      run_digest_(digest_of_run(options_.mark, names_)) {}

job_state::~job_state() {
  remove_file();
}

std::optional<verdict> job_state::begin(std::vector<std::string>& variables) {
  if (!options_.uses_state())
    return std::nullopt;
  try {
    load();
    if (has_mark() || has_run_in_other_order()) {
      summarize("skipped");
      // Only people are told: cron would mail the line from every host.
      const auto line = "the mark '" + *options_.mark + "' is saved; the command was not run";
      return verdict{exit_ok, isatty(STDERR_FILENO) != 0 ? line : "", 0};
    }
    if (options_.with_file) {
      write_file();
      std::ranges::replace(variables, job_options::sample_variable(),
                           std::string{state_variable} + file());
    }
    if (options_.at_most_once)
      save(with_mark());
    else if (options_.mark)
      check_room(with_mark());
  } catch (const failure& error) {
    summarize("failed", "the command was not run");
    return verdict{error.status, std::string{"the command was not run: "} + error.what(), 0};
  }
  return std::nullopt;
}

verdict job_state::finish(verdict outcome) {
  if (outcome.status != exit_ok)
    summarize("failed", "status " + std::to_string(outcome.status));
  else if (outcome.interrupted)
    summarize("failed", "the command got a signal");
  else
    summarize("ran");
  if (!options_.uses_state() || outcome.status != exit_ok)
    return outcome;
  const bool may_repeat = options_.mark && !options_.at_most_once;
  if (may_repeat && outcome.interrupted)
    return {exit_ok, "the command got a signal, so its mark is not saved, and it will run again"};
  try {
    auto next = with_mark();
    if (options_.with_file)
      read_file(next);
    // The save may wait for long, and the guard has ended (G7).
    remove_file();
    save(next);
  } catch (const failure& error) {
    summarize("failed", "the command succeeded, but saving its state failed");
    return {error.status,
            std::string{"the command succeeded, but saving its state failed"}
              + (may_repeat ? ", so it may run again: " : ": ") + error.what(),
            0};
  }
  return outcome;
}

// -- the cluster ----------------------------------------------------------------------------------

template <class Answer, class Ask>
Answer job_state::request(const char* step, Ask ask) {
  const impatience quit{incoming_, [this] { remove_file(); }};
  progress_reporter progress{std::chrono::seconds{10}};
  progress.step(step);
  Answer result;
  caf::error error;
  caf::scoped_actor self{node_.system()};
  ask(self).receive([&](const Answer& answer) { result = answer; },
                    [&](const caf::error& reason) { error = reason; });
  if (!error)
    return result;
  const bool lost = !held_.valid() || code_of(error) == errc::ownership_lost;
  throw failure{describe(error), lost ? exit_lock_lost : exit_failure};
}

document job_state::load(const key& name) {
  return request<document>("waiting for the cluster to send the state",
                           [&](auto& self) { return node_.api().load(self, held_, name); });
}

void job_state::load() {
  auto loaded = load(name_);
  if (!loaded.found)
    return;
  if (!is_job_state(loaded.value))
    throw failure{"another program has saved a state for the lock " + name_.text()
                    + ": use another key, or run 'paxtor state erase --lock KEY'",
                  exit_failure};
  saved_ = std::move(loaded.value);
}

bool job_state::has_run_in_other_order() {
  return !run_digest_.empty()
         && std::any_of(names_.begin() + 1, names_.end(), [this](const key& name) {
              return state_lists(load(name).value, "runs", run_digest_);
            });
}

// Without this check, a full quota would let every host run the command, and then refuse its mark.
void job_state::check_room(const nlohmann::json& next) {
  const auto before = job_state_size(name_, saved_);
  const auto after = job_state_size(name_, next);
  if (after <= before)
    return;
  // The node does not fail this request when it loses the lock, so it must end with the lease.
  const auto patience = std::chrono::floor<std::chrono::milliseconds>(
    std::min<std::chrono::nanoseconds>(held_.time_left(), std::chrono::seconds{2}));
  const auto counts = await<cluster_counts>(
    node_.system(), patience, [api = node_.api()](auto* self) { return api.counts(self); });
  if (!held_.valid())
    throw failure{"this node did not reach a majority in time, and lost the lock", exit_lock_lost};
  if (counts && counts->state_bytes + after - before > counts->state_quota)
    throw failure{"the quota of saved state has no room for the mark: erase state, or raise the "
                  "quota with 'paxtor state quota SIZE'",
                  exit_failure};
}

void job_state::save(const nlohmann::json& next) {
  if (next == saved_)
    return;
  (void)request<save_report>("waiting for the cluster to save the state", [&](auto& self) {
    return node_.api().save(self, held_, name_, next.empty() ? nlohmann::json{} : next);
  });
  saved_ = next;
}

// -- marks ----------------------------------------------------------------------------------------

void job_state::summarize(const std::string& result, const std::string& cause) {
  if (options_.mark)
    summary_ = result + " '" + *options_.mark + "'" + (cause.empty() ? "" : " (" + cause + ")");
}

bool job_state::has_mark() const {
  return options_.mark && state_lists(saved_, "marks", *options_.mark);
}

nlohmann::json job_state::with_mark() const {
  auto next = saved_;
  if (options_.mark && !has_mark()) {
    append_recent(next["marks"], *options_.mark);
    if (!run_digest_.empty())
      append_recent(next["runs"], run_digest_);
  }
  return next;
}

// -- the file -------------------------------------------------------------------------------------

std::string job_state::file() const {
  return directory_ + state_file_name;
}

void job_state::write_file() {
  // A private directory, so that the command can also replace the file by renaming another.
  auto directory = state_directory_pattern();
  if (::mkdtemp(directory.data()) == nullptr)
    throw failure{"cannot create " + state_directory_pattern() + ": " + std::strerror(errno)
                    + "; set TMPDIR to a writable directory",
                  exit_unavailable};
  directory_ = std::move(directory);
  std::ofstream out{file(), std::ios::binary};
  if (const auto content = saved_.find("file"); content != saved_.end())
    out << (content->is_string()
              ? content->get<std::string>()
              : std::string(content->get_binary().begin(), content->get_binary().end()));
  out.close();
  if (!out)
    throw failure{"cannot write " + file() + ": " + std::strerror(errno), exit_unavailable};
}

void job_state::read_file(nlohmann::json& next) const {
  namespace fs = std::filesystem;
  std::error_code ignored;
  // A command may remove the file. A cleaner of /tmp removes its directory too.
  if (!fs::exists(directory_, ignored))
    throw failure{"the directory of $PAXTOR_STATE was removed", exit_failure};
  std::string content;
  if (const auto type = fs::status(file(), ignored).type(); type != fs::file_type::not_found) {
    if (type != fs::file_type::regular)
      throw failure{"$PAXTOR_STATE is no longer a regular file", exit_failure};
    std::ifstream in{file(), std::ios::binary};
    content.resize(max_state_file_bytes + 1);
    in.read(content.data(), static_cast<std::streamsize>(content.size()));
    if (!in.is_open() || in.bad())
      throw failure{"cannot read " + file() + ": " + std::strerror(errno), exit_failure};
    content.resize(static_cast<std::size_t>(in.gcount()));
  }
  if (content.size() > max_state_file_bytes)
    throw failure{"$PAXTOR_STATE is larger than " + show_size(max_state_file_bytes), exit_failure};
  if (content.empty())
    next.erase("file");
  else if (is_utf8(content))
    next["file"] = std::move(content);
  else
    next["file"] =
      nlohmann::json::binary(std::vector<std::uint8_t>(content.begin(), content.end()));
}

void job_state::remove_file() const {
  if (std::error_code ignored; !directory_.empty())
    std::filesystem::remove_all(directory_, ignored);
}

} // namespace paxtor::tools
