#include "actors/http/server/call_route.hpp"

#include <string>
#include <utility>

#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

result<actors::json_request> read_call(request asked) {
  const auto path = asked.path.substr(call_prefix.size());
  const auto first_slash = path.find('/');
  const auto last_slash = path.rfind('/');
  const bool has_key_in_path = first_slash != last_slash;
  actors::json_request call{path.substr(0, first_slash), "", path.substr(last_slash + 1),
                            std::move(asked.body), std::move(asked.idempotency_key)};
  call.traceparent = std::move(asked.traceparent);
  if (has_key_in_path)
    call.key = path.substr(first_slash + 1, last_slash - first_slash - 1);
  for (const auto& [name, value] : asked.query) {
    if (name != "key" && name != "timeout")
      return problem{"there is no parameter '" + name + "' here: write key=, timeout=, or none"};
    if (asked.query.count(name) > 1)
      return problem{"the parameter '" + name + "' appears twice: keep one"};
    if (name == "key") {
      call.key = value;
      continue;
    }
    const auto timeout = parse_duration(value);
    if (!timeout || timeout->count() <= 0 || *timeout > max_call_timeout)
      return problem{"timeout must be a time from 1ms to " + duration_text(max_call_timeout)
                     + ", not '" + value + "'"};
    call.timeout = *timeout;
  }
  if (first_slash == std::string::npos || has_key_in_path == asked.query.contains("key")
      || call.type.empty() || call.key.empty() || call.call.empty())
    return problem{"write either " + std::string{call_prefix} + "TYPE/KEY/CALL or "
                   + std::string{call_prefix} + "TYPE/CALL?key=KEY, percent-encoded"};
  return call;
}

} // namespace paxtor::http
