#pragma once

/// \file
/// Deprecated: include <paxtor/paxtor.hpp> instead.

#include <paxtor/detail/requests.hpp>
