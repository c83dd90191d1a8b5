#include "net/caf/durable/handler_call.hpp"

#include <iterator>
#include <tuple>
#include <utility>
#include <vector>

#include <caf/detail/behavior_impl.hpp>
#include <caf/detail/invoke_result_visitor.hpp>
#include <caf/make_counted.hpp>
#include <caf/message_builder.hpp>
#include <caf/scheduled_actor.hpp>
#include <caf/sec.hpp>

namespace paxtor::net {

namespace {

/// Keeps a handler's result, which CAF's own visitor would send.
class reply_keeper final : public caf::detail::invoke_result_visitor {
public:
  explicit reply_keeper(std::optional<caf::message>& reply) : reply_(&reply) {}

  void operator()(caf::error& error) override { *reply_ = caf::make_message(std::move(error)); }
  void operator()(caf::message& values) override { *reply_ = std::move(values); }
#if CAF_VERSION_MAJOR < 1
  void operator()() override {}
  void operator()(const caf::none_t&) override {
    *reply_ = caf::make_message(caf::make_error(caf::sec::unexpected_response));
  }
#endif

private:
  std::optional<caf::message>* reply_;
};

class intercepting_behavior final : public caf::detail::behavior_impl {
public:
  intercepting_behavior(const caf::behavior& inner, std::function<void(handler_call&)> around,
                        std::function<void()> on_timeout)
      : inner_(inner), around_(std::move(around)), on_timeout_(std::move(on_timeout)) {
#if CAF_VERSION_MAJOR >= 1
    timeout_ = caf::infinite;
#endif
    if (inner)
      timeout_ = inner.timeout();
  }

  using behavior_impl::invoke;

#if CAF_VERSION_MAJOR < 1
  caf::match_case::result invoke(caf::detail::invoke_result_visitor& sender,
                                 content& message) override {
    const auto outcome = run(sender, message);
    if (outcome == handler_call::status::skipped)
      return caf::match_case::skip;
    return outcome == handler_call::status::handled ? caf::match_case::match
                                                    : caf::match_case::no_match;
  }
#else
  bool invoke(caf::detail::invoke_result_visitor& sender, content& message) override {
    return run(sender, message) == handler_call::status::handled;
  }
#endif

  void handle_timeout() override {
    if (on_timeout_)
      on_timeout_();
    else
      inner_.handle_timeout();
  }

private:
  handler_call::status run(caf::detail::invoke_result_visitor& sender, content& message) {
    handler_call call{message};
    around_(call);
    if (call.reply)
      sender(*call.reply);
    return call.outcome;
  }

  caf::behavior inner_;
  std::function<void(handler_call&)> around_;
  std::function<void()> on_timeout_;
};

/// Names the handlers of an actor's open requests, which CAF protects. It adds a new request at the
/// front of the first list, or at the back of the second.
struct response_handlers : caf::scheduled_actor {
  using caf::scheduled_actor::awaited_responses_;
  using caf::scheduled_actor::multiplexed_responses_;
};

/// Takes a value of the second list.
caf::behavior& handlers_in(auto& request) {
#if CAF_VERSION_MAJOR < 1
  return request;
#else
  return request.first;
#endif
}

bool is_intercepted(const caf::behavior& handlers) {
  return dynamic_cast<const intercepting_behavior*>(handlers.as_behavior_impl().get()) != nullptr;
}

} // namespace

bool handler_call::invoke(caf::behavior& handlers) {
  reply_keeper keeper{reply};
#if CAF_VERSION_MAJOR < 1
  const auto result = handlers(keeper, message);
  if (result != caf::match_case::no_match)
    outcome = result == caf::match_case::match ? status::handled : status::skipped;
#else
  if (handlers(keeper, message))
    outcome = status::handled;
#endif
  return outcome == status::handled;
}

caf::behavior intercept(const caf::behavior& inner, std::function<void(handler_call&)> around,
                        std::function<void()> on_timeout) {
  return caf::behavior{caf::behavior::impl_ptr{
    caf::make_counted<intercepting_behavior>(inner, std::move(around), std::move(on_timeout))}};
}

void intercept_responses(caf::scheduled_actor& self,
                         const std::function<caf::behavior(const caf::behavior&)>& replace) {
  for (auto& awaited : self.*&response_handlers::awaited_responses_) {
    auto& handlers = std::get<1>(awaited);
    if (is_intercepted(handlers))
      break;
    handlers = replace(handlers);
  }
  auto& others = self.*&response_handlers::multiplexed_responses_;
  for (auto next = others.end(); next != others.begin();) {
    auto& handlers = handlers_in((--next)->second);
    if (is_intercepted(handlers))
      break;
    handlers = replace(handlers);
  }
}

void forget_new_requests(caf::scheduled_actor& self) {
  // The user's destructors run at the end, because they might send a request.
  std::vector<caf::behavior> forgotten;
  auto& awaited = self.*&response_handlers::awaited_responses_;
  for (; !awaited.empty() && !is_intercepted(std::get<1>(awaited.front())); awaited.pop_front()) {
    forgotten.push_back(std::get<1>(awaited.front()));
#if CAF_VERSION_MAJOR >= 1
    std::get<2>(awaited.front()).dispose(); // Its timeout.
#endif
  }
  auto& others = self.*&response_handlers::multiplexed_responses_;
  while (!others.empty() && !is_intercepted(handlers_in(std::prev(others.end())->second))) {
    const auto last = std::prev(others.end());
    forgotten.push_back(handlers_in(last->second));
#if CAF_VERSION_MAJOR >= 1
    last->second.second.dispose();
#endif
    others.erase(last);
  }
}

bool has_new_requests(caf::scheduled_actor& self) {
  auto& awaited = self.*&response_handlers::awaited_responses_;
  auto& others = self.*&response_handlers::multiplexed_responses_;
  return (!awaited.empty() && !is_intercepted(std::get<1>(awaited.front())))
         || (!others.empty() && !is_intercepted(handlers_in(std::prev(others.end())->second)));
}

caf::message without_first(const caf::message& values) {
#if CAF_VERSION_MAJOR < 1
  return values.drop(1);
#else
  if (values.size() == 1)
    return {};
  return caf::message_builder{}.append_from(values, 1, values.size() - 1).to_message();
#endif
}

caf::message joined(const caf::message& first, const caf::message& second) {
#if CAF_VERSION_MAJOR < 1
  return caf::message::concat(first, second);
#else
  return caf::message_builder{}
    .append_from(first, 0, first.size())
    .append_from(second, 0, second.size())
    .to_message();
#endif
}

void break_promise(caf::response_promise& promise, const caf::error& why) {
  if (!promise.async())
    promise.deliver(why);
#if CAF_VERSION_MAJOR >= 1
  else // CAF drops an empty reply. It would send an error for a promise that is only destroyed.
    promise.deliver();
#endif
}

} // namespace paxtor::net
