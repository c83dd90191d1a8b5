#include "actors/http/routes/api.hpp"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include <caf/scoped_actor.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/admin.hpp>
#include <paxtor/error.hpp>

#include "actors/common/typed_time.hpp"
#include "actors/http/routes/change_stream.hpp"
#include "actors/http/routes/event_stream.hpp"
#include "actors/http/routes/json_caller.hpp"
#include "actors/http/routes/key_lists.hpp"
#include "actors/http/routes/state_view.hpp"
#include "actors/node/cluster_activity.hpp"
#include "actors/node/cluster_report.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

using nlohmann::json;

/// Edges of one answer, and pages that are looked at for them.
constexpr std::size_t max_edges = 1000;
constexpr int max_pages = 20;
/// One request for the largest keys reads no further page once it has read so many keys.
constexpr std::size_t max_keys_weighed = 10'000;

reply shown(const json& what) {
  return {200, "application/json", printable_json(json_text(what)) + "\n"};
}

/// Counts a stream until the last copy of the result is gone. Null: `most` are open.
std::shared_ptr<void> take_stream_place(const std::shared_ptr<std::atomic<int>>& open, int most) {
  const std::shared_ptr<void> place{open.get(), [open](void*) { --*open; }};
  return open->fetch_add(1) < most ? place : nullptr;
}

reply refusal_of(const caf::error& why) {
  const auto code = code_of(why);
  if (code == errc::timed_out)
    return refusal(
      504, "no leader answered in time: check /readyz, and that a majority of the voters is up");
  // An agent that has ended.
  if (code == errc::none)
    return refusal(503, "this node has left the cluster: ask another node");
  return refusal(status_of(code), describe(why));
}

/// What is wrong with the names of the parameters; empty: nothing.
std::string fault_of(const request& what, const std::vector<std::string>& known) {
  for (const auto& [name, value] : what.query) {
    if (std::find(known.begin(), known.end(), name) == known.end())
      return "there is no parameter '" + name + "' here"
             + (known.empty() ? std::string{}
                              : ": write " + join_text(known, "=, ") + "=, or none");
    if (what.query.count(name) > 1)
      return "the parameter '" + name + "' appears twice: keep one";
  }
  return {};
}

std::string parameter(const request& what, const std::string& name) {
  const auto found = what.query.find(name);
  return found == what.query.end() ? std::string{} : found->second;
}

/// What is wrong with it; empty: nothing. Without the parameter `out` stays what it is.
std::string read_number(const request& from, const std::string& name, std::uint64_t& out) {
  const auto text = parameter(from, name);
  const auto* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, out);
  if (text.empty() || (read.ec == std::errc{} && read.ptr == end && out > 0 && out <= 1000))
    return {};
  return name + " must be a number from 1 to 1000, not '" + text + "'";
}

std::string read_page(const request& from, list_options& out) {
  out.prefix = parameter(from, "prefix");
  out.node = parameter(from, "node");
  out.after = parameter(from, "after");
  out.deadline = question_patience;
  out.type = parameter(from, "type");
  out.tag = parameter(from, "tag");
  for (const auto& [name, flag] :
       {std::pair{"waited", &out.waited}, {"warnings", &out.warnings}, {"values", &out.values}}) {
    const auto text = parameter(from, name);
    *flag = text == "1";
    if (!text.empty() && text != "0" && text != "1")
      return std::string{name} + " must be 1 or 0, not '" + text + "'";
  }
  return read_number(from, "limit", out.limit);
}

/// What is wrong with the parameter `kind`; empty: nothing.
std::string read_state_kind(const request& from, state_kind& out) {
  const auto typed = parameter(from, "kind");
  out = typed == "lock" ? state_kind::lock : state_kind::singleton;
  if (!typed.empty() && typed != "singleton" && typed != "lock")
    return "kind must be singleton or lock, not '" + typed + "'";
  return {};
}

json cursor_or_null(const std::string& next) {
  return next.empty() ? json(nullptr) : json(next);
}

json owner_in(const json& holder) {
  json result;
  for (const auto* field : {"session", "actor", "node", "node_id", "note"})
    result[field] = holder.at(field);
  return result;
}

