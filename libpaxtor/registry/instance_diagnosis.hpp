#pragma once

/// \file
/// What a host tells `why` about one of its singletons.

#include <cstdint>
#include <string>
#include <string_view>

#include <paxtor/reports.hpp>

namespace paxtor::registry {

/// It has the bytes of a registry::report with singleton_failures.
struct instance_diagnosis {
  struct content : singleton_failures {
    /// Why the instance may not answer, for people.
    std::string problem;
    void fields(auto& archive) { archive(in_a_row, restart_in, last, handlers, problem); }
  };

  std::uint64_t report_index = 9;
  content found{};
  void fields(auto& archive) { archive(report_index, found); }
};

/// These are in reports.cpp.
[[nodiscard]] std::string encode(const instance_diagnosis& diagnosis);
[[nodiscard]] bool decode(std::string_view bytes, instance_diagnosis& out);

} // namespace paxtor::registry
