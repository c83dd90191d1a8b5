#include "libpaxtor/session/wire/versions.hpp"

namespace paxtor::session {

// No release has spoken the versions before.
version_range own_versions() {
  return {5, 5};
}

void finish_frame(std::uint8_t, std::size_t, std::string&) {}

bool open_frame(std::uint8_t, std::string_view&) {
  return true;
}

} // namespace paxtor::session