/// Who waits for whom for this lock. False: some are not listed.
bool add_edges(const lock_report& from, json& edges) {
  const json lock = from;
  const auto& waiting = lock.at("waiting");
  // While nobody holds it, it is kept for the first.
  const auto& holder = lock.at("holder").is_null() ? waiting.at(0) : lock.at("holder");
  const auto holders = lock.value("shared_by", json::array({holder}));
  for (const auto& one : waiting) {
    for (const auto& awaited : holders) {
      if (edges.size() >= max_edges)
        return false;
      if (&one != &holder)
        edges.push_back(
          {{"waiter", owner_in(one)}, {"holder", owner_in(awaited)}, {"key", lock.at("key")}});
    }
  }
  return from.waiting_count == waiting.size() && from.shared_count == from.shared_by.size();
}

} // namespace

int status_of(errc code) {
  switch (code) {
    case errc::invalid:
      return 400;
    case errc::forbidden:
      return 403;
    case errc::timed_out:
      return 504;
    case errc::not_joined:
    case errc::overloaded:
      return 503;
    default:
      return 500;
  }
}

api::api(caf::actor_system& sys, cluster door, std::string cluster_name)
    : sys_(sys), door_(std::move(door)), cluster_name_(std::move(cluster_name)) {}

template <class Answer>
reply api::within_limit(const Answer& answer) {
  if (!questions_.try_acquire())
    return refusal_at_limit(refusal_reason::queries,
                            "the limit of " + std::to_string(max_questions)
                              + " concurrent cluster queries is reached: try again");
  const std::shared_ptr<void> place{nullptr, [this](void*) { questions_.release(); }};
  return answer();
}

template <class X, class Question, class Show>
reply api::ask(const Question& question, const Show& show) {
  return within_limit([&] {
    reply result;
    // Not counted: an actor system that ends does not wait for it.
    caf::scoped_actor self{sys_, true};
    question(self).receive([&](const X& answer) { result = show(answer); },
                           [&](const caf::error& why) { result = refusal_of(why); });
    return result;
  });
}

template <class X, class Question>
reply api::ask(const Question& question) {
  return ask<X>(question, [](const X& answer) { return shown(json(answer)); });
}

const api::route api::routes[] = {
  {"cluster", "", "", &api::at_a_glance},
  {"members", "", "", &api::members},
  {"calls", "", "", &api::calls},
  {"locks", "", "prefix node waited after limit", &api::locks},
  {"names", "", "prefix node after limit", &api::names},
  {"types", "", "", &api::types},
  {"entries", "BUCKET", "bucket prefix after limit", &api::entries},
  {"buckets", "", "prefix after limit", &api::buckets},
  {"states", "", "kind prefix after limit type tag warnings values", &api::states},
  {"state", "KEY", "key kind", &api::state},
  {"changes", "", "type prefix key after", &api::changes},
  {"search", "", "prefix after limit", &api::search},
  {"largest", "", "kind prefix after limit type", &api::largest},
  {"why", "KEY", "key", &api::why},
  {"history", "KEY", "key since", &api::history},
  {"graph", "", "", &api::graph},
  {"events", "", "prefix latest", &api::events},
};

reply api::answer(std::string_view path, const request& what) {
  const auto slash = std::min(path.find('/'), path.size());
  const std::string rest{path.substr(std::min(slash + 1, path.size()))};
  std::vector<std::string> pages;
  for (const auto& one : routes) {
    pages.push_back(std::string{one.name} + (one.rest.empty() ? "" : "/") + std::string{one.rest});
    if (one.name != path.substr(0, slash) || (one.rest.empty() && slash < path.size()))
      continue;
    const auto parameters = split(one.parameters, ' ');
    if (const auto fault = fault_of(what, parameters); !fault.empty())
      return refusal(400, fault);
    if (one.rest.empty())
      return (this->*one.answer)(rest, what);
    // Proxies merge the slashes of a path, and resolve its dots. They leave the query alone.
    const auto in_query = parameter(what, parameters.front());
    if (rest.empty() == in_query.empty())
      return refusal(400, "which " + std::string{one.rest} + "? write either /api/v1/"
                            + pages.back() + " or /api/v1/" + std::string{one.name} + "?"
                            + parameters.front() + "=" + std::string{one.rest}
                            + ", percent-encoded");
    return (this->*one.answer)(rest + in_query, what);
  }
  return refusal(404,
                 "there is no such route under /api/v1/; the routes are " + join_text(pages, ", "));
}

