#include "actors/c/handles.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <caf/event_based_actor.hpp>
#include <caf/logger.hpp>
#include <caf/send.hpp>

#include "actors/c/embedded_node.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/transport/descriptors.hpp"

namespace paxtor::c {

namespace {

/// A spawn leaves the system's logger with the calling thread. The end of the system would then
/// wait until that thread of the program has ended.
struct forget_logger_guard {
  forget_logger_guard() = default;
  forget_logger_guard(const forget_logger_guard&) = delete;
  forget_logger_guard& operator=(const forget_logger_guard&) = delete;
  ~forget_logger_guard() { CAF_SET_LOGGER_SYS(nullptr); }
};

} // namespace

handle_end make_reason(int status, const std::string& text) {
  return std::make_shared<const failure>(status, text);
}

// -- handle ---------------------------------------------------------------------------------------

handle::handle(paxtor_handle number, std::shared_ptr<embedded_node> node)
    : number_(number), node_(std::move(node)) {}

handle::~handle() {
  close_descriptor();
}

void handle::close_descriptor() {
  if (event_ >= 0)
    ::close(std::exchange(event_, -1));
}

void handle::end(const handle_end& reason) {
  if (reason_)
    return;
  reason_ = reason;
  announce();
  wake_threads();
}

int handle::check() {
  // No copy, whose text threads would share where ThreadSanitizer cannot see it.
  if (reason_)
    throw failure{reason_->status, reason_->what()};
  return PAXTOR_OK;
}

int handle::open_descriptor() {
  if (event_ < 0) {
    event_ = net::above_standard(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    announce();
  }
  // The caller's own, so that a release on another thread closes nothing under an event loop.
  const int copy = event_ < 0 ? -1 : ::fcntl(event_, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  if (copy < 0)
    throw failure{PAXTOR_CANNOT_OPEN,
                  std::string{"cannot open a descriptor: "} + std::strerror(errno)};
  return copy;
}

void handle::notify_once(std::shared_ptr<queue_handle> queue) {
  if (has_news_ || reason_)
    queue->post(number_);
  else if (std::ranges::find(queues_, queue) == queues_.end())
    queues_.push_back(std::move(queue));
}

void handle::forget_queue(const std::shared_ptr<queue_handle>& queue) {
  std::erase(queues_, queue);
}

void handle::announce() {
  const bool is_readable = has_news_ || reason_;
  if (is_readable)
    for (const auto& queue : std::exchange(queues_, {}))
      queue->post(number_);
  if (event_ < 0)
    return;
  if (eventfd_t ignored = 0; is_readable)
    ::eventfd_write(event_, 1);
  else
    ::eventfd_read(event_, &ignored);
}

void handle::set_news(bool has_news) {
  if (std::exchange(has_news_, has_news) != has_news)
    announce();
}

bool handle::await_news(table_guard& guard, wait_limit timeout) {
  // Another thread may take the grant first.
  wait_until(guard, timeout, [this] { return has_news_ || reason_ || is_held(); });
  handle::check();
  return has_news_;
}

// -- queue_handle ---------------------------------------------------------------------------------

int queue_handle::wait(table_guard& guard, wait_limit timeout) {
  return await_news(guard, timeout) ? PAXTOR_OK : PAXTOR_PENDING;
}

void queue_handle::post(paxtor_handle news) {
  if (has_ended())
    return;
  posted_.push_back(news);
  set_news(true);
  wake_threads();
}

std::size_t queue_handle::read(std::span<paxtor_handle> into) {
  const auto count = std::min(into.size(), posted_.size());
  const auto end = posted_.begin() + static_cast<std::ptrdiff_t>(count);
  std::copy(posted_.begin(), end, into.begin());
  posted_.erase(posted_.begin(), end);
  set_news(!posted_.empty());
  return count;
}

// -- join_handle ----------------------------------------------------------------------------------

int join_handle::wait(table_guard& guard, wait_limit timeout) {
  await_news(guard, timeout);
  return check();
}

int join_handle::check() {
  handle::check();
  if (!problem_.empty())
    throw failure{PAXTOR_UNREACHABLE, problem_};
  return has_news() ? PAXTOR_OK : PAXTOR_PENDING;
}

void join_handle::on_attempt_ended(std::string problem) {
  problem_ = std::move(problem);
  set_news(true);
  wake_threads();
}

// -- log_handle -----------------------------------------------------------------------------------

int log_handle::wait(table_guard& guard, wait_limit timeout) {
  return await_news(guard, timeout) ? PAXTOR_OK : PAXTOR_PENDING;
}

bool log_handle::add(std::uint32_t level, std::string_view text) {
  if (lines_.size() == max_lines)
    return false;
  lines_.emplace_back(level, whole_characters(text, sizeof(paxtor_log_line::text) - 1));
  set_news(true);
  wake_threads();
  return true;
}

std::optional<paxtor_log_line> log_handle::read() {
  if (lines_.empty())
    return std::nullopt;
  paxtor_log_line line{};
  line.level = lines_.front().first;
  lines_.front().second.copy(line.text, sizeof line.text - 1);
  lines_.pop_front();
  set_news(!lines_.empty());
  return line;
}

// -- observer_handle ------------------------------------------------------------------------------

void observer_handle::start(std::mutex& mutex, const key& observed) {
  const auto on_exit = [this, &mutex](void*) {
    const std::lock_guard guard{mutex};
    actor_runs_ = false;
    end(make_reason(PAXTOR_FAILED, "the observer's actor has ended unexpectedly"));
    wake_threads();
  };
  const auto on_report = [this, &mutex](const holder_report& report) {
    const std::lock_guard guard{mutex};
    newest_ = report;
    set_news(true);
    wake_threads();
  };
  const forget_logger_guard afterwards;
  actor_ =
    node().system().spawn([=, api = node().api()](caf::event_based_actor* self) -> caf::behavior {
      // CAF destroys last what was attached first, so the node has seen this end by then.
      self->attach_functor([last = std::shared_ptr<void>{nullptr, on_exit}] {});
      api.observe(self, observed);
      return {on_report, [self](caf::close_atom) { self->quit(); }};
    });
  actor_runs_ = true;
}

int observer_handle::wait(table_guard& guard, wait_limit timeout) {
  if (!await_news(guard, timeout))
    return PAXTOR_PENDING;
  set_news(false);
  taken_ = std::move(newest_);
  return PAXTOR_OK;
}

void observer_handle::close(table_guard& guard) {
  if (actor_)
    caf::anon_send(std::exchange(actor_, nullptr), caf::close_atom_v);
  wait_until(guard, std::nullopt, [this] { return !actor_runs_; });
}

paxtor_holder observer_handle::read_holder(std::uint32_t index) const {
  paxtor_holder result{};
  result.current = taken_.current ? 1 : 0;
  result.count = static_cast<std::uint32_t>(taken_.holders.size());
  if (index < result.count) {
    const auto& holder = taken_.holders[index];
    result.slot = holder.slot;
    result.token = holder.token;
    holder.node.copy(result.node, sizeof result.node - 1);
    holder.note.copy(result.note, sizeof result.note - 1);
  }
  return result;
}

} // namespace paxtor::c
