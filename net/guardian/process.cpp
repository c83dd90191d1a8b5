#include "net/guardian/process.hpp"

#include <algorithm>
#include <csignal>
#include <cstring>
#include <list>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/guardian/child_marks.hpp"
#include "net/guardian/lease_page.hpp"
#include "net/guardian/lease_rule.hpp"
#include "net/guardian/orders.hpp"
#include "net/guardian/voter_link.hpp"
#include "net/guardian/ward.hpp"
#include "net/transport/lease_clock.hpp"

namespace paxtor::guardian {

namespace {

std::uint64_t random_number() {
  std::random_device source;
  return (std::uint64_t{source()} << 32) | source();
}

/// A guardian that goes on for a day shows the kernel at least so often that it does not hang.
constexpr std::chrono::seconds longest_sleep{60};

/// Between two looks at something that is expected soon, growing.
constexpr std::chrono::milliseconds look_again_min{1};
constexpr std::chrono::milliseconds look_again_max{1000};

/// A descriptor that the guardian waits for.
struct input {
  input(net::event_loop& loop, int fd, const net::task& on_ready)
      : owned(fd), ready(loop, fd, on_ready) {}

  net::channel owned;
  net::watcher ready;
};

class process {
public:
  explicit process(int socket);

  void run() { net_.loop.run(); }

private:
  /// Once the ward has ended: certifies that, or gives up.
  void go_on();
  void on_link(const voter_link& link, const std::string& problem);
  [[nodiscard]] std::size_t linked() const;
  [[nodiscard]] bool nobody_left(clock::time_point now) const;
  void take_orders();
  void take(std::string_view packet, const std::vector<int>& descriptors);
  void link();
  void set_voters(const std::vector<voter_address>& voters);
  void look_at_awaited(int fd);
  void take_descriptors(const std::vector<int>& descriptors);
  /// F10: kills a ward that outlives its lease, and sees its exec. Then it sets the next look.
  void look_at_ward();
  /// Returns the time until the lease needs the next look.
  [[nodiscard]] std::chrono::nanoseconds enforce_lease();
  void on_ward_ready();
  void ward_ended(std::string how);
  [[nodiscard]] bool are_children_gone();
  [[nodiscard]] std::string certificate() const;
  /// True if it says that nothing of the ward is left in the cluster.
  [[nodiscard]] bool settles(const std::string& bytes) const;
  void tell(std::string line, bool warn = false);
  void quit() { net_.loop.quit(); }
  [[nodiscard]] bool knows_ward() const { return !ward_.secret.empty(); }

  link_context net_;
  generator random_{random_number()};
  std::optional<input> orders_;
  std::optional<input> ward_fd_;
  std::optional<shared_page> page_;
  net::channel memory_;
  net::timer look_{net_.loop, [this] { look_at_ward(); }};
  std::chrono::milliseconds look_pause_ = look_again_max;
  lease_rule lease_rule_;
  bool has_killed_ = false;
  bool has_killed_children_ = false;
  /// The ward, while its children may live.
  net::channel parent_;
  std::list<input> awaited_; ///< those that have not said yet that it is over
  bool unproven_ = false;    ///< one of them closed without saying so
  ward_order ward_;
  std::list<voter_link> links_;
  std::string tls_problem_;
  net::timer link_again_{net_.loop, [this] { link(); }};

