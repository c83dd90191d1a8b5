#pragma once

/// \file
/// C21: takes the hang-up of a waiting call past its instance's mailbox.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "libpaxtor/session/singleton/call_terms.hpp"

namespace paxtor::net {

/// Any thread may set or read it.
[[nodiscard]] std::shared_ptr<session::hang_up_flag> make_hang_up_flag();

/// The ticket of the wait that this hint ends. None: it is another kind of hint.
[[nodiscard]] std::optional<std::uint64_t> ticket_of_hint(std::string_view hint);

/// The flags of the waiting calls that have come by one link. The link's thread owns it.
class hang_ups {
public:
  /// For call_notes::hung_up. All tries with one ticket share a flag.
  [[nodiscard]] std::shared_ptr<session::hang_up_flag> flag_of(std::uint64_t ticket);
  /// Sets the flag of the wait that this hint ends, if there is one.
  void on_hint(std::string_view hint);

  /// It counts ended calls too, but stays within twice the most that have been open at once.
  [[nodiscard]] std::size_t size() const { return flags_.size(); }

private:
  std::unordered_map<std::uint64_t, std::weak_ptr<session::hang_up_flag>> flags_;
  std::size_t sweeps_at_ = 0;
};

} // namespace paxtor::net
