#pragma once

/// \file
/// Converts a user's value to and from its saved bytes, across schemas. The struct of a singleton
/// and the rows of its maps follow the same rules.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <nlohmann/json.hpp>

#include <paxtor/detail/field_cbor.hpp>
#include <paxtor/detail/field_enums.hpp>
#include <paxtor/durable.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/result.hpp"
#include "libpaxtor/session/durable/unknown_data.hpp"

namespace paxtor::actors {

/// It refers to its options, and is cheap to make.
struct value_format {
  const durable_options& options;
  std::uint64_t write_schema = 1;
  /// As durable_options::verify_saves.
  bool verifies = false;
  session::unknown_data::round_trip round_trip{};
  /// The name of the map. Null: the value is the struct.
  const std::string* map = nullptr;
  /// Null: the value's type needs a JSON tree.
  const detail::direct_codec* direct = nullptr;

  /// These two need no JSON tree. If they give up, the three below have the result or the error.
  /// True also means that the bytes have no unknown data. `take` gets `value`.
  [[nodiscard]] bool decode_directly(const blob& bytes, std::uint64_t saved_schema,
                                     detail::cbor_taker take, void* value) const;
  /// With `omits_default`, a value with the bytes of its type's default has none.
  [[nodiscard]] std::optional<blob> encode_directly(const void* value, bool omits_default) const;

  /// Returns the value in the schema of the options. These two throw if they cannot.
  [[nodiscard]] nlohmann::json decode(const blob& bytes, std::uint64_t saved_schema) const;
  /// `known` is `decoded` after a round trip.
  [[nodiscard]] session::unknown_data find_unknown(const nlohmann::json& decoded,
                                                   const nlohmann::json& known,
                                                   std::uint64_t saved_schema) const;
  /// Adds `unknown` to the value.
  /// ERRORS: it is too deep, or the next instance could not read the same value back.
  [[nodiscard]] result<blob> encode(nlohmann::json value, session::unknown_data& unknown) const;

  /// Returns why `value` would load as another one although its JSON does not, or an empty text.
  [[nodiscard]] std::string check_enums(detail::enum_check check, const void* value) const;
  /// The same for what has been converted while `enums` watched.
  [[nodiscard]] std::string check_enums(const detail::enum_watch& enums) const;

private:
  void upgrade(nlohmann::json& value, std::uint64_t from) const;
  /// For a value that has unknown data, or needs a `downgrade`.
  [[nodiscard]] result<blob> encode_converted(nlohmann::json value) const;
  /// These return why they cannot, or an empty text.
  [[nodiscard]] std::string downgrade(nlohmann::json& value) const;
  /// Takes the steps of a start.
  [[nodiscard]] std::string read_back(const blob& bytes) const;
  /// `bytes` are as the type has written them.
  [[nodiscard]] std::string compare_with_loaded(const blob& bytes) const;
};

} // namespace paxtor::actors
