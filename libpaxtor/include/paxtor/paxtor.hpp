#pragma once

/// \file
/// Paxtor: cluster-wide locks and cluster-wide singleton actors for CAF. Beside it there is
/// <paxtor/durable.hpp> for singletons that keep their state, and <paxtor/admin.hpp> for what
/// operators do.
///
/// Define PAXTOR_NO_JSON_INCLUDE to compile faster: the headers then only declare nlohmann::json
/// and `document`. Include <paxtor/document.hpp> in the files that use them, and
/// <paxtor/message.hpp> for PAXTOR_MESSAGE.

#include <paxtor/adopt.hpp>
#include <paxtor/cluster.hpp>
#include <paxtor/config.hpp>
#include <paxtor/error.hpp>
#include <paxtor/grant.hpp>
#include <paxtor/key.hpp>
#include <paxtor/options.hpp>
#include <paxtor/singleton_context.hpp>
#include <paxtor/trace.hpp>

#ifndef PAXTOR_NO_JSON_INCLUDE
#include <paxtor/message.hpp>
#endif
