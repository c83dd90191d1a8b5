#pragma once

/// \file
/// How a request to the cluster can fail, and what the caller should do.

#include <cstdint>
#include <string>

#include <caf/error.hpp>
#include <caf/fwd.hpp>

#include <paxtor/errc.hpp>

#ifdef CAF_VERSION_MAJOR
#include <string_view>

#include <caf/default_enum_inspect.hpp>
#include <caf/is_error_code_enum.hpp>
#include <paxtor/message_type.hpp>
#endif

namespace paxtor {

/// A short name such as "timed_out".
[[nodiscard]] std::string to_string(errc code);

} // namespace paxtor

#ifdef CAF_VERSION_MAJOR
namespace paxtor {

bool from_string(std::string_view name, errc& code);
bool from_integer(std::uint8_t number, errc& code);
bool inspect(auto& archive, errc& code) {
  return caf::default_enum_inspect(archive, code);
}

} // namespace paxtor

CAF_ERROR_CODE_ENUM(paxtor::errc)
PAXTOR_TYPE_NUMBER(paxtor::errc)
#endif

namespace paxtor {

/// An error of Paxtor's category with a text for people.
[[nodiscard]] caf::error make_error(errc code, std::string text = {});

/// The code of `err`; errc::none if it is not one of Paxtor's. CAF's request_receiver_down is
/// not_delivered: it says the same.
[[nodiscard]] errc code_of(const caf::error& err);

/// An error of your own, for a handler to return. Programs test its `code`, such as "seat_taken":
/// with `app_code_of`, or in the answer to a JSON call. For `code_of` it is errc::none. A code has
/// 1 to 64 letters, digits, '_' and '-'. Any other gives an errc::invalid that says so. A handler
/// of a durable type may also throw it, which undoes its changes, unless `transactional` is off.
[[nodiscard]] caf::error make_app_error(std::string code, std::string text = {});

/// The code that `make_app_error` has got. Empty for any other error.
[[nodiscard]] std::string app_code_of(const caf::error& err);

/// One line for people: what happened and what to do. Works for errors of every category.
[[nodiscard]] std::string describe(const caf::error& err);

} // namespace paxtor
