#pragma once

/// \file
/// Who gets in without certificates: the node's own account, the members of its group, and root.

#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>

#include "net/transport/socket_owner.hpp"

namespace paxtor::net {

/// Whether the system's account database lists `group` for that account, also as its primary one.
/// It blocks for as long as that database takes. nullopt: it cannot be read now.
[[nodiscard]] std::optional<bool> is_group_member(uid_t account, gid_t group);

/// For one thread.
class account_gate {
public:
  using clock = std::chrono::steady_clock;

  /// How long an answer of the account database counts.
  static constexpr std::chrono::seconds membership_lasts{1};
  /// That database may be a server which hangs. After this time, its previous answer counts.
  static constexpr std::chrono::milliseconds database_patience{500};

  using member_test = std::function<std::optional<bool>(uid_t, gid_t)>;

  /// `is_member` runs on a thread that nobody waits for. If it cannot tell, its previous answer
  /// counts: a node that is out of descriptors must not end its members' links.
  explicit account_gate(member_test is_member = is_group_member);

  /// These need no look-up.
  [[nodiscard]] static bool is_root_or_own(uid_t account);

  /// Ask early: a peer that has closed its socket is not admitted.
  [[nodiscard]] socket_owner owner_of_peer(int fd) { return owners_.owner_of_peer(fd); }

  [[nodiscard]] bool admits(const socket_owner& peer);

  /// Why a peer is not admitted, and what to do: the rest of a sentence about that peer.
  [[nodiscard]] static std::string describe_refusal(const socket_owner& peer);

private:
  struct membership {
    bool is_member = false;
    clock::time_point asked_at{};
  };

  /// Takes the answer of the open look-up, if it comes in time.
  void await_look_up();

  socket_owners owners_;
  member_test is_member_;
  std::map<uid_t, membership> memberships_;
  /// Only one is open at a time.
  struct {
    uid_t account = 0;
    clock::time_point began{};
    std::future<std::optional<bool>> answer{};
  } look_up_;
};

} // namespace paxtor::net
