#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace paxtor::session {

/// How long whom a singleton delegated to may answer after its end, if very many requests are open.
inline constexpr std::chrono::minutes answers_after_end{1};

/// R8: the requests that a node's handles have passed on over links, and whose callers have heard
/// nothing yet. Each is taken out once, and whoever takes it answers its caller. So a caller gets
/// one answer, though the singleton's may come after its link has ended.
///
/// `Key`: who asked, and its number for that. `link_ended` needs a field `link` in `Request`.
template <class Key, class Request>
class open_requests {
public:
  /// False, and nothing changes: it is open already.
  [[nodiscard]] bool add(const Key& key, Request what) {
    return all_.try_emplace(key, std::move(what)).second;
  }

  /// Null: it is not open.
  [[nodiscard]] Request* find(const Key& key) {
    const auto found = all_.find(key);
    return found != all_.end() ? &found->second : nullptr;
  }

  /// An answer has come. None: its caller has had one, and this one is to be dropped.
  [[nodiscard]] std::optional<Request> answered(const Key& key) {
    auto found = all_.extract(key);
    return found ? std::optional{std::move(found.mapped())} : std::nullopt;
  }

  /// What was passed on over this link: its outcome is unknown.
  [[nodiscard]] std::vector<Request> link_ended(const auto& link) {
    return take_if([&link](const Request& one) { return one.link == link; });
  }

  /// Those that nobody waits for any more. It looks only when there are twice as many as it left
  /// last time: that bounds both memory and time by the number of requests that callers wait for.
  [[nodiscard]] std::vector<Request> take_stale(const auto& is_stale) {
    if (all_.size() < look_at_)
      return {};
    auto result = take_if(is_stale);
    look_at_ = std::max(min_look_at, 2 * all_.size());
    return result;
  }

  [[nodiscard]] std::vector<Request> take_if(const auto& wanted) {
    std::vector<Request> result;
    for (auto i = all_.begin(); i != all_.end();)
      if (const auto here = i++; wanted(here->second))
        result.push_back(std::move(all_.extract(here).mapped()));
    return result;
  }

private:
  static constexpr std::size_t min_look_at = 1024;

  std::map<Key, Request> all_;
  std::size_t look_at_ = min_look_at;
};

} // namespace paxtor::session