reply api::calls(const std::string&, const request&) {
  return within_limit([this] {
    const auto offers = actors::list_offered_calls(sys_, door_, question_patience);
    if (!offers)
      return refusal_of(offers.error());
    auto calls = json::array();
    for (const auto& offer : *offers)
      calls.push_back(actors::json_of_offer(offer));
    return shown({{"calls", std::move(calls)}});
  });
}

reply api::locks(const std::string&, const request& what) {
  list_options page;
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  return ask<lock_list>([&](auto& self) { return door_.list_locks(self, page); });
}

reply api::names(const std::string&, const request& what) {
  list_options page;
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  return ask<name_list>([&](auto& self) { return door_.list_names(self, page); });
}

reply api::types(const std::string&, const request&) {
  member_list nodes;
  auto listed = ask<member_list>(
    [&](auto& self) { return door_.members(self, {.deadline = question_patience}); },
    [&](const member_list& all) {
      nodes = all;
      return reply{};
    });
  // Outside `ask`, so that a silent host does not use up the places of other questions.
  return listed.status == 200 ? shown(json(actors::gather_activity(door_, nodes))) : listed;
}

reply api::entries(const std::string& bucket, const request& what) {
  list_options page;
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  return ask<entry_list>([&](auto& self) { return door_.list_entries(self, bucket, page); });
}

reply api::buckets(const std::string&, const request& what) {
  list_options page;
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  return ask<bucket_list>([&](auto& self) { return door_.list_buckets(self, page); });
}

reply api::states(const std::string&, const request& what) {
  list_options page;
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  state_kind kind{};
  if (const auto fault = read_state_kind(what, kind); !fault.empty())
    return refusal(400, fault);
  return ask<state_list>([&](auto& self) { return door_.list_states(self, kind, page); });
}

// access_rules decides who may read values.
reply api::state(const std::string& key, const request& what) {
  state_kind kind{};
  if (const auto fault = read_state_kind(what, kind); !fault.empty())
    return refusal(400, fault);
  const admin reader{door_};
  return ask<std::optional<stored_state>>(
    [&](auto& self) {
      return reader.get_state(self, kind, key::from_user(key), {.deadline = question_patience});
    },
    [kind](const std::optional<stored_state>& found) {
      return found ? shown(view_of_state(*found))
                   : refusal(404, "no " + to_string(kind) + " with this key has a saved state");
    });
}

reply api::changes(const std::string&, const request& what) {
  follow_options which{parameter(what, "type"), parameter(what, "prefix")};
  if (what.query.contains("key"))
    which.key = key::from_user(parameter(what, "key"));
  which.after = what.last_event_id.empty() ? parameter(what, "after") : what.last_event_id;
  const auto place = take_stream_place(feeds_, max_open_feeds);
  if (!place)
    return refusal_at_limit(
      refusal_reason::streams,
      "too many concurrent requests: " + std::to_string(max_open_feeds)
        + " readers of changes is the limit; try again in a second, or ask another node");
  return {.stream = [this, which, streams = what.wants_events, place](const responder& client) {
    return std::make_unique<change_stream>(client, sys_, door_, which, streams, place);
  }};
}

// Each list is a range of keys, so the cost does not depend on how many keys there are.
reply api::search(const std::string&, const request& what) {
  list_options page;
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  reply failure;
  const auto fetch = [&]<class Answer>(Answer& out, const auto& question) {
    if (failure.status == 200)
      failure = ask<Answer>(question, [&out](const Answer& answer) {
        out = answer;
        return reply{};
      });
  };
  lock_list found_locks;
  name_list found_names;
  std::vector<state_list> saved;
  fetch(found_locks, [&](auto& self) { return door_.list_locks(self, page); });
  fetch(found_names, [&](auto& self) { return door_.list_names(self, page); });
  for (const auto kind : {state_kind::singleton, state_kind::lock})
    fetch(saved.emplace_back(), [&](auto& self) { return door_.list_states(self, kind, page); });
  if (failure.status != 200)
    return failure;
  const auto merged = merge_key_pages(found_locks, found_names, saved, page.limit);
  return shown({{"keys", merged.locks}, {"next", cursor_or_null(merged.next)}});
}

