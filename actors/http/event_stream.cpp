#include "actors/http/event_stream.hpp"

#include <algorithm>
#include <charconv>
#include <thread>
#include <utility>

#include <caf/scoped_actor.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/http/api.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

/// Between two questions, as cluster::watch has it.
constexpr std::chrono::milliseconds look_every{250};
/// The most that one answer has.
constexpr std::uint64_t events_at_once = 1000;

std::string id_line(std::uint64_t index, std::uint64_t part, std::uint64_t number) {
  return "id: " + std::to_string(index) + "." + std::to_string(part) + "." + std::to_string(number)
         + "\n";
}

void append_event(std::string& out, const std::string& kind, const nlohmann::json& what) {
  out += "event: " + kind + "\ndata: " + printable_json(json_text(what)) + "\n\n";
}

} // namespace

bool read_event_id(std::string_view text, event_options& out) {
  const auto* from = text.data();
  const auto* const end = from + text.size();
  std::size_t fields = 0;
  for (auto* to : {&out.after_index, &out.after_part, &out.after_number}) {
    const auto read = std::from_chars(from, end, *to);
    if (read.ec != std::errc{})
      return false;
    ++fields;
    if (read.ptr == end)
      return fields >= 2; // An older one had no number.
    if (*read.ptr != '.')
      return false;
    from = read.ptr + 1;
  }
  return false;
}

event_stream::event_stream(caf::actor_system& sys, cluster door, event_options from,
                           std::uint64_t latest, std::shared_ptr<void> place)
    : sys_(sys),
      door_(std::move(door)),
      behind_(std::move(from)),
      latest_(latest),
      place_(std::move(place)) {
  behind_.deadline = question_patience;
}

std::string event_stream::take(const event_list& news) {
  std::string result;
  if (news.missed > 0)
    append_event(result, "missed", {{"missed", news.missed}});
  // Without a place it begins with the latest events: at least one is asked for, to learn where
  // that is.
  const auto skipped = begun_ || behind_.after_index != 0 || latest_ > 0 ? 0 : news.events.size();
  for (auto i = skipped; i < news.events.size(); ++i) {
    const auto& one = news.events[i];
    result += id_line(one.index, one.part, one.number);
    append_event(result, to_string(one.kind), one);
  }
  behind_.after_index = news.next_index;
  behind_.after_part = news.next_part;
  behind_.after_number = news.next_number;
  return result;
}

bool event_stream::operator()(const writer& write) {
  if (!begun_)
    behind_.limit = behind_.after_index != 0 ? events_at_once : std::max<std::uint64_t>(latest_, 1);
  std::string text;
  auto goes_on = true;
  auto heard = false;
  {
    caf::scoped_actor self{sys_, true};
    door_.events(self, behind_)
      .receive(
        [&](const event_list& news) {
          text = take(news);
          heard = true;
        },
        [&](const caf::error& why) {
          // Without a leader just now: there will be one again.
          const auto code = code_of(why);
          goes_on = code == errc::timed_out || code == errc::overloaded;
        });
  }
  const auto now = clock::now();
  const bool beats = text.empty() && now - written_at_ >= heartbeat_every;
  if (written_at_ == clock::time_point{})
    text.insert(0, reconnect_advice);
  else if (beats)
    text = ":\n\n";
  // An id without data is no event. It lets a client resume although it has had none.
  if (heard && (!begun_ || beats) && behind_.after_index != 0)
    text += id_line(behind_.after_index, behind_.after_part, behind_.after_number) + "\n";
  if (heard) {
    begun_ = true;
    behind_.limit = events_at_once;
  }
  if (!write(text))
    return false;
  if (!text.empty())
    written_at_ = now;
  if (goes_on)
    std::this_thread::sleep_for(look_every);
  return goes_on;
}

} // namespace paxtor::http
