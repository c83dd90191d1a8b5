#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>

namespace paxtor::storage {

/// What a db_error says about the content of its file.
enum class db_fault : std::uint8_t {
  /// Nothing: the disk is full, the file is in use, and the like.
  other,
  /// A read has failed. The content may be whole, and the next read may succeed.
  unreadable,
  /// A page differs from its checksum. Either of the two may be wrong, or only this read.
  bad_page,
  /// The content is of no use any more.
  damaged,
};

/// What SQLite, or the system behind it, refused: one line, with what to do.
class db_error : public std::runtime_error {
public:
  explicit db_error(const std::string& text, db_fault fault = db_fault::other)
      : std::runtime_error(text), fault_(fault) {}

  [[nodiscard]] db_fault fault() const { return fault_; }
  /// The file cannot be trusted as it is.
  [[nodiscard]] bool damaged() const {
    return fault_ == db_fault::damaged || fault_ == db_fault::bad_page;
  }

private:
  db_fault fault_;
};

} // namespace paxtor::storage
