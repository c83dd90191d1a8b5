#include "test/sim/feed_readers.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/session/durable/feed_changes.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

constexpr std::size_t most_checkpoints = 4;

bool can_follow(process& home) {
  return home.alive() && home.cluster().valid() && !home.node().leaving();
}

} // namespace

void feed_readers::start() {
  for (auto left = random_.between(2, 4); left > 0; --left)
    readers_.push_back({.name = "reader " + std::to_string(readers_.size()),
                        .random = random_.fork(),
                        .filter = draw_filter(),
                        .pace = random_.chance(50) ? 200us : draw(random_, 1ms, all_.how.ttl / 8),
                        .pause_percent = random_.chance(50) ? 0 : random_.between(1, 10),
                        .move_percent = random_.chance(40) ? 0 : random_.between(5, 50)});
  for (auto& who : readers_)
    look_later(who);
  all_.followed = [this](const session::followed& news) {
    const auto who = std::ranges::find(readers_, news.follower, &reader::follower);
    if (who != readers_.end())
      news.page ? on_page(*who, news) : on_error(*who, news);
  };
}

registry::feed_filter feed_readers::draw_filter() {
  registry::feed_filter filter;
  const auto number = random_.below(all_.how.names);
  if (random_.chance(30))
    filter.type = random_.chance(50) ? "t0" : "t1";
  if (random_.chance(25))
    filter.prefix = random_.chance(50) ? "s" : "s" + std::to_string(number);
  if (random_.chance(25))
    filter.key = singleton_name(number).text();
  return filter;
}

std::vector<process*> feed_readers::nodes_with_feeds() const {
  auto nodes = all_.where.processes;
  std::erase_if(nodes, [](process* home) { return !can_follow(*home); });
  return nodes;
}

bool feed_readers::has_node(const reader& who) {
  return who.home != nullptr && who.home->life() == who.life && can_follow(*who.home);
}

void feed_readers::look_later(reader& who) {
  all_.events.after(draw_around(who.random, all_.how.ttl / 4), [this, &who] {
    if (!has_node(who) || (!all_.calm && who.random.chance(who.move_percent)))
      move(who);
    look_later(who);
  });
}

void feed_readers::move(reader& who) {
  if (has_node(who))
    who.home->later(0us, [&node = who.home->node(), follower = who.follower] {
      node.use(
        [&](session::agent&, time_point now) { node.core().followers().stop(now, follower); });
    });
  who.home = nullptr;
  who.follower = ++last_follower_;
  who.costs = {};
  who.is_current = false;
  const auto nodes = nodes_with_feeds();
  if (nodes.empty())
    return;
  who.home = nodes[who.random.below(nodes.size())];
  who.life = who.home->life();
  if (const auto pick = who.random.below(100); pick < 10)
    who.replica = {};
  else if (pick < 40 && !who.checkpoints.empty())
    who.replica = who.checkpoints[who.random.below(who.checkpoints.size())];
  const auto cursor = session::read_cursor(who.replica.cursor, who.filter);
  if (!cursor)
    return all_.judge.hear(wrong("feed cursor", who.name + " is told: " + cursor.why()));
  who.request = {who.filter, *cursor,
                 who.random.chance(30)   ? 0
                 : who.random.chance(50) ? who.random.between(1, 500)
                                         : who.random.between(500, 10'000)};
  all_.note(who.follower, who.name + " follows type '" + who.filter.type + "', prefix '"
                            + who.filter.prefix + "', key '" + who.filter.key + "' at "
                            + who.home->name() + " since " + to_string(cursor->position.since));
  ask_later(who, true);
}

void feed_readers::ask_later(reader& who, bool is_new_query) {
  const auto delay = all_.calm ? 0us
                     : who.random.chance(who.pause_percent)
                       ? draw(who.random, 0us, all_.how.ttl * 2)
                       : draw_around(who.random, who.pace);
  who.home->later(delay, [this, &who, follower = who.follower, is_new_query] {
    if (who.follower != follower || !has_node(who))
      return;
    if (is_new_query)
      who.oldest = all_.feed.heard_of(who.home->cluster());
    auto& node = who.home->node();
    node.use([&](session::agent&, time_point now) {
      node.core().followers().next(now, follower, who.request);
    });
  });
}

void feed_readers::on_error(reader& who, const session::followed& news) {
  all_.note(who.follower, who.name + " is told: " + news.detail);
  who.is_current = false;
  if (news.code == errc::invalid)
    all_.judge.hear(wrong("feed cursor", who.name + " is refused: " + news.detail));
  if (!all_.calm && who.random.chance(who.move_percent))
    move(who);
  else
    ask_later(who, false);
}

void feed_readers::on_page(reader& who, const session::followed& news) {
  const change_list page{session::changes_of(*news.page),
                         session::cursor_text(news.cursor, who.filter), news.page->current,
                         news.page->next.since.value};
  all_.note(page.changes.size(), who.name + " gets " + std::to_string(page.changes.size())
                                   + " changes" + (news.page->reset ? " with a reset" : "")
                                   + (page.current ? ", current at " : ", since ")
                                   + std::to_string(page.index));
  count(page);
  const auto& log = who.home->record().log;
  auto bad = all_.feed.received(who.home->cluster(), who.filter, page, who.oldest, who.replica);
  // A new leader may not remember what the last saves have changed.
  if (who.costs.since < log.last_epoch_entry())
    who.costs = {};
  if (!bad)
    bad = all_.feed_costs.received(who.home->cluster(), who.filter, *news.page, who.costs);
  if (page.index > log.last().value)
    bad = wrong("current feed", "is at entry " + std::to_string(page.index) + ", not yet chosen");
  if (bad)
    bad->what = who.name + " at " + who.home->name() + " " + bad->what;
  all_.judge.hear(std::move(bad));
  who.is_current = page.current;
  if (who.random.chance(page.current ? 5 : 15)) {
    who.checkpoints.resize(std::min(who.checkpoints.size() + 1, most_checkpoints));
    who.checkpoints[who.random.below(who.checkpoints.size())] = who.replica;
  }
  ask_later(who, true);
}

void feed_readers::count(const change_list& page) {
  auto& counts = all_.counts;
  ++counts.feed_pages;
  counts.feed_moments += page.current ? 1 : 0;
  for (const auto& change : page.changes) {
    counts.feed_resets += change.kind == change_kind::reset ? 1 : 0;
    counts.feed_erases += change.kind == change_kind::erase ? 1 : 0;
    counts.feed_clears += change.kind == change_kind::clear ? 1 : 0;
    counts.feed_spills += change.kind == change_kind::singleton && !change.replaces_rows ? 1 : 0;
  }
}

std::string feed_readers::missing() const {
  const auto& cluster = all_.clusters.current();
  if (nodes_with_feeds().empty())
    return {};
  for (const auto& who : readers_) {
    if (!has_node(who) || !who.is_current || who.home->cluster() != cluster.id)
      return who.name + " does not become current";
    if (const auto text =
          all_.feed.difference(cluster.id, who.filter, cluster.log.last(), who.replica);
        !text.empty())
      return who.name + " is out of date, and " + text;
  }
  return {};
}

} // namespace paxtor::sim
