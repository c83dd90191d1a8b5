#pragma once

/// \file
/// Requests that count once.

#include <cstdint>
#include <string>

#include <caf/config.hpp>
#ifndef CAF_VERSION_MAJOR
#include <caf/meta/type_name.hpp>
#endif

#include <paxtor/message_type.hpp>

namespace paxtor {

/// An idempotency key. As the first element of a message to a durable singleton, it makes the
/// message count once: a later message with the same key gets the first one's reply, and no handler
/// runs. The key is saved together with the handler's changes, and is remembered for
/// `durable_options::remember`. A different message with the same key is refused as `invalid`.
///
/// A handler need not name it. One that does takes no message without a key.
struct once {
  /// 1 to 256 bytes.
  std::string key;
  /// Optional, in ms since 1970. The key is remembered at least until then, and
  /// from then on the message is refused as `timed_out`. `cluster::request_once` sets it.
  std::uint64_t expires_ms = 0;
};

template <class Inspector>
auto inspect(Inspector& archive, once& value) {
#ifdef CAF_VERSION_MAJOR
  return archive.object(value).fields(archive.field("key", value.key),
                                      archive.field("expires_ms", value.expires_ms));
#else
  return archive(caf::meta::type_name("once"), value.key, value.expires_ms);
#endif
}

} // namespace paxtor

#ifdef CAF_VERSION_MAJOR
PAXTOR_TYPE_NUMBER(paxtor::once)
#endif
