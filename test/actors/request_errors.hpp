#pragma once

/// \file
/// Many tests expect a request to fail, and others only look at its value. So errors are kept, and
/// a failed assertion prints the latest ones.

#include <caf/error.hpp>

namespace test {

/// Call it with the error of each request that a test does not print itself. Any thread.
void note_error(const caf::error& error);

/// The same as an error handler for `then`, `await` and `receive`.
inline constexpr auto only_note_error = [](const caf::error& error) { note_error(error); };

} // namespace test
