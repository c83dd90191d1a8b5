#include "net/transport/credentials.hpp"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

namespace paxtor::net {

namespace {

/// OpenSSL's own check is of no use here: it refuses every peer when an authority has no list, or
/// when a list is out of date.
bool is_revoked_at_depth(X509_STORE_CTX* check) {
  auto* const chain = X509_STORE_CTX_get0_chain(check);
  const auto depth = X509_STORE_CTX_get_error_depth(check);
  auto* const certificate = sk_X509_value(chain, depth);
  const auto* const issuer = sk_X509_value(chain, depth + 1);
  if (certificate == nullptr || issuer == nullptr)
    return false;
  ERR_set_mark();
  auto* const lists = X509_STORE_CTX_get1_crls(check, X509_get_issuer_name(certificate));
  bool revoked = false;
  for (int i = 0; i < sk_X509_CRL_num(lists) && !revoked; ++i) {
    X509_REVOKED* entry = nullptr;
    auto* const list = sk_X509_CRL_value(lists, i);
    // Two authorities may have the same name.
    revoked = X509_CRL_get0_by_cert(list, &entry, certificate) == 1
              && X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1;
  }
  sk_X509_CRL_pop_free(lists, X509_CRL_free);
  ERR_pop_to_mark();
  return revoked;
}

/// OpenSSL calls it for each certificate of a chain, and for each error.
int refuse_revoked(int ok, X509_STORE_CTX* check) {
  if (ok == 0 || !is_revoked_at_depth(check))
    return ok;
  X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
  return 0;
}

/// Unlike X509_V_FLAG_NO_CHECK_TIME, this still prefers the valid one of two authorities.
int refuse_revoked_at_any_date(int ok, X509_STORE_CTX* check) {
  const auto error = X509_STORE_CTX_get_error(check);
  const bool is_date =
    error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID;
  return refuse_revoked(ok != 0 || is_date ? 1 : 0, check);
}

struct verified_chain {
  int verdict = X509_V_ERR_UNSPECIFIED;
  /// From the first certificate up to its authority, as far as they were found.
  std::vector<x509_ptr> path;
};

verified_chain build_path(SSL_CTX* context, const std::vector<x509_ptr>& chain) {
  verified_chain result;
  if (chain.empty())
    return result;
  const auto free_stack = [](STACK_OF(X509) * stack) { sk_X509_free(stack); };
  const std::unique_ptr<STACK_OF(X509), decltype(free_stack)> others{sk_X509_new_null(),
                                                                     free_stack};
  for (const auto& certificate : chain)
    sk_X509_push(others.get(), certificate.get());
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check{X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free};
  if (check
      && X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), chain.front().get(),
                             others.get())
           == 1) {
    X509_STORE_CTX_set_verify_cb(check.get(), refuse_revoked_at_any_date);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()),
                                     SSL_CTX_get_security_level(context));
    result.verdict =
      X509_verify_cert(check.get()) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check.get());
    auto* const path = X509_STORE_CTX_get0_chain(check.get());
    for (int i = 0; i < sk_X509_num(path); ++i) {
      X509_up_ref(sk_X509_value(path, i));
      result.path.emplace_back(sk_X509_value(path, i), X509_free);
    }
  }
  if (result.path.empty())
    result.path.push_back(chain.front());
  ERR_clear_error();
  return result;
}

std::string subject_in_path(const credentials& own, const verified_chain& built,
                            const x509_ptr& certificate) {
  const auto file = "the certificate " + own.files.certificate;
  return certificate == built.path.front()
           ? file
           : "the authority '" + name_text(X509_get_subject_name(certificate.get())) + "' of "
               + file;
}

std::string check_key(const credentials& own, const key_ptr& key) {
  const auto fits = [&key](const x509_ptr& certificate) {
    return X509_check_private_key(certificate.get(), key.get()) == 1;
  };
  const auto& files = own.files;
  if (fits(own.chain.front()))
    return {};
  if (std::ranges::any_of(own.chain, fits))
    return "the certificate " + files.certificate
           + " is in the wrong order: put the node's own certificate first";
  return "the key " + files.key + " does not belong to the certificate " + files.certificate;
}

