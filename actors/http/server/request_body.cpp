#include "actors/http/server/request_body.hpp"

#include <charconv>
#include <system_error>
#include <utility>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

constexpr std::string_view chunk_line_end = "\r\n";
constexpr std::string_view chunk_size_digits = "0123456789abcdefABCDEF";
constexpr const char* bad_chunk_size =
  "a chunk does not begin with a line that has its size in hexadecimal digits: encode the body in "
  "chunks, or send 'Content-Length' in place of 'Transfer-Encoding'";

void refuse_body(request_head& head, int status, std::string problem) {
  head.status = status;
  head.problem = std::move(problem);
}

/// `text` follows the size of a chunk. A proxy may take the end of the line for a part of a quoted
/// string that is still open.
bool are_chunk_extensions(std::string_view text) {
  bool is_quoted = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"')
      is_quoted = !is_quoted;
    else if (text[at] == '\\' && is_quoted)
      ++at;
  }
  return !is_quoted && !has_control(text)
         && (trimmed(text).empty() || trimmed(text).starts_with(';'));
}

/// Only the bytes decide. Clients name the wrong charset for UTF-8, or send 'Content-Encoding:
/// UTF-8', and a charset means nothing for JSON (RFC 8259, 11).
void check_body_encoding(request_head& head) {
  const auto& body = head.parsed.body;
  const auto first_nul = body.find('\0');
  if (first_nul == std::string::npos && is_utf8(body))
    return;
  if (head.has_content_encoding || body.starts_with("\x1f\x8b"))
    refuse_body(head, 415,
                "a compressed body is not supported: send plain JSON in UTF-8, without "
                "'Content-Encoding'");
  // JSON begins with an ASCII character, or with a byte order mark.
  else if (first_nul < 2 || body.starts_with("\xff\xfe") || body.starts_with("\xfe\xff"))
    refuse_body(head, 415, "the body looks like UTF-16 or UTF-32: encode it as UTF-8");
  else if (!is_utf8(body))
    refuse_body(head, 415, "the body is not valid UTF-8: encode it as UTF-8, the only charset");
}

} // namespace

bool body_reader::collect(request_head& head, std::string_view received) {
  auto& body = head.parsed.body;
  if (head.is_chunked) {
    collect_chunks(head, received);
  } else {
    const auto data = received.substr(0, head.body_bytes - body.size());
    body.append(data);
    received.remove_prefix(data.size());
  }
  unread_ = received.size();
  if (head.status != 0)
    return true;
  if (head.is_chunked ? next_ != part::none : body.size() < head.body_bytes)
    return false;
  check_body_encoding(head);
  return true;
}

void body_reader::collect_chunks(request_head& head, std::string_view& received) {
  while (!received.empty() && next_ != part::none && head.status == 0) {
    if (next_ != part::data) {
      add_framing(head, received.front());
      received.remove_prefix(1);
      continue;
    }
    const auto data = received.substr(0, chunk_bytes_left_);
    head.parsed.body.append(data);
    received.remove_prefix(data.size());
    chunk_bytes_left_ -= data.size();
    if (chunk_bytes_left_ == 0)
      next_ = part::data_end;
  }
}

void body_reader::add_framing(request_head& head, char byte) {
  if (++framing_bytes_ > max_chunk_framing_bytes)
    return refuse_body(head, 413,
                       "the sizes, extensions and trailers of the chunks are longer than "
                         + std::to_string(max_chunk_framing_bytes) + " bytes: send fewer");
  if (line_.size() == max_chunk_line_bytes)
    return refuse_body(head, 413,
                       "a trailer or the first line of a chunk is longer than "
                         + std::to_string(max_chunk_line_bytes) + " bytes: send a shorter one");
  // These faults are refused at their first byte, because the line may never end.
  const bool follows_cr = line_.ends_with('\r');
  line_ += byte;
  if (next_ == part::data_end && !chunk_line_end.starts_with(line_))
    return refuse_body(head, 400,
                       "a chunk does not end with CRLF where its size says: count its bytes, and "
                       "write the number in hexadecimal digits");
  if (next_ == part::size_line && line_.size() == 1
      && chunk_size_digits.find(byte) == std::string_view::npos)
    return refuse_body(head, 400, bad_chunk_size);
  if (follows_cr != (byte == '\n'))
    return refuse_body(head, 400, "a line of the chunked body has CR or LF alone: send CRLF");
  if (byte != '\n')
    return;
  const auto line = std::string_view{line_}.substr(0, line_.size() - chunk_line_end.size());
  if (next_ == part::size_line)
    read_size_line(head, line);
  else if (next_ == part::trailer)
    read_trailer(head, line);
  else
    next_ = part::size_line;
  line_.clear();
}

void body_reader::read_size_line(request_head& head, std::string_view line) {
  const auto digits = line.substr(0, line.find_first_not_of(chunk_size_digits));
  if (!are_chunk_extensions(line.substr(digits.size())))
    return refuse_body(head, 400, bad_chunk_size);
  const auto size =
    std::from_chars(digits.data(), digits.data() + digits.size(), chunk_bytes_left_, 16);
  if (size.ec != std::errc{}
      || chunk_bytes_left_ > actors::max_json_bytes - head.parsed.body.size())
    return refuse_body(head, 413, describe_long_body());
  next_ = chunk_bytes_left_ == 0 ? part::trailer : part::data;
}

void body_reader::read_trailer(request_head& head, std::string_view line) {
  if (line.empty()) {
    next_ = part::none;
    return;
  }
  const auto name = header_name(line);
  if (name.empty())
    refuse_body(head, 400, "a trailer is not of the form 'Name: value'");
  // The caller believes that a repeat is safe.
  else if (name == "idempotency-key")
    refuse_body(head, 400, "'Idempotency-Key' is a trailer: send it as a header");
}

} // namespace paxtor::http
