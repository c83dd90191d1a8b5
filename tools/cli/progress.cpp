#include "tools/cli/progress.hpp"

#include "net/transport/quiet_thread.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

progress_reporter::progress_reporter(std::chrono::milliseconds interval)
    : thread_(net::quiet_thread([this, interval] { run(interval); })) {}

progress_reporter::~progress_reporter() {
  {
    const std::lock_guard guard{mutex_};
    stopping_ = true;
  }
  stop_requested_.notify_all();
  thread_.join();
}

void progress_reporter::step(const char* name, std::uint64_t done, std::uint64_t total) {
  const std::lock_guard guard{mutex_};
  name_ = name;
  done_ = done;
  total_ = total;
}

void progress_reporter::run(std::chrono::milliseconds interval) {
  std::unique_lock guard{mutex_};
  while (!stop_requested_.wait_for(guard, interval, [this] { return stopping_; }))
    if (total_ > 0)
      mention(name_ + (": " + std::to_string(done_ * 100 / total_) + " %"));
    else if (name_ != nullptr)
      mention(name_ + (done_ > 0 ? ": " + show_size(done_) : " ..."));
}

} // namespace paxtor::tools
