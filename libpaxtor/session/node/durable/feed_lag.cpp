#include "libpaxtor/session/node/durable/feed_lag.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "libpaxtor/registry/reports.hpp"

namespace paxtor::session {

std::string feed_lag::on_page(const change_list& page, time_point received, time_point applied) {
  if (page.current)
    return std::exchange(*this, {}).has_reported_ ? "is current again" : "";
  behind_since_ = behind_since_.value_or(received);
  if (!period_)
    period_ = period{received, page.behind};
  period_->applying += applied - received;
  std::map<std::string_view, std::size_t> by_key;
  for (const auto& change : page.changes) {
    const auto bytes = change.key.size() + change.row.size() + change.value.size();
    by_key[change.key] += bytes;
    period_->bytes += bytes;
  }
  if (const auto most = std::ranges::max_element(by_key, {}, [](auto& key) { return key.second; });
      most != by_key.end())
    period_->leading_keys[std::string{most->first}] += most->second;
  if (applied - period_->began < (has_reported_ ? lag_report_interval : first_lag_report))
    return {};
  has_reported_ = true;
  auto report = describe(*period_, page, applied - *behind_since_, applied);
  period_ = period{applied, page.behind};
  return report;
}

std::string feed_lag::describe(const period& pages, const change_list& last, duration lag,
                               time_point now) {
  using std::to_string;
  const auto seconds_in = [](duration time) {
    return static_cast<std::size_t>(std::chrono::floor<std::chrono::seconds>(time).count());
  };
  const auto length = now - pages.began;
  auto text = "has not been current for " + to_string(seconds_in(lag)) + " s";
  if (last.behind != 0)
    text += (last.behind < pages.behind_at_start ? ", and catches up: " : ", and falls behind: ")
            + to_string(last.behind) + " log entries are left";
  text += ". It gets " + to_string(pages.bytes / seconds_in(length) / 1000) + " kB/s of changes";
  for (const auto& [key, bytes] : pages.leading_keys)
    if (bytes > pages.bytes / 2)
      text += ", mostly of the key " + registry::brief(key);
  const auto percent = pages.applying * 100 / length;
  if (percent >= 50)
    return text + ". Writing them takes " + to_string(percent)
           + " % of the time: check its disk, your indexes and triggers, and other writers";
  return text + ". Waiting for the leader takes " + to_string(100 - percent)
         + " % of the time: check the network, and the leader's load";
}

} // namespace paxtor::session
