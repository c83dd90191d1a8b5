#include "net/links/connector.hpp"

#include <algorithm>
#include <fstream>
#include <utility>

#include "libpaxtor/base/text.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

namespace {

/// Renewals, revocations and changes of a group count also in a cluster to which nobody comes.
constexpr std::chrono::seconds check_links_every{1};
/// Thousands of links take a second to verify, and handshakes must go on meanwhile.
constexpr std::chrono::milliseconds longest_recheck{100};

/// Once the node is away, its port may go to any program that calls somebody.
void warn_of_port(std::uint16_t port) {
  std::ifstream range{"/proc/sys/net/ipv4/ip_local_port_range"};
  range.imbue(std::locale::classic());
  unsigned first = 0;
  unsigned last = 0;
  if (range >> first >> last && port >= first && port <= last)
    log(level::warn,
        "port " + std::to_string(port) + " is in this host's ephemeral port range ("
          + std::to_string(first) + " to " + std::to_string(last)
          + "): another program may take it while this node is down; choose a port outside the "
            "range, or reserve it (sysctl net.ipv4.ip_local_reserved_ports)");
}

std::chrono::sys_seconds time_of_day() {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

} // namespace

connector::connector(std::uint64_t self, std::unique_ptr<certificates> tls, events callbacks,
                     screened peers)
    : self_(self),
      tls_(std::move(tls)),
      events_(std::move(callbacks)),
      screened_(tls_ ? screened::nobody : peers),
      random_(self) {
  if (screened_ == screened::callers_and_callees)
    accounts_.emplace();
  if (tls_ && events_.certificate_is) {
    events_.certificate_is(tls_->state());
    loop_.post([this] {
      link_check_.emplace(loop_, [this] { check_links(); });
      link_check_->set(timer::clock::now());
    });
  }
  loop_.start("paxtor.connect");
}

void connector::stop() {
  loop_.stop([this] {
    listener_.reset();
    dialers_.clear();
    link_check_.reset();
    accounts_.reset();
  });
}

tls_context connector::context() {
  std::string news;
  auto result = tls_->context(news);
  if (!news.empty())
    log(level::warn, news);
  return result;
}

connection_ptr connector::watch(connection_ptr link) {
  if (!link)
    return link;
  if (tls_ && link_check_) {
    watched_.push_back({link, link_end_time(time_of_day(), link->expires(), random_.next())});
  } else if (screened_ == screened::callers_and_callees
             || (screened_ == screened::callers && link->peer() != 0)) {
    const auto peer =
      link->with_descriptor([this](int fd) { return accounts_->owner_of_peer(fd); });
    // A peer that has closed its socket has no account any more, and its last frames still count.
    if (peer.found != socket_owner::status::known || account_gate::is_root_or_own(peer.uid))
      return link;
    if (!link_check_) {
      link_check_.emplace(loop_, [this] { check_links(); });
      link_check_->set(timer::clock::now() + check_links_every);
    }
    watched_.push_back({.link = link, .peer = peer});
  }
  return link;
}

void connector::check_links() {
  const auto current = tls_ ? context() : tls_context{};
  if (tls_)
    events_.certificate_is(tls_->state());
  const auto until = timer::clock::now() + longest_recheck;
  std::erase_if(watched_, [&](const watched_link& watched) {
    return timer::clock::now() < until ? end_if_distrusted(watched, current)
                                       : watched.link.expired();
  });
  const auto now = timer::clock::now();
  link_check_->set(now >= until ? now + longest_recheck : now + check_links_every);
}

bool connector::end_if_distrusted(const watched_link& watched, const tls_context& current) {
  const auto link = watched.link.lock();
  if (!link)
    return true;
  if (!tls_) {
    if (accounts_->admits(watched.peer))
      return false;
    const auto why = "it " + account_gate::describe_refusal(watched.peer);
    log(level::warn, "ending a link whose account is no longer admitted", {{"why", why}});
    link->cut(why);
    return true;
  }
  const auto why = link->recheck(current);
  if (why.empty() && time_of_day() < watched.ends)
    return false;
  const auto names = join_text(link->names().value_or(std::vector<std::string>{}), ",");
  if (why.empty())
    log(level::info, "ending a link whose certificate expires", {{"names", names}});
  else
    log(level::warn, "ending a link whose certificate is no longer trusted",
        {{"why", why}, {"names", names}});
  // Without a reason, the hub spares the wire until the peer has had time to link again.
  link->cut(why);
  return true;
}

handshake::securing connector::securing() {
  if (!tls_)
    return nullptr;
  return [this](int fd, bool accepted) { return make_tls_session(context().get(), fd, accepted); };
}

bool connector::listen(const endpoint& where, std::atomic<std::uint16_t>& port, std::string& why) {
  std::uint16_t got = 0;
  auto socket = open_listener(where, got, why);
  if (socket.fd() < 0)
    return false;
  port = got;
  bound_to_ = to_string(local_address(socket.fd()));
  if (where.port != 0)
    warn_of_port(where.port);
  if (screened_ == screened::callers && !accounts_)
    accounts_.emplace();
  // A task must be copyable.
  const auto both =
    std::make_shared<std::pair<channel, channel>>(std::move(socket), listener::open_reserve());
  loop_.post([this, both] {
    listener::events callbacks{std::bind_front(&connector::judge, this), events_.accepted,
                               events_.turned_away};
    if (accounts_)
      callbacks.screen = std::bind_front(&connector::screen, this);
    listener_.emplace(loop_, std::move(both->first), std::move(both->second), securing(),
                      std::move(callbacks));
  });
  return true;
}

void connector::dial(call wanted, std::function<void(dial_result)> done) {
  loop_.post(
    [this, wanted = std::move(wanted), done = std::move(done)] { start_dialer(wanted, done); });
}

void connector::start_dialer(const call& wanted, const std::function<void(dial_result)>& done) {
  const auto place = dialers_.emplace(dialers_.end());
  const dial_options options{to_string(wanted.where), wanted.preamble, wanted.caller,
                             wanted.timeout, securing()};
  const auto on_dialed = [this, place, done, where = options.where](dial_result result) {
    dialers_.erase(place);
    if (screened_ == screened::callers_and_callees && result.socket.fd() >= 0
        && screen(result.socket.fd(), where, result.why) != welcome) {
      result.socket = {};
      result.is_denied = !result.why.empty();
      if (!result.is_denied)
        result.why = where + " closed the connection: no hello";
    }
    done(std::move(result));
  };
  auto& made = place->emplace(loop_, options, on_dialed);
  look_up_apart(wanted.where, [made = &made, tasks = loop_.tasks(), resolved = wanted.resolved,
                               first = wanted.first_address](addresses found) {
    if (auto& all = found.all; !all.empty())
      std::ranges::rotate(all, all.begin() + static_cast<std::ptrdiff_t>(first % all.size()));
    // The resolver may answer after `stop`: then the queue drops the task.
    tasks->post([made, found, resolved] {
      if (resolved)
        resolved(found);
      made->start(found);
    });
  });
}

char connector::judge(std::string_view what, std::uint64_t caller, std::string& why) const {
  // With none it would pass for a connection that this node has made.
  if (caller == 0) {
    why = "a peer sent no node id";
    return unknown;
  }
  if (what == guardian_preamble && !guardians_) {
    why = "a guardian connected, but this node is not a voter";
    return no_voter;
  }
  if (what == guardian_preamble && caller > most_guardian_id) {
    why = "a guardian connected with the id of a node";
    return unknown;
  }
  if (what == node_preamble && caller == self_)
    return ourselves;
  // It may come before its ticket: then it comes again.
  return what == users_preamble && !events_.is_expected(caller) ? unknown : welcome;
}

char connector::screen(int fd, const std::string& where, std::string& why) {
  const auto peer = accounts_->owner_of_peer(fd);
  if (accounts_->admits(peer))
    return welcome;
  // A caller that has given up is no news.
  if (peer.found != socket_owner::status::closed)
    why = where + " " + account_gate::describe_refusal(peer);
  return peer.found == socket_owner::status::known ? other_account : unknown_account;
}

} // namespace paxtor::net
