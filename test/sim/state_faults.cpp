#include "test/sim/state_faults.hpp"

#include <algorithm>
#include <cstdint>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "test/sim/describe.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

void state_faults::start() {
  all_.events.after(draw_around(random_, all_.how.state_fault_every), [this] {
    if (all_.calm)
      return;
    const auto own = random_.fork();
    if (all_.plan.next_fault())
      strike(own);
    start();
  });
}

void state_faults::strike(generator own) {
  const auto& how = all_.how;
  const auto weights = how.clock_jump_weight + how.erase_weight + how.quota_weight;
  const auto with_disks = weights + how.damage_weight + how.low_disk_weight;
  if (with_disks == 0)
    return;
  auto& at = *processes_[own.below(processes_.size())];
  const auto pick = own.below(with_disks);
  if (pick >= weights)
    return pick < weights + how.damage_weight ? damage(own) : fill_disk(at, own);
  if (pick < how.clock_jump_weight)
    return jump(at, own);
  if (how.rows_percent != 0 && pick < how.clock_jump_weight + how.erase_weight && own.chance(50))
    return restore_messages(at, own);
  registry::command order = draw_erase(own);
  if (pick >= how.clock_jump_weight + how.erase_weight)
    order = registry::set_quota{{}, own.below(own.chance(50) ? 4'000 : 60'000)};
  if (!at.alive())
    return;
  all_.note(all_.plan.faults(), "fault " + std::to_string(all_.plan.faults()) + ": an operator at "
                                  + at.name() + " orders " + describe(order));
  at.later(duration{0}, [this, &at, order] { at.node().order(order, all_.how.ttl * 2); });
}

