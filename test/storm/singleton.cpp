#include "test/storm/singleton.hpp"

#include <algorithm>

#include <caf/all.hpp>

#include <paxtor/admin.hpp>
#include <paxtor/message_type.hpp>

#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

namespace {

using beat_atom = paxtor::detail::atom<"beat">;
using next_atom = paxtor::detail::atom<"next">;

std::int64_t now_ns() {
  return tools::boot_now().count();
}

caf::behavior singleton(caf::event_based_actor* self, std::string name, const line_writer& write,
                        tools::child_kind children) {
  // What kills it may be told to the cluster before this actor's own hooks run: so its end is when
  // it last ran, not when somebody looks.
  const auto last = std::make_shared<std::int64_t>(now_ns());
  write("begin " + name + " 0 " + std::to_string(*last) + " 0");
  const auto killed = std::make_shared<bool>();
  tools::spawn_busy_child(self, children, [=](std::chrono::nanoseconds last_job) {
    write("end " + name + " 0 " + std::to_string(std::max<std::int64_t>(*last, last_job.count()))
          + (*killed ? " killed" : ""));
  });
  self->attach_functor([=](const caf::error& why) { *killed = why == caf::exit_reason::kill; });
  self->send(self, beat_atom::value);
  return {
    [=](beat_atom) {
      *last = now_ns();
      self->delayed_send(self, beat, beat_atom::value);
    },
    [=, calls = std::uint64_t{0}](call_atom) mutable {
      *last = now_ns();
      return ++calls;
    },
  };
}

/// An operator's order for one of the singletons, of a kind that depends on `number`. The faults
/// decide whether it is refused, so only an answer is required.
void give_order(caf::event_based_actor* self, const cluster& api, std::uint64_t number,
                std::uint64_t names, const std::function<void()>& done) {
  const admin operate{api};
  const auto name = "name-" + std::to_string(number / 4 % names);
  const auto failed = [done](const caf::error&) { done(); };
  const auto answered = [done](const control_report&) { done(); };
  if (number % 4 == 0)
    operate.restart_singleton(self, name).then(answered, failed);
  else if (number % 4 == 1)
    operate.move_singleton(self, name, api.node_name()).then(answered, failed);
  else if (number % 4 == 2)
    operate.stop_singleton(self, name).then(answered, failed);
  else
    operate.rebalance(self).then([done](const rebalance_report&) { done(); }, failed);
}

} // namespace

void add_singleton_type(caf::actor_system_config& config, const line_writer& write,
                        tools::child_kind children) {
  paxtor::add_actor_type(config, singleton_type,
                         // By value: arguments from the wire are matched by their exact types.
                         [write, children](caf::event_based_actor* self, std::string name) {
                           return singleton(self, std::move(name), write, children);
                         });
}

caf::actor singleton_of(const cluster& api, const std::string& name) {
  name_options options;
  options.always_on = name.ends_with('1');
  options.start_on_demand = name.ends_with('2');
  if (name.ends_with('3'))
    options.idle_timeout = std::chrono::milliseconds{50};
  return api.name(name, singleton_type, caf::make_message(name), options);
}

struct callers::shared {
  shared(tools::client& from, int names, std::chrono::milliseconds pause)
      : node(from), rest(pause) {
    for (int i = 0; i < names; ++i)
      singletons.push_back(singleton_of(from.api(), "name-" + std::to_string(i)));
  }

  tools::client& node;
  const std::chrono::milliseconds rest;
  std::vector<caf::actor> singletons;
  std::atomic<bool> stopping{false};
  std::atomic<int> busy{0};
  std::atomic<std::uint64_t> next{0};
  std::atomic<std::uint64_t> answered{0};
  std::atomic<std::uint64_t> failed{0};
};

callers::callers(tools::client& node, int how_many, int names, std::chrono::milliseconds rest)
    : shared_(std::make_shared<shared>(node, names, rest)) {
  shared_->busy = how_many;
  const auto caller = [load = shared_](caf::event_based_actor* self) -> caf::behavior {
    self->send(self, next_atom::value);
    return {[=](next_atom) {
      if (load->stopping) {
        --load->busy;
        self->quit();
        return;
      }
      constexpr std::uint64_t order_every = 23;
      const auto turn = load->next++;
      if (turn % order_every == order_every - 1)
        return give_order(self, load->node.api(), turn / order_every, load->singletons.size(),
                          [=] { self->delayed_send(self, load->rest, next_atom::value); });
      const auto& whom = load->singletons[turn % load->singletons.size()];
      // R8: without a time-out. One that is never answered is busy for ever, which a calm finds.
      self->request(whom, caf::infinite, call_atom::value)
        .then(
          [=](std::uint64_t) {
            ++load->answered;
            self->delayed_send(self, load->rest, next_atom::value);
          },
          [=](const caf::error&) {
            ++load->failed;
            self->delayed_send(self, load->rest, next_atom::value);
          });
    }};
  };
  for (int i = 0; i < how_many; ++i)
    node.system().spawn(caller);
}

void callers::stop() {
  shared_->stopping = true;
}

int callers::busy() const {
  return shared_->busy;
}

std::uint64_t callers::answered() const {
  return shared_->answered;
}

std::uint64_t callers::failed() const {
  return shared_->failed;
}

} // namespace paxtor::storm
