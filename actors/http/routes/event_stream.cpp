#include "actors/http/routes/event_stream.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/http/routes/api.hpp"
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
  for (auto* to : {&out.after_index, &out.after_part, &out.after_number}) {
    const auto read = std::from_chars(from, end, *to);
    if (read.ec != std::errc{})
      return false;
    if (read.ptr == end)
      return to == &out.after_number;
    if (*read.ptr != '.')
      return false;
    from = read.ptr + 1;
  }
  return false;
}

event_stream::event_stream(responder client, cluster door, event_options from,
                           std::uint64_t latest, std::shared_ptr<void> place)
    : client_(std::move(client)),
      requests_(client_.loop(), std::move(door)),
      pause_(client_.loop(), [this] { ask(); }),
      behind_(std::move(from)),
      latest_(latest),
      place_(std::move(place)) {
  behind_.deadline = question_patience;
  client_.post({.type = "text/event-stream", .has_more = true});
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

void event_stream::next() {
  if (written_at_ == clock::time_point{})
    ask();
  else
    pause_.set(clock::now() + look_every);
}

void event_stream::ask() {
  if (!begun_)
    behind_.limit = behind_.after_index != 0 ? events_at_once : std::max<std::uint64_t>(latest_, 1);
  requests_.ask<event_list>(detail::events_call(behind_),
                            [this](const auto& news) { on_events(news); });
}

void event_stream::on_events(const caf::expected<event_list>& news) {
  const bool heard = static_cast<bool>(news);
  auto text = heard ? take(*news) : "";
  // Without a leader just now: there will be one again.
  const auto code = heard ? errc::none : code_of(news.error());
  const bool goes_on = heard || code == errc::timed_out || code == errc::overloaded;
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
  if (!text.empty())
    written_at_ = now;
  client_.post({.body = std::move(text), .has_more = goes_on});
}

} // namespace paxtor::http
