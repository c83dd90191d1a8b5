#include "net/caf/durable/message_shape.hpp"

#include <algorithm>

#include <caf/actor_system.hpp>

#include <paxtor/once.hpp>

namespace paxtor::net {

message_shape::message_shape(const content& message) {
  const std::size_t skipped = !message.empty() && message.match_element<once>(0) ? 1 : 0;
  size_ = message.size() - skipped;
  for (std::size_t i = 0; i < std::min(size_, first_.size()); ++i) {
#if CAF_VERSION_MAJOR < 1
    first_[i].type = message.type(skipped + i);
    if (message.match_element<caf::atom_value>(skipped + i))
      first_[i].atom = message.get_as<caf::atom_value>(skipped + i);
#else
    first_[i] = message.type_at(skipped + i);
#endif
  }
}

std::uint64_t message_shape::hash() const {
  std::uint64_t sum = size_;
  const auto add = [&sum](std::uint64_t number) { sum = (sum * 0x100000001b3U) ^ number; };
  for (std::size_t i = 0; i < std::min(size_, first_.size()); ++i) {
#if CAF_VERSION_MAJOR < 1
    const auto& [type, atom] = first_[i];
    add(type.first != 0 || type.second == nullptr ? type.first : type.second->hash_code());
    add(static_cast<std::uint64_t>(atom));
#else
    add(first_[i]);
#endif
  }
  return sum;
}

std::string message_shape::text([[maybe_unused]] caf::actor_system& sys) const {
  std::string names = "(";
  for (std::size_t i = 0; i < std::min(size_, first_.size()); ++i) {
#if CAF_VERSION_MAJOR < 1
    const auto& [type, atom] = first_[i];
    const auto name = atom != caf::atom("") ? to_string(atom) : sys.types().portable_name(type);
#else
    const auto name = caf::query_type_name(first_[i]);
#endif
    names.append(i > 0 ? ", " : "").append(name, name.starts_with('@') ? 1 : 0);
  }
  return names + (size_ > first_.size() ? ", ...)" : ")");
}

} // namespace paxtor::net
