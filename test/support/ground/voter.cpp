#include "test/support/ground/voter.hpp"

#include <algorithm>
#include <iterator>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/session/voter/replay.hpp"

namespace paxtor::ground {

namespace {

using paxos::role;

template <class T>
void append(std::vector<T>& to, std::vector<T>&& from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
}

/// What an applier may do in one turn, when that is drawn: enough for a few commands.
constexpr std::uint64_t little_effort = 4;

} // namespace

voter::voter(const paxos::recovered& state, const paxos::configuration& initial,
             const paxos::timing& times, const paxos::limits& bounds,
             const session::lease_options& leases, generator random, time_point now,
             std::size_t effect_bytes, turns how, registry::cell_storage cells)
    : self_(state.self),
      now_(now),
      how_(std::move(how)),
      cells_(std::move(cells)),
      acceptor_(state, bounds),
      leader_(state, initial, times, bounds, leases, random, now),
      applier_(state, initial, times, bounds, now, effect_bytes, cells_) {
  for (auto one : {role::proposer, role::acceptor, role::learner})
    turn(one);
}

void voter::put(role to, voter_id from, const paxos::message& message) {
  box_of(to).push_back([this, to, from, message] {
    if (to == role::acceptor)
      acceptor_.step(from, message);
    else if (to == role::proposer)
      leader_.step(now_, from, message);
    else
      applier_.step(now_, from, message);
  });
}

void voter::step(time_point now, const paxos::envelope& message) {
  now_ = std::max(now_, now);
  // As the actors do with a frame that is not for them.
  if (message.to == self_ && is_foreign(self_, message.from, message.what)
      && message.to_role <= role::learner)
    put(message.to_role, message.from, message.what);
}

void voter::step(time_point now, const session::node_frame& frame,
                 const session::certificate_identity& certificate) {
  now_ = std::max(now_, now);
  box_of(role::proposer).push_back([this, frame, certificate] {
    leader_.step(now_, frame, certificate);
  });
}

void voter::step(time_point now, node_id from, session::node_message message) {
  step(now, session::node_frame{{}, from, {}, std::move(message)});
}

void voter::tick(time_point now, std::uint64_t unix_ms) {
  now_ = std::max(now_, now);
  make_snapshot();
  box_of(role::proposer).push_back([this, unix_ms] { leader_.tick(now_, unix_ms); });
  box_of(role::learner).push_back([this, unix_ms] { applier_.tick(now_, unix_ms); });
}

void voter::persisted(time_point now, write_id id) {
  now_ = std::max(now_, now);
  while (!writing_.empty() && writing_.begin()->first <= id) {
    const auto [whose, own] = writing_.begin()->second;
    writing_.erase(writing_.begin());
    if (whose == role::acceptor) {
      // On the storage actor's thread, beside whatever the acceptor's own does.
      acceptor_.persisted(own);
      route(acceptor_.take_released());
    } else {
      box_of(whose).push_back([this, own = own] { applier_.persisted(own); });
    }
  }
}

void voter::write_cells(time_point now) {
  now_ = std::max(now_, now);
  if (!cell_writer_->step())
    return;
  cell_writer_.reset();
  box_of(role::learner).push_back([this] { applier_.cells_written(now_); });
}

void voter::read_cells(time_point now) {
  now_ = std::max(now_, now);
  auto out = session::read_cells(cells_, cell_reads_.front());
  cell_reads_.pop_front();
  route(std::move(out.send));
  append(out_.to_nodes, std::move(out.to_nodes));
  if (out.ticket != 0)
    box_of(role::proposer).push_back([this, ticket = out.ticket] { leader_.prefetched(ticket); });
}

void voter::introduce(std::string name, std::string address) {
  leader_.introduce(std::move(name), std::move(address));
}

void voter::ask_of(const std::vector<voter_id>& voters) {
  leader_.ask_of(voters);
  applier_.ask_of(voters);
}

void voter::retire(time_point now) {
  now_ = std::max(now_, now);
  leader_.retire(now_);
  turn_of_leader();
}

void voter::release_log_news() {
  holds_log_news_ = false;
  for (const auto& news : std::exchange(held_log_news_, {}))
    tell_leader(news);
}

voter_output voter::take_output() {
  run();
  return std::exchange(out_, {});
}

bool voter::busy() const {
  return std::any_of(boxes_.begin(), boxes_.end(), [](const auto& box) { return !box.empty(); });
}

void voter::run() {
  while (const auto role = next()) {
    turn(*role);
    if (how_.order && how_.order->chance(how_.late_percent))
      return;
  }
}

std::optional<role> voter::next() {
  std::vector<role> waiting;
  for (auto one : {role::proposer, role::acceptor, role::learner})
    if (!box_of(one).empty())
      waiting.push_back(one);
  if (waiting.empty())
    return std::nullopt;
  return waiting[how_.order ? how_.order->below(waiting.size()) : 0];
}

void voter::turn(role role) {
  auto& box = box_of(role);
  auto inputs = box.size();
  if (how_.order && inputs > 1)
    inputs = how_.order->between(1, inputs);
  for (; inputs > 0; --inputs) {
    const auto take = std::move(box.front());
    box.pop_front();
    take();
  }
  switch (role) {
    case role::acceptor:
      return turn_of_acceptor();
    case role::proposer:
      return turn_of_leader();
    case role::learner:
      return turn_of_applier();
  }
}

void voter::turn_of_acceptor() {
  auto out = acceptor_.take_output();
  write(role::acceptor, std::move(out.writes));
  route(std::move(out.send));
}

void voter::turn_of_leader() {
  auto out = leader_.take_output();
  for (auto& news : out.news) {
    // Decoded commands cause no output, so they need no turn of their own.
    session::leader_news commands;
    commands.proposed = std::exchange(news.proposed, nullptr);
    applier_.hear(commands);
    if (!news.empty())
      box_of(role::learner).push_back([this, news = std::move(news)] { applier_.hear(news); });
  }
  route(std::move(out.send));
  append(out_.to_nodes, std::move(out.to_nodes));
  append(out_.to_voters, std::move(out.to_voters));
  append(out_.relays, std::move(out.relays));
  cell_reads_.insert(cell_reads_.end(), out.read_cells.begin(), out.read_cells.end());
}

void voter::turn_of_applier() {
  const bool sparing = how_.order && how_.order->chance(10);
  for (;;) {
    auto out = applier_.take_output(sparing ? little_effort : session::applier::no_limit);
    if (out.empty()) {
      if (out.more)
        box_of(role::learner).push_back([] {});
      return;
    }
    route(std::move(out.send));
    write(role::learner, std::move(out.writes));
    if (!out.notes.empty())
      box_of(role::proposer).push_back([this, notes = std::move(out.notes)] {
        leader_.applied(now_, notes);
      });
    append(out_.to_nodes, std::move(out.to_nodes));
    append(out_.events, std::move(out.past.events));
    for (const auto& probe : out.probes)
      applier_.on_probed(now_, {probe.session, {}});
    for (auto& question : out.past.questions)
      out_.to_nodes.push_back(
        {question.node, session::read_answer{question.id, registry::encode(question.known)}});
    if (out.news)
      tell_leader(*out.news);
    cell_reads_.insert(cell_reads_.end(), out.read_cells.begin(), out.read_cells.end());
    if (out.write_cells) {
      make_snapshot(); // One thread does both, in order.
      cell_writer_.emplace(cells_, std::move(*out.write_cells));
    }
    if (out.want_snapshot) {
      making_ = std::move(out.want_snapshot);
      expected_.reset();
      // In one turn more may have been decided behind it.
      if (applied() == making_->last)
        expected_ = machine().snapshot_image();
    }
  }
}

void voter::tell_leader(const session::log_news& news) {
  if (holds_log_news_)
    held_log_news_.push_back(news);
  else
    box_of(role::proposer).push_back([this, news] { leader_.log_is(news); });
}

void voter::route(std::vector<paxos::outgoing> all) {
  for (auto& message : all) {
    if (std::erase(message.to, self_) > 0)
      put(message.to_role, self_, message.what);
    if (message.to.empty())
      continue;
    PAXTOR_CHECK("L1", !is_local(message.what));
    out_.send.push_back(std::move(message));
  }
}

void voter::write(role role, std::vector<paxos::write> all) {
  for (auto& one : all) {
    last_write_ = last_write_.next();
    writing_[last_write_] = {role, one.id};
    one.id = last_write_;
    out_.writes.push_back(std::move(one));
  }
}

void voter::make_snapshot() {
  if (!making_)
    return;
  const auto task = *std::exchange(making_, std::nullopt);
  auto made = session::make_image(task, {}, cells_);
  PAXTOR_CHECK("I50", made && (!expected_ || *made == *expected_));
  expected_.reset();
  box_of(role::learner).push_back([this, upto = task.upto, image = std::move(*made)] {
    applier_.snapshot_made(upto, image);
  });
}

} // namespace paxtor::ground