// No index has the sizes, because each save would pay for it. So the client goes on at its pace.
reply api::largest(const std::string&, const request& what) {
  list_options page{.limit = 10};
  if (const auto fault = read_page(what, page); !fault.empty())
    return refusal(400, fault);
  state_kind kind{};
  if (const auto fault = read_state_kind(what, kind); !fault.empty())
    return refusal(400, fault);
  const auto wanted = std::exchange(page.limit, 1000);
  std::vector<stored_state> found;
  std::size_t weighed = 0;
  for (int i = 0; i < max_pages && weighed < max_keys_weighed; ++i) {
    auto one = ask<state_list>([&](auto& self) { return door_.list_states(self, kind, page); },
                               [&](const state_list& listed) {
                                 keep_largest(found, listed, wanted);
                                 weighed += listed.states.size();
                                 page.after = listed.next;
                                 return reply{};
                               });
    if (one.status != 200)
      return one;
    if (page.after.empty())
      break;
  }
  return shown({{"states", found}, {"read", weighed}, {"next", cursor_or_null(page.after)}});
}

reply api::why(const std::string& key, const request&) {
  return ask<lock_report>([&](auto& self) {
    return door_.why(self, key::from_user(key), {.deadline = question_patience});
  });
}

reply api::history(const std::string& key, const request& what) {
  std::optional<wall_time> since;
  if (const auto text = parameter(what, "since"); !text.empty()) {
    const auto now =
      std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
    // The client's time zone is not known here.
    const auto time = actors::parse_past_time(text, now, actors::missing_zone::refused);
    if (!time)
      return refusal(400, "since: " + time.why());
    since = *time;
  }
  return ask<key_history>([&](auto& self) {
    return door_.history(self, key::from_user(key),
                         {.since = since, .deadline = question_patience});
  });
}

reply api::events(const std::string&, const request& what) {
  event_options from;
  from.prefix = parameter(what, "prefix");
  if (!what.last_event_id.empty() && !read_event_id(what.last_event_id, from))
    return refusal(400, "Last-Event-ID must be an event id such as 1042.0.7, not '"
                          + what.last_event_id + "'");
  std::uint64_t latest = 0;
  if (const auto fault = read_number(what, "latest", latest); !fault.empty())
    return refusal(400, fault);
  const auto place = take_stream_place(streams_, max_streams);
  if (!place)
    return refusal_at_limit(
      refusal_reason::streams,
      std::to_string(max_streams)
        + " event streams are open, which is the limit: close one, or ask another node");
  return {.stream = [this, from, latest, place](const responder& client) {
    return std::make_unique<event_stream>(client, door_, from, latest, place);
  }};
}

reply api::at_a_glance(const std::string&, const request&) {
  return within_limit([this] {
    const auto report = actors::ask_status(sys_, door_, cluster_name_, {question_patience});
    return report ? shown(*report) : refusal_of(report.error());
  });
}

reply api::once_voters_are_stored(const reply& yes) {
  if (!voters_stored_)
    (void)ask<voter_set>(
      // Probes wait for a second by default.
      [this](auto& self) {
        return door_.voters(self, {.deadline = std::chrono::milliseconds{800}});
      },
      [&](const voter_set& now) {
        if (now.is_stored())
          voters_stored_ = true;
        return yes;
      });
  return voters_stored_
           ? yes
           : refusal(503, "no leader has confirmed yet that a majority has stored the voter set: "
                          "do not restart another voter; see 'paxtor members'");
}

reply api::members(const std::string&, const request&) {
  return within_limit([this] {
    const auto report = actors::ask_members(sys_, door_, {question_patience});
    return report ? shown(*report) : refusal_of(report.error());
  });
}

reply api::graph(const std::string&, const request&) {
  json result{{"edges", json::array()}, {"more", false}};
  list_options page;
  page.waited = true;
  page.limit = 1000;
  page.deadline = question_patience;
  for (int i = 0; i < max_pages; ++i) {
    auto one = ask<lock_list>([&](auto& self) { return door_.list_locks(self, page); },
                              [&](const lock_list& found) {
                                for (const auto& lock : found.locks)
                                  if (!lock.waiting.empty() && !add_edges(lock, result["edges"]))
                                    result["more"] = true;
                                page.after = found.next;
                                return reply{};
                              });
    if (one.status != 200)
      return one;
    if (page.after.empty())
      return shown(result);
  }
  result["more"] = true;
  return shown(result);
}

} // namespace paxtor::http
