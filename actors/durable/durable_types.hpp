#pragma once

/// \file
/// What a node must know of the types that `add_durable_type` has put into its config.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <caf/error.hpp>
#include <caf/fwd.hpp>

namespace paxtor::actors {

/// As the program has given them: `check_durable_types` says whether they are in range.
struct durable_type {
  std::int64_t schema = 1;
  std::int64_t remember_ms = 1;
  std::int64_t write_schema = 1;
  bool has_upgrade = false;
  bool has_downgrade = false;
  std::int64_t job_threads = 1;
  std::optional<std::int64_t> idle_ms{};
  /// An example of each call's argument, by its name.
  std::map<std::string, std::string> calls{};
  std::string call_key_prefix{};
  /// By the name of the job.
  std::map<std::string, std::int64_t> first_job_pauses_ms{};
};

void note_durable_type(caf::actor_system_config& cfg, const std::string& name,
                       const durable_type& type);

[[nodiscard]] std::map<std::string, durable_type> durable_types(const caf::actor_system& sys);

/// For the test kit: all types behave as with durable_options::verify_saves.
void verify_all_saves(caf::actor_system_config& cfg);
[[nodiscard]] bool verifies_all_saves(const caf::actor_system& sys);

/// ERRORS: invalid, with the type and the option.
[[nodiscard]] caf::error check_durable_types(const caf::actor_system& sys);

} // namespace paxtor::actors
