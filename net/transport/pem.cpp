#include "net/transport/pem.hpp"

#include <array>
#include <cerrno>
#include <ctime>
#include <string_view>
#include <system_error>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::net {

namespace {

constexpr std::string_view pem_begin = "-----BEGIN ";

using bio_ptr = std::unique_ptr<BIO, decltype(&BIO_free)>;

/// Returns why it cannot, as the rest of a sentence; empty: `bytes` has the file.
std::string read_regular_file(const std::string& path, std::string& bytes) {
  const auto failed = [] { return "cannot be read: " + std::system_category().message(errno); };
  const int fd = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
  if (fd < 0)
    return failed();
  std::string why;
  struct stat about {};
  if (::fstat(fd, &about) != 0)
    why = failed();
  else if (!S_ISREG(about.st_mode))
    why = S_ISDIR(about.st_mode) ? "is a directory: name a file in it" : "is not a regular file";
  std::array<char, 8192> piece{};
  while (why.empty()) {
    const auto got = ::read(fd, piece.data(), piece.size());
    if (got == 0)
      break;
    if (got > 0)
      bytes.append(piece.data(), static_cast<std::size_t>(got));
    else if (errno != EINTR)
      why = failed();
    if (bytes.size() > max_pem_bytes)
      why = "is larger than " + std::to_string(max_pem_bytes >> 20) + " MiB";
  }
  ::close(fd);
  return why;
}

/// Undoes what editors and YAML do to PEM: byte order marks, indentation, other line ends, and
/// blank lines. It also separates two files that were joined without a line end.
std::string tidy_pem(std::string text) {
  const auto replace_all = [&text](std::string_view from, std::string_view to) {
    std::string replaced;
    std::size_t done = 0;
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, done)) {
      replaced.append(text, done, at - done).append(to);
      done = at + from.size();
    }
    text = replaced.append(text, done);
  };
  replace_all("\xef\xbb\xbf", "");
  replace_all("\xc2\xa0", " ");
  replace_all("\r", "\n");
  replace_all("----------BEGIN ", "-----\n-----BEGIN ");
  std::string result;
  for (const auto& line : split(text, '\n'))
    // A blank line must follow the headers of an encrypted key.
    result += line + (line.starts_with("DEK-Info:") ? "\n\n" : "\n");
  return result;
}

template <class T>
std::shared_ptr<T> parse_der(std::string_view der, T* (*parse)(T**, const unsigned char**, long),
                             void (*release)(T*)) {
  const auto* at = reinterpret_cast<const unsigned char*>(der.data());
  return {parse(nullptr, &at, static_cast<long>(der.size())), release};
}

struct pem_block {
  std::string name;
  std::string header;
  std::string der;
};

/// Stops at the first block that is damaged.
std::vector<pem_block> blocks_of(const std::string& text) {
  std::vector<pem_block> result;
  const bio_ptr source{BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  long size = 0;
  while (source && PEM_read_bio(source.get(), &name, &header, &data, &size) == 1) {
    result.push_back(
      {name, header, {reinterpret_cast<const char*>(data), static_cast<std::size_t>(size)}});
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_free(data);
  }
  return result;
}

std::size_t count_blocks(std::string_view text) {
  std::size_t count = 0;
  for (const auto& line : split(text, '\n'))
    count += line.starts_with("-----BEGIN") ? 1 : 0;
  return count;
}

/// What a file without any PEM block is, and what to do.
std::string describe_other_format(std::string_view bytes) {
  if (trimmed(bytes).empty())
    return "is empty";
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")
      || bytes.find(std::string_view{"B\0E\0G\0I\0N", 9}) != std::string_view::npos)
    return "is in UTF-16: save it as ASCII or UTF-8";
  if (trimmed(bytes).starts_with("LS0tLS1CRUdJT"))
    return "is PEM that was encoded in base64 once more: decode it with 'base64 -d'";
  if (parse_der(bytes, d2i_X509, X509_free))
    return "is a certificate in DER, not in PEM: convert it with 'openssl x509 -inform der'";
  if (parse_der(bytes, d2i_X509_CRL, X509_CRL_free))
    return "is a revocation list in DER: it belongs in tls-crl";
  if (parse_der(bytes, d2i_PKCS12, PKCS12_free))
    return "is a PKCS#12 bundle, not PEM: convert it with 'openssl pkcs12 -nodes'";
  if (parse_der(bytes, d2i_PKCS7, PKCS7_free))
    return "is a PKCS#7 bundle, not PEM: convert it with 'openssl pkcs7 -inform der -print_certs'";
  if (parse_der(bytes, d2i_AutoPrivateKey, EVP_PKEY_free))
    return "is a private key in DER, not in PEM: convert it with 'openssl pkey -inform der'";
  if (bytes.find(pem_begin) != std::string_view::npos)
    return "has other text before -----BEGIN on the same line: remove it";
  return "is not a PEM file: no line begins with -----BEGIN";
}

bool is_certificate_block(const std::string& name) {
  return name == PEM_STRING_X509 || name == PEM_STRING_X509_OLD || name == PEM_STRING_X509_TRUSTED;
}

std::string describe_block(const std::string& name) {
  if (is_certificate_block(name))
    return "a certificate";
  if (name == PEM_STRING_X509_CRL)
    return "a revocation list";
  if (name.ends_with("CERTIFICATE REQUEST"))
    return "a signing request (have your authority sign it)";
  if (name == PEM_STRING_PKCS7)
    return "a PKCS#7 bundle (convert it with 'openssl pkcs7 -print_certs')";
  if (name.ends_with("PRIVATE KEY"))
    return "a private key";
  if (name.ends_with("PUBLIC KEY"))
    return "a public key";
  return "a block '" + printable(name.substr(0, 40)) + "'";
}

