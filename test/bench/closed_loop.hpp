#pragma once

/// \file
/// A load of actors that each make their next request when the last one is answered.

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>

#include "tools/cli/client.hpp"

namespace paxtor::tools {

class closed_loop {
public:
  /// Takes the error of a request, or an empty one.
  using on_answer = std::function<void(const caf::error&)>;
  /// Makes the request with this number, from 0 on. It must have a timeout.
  using step = std::function<void(caf::event_based_actor* self, std::uint64_t caller,
                                  std::uint64_t number, const on_answer& done)>;

  closed_loop(client& node, std::uint64_t callers, step ask,
              std::uint64_t requests = std::numeric_limits<std::uint64_t>::max());
  /// Waits for the requests that are under way.
  ~closed_loop();
  closed_loop(const closed_loop&) = delete;
  closed_loop& operator=(const closed_loop&) = delete;
  closed_loop(closed_loop&&) = delete;
  closed_loop& operator=(closed_loop&&) = delete;

  /// Throws std::runtime_error if a request has failed.
  [[nodiscard]] std::uint64_t answered() const;

private:
  struct shared;
  static void ask_next(caf::event_based_actor* self, const std::shared_ptr<shared>& loop,
                       std::uint64_t caller);

  std::shared_ptr<shared> shared_;
};

} // namespace paxtor::tools
