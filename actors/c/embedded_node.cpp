#include "actors/c/embedded_node.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <string>
#include <string_view>
#include <system_error>

#include <dlfcn.h>
#include <openssl/crypto.h>

#include <caf/send.hpp>
#include <caf/settings.hpp>

#include "actors/api/module.hpp"
#include "actors/c/failure.hpp"
#include "actors/client/call.hpp"
#include "actors/common/limits.hpp"
#include "actors/config/option_table.hpp"
#include "actors/node/node.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::c {

namespace {

/// They run only the short handlers of owners and observers.
constexpr std::size_t embedded_workers = 2;

/// The guardian that was installed with this library. One in PATH may be of another release.
std::string own_guardian() {
  static const char anchor = 0;
  Dl_info library{};
  if (::dladdr(&anchor, &library) == 0 || library.dli_fname == nullptr)
    return {};
  std::error_code failed;
  const auto file = std::filesystem::canonical(library.dli_fname, failed);
  const auto program = file.parent_path() / PAXTOR_LIBDIR_TO_BINDIR / "paxtor-guardian";
  return !failed && std::filesystem::exists(program, failed) ? program.lexically_normal() : "";
}

/// Returns its name.
std::string set_option(caf::actor_system_config& config, std::string_view option) {
  const auto equals = option.find('=');
  std::string name{option.substr(0, equals)};
  std::ranges::replace(name, '_', '-');
  if (name.empty() || name.find('.') != std::string::npos)
    throw failure{PAXTOR_INVALID,
                  "'" + std::string{option} + "' is no option: write NAME=VALUE, such as ttl=5s"};
  if (name == "drain-on-sigterm")
    throw failure{PAXTOR_INVALID, "this library handles no signal, so it has no drain_on_sigterm: "
                                  "release the locks and leave when your program gets SIGTERM"};
  const auto value = equals == std::string_view::npos ? "on" : option.substr(equals + 1);
  caf::put(config.content, "paxtor." + name, std::string{value});
  return name;
}

} // namespace

embedded_node::embedded_node(const setup& given) : mutex_(given.mutex) {
  // Threads inherit the signal mask. The caller keeps its own, so Ctrl-C works while it waits.
  std::packaged_task<void()> task{[&] { join(given); }};
  auto joined = task.get_future();
  net::quiet_thread(std::move(task)).join();
  joined.get();
  serve_threads(given.marks);
}

embedded_node::~embedded_node() {
  const bool has_guardian = detail::call_sender::node_of(api_)->has_patient_guardian();
  table_guard guard{mutex_};
  if (!has_guardian)
    locks_->await_strict_releases(guard);
  const auto agent = locks_->detach();
  guard.unlock();
}

void embedded_node::serve_threads(guardian::child_marks& marks) {
  auto& node = *detail::call_sender::node_of(api_);
  if (!guardian::child_marks::are_possible())
    net::logger{node.name()}.warn("child processes can outlive their lock, because the hard limit "
                                  "of file locks is set: remove it ('ulimit -Hx')");
  thread_locks::parts parts{mutex_,
                            marks,
                            node.agent(),
                            node.shared_lease(),
                            node.prepare_for_threads(),
                            node.join_timeout()};
  {
    const std::lock_guard guard{mutex_};
    locks_ = std::make_shared<thread_locks>(std::move(parts));
  }
  caf::anon_send(node.agent(), actors::attach_thread_port{locks_});
}

void embedded_node::join(const setup& given) {
  // After `exit`, the node's threads run until the process is gone, and may still use TLS.
  ::OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  load(config_);
  net::set_workers(config_, embedded_workers);
  net::set_scheduler(config_, "sharing");
  // Also against the variable, which may be meant for the hosts of singletons.
  caf::put(config_.content, "paxtor.drain-on-sigterm", std::string{"0s"});
  for (const auto& option : given.options)
    given_.insert(set_option(config_, option));
  // CAF aborts if it cannot start a thread.
  if (const auto problem = actors::check_program_limits(embedded_workers))
    throw failure{problem};
  system_ = std::make_unique<caf::actor_system>(config_);
  actors::module::of(*system_)->leave_signals_alone();
  auto chosen = options_of(config_);
  if (!chosen)
    throw failure{chosen.error()};
  actors::warn_of_ignored_variables(config_, *chosen);
  is_alone_ = chosen->alone;
  if (chosen->guardian && chosen->guardian_program.empty())
    chosen->guardian_program = own_guardian();
  // The default name has the process id, so it is that of the other node.
  if (const auto plan = actors::make_plan(*chosen);
      plan && plan->may_change_name && counted::count > 1)
    chosen->name = actors::with_random_suffix(plan->options.name);
  auto joined = try_to_join(*chosen);
  while (!joined) {
    const failure problem{joined.error()};
    const bool may_wait = problem.status == PAXTOR_TIMED_OUT && given.tries_again;
    if (!(may_wait ? given.tries_again(problem) : avoid_collision(joined.error(), *chosen)))
      throw failure{joined.error()};
    net::log(net::level::warn, "cannot join, and tries again", {{"why", problem.what()}});
    joined = try_to_join(*chosen);
  }
  api_ = *joined;
}

caf::expected<cluster> embedded_node::try_to_join(const node_options& chosen) const {
  if (!may_be_shared(chosen, "name", chosen.name))
    return paxtor::join(*system_, chosen);
  // It does not wait for a running node to give up that name.
  auto plan = *actors::make_plan(chosen);
  plan.may_change_name = true;
  auto joined = actors::module::of(*system_)->join(plan);
  if (!joined)
    return std::move(joined.error());
  return cluster{std::move(*joined)};
}

bool embedded_node::may_be_shared(const node_options& chosen, const std::string& option,
                                  const std::string& value) const {
  const auto plan = actors::make_plan(chosen);
  const char* text = std::getenv(("PAXTOR_" + ascii_upper(option)).c_str());
  return plan && !plan->keeps_log() && chosen.data_dir.empty() && !value.empty() && text != nullptr
         && value == trimmed(text) && !given_.contains(option);
}

bool embedded_node::avoid_collision(const caf::error& problem, node_options& chosen) const {
  if (code_of(problem) == errc::name_taken && may_be_shared(chosen, "name", chosen.name)) {
    chosen.name = actors::with_random_suffix(chosen.name);
    return true;
  }
  bool has_changed = false;
  for (auto [option, address] :
       {std::pair{"health", &chosen.health}, {"http", &chosen.http}, {"listen", &chosen.listen}})
    if (code_of(problem) == errc::cannot_open && may_be_shared(chosen, option, *address)) {
      address->clear();
      has_changed = true;
    }
  return has_changed;
}

} // namespace paxtor::c
