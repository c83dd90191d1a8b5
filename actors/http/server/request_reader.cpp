#include "actors/http/server/request_reader.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::http {

auto request_reader::read(std::string_view& received) -> event {
  auto bytes = std::exchange(received, {});
  // RFC 9112, 2.2. Scripts end a body with a line end that 'Content-Length' does not count.
  if (!has_begun())
    bytes.remove_prefix(std::min(bytes.find_first_not_of("\r\n"), bytes.size()));
  if (const auto before = text_.size(); next_ == part::head && collect_head(text_, bytes)) {
    received = bytes.substr(text_.size() - before);
    head_ = read_head(text_);
    body_ = {};
    next_ = part::body;
    return head_.status == 0 ? event::head : on_refusal();
  }
  if (next_ != part::body || !body_.collect(head_, bytes))
    return event::none;
  received = bytes.substr(bytes.size() - body_.unread());
  return head_.status == 0 ? event::request : on_refusal();
}

auto request_reader::on_refusal() -> event {
  next_ = canary("REFUSED_BODY_IS_READ") ? part::head : part::none;
  text_.clear();
  return event::refusal;
}

request_head request_reader::take() {
  next_ = head_.keeps_alive ? part::head : part::none;
  text_.clear();
  return std::exchange(head_, {});
}

request request_reader::refuse() {
  auto known = next_ == part::head ? read_head(text_).parsed : std::exchange(head_.parsed, {});
  (void)on_refusal();
  return known;
}

const char* request_reader::advice() const {
  if (next_ == part::head)
    return "end the headers with an empty line";
  return head_.is_chunked ? "end the body with a chunk of size 0"
                          : "send all bytes of its 'Content-Length'";
}

} // namespace paxtor::http
