#pragma once

/// \file
/// The part that the actors behind `follow`, `observe` and `watch` have in common.

#include <chrono>
#include <cstdint>

#include <caf/actor.hpp>
#include <caf/actor_addr.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/message.hpp>
#include <caf/message_handler.hpp>

namespace paxtor::detail {

/// For the error handler of a request that expects no value. True: the receiver has returned one,
/// which is no failure. A receiver may also pass on that same error from a request of its own.
[[nodiscard]] bool is_returned_value(caf::event_based_actor& self, const caf::error& error);

/// Gives an actor of the program one message at a time, and ends with that actor. If the reader
/// answers with an error, it gets the same message again after a pause: going on would
/// leave a gap that the reader cannot see.
class reader_relay : public caf::event_based_actor {
public:
  reader_relay(caf::actor_config& cfg, const caf::actor& reader);

protected:
  /// The behavior must include these.
  [[nodiscard]] caf::message_handler retry_handlers();

  /// Replaces any message that the reader has not handled yet. With `is_last`, this actor ends when
  /// the reader has handled `news`.
  void pass_on(caf::message news, bool is_last = false);

  /// Neither is called for the last message.
  virtual void on_handled() = 0;
  virtual void on_failed() {}

private:
  static constexpr std::chrono::milliseconds first_pause{100};
  static constexpr std::chrono::milliseconds longest_pause{30'000};

  void send_news();
  void on_answer(std::uint64_t number, const caf::error& error);

  /// Weak, so that a relay keeps no actor alive.
  caf::actor_addr reader_;
  caf::message news_;
  /// Counts the calls of `pass_on`.
  std::uint64_t number_ = 0;
  bool is_last_ = false;
  bool awaits_reader_ = false;
  std::chrono::milliseconds pause_ = first_pause;
};

} // namespace paxtor::detail
