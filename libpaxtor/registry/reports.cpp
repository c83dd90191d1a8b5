#include "libpaxtor/registry/reports.hpp"

#include "libpaxtor/base/codec.hpp"

namespace msgpack {
MSGPACK_API_VERSION_NAMESPACE(MSGPACK_DEFAULT_API_NS) {
  namespace adaptor {

  template <>
  struct pack<std::chrono::milliseconds> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& pk,
                                        std::chrono::milliseconds x) const {
      return pk.pack(std::int64_t{x.count()});
    }
  };

  template <>
  struct convert<std::chrono::milliseconds> {
    const msgpack::object& operator()(const msgpack::object& obj,
                                      std::chrono::milliseconds& out) const {
      out = std::chrono::milliseconds{obj.as<std::int64_t>()};
      return obj;
    }
  };

  template <>
  struct pack<paxtor::wall_time> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& pk, paxtor::wall_time x) const {
      return pk.pack(x.time_since_epoch());
    }
  };

  template <>
  struct convert<paxtor::wall_time> {
    const msgpack::object& operator()(const msgpack::object& obj, paxtor::wall_time& out) const {
      out = paxtor::wall_time{obj.as<std::chrono::milliseconds>()};
      return obj;
    }
  };

  } // namespace adaptor
}
} // namespace msgpack

namespace paxtor::registry {

std::string brief(const std::string& key) {
  constexpr std::size_t max_key_shown = 256;
  if (key.size() <= max_key_shown)
    return key;
  auto end = max_key_shown - 3;
  while (end > 0 && (static_cast<unsigned char>(key[end]) & 0xc0) == 0x80)
    --end; // not within a character
  return key.substr(0, end) + "...";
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

} // namespace paxtor::registry
