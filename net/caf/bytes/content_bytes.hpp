#pragma once

#include <cstddef>

#include <caf/mailbox_element.hpp>

namespace paxtor::net {

/// Estimates the serialized size of a user's message. It runs the `inspect` of each element, but
/// only up to the first actor handle within that element: CAF keeps an actor that it has
/// serialized until that actor quits. An element that cannot be serialized counts as far as it can.
[[nodiscard]] std::size_t content_bytes(const caf::mailbox_element& element);

/// Whether all of the content can be measured, and has at most so many bytes.
[[nodiscard]] bool is_known_to_fit(const caf::mailbox_element& element, std::size_t bytes);

} // namespace paxtor::net
