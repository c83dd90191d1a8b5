// The bytes of a connection to a node's HTTP server: head, target, query, percent-decoding, and
// the body of a call.

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "actors/http/server/call_route.hpp"
#include "actors/http/server/exchange.hpp"
#include "actors/http/server/request_body.hpp"
#include "actors/http/server/request_head.hpp"
#include "actors/http/server/request_reader.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "test/fuzz/fuzz.hpp"

namespace paxtor::fuzz {

namespace {

/// The head in `bytes` when they arrive `piece` at a time. Empty: the server waits for more.
std::string head_in(std::string_view bytes, std::size_t piece) {
  std::string head;
  for (std::size_t at = 0; at < bytes.size(); at += piece)
    if (http::collect_head(head, bytes.substr(at, piece)))
      return head;
  return {};
}

void check_refusal(const http::request_head& head) {
  require(((head.status >= 400 && head.status < 500) || head.status == 501)
            && !head.problem.empty(),
          "a refusal says why");
  const auto response =
    http::response_bytes(head.parsed, http::refusal(head.parsed, head.status, head.problem));
  const auto body = response.substr(response.find(http::head_end) + http::head_end.size());
  require(head.parsed.head_only ? body.empty() : nlohmann::json::accept(body),
          "a refusal is JSON, and has no body after HEAD");
  require(!head.parsed.is_call || nlohmann::json::parse(body).at("outcome") == "not_done",
          "a refused call says that it was not done");
}

void check_argument(std::string_view text) {
  const auto value = actors::parse_argument(text);
  if (!value) {
    const actors::json_result refusal{400, actors::call_outcome::not_done, value.why()};
    require(!value.why().empty() && nlohmann::json::accept(actors::json_line_of(refusal)),
            "the refusal of an argument says why, in JSON");
    return;
  }
  require(!nests_deeper(*value, actors::max_argument_depth), "the argument's depth is bounded");
  const auto answer = actors::json_line_of({200, actors::call_outcome::done, json_text(*value)});
  require(nlohmann::json::parse(answer).at("reply") == *value, "an echoed argument is the same");
}

/// `head` with the body in `bytes`, which arrive `piece` at a time. None: the server still waits.
std::optional<http::request_head> with_body(http::request_head head, std::string_view bytes,
                                            std::size_t piece) {
  http::body_reader body;
  bool is_over = body.collect(head, {});
  for (std::size_t at = 0; at < bytes.size() && !is_over; at += piece)
    is_over = body.collect(head, bytes.substr(at, piece));
  require(head.parsed.body.size() <= actors::max_json_bytes, "the body is bounded");
  return is_over ? std::optional{head} : std::nullopt;
}

bool is_same_body(const std::optional<http::request_head>& a,
                  const std::optional<http::request_head>& b) {
  return a && b
           ? a->parsed.body == b->parsed.body && a->status == b->status && a->problem == b->problem
           : !a && !b;
}

/// `rest` follows the head.
void check_body(const http::request_head& head, std::string_view rest) {
  require(head.body_bytes <= actors::max_json_bytes, "the announced length is bounded");
  const auto whole = with_body(head, rest, rest.size());
  require(is_same_body(whole, with_body(head, rest, 1 + rest.size() % 7)),
          "the body is the same in any pieces");
  if (!head.is_chunked)
    require(whole
              ? whole->parsed.body.size() == head.body_bytes && rest.starts_with(whole->parsed.body)
              : rest.size() < head.body_bytes,
            "the body is the announced bytes");
  if (!whole)
    return;
  require(is_same_body(whole, with_body(head, std::string{rest} + "1\r\nx\r\n0\r\n\r\n", 64)),
          "bytes behind the end change nothing");
  if (whole->status != 0)
    check_refusal(*whole);
  else
    require(is_utf8(whole->parsed.body), "an accepted body is UTF-8");
}

/// A client sends `data` in chunks, and gets what it would get with a length.
void check_chunks_round_trip(std::string_view data) {
  std::string chunks;
  for (auto rest = data; !rest.empty();) {
    const auto chunk = rest.substr(0, 1 + static_cast<unsigned char>(rest.front()) % 255U);
    chunks += to_hex(std::string(1, static_cast<char>(chunk.size())));
    chunks.append(chunk.size() % 2 == 0 ? "\r\n" : ";a=\"b\"\r\n").append(chunk).append("\r\n");
    rest.remove_prefix(chunk.size());
  }
  chunks += data.size() % 2 == 0 ? "0\r\n\r\n" : "0\r\nA: b\r\n\r\n";
  http::request_head chunked;
  chunked.is_chunked = true;
  http::request_head sized;
  sized.body_bytes = data.size();
  require(is_same_body(with_body(chunked, chunks, 64), with_body(sized, data, 64)),
          "a body is the same in chunks as with a length");
}

/// `rest` follows the head.
void check_call(const http::request_head& head, std::string_view rest) {
  check_body(head, rest);
  const auto call = http::read_call(head.parsed);
  require(call ? !call->key.empty() && call->timeout <= http::max_call_timeout
               : !call.why().empty(),
          "a call has a key and a bounded timeout, or its refusal says why");
  // Not only the announced part, so that a mutation need not mend the length too.
  check_argument(rest);
}

void check_connection(std::string_view bytes) {
  const auto text = head_in(bytes, bytes.size());
  require(text == head_in(bytes, 1 + bytes.size() % 7), "the head is the same in any pieces");
  require(text.size() <= http::max_head_bytes && bytes.starts_with(text), "the head is bounded");
  if (text.empty()) {
    // The answer to a late request needs its method.
    check_refusal(http::read_head(bytes));
    return;
  }
  const auto head = http::read_head(text);
  if (head.status != 0) {
    check_refusal(head);
    return;
  }
  ++taken;
  auto size = head.parsed.path.size();
  for (const auto& [name, value] : head.parsed.query)
    size += name.size() + value.size();
  require(size <= http::max_target_bytes, "the target is bounded");
  require((head.host + head.parsed.last_event_id).find_first_of("\r\n") == std::string::npos,
          "a header's value is one line");
  require(head.parsed.is_call == head.parsed.path.starts_with(http::call_prefix),
          "only calls take POST, and they take nothing else");
  if (head.parsed.is_call)
    check_call(head, bytes.substr(text.size()));
}

/// Each request of a connection, with status 0 unless it is refused.
using request_list = std::vector<std::pair<int, http::request>>;

/// The first piece has `cut` bytes, and each later one `piece`. The server refuses the host "x".
request_list requests_in(std::string_view bytes, std::size_t cut, std::size_t piece) {
  using event = http::request_reader::event;
  http::request_reader reader;
  request_list found;
  bool has_ended = false;
  for (auto size = cut; !bytes.empty(); size = piece) {
    auto received = bytes.substr(0, size);
    bytes.remove_prefix(received.size());
    for (auto next = reader.read(received); next != event::none; next = reader.read(received)) {
      require(!has_ended, "nothing is read after a refusal, or after the last request");
      const auto status = reader.head().status;
      if (next == event::request) {
        has_ended = !reader.head().keeps_alive;
        found.emplace_back(0, reader.take().parsed);
      } else if (next == event::refusal || reader.head().host == "x") {
        has_ended = true;
        found.emplace_back(next == event::refusal ? status : 421, reader.refuse());
      }
    }
  }
  return found;
}

void check_sequence(std::string_view bytes) {
  const auto whole = requests_in(bytes, bytes.size(), 1);
  const auto cut = std::hash<std::string_view>{}(bytes) % (bytes.size() + 1);
  require(whole == requests_in(bytes, 1, 1) && whole == requests_in(bytes, cut, bytes.size()),
          "the requests are the same wherever their bytes are cut");
  const auto call_with = [](const std::string& host, std::string_view body) {
    return "POST /api/v1/call/a/b/c HTTP/1.1\r\nContent-Type: application/json\r\nHost: " + host
           + "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + std::string{body};
  };
  const auto later = requests_in(call_with("a", "1").append(bytes), cut, 64);
  require(!later.empty() && std::equal(later.begin() + 1, later.end(), whole.begin(), whole.end()),
          "an open connection reads what a new one would");
  for (const auto* host : {"a", "x"})
    require(requests_in(call_with(host, bytes), cut, 64).size() == 1, "a body is never a request");
}

/// A client encodes only the bytes that would mean something else, and gets its text back.
void check_round_trip(std::string_view text) {
  std::string encoded;
  for (const char c : text) {
    const bool plain = static_cast<unsigned char>(c) > ' '
                       && std::string_view{"%&#+?\x7f"}.find(c) == std::string_view::npos;
    encoded += plain ? std::string(1, c) : "%" + to_hex(std::string(1, c));
  }
  // Below /x/ no text is the route of a call, which refuses a GET.
  const auto head =
    http::read_head("GET /x/" + encoded + "?prefix=" + encoded + " HTTP/1.1\r\nHost: a\r\n\r\n");
  const http::request wanted{"/x/" + std::string{text}, {{"prefix", std::string{text}}}, {}};
  require(head.status == 0 && head.parsed == wanted, "encoded text is decoded as it was");
}

} // namespace

} // namespace paxtor::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace paxtor;
  const std::string_view bytes{reinterpret_cast<const char*>(data), size};
  fuzz::check_connection(bytes);
  fuzz::check_sequence(bytes);
  // Inputs are shorter than the limits. A tilde stands for 2,000 of them.
  if (const auto at = bytes.find('~'); at != std::string_view::npos) {
    const auto run = std::min(bytes.find_first_not_of('~', at), bytes.size()) - at;
    fuzz::check_connection(
      std::string{bytes}.insert(at, 2000 * std::min<std::size_t>(run, 9), '~'));
  }
  fuzz::check_round_trip(bytes.substr(0, 64));
  fuzz::check_chunks_round_trip(bytes.substr(0, actors::max_json_bytes));
  return 0;
}
