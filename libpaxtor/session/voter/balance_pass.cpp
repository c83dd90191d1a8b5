#include "libpaxtor/session/voter/balance_pass.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace paxtor::session {

namespace {

/// Singletons of one kind have the same host and the same possible targets.
std::uint64_t hash_of_kind(const registry::singleton& record) {
  auto hash = record.host().value;
  const auto mix = [&hash](const std::string& text) {
    hash = registry::rendezvous_score(hash, registry::hash_text(text));
  };
  mix(record.spec.type);
  mix(record.spec.interface);
  for (const auto& [key, value] : record.spec.labels) {
    mix(key);
    mix(value);
  }
  return hash;
}

/// The moves of one step, and the loads as they will be after them.
class step_plan {
public:
  step_plan(const registry::balance_view& view, const pass_rules& rules)
      : view_(&view), rules_(&rules), totals_(view.hosts, rules.shares) {
    auto options = rules.shares;
    // Keys that the totals have moved are a fair sample, and a small rest is not worth an exchange.
    options.least = std::max(options.least, registry::imbalance::notable);
    for (const auto& type : rules.spread_types) {
      options.only_type = type;
      types_.try_emplace(type, view.hosts, options);
    }
  }

  [[nodiscard]] bool is_even() const {
    return totals_.is_even()
           && std::ranges::all_of(types_, [](const auto& type) { return type.second.is_even(); });
  }

  [[nodiscard]] bool has(const term& name) const {
    return std::ranges::count(moves, name, &registry::balance_step::move::name) > 0;
  }

  /// False: it stays. One that `is_new` moves only in an exchange.
  [[nodiscard]] bool try_to_move(registry::name_it entry, bool is_new) {
    const auto& [name, record] = *entry;
    const auto& host = *view_->records.host_of(record);
    looks += totals_.size();
    if (const auto* target = totals_.target_for(name, host, {record.spec})) {
      if (!is_new)
        add(entry, *target);
      return !is_new;
    }
    const auto type = types_.find(record.spec.type);
    const auto* target =
      type != types_.end() ? type->second.target_for(name, host, {record.spec}) : nullptr;
    if (target == nullptr)
      return false;
    if (is_new || !totals_.can_spare(host, *target)) {
      const auto partner = find_partner(entry, host, *target);
      if (!partner)
        return false;
      add(*partner, host);
    }
    add(entry, *target);
    return true;
  }

  std::vector<registry::balance_step::move> moves;
  std::size_t looks = 0;

private:
  void add(registry::name_it entry, const registry::session& target) {
    const auto& [name, record] = *entry;
    const auto& host = *view_->records.host_of(record);
    totals_.count_move(host, target);
    if (const auto type = types_.find(record.spec.type); type != types_.end())
      type->second.count_move(host, target);
    moves.push_back({name, record.grant, target.id});
  }

  /// A singleton of `target` that can go to `host` in exchange. A new host has only keys that have
  /// just moved, so both may move a second time in their round.
  [[nodiscard]] std::optional<registry::name_it> find_partner(registry::name_it entry,
                                                              const registry::session& host,
                                                              const registry::session& target) {
    const auto& names = view_->records.shuffled();
    auto place = names.after(entry->first.text());
    for (auto left = balance_pass::looks_per_step; left > 0; --left, ++looks, ++place) {
      if (place == names.end())
        place = names.after({});
      if (place->entry == entry)
        break;
      const auto& [name, record] = *place->entry;
      const auto type = record.host() == target.id ? types_.find(record.spec.type) : types_.end();
      if (type != types_.end() && type->second.can_spare(target, host)
          && totals_.suits(host, target, {record.spec}) && view_->may_move(record) && !has(name)
          && !(rules_->is_paused && rules_->is_paused(name, record)))
        return place->entry;
    }
    return std::nullopt;
  }

  const registry::balance_view* view_;
  const pass_rules* rules_;
  registry::host_shares totals_;
  std::map<std::string, registry::host_shares> types_;
};

} // namespace

std::vector<registry::balance_step::move>
balance_pass::step(const registry::balance_view& view, const pass_rules& rules, std::size_t most) {
  step_plan plan{view, rules};
  is_complete_ = plan.is_even();
  if (is_complete_)
    return {};
  const auto& names = view.records.shuffled();
  auto place = names.after(after_);
  for (; place != names.end() && plan.looks < looks_per_step && plan.moves.size() < most;
       ++place, ++plan.looks) {
    const auto& [name, record] = *place->entry;
    after_ = name.text();
    const bool is_automatic = rules.shares.only_rebalanced_types;
    const bool is_new = is_automatic && view.is_new(record);
    const auto kind = hash_of_kind(record) + (is_new ? 1 : 0);
    if (staying_.contains(kind) || plan.has(name)
        || (rules.waiting_types != nullptr && rules.waiting_types->contains(record.spec.type))
        || !(is_automatic ? view.may_move(record) : view.records.can_be_told(record)))
      continue;
    if (rules.is_paused && rules.is_paused(name, record)) {
      has_skipped_ = true;
      continue;
    }
    if (!is_new)
      givers_.insert(record.host());
    if (!plan.try_to_move(place->entry, is_new))
      staying_.insert(kind);
  }
  is_complete_ = place == names.end();
  if (is_complete_)
    for (const auto& [id, host] : view.hosts.all())
      if (!host.hosted.empty() && !givers_.contains(id))
        stuck_.insert(id);
  return std::move(plan.moves);
}

} // namespace paxtor::session
