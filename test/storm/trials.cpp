#include "test/storm/trials.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <thread>
#include <vector>

#include <unistd.h>

#include <caf/all.hpp>

#include <paxtor/admin.hpp>
#include <paxtor/singleton_context.hpp>

#include "test/storm/deadly.hpp"
#include "test/storm/singleton.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

/// No node can read it.
struct unknown_type {
  int what = 0;
};

#if CAF_VERSION_MAJOR < 1
auto inspect(auto& archive, unknown_type& x) {
  return archive(x.what);
}
#else
} // namespace paxtor::storm

PAXTOR_MESSAGE_TYPE(paxtor::storm::unknown_type)

namespace paxtor::storm {
#endif

namespace {

using namespace std::chrono_literals;
using crash_atom = paxtor::detail::atom<"crash">;
using mark_atom = paxtor::detail::atom<"mark">;
using retire_atom = paxtor::detail::atom<"retire">;

/// They stay, so the faults of the next unrest move hundreds at once.
constexpr int crowd_size = 1000;

std::string not_in_this_process() {
  return "not in " + std::to_string(getpid());
}

/// Its constructor waits for as long as the file `gate` exists. It throws in the process that
/// `gate` names as not_in_this_process does.
class trial_singleton final : public caf::event_based_actor {
public:
  trial_singleton(caf::actor_config& cfg, const std::string& gate) : caf::event_based_actor(cfg) {
    if (gate == not_in_this_process())
      throw std::runtime_error{gate};
    while (std::filesystem::exists(gate))
      std::this_thread::sleep_for(5ms);
  }

  caf::behavior make_behavior() override {
    return {
      [this](call_atom) {
        return caf::result<std::int64_t, int>{born_.count(), ++calls_};
      },
      [this](crash_atom) { quit(caf::make_error(caf::sec::runtime_error)); },
      [](unknown_type x) { return x.what; },
      [this](retire_atom) { quit(); },
      [this](mark_atom, const std::string& file, bool retires) {
        std::ofstream{file, std::ios::app} << 'x';
        if (retires)
          singleton_context::of(this).retire();
      },
    };
  }

private:
  std::chrono::nanoseconds born_ = tools::boot_now();
  int calls_ = 0;
};

/// A trial throws std::runtime_error if it gets no answer, std::logic_error if it gets a wrong one.
class trials {
  template <class Report>
  Report ask(const auto& request) {
    const caf::scoped_actor self{node_.system()};
    Report result;
    caf::error problem;
    request(self).receive([&](const Report& told) { result = told; },
                          [&](caf::error& why) { problem = std::move(why); });
    if (problem)
      throw std::runtime_error{paxtor::describe(problem)};
    return result;
  }

public:
  trials(tools::client& node, std::string gate, std::chrono::milliseconds patience)
      : node_(node), gate_(std::move(gate)), deadline_(tools::boot_now() + patience) {}

  void crowd_answers() {
    std::vector<caf::actor> all;
    for (int i = 0; i < crowd_size; ++i)
      all.push_back(handle("crowd-" + std::to_string(i)));
    // All at once.
    for (const auto& one : all)
      caf::anon_send(one, call_atom::value);
    for (const auto& one : all)
      call(one);
  }

  void next_message_starts_anew() {
    const auto whom = handle(fresh_name());
    for (int i = 0; i < 5; ++i)
      crash(whom);
    caf::anon_send(whom, retire_atom::value);
  }

  void restarts_back_off() {
    const name_options how{.restart_on_failure = true, .min_backoff = 50ms};
    const auto whom = handle(fresh_name(), {}, how);
    for (auto least = how.min_backoff; least <= 4 * how.min_backoff; least *= 2) {
      const auto pause = crash(whom);
      if (pause < least)
        throw std::logic_error{"it was started again after " + std::to_string(pause / 1ms)
                               + " ms, not " + std::to_string(least / 1ms)};
      // Its host may have lost its session meanwhile: the next one counts anew.
      if (pause > 1s)
        break;
    }
    caf::anon_send(whom, retire_atom::value);
  }

  void passivation_loses_nothing() {
    constexpr std::uintmax_t messages = 40;
    const auto file = gate_ + ".marks";
    std::uintmax_t marks = 0;
    // A host may still lose its session or a link in a calm, but not three times in a row.
    for (int attempt = 0; attempt < 3 && marks != messages; ++attempt) {
      std::ofstream{file}.flush();
      const auto whom = handle(fresh_name(), {}, {.idle_timeout = 5ms});
      for (std::uintmax_t i = 0; i < messages; ++i) {
        caf::anon_send(whom, mark_atom::value, file, i % 7 == 0);
        std::this_thread::sleep_for(static_cast<int>(i % 16) * 1ms);
      }
      call(whom);
      marks = std::filesystem::file_size(file);
    }
    std::filesystem::remove(file);
    if (marks != messages)
      throw std::logic_error{std::to_string(marks) + " of " + std::to_string(messages)
                             + " messages have arrived"};
  }

  void slow_constructor_holds_up_nobody() {
    std::ofstream{gate_}.flush();
    const auto before = node_.api().status();
    const auto slow = handle(fresh_name(), gate_);
    {
      caf::scoped_actor gone{node_.system()};
      (void)gone->request(slow, caf::infinite, call_atom::value);
    }
    // So many that some get the slow one's host.
    for (int i = 0; i < 20; ++i) {
      const auto quick = handle(fresh_name());
      call(quick);
      caf::anon_send(quick, retire_atom::value);
    }
    std::filesystem::remove(gate_);
    if (call(slow).calls != 1)
      throw std::logic_error{"it got a request whose sender had ended while it waited"};
    if (const auto now = node_.api().status();
        now.joined && now.dropped_messages == before.dropped_messages)
      throw std::logic_error{"the request that was dropped is not counted"};
    caf::anon_send(slow, retire_atom::value);
  }