/// Returns what is wrong with the block; empty: `content` has it, or it is of no interest.
std::string take_block(const pem_block& block, pem_kind wanted, pem_content& content) {
  bool parsed = true;
  if (is_certificate_block(block.name) && wanted == pem_kind::certificate) {
    parsed =
      content.certificates.emplace_back(parse_der(block.der, d2i_X509_AUX, X509_free)) != nullptr;
  } else if (block.name == PEM_STRING_X509_CRL && wanted != pem_kind::key) {
    parsed =
      content.revocation_lists.emplace_back(parse_der(block.der, d2i_X509_CRL, X509_CRL_free))
      != nullptr;
  } else if (block.name.ends_with("PRIVATE KEY") && wanted == pem_kind::key && !content.key) {
    if (block.name == PEM_STRING_PKCS8 || block.header.find("ENCRYPTED") != std::string::npos)
      return "is encrypted, and a node cannot ask for a pass phrase: decrypt it with 'openssl "
             "pkey'";
    if (block.name.starts_with("OPENSSH"))
      return "is an SSH key, not the key of a certificate";
    content.key = parse_der(block.der, d2i_AutoPrivateKey, EVP_PKEY_free);
    parsed = content.key != nullptr;
  }
  return parsed ? ""
                : "has " + describe_block(block.name) + " that is damaged: copy the file again";
}

/// Returns what is wrong with the file, as the rest of a sentence.
std::string parse_pem(const std::string& bytes, pem_kind wanted, pem_content& content) {
  const auto text = tidy_pem(bytes);
  const auto expected = count_blocks(text);
  if (expected == 0) {
    auto list = parse_der(bytes, d2i_X509_CRL, X509_CRL_free);
    if (!list || wanted != pem_kind::revocation_list)
      return describe_other_format(bytes);
    content.revocation_lists.push_back(std::move(list));
    return {};
  }
  const auto blocks = blocks_of(text);
  if (blocks.size() < expected)
    return "is cut off, or its lines are damaged: copy the file again";
  for (const auto& block : blocks)
    if (auto why = take_block(block, wanted, content); !why.empty())
      return why;
  const auto instead = "holds " + describe_block(blocks.back().name) + ", but no ";
  switch (wanted) {
    case pem_kind::certificate:
      return content.certificates.empty() ? instead + "certificate" : "";
    case pem_kind::key:
      return !content.key ? instead + "private key" : "";
    case pem_kind::revocation_list:
      break;
  }
  return content.revocation_lists.empty() ? instead + "revocation list" : "";
}

} // namespace

result<pem_content> read_pem(const std::string& label, const std::string& path, pem_kind wanted) {
  std::string bytes;
  pem_content content;
  auto why = read_regular_file(path, bytes);
  if (why.empty())
    why = parse_pem(bytes, wanted, content);
  ERR_clear_error();
  if (!why.empty())
    return problem{label + " " + path + " " + why};
  // Else OpenSSL sorts at the first look-up, while another thread may read the entries.
  for (const auto& list : content.revocation_lists)
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list.get()));
  return content;
}

std::vector<std::string> names_in(const X509* certificate) {
  std::vector<std::string> result;
  if (certificate == nullptr)
    return result;
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> all{
    static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
    GENERAL_NAMES_free};
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) {
    int kind = 0;
    const auto* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all.get(), i), &kind);
    if (kind != GEN_URI && kind != GEN_DNS && kind != GEN_IPADD)
      continue;
    const auto* text = static_cast<const ASN1_STRING*>(value);
    if (kind == GEN_IPADD) {
      const int size = ASN1_STRING_length(text);
      const int family = size == 4 ? AF_INET : size == 16 ? AF_INET6 : AF_UNSPEC;
      if (std::array<char, INET6_ADDRSTRLEN> address{};
          ::inet_ntop(family, ASN1_STRING_get0_data(text), address.data(), address.size())
          != nullptr)
        result.push_back(std::string{"IP:"} + address.data());
      continue;
    }
    result.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                        static_cast<std::size_t>(ASN1_STRING_length(text)));
    // RFC 5280: a scheme is the same in capitals.
    if (const auto scheme = result.back().find(':'); kind == GEN_URI && scheme != std::string::npos)
      result.back().replace(0, scheme, ascii_lower(result.back().substr(0, scheme)));
  }
  return result;
}

std::shared_ptr<BIGNUM> number_of_list(const crl_ptr& list) {
  const std::unique_ptr<ASN1_INTEGER, decltype(&ASN1_INTEGER_free)> number{
    static_cast<ASN1_INTEGER*>(X509_CRL_get_ext_d2i(list.get(), NID_crl_number, nullptr, nullptr)),
    ASN1_INTEGER_free};
  return {number ? ASN1_INTEGER_to_BN(number.get(), nullptr) : nullptr, BN_free};
}

std::string name_text(const X509_NAME* name) {
  std::array<char, 256> text{};
  const auto size = static_cast<int>(text.size());
  if (X509_NAME_get_text_by_NID(name, NID_commonName, text.data(), size) <= 0)
    X509_NAME_oneline(name, text.data(), size);
  return printable(text.data());
}

std::chrono::sys_seconds time_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1)
    return {};
  return std::chrono::sys_seconds{std::chrono::seconds{::timegm(&parts)}};
}

std::string date_text(std::chrono::sys_seconds time) {
  const std::time_t seconds = time.time_since_epoch().count();
  std::tm parts{};
  std::array<char, 64> text{};
  if (::gmtime_r(&seconds, &parts) == nullptr)
    return "an unknown date";
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M UTC", &parts)};
}

std::string openssl_reason() {
  const auto* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "OpenSSL gives no reason";
}

} // namespace paxtor::net
