#include "actors/durable/turn_tracer.hpp"

#include <algorithm>
#include <random>
#include <utility>

#include "actors/common/mistakes.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

std::optional<trace_span> span_sink::begin(const trace_context& parent, span_kind kind) {
  if (!parent.is_sampled())
    return std::nullopt;
  thread_local std::mt19937_64 random = [] {
    std::random_device device;
    std::seed_seq seed{device(), device(), device(), device()};
    return std::mt19937_64{seed};
  }();
  auto parent_id = parent.span_id();
  auto text = parent.traceparent();
  const auto id = std::uniform_int_distribution<std::uint64_t>{1}(random);
  text.replace(text.rfind('-') - parent_id.size(), parent_id.size(), hex_text(id));
  return trace_span{
    .context = trace_context{text}, .parent_span_id = std::move(parent_id), .kind = kind};
}

void span_sink::finish(trace_span ended) const {
  ended.type = type;
  ended.key = key;
  ended.node = node;
  ended.end = std::chrono::system_clock::now();
  ended.start = ended.end - (ended.waited + ended.mailbox + ended.handler + ended.save);
  // Otherwise an exporter that calls a singleton would make spans without end.
  const trace_scope untraced{{}};
  try {
    (*handler)(ended);
  } catch (...) {
    thread_local net::log_limiter failures;
    failures.log(net::level::warn, "the handler of on_span has thrown, so a span is lost",
                 {{"node", node}, {"why", text_of_exception()}});
  }
}

turn_tracer::run::run(turn_tracer& tracer, const trace_context& parent, span_kind kind,
                      std::optional<clock::time_point> queued)
    : tracer_(&tracer) {
  if (!parent)
    return;
  // Without a span of its own, it passes the parent on. So the trace has no gap.
  auto begun = tracer.sink_ ? span_sink::begin(parent, kind) : std::nullopt;
  tracer.of_turn_ = begun ? begun->context : parent;
  tracer.has_span_ = begun.has_value();
  scope_.emplace(tracer.of_turn_);
  if (!begun)
    return;
  const auto now = clock::now();
  begun->mailbox = now - queued.value_or(now);
  tracer.open_.push_back({std::move(*begun), now});
}

turn_tracer::run::~run() {
  if (!scope_ || !tracer_->has_span_)
    return;
  auto& last = tracer_->open_.back();
  const auto now = clock::now();
  last.content.handler = now - std::exchange(last.since, now);
}

turn_tracer::turn_tracer(const durable_start& start, const std::string& key) {
  if (start.on_span)
    sink_ =
      std::make_shared<const span_sink>(span_sink{start.on_span, start.type, key, start.node});
}

void turn_tracer::drop_span_of_turn() {
  if (std::exchange(has_span_, false))
    open_.pop_back();
}

void turn_tracer::on_saves(std::uint64_t awaited, std::uint64_t committed) {
  has_span_ = false;
  for (auto last = open_.rbegin(); last != open_.rend() && !last->save; ++last)
    last->save = awaited;
  const auto unsaved = std::ranges::find_if(
    open_, [committed](const open_span& open) { return open.save > committed; });
  std::for_each(open_.begin(), unsaved, [this](open_span& saved) { finish(saved); });
  open_.erase(open_.begin(), unsaved);
}

void turn_tracer::fail_all(const std::string& error) {
  has_span_ = false;
  for (auto& open : std::exchange(open_, {})) {
    if (open.content.error.empty() && !open.content.is_not_yet)
      open.content.error = error;
    finish(open);
  }
}

void turn_tracer::finish(open_span& ended) const {
  ended.content.save = clock::now() - ended.since;
  sink_->finish(std::move(ended.content));
}

} // namespace paxtor::actors
