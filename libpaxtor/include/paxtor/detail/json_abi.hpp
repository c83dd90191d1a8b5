#pragma once

/// \file
/// The layout of nlohmann::json depends on its version and on macros such as JSON_DIAGNOSTICS.
/// PAXTOR_JSON_ABI marks each function through which such a value passes between a program and
/// Paxtor. It makes both a part of the function's symbol. So a program with another layout fails to
/// link, and the missing symbol says what to do. A program that passes no JSON links with any.

#include <nlohmann/json_fwd.hpp>

#define PAXTOR_QUOTE_EXPANDED(text) #text
#define PAXTOR_QUOTE(text) PAXTOR_QUOTE_EXPANDED(text)

#if defined(NLOHMANN_JSON_ABI_TAGS) // from 3.11.2 on
#define PAXTOR_JSON_LAYOUT                                                                         \
  PAXTOR_QUOTE(NLOHMANN_JSON_ABI_TAGS)                                                             \
  "_v" PAXTOR_QUOTE(NLOHMANN_JSON_VERSION_MAJOR) "_" PAXTOR_QUOTE(                                 \
    NLOHMANN_JSON_VERSION_MINOR) "_" PAXTOR_QUOTE(NLOHMANN_JSON_VERSION_PATCH)
#elif defined(JSON_DIAGNOSTICS) && JSON_DIAGNOSTICS
#define PAXTOR_JSON_LAYOUT "json_abi_diag"
#else
#define PAXTOR_JSON_LAYOUT "json_abi"
#endif

#define PAXTOR_JSON_ABI                                                                            \
  [[gnu::abi_tag("build_paxtor_and_this_program_with_the_same_nlohmann_" PAXTOR_JSON_LAYOUT)]]
