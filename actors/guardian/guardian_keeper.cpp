#include "actors/guardian/guardian_keeper.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "net/guardian/ward.hpp"
#include "net/transport/channel.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::actors {

namespace {

constexpr std::size_t secret_bytes = 32;
/// Between the starts of guardians that end too soon.
constexpr std::chrono::milliseconds restart_min{100};
constexpr std::chrono::milliseconds restart_max{10'000};
/// The pause after three failures in a row. The first start has failed for good by then.
constexpr auto pause_after_last_try = 4 * restart_min;
/// A guardian that has lived this long was no failure to start.
constexpr std::chrono::seconds lived{30};
/// Host names of voters that cannot be reached are looked up again, at most this often.
constexpr std::chrono::seconds look_up_every{5};

std::vector<std::string> numbers_of(const net::addresses& found) {
  std::set<std::string> result;
  for (const auto& one : found.all)
    result.insert(one.host());
  return {result.begin(), result.end()};
}

std::string absolute(const std::string& file) {
  std::error_code ignored;
  return file.empty() ? file : std::filesystem::absolute(file, ignored).string();
}

} // namespace

/// How the keeper's thread is woken, and what the resolver said last: it may answer when the keeper
/// has gone.
struct guardian_keeper::inbox {
  net::channel bell{net::above_standard(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))};
  std::mutex mutex;
  /// Addresses in numbers, by host.
  std::map<std::string, std::vector<std::string>> numbers;
  /// Hosts that the resolver is asked for now: it may take minutes.
  std::set<std::string> asked;

  void ring() const {
    const std::uint64_t one = 1;
    [[maybe_unused]] auto written = ::write(bell.fd(), &one, sizeof(one));
  }
};

std::string make_secret() {
  std::string bytes(secret_bytes, '\0');
  // OpenSSL would seed itself from the same source, after milliseconds of setup.
  return ::getentropy(bytes.data(), bytes.size()) == 0 ? bytes : std::string{};
}

std::unique_ptr<guardian_keeper> guardian_keeper::make(guardian_setup setup, std::string& why) {
  if (!guardian_possible(why))
    return nullptr;
  setup.program = find_guardian(setup.program, why);
  if (setup.program.empty())
    return nullptr;
  auto result = std::make_unique<guardian_keeper>(std::move(setup));
  if (result->inbox_->bell.fd() < 0 || result->secret_.empty()) {
    why = "cannot create a secret or a file descriptor";
    return nullptr;
  }
  return result;
}

guardian_keeper::guardian_keeper(guardian_setup setup)
    : setup_(std::move(setup)), log_(setup_.node_name), inbox_(std::make_shared<inbox>()) {
  // The guardian goes to another directory.
  for (auto* file : {&setup_.tls.certificate, &setup_.tls.key, &setup_.tls.ca, &setup_.tls.crl})
    *file = absolute(*file);
  secret_ = make_secret();
  if (setup_.page)
    memory_ = net::channel{net::above_standard(guardian::open_own_memory())};
  given_ = setup_.voters;
}

guardian_keeper::~guardian_keeper() {
  stop(stay_end::open);
}

std::string guardian_keeper::seal() const {
  return sha256(secret_);
}

void guardian_keeper::start(node_id self) {
  self_ = self;
  thread_ = net::quiet_thread([this] { run(); });
}

std::string guardian_keeper::await_first_start(std::chrono::milliseconds patience) const {
  std::unique_lock guard{mutex_};
  if (!tried_signal_.wait_for(guard, patience, [this] { return tried_ || stopping_; }))
    return setup_.program + " has not answered: it must be the paxtor-guardian of this release";
  return start_problem_;
}

void guardian_keeper::voters_are(std::vector<plan::voter> voters) {
  {
    std::lock_guard guard{mutex_};
    given_ = std::move(voters);
  }
  inbox_->ring();
}

void guardian_keeper::has_strict_owners() {
  {
    std::lock_guard guard{mutex_};
    if (std::exchange(strict_, true))
      return;
  }
  inbox_->ring();
}

