#include "test/storm/deadly.hpp"

#include <array>
#include <cstdint>
#include <fstream>

#include <caf/all.hpp>

#include "test/support/processes/poison.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

namespace {

void call_deadly(caf::event_based_actor* self, const caf::actor& deadly, std::int64_t until_ns) {
  self->request(deadly, std::chrono::seconds{5}, until_ns)
    .then([](bool) {},
          [=](const caf::error& why) {
            if (code_of(why) == errc::outcome_unknown || code_of(why) == errc::not_delivered)
              call_deadly(self, deadly, until_ns);
          });
}

} // namespace

void add_deadly_type(caf::actor_system_config& config, const std::string& records) {
  paxtor::add_actor_type(config, deadly_type, [records](caf::event_based_actor*) -> caf::behavior {
    return {[records](std::int64_t until_ns) {
      if (tools::boot_now().count() >= until_ns)
        return false;
      std::ofstream{crash_mark(records)}.flush();
      constexpr std::array ways{"abort", "segfault", "overflow"};
      tools::crash_process(ways.at(static_cast<std::size_t>(until_ns) % ways.size()));
    }};
  });
}

void send_poison(tools::client& node, std::chrono::nanoseconds until) {
  const auto deadly = node.api().name("deadly-" + std::to_string(until.count()), deadly_type);
  node.system().spawn<caf::hidden>(
    [=](caf::event_based_actor* self) { call_deadly(self, deadly, until.count()); });
}

} // namespace paxtor::storm
