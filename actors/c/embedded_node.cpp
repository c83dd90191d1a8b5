#include "actors/c/embedded_node.hpp"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <future>
#include <string>
#include <string_view>
#include <system_error>

#include <dlfcn.h>
#include <openssl/crypto.h>

#include <caf/settings.hpp>

#include "actors/api/module.hpp"
#include "actors/c/failure.hpp"
#include "actors/common/limits.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::c {

namespace {

/// They run only the short handlers of owners and observers.
constexpr std::size_t embedded_workers = 2;

/// An interpreter lies far from the guardian, but this library was installed with it.
const char* folder_of_guardian() {
  static const char anchor = 0;
  Dl_info library{};
  if (::dladdr(&anchor, &library) == 0 || library.dli_fname == nullptr)
    return nullptr;
  std::error_code failed;
  const auto file = std::filesystem::canonical(library.dli_fname, failed);
  const auto folder = (file.parent_path() / PAXTOR_LIBDIR_TO_BINDIR).lexically_normal();
  if (failed || !std::filesystem::exists(folder / "paxtor-guardian", failed))
    return nullptr;
  return ::strdup(folder.c_str());
}

void prepare_process() {
  // After `exit`, the node's threads run until the process is gone, and may still use TLS.
  ::OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  static const char* const folder = folder_of_guardian();
  if (folder != nullptr)
    detail::set_program_folder(folder);
}

void set_option(caf::actor_system_config& config, std::string_view option) {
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
}

} // namespace

embedded_node::embedded_node(const char* const* options) {
  // Threads inherit the signal mask. The caller keeps its own, so Ctrl-C works while it waits.
  std::packaged_task<void()> task{[this, options] { join(options); }};
  auto joined = task.get_future();
  net::quiet_thread(std::move(task)).join();
  joined.get();
}

void embedded_node::join(const char* const* options) {
  prepare_process();
  load(config_);
  net::set_workers(config_, embedded_workers);
  net::set_scheduler(config_, "sharing");
  // Also against the variable, which may be meant for the hosts of singletons.
  caf::put(config_.content, "paxtor.drain-on-sigterm", std::string{"0s"});
  for (; options != nullptr && *options != nullptr; ++options)
    set_option(config_, *options);
  // CAF aborts if it cannot start a thread.
  if (const auto problem = actors::check_program_limits(embedded_workers))
    throw failure{problem};
  system_ = std::make_unique<caf::actor_system>(config_);
  actors::module::of(*system_)->leave_signals_alone();
  const auto joined = paxtor::join(*system_, config_);
  if (!joined)
    throw failure{joined.error()};
  api_ = *joined;
}

} // namespace paxtor::c