/// Kubernetes and Docker mount a secret read-only, and by default with a mode that lets all read
/// it. But only the processes of one container see that mount.
bool is_on_secret_mount(const std::filesystem::path& file) {
  struct statvfs mount {};
  struct stat own {};
  struct stat root {};
  return ::statvfs(file.c_str(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0
         && ::stat(file.c_str(), &own) == 0 && ::stat("/", &root) == 0 && own.st_dev != root.st_dev;
}

bool can_all_read(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const auto allows = [&error](const fs::path& place, fs::perms needed) {
    return (fs::status(place, error).permissions() & needed) == needed && !error;
  };
  const auto file = fs::canonical(path, error);
  if (error || !allows(file, fs::perms::others_read))
    return false;
  for (auto folder = file.parent_path(); folder.has_relative_path(); folder = folder.parent_path())
    if (!allows(folder, fs::perms::others_exec))
      return false;
  return !is_on_secret_mount(file);
}

std::string use_certificate(const credentials& own, const key_ptr& key) {
  auto* const context = own.context.get();
  ERR_clear_error();
  bool taken = SSL_CTX_use_certificate(context, own.chain.front().get()) == 1;
  for (std::size_t i = 1; i < own.chain.size() && taken; ++i)
    taken = SSL_CTX_add1_chain_cert(context, own.chain[i].get()) == 1;
  if (taken && SSL_CTX_use_PrivateKey(context, key.get()) == 1)
    return {};
  const auto subject = "the certificate " + own.files.certificate + " ";
  switch (ERR_GET_REASON(ERR_peek_error())) {
    case SSL_R_EE_KEY_TOO_SMALL:
    case SSL_R_CA_KEY_TOO_SMALL:
      return subject + describe_verdict(X509_V_ERR_EE_KEY_TOO_SMALL);
    case SSL_R_CA_MD_TOO_WEAK:
      return subject + describe_verdict(X509_V_ERR_CA_MD_TOO_WEAK);
    default:
      return subject + "cannot be used for TLS: " + openssl_reason();
  }
}

/// A list that counts for nothing would leave its user in the belief that it does.
std::string add_lists(credentials& own, const std::vector<crl_ptr>& lists,
                      const std::string& path) {
  for (const auto& list : lists) {
    if (signer_of(own, list) == nullptr)
      return "the revocation list " + path + " is signed by '"
             + name_text(X509_CRL_get_issuer(list.get())) + "', which is no authority in "
             + own.files.ca;
    X509_STORE_add_crl(SSL_CTX_get_cert_store(own.context.get()), list.get());
    own.lists.push_back(list);
  }
  return {};
}

/// Fills `own`, and returns what is wrong.
std::string load_into(credentials& own) {
  const auto& files = own.files;
  if (files.certificate.empty() || files.key.empty() || files.ca.empty())
    return "TLS needs a certificate, its key and the CA's certificate: give all three files";
  const auto chain = read_pem("the certificate", files.certificate, pem_kind::certificate);
  const auto key = read_pem("the key", files.key, pem_kind::key);
  if (!chain && !key && read_pem({}, files.key, pem_kind::certificate)
      && read_pem({}, files.certificate, pem_kind::key))
    return "the certificate and the key are swapped: " + files.certificate + " holds the key, and "
           + files.key + " the certificate";
  if (!chain || !key)
    return !chain ? chain.why() : key.why();
  const auto ca = read_pem("the CA file", files.ca, pem_kind::certificate);
  if (!ca)
    return ca.why();
  own.chain = chain->certificates;
  own.authorities = ca->certificates;
  if (auto why = check_key(own, key->key); !why.empty())
    return why;
  if (std::ranges::none_of(own.authorities, [](const x509_ptr& certificate) {
        return X509_check_ca(certificate.get()) != 0 || X509_self_signed(certificate.get(), 0) == 1;
      }))
    return "the CA file " + files.ca + " holds the certificate of a node, not of an authority";

  own.context = {SSL_CTX_new(TLS_method()), SSL_CTX_free};
  auto* const context = own.context.get();
  if (context == nullptr)
    return "OpenSSL cannot create a context: " + openssl_reason();
  if (auto why = use_certificate(own, key->key); !why.empty())
    return why;
  auto* const store = SSL_CTX_get_cert_store(context);
  for (const auto& authority : own.authorities)
    X509_STORE_add_cert(store, authority.get());
  if (auto why = add_lists(own, ca->revocation_lists, files.ca); !why.empty())
    return why;
  if (!files.crl.empty()) {
    const auto lists = read_pem("the revocation list", files.crl, pem_kind::revocation_list);
    if (auto why = lists ? add_lists(own, lists->revocation_lists, files.crl) : lists.why();
        !why.empty())
      return why;
  }
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  // Both sides show a certificate of the CA; names in certificates are not compared with addresses.
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, refuse_revoked);
  // Else OpenSSL builds and verifies the own chain in each handshake, and sends the root along,
  // which the other side has.
  SSL_CTX_build_cert_chain(context, SSL_BUILD_CHAIN_FLAG_UNTRUSTED | SSL_BUILD_CHAIN_FLAG_NO_ROOT
                                      | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR
                                      | SSL_BUILD_CHAIN_FLAG_CLEAR_ERROR);
  // An intermediate authority in the CA file is trusted without its root. This comes after the
  // own chain is built, which must be whole for peers that have only the root.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  return {};
}

} // namespace

result<credentials> load_credentials(const tls_files& files) {
  credentials own{files, {}, {}, {}, nullptr};
  auto why = load_into(own);
  ERR_clear_error();
  if (!why.empty())
    return problem{std::move(why)};
  return own;
}