void guardian_keeper::cover_children(std::chrono::milliseconds patience) {
  {
    std::lock_guard guard{mutex_};
    covers_children_ = true;
    if (!given_.empty())
      return;
    tried_ = false;
  }
  inbox_->ring();
  (void)await_first_start(patience); // The thread has warned, and a sole voter can do without.
}

void guardian_keeper::name_culprit(std::uint64_t culprit_hash) const {
  const guardian::crash_note note{.culprit_hash = culprit_hash};
  if (const int socket = child_socket_; socket >= 0)
    (void)::send(socket, &note, sizeof(note), MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool guardian_keeper::take_voters() {
  std::lock_guard guard{mutex_};
  if (voters_ == given_)
    return false;
  voters_ = given_;
  return true;
}

void guardian_keeper::stop(stay_end how) {
  {
    std::lock_guard guard{mutex_};
    if (std::exchange(stopping_, true))
      return;
    end_ = how;
  }
  inbox_->ring();
  if (thread_.joinable())
    thread_.join();
}

std::optional<pid_t> guardian_keeper::pid() const {
  std::lock_guard guard{mutex_};
  return pid_ > 0 ? std::optional{pid_} : std::nullopt;
}

nlohmann::json guardian_keeper::status() const {
  std::lock_guard guard{mutex_};
  return {{"on", !stopping_},
          {"pid", pid_ > 0 ? nlohmann::json(pid_) : nlohmann::json(nullptr)},
          {"started", starts_},
          {"linked", last_.linked},
          {"voters", given_.size()}};
}

void guardian_keeper::run() {
  ::pthread_setname_np(::pthread_self(), "px.guardian");
  for (;;) {
    bool covers_children = false;
    {
      std::lock_guard guard{mutex_};
      if (stopping_)
        break;
      covers_children = covers_children_;
    }
    if (take_voters())
      look_up();
    const auto deaf = child_ && !tell();
    const bool is_needed = !voters_.empty() || covers_children;
    if (!child_ && is_needed && clock::now() >= next_try_)
      start_one();
    {
      std::lock_guard guard{mutex_};
      // `paxtor lock` waits for its own children only, and should start quickly.
      const bool is_ready =
        !is_needed || !setup_.awaits.empty() || (child_ && child_->has_forked() && has_reported_);
      if (!tried_ && covers_children == covers_children_) {
        tried_ = is_ready || backoff_ >= pause_after_last_try;
        start_problem_ = is_ready ? "" : setup_.program + " does not run: " + last_problem_;
      }
    }
    tried_signal_.notify_all();
    auto patience = -1;
    // The guardian says which voters it misses, but it knows none whose name was not found.
    const auto unfound = child_ && told_.size() < voters_.size();
    if (deaf) {
      patience = 100;
    } else if (!is_needed) {
      // As long as this node is the only voter, there is nobody to tell.
    } else if (!child_) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(next_try_ - clock::now());
      patience = static_cast<int>(std::max<std::int64_t>(left.count(), 0));
    } else if (unfound) {
      patience = static_cast<int>(std::chrono::milliseconds{look_up_every}.count()) + 1;
    }
    pollfd ready[2] = {{inbox_->bell.fd(), POLLIN, 0}, {child_ ? child_->socket() : -1, POLLIN, 0}};
    ::poll(ready, 2, patience);
    if (unfound)
      look_up_again();
    std::uint64_t rings = 0;
    [[maybe_unused]] auto got = ::read(inbox_->bell.fd(), &rings, sizeof(rings));
    if (ready[1].revents != 0)
      hear();
  }
  child_socket_ = -1;
  // I43: it is asked to go only if nobody could need what it would say.
  if (child_ && end_ == stay_end::closed) {
    child_->send(std::string{guardian::bye}, {});
    child_->end();
  } else if (child_ && end_ == stay_end::unheard) {
    tell();
  }
  child_.reset();
}

void guardian_keeper::look_up() {
  looked_up_at_ = clock::now();
  for (const auto& one : voters_) {
    {
      std::lock_guard guard{inbox_->mutex};
      if (!inbox_->asked.insert(one.address.host).second)
        continue;
    }
    net::look_up_apart(one.address, [box = inbox_, host = one.address.host](const auto& found) {
      auto numbers = numbers_of(found);
      {
        std::lock_guard guard{box->mutex};
        box->asked.erase(host);
        // What was found before may still be right.
        if (numbers.empty())
          return;
        box->numbers[host] = std::move(numbers);
      }
      box->ring();
    });
  }
}

void guardian_keeper::look_up_again() {
  if (clock::now() - looked_up_at_ >= look_up_every)
    look_up();
}

std::vector<guardian::voter_address> guardian_keeper::found() const {
  std::vector<guardian::voter_address> result;
  std::lock_guard guard{inbox_->mutex};
  for (const auto& one : voters_)
    if (const auto known = inbox_->numbers.find(one.address.host); known != inbox_->numbers.end())
      result.push_back({one.name, known->second, one.address.port});
  return result;
}

std::string guardian_keeper::order() const {
  std::lock_guard guard{mutex_};
  return encode(guardian::ward_order{setup_.node_name, self_, secret_, told_, setup_.tls, strict_,
                                     setup_.page != nullptr, memory_.fd() >= 0,
                                     end_ == stay_end::unheard});
}

bool guardian_keeper::tell() {
  told_ = found();
  auto now = order();
  if (now != last_order_ && !child_->send(now, {}))
    return false;
  last_order_ = std::move(now);
  return true;
}

void guardian_keeper::start_one() {
  std::string why;
  child_ = guardian_child::start(setup_.program, why);
  has_reported_ = false;
  started_at_ = clock::now();
  if (child_) {
    // Those that are known now: it must know its ward however long the resolver takes.
    told_ = found();
    last_order_ = order();
    // Made here and inherited: no number that another process could get meanwhile.
    const auto own = guardian::open_pidfd(::getpid());
    std::vector<int> descriptors{own};
    if (setup_.page)
      descriptors.push_back(setup_.page->descriptor());
    if (memory_.fd() >= 0)
      descriptors.push_back(memory_.fd());
    descriptors.insert(descriptors.end(), setup_.awaits.begin(), setup_.awaits.end());
    const auto sent = own >= 0 && child_->send(last_order_, descriptors);
    ::close(own);
    if (sent) {
      child_socket_ = child_->socket();
      std::lock_guard guard{mutex_};
      pid_ = child_->pid();
      ++starts_;
      return;
    }
    why = child_->end();
    child_.reset();
    // It has ended before it got its order. That is a start, as if it had ended a moment later.
    std::lock_guard guard{mutex_};
    ++starts_;
  }
  if (why != std::exchange(last_problem_, why))
    log_.warn(
      "no guardian is running: after a crash, this node's locks would be freed only after the ttl",
      {{"why", why}});
  backoff_ = std::clamp(backoff_ * 2, restart_min, restart_max);
  next_try_ = clock::now() + backoff_;
}

void guardian_keeper::hear() {
  std::string packet;
  const bool had_forked = child_->has_forked();
  if (!child_->receive(packet))
    return lost();
  if (!had_forked && child_->has_forked()) {
    std::lock_guard guard{mutex_};
    pid_ = child_->pid();
    log_.info("guardian started", {{"pid", pid_}});
  }
  guardian::report news;
  if (packet.empty() || !decode(packet, news))
    return;
  has_reported_ = true;
  if (!news.line.empty() && news.warn)
    log_.warn("guardian report", {{"line", news.line}});
  else if (!news.line.empty())
    log_.info("guardian report", {{"line", news.line}});
  const auto lacking = news.linked < voters_.size();
  {
    std::lock_guard guard{mutex_};
    last_ = std::move(news);
  }
  if (lacking)
    look_up_again();
}

void guardian_keeper::lost() {
  child_socket_ = -1;
  const auto how = child_->end();
  child_.reset();
  {
    std::lock_guard guard{mutex_};
    pid_ = -1;
    last_ = {};
  }
  const bool worked = clock::now() - started_at_ > lived;
  backoff_ = worked ? restart_min : std::clamp(backoff_ * 2, restart_min, restart_max);
  next_try_ = clock::now() + backoff_;
  // One that always ends at once is said once.
  if (how != std::exchange(last_problem_, how) || worked)
    log_.warn("the guardian exited before its node and will be restarted",
              {{"how", how}, {"in_ms", backoff_.count()}});
}

} // namespace paxtor::actors
