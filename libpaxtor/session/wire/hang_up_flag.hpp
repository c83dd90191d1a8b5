#pragma once

namespace paxtor::session {

/// C21: set when the caller of a waiting call has hung up. The hint that ends the wait queues in
/// the instance's mailbox, and a message ahead of it may bring a job. So the instance reads this.
class hang_up_flag {
public:
  hang_up_flag() = default;
  virtual ~hang_up_flag() = default;
  hang_up_flag(const hang_up_flag&) = delete;
  hang_up_flag& operator=(const hang_up_flag&) = delete;
  hang_up_flag(hang_up_flag&&) = delete;
  hang_up_flag& operator=(hang_up_flag&&) = delete;

  virtual void set() = 0;
  [[nodiscard]] virtual bool is_set() const = 0;
};

} // namespace paxtor::session
