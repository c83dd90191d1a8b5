// Server-sent events: what happens, as it happens, and what happened while a client was away.

#include <string>
#include <vector>

#include "actors/http/routes/api.hpp"
#include "actors/http/routes/event_stream.hpp"
#include "test/actors/http/web.hpp"

namespace http_events_test {

using namespace test;
using nlohmann::json;

namespace {

struct told {
  std::string id;
  std::string kind;
  json what;
};

/// A browser's EventSource.
class stream {
public:
  stream(std::uint16_t port, const std::string& query = {}, const std::string& last = {})
      : line_(port) {
    (void)line_.say("GET /api/v1/events" + query + " HTTP/1.1\r\nHost: localhost\r\n"
                    + (last.empty() ? "" : "Last-Event-ID: " + last + "\r\n") + "\r\n");
    head = line_.hear("\r\n\r\n");
    if (head.starts_with("HTTP/1.1 200"))
      CHECK(line_.hear("\n\n").starts_with("retry: "));
  }

  /// The next event of this kind.
  told next(const std::string& kind) {
    const auto until = std::chrono::steady_clock::now() + patience;
    for (;;) {
      REQUIRE(std::chrono::steady_clock::now() < until);
      told one;
      const auto text = line_.hear("\n\n");
      REQUIRE_FALSE(text.empty());
      for (std::size_t at = 0; at < text.size();) {
        const auto end = text.find('\n', at);
        const auto row = text.substr(at, end - at);
        if (row.starts_with("id: "))
          one.id = row.substr(4);
        if (row.starts_with("event: "))
          one.kind = row.substr(7);
        if (row.starts_with("data: "))
          one.what = json::parse(row.substr(6));
        at = end + 1;
      }
      if (one.kind == kind)
        return one;
    }
  }

  /// The next block of lines, whatever it holds.
  std::string next_block() { return line_.hear("\n\n"); }

  std::string head;

private:
  line line_;
};

} // namespace

TEST_CASE("http, events: a lock as it is granted and freed, and from where a client was") {
  web_node a;
  stream now{a.port};
  CHECK(now.head.find("\r\nContent-Type: text/event-stream\r\n") != std::string::npos);
  std::string granted;
  {
    owner holder{a, "stock/42"};
    REQUIRE(holder.result().ok());
    const auto one = now.next("lock_granted");
    CHECK(one.what.at("key") == "stock/42");
    granted = one.id;
  }
  const auto freed = now.next("lock_freed");
  stream later{a.port, "", granted};
  CHECK(later.next("lock_freed").id == freed.id);
  stream before{a.port, "?latest=1000"};
  CHECK(before.next("lock_granted").id == granted);
  stream other{a.port, "?prefix=bread", granted};
  owner second{a, "stock/43"};
  REQUIRE(second.result().ok());
  owner third{a, "bread/1"};
  CHECK(other.next("lock_granted").what.at("key") == "bread/1");
}

TEST_CASE("http, events: a client that reconnects before its first event loses none") {
  web_node a;
  std::string position;
  {
    stream early{a.port};
    CHECK(early.head.find("\r\nX-Accel-Buffering: no\r\n") != std::string::npos);
    const auto block = early.next_block();
    REQUIRE(block.starts_with("id: "));
    position = block.substr(4, block.find('\n') - 4);
    CHECK(block == "id: " + position + "\n\n");
  }
  owner holder{a, "meanwhile"};
  REQUIRE(holder.result().ok());
  CHECK(stream{a.port, "", position}.next("lock_granted").what.at("key") == "meanwhile");
}

TEST_CASE("http, events: each event of a log entry with several comes once") {
  web_node a;
  stream now{a.port};
  owner all{a, paxtor::keys{std::vector<std::string>{"k1", "k2", "k3"}}};
  REQUIRE(all.result().ok());
  const std::vector<told> grants{now.next("lock_granted"), now.next("lock_granted"),
                                 now.next("lock_granted")};
  const auto entry = grants[0].id.substr(0, grants[0].id.find('.') + 1);
  REQUIRE(grants[2].id.starts_with(entry));
  // The stream has to ask again for this one, from the position behind the entry's last event.
  owner last{a, "last"};
  CHECK(now.next("lock_granted").what.at("key") == "last");
  stream resumed{a.port, "", grants[1].id};
  CHECK(resumed.next("lock_granted").id == grants[2].id);
  CHECK(resumed.next("lock_granted").what.at("key") == "last");
}

TEST_CASE("http, events: a client that was away for too long hears how much it has missed") {
  auto options = alone_with_http();
  options.history = "1MiB";
  web_node a{options};
  stream now{a.port};
  std::string first;
  const std::string long_name(3000, 'k');
  // Twice what is kept: each name is in a grant and in an end.
  for (int i = 0; i < 1000; ++i) {
    owner holder{a, long_name + std::to_string(i)};
    REQUIRE(holder.result().ok());
    if (first.empty())
      first = now.next("lock_granted").id;
  }
  stream later{a.port, "", first};
  CHECK(later.next("missed").what.at("missed").get<int>() > 100);
  CHECK(later.next("lock_freed").what.at("key").get<std::string>().starts_with(long_name));
}

TEST_CASE("http, events: streams are bounded, and a place is free when its client has gone") {
  web_node a;
  std::vector<std::unique_ptr<stream>> all;
  for (int i = 0; i < paxtor::http::max_streams; ++i)
    all.push_back(std::make_unique<stream>(a.port));
  CHECK(stream{a.port}.head.starts_with("HTTP/1.1 503"));
  // An EventSource would never come back after a 503.
  const auto refused = get(a.port, "/api/v1/events", "Accept: text/event-stream\r\n");
  CHECK(refused.status == 200);
  CHECK(refused.header("Content-Type") == "text/event-stream");
  CHECK(refused.body.starts_with("retry: 2000\n\nevent: unavailable\ndata: {\"error\":"));
  CHECK(refused.body.ends_with("}\n\n"));
  CHECK(get(a.port, "/readyz").status == 200);
  for (const std::string id : {"x", "7.1", "7.1.2.3"})
    CHECK(get(a.port, "/api/v1/events", "Last-Event-ID: " + id + "\r\n").status == 400);
  all.clear();
  CHECK(eventually([&] { return stream{a.port}.head.starts_with("HTTP/1.1 200"); }));
}

TEST_CASE("http, events: the end of a node ends its streams") {
  auto a = std::make_unique<web_node>();
  const stream open{a->port};
  const auto since = std::chrono::steady_clock::now();
  a.reset();
  CHECK(std::chrono::steady_clock::now() - since < 10s);
}

} // namespace http_events_test
