#pragma once

/// \file
/// The base of every actor of ours that holds a part of the protocol.

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <utility>

#include <caf/event_based_actor.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/sec.hpp>

#include "net/caf/runtime/types.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

/// While one lives, what this thread sends to `whom` is another node's: it has just been read from
/// a wire.
class from_afar {
public:
  explicit from_afar(const caf::strong_actor_ptr& whom);
  ~from_afar();
  from_afar(const from_afar&) = delete;
  from_afar& operator=(const from_afar&) = delete;
};

/// Whoever is linked with this node can send any message of CAF's, to any actor whose handle it
/// has or whose number it guesses. So this class looks at each message before it gets into the
/// mailbox. What was read from a wire passes only if the actor says that it `takes_from_afar` such
/// a message: frames, and a few more. All local orders, and CAF's system messages (exit_msg,
/// down_msg, error), are none of these. A sender can be left out, or invented. So a message that
/// was read from a wire is told in CAF 0.17 by its content, which CAF's deserializer makes and
/// nobody else, and in 1.x by who sends it: `from_afar`.
/// Our actors link with nobody, though a peer can ask for it: of exit messages only those pass that
/// `anon_send_exit` makes, and none that tells of another actor's end.
/// What does not pass is counted, and answered with an error if it was a request.
///
/// An actor of ours ends by `end`. One that ends otherwise (an exit message, an exception) would
/// leave a node that is half alive: the process ends with a line (`die`).
class own_actor : public caf::event_based_actor {
public:
  explicit own_actor(caf::actor_config& cfg);
  ~own_actor() override;

  /// CAF never frees an actor that gets no thread. Then this calls `on_exit`, or the actors that it
  /// knows would keep the system from ending.
  void launch(executor* unit, bool lazy, bool hide) override;

  using caf::event_based_actor::enqueue;
  enqueued enqueue(caf::mailbox_element_ptr what, executor* unit) final {
    post(std::move(what), unit);
    return enqueued(true);
  }

  bool add_backlink(caf::abstract_actor* other) override;

  /// Messages of strangers that were dropped. Any thread.
  [[nodiscard]] std::uint64_t strangers() const { return strangers_; }

protected:
  /// Puts a message into the mailbox, if it is admitted. Any thread.
  virtual void post(caf::mailbox_element_ptr what, executor* unit);

  /// What no handler takes is refused, after `note`. Anybody who is linked to this node can send
  /// anything.
  template <class Note>
  void refuse_others(Note note) {
    set_default_handler([note](auto*, auto&) -> default_answer {
      note();
      return caf::make_error(caf::sec::unexpected_message);
    });
  }

  /// Whether another node may send this. Any thread: reads nothing that the actor changes.
  [[nodiscard]] virtual bool takes_from_afar(const caf::mailbox_element& what) const;

  /// Whether this goes before all that waits already. Any thread, likewise.
  [[nodiscard]] virtual bool is_urgent(const caf::mailbox_element& what) const;

  /// False: the message was dropped and counted.
  [[nodiscard]] bool admit(caf::mailbox_element& what);

  /// Answers a request that was not admitted.
  static void refuse(const caf::mailbox_element& what);

  /// Ends the actor, as it was told to.
  void end();

private:
  std::atomic<bool> bidden_ = false;
  std::atomic<std::uint64_t> strangers_ = 0;
  std::mutex mutex_;
  log_limiter dropped_;

public:
#if CAF_VERSION_MAJOR < 1
  bool cleanup(caf::error&& reason, executor* host) override;
#else
  void on_cleanup(const caf::error& reason) override;
#endif
};

[[nodiscard]] inline bool is_own_actor(const caf::strong_actor_ptr& actor) {
  return actor && dynamic_cast<own_actor*>(actor->get()) != nullptr;
}

} // namespace paxtor::net
