#pragma once

/// \file
/// Deprecated: reading a `node_status` as JSON, which is what `cluster::status` returned in release
/// 19d7842. Do not include this header directly.

#include <functional>
#include <iosfwd>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/detail/json_abi.hpp>

#define PAXTOR_STATUS_AS_JSON                                                                      \
  [[deprecated("read the members of node_status, or cluster::counters()")]]

namespace paxtor::legacy {

/// Base of `node_status`. Forwards the reading calls of nlohmann::json to `legacy_json()`. The
/// calls are templates, so that they need the JSON library only where they are used.
struct status_access {
  /// Returns the status in the JSON form of release 19d7842. The first call builds it; copies of a
  /// status share it. Set by `cluster::status`.
  std::function<nlohmann::json&()> legacy_json{};
  /// The counters of the node's session agent at the time of the status, as JSON text.
  std::string agent_counters{};

  /// Two statuses are equal if their members are.
  bool operator==(const status_access&) const { return true; }

  template <class Key>
  PAXTOR_STATUS_AS_JSON auto& operator[](const Key& key) const {
    return as_json<Key>()[key];
  }

  template <class Key>
  PAXTOR_STATUS_AS_JSON auto& at(const Key& key) const {
    return as_json<Key>().at(key);
  }

  template <class Value, class Key>
  PAXTOR_STATUS_AS_JSON auto value(const Key& key, const Value& fallback) const {
    return as_json<Key>().value(key, fallback);
  }

  template <class Key>
  PAXTOR_STATUS_AS_JSON bool contains(const Key& key) const {
    return as_json<Key>().contains(key);
  }

  template <class Key>
  PAXTOR_STATUS_AS_JSON auto count(const Key& key) const {
    return as_json<Key>().count(key);
  }

  template <class Key>
  PAXTOR_STATUS_AS_JSON auto find(const Key& key) const {
    return as_json<Key>().find(key);
  }

  /// There is no `begin`: CAF and the JSON library would take a status for a container.
  template <class... None>
  PAXTOR_STATUS_AS_JSON auto end() const {
    return as_json<None...>().end();
  }

  template <class... None>
  PAXTOR_STATUS_AS_JSON auto items() const {
    return as_json<None...>().items();
  }

  template <class... None>
  PAXTOR_STATUS_AS_JSON bool is_object() const {
    return as_json<None...>().is_object();
  }

  template <class... Options>
  PAXTOR_STATUS_AS_JSON auto dump(Options... options) const {
    return as_json<Options...>().dump(options...);
  }

  /// `legacy_json()` as an expression that depends on the caller's template parameters.
  template <class... Dependent>
  [[nodiscard]] nlohmann::json& as_json() const {
    return checked_json();
  }

  /// `legacy_json()`, through a symbol that the linker can check.
  PAXTOR_JSON_ABI [[nodiscard]] nlohmann::json& checked_json() const;
};

template <class Traits>
PAXTOR_STATUS_AS_JSON auto& operator<<(std::basic_ostream<char, Traits>& out,
                                       const status_access& status) {
  return out << status.as_json<Traits>();
}

} // namespace paxtor::legacy

#undef PAXTOR_STATUS_AS_JSON
