#pragma once

/// \file
/// Keeps an older revocation list from admitting a revoked certificate again.

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "net/transport/credentials.hpp"

namespace paxtor::net {

/// The revocation lists that a node has used. Each stays in force until the node's files have a
/// list of the same authority that is newer, or that revokes all the same certificates. A list is
/// newer by its CRL number (RFC 5280, 5.2.3), or by its date if one of the two has no number.
/// Thread-safe: a node's links and its HTTPS server share one.
class revocation_memory {
public:
  /// Gets all remembered lists as PEM. It must not block, nor call the memory.
  using saver = std::function<void(std::string pem)>;

  /// `lists`: what an earlier process has saved in the file `path`.
  explicit revocation_memory(std::vector<crl_ptr> lists = {}, std::string path = {});

  /// Calls `save` after each change from now on, and at once if there has been one.
  void save_with(saver save);

  /// Adds the remembered lists that the files of `own` do not replace. Returns a warning if one of
  /// them is of an authority that `own` trusts, else nothing.
  /// REQUIRES: `own` is freshly loaded, and no other thread uses it.
  [[nodiscard]] std::string enforce(credentials& own) const;

  /// The node uses `own` from now on. REQUIRES: `enforce` was applied to it.
  void remember(const credentials& own);

private:
  void save_if_changed();

  mutable std::mutex mutex_;
  std::vector<crl_ptr> lists_;
  std::string path_;
  saver save_;
  std::string saved_;
};

/// What the lists of a node's authorities revoke, for a comparison with other nodes.
struct revoked_set {
  std::uint64_t count = 0;
  /// Of the certificates' serial numbers. It is never 0 for a node with TLS.
  std::uint64_t digest = 0;
};

[[nodiscard]] revoked_set revoked_by(const credentials& own);

} // namespace paxtor::net
