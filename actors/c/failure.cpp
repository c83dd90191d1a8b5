#include "actors/c/failure.hpp"

#include <paxtor/error.hpp>

#include "actors/common/answers.hpp"

namespace paxtor::c {

namespace {

int status_of(errc code) {
  switch (code) {
    case errc::busy:
      return PAXTOR_BUSY;
    case errc::timed_out:
      return PAXTOR_TIMED_OUT;
    case errc::deadlock:
      return PAXTOR_DEADLOCK;
    case errc::ownership_lost:
      return PAXTOR_OWNERSHIP_LOST;
    case errc::not_joined:
      return PAXTOR_NOT_JOINED;
    case errc::invalid:
      return PAXTOR_INVALID;
    case errc::overloaded:
    case errc::full:
      return PAXTOR_OVERLOADED;
    case errc::cannot_open:
      return PAXTOR_CANNOT_OPEN;
    case errc::wrong_cluster:
      return PAXTOR_WRONG_CLUSTER;
    case errc::name_taken:
      return PAXTOR_NAME_TAKEN;
    case errc::forbidden:
      return PAXTOR_FORBIDDEN;
    default:
      return PAXTOR_FAILED;
  }
}

} // namespace

failure::failure(const caf::error& error) : failure(status_of(code_of(error)), describe(error)) {}

failure::failure(const session::failed& outcome) : failure(actors::error_for(outcome)) {
  if (outcome.code == errc::outcome_unknown
      || (outcome.code == errc::timed_out && !outcome.was_queued))
    *this = {PAXTOR_UNREACHABLE, "the cluster has not answered in time; nothing is held"};
}

} // namespace paxtor::c
