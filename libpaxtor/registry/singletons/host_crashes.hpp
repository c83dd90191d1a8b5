#pragma once

/// \file
/// R22: how often each host has crashed in a row.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

/// Counts by the name of a node, so it outlasts the processes. Only hosts have a row: the clients
/// of scripts, which come and go by the thousand, cannot push one out. Empty below level 6.
class host_crashes {
public:
  /// Beyond that, the name whose last crash is the oldest is forgotten.
  static constexpr std::size_t max_names = 1024;

  struct row {
    std::uint64_t in_a_row = 0;
    /// The entry that ended its last session, and how that ended, for people.
    index at;
    std::string detail;
  };

  /// `detail` is as in `certify_end`. REQUIRES: `host` is still open.
  void on_end(index at, const session& host, end_reason reason, const std::string& detail);
  [[nodiscard]] const std::map<std::string, row>& all() const { return all_; }

  void save(image_writer& out) const;
  void load(image_reader& in);

private:
  std::map<std::string, row> all_;
};

} // namespace paxtor::registry
