#include "actors/c/handles.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <string>
#include <utility>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <caf/send.hpp>

#include <paxtor/adopt.hpp>

#include "net/transport/descriptors.hpp"

namespace paxtor::c {

namespace {

failure lock_lost() {
  return {PAXTOR_OWNERSHIP_LOST, "the node is losing its lease: stop the work and release the lock "
                                 "at once, or the process exits with status 70"};
}

template <class Condition>
void wait_until(std::condition_variable& changed, table_guard& guard, wait_limit timeout,
                Condition holds) {
  if (!timeout)
    changed.wait(guard, holds);
  else if (timeout->count() > 0)
    changed.wait_for(guard, *timeout, holds);
}

} // namespace

// -- handle ---------------------------------------------------------------------------------------

handle::handle(std::mutex& mutex, std::shared_ptr<embedded_node> node)
    : mutex_(mutex), node_(std::move(node)) {}

handle::~handle() {
  if (event_ >= 0)
    ::close(event_);
}

void handle::spawn(
  std::function<caf::message_handler(caf::event_based_actor*, const cluster&)> begin) {
  actor_ = system().spawn([this, begin = std::move(begin),
                           api = node_->api()](caf::event_based_actor* self) -> caf::behavior {
    // CAF destroys last what was attached first. So the node has seen this end when `close`
    // returns, and the same thread finds the key free if it asks again.
    self->attach_functor([last = std::shared_ptr<void>{nullptr, [this](void*) { on_exit(); }}] {});
    return begin(self, api).or_else([self](caf::close_atom) { self->quit(); });
  });
  actor_runs_ = true;
}

void handle::on_exit() {
  const std::lock_guard guard{mutex_};
  actor_runs_ = false;
  on_actor_ended(false);
  end({PAXTOR_FAILED, "the handle's actor has ended unexpectedly"});
  changed_.notify_all();
}

void handle::end(const failure& reason) {
  if (reason_)
    return;
  if (actor_runs_)
    caf::anon_send(actor_, caf::close_atom_v);
  reason_ = reason;
  announce();
}

std::shared_ptr<embedded_node> handle::close(table_guard& guard) {
  changed_.wait(guard, [this] { return !actor_runs_; });
  on_actor_ended(true);
  actor_ = nullptr;
  return std::move(node_);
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

void handle::announce() {
  changed_.notify_all();
  if (event_ < 0)
    return;
  if (eventfd_t ignored = 0; has_news_ || reason_)
    ::eventfd_write(event_, 1);
  else
    ::eventfd_read(event_, &ignored);
}

void handle::set_news(bool has_news) {
  has_news_ = has_news;
  announce();
}

bool handle::take_news(table_guard& guard, wait_limit timeout) {
  // Another thread may take the grant first.
  wait_until(changed_, guard, timeout, [this] { return has_news_ || reason_ || is_held(); });
  handle::check();
  if (!has_news_)
    return false;
  set_news(false);
  return true;
}

void handle::wait_for_end(table_guard& guard, wait_limit timeout) {
  wait_until(changed_, guard, timeout, [this] { return reason_.has_value(); });
}

// -- lock_handle ----------------------------------------------------------------------------------

lock_handle::lock_handle(std::mutex& mutex, std::shared_ptr<embedded_node> node,
                         std::vector<key> wanted, lock_options options)
    : handle(mutex, std::move(node)), wanted_(std::move(wanted)), options_(std::move(options)) {}

void lock_handle::start() {
  holder_.emplace(system(), true);
  spawn([this](caf::event_based_actor* self, const cluster& api) {
    std::unique_lock started{mutex()};
    adopt(self, caf::actor_cast<caf::actor>(*holder_));
    started.unlock();
    api.lock(self, keys{wanted_}, options_)
      .then(
        [this](const grant& granted) {
          const std::lock_guard guard{mutex()};
          grant_ = granted;
          set_news(true);
        },
        [this](const caf::error& error) {
          const std::lock_guard guard{mutex()};
          // The owner ends now, so it keeps nothing that it may have been granted.
          if (code_of(error) == errc::outcome_unknown)
            end({PAXTOR_TIMED_OUT, "the cluster has not answered in time; nothing is held"});
          else
            end(failure{error});
        });
    return caf::message_handler{};
  });
}

void lock_handle::on_actor_ended(bool is_closed) {
  end(lock_lost());
  // A program that has not heard of its grant does no work under it, and need not be ended.
  if (is_closed || !is_held_)
    holder_.reset();
}

void lock_handle::end_if_invalid() {
  // The clock may know before the node's threads have run.
  if (grant_ && !has_ended() && !grant_->valid())
    end(lock_lost());
}

int lock_handle::wait(table_guard& guard, wait_limit timeout) {
  if (take_news(guard, timeout)) {
    end_if_invalid();
    is_held_ = !has_ended();
  }
  return check();
}

int lock_handle::check() {
  end_if_invalid();
  handle::check();
  return is_held_ ? PAXTOR_OK : PAXTOR_PENDING;
}

void lock_handle::require_held() const {
  if (!is_held_)
    throw failure{PAXTOR_INVALID, "the lock was not granted: paxtor_wait must succeed first"};
}

int lock_handle::wait_lost(table_guard& guard, wait_limit timeout) {
  require_held();
  wait_for_end(guard, timeout);
  return check();
}

paxtor_grant lock_handle::read_grant(std::uint32_t index) const {
  require_held();
  if (index >= wanted_.size())
    throw failure{PAXTOR_INVALID, "the lock has no key with the index " + std::to_string(index)};
  const auto& granted = grant_->keys();
  const auto position = std::ranges::find(granted, wanted_[index].text()) - granted.begin();
  const auto left = has_ended() ? std::chrono::nanoseconds{0} : grant_->time_left();
  return {.size = sizeof(paxtor_grant),
          .slot = grant_->slot(static_cast<std::size_t>(position)),
          .token = grant_->token(),
          .time_left_ms = left == std::chrono::nanoseconds::max()
                            ? std::numeric_limits<std::int64_t>::max()
                            : std::chrono::floor<std::chrono::milliseconds>(left).count()};
}

// -- observer_handle ------------------------------------------------------------------------------

observer_handle::observer_handle(std::mutex& mutex, std::shared_ptr<embedded_node> node,
                                 key observed)
    : handle(mutex, std::move(node)), observed_(std::move(observed)) {}

void observer_handle::start() {
  spawn([this](caf::event_based_actor* self, const cluster& api) {
    api.observe(self, observed_);
    return caf::message_handler{[this](const holder_report& report) {
      const std::lock_guard guard{mutex()};
      newest_ = report;
      set_news(true);
    }};
  });
}

int observer_handle::wait(table_guard& guard, wait_limit timeout) {
  if (!take_news(guard, timeout))
    return PAXTOR_PENDING;
  taken_ = std::move(newest_);
  return PAXTOR_OK;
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
