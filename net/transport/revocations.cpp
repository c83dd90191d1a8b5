#include "net/transport/revocations.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "libpaxtor/base/digest.hpp"

namespace paxtor::net {

namespace {

std::set<std::string> serials_in(const crl_ptr& list) {
  std::set<std::string> serials;
  auto* const entries = X509_CRL_get_REVOKED(list.get());
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
    const auto* const serial = X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i));
    serials.emplace(reinterpret_cast<const char*>(ASN1_STRING_get0_data(serial)),
                    static_cast<std::size_t>(ASN1_STRING_length(serial)));
  }
  return serials;
}

/// The date must not go back either: numbers start again after a list without one.
bool is_newer_list(const crl_ptr& list, const crl_ptr& other) {
  const auto date = time_of(X509_CRL_get0_lastUpdate(list.get()));
  const auto other_date = time_of(X509_CRL_get0_lastUpdate(other.get()));
  const auto number = number_of_list(list);
  const auto other_number = number_of_list(other);
  if (!number || !other_number)
    return date > other_date;
  return date >= other_date && BN_cmp(number.get(), other_number.get()) > 0;
}

/// The lists of `remembered` that no list of `own` replaces.
std::vector<crl_ptr> not_replaced(const credentials& own, std::vector<crl_ptr> remembered) {
  std::erase_if(remembered, [&own](const crl_ptr& old) {
    const auto* const signer = signer_of(own, old);
    return std::ranges::any_of(own.lists, [&](const crl_ptr& list) {
      return list == old
             || (signer != nullptr && signer == signer_of(own, list)
                 && (is_newer_list(list, old)
                     || std::ranges::includes(serials_in(list), serials_in(old))));
    });
  });
  return remembered;
}

std::string lists_as_pem(const std::vector<crl_ptr>& lists) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> sink{BIO_new(BIO_s_mem()), BIO_free};
  for (const auto& list : lists)
    PEM_write_bio_X509_CRL(sink.get(), list.get());
  char* bytes = nullptr;
  const auto size = BIO_get_mem_data(sink.get(), &bytes);
  return size > 0 ? std::string{bytes, static_cast<std::size_t>(size)} : "";
}

} // namespace

revocation_memory::revocation_memory(std::vector<crl_ptr> lists, std::string path)
    : lists_(std::move(lists)), path_(std::move(path)), saved_(lists_as_pem(lists_)) {}

void revocation_memory::save_with(saver save) {
  const std::lock_guard guard{mutex_};
  save_ = std::move(save);
  save_if_changed();
}

std::string revocation_memory::enforce(credentials& own) const {
  const std::lock_guard guard{mutex_};
  std::string warning;
  for (const auto& list : not_replaced(own, lists_)) {
    X509_STORE_add_crl(SSL_CTX_get_cert_store(own.context.get()), list.get());
    own.lists.push_back(list);
    if (signer_of(own, list) != nullptr)
      warning = "the revocation list of '" + name_text(X509_CRL_get_issuer(list.get()))
                + "' is missing, or older than one that this node has used, which stays in force: "
                  "copy the newest list to "
                + (own.files.crl.empty() ? "a file, and name it in tls-crl" : own.files.crl)
                + (path_.empty() ? "" : " (the one in force is in " + path_ + ")");
  }
  ERR_clear_error();
  return warning;
}

void revocation_memory::remember(const credentials& own) {
  const std::lock_guard guard{mutex_};
  // Another user of this memory may have read newer files meanwhile.
  lists_ = not_replaced(own, std::move(lists_));
  for (const auto& list : own.lists)
    if (sk_X509_REVOKED_num(X509_CRL_get_REVOKED(list.get())) > 0)
      lists_.push_back(list);
  ERR_clear_error();
  save_if_changed();
}

void revocation_memory::save_if_changed() {
  if (auto pem = lists_as_pem(lists_); save_ && pem != saved_) {
    saved_ = pem;
    save_(std::move(pem));
  }
}

revoked_set revoked_by(const credentials& own) {
  std::set<std::string> serials;
  for (const auto& list : own.lists)
    if (signer_of(own, list) != nullptr)
      serials.merge(serials_in(list));
  ERR_clear_error();
  std::string all;
  for (const auto& serial : serials)
    all += to_hex(serial) + " ";
  revoked_set result{serials.size(), 1};
  for (const char c : sha256(all).substr(0, 7))
    result.digest = result.digest << 8U | static_cast<unsigned char>(c);
  return result;
}

} // namespace paxtor::net
