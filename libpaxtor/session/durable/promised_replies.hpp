#pragma once

/// \file
/// C4: the replies that no handler has returned, on their way to the reply gate.

#include <cstdint>
#include <memory>
#include <vector>

namespace paxtor::session {

/// What a response promise has delivered, or what an actor has answered to a delegated message.
class promised_reply {
public:
  enum class fate : std::uint8_t {
    stands,
    /// The turn that has delivered it is undone, so it may tell of a state that never was.
    undone,
    /// The instance has ended, and a change that it may tell of is not known to be saved.
    unsaved,
  };

  promised_reply() = default;
  virtual ~promised_reply() = default;
  promised_reply(const promised_reply&) = delete;
  promised_reply& operator=(const promised_reply&) = delete;
  promised_reply(promised_reply&&) = delete;
  promised_reply& operator=(promised_reply&&) = delete;

  /// Unless it `stands`, the caller gets `outcome_unknown` in its place.
  virtual void send(fate outcome) = 0;
};

/// A handler may deliver a promise before it has made its last change, and may fail afterwards. Any
/// handler may have passed a promise on to the actor that answers. So such a reply waits here until
/// the instance is between turns, and then takes turn_runner::hold_reply like a returned one.
class promised_replies {
public:
  struct entry {
    std::unique_ptr<promised_reply> reply;
    promised_reply::fate outcome = promised_reply::fate::stands;
    bool is_of_turn = false;

    void send() const { reply->send(outcome); }
  };

  /// `is_of_turn`: the user's code that runs now has sent it. Returns it if it leaves now.
  [[nodiscard]] std::vector<entry> add(std::unique_ptr<promised_reply> reply, bool is_of_turn);
  /// Call these two from turn_driver::keep_requests and drop_requests.
  void begin_turn();
  void undo_turn();
  /// Call it between turns. These go to the gate, in this order.
  [[nodiscard]] std::vector<entry> take();
  /// The instance ends. `passes_gate`: no turn was fatal, and a reply could leave now. That decides
  /// for the replies that are returned, and for all that delegates send later.
  [[nodiscard]] std::vector<entry> end(bool passes_gate);

  [[nodiscard]] bool empty() const { return waiting_.empty(); }

private:
  enum class phase : std::uint8_t { running, ended_saved, ended_unsaved };

  [[nodiscard]] std::vector<entry> take_after_end();

  std::vector<entry> waiting_;
  phase phase_ = phase::running;
};

} // namespace paxtor::session