  std::optional<clock::time_point> ended_at_;
  std::string how_;
  std::uint64_t culprit_hash_ = 0;
  std::uint64_t oom_kills_ = oom_kills();
  /// Between two sendings of the certificate; zero: it has not been sent.
  std::chrono::milliseconds pause_{0};
  net::timer again_{net_.loop, [this] { go_on(); }};
};

process::process(int socket) {
  net_.own_id = 1 + random_.below(net::most_guardian_id);
  net_.changed = std::bind_front(&process::on_link, this);
  net_.heard = [this](const std::string& frame) {
    if (pause_.count() > 0 && settles(frame))
      quit();
  };
  orders_.emplace(net_.loop, socket, [this] { take_orders(); });
}

void process::go_on() {
  if (!ended_at_)
    return;
  const auto now = clock::now();
  const auto give_up_at =
    *ended_at_ + (ward_.strict ? clock::duration{give_up_strict_after} : give_up_after);
  if (ward_.strict)
    ::alarm(longest_sleep.count() + 5);
  if (!are_children_gone() && now < give_up_at) {
    again_.set(now + look_pause_);
    look_pause_ = std::min(2 * look_pause_, look_again_max);
    return;
  }
  if (unproven_ || now >= give_up_at || (!ward_.strict && nobody_left(now)))
    return quit();
  // I39
  if (!awaited_.empty())
    return again_.set(std::min(give_up_at, now + longest_sleep));
  // A voter that does not lead passes it on, so any will do. All are asked, for any may be dead.
  const auto frame = certificate();
  for (auto& one : links_)
    one.say(frame);
  pause_ = std::clamp(pause_ * 3 / 2, resend_min, resend_max);
  again_.set(std::min(give_up_at, now + pause_));
}

void process::on_link(const voter_link& link, const std::string& problem) {
  const auto& where = link.where();
  // Also without a line: the node looks the voter's name up again.
  tell(problem.empty() ? problem
                       : "no link with voter " + where.name + " (" + join_text(where.hosts, ", ")
                           + " port " + std::to_string(where.port) + "): " + problem);
  if (link.linked() || !awaited_.empty())
    go_on();
}

std::size_t process::linked() const {
  return static_cast<std::size_t>(
    std::count_if(links_.begin(), links_.end(), [](const auto& one) { return one.linked(); }));
}

bool process::nobody_left(clock::time_point now) const {
  return std::all_of(links_.begin(), links_.end(), [this, now](const auto& one) {
    const auto since = one.refused_since();
    return since && now - std::max(*since, *ended_at_) >= refused_for;
  });
}

void process::take_orders() {
  std::string packet(max_packet, '\0');
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int) * max_descriptors)];
  iovec part{packet.data(), packet.size()};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof(control);
  const auto size = ::recvmsg(orders_->owned.fd(), &message, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
  // ECONNRESET comes once, before the last orders of a node that has not read all reports.
  if (size < 0 && (errno == EAGAIN || errno == EINTR || errno == ECONNRESET))
    return;
  if (size <= 0) {
    // The node has let go of us, or has ended: its pidfd says which. Without one there is no ward.
    orders_.reset();
    if (!knows_ward())
      return quit();
    // exec closes the socket too, a moment before the old memory is gone.
    look_pause_ = look_again_min;
    look_.set(clock::now() + look_pause_);
    return;
  }
  std::vector<int> descriptors;
  for (auto* one = CMSG_FIRSTHDR(&message); one != nullptr; one = CMSG_NXTHDR(&message, one)) {
    if (one->cmsg_level != SOL_SOCKET || one->cmsg_type != SCM_RIGHTS)
      continue;
    descriptors.resize((one->cmsg_len - CMSG_LEN(0)) / sizeof(int));
    std::memcpy(descriptors.data(), CMSG_DATA(one), descriptors.size() * sizeof(int));
  }
  packet.resize(static_cast<std::size_t>(size));
  take(packet, descriptors);
}

void process::take(std::string_view packet, const std::vector<int>& descriptors) {
  if (packet == bye)
    return quit();
  if (crash_note note; packet.size() == sizeof(note)) {
    std::memcpy(&note, packet.data(), sizeof(note));
    if (note.mark == crash_note{}.mark) {
      culprit_hash_ = note.culprit_hash;
      return;
    }
  }
  ward_order order;
  if (!decode(packet, order) || order.secret.empty() || (!knows_ward() && descriptors.empty())) {
    if (!knows_ward())
      quit();
    return;
  }
  const auto first = !knows_ward();
  ward_ = std::move(order);
  if (first) {
    take_descriptors(descriptors);
    tell({}); // The node waits for this before it joins.
  }
  link();
  // No file system is kept busy.
  if (::chdir("/") != 0)
    tell("cannot leave the working directory");
  if (ward_.has_left)
    ward_ended("left the cluster while it did not answer");
}

