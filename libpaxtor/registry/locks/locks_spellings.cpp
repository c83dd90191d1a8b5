// R23: keys that spell one id are one lock. Its record has the spelling of the request that made
// it, so reports show a program's own keys, and the image is as it was below `one_id_level`. Two
// spellings that both had a record then stay two locks until one of them is free.

#include <algorithm>
#include <functional>
#include <map>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/locks/locks.hpp"
#include "libpaxtor/registry/one_id.hpp"

namespace paxtor::registry {

lock_map::const_iterator locks::record_of(const term& key) const {
  auto record = locks_.find(key.text());
  if (record != locks_.end() || level_ < one_id_level || canary("SPELLINGS_ARE_TWO_LOCKS"))
    return record;
  const auto unquoted = bare_spelling(key.text());
  if (unquoted)
    record = locks_.find(*unquoted);
  if (record != locks_.end() || quoted_.empty())
    return record;
  const auto& id = unquoted ? *unquoted : key.text();
  const auto other = quoted_.lower_bound({id, {}});
  return other != quoted_.end() && other->first == id ? locks_.find(other->second) : locks_.end();
}

std::optional<std::vector<term>> locks::spellings_in_use(const std::vector<term>& keys) const {
  const auto is_quoted = [](const term& key) { return bare_spelling(key.text()).has_value(); };
  if (level_ < one_id_level || (quoted_.empty() && std::ranges::none_of(keys, is_quoted)))
    return std::nullopt;
  std::vector<term> result;
  std::map<std::string, term> new_by_id;
  for (const auto& key : keys) {
    if (const auto record = record_of(key); record != locks_.end())
      result.push_back(term::from_canonical(record->first));
    else if (keys.size() == 1)
      return std::nullopt;
    else
      result.push_back(new_by_id.try_emplace(id_of_key(key.text()), key).first->second);
  }
  return result;
}

acquire_result locks::acquire(index at, owner_id who, seq of, const std::vector<term>& keys,
                              acquire_mode mode, lock_terms terms, std::vector<grant_note>& notes) {
  auto in_use = spellings_in_use(keys);
  if (!in_use)
    return acquire_records(at, who, of, keys, mode, terms, notes);
  // A grant lists its slots in the order of the records, and a node reads them in that of its keys.
  if (terms.holders > 1
      && std::ranges::adjacent_find(*in_use, std::greater_equal{}) != in_use->end())
    return {.code = status::invalid,
            .grant = {},
            .cycle = {},
            .detail = "one of these shared keys is in use in another spelling, as 42 and \"42\": "
                      "spell it as 'paxtor locks' shows it, or lock it in a request of its own"};
  std::ranges::sort(*in_use);
  in_use->erase(std::unique(in_use->begin(), in_use->end()), in_use->end());
  return acquire_records(at, who, of, *in_use, mode, terms, notes);
}

} // namespace paxtor::registry
