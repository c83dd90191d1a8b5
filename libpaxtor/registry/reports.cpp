#include "libpaxtor/registry/reports.hpp"

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/instance_diagnosis.hpp"

namespace msgpack {
MSGPACK_API_VERSION_NAMESPACE(MSGPACK_DEFAULT_API_NS) {
  namespace adaptor {

  template <>
  struct pack<paxtor::wall_time> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& pk, paxtor::wall_time x) const {
      return pk.pack(x.time_since_epoch());
    }
  };

  } // namespace adaptor
}
} // namespace msgpack

namespace paxtor::detail {

inline void read_value(value_reader& in, wall_time& out) {
  std::chrono::milliseconds since_epoch{};
  read_value(in, since_epoch);
  out = wall_time{since_epoch};
}

} // namespace paxtor::detail

namespace paxtor::registry {

std::string brief(const std::string& key, std::size_t max_bytes) {
  if (key.size() <= max_bytes)
    return key;
  return std::string{whole_characters(key, max_bytes - 3)} + "...";
}

std::string encode(const report& what) {
  return paxtor::encode(what);
}

bool decode(std::string_view bytes, report& out) {
  return paxtor::decode(bytes, out);
}

std::string encode(const std::vector<told_event>& what) {
  return paxtor::encode(what);
}

bool decode(std::string_view bytes, std::vector<told_event>& out) {
  return paxtor::decode(bytes, out);
}

static_assert(std::is_same_v<std::variant_alternative_t<9, registry::report>, singleton_failures>);

std::string encode(const instance_diagnosis& diagnosis) {
  return paxtor::encode(diagnosis);
}

bool decode(std::string_view bytes, instance_diagnosis& out) {
  return paxtor::decode(bytes, out);
}

} // namespace paxtor::registry
