#include "actors/singleton/specs.hpp"

#include <cstdint>
#include <string>

#include <paxtor/error.hpp>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "net/caf/bytes/interfaces.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

caf::error check_note(const std::string& note) {
  if (note.size() > registry::max_note_bytes)
    return make_error(errc::invalid, "the note has " + std::to_string(note.size())
                                       + " bytes: shorten it to "
                                       + std::to_string(registry::max_note_bytes));
  if (!is_utf8(note))
    return make_error(errc::invalid, "the note is not UTF-8");
  return {};
}

caf::error make_spec(caf::actor_system& sys, const std::string& type, const caf::message& args,
                     const name_options& options, registry::singleton_spec& out) {
  if (type.empty())
    return make_error(errc::invalid,
                      "the actor type is empty: name one that was registered with add_actor_type");
  if (auto problem = check_note(options.note))
    return problem;
  if (options.always_on && options.start_on_demand)
    return make_error(errc::invalid, "always_on and start_on_demand exclude each other: set one");
  if (options.always_on && options.idle_timeout)
    return make_error(errc::invalid, "always_on and idle_timeout exclude each other: set one");
  out.activate = options.always_on         ? registry::activation::always
                 : options.start_on_demand ? registry::activation::on_demand
                                           : registry::activation::usual;
  out.provisional = options.provisional;
  out.type = type;
  out.note = options.note;
  out.labels = options.labels;
  out.where = options.fewest ? registry::placement::fewest : registry::placement::rendezvous;
  out.restart = options.restart_on_failure ? registry::restart_policy::on_failure
                                           : registry::restart_policy::never;
  // A host counts them in nanoseconds.
  const auto packed = [](std::chrono::milliseconds time) {
    return static_cast<std::uint64_t>(
      std::min<std::chrono::milliseconds>(time, std::chrono::years{1}).count());
  };
  net::packed_times times;
  if (options.restart_on_failure) {
    const auto min = options.min_backoff.count();
    const auto max = options.max_backoff.count();
    if (min < 1 || max < min)
      return make_error(
        errc::invalid,
        "min_backoff is " + std::to_string(min) + " ms and max_backoff " + std::to_string(max)
          + " ms: min_backoff must be at least 1 ms, and max_backoff at least min_backoff");
    times.min_ms = packed(options.min_backoff);
    times.max_ms = packed(options.max_backoff);
  }
  if (const auto idle = options.idle_timeout) {
    if (idle->count() < 1)
      return make_error(errc::invalid, "idle_timeout is " + std::to_string(idle->count())
                                         + " ms: choose at least 1 ms, or leave it unset");
    times.idle_ms = packed(*idle);
  }
  bool has_spawned_actor = false;
  auto problem = net::pack_arguments(sys, args, out.args, times, &has_spawned_actor);
  if (has_spawned_actor) {
    thread_local net::log_limiter warnings;
    warnings.log(net::level::warn,
                 std::string{"an argument has an actor handle, so no other node can start the "
                             "singleton: "}
                   + net::handle_argument_advice,
                 {{"type", type}});
  }
  return problem;
}

void add_interface_tags(caf::actor_system& sys, std::vector<std::string>& types) {
  for (const auto& type : std::vector{types}) {
    const auto codes = registry::interface_codes(net::interface_of_type(sys, type));
    const auto tag = registry::interface_tag(type, codes);
    if (!codes.empty() && tag.size() <= registry::max_text_bytes
        && types.size() < registry::max_types_per_node)
      types.push_back(tag);
  }
}

} // namespace paxtor::actors
