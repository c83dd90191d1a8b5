/// `paxtor lock`: runs a command while it holds one lock or several.

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "net/caf/runtime/exit_note.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/tls.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/signals.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/lock_runner/guard.hpp"
#include "tools/lock_runner/job_state.hpp"
#include "tools/lock_runner/runnable.hpp"
#include "tools/lock_runner/supervision.hpp"

namespace paxtor::tools {

namespace {

struct lock_args {
  settings given;
  std::string first_key;
  std::vector<std::string> keys;
  std::string timeout;
  std::string lock_delay = "0s";
  std::string note;
  bool try_once = false;
  bool strict = false;
  bool reader = false;
  /// 0: not given.
  std::uint32_t holders = 0;
  job_options job;
};

/// What the owner actor and the main thread share. The owner holds the lock and, once granted,
/// stands still in its handler until the main thread has seen the last process of the command go.
/// So the lock cannot be released, nor its session closed, before that; and if it comes to the
/// worst the library's watchdog ends this process (F2), and the guard the command.
struct holding {
  std::promise<caf::expected<grant>> answer;
  std::once_flag once;
  /// Its value is the owner's exit reason.
  std::promise<caf::error> done;
  std::shared_future<caf::error> is_done{done.get_future()};
  int wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

  void answered(caf::expected<grant> what) {
    std::call_once(once, [&] {
      answer.set_value(std::move(what));
      const std::uint64_t one = 1;
      // An eventfd with room for one cannot fail.
      if (write(wake, &one, sizeof one) < 0)
        std::abort();
    });
  }
  ~holding() { close(wake); }
};

caf::behavior owner(caf::event_based_actor* self, const std::shared_ptr<holding>& shared,
                    const cluster& api, const detail::call& request) {
  detail::call_sender::send(api, self, request)
    .then(
      [self, shared](const grant& held) {
        shared->answered(held);
        self->quit(shared->is_done.get());
      },
      [self, shared](const caf::error& err) {
        shared->answered(err);
        self->quit();
      });
  return {[](caf::ok_atom) {}};
}

/// Waits for the grant or a signal. Returns the signal, or 0.
/// THROWS: failure, if the guard of the command has ended: nothing could be run.
int wait_for_answer(const holding& shared, signals& incoming, const guard& child) {
  for (;;) {
    pollfd ready[3] = {
      {shared.wake, POLLIN, 0}, {incoming.fd(), POLLIN, 0}, {child.fd(), POLLIN, 0}};
    poll(ready, 3, -1);
    if ((ready[2].revents & POLLHUP) != 0)
      throw failure{"the guard of the command was killed; the command was not run", exit_failure};
    if (const int number = incoming.take(); number != 0 && number != SIGCONT)
      return number;
    if (ready[0].revents != 0)
      return 0;
  }
}

/// The actor that owns the lock. It has ended when this has, also by an exception: the actor system
/// waits for it.
class lock_owner {
public:
  lock_owner(client& node, std::shared_ptr<holding> shared, const detail::call& request)
      : node_(node),
        shared_(std::move(shared)),
        actor_(node.system().spawn<caf::detached>(owner, shared_, node.api(), request)) {
    // An owner that is stopped before it is answered answers too.
    actor_->attach_functor([shared = shared_](const caf::error& reason) {
      shared->answered(make_error(errc::ownership_lost,
                                  "stopped while waiting for the lock: " + describe(reason)));
    });
  }
  ~lock_owner() { end(); }
  lock_owner(const lock_owner&) = delete;
  lock_owner& operator=(const lock_owner&) = delete;

