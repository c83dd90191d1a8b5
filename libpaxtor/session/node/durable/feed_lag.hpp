#pragma once

/// \file
/// Tells people that a reader of the feed falls behind, and why.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// The reader passes it each page, except those of a copy.
class feed_lag {
public:
  /// It speaks when the pages have not been current for so long, and then again and again.
  static constexpr std::chrono::seconds first_lag_report{10};
  static constexpr std::chrono::seconds lag_report_interval{60};

  /// The reader got `page` at `received`, and had applied it at `applied`. Returns the rest of a
  /// sentence that begins with the reader's name. Empty: there is nothing to say.
  [[nodiscard]] std::string on_page(const change_list& page, time_point received,
                                    time_point applied);

private:
  /// The pages since the last report, or since the first one that was not current.
  struct period {
    time_point began;
    std::uint64_t behind_at_start = 0;
    duration applying{};
    std::size_t bytes = 0;
    /// The most bytes that one key has in a page, summed by that key.
    std::map<std::string, std::size_t> leading_keys{};
  };

  [[nodiscard]] static std::string describe(const period& pages, const change_list& last,
                                            duration lag, time_point now);

  bool has_reported_ = false;
  std::optional<time_point> behind_since_;
  std::optional<period> period_;
};

} // namespace paxtor::session
