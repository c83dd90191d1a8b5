#pragma once

/// \file
/// Immutable bytes that are encoded once and shared by whoever keeps them (acceptor, learner, the
/// frames to every voter). Copying a blob copies a pointer. Safe to share between threads.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace paxtor {

class blob {
public:
  blob() = default;

  explicit blob(std::string bytes) : size_(bytes.size()) {
    auto owner = std::make_shared<const std::string>(std::move(bytes));
    bytes_ = {owner, owner->data()};
  }

  /// Takes one allocation, where a string and its owner take two.
  [[nodiscard]] static blob copy_of(std::string_view bytes) {
    blob result;
    if (bytes.empty())
      return result;
#ifdef __cpp_lib_smart_ptr_for_overwrite
    const auto owner = std::make_shared_for_overwrite<char[]>(bytes.size());
#else // GCC 11 takes two.
    const std::shared_ptr<char[]> owner{new char[bytes.size()]};
#endif
    result.size_ = bytes.copy(owner.get(), bytes.size());
    result.bytes_ = {owner, owner.get()};
    return result;
  }

  /// A part of `whole`, which keeps all of it alive. REQUIRES: `part` lies in `whole.view()`.
  blob(const blob& whole, std::string_view part)
      : bytes_(whole.bytes_, part.data()), size_(part.size()) {}

  [[nodiscard]] std::string_view view() const { return {bytes_.get(), size()}; }

  [[nodiscard]] std::size_t size() const { return bytes_ ? size_ : 0; }

  [[nodiscard]] bool empty() const { return size() == 0; }

  friend bool operator==(const blob& x, const blob& y) {
    return x.size() == y.size() && (x.bytes_ == y.bytes_ || x.view() == y.view());
  }

  template <class Packer>
  void msgpack_pack(Packer& pk) const {
    pk.pack_bin(static_cast<std::uint32_t>(size()));
    pk.pack_bin_body(view().data(), static_cast<std::uint32_t>(size()));
  }

  void read_from(auto& reader) { *this = copy_of(reader.read_bytes()); }

private:
  std::shared_ptr<const char> bytes_;
  std::size_t size_ = 0;
};

} // namespace paxtor
