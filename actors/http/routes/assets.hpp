#pragma once

/// \file
/// The files of the dashboard. They are part of the library: no file is needed at run time.

#include <span>
#include <string_view>

namespace paxtor::http {

/// A file of page/, or a library that the page uses.
struct asset {
  std::string_view name;    ///< "index.html"
  std::string_view type;    ///< of its content: "text/html; charset=utf-8"
  std::string_view content; ///< the file, byte for byte
};

/// All of them. Made by cmake/PaxtorAssets.cmake.
[[nodiscard]] std::span<const asset> all_assets();

} // namespace paxtor::http
