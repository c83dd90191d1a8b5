#include "tools/cli/client.hpp"

#include <algorithm>
#include <string_view>
#include <thread>

#include <malloc.h>
#include <pthread.h>

#include "actors/api/module.hpp"
#include "actors/common/limits.hpp"
#include "actors/guardian/guardian_program.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/links/hello.hpp"
#include "net/transport/pem.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

/// A command runs a few short actors. CAF would start a thread for each core, and 4 at least.
constexpr unsigned command_workers = 2;

/// A command has about 30 threads for a few milliseconds. By default each gets a stack of 8 MiB,
/// which is too large for libc to keep for the next thread, and a heap of its own.
void make_threads_cheap() {
  constexpr std::size_t stack_bytes = std::size_t{1} << 20;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, stack_bytes);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
  mallopt(M_ARENA_MAX, 1);
}

/// glibc raises these two limits when a large block is freed, such as a snapshot. The heap of each
/// thread then keeps up to 64 MiB that it does not use.
void return_large_blocks() {
  mallopt(M_MMAP_THRESHOLD, 2 << 20);
  mallopt(M_TRIM_THRESHOLD, 4 << 20);
}

caf::error prepare_threads(stay kind) {
  if (kind == stay::node) {
    return_large_blocks();
    return actors::check_program_limits(std::max(std::thread::hardware_concurrency(), 4U));
  }
  make_threads_cheap();
  return actors::check_command_limits(command_workers);
}

/// Options as the program's flags: paxtor.name is --name.
std::string as_flags(std::string_view text) {
  const std::string_view option = "paxtor.";
  std::string result;
  for (std::size_t at = 0; at < text.size();) {
    // Not within a word: that may be the name of a host.
    const bool begins = at == 0 || text[at - 1] == ' ';
    const auto rest = text.substr(at);
    if (begins && rest.starts_with(option)) {
      result += "--";
      at += option.size();
    } else if (begins && rest.starts_with("--paxtor.")) {
      result += "--";
      at += 2 + option.size();
    } else {
      result += text[at++];
    }
  }
  return result;
}

} // namespace

void check_may_start_enough(stay kind) {
  static const auto problem = prepare_threads(kind);
  if (problem)
    throw failure{problem};
}

void rest_when_idle(caf::actor_system_config& config) {
  net::set_scheduler(config, "sharing");
}

std::unique_ptr<client> client::join(const node_options& options, caf::error& problem,
                                     const std::function<void(caf::actor_system_config&)>& more,
                                     signals_go_to taker) {
  std::unique_ptr<client> result{new client{options}};
  result->config_ = std::make_unique<caf::actor_system_config>();
  paxtor::load(*result->config_, options);
  if (more)
    more(*result->config_);
  result->system_ = std::make_unique<caf::actor_system>(*result->config_);
  if (taker == signals_go_to::command)
    actors::module::of(*result->system_)->leave_signals_alone();
  auto api = paxtor::join(*result->system_, options);
  if (!api) {
    problem = api.error();
    return nullptr;
  }
  result->api_ = *api;
  return result;
}

std::unique_ptr<client> client::join_briefly(const node_options& options, caf::error& problem) {
  auto result = join(options, problem, [](auto& config) {
    net::set_workers(config, command_workers);
    rest_when_idle(config);
  });
  if (result)
    result->on_signal_.emplace(result->api_);
  return result;
}

client::~client() {
  if (api_)
    api_.leave();
  on_signal_.reset();
  api_ = {};
}

std::string why_not_joined(const caf::error& problem) {
  return as_flags(describe(problem));
}

std::unique_ptr<client> join_for_command(const settings& given, const std::string& tool, stay kind,
                                         std::vector<int> guardian_awaits) {
  auto usual = actors::default_options(kind);
  usual.name = unique_name(tool);
  usual.guardian_awaits = std::move(guardian_awaits);
  const auto generated = usual.name;
  const auto resolved = given.resolve(kind, std::move(usual));
  if (!resolved)
    throw failure{resolved.why(), exit_usage};
  auto options = *resolved;
  // On a voter's machine, the certificate may be that voter's. `join` reports a wrong file.
  if (options.name == generated && !options.tls_certificate.empty())
    if (const auto own = net::read_pem({}, options.tls_certificate, net::pem_kind::certificate))
      if (const auto names = net::names_in(own->certificates.front().get());
          options.tls_names || net::is_reader(names))
        options.name = net::certified_name(
          net::names_that_count(names, net::listed_in(options.voters)), options.cluster, generated);
  check_may_start_enough();
  if (std::string why; kind == stay::owner && options.guardian
                       && actors::find_guardian(options.guardian_program, why).empty())
    mention("no guardian: " + as_flags(why)
            + ". If this process is killed, its lock is free only after the ttl, and a "
              "strict one after 'paxtor release --force'");
  caf::error problem;
  auto result = client::join_briefly(options, problem);
  // Here a time that ran out says that this node cannot join: scripts should not take it for a
  // lock's timeout.
  if (!result)
    throw failure{"cannot join: " + why_not_joined(problem),
                  code_of(problem) == errc::timed_out ? exit_unavailable : status_of(problem)};
  return result;
}

} // namespace paxtor::tools
