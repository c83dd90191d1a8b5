#include "net/caf/remoting/hang_ups.hpp"

#include <atomic>
#include <charconv>

namespace paxtor::net {

namespace {

class atomic_hang_up_flag final : public session::hang_up_flag {
public:
  void set() override { is_set_ = true; }
  [[nodiscard]] bool is_set() const override { return is_set_; }

private:
  std::atomic<bool> is_set_ = false;
};

} // namespace

std::shared_ptr<session::hang_up_flag> make_hang_up_flag() {
  return std::make_shared<atomic_hang_up_flag>();
}

std::optional<std::uint64_t> ticket_of_hint(std::string_view hint) {
  if (!hint.starts_with(session::end_wait_prefix))
    return std::nullopt;
  hint.remove_prefix(session::end_wait_prefix.size());
  std::uint64_t ticket = 0;
  std::from_chars(hint.data(), hint.data() + hint.size(), ticket);
  return ticket;
}

std::shared_ptr<session::hang_up_flag> hang_ups::flag_of(std::uint64_t ticket) {
  if (flags_.size() >= sweeps_at_) {
    std::erase_if(flags_, [](const auto& known) { return known.second.expired(); });
    sweeps_at_ = 2 * flags_.size();
  }
  auto& known = flags_[ticket];
  auto flag = known.lock();
  if (!flag)
    known = flag = make_hang_up_flag();
  return flag;
}

void hang_ups::on_hint(std::string_view hint) {
  const auto ticket = ticket_of_hint(hint);
  const auto known = ticket ? flags_.find(*ticket) : flags_.end();
  if (const auto flag = known != flags_.end() ? known->second.lock() : nullptr)
    flag->set();
}

} // namespace paxtor::net
