#include "net/caf/remoting/sealed_trailer.hpp"

#include <array>
#include <cstring>
#include <memory>
#include <utility>

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"

namespace paxtor::net {

namespace {

/// It precedes the encrypted `sealed_parts`.
struct seal_head {
  std::array<unsigned char, 12> nonce;
  std::array<unsigned char, 16> tag;
};

struct sealed_parts {
  std::string prefix;
  std::string trailer;
  void fields(auto& archive) { archive(prefix, trailer); }
};

/// Runs AES-256-GCM over `text` in place. The key depends on the message, which binds the two.
bool run_seal_cipher(bool encrypts, std::uint64_t cluster, std::string_view message,
                     seal_head& head, std::string& text) {
  const auto key = sha256("paxtor trailer " + std::to_string(cluster) + ' ' + sha256(message));
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher{EVP_CIPHER_CTX_new(),
                                                                               EVP_CIPHER_CTX_free};
  const auto pass_tag = [&](int direction) {
    return EVP_CIPHER_CTX_ctrl(cipher.get(), direction, static_cast<int>(head.tag.size()),
                               head.tag.data())
           == 1;
  };
  auto* const bytes = reinterpret_cast<unsigned char*>(text.data());
  int size = 0;
  return cluster != 0 && cipher
         && EVP_CipherInit(cipher.get(), EVP_aes_256_gcm(),
                           reinterpret_cast<const unsigned char*>(key.data()), head.nonce.data(),
                           encrypts ? 1 : 0)
              == 1
         && EVP_CipherUpdate(cipher.get(), bytes, &size, bytes, static_cast<int>(text.size())) == 1
         && (encrypts || pass_tag(EVP_CTRL_GCM_SET_TAG))
         && EVP_CipherFinal_ex(cipher.get(), bytes + size, &size) == 1
         && (!encrypts || pass_tag(EVP_CTRL_GCM_GET_TAG));
}

} // namespace

std::string seal_trailer(std::uint64_t cluster, const plain_message& message) {
  seal_head head{};
  auto text = encode(sealed_parts{message.prefix, message.trailer});
  if (RAND_bytes(head.nonce.data(), static_cast<int>(head.nonce.size())) != 1
      || !run_seal_cipher(true, cluster, text_view(message.bytes), head, text))
    return {};
  return std::string{reinterpret_cast<const char*>(&head), sizeof head} + text;
}

std::optional<std::string> unseal_message(std::uint64_t cluster, std::string_view bytes,
                                          std::string_view sealed) {
  seal_head head{};
  if (sealed.size() < sizeof head)
    return std::nullopt;
  std::memcpy(&head, sealed.data(), sizeof head);
  std::string text{sealed.substr(sizeof head)};
  sealed_parts parts;
  if (!run_seal_cipher(false, cluster, bytes, head, text) || !decode(text, parts))
    return std::nullopt;
  return std::move(parts.prefix.append(bytes).append(parts.trailer));
}

} // namespace paxtor::net