void state_faults::jump(process& victim, generator& own) {
  constexpr std::uint64_t ten_years_ms = std::uint64_t{10} * 365 * 24 * 3600 * 1000;
  const auto pick = own.below(3);
  const auto far = pick == 0   ? 0
                   : pick == 1 ? own.below(3'000)
                               : own.between(ten_years_ms / 10, ten_years_ms);
  victim.wall_jump_ms = static_cast<std::int64_t>(far) * (own.chance(50) ? 1 : -1);
  ++all_.counts.clock_jumps;
  all_.note(all_.plan.faults(), "fault " + std::to_string(all_.plan.faults())
                                  + ": the wall clock of " + victim.name() + " is off by "
                                  + std::to_string(victim.wall_jump_ms) + " ms");
}

void state_faults::damage(generator& own) {
  // A majority of every configuration must keep its state, as for a lost disk.
  if (!all_.how.durable || (all_.how.change_every != duration{} && !all_.how.loses_stores()))
    return;
  auto& victim = *processes_[own.below(all_.how.voters / 2 + 1)];
  if (!victim.may_lose_store || !victim.has_store()
      || !session::can_be_repaired(victim.store().read()))
    return;
  ++all_.counts.repairs;
  victim.crash("its saved state is damaged");
  auto& cells = *victim.store().cells();
  cells.clear(registry::cell_area::staged, {});
  cells.clear(registry::cell_area::main, {.repairing = true});
  cells.sync();
}

void state_faults::fill_disk(process& victim, generator& own) {
  if (!victim.has_store())
    return;
  all_.note(all_.plan.faults(), "the disk of " + victim.name() + " runs low");
  const auto cells = victim.store().cells();
  cells->set_free_bytes(own.below(2 * simulated_disk_reserve));
  all_.events.after(draw(own, all_.how.ttl / 10, all_.how.ttl * 2),
                    [cells] { cells->set_free_bytes(std::nullopt); });
}

void state_faults::restore_messages(process& at, generator& own) {
  const auto name = singleton_name(own.below(all_.how.names));
  const auto exported = all_.clusters.current().log.state_of(name);
  if (!exported || !exported->wake_at || !at.alive())
    return;
  auto cell = registry::cell_of(*exported);
  std::erase_if(cell.parts, [](const auto& part) { return !part.first.starts_with("out:"); });
  if (cell.parts.empty())
    return;
  session::mark_as_imported(cell.parts);
  const registry::save restore{.from = {},
                               .key = name,
                               .by_operator = true,
                               .replace = true,
                               .parts = cell.parts,
                               .schema = cell.schema,
                               .type = exported->type,
                               .spec = blob{exported->spec},
                               .extension = registry::cell_extension{cell.extension->wake_ms}};
  const auto order_after = [&](duration delay, const registry::command& order) {
    at.later(delay, [this, &at, order] {
      if (!all_.calm)
        at.node().order(order, all_.how.ttl * 2);
    });
  };
  all_.note(all_.plan.faults(), "fault " + std::to_string(all_.plan.faults()) + ": an operator at "
                                  + at.name() + " exports the messages of " + name.text());
  const auto stop_after = draw(own, duration{0}, all_.how.ttl);
  const bool holds = all_.how.mends && own.chance(70);
  using enum registry::control_action;
  order_after(stop_after, registry::control{{}, name, holds ? hold : stop, {}});
  // Otherwise the command has died.
  if (holds && own.chance(80))
    order_after(stop_after + draw(own, duration{0}, all_.how.ttl),
                registry::control{{}, name, own.chance(50) ? release : restart, {}});
  // It is refused while the singleton still runs, or runs again.
  for (int tries = 0; tries < 3; ++tries)
    order_after(stop_after + draw(own, duration{0}, all_.how.hold + all_.how.delay_max * 8),
                restore);
}

registry::command state_faults::draw_erase(generator& own) const {
  const auto name = singleton_name(own.below(all_.how.names));
  if (own.chance(60))
    return registry::control{{},
                             name,
                             own.chance(70) ? registry::control_action::erase
                                            : registry::control_action::stop,
                             {}};
  registry::save command;
  command.kind = own.chance(50) ? state_kind::lock : state_kind::singleton;
  command.key = command.kind == state_kind::lock ? lock_key(own.below(all_.how.keys)) : name;
  command.by_operator = true;
  command.replace = true;
  return command;
}

std::string state_faults::missing(const registry::machine& state, std::uint64_t now_ms) const {
  // What is later than this was set by a clock that was years ahead.
  const auto horizon_ms = now_ms + 3'600'000;
  const auto& log = all_.clusters.current().log.judged();
  for (const auto& [key, cell] : log.cells().all()) {
    const auto& content = cell.content;
    const auto is_near = [&](std::uint64_t time_ms) {
      return time_ms != 0 && time_ms < horizon_ms;
    };
    // Only a clock that was years ahead lets a message or a named alarm stay.
    const auto work = std::ranges::find_if(content.parts, [](const auto& part) {
      return part.first.starts_with("out:") || part.first.starts_with(std::string_view{"map:\0", 5})
             || part.first.starts_with("cleared:");
    });
    const bool has_work =
      content.extension && content.extension->wake_ms < horizon_ms && work != content.parts.end();
    if (!(is_near(content.alarm_ms) || is_near(content.tidy_ms) || has_work)
        || log.cells().is_stopped(key.second))
      continue;
    const registry::singleton_spec spec{cell.type, {}, {}};
    const bool has_host = std::ranges::any_of(log.sessions().hosts(), [&](const auto* host) {
      return host->capacity == 0 && can_host(*host, spec, content.schema);
    });
    const auto report = state.ask(registry::query_name{key.second});
    if (has_host && (!report || report->state != singleton_state::quarantined))
      return name_of_cell(key) + " is not woken for its alarm " + std::to_string(content.alarm_ms)
             + " or its receipts " + std::to_string(content.tidy_ms)
             + (has_work ? " or its row " + to_hex(work->first) + " of "
                             + std::to_string(content.extension->wake_ms)
                         : "")
             + ", at " + std::to_string(now_ms);
  }
  return {};
}

} // namespace paxtor::sim
