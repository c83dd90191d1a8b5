#pragma once

/// \file
/// Whom a certificate stands for, and whether two nodes can exchange users' messages. Pure.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::net {

/// Why two linked nodes cannot exchange users' messages: CAF 0.17 and 1.x encode them differently.
/// Empty if they can, or if one of them does not tell its version.
[[nodiscard]] std::string caf_mismatch(const session::hello_frame& mine,
                                       const session::hello_frame& theirs);

/// A warning that names the voters and standbys if their revocation lists differ; else empty. A
/// client's own list counts only if it revokes more than all of theirs: then nobody has copied it.
[[nodiscard]] std::string
revocations_mismatch(const session::hello_frame& mine,
                     const std::vector<const session::hello_frame*>& linked);

/// Each allows more than the one before. `as_client`: not as a voter or standby. `as_listed`: also
/// as a voter, if the voters' list has this name. `yes`: also as a standby.
enum class allowed : std::uint8_t { no, as_client, as_listed, yes };

/// What a node's certificate must allow. `listed`: the voters' list has its name. A standby needs
/// most: others believe it as they believe a voter, and no operator has named it.
[[nodiscard]] constexpr allowed needed_by(bool keeps_log, bool listed) {
  return listed ? allowed::as_listed : keeps_log ? allowed::yes : allowed::as_client;
}

/// The schemes of the URIs in a certificate. CLUSTER/NAME follows each.
inline constexpr std::string_view node_scheme = "paxtor://";
/// S6: its holder is the operator NAME.
inline constexpr std::string_view operator_scheme = "paxtor-operator://";
/// Its DNS names are only for HTTPS, so a program on a voter's machine cannot pose as that voter.
inline constexpr std::string_view client_scheme = "paxtor-client://";
/// S9: its holder may only look, as a client node named ANY@NAME.
inline constexpr std::string_view reader_scheme = "paxtor-reader://";

/// True if one of the names has `reader_scheme`, for whatever cluster. No other name then counts.
[[nodiscard]] bool is_reader(const std::vector<std::string>& names);

/// SCHEME CLUSTER/NAME. If the cluster's name cannot be the host of a URI (RFC 3986), the URI has
/// no "//", and the name is percent-encoded: "paxtor:eu%20west/a". Other TLS libraries, such as
/// Go's, refuse a certificate with a malformed URI.
[[nodiscard]] std::string certificate_uri(std::string_view scheme, std::string_view cluster,
                                          std::string_view name);

/// `voters`: each is NAME=HOST:PORT.
[[nodiscard]] std::vector<paxos::member> listed_in(const std::vector<std::string>& voters);

/// The voters that a node knows of: those of its own list, and those that its cluster has `now`.
[[nodiscard]] std::vector<paxos::member> listed_or_current(std::vector<paxos::member> listed,
                                                           const paxos::configuration& now);

/// A certificate's URIs, and the names of the voters that its other `names_in` stand for. A
/// company's CA gives a DNS name to every host, and a.printers.example.com is not the voter a. So
/// it needs both a DNS name that begins with the voter's name, and the host of the voter's address.
/// A voter whose name is a whole DNS name with a domain needs only that.
[[nodiscard]] std::vector<std::string> names_that_count(const std::vector<std::string>& names,
                                                        const std::vector<paxos::member>& voters);

/// Whether the certificate would stand for a voter of this name, if that were listed at its host.
[[nodiscard]] bool could_be_voter(const std::vector<std::string>& names, const std::string& cluster,
                                  const std::string& node);

/// Whether a certificate with these subjectAltNames may join the cluster under some name. It asks
/// for the voters only if the URIs do not suffice.
[[nodiscard]] bool may_join(const std::vector<std::string>& names, const std::string& cluster,
                            const std::function<std::vector<paxos::member>()>& voters);

/// Whether a certificate with these `names_that_count` may speak as this node of this cluster. Each
/// is a URI, "paxtor://CLUSTER/NODE" ("*" for any cluster; "*" for any node that does not vote), or
/// a voter's name. Such a name makes no standby, and does not count if the URIs name only other
/// clusters. A certificate for NODE also allows clients named ANY@NODE.
[[nodiscard]] allowed may_speak_as(const std::vector<std::string>& names,
                                   const std::string& cluster, const std::string& node);

/// The operator of this cluster that a certificate with these names stands for; empty: none.
[[nodiscard]] std::string operator_in(const std::vector<std::string>& names,
                                      std::string_view cluster);

/// A command's generated name, with @NODE behind it if the certificate is only for that node.
[[nodiscard]] std::string certified_name(const std::vector<std::string>& names,
                                         const std::string& cluster, const std::string& generated);

/// An id for a node of this name. It shows the name, so a certificate decides who may have it: an
/// id is what others' sessions are told apart by.
[[nodiscard]] node_id make_node_id(const std::string& node_name, std::uint64_t random);
[[nodiscard]] bool is_id_of(node_id node, const std::string& node_name);

/// What to do about a certificate that does not allow it: the rest of a sentence.
[[nodiscard]] std::string remedy(const std::string& cluster, const std::string& node, bool votes);

} // namespace paxtor::net
