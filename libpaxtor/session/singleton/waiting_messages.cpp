#include "libpaxtor/session/singleton/waiting_messages.hpp"

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

bool loan_rules::may_pass(bool has_loan) {
  return !has_loan || canary("MESSAGES_OVERTAKE_LOAN");
}

std::size_t loan_rules::place_of_returned(std::size_t waiting) {
  return canary("RETURNED_CALL_GOES_LAST") ? waiting : 0;
}

bool loan_rules::request_takes_earlier_messages_along() {
  return !canary("PASSING_REQUEST_OVERTAKES");
}

} // namespace paxtor::session
