#pragma once

/// \file
/// Splits the bytes of one connection into requests. Pure.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "actors/http/server/request_body.hpp"
#include "actors/http/server/request_head.hpp"

namespace paxtor::http {

/// R15: only a call that was read to its end can be followed by another request. After a refusal,
/// a proxy and this node might not agree where the body ends, so all further bytes are dropped.
class request_reader {
public:
  enum class event : std::uint8_t {
    /// All bytes are used up.
    none,
    /// The head is valid. The caller may `refuse` it before the body is read.
    head,
    /// The request is complete. The caller must `take` it.
    request,
    /// `head().status` says why.
    refusal,
  };

  /// Removes bytes from the front of `received` until something happens. A request without a body
  /// needs no more bytes, so call it again after `event::head`.
  [[nodiscard]] event read(std::string_view& received);

  [[nodiscard]] const request_head& head() const { return head_; }
  /// REQUIRES: the last event was `request`.
  [[nodiscard]] request_head take();
  /// Ends the request that has begun, and all reading. Returns what is known of the request.
  [[nodiscard]] request refuse();

  /// Line ends before a request do not count.
  [[nodiscard]] bool has_begun() const { return !text_.empty(); }
  [[nodiscard]] std::size_t body_bytes() const { return head_.parsed.body.size(); }
  /// Tells a late client how to complete its request.
  [[nodiscard]] const char* advice() const;

private:
  enum class part : std::uint8_t { head, body, none };

  [[nodiscard]] event on_refusal();

  part next_ = part::head;
  std::string text_;
  request_head head_;
  body_reader body_;
};

} // namespace paxtor::http
