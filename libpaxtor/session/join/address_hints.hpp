#pragma once

/// \file
/// Rule L9: how nodes find a voter whose host name still resolves to its old address.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/join/joining.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// What a HOST:PORT is. `unusable` includes wildcards, and addresses with an interface's name.
enum class address_kind : std::uint8_t { unusable, name, loopback, remote };

/// The driver supplies it, because it takes the system's parser of IP addresses.
using address_parser = address_kind (*)(const std::string& address);

/// Call this address, and report the end of the call under this id.
struct hint_call {
  std::uint64_t id = 0;
  std::string address;
};

enum class hint_outcome : std::uint8_t {
  answered,   ///< by the wanted voter
  no_answer,  ///< The address is tried again.
  wrong_node, ///< or a refusal. The hint is forgotten.
};

/// Keeps the addresses at which voters were seen, and says when to call one. A voter that has moved
/// calls the others, so they know where it is long before DNS does, and tell it in their hellos.
/// Pure; the hub owns it.
///
/// These calls come beside those to the voter's name, and their failures are no news for `joining`.
/// So a wrong hint delays nothing, and makes no rival of a stranger. `self` is always this node's
/// current hello.
class address_hints {
public:
  /// A name that works needs no second call.
  static constexpr std::chrono::milliseconds head_start{250};
  static constexpr std::chrono::seconds retry_after{1};
  /// Without a link to the voter, a hint is forgotten this long after it was last told.
  static constexpr std::chrono::minutes lifetime{5};
  /// For each voter: the hints that are kept, and the calls that are open.
  static constexpr std::size_t max_kept = 8;
  /// For each voter in one hello: where it says that it is, and where its connection comes from.
  /// Behind NAT only the second may work, and behind a proxy only the first.
  static constexpr std::size_t max_told = 2;

  explicit address_hints(address_parser kind_of) : kind_of_(kind_of) {}

  /// Returns whether this node is a voter or standby that advertises a host name.
  [[nodiscard]] bool needs_hints(const hello_frame& node) const;

  /// Returns whether the sender of `hello` has followed a hint to another voter than this node.
  [[nodiscard]] static bool is_misled(const hello_frame& self, const hello_frame& hello);

  /// A link is up, or a new hello with these hints has come on it. `seen_at` is the peer's address
  /// as the connection shows it. Returns whether this node has new hints to tell its peers.
  /// REQUIRES: the peer's certificate allows its hello.
  [[nodiscard]] bool linked(time_point now, const hello_frame& self, const hello_frame& peer,
                            const std::string& seen_at, const std::vector<address_hint>& hints);
  void unlinked(time_point now, node_id node);

  /// How the driver's calls to the voters' names stand.
  void calls_are(const std::map<std::string, call_state>& calls) { calls_ = calls; }
  /// The latest look-up for this voter has found these addresses. They need no second call.
  void resolved(const std::string& name, std::set<std::string> addresses);

  /// The hints for a hello. They are only what this node sees itself, so no old one circulates.
  [[nodiscard]] std::vector<address_hint> to_tell(const hello_frame& self,
                                                  const std::string& own_address) const;

  /// Call it at `next_wake`, and at least once a second.
  [[nodiscard]] std::vector<hint_call> take_calls(time_point now, const hello_frame& self);
  [[nodiscard]] std::optional<time_point> next_wake(const hello_frame& self) const;

  /// The voter that an open call is for. Not valid() if it needs no link any more.
  [[nodiscard]] voter_id wanted_by(std::uint64_t call) const;
  /// Returns whether this answer to an open call may be judged like any other hello.
  [[nodiscard]] bool is_wanted(std::uint64_t call, const hello_frame& self,
                               const hello_frame& answer) const;
  void call_ended(time_point now, std::uint64_t call, hint_outcome outcome);

private:
  struct candidate {
    address_hint hint;
    /// Of the voter that has told it.
    cluster_id cluster;
    time_point next_try;
    time_point forget_at;
  };

  struct linked_voter {
    std::string name;
    cluster_id cluster;
    std::vector<address_hint> hints;

    bool operator==(const linked_voter&) const = default;
  };

  /// Returns whether this node can call an address that the peer at `seen_at` has told.
  [[nodiscard]] bool is_usable(const std::string& address, const std::string& seen_at) const;
  void keep(time_point now, const address_hint& hint, cluster_id cluster);
  [[nodiscard]] bool is_linked(const std::string& name) const;
  [[nodiscard]] bool may_call(const hello_frame& self, const candidate& kept) const;

  address_parser kind_of_;
  std::map<node_id, linked_voter> linked_;
  /// By the voter's name. The one that was told last comes last.
  std::map<std::string, std::vector<candidate>> kept_;
  std::map<std::string, std::set<std::string>> resolved_;
  std::map<std::string, call_state> calls_;
  std::map<std::uint64_t, candidate> open_;
  std::uint64_t last_call_ = 0;
};

} // namespace paxtor::session
