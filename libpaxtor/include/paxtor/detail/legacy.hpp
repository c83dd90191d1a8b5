#pragma once

/// \file
/// Deprecated: the calls that `cluster` had in release 19d7842, expressed by today's requests.
/// docs/reference/compatibility.md lists the replacements. Do not include this header directly.

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/error.hpp>

#include <paxtor/detail/requests.hpp>

namespace paxtor::legacy {

using deadline = std::optional<std::chrono::milliseconds>;

/// The argument of `ask`. `what` is "get", "list", "why", "members", "name" or "counts".
struct question {
  std::string what{};
  std::string bucket{};
  std::string key{};
  std::string problem{};
  std::uint64_t limit = 0;
  legacy::deadline deadline{};
};

/// The argument of `change_voters`.
struct voter_request {
  voter_change kind = voter_change::look;
  std::string node{};
  std::string address{};
  std::string with{};
  legacy::deadline deadline{};
};

/// Spawns an actor that answers one `detail::run_atom` with the `document` for `query`.
PAXTOR_JSON_ABI
[[nodiscard]] caf::actor spawn_query(caf::actor_system& sys, caf::actor agent, question query);

/// Turns a handler of a `document` into a handler of a `Report`.
template <class Report, class Handler, class Document = document>
[[deprecated("take the struct of <paxtor/reports.hpp> in the handler, not a document")]] auto
document_handler(Handler handler) {
  return [handler = std::move(handler)](const Report& report) mutable {
    Document answer;
    to_json(answer.value, report);
    handler(answer);
  };
}

template <class Handler, class Report>
inline constexpr bool takes_document =
  std::conjunction_v<std::negation<std::is_invocable<Handler&, caf::error&>>,
                     std::negation<std::is_invocable<Handler&, Report&>>,
                     std::is_invocable<Handler&, document&>>;

/// CAF's handle of a request that is answered with a `Report`. It also accepts a handler that takes
/// a `document`, and passes the report to it as JSON.
template <class Report, class Handle>
class response : public Handle {
public:
  explicit response(Handle handle) : Handle(std::move(handle)) {}

  // Some handles of CAF 1.x can only be called as rvalues, and those of 0.17 also when const.
  template <class... Handlers>
  void then(Handlers... handlers) {
    static_cast<Handle&&>(*this).then(adapt(std::move(handlers))...);
  }

  template <class... Handlers>
  void then(Handlers... handlers) const {
    Handle::then(adapt(std::move(handlers))...);
  }

  template <class... Handlers>
  void await(Handlers... handlers) {
    static_cast<Handle&&>(*this).await(adapt(std::move(handlers))...);
  }

  template <class... Handlers>
  void await(Handlers... handlers) const {
    Handle::await(adapt(std::move(handlers))...);
  }

  template <class... Handlers>
  void receive(Handlers... handlers) {
    Handle::receive(adapt(std::move(handlers))...);
  }

private:
  template <class Handler>
  static auto adapt(Handler handler) {
    if constexpr (takes_document<Handler, Report>)
      return document_handler<Report>(std::move(handler));
    else
      return handler;
  }
};

template <class Report, class Handle>
response<Report, Handle> or_document(Handle handle) {
  return response<Report, Handle>{std::move(handle)};
}

/// Base of `cluster`, which is the template argument. Each call answers what its replacement
/// answers, or the same as a `document`.
template <class Cluster>
class cluster_calls {
public:
  template <class Self>
  [[deprecated("use admin::drain of <paxtor/admin.hpp>")]] auto
  drain(Self&& self, std::string node, bool on = true, deadline limit = {}) const {
    return send<drain_report>(self, detail::drain_call(std::move(node), {!on, limit}));
  }

  template <class Self>
  [[deprecated("use admin::force_release of <paxtor/admin.hpp>")]] auto
  force_release(Self&& self, const key& k, std::string by, deadline limit = {}) const {
    return send<release_report>(self, detail::force_release_call(k, std::move(by), {limit}));
  }

  /// A template, so that `voters(self, {})` selects the overload with `ask_options`.
  template <class Self, std::convertible_to<deadline> Deadline>
  [[deprecated("use voters(self, {.deadline = ...})")]] auto voters(Self&& self,
                                                                    Deadline limit) const {
    return change(self, {.deadline = limit});
  }

  template <class Self>
  [[deprecated("use admin::add_voter of <paxtor/admin.hpp>")]] auto
  add_voter(Self&& self, std::string node, std::string address = {}, deadline limit = {}) const {
    return change(self, {voter_change::add, std::move(node), std::move(address), {}, limit});
  }

  template <class Self>
  [[deprecated("use admin::remove_voter of <paxtor/admin.hpp>")]] auto
  remove_voter(Self&& self, std::string node, deadline limit = {}) const {
    return change(self, {voter_change::remove, std::move(node), {}, {}, limit});
  }

  template <class Self>
  [[deprecated("use admin::replace_voter of <paxtor/admin.hpp>")]] auto
  replace_voter(Self&& self, std::string node, std::string address, std::string with = {},
                deadline limit = {}) const {
    return change(
      self, {voter_change::replace, std::move(node), std::move(address), std::move(with), limit});
  }

  template <class Self>
  [[deprecated("use admin::change_voters of <paxtor/admin.hpp>")]] auto
  change_voters(Self&& self, voter_request request) const {
    return change(self, std::move(request));
  }

  /// Always answers a `document`.
  template <class Self>
  [[deprecated("use get, list_entries, why, members or counts")]] auto ask(Self&& self,
                                                                           question query) const {
    auto* sender = detail::self_pointer(self);
    auto& sys = sender->home_system();
    return detail::request(sender, spawn_query(sys, derived().agent(sys), std::move(query)),
                           detail::run_atom::value);
  }

private:
  [[nodiscard]] const Cluster& derived() const { return static_cast<const Cluster&>(*this); }

  template <class Report, class Self>
  auto send(Self& self, detail::call request) const {
    return or_document<Report>(derived().submit(self, std::move(request)));
  }

  template <class Self>
  auto change(Self& self, voter_request request) const {
    voter_wish wish{request.kind, std::move(request.node), std::move(request.address),
                    std::move(request.with)};
    return send<voter_set>(self, detail::voters_call(std::move(wish), {request.deadline}));
  }
};

} // namespace paxtor::legacy
