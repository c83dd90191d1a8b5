#include "test/support/processes/durable_counter.hpp"

#include <cstdint>
#include <map>
#include <random>
#include <vector>

#include <caf/result.hpp>

#include <paxtor/durable.hpp>

#include "test/support/processes/actor_types.hpp"

namespace paxtor::tools {

namespace {

struct small_struct {
  std::vector<int> seats;
  std::int64_t until = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(small_struct, seats, until)

struct saved_count {
  std::int64_t count = 0;
  std::string padding;
  /// Saved only if there are some, so that a plain count is that of earlier releases.
  std::map<std::string, small_struct> structs{};
};

void to_json(nlohmann::json& out, const saved_count& state) {
  out["count"] = state.count;
  out["padding"] = state.padding;
  if (!state.structs.empty())
    out["structs"] = state.structs;
}

void from_json(const nlohmann::json& in, saved_count& state) {
  state.count = in.value("count", std::int64_t{0});
  state.padding = in.value("padding", "");
  if (in.contains("structs"))
    in["structs"].get_to(state.structs);
}

caf::behavior durable_counter(durable<saved_count>* self, const std::string& node) {
  using reply = caf::result<std::int64_t, std::string>;
  return {
    [=](inc_atom) {
      return reply{++self->edit().count, node};
    },
    [=](const once&, inc_atom) {
      return reply{++self->edit().count, node};
    },
    [=](pad_atom, std::int64_t bytes) {
      self->edit().padding.assign(static_cast<std::size_t>(bytes), 'x');
      return reply{++self->edit().count, node};
    },
    [=](add_structs_atom) {
      for (int i = 0; i < 32'500; ++i)
        self->edit().structs["presale-" + std::to_string(i)].seats = {i};
      return true;
    },
    [=](add_rows_atom) {
      const auto rows = self->map<std::size_t, saved_count>("rows");
      for (const auto room = self->room().rows; room - self->room().rows < 1U << 20U;)
        rows.put(rows.size(), {0, std::string(100, 'x')});
      return true;
    },
    [=, random = std::minstd_rand{}](change_row_atom) mutable {
      const auto rows = self->map<std::size_t, saved_count>("rows");
      return reply{rows.update(random() % rows.size(), [](auto& row) { ++row.count; }).count, node};
    },
    [=](get_atom) {
      return reply{self->state().count, node};
    },
    [=](passivate_atom) {
      self->erase();
      self->singleton().retire();
      return true;
    },
  };
}

} // namespace

void add_durable_counter(caf::actor_system_config& config, const std::string& type,
                         const std::string& node,
                         const std::function<void(caf::event_based_actor*)>& on_start) {
  add_durable_type(config, type,
                   [node, on_start](durable<saved_count>* self) {
                     if (on_start)
                       on_start(self);
                     return durable_counter(self, node);
                   },
                   {.transactional = true});
}

} // namespace paxtor::tools
