#include "libpaxtor/registry/locks/key_order.hpp"

#include <algorithm>
#include <cstdint>

namespace paxtor::registry {

namespace {

struct key_word {
  std::uint64_t word = 0;
  std::size_t position = 0;
};

/// Keys whose first `equal_bytes` are the same.
struct unsorted_keys {
  std::span<key_word> words;
  std::size_t equal_bytes = 0;
};

std::uint64_t key_word_at(std::string_view key, std::size_t offset) {
  std::uint64_t word = 0;
  for (auto i = offset; i < offset + sizeof(word); ++i)
    word = word << 8U | (i < key.size() ? static_cast<unsigned char>(key[i]) : 0U);
  return word;
}

} // namespace

std::vector<std::size_t> key_order(std::span<const std::string_view> keys) {
  std::vector<key_word> words(keys.size());
  for (std::size_t i = 0; i < words.size(); ++i)
    words[i].position = i;
  for (std::vector<unsorted_keys> todo{{words, 0}}; !todo.empty();) {
    const auto [group, offset] = todo.back();
    todo.pop_back();
    bool has_more = false;
    for (auto& key : group) {
      key.word = key_word_at(keys[key.position], offset);
      has_more = has_more || keys[key.position].size() > offset + sizeof(key.word);
    }
    if (!std::ranges::is_sorted(group, {}, &key_word::word))
      std::ranges::sort(group, {}, &key_word::word);
    for (std::size_t first = 0, end = 0; has_more && first < group.size(); first = end) {
      while (end < group.size() && group[end].word == group[first].word)
        ++end;
      if (end - first > 1)
        todo.push_back({group.subspan(first, end - first), offset + sizeof(std::uint64_t)});
    }
  }
  std::vector<std::size_t> order(words.size());
  std::ranges::transform(words, order.begin(), &key_word::position);
  return order;
}

} // namespace paxtor::registry
