#include "test/storm/bank_operator.hpp"

#include <utility>

namespace paxtor::storm {

void bank_operator::begin_unrest(boot_time lower_at) {
  mode_ = mode::unrest;
  lower_at_ = lower_at;
}

void bank_operator::begin_calm() {
  lower_at_ = boot_time::max();
  mode_ = mode::calm;
  wanted_quota_ = usual_quota;
}

void bank_operator::stop() {
  mode_ = mode::stopped;
  command_.reset();
}

std::vector<std::string> bank_operator::next_drop() {
  const auto turn = mode_ == mode::unrest ? drops_++ % 4 : 0;
  if (turn == 3)
    return {"messages", "drop", "--job", "wire"};
  return {"messages", "drop", "--type", turn == 1 ? "payin" : "poisoned"};
}

void bank_operator::look(boot_time now) {
  constexpr std::chrono::seconds between_drops{1};
  constexpr std::chrono::seconds full_for{4};
  if (now >= lower_at_) {
    wanted_quota_ = full_quota;
    lower_at_ = raise_at_ = boot_time::max();
  }
  if (now >= raise_at_)
    wanted_quota_ = usual_quota;
  if (command_) {
    // A long list of messages would fill the pipe.
    while (command_->read_line({})) {
    }
    const auto status = command_->wait({});
    if (!status)
      return;
    last_words_ =
      "status " + std::to_string(*status) + ": " + command_->read_errors(tools::milliseconds{10});
    if (*status == 0 && new_quota_)
      quota_ = new_quota_;
    if (new_quota_ && quota_ == full_quota) {
      raise_at_ = now + full_for;
      ++times_lowered_;
    }
    command_.reset();
    next_drop_at_ = now + between_drops;
  }
  if (mode_ == mode::stopped || (has_set_quota() && now < next_drop_at_))
    return;
  new_quota_ = has_set_quota() ? std::nullopt : std::optional{wanted_quota_};
  if (new_quota_)
    quota_.reset();
  const auto size = std::to_string(wanted_quota_ / 1024) + "KiB";
  auto words = new_quota_ ? std::vector<std::string>{"state", "quota", size} : next_drop();
  words.insert(words.end(), {"--timeout", "3s", "--join-timeout", "3s"});
  command_ = start_(words);
}

} // namespace paxtor::storm
