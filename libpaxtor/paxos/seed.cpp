#include "libpaxtor/paxos/seed.hpp"

#include <utility>

#include "libpaxtor/base/digest.hpp"

namespace paxtor::paxos {

namespace {

write_snapshot first_snapshot(write_snapshot seed, configuration founders) {
  seed.voters = std::move(founders);
  seed.voters_since = {};
  return seed;
}

} // namespace

std::string seed_digest(const recovered& state) {
  if (!state.seed)
    return {};
  const auto& seed = *state.seed;
  return to_string(seed.upto) + "/" + to_string(seed.last) + "/"
         + to_hex(sha256(seed.image.view()));
}

std::vector<write_op> seed_writes(write_snapshot seed, configuration founders) {
  const auto upto = seed.upto;
  return {first_snapshot(std::move(seed), std::move(founders)), write_truncate{upto}};
}

recovered with_seed_installed(recovered state, configuration founders) {
  if (state.seed) {
    state.truncated_upto = state.seed->upto;
    state.snapshot = first_snapshot(std::move(*state.seed), std::move(founders));
    state.seed.reset();
  }
  return state;
}

} // namespace paxtor::paxos