  /// Releases or withdraws, and waits for its end. Lets go of the last handle: the thread of a
  /// detached actor ends with its last reference. The history keeps `summary`.
  void end(const std::string& summary = {}) {
    if (!actor_)
      return;
    shared_->done.set_value(summary.empty() ? caf::error{} : net::exit_note(summary));
    const auto actor = std::exchange(actor_, {});
    caf::scoped_actor self{node_.system()};
    self->send_exit(actor, caf::exit_reason::user_shutdown);
    self->wait_for(actor);
  }

private:
  client& node_;
  std::shared_ptr<holding> shared_;
  caf::actor actor_;
};

/// Each key on a line of its own. Their JSON has no line breaks, so two keys are never taken for
/// one that is an array.
std::string variable_of(const std::vector<key>& wanted) {
  std::string result = "PAXTOR_KEY=";
  for (const auto& one : wanted)
    result += (&one == &wanted.front() ? "" : "\n") + one.text();
  return result;
}

/// The slot of each key, in the order of PAXTOR_KEY. Without a grant, it has its greatest length.
std::string slot_variable(const std::vector<key>& wanted, const grant* held = nullptr) {
  std::vector<std::string> slots;
  for (const auto& one : wanted) {
    auto slot = registry::max_holders - 1;
    if (held != nullptr)
      slot = held->slot(static_cast<std::size_t>(std::ranges::find(held->keys(), one.text())
                                                 - held->keys().begin()));
    slots.push_back(std::to_string(slot));
  }
  return "PAXTOR_SLOT=" + join_text(slots, "\n");
}

/// The keys of all enclosing `paxtor lock` commands, one on each line, the outermost first.
std::string enclosing_keys() {
  std::vector<std::string> parts;
  for (const auto* name : {"PAXTOR_OUTER_KEYS", "PAXTOR_KEY"})
    if (const char* value = std::getenv(name); value != nullptr && *value != '\0')
      parts.emplace_back(value);
  return join_text(parts, "\n");
}

/// Names a holder in PAXTOR_OUTER_HOLDERS. A key alone would not tell whose cluster it is in, nor
/// whether a process has merely inherited the variables from a command that has ended.
std::string holder_line(std::uint64_t token, const std::string& node) {
  return std::to_string(token) + " " + node;
}

std::string enclosing_holders() {
  const char* value = std::getenv("PAXTOR_OUTER_HOLDERS");
  return value != nullptr ? value : "";
}

/// The holders of this key that are enclosing commands.
std::vector<lock_holder> enclosing_holders_of(client& node, const key& outer) {
  const auto report = await<lock_report>(node.system(), std::chrono::seconds{30}, [&](auto* self) {
    return node.api().why(self, outer, {.deadline = std::chrono::seconds{10}});
  });
  auto holders = report ? report->holders() : std::vector<lock_holder>{};
  std::erase_if(holders, [lines = split(enclosing_holders(), '\n')](const lock_holder& holder) {
    return std::ranges::count(lines, holder_line(holder.token, holder.node)) == 0;
  });
  return holders;
}

/// R3: the enclosing locks, which end only after this one. A lock on one of their keys would wait
/// for ever. It cannot share the outer lock, because the command may start several such locks side
/// by side. THROWS: failure.
std::vector<owner_id> enclosing_owners(client& node, const std::vector<key>& wanted,
                                       std::uint32_t holders) {
  std::vector<owner_id> owners;
  for (const auto& line : split(enclosing_keys(), '\n')) {
    const auto outer = key::from_text(line);
    if (!outer.ok())
      continue;
    const auto found = enclosing_holders_of(node, outer);
    auto room = holders;
    for (const auto& holder : found) {
      room = std::min(room, holder.max_holders);
      // Who waits for a semaphore may get another holder's slot.
      const bool is_semaphore = holder.max_holders != 1 && holder.max_holders != shared;
      const owner_id owner{session_id{holder.session}, local_actor_id{holder.actor}};
      if (!is_semaphore && owners.size() < registry::max_enclosing_owners
          && std::ranges::count(owners, owner) == 0)
        owners.push_back(owner);
    }
    const auto is_same = [&](const key& one) { return id_of_key(one.text()) == id_of_key(line); };
    if (found.size() >= room && std::ranges::any_of(wanted, is_same))
      throw failure{"lock: an enclosing 'paxtor lock' holds " + outer.text()
                      + " until this command ends, so it would wait forever: remove one of the two",
                    exit_failure};
  }
  return owners;
}

detail::call request_inside(std::vector<owner_id> enclosing, const std::vector<key>& wanted,
                            const lock_options& options) {
  auto body = *detail::lock_call(keys{wanted}, options).body;
  if (auto* lock = std::get_if<registry::acquire>(std::get_if<registry::command>(&body.request)))
    lock->enclosing = std::move(enclosing);
  return {std::make_shared<const detail::call_body>(std::move(body))};
}

/// Returns nullopt if the cluster does not answer within a second.
std::optional<bool> is_freed(client& node, const key& wanted, const grant& held) {
  // A host of a singleton of that name may be asked, too, and be slow.
  const auto now = await<lock_report>(node.system(), std::chrono::seconds{10}, [&](auto* self) {
    return node.api().why(self, wanted, {.deadline = std::chrono::seconds{1}});
  });
  if (!now)
    return std::nullopt;
  return std::ranges::none_of(now->holders(), [&](const lock_holder& holder) {
    return holder.token == held.token() && holder.node == node.api().node_name();
  });
}

/// The end of the session would free the lock too, but without the owner's summary. That is worth a
/// short wait only.
void await_summary(client& node, const key& wanted, const grant& held) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{2};
  while (is_freed(node, wanted, held) == false && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
}

/// Nothing but the word of this node frees a strict lock, so one that the cluster has not heard yet
/// is no reason to go. A signal ends the wait, and this process.
void see_it_freed(client& node, const key& wanted, const grant& held) {
  for (auto told = false;; std::this_thread::sleep_for(std::chrono::milliseconds{100})) {
    const auto freed = is_freed(node, wanted, held);
    if (freed == true)
      return;
    if (!freed.has_value() && !std::exchange(told, true))
      complain("lock: the command has ended, but the cluster does not answer; waiting for it to "
               "confirm the release of the strict lock (a signal ends the wait; the lock may then "
               "need 'paxtor release --force')",
               0);
  }
}

/// R14: the calls of a killed command may still run in another service. This process lives on, so
/// the cluster sees no death, and the delay is kept here. A signal or the loss of the lock ends it.
void keep_for_delay(std::chrono::nanoseconds delay, const grant& held, signals& incoming) {
  const auto until = boot_now() + delay;
  while (held.valid() && boot_now() < until) {
    pollfd ready{incoming.fd(), POLLIN, 0};
    poll(&ready, 1, 10);
    if (const int number = incoming.take(); number != 0 && number != SIGCONT)
      return;
  }
}

/// To stop the threads of a node one after the other takes a twentieth of a short `paxtor lock`.
/// REQUIRES: the node has left, and the guard has ended.
[[noreturn]] void exit_without_teardown(int status) {
  net::flush_log(std::chrono::milliseconds{500});
  std::_Exit(status);
}

int run_lock(const lock_args& args, const command_line& line) {
  if (line.tail.empty())
    return complain("lock: no command given; usage: paxtor lock KEY -- COMMAND ARGS", exit_usage);
  if (const auto problem = args.job.problem(); !problem.empty())
    return complain(problem, exit_usage);
  lock_options options;
  options.try_once = args.try_once;
  options.kind = args.strict ? ownership::strict : ownership::bounded;
  options.holders = args.reader ? paxtor::shared : std::max(args.holders, 1U);
  options.note = args.note.empty() ? note_of(line.tail.front()) : args.note;
  if (!args.timeout.empty()) {
    const auto deadline = parse_duration(args.timeout);
    if (!deadline)
      return complain("--timeout: " + deadline.why(), exit_usage);
    options.deadline = *deadline;
  }
  const auto delay = parse_duration(args.lock_delay);
  if (!delay || *delay > std::chrono::milliseconds{registry::max_lock_delay_ms})
    return complain("--lock-delay: " + (delay ? "use at most 10 minutes" : delay.why()),
                    exit_usage);
  options.lock_delay = *delay;
  std::vector<key> wanted;
  for (const auto& text : args.keys)
    wanted.push_back(typed_key(text));
  const auto key_variable = variable_of(wanted);
  // What can be known before anybody waits for the lock is said before.
  const auto& command = line.tail.front();
  if (const int problem = why_not_runnable(command); problem != 0)
    return complain(line_not_run(command, problem), status_not_run(problem));
  // The token is filled in after the grant; until then this is the longest one.
  std::vector<std::string> variables{"PAXTOR_TOKEN=18446744073709551615", key_variable};
  const bool has_slot = args.reader || args.holders != 0;
  if (has_slot)
    variables.push_back(slot_variable(wanted));
  else
    unsetenv("PAXTOR_SLOT"); // That of an enclosing lock would pass for the slot of PAXTOR_KEY.
  if (args.job.with_file)
    variables.push_back(job_options::sample_variable());
  if (const auto why = why_too_long(line.tail, variables); !why.empty())
    return complain("lock: " + why, exit_usage);
  // These only serve nested locks, so they never keep the command from running.
  const auto add_if_it_fits = [&](std::string variable) {
    variables.push_back(std::move(variable));
    if (!why_too_long(line.tail, variables).empty())
      variables.pop_back();
  };
  if (const auto outer = enclosing_keys(); !outer.empty())
    add_if_it_fits("PAXTOR_OUTER_KEYS=" + outer);
  check_may_start_enough();
  signals incoming{true};
  // Before any thread is there: see guard.hpp.
  std::optional<guard> guarding{std::in_place};
  auto& child = *guarding;
  std::string why = child.problem();
  if (!why.empty())
    return complain("lock: " + why, exit_unavailable);
  if (!child.start(line.tail, why))
    return complain(why, exit_failure);
  std::unique_ptr<client> node;
  {
    impatience quit{incoming};
    // If this process dies, its guardian frees the lock only when the command is gone (G5).
    node = join_for_command(args.given, "lock", stay::owner, {child.gone_fd()});
  }
  child.spare(
    [api = node->api()] { return static_cast<pid_t>(api.status().guardian_pid.value_or(-1)); });
  std::vector<owner_id> enclosing;
  if (!options.try_once && options.deadline != std::chrono::milliseconds{0}) {
    impatience quit{incoming};
    enclosing = enclosing_owners(*node, wanted, options.holders);
  }
  auto shared = std::make_shared<holding>();
  auto answer = shared->answer.get_future();
  lock_owner actor{*node, shared, request_inside(std::move(enclosing), wanted, options)};
  if (const int number = wait_for_answer(*shared, incoming, child); number != 0) {
    impatience quit{incoming};
    actor.end();
    node.reset();
    die_of(number);
  }
  const auto held = answer.get();
  verdict end;
  std::string summary;
  if (held) {
    variables.front() = "PAXTOR_TOKEN=" + std::to_string(held->token());
    if (has_slot)
      std::ranges::replace(variables, slot_variable(wanted), slot_variable(wanted, &*held));
    add_if_it_fits("PAXTOR_OUTER_HOLDERS=" + holder_line(held->token(), node->api().node_name())
                   + "\n" + enclosing_holders());
    job_state job{args.job, *node, incoming, *held, wanted};
    if (auto not_run = job.begin(variables))
      end = std::move(*not_run);
    else
      end = job.finish(supervision{child, incoming, *held, args.strict}.run(command, variables));
    if (end.signal != 0 && !end.interrupted && options.lock_delay.count() > 0) {
      mention("the command was killed; the lock stays taken for the --lock-delay of "
              + args.lock_delay + " (a signal ends the wait)");
      keep_for_delay(options.lock_delay, *held, incoming);
    }
    // A lost lock ends with its session, and the history says that.
    if (args.strict || held->valid())
      summary = job.summary();
  } else if (options.deadline == std::chrono::milliseconds{0}
             && code_of(held.error()) == errc::busy) {
    // Not --try, so a status of its own: what was asked for is a time, and it is over.
    end = {exit_timed_out, describe(held.error()), 0};
  } else {
    end = {status_of(held.error()), describe(held.error()), 0};
  }
  {
    impatience quit{incoming};
    // If the node left before it has seen this end, the lock delay would begin.
    const bool reports_end = held && held->valid() && options.lock_delay.count() > 0;
    actor.end(summary);
    if (end.status == exit_lock_lost && !end.line.empty())
      if (const auto cause = node->api().status().problem; net::is_certificate_refusal(cause))
        end.line += "; " + cause;
    if (held && args.strict)
      see_it_freed(*node, wanted.front(), *held);
    else if (!summary.empty() || reports_end)
      await_summary(*node, wanted.front(), *held);
    if (end.line.empty() && end.signal == 0) {
      cluster{node->api()}.leave();
      guarding.reset();
      exit_without_teardown(end.status);
    }
    node.reset();
  }
  // Only now: stderr may make this process wait, and nobody else should.
  if (!end.line.empty())
    complain(end.line, end.status);
  if (end.signal != 0)
    die_of(end.signal);
  return end.status;
}

/// The words that are no option and no option's value, as they were typed. A word with a dash in
/// front is a flag that nobody knows, but for a number.
std::vector<std::string> other_words(const CLI::App& sub) {
  auto words = remaining_words(sub);
  if (std::any_of(words.begin(), words.end(), [](const std::string& word) {
        return word.starts_with('-') && (word.size() < 2 || !is_ascii_digit(word[1]));
      }))
    throw CLI::ExtrasError(sub.get_name(), words);
  return words;
}

} // namespace

void add_lock_command(CLI::App& app, command_line& line) {
  auto args = std::make_shared<lock_args>();
  auto* sub = app.add_subcommand("lock", "Run a command while holding one or more locks:\n"
                                         "paxtor lock [OPTIONS] KEY [KEY..] -- COMMAND [ARGS..]");
  // CLI11 would take a list of words apart itself (`["a",1]` is two words to it), so it gets one
  // option for one word; the other words are what it leaves over.
  sub
    ->add_option("KEY", args->first_key,
                 "JSON, or text that is taken as a JSON string; up to 64 keys, locked atomically")
    ->required();
  sub->allow_extras();
  sub
    ->add_option("--timeout", args->timeout,
                 "give up waiting after this time (status 75); 0: do not wait")
    ->type_name("TIME");
  sub->add_flag("--try", args->try_once,
                "do not wait: status 77 if the lock is held or has waiters");
  sub->add_flag("--strict", args->strict,
                "keep the lock when the lease expires; after a crash, only proof that the owner is "
                "gone frees it");
  sub
    ->add_option(
      "--note", args->note,
      "description of this owner in `why`, `locks` and `history` (default: COMMAND's name)")
    ->type_name("TEXT");
  auto* once =
    add_optional_word(*sub, "--once", args->job.mark,
                      "do not run COMMAND (status 0) if it has succeeded with this mark");
  once->type_name("MARK");
  sub
    ->add_flag("--at-most-once", args->job.at_most_once,
               "save the mark of --once before COMMAND runs, so that a failed run is not repeated")
    ->needs(once);
  sub->add_flag("--state", args->job.with_file,
                "give COMMAND the file $PAXTOR_STATE, and save it if COMMAND succeeds");
  sub
    ->add_option("--lock-delay", args->lock_delay,
                 "if COMMAND is killed or the lock is lost, nobody takes its place for this time")
    ->type_name("TIME");
  auto* holders =
    sub
      ->add_option("--holders", args->holders,
                   "a semaphore: let N commands hold the key at once, each with its $PAXTOR_SLOT")
      ->type_name("N")
      ->check(CLI::Range(1U, registry::max_holders));
  auto* reader =
    sub->add_flag("--shared", args->reader, "a reader: share the key with other readers")
      ->excludes(holders);
  // Only an exclusive holder can save the lock's state.
  for (auto* sharing : {holders, reader})
    sharing->excludes(once)->excludes("--state");
  args->given.add_to(*sub, stay::owner);
  // It prints no data of its own.
  sub->remove_option(sub->get_option("--json"));
  sub->footer(
    R"(Waits for the lock (first come, first served), runs COMMAND, and exits with its status.
COMMAND gets PAXTOR_KEY (JSON, one line per key) and PAXTOR_TOKEN, the fencing token: it grows with
every owner, so store it with your writes and reject smaller ones. The lock is released when
every process that COMMAND started has exited, including background processes. If this node
loses its lease, they are all killed before another owner can get the lock (status 76). A
'paxtor lock' inside COMMAND is a separate owner. It is refused if it would wait for an
enclosing one, directly or through other waiters.

The cluster keeps the last 64 marks and the state file, under the first KEY. A mark also counts
for the same keys in another order.

Examples:
  paxtor lock stock/42 --timeout 30s -- sh -c './deploy --fence $PAXTOR_TOKEN'
  paxtor lock payments --holders 4 -- ./charge.sh
  paxtor lock backup --once "2026-01-31" -- ./backup.sh)");
  sub->callback([args, sub, &line] {
    args->keys = other_words(*sub);
    args->keys.insert(args->keys.begin(), args->first_key);
    if (args->keys.size() > registry::max_keys_per_acquire)
      throw CLI::ArgumentMismatch("at most " + std::to_string(registry::max_keys_per_acquire)
                                  + " keys can be locked at once; got "
                                  + std::to_string(args->keys.size()));
    line.chosen = [args, &line] { return run_lock(*args, line); };
  });
}

} // namespace paxtor::tools