void process::take_descriptors(const std::vector<int>& descriptors) {
  std::size_t next = 0;
  ward_fd_.emplace(net_.loop, descriptors.at(next++), [this] { on_ward_ready(); });
  if (ward_.has_page)
    page_.emplace(descriptors.at(next++));
  if (ward_.has_memory)
    memory_ = net::channel{descriptors.at(next++)};
  for (const auto fd : std::span{descriptors}.subspan(next))
    // A file cannot be waited for: it is always ready.
    if (!awaited_.emplace_back(net_.loop, fd, [this, fd] { look_at_awaited(fd); }).ready.valid())
      look_at_awaited(fd);
  if (page_)
    look_.set(clock::now());
}

void process::link() {
  std::string why;
  if (!ward_.tls.empty() && !net_.tls)
    net_.tls = net::certificates::open(ward_.tls, why);
  if (ward_.tls.empty() || net_.tls)
    return set_voters(ward_.voters);
  // Without links it can prove nothing, but it still enforces the lease.
  if (why != std::exchange(tls_problem_, why))
    tell(why, true);
  link_again_.set(clock::now() + look_again_max);
}

void process::set_voters(const std::vector<voter_address>& voters) {
  std::list<voter_link> next;
  for (const auto& wanted : voters) {
    // Each look-up may find other addresses of a host: that is no reason to leave one that serves.
    const auto same = std::find_if(links_.begin(), links_.end(), [&](const auto& one) {
      const auto& known = one.where();
      return known == wanted
             || (one.linked() && known.name == wanted.name && known.port == wanted.port);
    });
    if (same != links_.end()) {
      next.splice(next.end(), links_, same);
      next.back().is_at(wanted);
    } else
      next.emplace_back(net_, wanted, random_.fork());
    if (ended_at_)
      next.back().hurry();
  }
  links_.swap(next);
  if (std::ranges::any_of(next, &voter_link::linked))
    tell({});
}

void process::look_at_awaited(int fd) {
  char byte = 0;
  const auto got = ::read(fd, &byte, 1);
  if (got < 0 && (errno == EAGAIN || errno == EINTR))
    return;
  awaited_.remove_if([fd](const auto& one) { return one.owned.fd() == fd; });
  if (got != 1) {
    unproven_ = true; // I39
    tell("a descriptor in guardian_awaits closed without confirmation: if the node dies, its locks "
         "are freed only after the ttl",
         true);
  }
  go_on();
}

void process::look_at_ward() {
  if (!ward_fd_ || !page_)
    return;
  // A process that dies loses its memory first, and its pidfd will tell how it has ended.
  if (memory_.fd() >= 0 && is_memory_gone(memory_.fd()) && can_run(ward_fd_->owned.fd())) {
    remove_mark(ward_fd_->owned.fd());
    return ward_ended("replaced itself with exec");
  }
  auto pause = enforce_lease();
  if (look_pause_ < look_again_max) {
    pause = std::min<std::chrono::nanoseconds>(pause, look_pause_);
    look_pause_ *= 2;
  }
  look_.set(clock::now() + pause);
}

