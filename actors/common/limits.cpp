#include "actors/common/limits.hpp"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <exception>
#include <fstream>
#include <future>
#include <limits>
#include <string>
#include <thread>
#include <vector>

#include <sys/resource.h>

#include <paxtor/error.hpp>

#include "net/links/hub.hpp"
#include "net/telemetry/process_limits.hpp"

namespace paxtor::actors {

namespace {

/// A voter of three has 26, a command 23; the others are for more voters and for handshakes.
constexpr rlim_t descriptors_needed = 64;

/// Of CAF's actor system, beside the workers of its scheduler. CAF 0.17 needs one fewer than 1.x.
constexpr std::size_t system_threads = 7;

caf::error too_little(const std::string& what, std::size_t needed, const std::string& remedy) {
  return make_error(errc::cannot_open, "this process may only " + what + ", but a node needs "
                                         + std::to_string(needed) + ": " + remedy);
}

/// Of these one is for the link with a node, one for its guardian's. With 1,024 the others are just
/// enough for voters and for all handshakes at once.
constexpr rlim_t descriptors_for_link = 5;

/// A probe takes a tenth of the time of a whole command, so a program makes only one.
std::atomic<bool> next_node_is_checked{false};

bool has_address_limit() {
  rlimit addresses{};
  return getrlimit(RLIMIT_AS, &addresses) == 0 && addresses.rlim_cur != RLIM_INFINITY;
}

rlim_t soft_limit(int resource) {
  rlimit limit{};
  return getrlimit(resource, &limit) == 0 ? limit.rlim_cur : 0;
}

/// False if the control group is near its pids.max.
bool group_has_room(const std::string& group, std::size_t threads) {
  const auto most = net::kernel_number(group + "/pids.max");
  return !most || net::kernel_number(group + "/pids.current").value_or(*most) + threads <= *most;
}

/// True if no limit that this process can read is near. False says nothing.
bool has_ample_room(std::size_t threads) {
  // The number behind the slash counts all threads of the machine, so also those of this user.
  std::ifstream load{"/proc/loadavg"};
  load.imbue(std::locale::classic());
  std::size_t running = 0;
  if (!(load.ignore(std::numeric_limits<std::streamsize>::max(), '/') >> running)
      || running + threads > soft_limit(RLIMIT_NPROC) || soft_limit(RLIMIT_AS) != RLIM_INFINITY
      || soft_limit(RLIMIT_DATA) != RLIM_INFINITY)
    return false;
  const auto groups = net::control_groups("pids");
  return !groups.empty() && std::ifstream{groups.back() + "/cgroup.procs"}.is_open()
         && std::ranges::all_of(
           groups, [threads](const std::string& group) { return group_has_room(group, threads); });
}

caf::error check_descriptors() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < descriptors_needed)
    return too_little("open " + std::to_string(files.rlim_cur) + " files", descriptors_needed,
                      "raise it with 'ulimit -n " + std::to_string(descriptors_needed)
                        + "' or LimitNOFILE=");
  return {};
}

caf::error probe_limits(std::size_t threads_needed) {
  if (auto problem = check_descriptors())
    return problem;
  const auto limits_addresses = has_address_limit();
  std::promise<void> looked;
  std::vector<std::thread> threads;
  caf::error problem;
  try {
    for (const auto over = looked.get_future().share(); threads.size() < threads_needed;) {
      std::promise<void> has_memory;
      const auto begun = has_memory.get_future();
      threads.emplace_back([over, told = std::move(has_memory)]() mutable {
        // The first piece of memory makes an arena, 64 MiB of addresses, which later threads take
        // over. Made only then it could take the room for their stacks.
        void* volatile piece = std::malloc(1);
        std::free(piece);
        told.set_value();
        over.wait();
      });
      // On a busy machine all stacks would be there before the first arena, and seem to fit.
      if (limits_addresses)
        begun.wait();
    }
  } catch (const std::exception&) {
    // std::system_error, or no memory for what a thread begins with.
    problem = too_little(
      "start " + std::to_string(threads.size()) + " threads", threads_needed,
      "raise its process limit (ulimit -u, pids.max, TasksMax=) or memory limit (ulimit -v)");
  }
  looked.set_value();
  for (auto& one : threads)
    one.join();
  return problem;
}

} // namespace

std::size_t max_links() {
  const auto most = net::hub_options{}.max_links;
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0)
    return most;
  return std::min<rlim_t>(most, files.rlim_cur / descriptors_for_link);
}

std::size_t descriptors_beside_links() {
  const std::size_t files = soft_limit(RLIMIT_NOFILE);
  return files - std::min(files, 2 * max_links());
}

void raise_descriptors() {
  const rlim_t enough = net::hub_options{}.max_links * descriptors_for_link;
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur >= enough)
    return;
  files.rlim_cur = std::min(files.rlim_max, enough);
  (void)::setrlimit(RLIMIT_NOFILE, &files);
}

caf::error check_limits() {
  // CAF's threads may have taken more addresses than those of the probe.
  if (next_node_is_checked.exchange(false) && !has_address_limit())
    return {};
  return probe_limits(node_threads);
}

caf::error check_program_limits(std::size_t workers) {
  auto problem = probe_limits(node_threads + system_threads + workers);
  next_node_is_checked = !problem;
  return problem;
}

caf::error check_command_limits(std::size_t workers) {
  // Others may start threads meanwhile.
  if (!has_ample_room(4 * (node_threads + system_threads + workers)))
    return check_program_limits(workers);
  auto problem = check_descriptors();
  next_node_is_checked = !problem;
  return problem;
}

} // namespace paxtor::actors