const X509* signer_of(const credentials& own, const crl_ptr& list) {
  for (const auto* candidates : {&own.authorities, &own.chain})
    for (const auto& candidate : *candidates)
      if (X509_NAME_cmp(X509_get_subject_name(candidate.get()), X509_CRL_get_issuer(list.get()))
            == 0
          && X509_CRL_verify(list.get(), X509_get0_pubkey(candidate.get())) == 1)
        return candidate.get();
  return nullptr;
}

std::vector<tls_fault> find_faults(const credentials& own, const tls_needs& needs) {
  using cause = tls_fault::cause;
  std::vector<tls_fault> faults;
  const auto built = build_path(own.context.get(), own.chain);
  const auto* const leaf = own.chain.front().get();
  const auto subject = "the certificate " + own.files.certificate + " ";
  if (needs.check_names)
    if (auto why = needs.check_names(names_in(leaf)); !why.empty())
      faults.push_back({cause::name, subject + why});

  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  for (const auto& certificate : built.path) {
    const auto begins = time_of(X509_get0_notBefore(certificate.get()));
    const auto ends = time_of(X509_get0_notAfter(certificate.get()));
    const auto owner = subject_in_path(own, built, certificate);
    if (now >= ends)
      faults.push_back({cause::time, owner + " has expired on " + date_text(ends) + ": renew it"});
    else if (now < begins)
      faults.push_back({cause::time, owner + " is not valid before " + date_text(begins)
                                       + ", and this machine's clock says " + date_text(now)});
  }

  const auto allows = [&built](int purpose) {
    return std::ranges::all_of(built.path, [&](const x509_ptr& certificate) {
      const bool is_authority = certificate != built.path.front();
      // The verdict below tells of an issuer that is no authority.
      return (is_authority && X509_check_ca(certificate.get()) == 0)
             || X509_check_purpose(certificate.get(), purpose, is_authority ? 1 : 0) != 0;
    });
  };
  if (needs.dials && !allows(X509_PURPOSE_SSL_CLIENT))
    faults.push_back({cause::usage, subject
                                      + "lacks the usage clientAuth, so this node cannot connect "
                                        "to others: issue it with clientAuth and serverAuth"});
  if ((needs.listens || needs.must_accept) && !allows(X509_PURPOSE_SSL_SERVER))
    faults.push_back({cause::usage,
                      subject
                        + "lacks the usage serverAuth, so nobody can connect to this node: use a "
                          "voter's or a host's certificate",
                      needs.must_accept});

  if (built.verdict == X509_V_ERR_CERT_REVOKED)
    faults.push_back({cause::revoked, subject + "is revoked: issue one with a new key"});
  else if (built.verdict != X509_V_OK)
    faults.push_back({cause::untrusted,
                      subject + describe_verdict(built.verdict) + " (its issuer is '"
                        + name_text(X509_get_issuer_name(leaf)) + "', and the CA file is "
                        + own.files.ca + ")",
                      false});
  if (can_all_read(own.files.key))
    faults.push_back({cause::exposed_key, "every account of this machine can read the key "
                                            + own.files.key
                                            + ": run 'chmod o-r' on it, and replace it if others "
                                              "may have read it"});
  ERR_clear_error();
  return faults;
}

expiry first_expiry(const credentials& own) {
  const auto built = build_path(own.context.get(), own.chain);
  const auto end_of = [](const x509_ptr& certificate) {
    return time_of(X509_get0_notAfter(certificate.get()));
  };
  // Of two that end together, the authority must be renewed first.
  const auto first = std::ranges::min_element(built.path.rbegin(), built.path.rend(), {}, end_of);
  return {end_of(*first), subject_in_path(own, built, *first)};
}

int verify_chain(SSL_CTX* context, const std::vector<x509_ptr>& chain) {
  return build_path(context, chain).verdict;
}

std::string describe_verdict(long verdict) {
  switch (verdict) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "has expired, or its authority has";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "is not valid yet: are both clocks right?";
    case X509_V_ERR_CERT_REVOKED:
      return "is revoked";
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
      return "rests on a key that is too short: use EC, or RSA with 2048 bits or more";
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return "is signed with a weak hash, such as SHA-1: sign it with SHA-256";
    case X509_V_ERR_INVALID_CA:
    case X509_V_ERR_KEYUSAGE_NO_CERTSIGN:
      return "is signed by a certificate that is no authority";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return "is not signed by this node's CA, or lacks an intermediate certificate";
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return "is not signed by this node's CA, but by itself";
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return "is not signed by this node's CA";
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return "is not signed by this node's CA, but by another one of the same name";
    default:
      return "is not trusted: " + std::string{X509_verify_cert_error_string(verdict)};
  }
}

} // namespace paxtor::net
