#include "actors/common/type_meter.hpp"

#include <algorithm>
#include <atomic>
#include <numeric>

#include <paxtor/trace.hpp>

#include "actors/common/time_of_day.hpp"

namespace paxtor::actors {

std::uint64_t time_counts::total() const {
  return std::accumulate(buckets.begin(), buckets.end(), std::uint64_t{0});
}

time_counts& time_counts::operator+=(const time_counts& other) {
  for (std::size_t i = 0; i < std::min(buckets.size(), other.buckets.size()); ++i)
    buckets[i] += other.buckets[i];
  sum_ns += other.sum_ns;
  return *this;
}

time_counts& time_counts::operator-=(const time_counts& earlier) {
  for (std::size_t i = 0; i < std::min(buckets.size(), earlier.buckets.size()); ++i)
    buckets[i] -= earlier.buckets[i];
  sum_ns -= earlier.sum_ns;
  return *this;
}

type_counts& type_counts::operator-=(const type_counts& earlier) {
  requests -= earlier.requests;
  errors -= earlier.errors;
  saves -= earlier.saves;
  saved_bytes -= earlier.saved_bytes;
  starts -= earlier.starts;
  passivations -= earlier.passivations;
  refused_messages -= earlier.refused_messages;
  handler -= earlier.handler;
  reply -= earlier.reply;
  alarm_late -= earlier.alarm_late;
  return *this;
}

void type_meter::shared_times::add(std::chrono::nanoseconds time) {
  const auto* bound = std::ranges::lower_bound(type_time_bounds, time.count());
  buckets[static_cast<std::size_t>(bound - std::begin(type_time_bounds))].add();
  sum_ns.add(static_cast<std::uint64_t>(time.count()));
}

void type_meter::shared_times::add_to(time_counts& sum) const {
  for (std::size_t i = 0; i < buckets.size(); ++i)
    sum.buckets[i] += buckets[i].value();
  sum.sum_ns += sum_ns.value();
}

type_meter::shard& type_meter::own_shard() {
  static std::atomic<std::size_t> threads = 0;
  thread_local const std::size_t position = threads++ % shard_count;
  return shards_[position];
}

void type_meter::count_save(std::uint64_t bytes) {
  auto& counted = own_shard();
  counted.saves.add();
  counted.saved_bytes.add(bytes);
}

void type_meter::count_alarm(std::uint64_t due_ms, std::uint64_t now_ms) {
  // A few alarms that were set for 1970 would overflow the sum.
  constexpr std::uint64_t day_ms = 86'400'000;
  const auto late_ms = std::min(now_ms - std::min(due_ms, now_ms), day_ms);
  own_shard().alarm_late.add(std::chrono::milliseconds{static_cast<std::int64_t>(late_ms)});
}

void type_meter::record_slow(const std::string& key, std::string_view message,
                             const request_times& times) {
  if (!is_slow(times))
    return;
  const auto in_ms = [](std::chrono::nanoseconds time) {
    return static_cast<std::uint64_t>(std::chrono::round<std::chrono::milliseconds>(time).count());
  };
  const std::lock_guard guard{slow_mutex_};
  slow_.add({key, std::string{message}, in_ms(times.start), in_ms(times.mailbox),
             in_ms(times.handler), in_ms(times.save), time_of_day{}.now_ms(), 1,
             current_trace().traceparent()});
}

slow_log::period type_meter::end_slow_period() {
  const std::lock_guard guard{slow_mutex_};
  return slow_.end_period(time_of_day{}.now_ms());
}

std::vector<slow_request> type_meter::slow_requests() const {
  const std::lock_guard guard{slow_mutex_};
  return slow_.kept();
}

void type_meter::count_start() {
  starts_.add();
  running_.set(running_.value() + 1);
}

void type_meter::count_end(bool passivated) {
  passivations_.add(passivated ? 1 : 0);
  running_.set(running_.value() - 1);
}

type_counts type_meter::read() const {
  type_counts sum{.starts = starts_.value(), .passivations = passivations_.value()};
  for (const auto& counted : shards_) {
    sum.errors += counted.errors.value();
    sum.saves += counted.saves.value();
    sum.saved_bytes += counted.saved_bytes.value();
    counted.handler.add_to(sum.handler);
    counted.reply.add_to(sum.reply);
    counted.alarm_late.add_to(sum.alarm_late);
  }
  sum.refused_messages = refused_messages_.value();
  sum.requests = plain_requests_.value() + sum.handler.total();
  return sum;
}

} // namespace paxtor::actors
