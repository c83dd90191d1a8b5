#include "net/caf/remoting/sealed_trailer.hpp"

#include <array>
#include <cstring>
#include <memory>
#include <utility>

#include <openssl/err.h>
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

struct sealed_copies {
  std::vector<std::string> all;
  void fields(auto& archive) { archive(all); }
};

/// More than a cluster has voters. It bounds the work for a stranger's frame.
constexpr std::size_t max_sealed_copies = 16;

/// Runs AES-256-GCM over `text` in place. The message's digest in the key binds the two.
bool run_seal_cipher(bool encrypts, const std::string& secret, const std::string& digest,
                     seal_head& head, std::string& text) {
  const auto key = sha256("paxtor trailer " + secret + digest);
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher{EVP_CIPHER_CTX_new(),
                                                                               EVP_CIPHER_CTX_free};
  const auto pass_tag = [&](int direction) {
    return EVP_CIPHER_CTX_ctrl(cipher.get(), direction, static_cast<int>(head.tag.size()),
                               head.tag.data())
           == 1;
  };
  auto* const bytes = reinterpret_cast<unsigned char*>(text.data());
  int size = 0;
  const bool has_worked =
    cipher
    && EVP_CipherInit(cipher.get(), EVP_aes_256_gcm(),
                      reinterpret_cast<const unsigned char*>(key.data()), head.nonce.data(),
                      encrypts ? 1 : 0)
         == 1
    && EVP_CipherUpdate(cipher.get(), bytes, &size, bytes, static_cast<int>(text.size())) == 1
    && (encrypts || pass_tag(EVP_CTRL_GCM_SET_TAG))
    && EVP_CipherFinal_ex(cipher.get(), bytes + size, &size) == 1
    && (!encrypts || pass_tag(EVP_CTRL_GCM_GET_TAG));
  // The program's own TLS runs on this thread, and would take the error for its own.
  if (!has_worked)
    ERR_clear_error();
  return has_worked;
}

} // namespace

std::string seal_trailer(const std::vector<std::string>& secrets, const plain_message& message) {
  const auto digest = sha256(text_view(message.bytes));
  sealed_copies copies;
  for (const auto& secret : secrets) {
    seal_head head{};
    auto text = encode(sealed_parts{message.prefix, message.trailer});
    if (copies.all.size() < max_sealed_copies
        && RAND_bytes(head.nonce.data(), static_cast<int>(head.nonce.size())) == 1
        && run_seal_cipher(true, secret, digest, head, text))
      copies.all.push_back(std::string{reinterpret_cast<const char*>(&head), sizeof head} + text);
  }
  ERR_clear_error();
  return encode(copies);
}

std::optional<std::string> unseal_message(const std::vector<std::string>& secrets,
                                          std::string_view bytes, std::string_view sealed) {
  sealed_copies copies;
  if (!decode(sealed, copies) || copies.all.size() > max_sealed_copies)
    return std::nullopt;
  const auto digest = sha256(bytes);
  for (const auto& copy : copies.all) {
    seal_head head{};
    if (copy.size() < sizeof head)
      return std::nullopt;
    std::memcpy(&head, copy.data(), sizeof head);
    for (const auto& secret : secrets) {
      auto text = copy.substr(sizeof head);
      sealed_parts parts;
      if (run_seal_cipher(false, secret, digest, head, text) && decode(text, parts))
        return std::move(parts.prefix.append(bytes).append(parts.trailer));
    }
  }
  return std::nullopt;
}

} // namespace paxtor::net
