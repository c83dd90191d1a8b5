#pragma once

#include "libpaxtor/session/wire/sole_voter.hpp"

namespace paxtor::sim {

/// S11, for one life of a process. Its node is made after its voter, and sets `self`.
class model_promise final : public session::sole_voter {
public:
  node_id self;

  [[nodiscard]] node_id node() const override { return self; }

private:
  [[nodiscard]] time_point until() const override { return until_; }
  void replace(time_point expected, time_point next) override {
    until_ = until_ == expected ? next : until_;
  }

  time_point until_ = not_yet;
};

} // namespace paxtor::sim
