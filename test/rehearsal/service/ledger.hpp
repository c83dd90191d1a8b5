#pragma once

/// \file
/// Writes the ledger, whose entries ledger.py explains. All processes append to one file, which is
/// their standard output. So a cause always stands before its effect.

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace rehearsal {

/// Microseconds on a clock that all processes share.
[[nodiscard]] std::int64_t now_us();

/// Appends one entry. `subject` has no blanks.
void record(const std::string& verb, const std::string& subject, const std::string& detail = {});

void record_failure(const std::string& id, const caf::error& error);

/// Numbers and records the messages of one actor. Each message carries its id.
class outbox {
public:
  explicit outbox(caf::event_based_actor* self) : self_(self) {}

  /// Records the next message to `receiver`, and returns its id. `via` is the key of another
  /// singleton that the message, or the receiver's handle, passes through.
  [[nodiscard]] std::string next_id(const std::string& verb, const std::string& receiver,
                                    const std::string& via = {});

  /// The handle of a singleton. The key "room.1" has the type "room".
  [[nodiscard]] const caf::actor& named(const std::string& key);

  /// Sends a one-way message to a singleton.
  template <class... Ts>
  void tell(const std::string& key, const Ts&... content) {
    self_->send(named(key), caf::put_atom_v, next_id("tell", key), content...);
  }

  /// Sends a request to a singleton, whose reply must begin with the id. It has no timeout, because
  /// Paxtor promises an answer or an error. `done` may be empty, and runs after either.
  template <class... Ts>
  void ask(const std::string& key, const std::function<void()>& done, const Ts&... content) {
    const auto id = next_id("ask", key, key == "dispatcher" ? "renderer" : "");
    expect(self_->request(named(key), caf::infinite, caf::get_atom_v, id, content...), id, done);
  }

  /// Sends a request that must take effect once. Its timeout outlasts every fault.
  void ask_once(const std::string& key);

private:
  void expect(auto request, const std::string& id, const std::function<void()>& done) {
    std::move(request).then(
      [id, done](const std::string& reply) {
        record("answered", id, reply.substr(0, reply.find(' ')) == id ? "" : "another reply");
        if (done)
          done();
      },
      [id, done](const caf::error& error) {
        record_failure(id, error);
        if (done)
          done();
      });
  }

  caf::event_based_actor* self_;
  std::map<std::string, std::uint64_t> numbers_;
  std::map<std::string, caf::actor> handles_;
};

} // namespace rehearsal
