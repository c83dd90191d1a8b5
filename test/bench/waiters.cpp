/// Calls that wait: how soon they have their answer, and what they cost their key.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <paxtor/durable.hpp>

#include "test/bench/account.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/timed_load.hpp"

namespace paxtor::tools {

namespace {

constexpr const char* bench_turnstile_type = "bench-turnstile";
/// (pass_atom, number) waits until the key has had so many (credit_atom).
using pass_atom = paxtor::detail::atom<"pass">;

caf::behavior bench_turnstile(durable<std::int64_t>* self) {
  return {
    [=](credit_atom) { return ++self->edit(); },
    [=](pass_atom, std::int64_t number) -> caf::result<std::int64_t> {
      if (self->state() < number)
        return self->not_yet();
      return self->state();
    },
    [=](dissolve_atom) {
      self->erase();
      self->singleton().retire();
      return std::int64_t{0};
    },
  };
}

/// Some keys of one row, and the calls that wait at them.
class turnstiles {
public:
  /// The waiter `i` is at the key `i % keys`, and waits for the count `first + i / keys`. The last
  /// one is the oldest. Throws std::runtime_error.
  turnstiles(client& node, const std::string& row, std::size_t keys, std::size_t waiters,
             std::int64_t first)
      : node_(&node) {
    for (std::size_t i = 0; i < keys; ++i)
      keys_.push_back(node.api().name(nlohmann::json{"bench", node.options().name, row, i},
                                      bench_turnstile_type));
    state_->answered.resize(waiters);
    ask_each_key(pass_atom::value, std::int64_t{0});
    waiting_ = node.system().spawn([&, this](caf::event_based_actor* self) {
      for (auto i = waiters; i-- > 0;)
        node.api()
          .request_retrying(self, keys_[i % keys], std::chrono::hours{1}, pass_atom::value,
                            first + static_cast<std::int64_t>(i / keys))
          .then([state = state_, i](std::int64_t) { state->on_answer(i); },
                [state = state_](const caf::error& why) { state->on_error(why); });
      state_->are_sent = true;
    });
    while (!state_->are_sent)
      std::this_thread::sleep_for(milliseconds{1});
    // The first read is behind each first try, and the second behind each one that waits.
    for (int round = 0; round < 2; ++round)
      ask_each_key(pass_atom::value, std::int64_t{0});
  }

  /// Ends the waits, and erases the keys, because the cluster may be one that goes on.
  void dissolve() {
    caf::anon_send_exit(waiting_, caf::exit_reason::kill);
    caf::scoped_actor {
      node_->system()
      } -> wait_for(waiting_);
    ask_each_key(dissolve_atom::value);
  }

  [[nodiscard]] const caf::actor& key(std::size_t number) const {
    return keys_[number % keys_.size()];
  }

  /// Throws std::runtime_error.
  [[nodiscard]] clock::time_point await_answer(std::size_t waiter) const {
    for (const auto end = clock::now() + save_patience; clock::now() < end;
         std::this_thread::sleep_for(milliseconds{1})) {
      const std::lock_guard guard{state_->mutex};
      if (!state_->error.empty())
        throw std::runtime_error{state_->error};
      if (state_->answered[waiter] != clock::time_point{})
        return state_->answered[waiter];
    }
    throw std::runtime_error{"a waiting call was not answered"};
  }

private:
  struct shared_state {
    void on_answer(std::size_t waiter) {
      const std::lock_guard guard{mutex};
      answered[waiter] = clock::now();
    }
    void on_error(const caf::error& why) {
      const std::lock_guard guard{mutex};
      error = describe(why);
    }

    std::atomic<bool> are_sent = false;
    std::mutex mutex;
    std::vector<clock::time_point> answered;
    std::string error;
  };

  template <class... Values>
  void ask_each_key(const Values&... values) const {
    const auto ask = [&](caf::event_based_actor* self, std::uint64_t, std::uint64_t index,
                         const closed_loop::on_answer& done) {
      node_->api()
        .request_retrying(self, keys_[index], save_patience, values...)
        .then([done](std::int64_t) { done({}); }, [done](const caf::error& why) { done(why); });
    };
    const closed_loop asking{*node_, std::min<std::uint64_t>(keys_.size(), 256), ask, keys_.size()};
    while (asking.answered() < keys_.size())
      std::this_thread::sleep_for(milliseconds{1});
  }

  client* node_;
  std::vector<caf::actor> keys_;
  std::shared_ptr<shared_state> state_ = std::make_shared<shared_state>();
  caf::actor waiting_;
};

/// Each change lets the youngest waiter of its key through, which is the last to run.
nlohmann::json measure_wake_ups(client& node, std::size_t keys, milliseconds time) {
  constexpr std::size_t waiters = 5000;
  constexpr milliseconds between_changes{10};
  turnstiles row{node, "wake-" + std::to_string(keys), keys, waiters, 1};
  const auto changes = std::min(static_cast<std::size_t>(time / between_changes), waiters);
  samples delays;
  auto next = clock::now();
  for (std::size_t i = 0; i < changes; ++i) {
    std::this_thread::sleep_until(next += between_changes);
    const auto count = await<std::int64_t>(node.system(), save_patience, [&](auto* self) {
      return node.api().request_once(self, row.key(i), save_patience, credit_atom::value);
    });
    const auto saved = clock::now();
    if (!count)
      throw std::runtime_error{describe(count.error())};
    delays.add(std::max(micros(row.await_answer(i) - saved), 0.0));
  }
  row.dissolve();
  auto result = delays.summary();
  result.update({{"waiters", waiters}, {"keys", keys}});
  return result;
}

nlohmann::json measure_crowded_saves(client& node, int callers, milliseconds time) {
  constexpr int blocks = 4;
  constexpr std::int64_t never = std::int64_t{1} << 60U;
  const auto name = std::to_string(callers);
  turnstiles alone{node, "alone-" + name, 1, 0, never};
  turnstiles crowded{node, "crowded-" + name, 1, 1000, never};
  const auto rate_at = [&](const turnstiles& row) -> double {
    const auto load = run_timed_load(
      node, callers, time / blocks,
      [api = node.api(), key = row.key(0)](caf::event_based_actor* self, std::uint64_t,
                                           std::uint64_t, const closed_loop::on_answer& done) {
        api.request_once(self, key, save_patience, credit_atom::value)
          .then([done](std::int64_t) { done({}); }, [done](const caf::error& why) { done(why); });
      });
    if (load.contains("error"))
      throw std::runtime_error{load["error"].get<std::string>()};
    return load["per_s"];
  };
  double without = 0;
  double with = 0;
  for (int i = 0; i < blocks; ++i) {
    without += rate_at(alone) / blocks;
    with += rate_at(crowded) / blocks;
  }
  alone.dissolve();
  crowded.dissolve();
  return {
    {"callers", callers}, {"alone_per_s", without}, {"per_s", with}, {"ratio", with / without}};
}

} // namespace

void add_bench_turnstile(caf::actor_system_config& config) {
  add_durable_type(config, bench_turnstile_type, bench_turnstile, {.transactional = true});
}

nlohmann::json bench_waiters(client& node, milliseconds time) {
  nlohmann::json result;
  try {
    for (const std::size_t keys : {5000, 5})
      result["answers"].push_back(measure_wake_ups(node, keys, time));
    for (const int callers : {1, 32})
      result["saves"].push_back(measure_crowded_saves(node, callers, time));
  } catch (const std::runtime_error& error) {
    result["error"] = error.what();
  }
  return result;
}

} // namespace paxtor::tools
