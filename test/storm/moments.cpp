#include "test/storm/moments.hpp"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <sstream>
#include <utility>

namespace paxtor::storm {

namespace {

class moments_judge {
public:
  void read(const std::string& line) {
    if (!line.ends_with(" ."))
      return;
    std::istringstream in{line.substr(0, line.size() - 2)};
    std::string kind;
    moment told;
    if (!(in >> kind >> told.reader >> told.scope >> told.ns >> told.index >> told.surplus)
        || kind != "moment")
      return object(line);
    std::string key;
    std::string type;
    for (std::uint64_t version = 0, digest = 0; in >> key >> type >> version >> digest;) {
      told.changed.emplace_back(key, version);
      auto& known = keys_[key];
      known.type = type;
      if (version != 0 && known.digests.try_emplace(version, digest).first->second != digest)
        object(told.reader + " has other content than another reader for version "
               + std::to_string(version) + " of " + key);
    }
    moments_.push_back(std::move(told));
  }

  moments_verdict judge(const std::vector<span>& unrest) {
    std::map<std::string, key_versions> copies;
    for (const auto& told : moments_) {
      auto& copy = copies[told.reader];
      for (const auto& [key, version] : told.changed)
        copy[key] = version;
      judge_moment(told, copy);
      if (std::ranges::any_of(unrest, [&](const span& time) {
            return time.from.count() <= told.ns && told.ns < time.until.count();
          }))
        ++result_.in_unrest;
    }
    result_.readers = copies.size();
    result_.moments = moments_.size();
    return std::move(result_);
  }

private:
  using key_versions = std::map<std::string, std::uint64_t>;

  struct moment {
    std::string reader;
    std::string scope;
    std::int64_t ns = 0;
    std::uint64_t index = 0;
    std::int64_t surplus = 0;
    std::vector<std::pair<std::string, std::uint64_t>> changed;
  };

  struct key_past {
    std::string type;
    /// By version.
    std::map<std::uint64_t, std::uint64_t> digests;
  };

  void object(const std::string& text) {
    if (result_.wrong.size() < 100)
      result_.wrong.push_back("feed: " + text);
  }

  void judge_moment(const moment& told, key_versions& copy) {
    const auto head = told.reader + ", current at " + std::to_string(told.index) + ", has ";
    if (told.surplus != 0)
      object(head + std::to_string(told.surplus) + " cents more than the bank began with");
    for (const auto& [key, past] : keys_) {
      const bool fits = told.scope == "*" || told.scope == past.type || told.scope == key;
      const auto later = past.digests.upper_bound(told.index);
      const auto expected = fits && later != past.digests.begin() ? std::prev(later)->first : 0;
      if (copy[key] != expected)
        object(std::string{head}.append(key) + " in version " + std::to_string(copy[key])
               + ", and not " + std::to_string(expected));
    }
  }

  std::vector<moment> moments_;
  std::map<std::string, key_past> keys_;
  moments_verdict result_;
};

} // namespace

moments_verdict judge_moments(const std::vector<std::string>& lines,
                              const std::vector<span>& unrest) {
  moments_judge all;
  for (const auto& line : lines)
    all.read(line);
  return all.judge(unrest);
}

} // namespace paxtor::storm
