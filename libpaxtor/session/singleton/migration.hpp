#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <utility>

namespace paxtor::registry {

/// Who may send to a singleton, and who must let go of it before it ends to live elsewhere (R5).
/// Its host has one for each. `User`: what a host knows a node by.
///
/// A user that lets go answers over the link that its messages took, so all that it sent is in the
/// singleton's mailbox by then. One that has ended, or whose link has, sends nothing more either.
///
/// I56 may_end() is true only when every node that got the handle has let go of it, is gone, or was
/// waited for long enough.
/// I58 the handle of one that moves is given to nobody.
template <class User>
class migration {
public:
  /// This node wants the handle. False: it moves, and nobody gets it.
  [[nodiscard]] bool admit(const User& user) {
    if (!moves_)
      users_.insert(user);
    return !moves_;
  }

  /// It shall move. Whom to ask to let go; nullopt: it moves already.
  [[nodiscard]] std::optional<std::set<User>> begin() {
    if (std::exchange(moves_, true))
      return std::nullopt;
    return users_;
  }

  /// It has let go, or is gone. True if the singleton may end now, and could not before.
  [[nodiscard]] bool release(const User& user) { return users_.erase(user) > 0 && may_end(); }
  [[nodiscard]] bool release(const std::set<User>& gone) {
    return std::erase_if(users_, [&gone](const User& x) { return gone.contains(x); }) > 0
           && may_end();
  }

  [[nodiscard]] bool waits_for(const User& user) const { return moves_ && users_.contains(user); }
  [[nodiscard]] bool moves() const { return moves_; }
  [[nodiscard]] bool may_end() const { return moves_ && users_.empty(); }

private:
  std::set<User> users_;
  bool moves_ = false;
};

} // namespace paxtor::registry
