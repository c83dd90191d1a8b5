#include "tools/certs/x509.hpp"

#include <array>
#include <memory>
#include <stdexcept>

#include <arpa/inet.h>
#include <openssl/bn.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

namespace paxtor::tools {

namespace {

constexpr long backdated_seconds = 3600;

void expect_openssl(bool succeeded) {
  if (!succeeded)
    throw std::runtime_error{"OpenSSL failed: " + net::openssl_reason()};
}

template <class T>
std::shared_ptr<T> owned(T* object, void (*release)(T*)) {
  expect_openssl(object != nullptr);
  return {object, release};
}

std::shared_ptr<X509_NAME> make_name(const std::string& common_name, const std::string& unit) {
  auto name = owned(X509_NAME_new(), X509_NAME_free);
  const auto add = [&name](int nid, const std::string& text) {
    const auto* bytes = reinterpret_cast<const unsigned char*>(text.c_str());
    expect_openssl(X509_NAME_add_entry_by_NID(name.get(), nid, MBSTRING_UTF8, bytes, -1, -1, 0)
                   == 1);
  };
  if (!unit.empty())
    add(NID_organizationalUnitName, unit);
  add(NID_commonName, common_name);
  return name;
}

x509_ptr begin_certificate(const X509_NAME* subject, const X509_NAME* issuer, EVP_PKEY* public_key,
                           std::chrono::days lifetime) {
  auto certificate = owned(X509_new(), X509_free);
  auto* const raw = certificate.get();
  const auto serial = owned(BN_new(), BN_free);
  expect_openssl(
    X509_set_version(raw, X509_VERSION_3) == 1
    && BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1
    && BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(raw)) != nullptr
    && X509_gmtime_adj(X509_getm_notBefore(raw), -backdated_seconds) != nullptr
    && X509_time_adj_ex(X509_getm_notAfter(raw), static_cast<int>(lifetime.count()), 0, nullptr)
         != nullptr
    && X509_set_subject_name(raw, subject) == 1 && X509_set_issuer_name(raw, issuer) == 1
    && X509_set_pubkey(raw, public_key) == 1);
  return certificate;
}

void add_extension(const x509_ptr& certificate, const x509_ptr& issuer, int nid,
                   const char* value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer.get(), certificate.get(), nullptr, nullptr, 0);
  const auto extension =
    owned(X509V3_EXT_nconf_nid(nullptr, &context, nid, value), X509_EXTENSION_free);
  expect_openssl(X509_add_ext(certificate.get(), extension.get(), -1) == 1);
}

/// Not by OpenSSL's text form, in which a comma in a cluster's name would begin another name.
void add_alternative_names(const x509_ptr& certificate, const certificate_profile& profile) {
  const auto names = owned(GENERAL_NAMES_new(), GENERAL_NAMES_free);
  const auto add = [&names](int kind, const void* bytes, std::size_t size) {
    auto* const name = GENERAL_NAME_new();
    expect_openssl(name != nullptr && sk_GENERAL_NAME_push(names.get(), name) > 0);
    auto* const value = kind == GEN_IPADD ? ASN1_OCTET_STRING_new() : ASN1_IA5STRING_new();
    GENERAL_NAME_set0_value(name, kind, value);
    expect_openssl(value != nullptr && ASN1_STRING_set(value, bytes, static_cast<int>(size)) == 1);
  };
  for (const auto& uri : profile.uris)
    add(GEN_URI, uri.data(), uri.size());
  for (const auto& host : profile.hosts) {
    std::array<unsigned char, sizeof(in6_addr)> address{};
    if (::inet_pton(AF_INET, host.c_str(), address.data()) == 1)
      add(GEN_IPADD, address.data(), sizeof(in_addr));
    else if (::inet_pton(AF_INET6, host.c_str(), address.data()) == 1)
      add(GEN_IPADD, address.data(), sizeof(in6_addr));
    else
      add(GEN_DNS, host.data(), host.size());
  }
  expect_openssl(X509_add1_ext_i2d(certificate.get(), NID_subject_alt_name, names.get(), 0, 0)
                 == 1);
}

/// RFC 5280, 5.2.1 and 5.2.3. `previous` may be null, or have no number.
void add_list_extensions(const crl_ptr& list, const crl_ptr& previous, const x509_ptr& authority) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, authority.get(), nullptr, nullptr, list.get(), 0);
  const auto key_id =
    owned(X509V3_EXT_nconf_nid(nullptr, &context, NID_authority_key_identifier, "keyid"),
          X509_EXTENSION_free);
  auto number = previous ? net::number_of_list(previous) : nullptr;
  if (!number)
    number = owned(BN_new(), BN_free);
  expect_openssl(BN_add_word(number.get(), 1) == 1);
  const auto encoded = owned(BN_to_ASN1_INTEGER(number.get(), nullptr), ASN1_INTEGER_free);
  expect_openssl(X509_CRL_add_ext(list.get(), key_id.get(), -1) == 1
                 && X509_CRL_add1_ext_i2d(list.get(), NID_crl_number, encoded.get(), 0, 0) == 1);
}

