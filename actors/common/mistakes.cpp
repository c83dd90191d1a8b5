#include "actors/common/mistakes.hpp"

#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

#include <paxtor/once.hpp>

#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/fallback_handlers.hpp"

namespace paxtor::actors {

std::string text_of_exception(const std::exception_ptr& thrown) {
  constexpr std::size_t max_exception_text = 1000;
  try {
    std::rethrow_exception(thrown);
  } catch (const std::exception& error) {
    return std::string{std::string_view{error.what()}.substr(0, max_exception_text)};
  } catch (...) {
    return "an exception that is not a std::exception";
  }
}

caf::error mistake_reporter::report(caf::sec code, const std::string& mistake) const {
  log.warn("a singleton " + mistake, {{"name", key}, {"type", type}});
  return caf::make_error(code, "the singleton " + key + " of type " + type + " " + mistake);
}

void report_mistakes(const caf::strong_actor_ptr& instance, mistake_reporter reporter) {
  auto* actor = dynamic_cast<caf::scheduled_actor*>(instance->get());
  if (actor == nullptr || net::has_own_thread(*actor))
    return;
  const auto shared = std::make_shared<const mistake_reporter>(std::move(reporter));
  net::set_fallback_handlers(
    *actor,
    [shared](caf::scheduled_actor*, std::exception_ptr& thrown) {
      return shared->report(caf::sec::runtime_error,
                            "threw an exception: " + text_of_exception(thrown));
    },
    [shared](caf::scheduled_actor* self, auto&) -> net::default_answer {
      const caf::message content = net::take_content(*self->current_mailbox_element());
      // It follows a request_once, and is no mistake of the program.
      if (content.match_elements<net::forget_key_atom, std::string>())
        return caf::message{};
      auto mistake = "has no handler for (" + net::names_of(self->system(), content) + ")";
      if (!content.empty() && content.match_element<once>(0))
        mistake += ": it is not durable, so it cannot count a request once; register it with "
                   "add_durable_type, or use request or request_retrying without a paxtor::once";
      return shared->report(caf::sec::unexpected_message, mistake);
    });
}

} // namespace paxtor::actors
