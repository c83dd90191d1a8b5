#pragma once

/// \file
/// Slow work that a durable singleton hands to other threads. <paxtor/durable.hpp> includes this.

#include <chrono>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include <caf/behavior.hpp>
#include <caf/expected.hpp>
#include <caf/message.hpp>
#include <caf/result.hpp>

#include <paxtor/once.hpp>

namespace paxtor {

/// A function that may block, for `durable_actor::run_job`. It takes a `const paxtor::once&`, and
/// then one argument or more. It returns what a message handler may: a value, nothing, or a
/// `caf::expected`.
///
/// It runs *at least once*: again after a crash, and after a pause if it throws. Each run gets the
/// same key, so pass that to the other system as its idempotency key. Several threads may call it
/// at once.
class durable_job {
public:
  template <class Function>
  durable_job(Function function) {
    assign(std::function{std::move(function)});
  }
  /// `first_pause` follows the first run that throws, in place of 10 ms. It doubles up to 30 s, and
  /// a longer one stays as it is. 1 ms to 1 hour.
  template <class Function>
  durable_job(Function function, std::chrono::milliseconds first_pause)
      : durable_job(std::move(function)) {
    first_pause_ = first_pause;
  }

  [[nodiscard]] std::optional<std::chrono::milliseconds> first_pause() const {
    return first_pause_;
  }

  /// These two are not for users.
  [[nodiscard]] bool takes(const caf::message& args) const { return takes_(args); }
  [[nodiscard]] caf::behavior bind(const once& key) const { return bind_(key); }

private:
  template <class Result>
  struct handler_result : std::type_identity<Result> {};
#ifdef CAF_VERSION_MAJOR
  /// A handler of CAF 1.x cannot return a caf::expected.
  template <class T>
  struct handler_result<caf::expected<T>> : std::type_identity<caf::result<T>> {};
#endif

  template <class Result, class Key, class... Args>
  void assign(std::function<Result(Key, Args...)> function) {
    static_assert(std::is_same_v<std::decay_t<Key>, once> && sizeof...(Args) > 0,
                  "a job takes a const paxtor::once&, and then one argument or more");
    takes_ = [](const caf::message& args) { return args.match_elements<std::decay_t<Args>...>(); };
    bind_ = [function = std::move(function)](const once& key) -> caf::behavior {
      return {[&function, key](const std::decay_t<Args>&... args) ->
              typename handler_result<Result>::type { return function(key, args...); }};
    };
  }

  bool (*takes_)(const caf::message&) = nullptr;
  std::function<caf::behavior(const once&)> bind_;
  std::optional<std::chrono::milliseconds> first_pause_;
};

} // namespace paxtor
