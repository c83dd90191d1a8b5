#pragma once

/// \file
/// Reads files so that a failed read is never taken for a short or damaged file.

#include <cerrno>
#include <cstddef>
#include <fstream>
#include <optional>
#include <string>
#include <system_error>

#include "libpaxtor/storage/db_error.hpp"

namespace paxtor::storage {

/// "Input/output error (errno 5)".
[[nodiscard]] inline std::string errno_text(int number) {
  return std::generic_category().message(number) + " (errno " + std::to_string(number) + ")";
}

[[nodiscard]] inline db_error read_error(const std::string& path, int number) {
  return db_error{path + ": cannot be read: " + errno_text(number)
                    + "; the disk refused, and the file may be whole: check the system log, and "
                      "start again",
                  db_fault::unreadable};
}

/// Fills `bytes`. False: the file ends before, or there is none. Throws db_error if a read fails.
[[nodiscard]] inline bool read_exactly(std::ifstream& in, const std::string& path,
                                       std::string& bytes) {
  in.read(bytes.data(), std::ssize(bytes));
  if (in.bad())
    throw read_error(path, errno);
  return !in.fail();
}

/// None: there is no such file. Throws db_error if it cannot be read.
[[nodiscard]] inline std::optional<std::string> read_file_bytes(const std::string& path) {
  std::ifstream in{path, std::ios::binary};
  if (!in && errno == ENOENT)
    return std::nullopt;
  if (!in)
    throw read_error(path, errno);
  std::string all;
  std::string piece(std::size_t{1} << 16U, '\0');
  while (read_exactly(in, path, piece))
    all += piece;
  return all.append(piece, 0, static_cast<std::size_t>(in.gcount()));
}

} // namespace paxtor::storage
