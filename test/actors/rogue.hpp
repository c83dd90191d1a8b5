#pragma once

/// \file
/// A peer of a cluster that has a link, and no manners. (The public API and the inside of libpaxtor
/// do not fit into one source: this keeps them apart.)

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>

#include <paxtor/node_options.hpp>

namespace test {

class rogue {
public:
  /// Links with the voter that has these options, and listens on 127.0.0.1.
  explicit rogue(const paxtor::node_options& of);
  ~rogue();
  rogue(const rogue&) = delete;
  rogue& operator=(const rogue&) = delete;

  [[nodiscard]] caf::actor_system& system();

  /// Sends every kind of message that could be an order to each actor of the voter's that it can
  /// reach.
  /// `twin`: an actor of the rogue's, with the number of one of the voter's. Returns how many each
  /// of them gets.
  std::size_t tell_everything(const caf::actor& twin);

  /// Sends `count` messages that the seed draws: of any types and content, as requests, answers,
  /// news or parts of streams, from anybody, to any actor whose handle or number it can know.
  /// `users`: from this number on actors are users', which have to look after themselves.
  void tell_anything(std::uint64_t seed, std::size_t count, caf::actor_id users);

  /// Sends one request from actor number `from` of the voter to each that it can reach there.
  void request_as(caf::actor_id from, const caf::message& what);

  /// A handle of the voter's actor with this number.
  [[nodiscard]] caf::actor victim(caf::actor_id number) const;

  /// Writes the beginning of a message, for CAF's own parser, and nothing behind it. Whether the
  /// voter closes that connection.
  [[nodiscard]] bool is_cut_by(std::uint8_t kind, std::uint32_t length);

private:
  struct inside;
  std::unique_ptr<inside> inside_;
};

} // namespace test
