#pragma once

/// \file
/// Certificates for tests, made on the spot.

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <string>

#include "net/transport/tls.hpp"
#include "test/support/scratch_folder.hpp"

namespace paxtor::test {

using net::tls_files;

/// A CA and a certificate of it, made with the openssl program in a folder that goes away. Throws
/// std::runtime_error if that cannot be.
class authority {
public:
  /// `days`: how long the node's certificate is good for; less than 1: it has expired.
  explicit authority(int days = 2) {
    run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 99 -subj "
        "/CN=ca "
        "-keyout ca.key -out ca.pem");
    run("openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=node "
        "-keyout node.key -out node.csr");
    // Nodes named a to z and v1 to v9 of any cluster may vote, all others not.
    std::ofstream names{folder_ + "/names"};
    names << "subjectAltName=URI:paxtor://*/*";
    for (char name = 'a'; name <= 'z'; ++name)
      names << ",URI:paxtor://*/" << name;
    for (int i = 1; i <= 9; ++i)
      names << ",URI:paxtor://*/v" << i;
    names << ",DNS:www.paxtor.example,IP:127.0.0.1";
    names.close();
    renew(days);
  }

  /// Writes the node's certificate anew.
  void renew(int days) const {
    sign(std::chrono::days{days < 1 ? days - 1 : 0}, std::chrono::days{days});
  }

  /// As `renew`, for a time that a test can wait for.
  void renew_for(std::chrono::seconds lifetime) const { sign({}, lifetime); }

  /// Files whose certificate lacks the usage serverAuth.
  [[nodiscard]] tls_files client_files() const {
    run("(cat names; echo; echo extendedKeyUsage=clientAuth) >usages && openssl x509 -req -in "
        "node.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile usages -out client.pem");
    return {folder_ + "/client.pem", folder_ + "/node.key", folder_ + "/ca.pem"};
  }

  /// Files whose certificate also names the operator alice.
  [[nodiscard]] tls_files operator_files() const {
    run("(cat names; echo ',URI:paxtor-operator://*/alice') >rights && openssl x509 -req -in "
        "node.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile rights -out operator.pem");
    return {folder_ + "/operator.pem", folder_ + "/node.key", folder_ + "/ca.pem"};
  }

  /// As `renew`, good from tomorrow on.
  void renew_for_tomorrow() const { sign(std::chrono::days{1}, std::chrono::days{9}); }

  [[nodiscard]] tls_files files() const {
    return {folder_ + "/node.pem", folder_ + "/node.key", folder_ + "/ca.pem"};
  }

private:
  /// The times count from now. In OpenSSL 3.5, `x509 -days` makes no expired certificate.
  void sign(std::chrono::seconds begins, std::chrono::seconds ends) const {
    std::ofstream{folder_ + "/ca.cnf"} << "[ca]\ndefault_ca=it\n[it]\ndatabase=index\n"
                                          "rand_serial=yes\nnew_certs_dir=.\ncertificate=ca.pem\n"
                                          "private_key=ca.key\ndefault_md=sha256\npolicy=any\n"
                                          "[any]\ncommonName=supplied\n";
    const auto date = [](std::chrono::seconds time) {
      return "$(date -ud '" + std::to_string(time.count()) + " seconds' +%Y%m%d%H%M%SZ)";
    };
    run(": >index && openssl ca -batch -notext -config ca.cnf -extfile names -in node.csr "
        "-out new.pem -startdate "
        + date(begins) + " -enddate " + date(ends) + " && mv new.pem node.pem");
  }

  void run(const std::string& command) const {
    auto all = "cd '" + folder_ + "' && (" + command + ") >log 2>&1";
    if (std::system(all.c_str()) != 0)
      throw std::runtime_error("failed: " + command);
  }

  scratch_folder scratch_;
  std::string folder_ = scratch_.path;
};

} // namespace paxtor::test
