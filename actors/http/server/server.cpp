#include "actors/http/server/server.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <system_error>
#include <thread>

#include <linux/filter.h>
#include <poll.h>
#include <sys/socket.h>

#include "net/telemetry/log.hpp"
#include "net/transport/descriptors.hpp"

namespace paxtor::http {

namespace {

/// What the kernel keeps for a client that does not read: it would take megabytes for each.
constexpr int kernel_send_bytes = 64 << 10;
/// Then the open connections have their turn.
constexpr int accepts_per_turn = 64;
/// How long nobody is let in when there is no room, or no descriptor.
constexpr std::chrono::milliseconds accept_pause{10};
/// One look at all deadlines costs less than a timer for each phase of each call.
constexpr std::chrono::milliseconds sweep_interval{250};
/// The time that handshakes or checks of certificates may take from a turn of the loop. With less,
/// a pool dials faster than it gets connections, because each call that finds none free dials.
constexpr std::chrono::milliseconds tls_slice{25};
/// A round trip to a proxy, and the pause between two looks at the callers of a node that stops.
constexpr std::chrono::milliseconds stop_step{5};

/// The kernel begins no more connections, but completes those that have begun. A client whose SYN
/// is dropped sends it again.
void drop_new_connections(int listener) {
  constexpr std::uint32_t offset_of_flags = 13;
  constexpr std::uint32_t syn = 0x02;
  std::array<sock_filter, 4> steps{{{BPF_LD | BPF_B | BPF_ABS, 0, 0, offset_of_flags},
                                    {BPF_JMP | BPF_JSET, 0, 1, syn},
                                    {BPF_RET, 0, 0, 0},
                                    {BPF_RET, 0, 0, UINT32_MAX}}};
  const sock_fprog program{steps.size(), steps.data()};
  ::setsockopt(listener, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

} // namespace

template <class Action>
void server::with_connection(connection_id id, const Action& action) {
  const auto found = clients_.find(id);
  if (found == clients_.end())
    return;
  auto& known = found->second;
  // A handler may reply before it returns.
  const bool is_nested = std::exchange(known.is_in_use, true);
  try {
    std::invoke(action, known.link);
  } catch (...) {
    (void)report_exception();
    known.link.close();
  }
  known.is_in_use = is_nested;
  if (!is_nested)
    account_for(id, known);
}

void server::account_for(connection_id id, client& changed) {
  const auto& link = changed.link;
  const auto used = link.used();
  options_.room.update(std::exchange(changed.counted, used), used);
  const bool is_closed = link.current() == connection::phase::closed;
  const bool is_evictable = !is_closed && link.is_evictable();
  if (auto& since = changed.evictable_since; since && !is_evictable)
    evictable_.erase({*std::exchange(since, std::nullopt), id});
  else if (!since && is_evictable)
    evictable_.emplace(since.emplace(clock::now()), id);
  // A handler that replies at once leaves it idle, but since a later time.
  if (const auto since = used.idle > 0 ? std::optional{link.since()} : std::nullopt;
      since != changed.idle_since) {
    if (const auto before = std::exchange(changed.idle_since, since))
      idle_.erase({*before, id});
    if (since)
      idle_.emplace(*since, id);
  }
  const bool is_due = link.current() == connection::phase::handshake_due;
  if (!std::exchange(changed.awaits_handshake, is_due) && is_due) {
    if (handshakes_.empty())
      loop_.post([this] { shake_hands(); });
    handshakes_.push(id);
  }
  if (is_closed) {
    clients_.erase(id);
    options_.descriptors.on_closed();
  }
}

server::client::client(server& owner, connection_id id, net::channel socket)
    : link(owner.options_, std::move(socket), responder{owner, id},
           [&owner, id] { owner.with_connection(id, &connection::on_ready); }) {}

server::server(server_options options) : options_(std::move(options)) {
  loop_.post([this] {
    incoming_.emplace(loop_, options_.listener.fd(), [this] {
      for (int i = 0; i < accepts_per_turn && accept_one(); ++i) {
      }
    });
    pause_.emplace(loop_, [this] { incoming_->wait_for({.read = true}); });
    sweeper_.emplace(loop_, [this] { sweep(); });
  });
  loop_.start("paxtor.http");
}

server::~server() {
  loop_.stop([this] {
    options_.end_calls();
    clients_.clear();
    incoming_.reset();
    pause_.reset();
    sweeper_.reset();
  });
  options_.listener = {};
  queries_.clear(); // Waits for their threads.
}

// -- new connections ------------------------------------------------------------------------------

bool server::accept_one() {
  if (options_.descriptors.needs_count())
    count_descriptors();
  if (!has_room()) {
    if (!options_.listener.has(POLLIN)) {
      full_since_.reset();
      return false;
    }
    if (!make_room()) {
      pause_accepting();
      return false;
    }
  }
  const auto fd = net::above_standard(
    ::accept4(options_.listener.fd(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (fd < 0) {
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
      pause_accepting();
    full_since_.reset();
    return false;
  }
  net::prepare(fd);
  ::setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &kernel_send_bytes, sizeof(kernel_send_bytes));
  if (clients_.empty())
    sweeper_->set(clock::now() + sweep_interval);
  const auto id = ++last_id_;
  clients_.try_emplace(id, *this, id, net::channel{fd});
  options_.descriptors.on_opened();
  // At once: the next flood may come before the loop has looked at it. A handshake waits for the
  // client's first bytes, so that a silent one costs no session.
  with_connection(id, [this](connection& link) {
    if (!options_.tls)
      link.on_ready();
  });
  return true;
}

bool server::has_room() const {
  return clients_.size() < options_.room.max_sockets() && options_.descriptors.may_open();
}

bool server::make_room() {
  free_reserve();
  const auto now = clock::now();
  full_since_ = full_since_.value_or(now);
  // A handshake needs a moment, and so does a caller that opens all its connections before it
  // writes. But a flood of silent clients must not keep out one that has sent its request.
  const bool spares_new_clients =
    options_.tls || (options_.access.http_calls && now - *full_since_ < crowded_patience);
  while (!has_room()) {
    if (evictable_.empty())
      return false;
    const auto [since, id] = *evictable_.begin();
    if (spares_new_clients && now - since < crowded_patience)
      return false;
    with_connection(id, &connection::evict);
  }
  return true;
}

bool server::close_longest_idle() {
  const auto latest = clock::now() - idle_gives_way_after;
  for (const auto& [since, id] : idle_) {
    if (since > latest)
      break;
    // Its next request may have come with this very turn of the loop.
    if (auto& known = clients_.at(id); !known.is_in_use && known.link.give_way()) {
      ++options_.counts->idle_closed;
      account_for(id, known);
      return true;
    }
  }
  return false;
}

void server::count_descriptors() {
  auto& descriptors = options_.descriptors;
  if (const auto any = options_.listener.fd(); any >= 0)
    descriptors.on_counted(net::free_descriptors(any, descriptors.enough()));
}

void server::free_reserve() {
  const auto& descriptors = options_.descriptors;
  if (!descriptors.is_short())
    return;
  shortage_log_.log(net::level::warn,
                    "this process has few descriptors left, so it keeps fewer HTTP connections: "
                    "raise its limit of open files (ulimit -n)",
                    {{"connections", clients_.size()}, {"limit", net::descriptor_limit()}});
  // First those that have had their last answer, or have never sent a request.
  const auto latest = clock::now() - idle_gives_way_after;
  for (const auto& [since, id] : by_age{evictable_.begin(), evictable_.lower_bound({latest, 0})})
    with_connection(id, [&descriptors](connection& link) {
      if (descriptors.is_short() && link.current() != connection::phase::reading)
        link.evict();
    });
  while (descriptors.is_short() && close_longest_idle()) {
  }
}

void server::count_refusal(const request& asked, const reply& answer) {
  if (answer.status != 503 || is_probe(asked))
    return;
  const auto index = static_cast<std::size_t>(answer.reason);
  ++options_.counts->refused.at(index);
  // The path and the text may be as long as a client likes.
  static constexpr std::size_t logged_bytes = 300;
  const auto start_of = [](const std::string& text) {
    return text.substr(0, std::min(text.find('\n'), logged_bytes));
  };
  // The node's log has a line of its own for a lost leader, a failed start, and a stop.
  const auto level =
    answer.reason == refusal_reason::unavailable ? net::level::info : net::level::warn;
  refusal_logs_.try_emplace(answer.reason, overload_log_interval)
    .first->second.log(level, "refusing HTTP requests with status 503",
                       {{"reason", refusal_reason_names.at(index)},
                        {"path", start_of(asked.path)},
                        {"answer", start_of(answer.body)}});
}

void server::pause_accepting() {
  incoming_->wait_for({});
  pause_->set(clock::now() + accept_pause);
}

void server::shake_hands() {
  const auto end = clock::now() + tls_slice;
  while (!handshakes_.empty() && clock::now() < end)
    with_connection(handshakes_.pop(), &connection::shake_hands);
  if (!handshakes_.empty())
    loop_.post([this] { shake_hands(); });
}

// -- open connections -----------------------------------------------------------------------------

void server::sweep() {
  const auto now = clock::now();
  // A request that is read here may close another connection.
  std::vector<std::pair<connection_id, void (connection::*)()>> steps;
  for (auto& [id, known] : clients_) {
    // After a reload each certificate is verified again, which may take several sweeps. Requests
    // and replies do not rely on this: they check for themselves.
    if ((options_.tls || options_.accounts) && clock::now() < now + tls_slice
        && !known.link.why_distrusted().empty())
      steps.emplace_back(id, &connection::close);
    else if (known.link.is_late(now))
      steps.emplace_back(id, &connection::on_deadline);
  }
  for (const auto& [id, step] : steps)
    with_connection(id, step);
  if (clients_.size() > least_connections) {
    count_descriptors();
    free_reserve();
  }
  if (!clients_.empty())
    sweeper_->set(clock::now() + sweep_interval);
}

void server::start_query(std::function<reply()> query, const responder& to) {
  std::erase_if(queries_, [](const auto& running) {
    return running.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
  });
  auto run = [query = std::move(query), to] {
    try {
      to.post(query());
    } catch (...) {
      to.post(report_exception());
    }
  };
  try {
    // Signals are the program's business: this thread has them blocked, so the new one has, too.
    if (queries_.size() < max_answers)
      return queries_.push_back(std::async(std::launch::async, std::move(run)));
  } catch (const std::system_error&) {
    // The process has no thread left.
  }
  to.send(refusal_at_limit(refusal_reason::queries,
                           "too many concurrent requests: try again in a second"));
}

responder::responder(server& owner, std::uint64_t connection_id)
    : server_(&owner), connection_id_(connection_id), tasks_(owner.loop_.tasks()) {}

void responder::send(reply answer) const {
  server_->with_connection(connection_id_,
                           [&answer](connection& link) { link.on_reply(std::move(answer)); });
}

void responder::post(reply answer) const {
  tasks_->post([*this, answer = std::move(answer)]() mutable { send(std::move(answer)); });
}

void responder::send_result_of(std::function<reply()> query) const {
  server_->start_query(std::move(query), *this);
}

void responder::on_hang_up(net::task action) const {
  if (!server_->clients_.contains(connection_id_))
    return action();
  server_->with_connection(connection_id_,
                           [&action](connection& link) { link.watch_hang_up(std::move(action)); });
}

void responder::on_gone(net::task action) const {
  if (!server_->clients_.contains(connection_id_))
    return action();
  server_->with_connection(connection_id_,
                           [&action](connection& link) { link.watch_gone(std::move(action)); });
}

bool responder::close_longest_idle() const {
  return server_->close_longest_idle();
}

void responder::count_refusal(const request& asked, const reply& answer) const {
  server_->count_refusal(asked, answer);
}

net::event_loop& responder::loop() const {
  return server_->loop_;
}

// -- the node stops -------------------------------------------------------------------------------

void server::finish_calls(clock::time_point end, bool exits) {
  const auto notice = std::min<clock::duration>(stop_notice, (end - clock::now()) / 4);
  const bool closes_port = exits && options_.keeps_alive;
  if (closes_port) {
    bool has_pools = false;
    run_on_loop([&] { has_pools = options_.room.keeps_any(); });
    if (has_pools)
      std::this_thread::sleep_for(notice); // Load balancers see that the node is unready.
    close_port();
  }
  run_on_loop([this] {
    options_.announces_close = true;
    options_.end_waits();
  });
  await_callers(clock::now() + notice);
  run_on_loop([&] {
    // Else new clients could keep the node for ever.
    if (!closes_port)
      options_.refuse_calls();
    for (const auto id : callers())
      with_connection(id, &connection::close_if_idle);
  });
  if (!await_callers(end))
    net::log(net::level::warn, "leaving before all calls over HTTP have their replies: give the "
                               "drain a longer grace period, or the calls a shorter timeout");
  run_on_loop(options_.end_calls);
}

void server::end_streams() {
  run_on_loop([this] {
    for (auto next = clients_.begin(); next != clients_.end();)
      with_connection((next++)->first, &connection::end_stream);
  });
}

void server::close_port() {
  // A close resets the connections in the kernel's queue, whose clients may have sent their calls.
  drop_new_connections(options_.listener.fd());
  std::this_thread::sleep_for(stop_step);
  run_on_loop([this] {
    for (int i = 0; i < SOMAXCONN && accept_one(); ++i) {
    }
    pause_.reset();
    incoming_.reset();
    options_.listener = {};
  });
}

bool server::await_callers(clock::time_point end) {
  for (;; std::this_thread::sleep_for(stop_step)) {
    bool are_done = false;
    run_on_loop([&] { are_done = callers().empty(); });
    if (are_done || clock::now() >= end)
      return are_done;
  }
}

auto server::callers() const -> std::vector<connection_id> {
  std::vector<connection_id> found;
  // While the port stays open, a new client gets its answer after the node has left.
  for (const auto& [id, known] : clients_)
    if (known.link.is_caller() || (!incoming_ && known.link.awaits_request()))
      found.push_back(id);
  return found;
}

void server::run_on_loop(const net::task& work) {
  const auto task = std::make_shared<std::packaged_task<void()>>(work);
  auto done = task->get_future();
  loop_.post([task] { (*task)(); });
  done.get();
}

} // namespace paxtor::http
