#include "tools/cli/slow_table.hpp"

#include <chrono>
#include <cstdint>
#include <string>

#include <paxtor/trace.hpp>

namespace paxtor::tools {

table slow_table(const std::vector<actors::hosted_slow_request>& records, std::size_t most) {
  const auto time = [](std::uint64_t ms) {
    return ms == 0 ? "-" : show_duration(std::chrono::milliseconds{ms});
  };
  const auto trace_of = [](const actors::slow_request& slow) {
    const trace_context trace{slow.trace};
    return trace ? " in trace " + trace.trace_id() : std::string{};
  };
  table rows{{"SLOW KEY", "NODE", ">AGO", ">TOTAL", ">START", ">MAILBOX", ">HANDLER", ">SAVE",
              ">COUNT", "REQUEST"}};
  for (const auto& slow : records)
    if (rows.size() < most)
      rows.add({shortened(slow.key), slow.node, actors::show_age(slow.at()), time(slow.total_ms()),
                time(slow.start_ms), time(slow.mailbox_ms), time(slow.handler_ms),
                time(slow.save_ms), std::to_string(slow.count),
                shortened(slow.message) + trace_of(slow)});
  return rows;
}

} // namespace paxtor::tools