  void failed_start_goes_elsewhere() {
    const auto members = ask<member_list>([&](auto& self) { return node_.api().members(self); });
    if (std::ranges::count_if(members.members, [](auto& x) { return !x.types.empty(); }) < 2)
      return;
    for (int i = 0; i < 10; ++i) {
      const auto whom = handle(fresh_name(), not_in_this_process());
      call(whom);
      caf::anon_send(whom, retire_atom::value);
    }
  }

  void always_on_comes_back() {
    const auto name = fresh_name();
    const auto whom = handle(name, {}, {.always_on = true});
    const auto runs_after = [&](std::uint64_t token) {
      for (;; std::this_thread::sleep_for(std::min(left(), 50ms))) {
        const auto why = ask<lock_report>([&](auto& self) { return node_.api().why(self, name); });
        if (const auto& now = why.singleton;
            now && now->state == singleton_state::running && now->token > token)
          return now->token;
      }
    };
    const auto first = runs_after(0);
    call(whom);
    caf::anon_send(whom, retire_atom::value);
    runs_after(first);
    ask<control_report>([&](auto& self) { return admin{node_.api()}.stop_singleton(self, name); });
  }

  void only_culprits_are_quarantined() {
    list_options page{.limit = 1000};
    do {
      const auto found =
        ask<name_list>([&](auto& self) { return node_.api().list_names(self, page); });
      for (const auto& one : found.names)
        if (one.state == singleton_state::quarantined && one.type != deadly_type)
          throw std::logic_error{one.name + " has crashed nothing, but " + one.problem};
      page.after = found.next;
    } while (!page.after.empty());
  }

  void unknown_type_is_named() {
    caf::scoped_actor self{node_.system()};
    // So many that some live on other nodes.
    for (int i = 0; i < 10; ++i) {
      const auto whom = handle("crowd-" + std::to_string(i));
      caf::error problem;
      self->request(whom, left(), unknown_type{})
        .receive([](int) {}, [&](caf::error& why) { problem = std::move(why); });
      // One that lives here answers.
      if (problem && code_of(problem) != errc::outcome_unknown
          && paxtor::describe(problem).find("unknown_type") == std::string::npos)
        throw std::runtime_error{paxtor::describe(problem)};
    }
  }

private:
  struct answer {
    std::chrono::nanoseconds born{};
    int calls = 0;
  };

  [[nodiscard]] std::string fresh_name() const {
    return gate_ + "-" + std::to_string(tools::boot_now().count());
  }

  [[nodiscard]] caf::actor handle(const std::string& name, const std::string& gate = {},
                                  const name_options& how = {}) {
    return node_.api().name(name, "trial", caf::make_message(gate), how);
  }

  [[nodiscard]] std::chrono::milliseconds left() const {
    const auto result =
      std::chrono::floor<std::chrono::milliseconds>(deadline_ - tools::boot_now());
    if (result <= 0ms)
      throw std::runtime_error{"no answer in time"};
    return result;
  }

  /// Asks again only after the errors of a request that ends with its singleton or its link.
  answer call(const caf::actor& whom) {
    answer result;
    caf::scoped_actor self{node_.system()};
    while (result.calls == 0) {
      caf::error problem;
      self->request(whom, left(), call_atom::value)
        .receive(
          [&](std::int64_t born, int calls) {
            result = {std::chrono::nanoseconds{born}, calls};
          },
          [&](caf::error& why) { problem = std::move(why); });
      if (problem && code_of(problem) != errc::outcome_unknown
          && code_of(problem) != errc::not_delivered)
        throw std::runtime_error{paxtor::describe(problem)};
    }
    return result;
  }

  /// Returns the time from the order to crash until the next life began.
  std::chrono::nanoseconds crash(const caf::actor& whom) {
    const auto before = call(whom).born;
    const auto ordered = tools::boot_now();
    auto born = before;
    // The order may be lost with a link.
    while (born == before) {
      caf::anon_send(whom, crash_atom::value);
      born = call(whom).born;
    }
    return born - ordered;
  }

  tools::client& node_;
  std::string gate_;
  std::chrono::nanoseconds deadline_;
};

} // namespace

void add_trial_type(caf::actor_system_config& config) {
  paxtor::add_actor_type<trial_singleton, std::string>(config, "trial");
}

void run_trials(tools::client& node, const std::string& gate, std::chrono::milliseconds patience,
                nlohmann::json& report) {
  trials all{node, gate, patience};
  for (const auto& [name, trial] :
       {std::pair{"quarantines", &trials::only_culprits_are_quarantined},
        {"many singletons", &trials::crowd_answers},
        {"a message of an unknown type", &trials::unknown_type_is_named},
        {"a singleton that crashes", &trials::next_message_starts_anew},
        {"a singleton that is restarted", &trials::restarts_back_off},
        {"a singleton that is passivated", &trials::passivation_loses_nothing},
        {"a failed start", &trials::failed_start_goes_elsewhere},
        {"an always-on singleton", &trials::always_on_comes_back},
        {"a slow constructor", &trials::slow_constructor_holds_up_nobody}}) {
    try {
      (all.*trial)();
    } catch (const std::runtime_error& problem) {
      report["failed"].push_back(std::string{name} + ": " + problem.what());
    } catch (const std::logic_error& problem) {
      report["wrong"].push_back(std::string{name} + ": " + problem.what());
    }
  }
  std::filesystem::remove(gate);
}

} // namespace paxtor::storm
