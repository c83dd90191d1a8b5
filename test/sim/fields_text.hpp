#pragma once

/// \file
/// Prints any struct that lists its fields, so that no test world needs a line for each command.

#include <cstdlib>
#include <memory>
#include <sstream>
#include <string>
#include <typeinfo>
#include <variant>

#include <cxxabi.h>

#include "libpaxtor/base/codec.hpp"

namespace paxtor::sim {

/// The name of a type, without its namespaces.
inline std::string short_name(const std::type_info& type) {
  const std::unique_ptr<char, decltype(&std::free)> demangled{
    abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free};
  const std::string name = demangled ? demangled.get() : type.name();
  return name.substr(name.rfind(':') + 1);
}

/// The name of the alternative that `variant` holds, and its fields: `drain [[4,7,7],"a",true]`.
template <class Variant>
std::string fields_text(const Variant& variant) {
  const auto bytes = encode(variant);
  const auto unpacked = msgpack::unpack(bytes.data(), bytes.size());
  std::ostringstream text;
  text << std::visit([](const auto& value) { return short_name(typeid(value)); }, variant) << ' '
       << unpacked->via.array.ptr[1];
  return text.str();
}

} // namespace paxtor::sim
