#include "libpaxtor/base/send_queue.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"

namespace paxtor {

std::size_t size_of_piece(std::size_t left) {
  return canary("LONG_FRAMES_STAY_WHOLE") ? left : std::min(left, piece_bytes);
}

} // namespace paxtor
