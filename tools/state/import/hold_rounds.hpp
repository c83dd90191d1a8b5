#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace paxtor::tools {

/// Decides how an operator's command comes to hold several singletons at once (C20).
///
/// An instance may need a reply from a singleton that is held already, and then cannot end. So if
/// none has ended for a while, the held ones go on until the rest has ended, and a new round holds
/// them again. Each round waits twice as long, because the instances may only be slow.
class hold_rounds {
public:
  using duration = std::chrono::nanoseconds;
  enum class step : std::uint8_t { wait, release_ended, hold_all, done, give_up };

  /// It gives up if no instance ends for `patience`.
  hold_rounds(std::size_t keys, duration patience)
      : keys_(keys), running_(keys), patience_(patience) {}

  /// `now` counts from the first hold. `running` of the keys that are not released still have an
  /// instance.
  [[nodiscard]] step on_poll(duration now, std::size_t running) {
    if (running != running_)
      progress_at_ = now;
    running_ = running;
    if (running == 0) {
      if (released_ == 0)
        return step::done;
      released_ = 0;
      max_stall_ *= 2;
      return step::hold_all;
    }
    if (now - progress_at_ >= patience_)
      return step::give_up;
    if (now - progress_at_ < max_stall_ || released_ + running == keys_)
      return step::wait;
    released_ = keys_ - running;
    return step::release_ended;
  }

private:
  std::size_t keys_;
  std::size_t running_;
  std::size_t released_ = 0;
  duration patience_;
  duration max_stall_ = std::chrono::seconds{1};
  duration progress_at_{};
};

} // namespace paxtor::tools
