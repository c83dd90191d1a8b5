#include "net/caf/runtime/fallback_handlers.hpp"

#include <utility>

namespace paxtor::net {

namespace {

/// Names an actor's handlers, which CAF protects.
struct fallback_access : caf::scheduled_actor {
  using caf::scheduled_actor::default_handler_;
  using caf::scheduled_actor::exception_handler_;
};

template <class Handler, class Function>
void replace_handler(Handler& handler, Function* expected, Handler next) {
  const auto* current = handler.template target<Function*>();
  if (current != nullptr && *current == expected)
    handler = std::move(next);
}

} // namespace

void set_fallback_handlers(caf::scheduled_actor& actor,
                           caf::scheduled_actor::exception_handler on_exception,
                           caf::scheduled_actor::default_handler on_unexpected) {
  replace_handler(actor.*&fallback_access::exception_handler_,
                  &caf::scheduled_actor::default_exception_handler, std::move(on_exception));
  replace_handler(actor.*&fallback_access::default_handler_, &caf::print_and_drop,
                  std::move(on_unexpected));
}

} // namespace paxtor::net
