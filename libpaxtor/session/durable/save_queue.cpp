#include "libpaxtor/session/durable/save_queue.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

constexpr const char* session_is_over = "its node has lost its session, or has left";

} // namespace

void save_queue::save(time_point now, local_actor_id instance, registry::save command) {
  job added{command.key, command.grant, command.key.text().size(), instance};
  for (const auto& [name, bytes] : command.parts)
    added.bytes += name.size() + bytes.size();
  added.command = std::move(command);
  saving_.try_emplace({added.grant, added.name});
  saves_.waiting.push_back(std::move(added));
  tick(now);
}

void save_queue::load(time_point now, const term& name, token grant, std::uint64_t bytes) {
  job added{name, grant, std::min<std::size_t>(bytes, 2 * registry::max_cell_bytes)};
  const auto under_way = saving_.find({grant, name});
  if (under_way != saving_.end() && !canary("RESTART_BEFORE_SAVE"))
    under_way->second = std::move(added);
  else
    loads_.waiting.push_back(std::move(added));
  tick(now);
}

void save_queue::tick(time_point now) {
  if (paused_until_ && (now >= *paused_until_ || !agent_.session().valid()))
    paused_until_.reset();
  if (paused_until_)
    return;
  advance(now, saves_);
  advance(now, loads_);
}

void save_queue::advance(time_point now, lane& jobs) {
  for (; !jobs.waiting.empty(); jobs.waiting.pop_front()) {
    auto& next = jobs.waiting.front();
    // The agent would keep it for the next session, which begins only when this singleton has
    // ended (I21).
    if (!agent_.session().valid()) {
      fail(next, errc::ownership_lost, session_is_over);
      continue;
    }
    if (!jobs.open.empty()
        && (jobs.open.size() >= limits_.requests || jobs.open_bytes + next.bytes > limits_.bytes))
      return;
    if (!agent_.has_room()) {
      paused_until_ = now + limits_.retry;
      return;
    }
    const auto id = next.command
                      ? agent_.submit(now, std::move(*next.command), std::nullopt)
                      : agent_.ask(now,
                                   registry::query_state{state_kind::singleton, next.name,
                                                         next.pages.next_part, limits_.page_bytes},
                                   std::nullopt);
    jobs.open_bytes += next.bytes;
    jobs.open.emplace(id, std::move(next));
  }
}

auto save_queue::take_open(request_id id) -> std::optional<job> {
  for (auto* jobs : {&saves_, &loads_}) {
    if (auto found = jobs->open.extract(id)) {
      jobs->open_bytes -= found.mapped().bytes;
      return std::move(found.mapped());
    }
  }
  return std::nullopt;
}

bool save_queue::on_failed(time_point now, const failed& outcome) {
  auto ended = take_open(outcome.id);
  if (!ended)
    return false;
  fail(*ended, outcome.code, outcome.detail);
  tick(now);
  return true;
}

bool save_queue::on_replied(time_point now, const replied& outcome) {
  auto ended = take_open(outcome.id);
  if (!ended)
    return false;
  if (ended->command) {
    finish_save(*ended, {ended->instance, index{std::get<save_report>(*outcome.what).version}});
  } else {
    on_page(std::move(*ended), std::get<std::optional<stored_state>>(*outcome.what));
  }
  tick(now);
  return true;
}

void save_queue::on_page(job load, const std::optional<stored_state>& page) {
  auto& pages = load.pages;
  if (pages.next_part.empty())
    pages = page.value_or(stored_state{});
  else if (!registry::append_page(pages, page))
    return fail(load, errc::ownership_lost, "another instance has changed it");
  if (!pages.next_part.empty())
    // Behind the others, so that a large singleton holds up no small ones.
    loads_.waiting.push_back(std::move(load));
  else if (page && registry::counted_size(pages) != pages.bytes)
    fail(load, errc::invalid, "a part is missing on the leader's disk; move the leader");
  else
    output_.emplace_back(load_result{load.name, load.grant, registry::cell_of(pages)});
}

void save_queue::on_session_down(time_point now) {
  // Each of them then fails through `on_failed`.
  for (const auto* jobs : {&saves_, &loads_})
    for (const auto& [id, open] : jobs->open)
      agent_.cancel(now, id);
  tick(now);
}

void save_queue::fail(const job& ended, errc code, std::string detail) {
  if (code == errc::timed_out) // Nothing has a deadline, so it was cancelled.
    detail = session_is_over;
  if (ended.command)
    finish_save(ended, {ended.instance, {}, code, std::move(detail)});
  else
    output_.emplace_back(
      load_result{ended.name, ended.grant, {}, "its state cannot be loaded: " + detail});
}

void save_queue::finish_save(const job& ended, save_result outcome) {
  output_.emplace_back(std::move(outcome));
  if (auto entry = saving_.extract({ended.grant, ended.name}))
    if (auto& waiting = entry.mapped())
      loads_.waiting.push_back(std::move(*waiting));
}

bool save_queue::empty() const {
  return saving_.empty() && saves_.waiting.empty() && saves_.open.empty() && loads_.waiting.empty()
         && loads_.open.empty();
}

} // namespace paxtor::session