template <class Write>
std::string written_by(Write write) {
  const auto sink = owned(BIO_new(BIO_s_mem()), BIO_vfree);
  expect_openssl(write(sink.get()) == 1);
  char* bytes = nullptr;
  const auto size = BIO_get_mem_data(sink.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

} // namespace

key_ptr make_key() {
  return owned(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
}

x509_ptr make_authority(const X509_NAME* subject, const key_ptr& key, std::chrono::days lifetime) {
  auto authority = begin_certificate(subject, subject, key.get(), lifetime);
  add_extension(authority, authority, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  add_extension(authority, authority, NID_key_usage, "critical,keyCertSign,cRLSign");
  add_extension(authority, authority, NID_subject_key_identifier, "hash");
  expect_openssl(X509_sign(authority.get(), key.get(), EVP_sha256()) > 0);
  return authority;
}

x509_ptr make_authority(const std::string& common_name, const key_ptr& key,
                        std::chrono::days lifetime) {
  return make_authority(make_name(common_name, {}).get(), key, lifetime);
}

x509_ptr make_certificate(const certificate_profile& profile, EVP_PKEY* public_key,
                          std::chrono::days lifetime, const x509_ptr& authority,
                          const key_ptr& authority_key) {
  auto certificate =
    begin_certificate(make_name(profile.common_name, profile.unit).get(),
                      X509_get_subject_name(authority.get()), public_key, lifetime);
  add_extension(certificate, authority, NID_basic_constraints, "critical,CA:FALSE");
  add_extension(certificate, authority, NID_key_usage, "critical,digitalSignature");
  add_extension(certificate, authority, NID_ext_key_usage,
                profile.is_server ? "clientAuth,serverAuth" : "clientAuth");
  add_extension(certificate, authority, NID_subject_key_identifier, "hash");
  add_extension(certificate, authority, NID_authority_key_identifier, "keyid");
  add_alternative_names(certificate, profile);
  expect_openssl(X509_sign(certificate.get(), authority_key.get(), EVP_sha256()) > 0);
  return certificate;
}

certificate_profile profile_of(const x509_ptr& certificate) {
  const auto* const subject = X509_get_subject_name(certificate.get());
  certificate_profile profile{net::name_text(subject)};
  std::array<char, 128> text{};
  if (X509_NAME_get_text_by_NID(subject, NID_organizationalUnitName, text.data(), text.size()) > 0)
    profile.unit = text.data();
  profile.is_server = X509_check_purpose(certificate.get(), X509_PURPOSE_SSL_SERVER, 0) == 1;
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names{
    static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate.get(), NID_subject_alt_name, nullptr, nullptr)),
    GENERAL_NAMES_free};
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int kind = 0;
    const auto* const value = static_cast<const ASN1_STRING*>(
      GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &kind));
    if (kind != GEN_URI && kind != GEN_DNS && kind != GEN_IPADD)
      continue;
    const auto* const bytes = reinterpret_cast<const char*>(ASN1_STRING_get0_data(value));
    const auto size = static_cast<std::size_t>(ASN1_STRING_length(value));
    if (kind != GEN_IPADD)
      (kind == GEN_URI ? profile.uris : profile.hosts).emplace_back(bytes, size);
    else if ((size == sizeof(in_addr) || size == sizeof(in6_addr))
             && ::inet_ntop(size == sizeof(in_addr) ? AF_INET : AF_INET6, bytes, text.data(),
                            text.size())
                  != nullptr)
      profile.hosts.emplace_back(text.data());
  }
  return profile;
}

crl_ptr make_revocation_list(const crl_ptr& previous, const std::vector<x509_ptr>& revoked,
                             const x509_ptr& authority, const key_ptr& authority_key) {
  auto list = owned(X509_CRL_new(), X509_CRL_free);
  auto* const raw = list.get();
  const auto now = owned(X509_gmtime_adj(nullptr, 0), ASN1_TIME_free);
  const auto earlier = owned(X509_gmtime_adj(nullptr, -backdated_seconds), ASN1_TIME_free);
  expect_openssl(X509_CRL_set_version(raw, X509_CRL_VERSION_2) == 1
                 && X509_CRL_set_issuer_name(raw, X509_get_subject_name(authority.get())) == 1
                 && X509_CRL_set1_lastUpdate(raw, earlier.get()) == 1
                 && X509_CRL_set1_nextUpdate(raw, X509_get0_notAfter(authority.get())) == 1);
  const auto add = [raw](X509_REVOKED* entry) {
    expect_openssl(entry != nullptr && X509_CRL_add0_revoked(raw, entry) == 1);
    return entry;
  };
  auto* const entries = previous ? X509_CRL_get_REVOKED(previous.get()) : nullptr;
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i)
    add(X509_REVOKED_dup(sk_X509_REVOKED_value(entries, i)));
  for (const auto& certificate : revoked) {
    auto* const entry = add(X509_REVOKED_new());
    expect_openssl(X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate.get()))
                     == 1
                   && X509_REVOKED_set_revocationDate(entry, now.get()) == 1);
  }
  add_list_extensions(list, previous, authority);
  expect_openssl(X509_CRL_sort(raw) == 1
                 && X509_CRL_sign(raw, authority_key.get(), EVP_sha256()) > 0);
  return list;
}

bool is_listed(const crl_ptr& list, const x509_ptr& certificate) {
  X509_REVOKED* entry = nullptr;
  return X509_CRL_get0_by_serial(list.get(), &entry, X509_get0_serialNumber(certificate.get()))
         == 1;
}

std::string to_pem(const x509_ptr& certificate) {
  return written_by([&](BIO* sink) { return PEM_write_bio_X509(sink, certificate.get()); });
}

std::string to_pem(const key_ptr& key) {
  return written_by([&](BIO* sink) {
    return PEM_write_bio_PrivateKey(sink, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string to_pem(const crl_ptr& list) {
  return written_by([&](BIO* sink) { return PEM_write_bio_X509_CRL(sink, list.get()); });
}

} // namespace paxtor::tools