std::chrono::nanoseconds process::enforce_lease() {
  using std::chrono::nanoseconds;
  const auto& page = *page_;
  // The clock and the marks first: a lease that is read later cannot have been renewed since.
  lease_rule::sight seen{.now = nanoseconds{net::boot_ns()}};
  const auto first_mark = page->first_bounded_mark.load();
  const auto last_mark = page->last_mark.load();
  seen.has_owners = page->owners > 0;
  seen.lease_end = nanoseconds{page->lease_end_ns};
  seen.margin = nanoseconds{page->margin_ns};
  const auto found = lease_rule_.judge(seen);
  if (!found.is_due) {
    if (std::exchange(has_killed_children_, false))
      tell("has killed the processes that were started under a lost lock", true);
    return found.next_look_in;
  }
  const int ward = ward_fd_->owned.fd();
  if ((found.is_overdue || is_stopped(ward)) && can_run(ward)) {
    has_killed_ = true;
    send_signal(ward, SIGKILL);
  }
  if (first_mark != 0 && !kill_marked(first_mark, last_mark, ward))
    has_killed_children_ = true;
  return found.next_look_in;
}

void process::on_ward_ready() {
  // I39: libuv may call back for a descriptor that is not ready.
  if (ward_fd_->owned.has(POLLIN))
    ward_ended(has_killed_
                 ? "killed by its guardian: it was stopped or frozen when its lease ran out"
                 : how_it_ended(ward_fd_->owned.fd(), oom_kills_));
}

void process::ward_ended(std::string how) {
  if (!ward_fd_)
    return;
  // I40: whatever is wrong with this process.
  ::alarm(5);
  parent_ = std::move(ward_fd_->owned);
  ward_fd_.reset();
  // Its last orders count: it may have said that it has strict locks.
  while (orders_ && orders_->owned.has(POLLIN))
    take_orders();
  ended_at_ = clock::now();
  how_ = std::move(how);
  look_pause_ = look_again_min;
  for (auto& one : links_)
    one.hurry();
  go_on();
}

bool process::are_children_gone() {
  if (page_ && (*page_)->first_mark != 0
      && !kill_marked((*page_)->first_mark, (*page_)->last_mark, parent_.fd())) {
    has_killed_children_ = true;
    return false;
  }
  if (page_ && has_killed_children_)
    how_ += "; its guardian has killed the processes that it had started under a lock";
  page_.reset();
  return true;
}

std::string process::certificate() const {
  registry::certify_end proof;
  proof.node = ward_.node;
  proof.proof = registry::end_reason::process_died;
  proof.secret = ward_.secret;
  proof.detail = how_;
  proof.culprit_hash = culprit_hash_;
  return session::encode_frame(session::node_frame{cluster_id{}, node_id{net_.own_id}, voter_id{},
                                                   session::certify{std::move(proof)}});
}

bool process::settles(const std::string& bytes) const {
  session::frame decoded;
  if (session::decode_frame(bytes, decoded) != session::frame_error::none)
    return false;
  const auto* answer = std::get_if<session::voter_frame>(&decoded);
  if (answer == nullptr || answer->to.value != net_.own_id)
    return false;
  const auto* verdict = std::get_if<session::certified>(&answer->what);
  // Also if the cluster refuses it: it would again.
  return verdict != nullptr && verdict->node == ward_.node;
}

void process::tell(std::string line, bool warn) {
  const auto bytes = encode(report{linked(), links_.size(), std::move(line), warn});
  // A node that does not read has other worries; nothing here waits for it.
  if (orders_)
    (void)::send(orders_->owned.fd(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

} // namespace

int run(int order_socket) {
  // Signals that end programs are the ward's: a service manager sends them to all processes of a
  // service, and the guardian's work begins when the ward has taken them.
  sigset_t all;
  sigfillset(&all);
  sigdelset(&all, SIGALRM);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  std::signal(SIGALRM, SIG_DFL);
  ::prctl(PR_SET_NAME, "paxtor-guardian");
  const fork_note note{.pid = ::fork()};
  if (note.pid > 0) {
    (void)::send(order_socket, &note, sizeof(note), MSG_NOSIGNAL);
    ::_exit(0);
  }
  ::setsid();
  process{order_socket}.run();
  return 0;
}

} // namespace paxtor::guardian
