#include "tools/state/import/state_ends.hpp"

#include <algorithm>
#include <optional>

#include "actors/client/call.hpp"
#include "tools/cli/query.hpp"

namespace paxtor::tools {

replacement message_ends::replacement_for(const state_origin& origin, bool is_edited) {
  return {origin.version, is_edited,
          [this, moment = origin.moment](const std::string& key_text) -> const message_end& {
            return find(moment, key_text);
          }};
}

const message_end& message_ends::find(const std::string& moment, const std::string& key_text) {
  using enum message_end::source;
  const auto origin =
    file_ != nullptr ? file_->origin_of(state_kind::singleton, key_text) : std::nullopt;
  const bool has_same_moment = origin && origin->moment == moment;
  if (has_same_moment && (!skips_existing_ || cluster_ == nullptr))
    return of_same_moment_;
  if (!origin && cluster_ == nullptr)
    return unread_ = {missing, 0};
  auto found = known_.find(key_text);
  if (found == known_.end()) {
    if (known_.size() >= max_read_message_ends)
      return unread_ = {file_ == nullptr || has_same_moment ? kept
                        : origin                            ? other_moment
                                                            : missing};
    found = known_.emplace(key_text, read(key_text, origin)).first;
  }
  return has_same_moment && found->second.from != kept ? of_same_moment_ : found->second;
}

message_end message_ends::read(const std::string& key_text,
                               const std::optional<state_origin>& origin) {
  using enum message_end::source;
  if (!origin) {
    const auto state = read_answers_and_messages(key_text);
    // R23: a durable message goes to the spelling that its receiver has.
    const auto twin =
      state.version == 0
        ? find_twin(cluster_->node(), term::from_canonical(key_text), cluster_->patience())
        : std::nullopt;
    if (!twin)
      return message_end_of(file_ != nullptr ? missing : kept, state);
    return read(twin->name, file_ != nullptr ? file_->origin_of(state_kind::singleton, twin->name)
                                             : std::nullopt);
  }
  if (skips_existing_ && cluster_ != nullptr)
    if (const auto state = read_answers_and_messages(key_text);
        state.version != 0 && state.schema != registry::unfinished_import_schema)
      return message_end_of(kept, state);
  auto end = message_end_of(other_moment, file_->singleton(key_text));
  end.version = origin->version != 0 ? std::optional{origin->version} : std::nullopt;
  return end;
}

// It skips the maps, which may have 64 MiB. A change between two pages does no harm to a warning.
stored_state message_ends::read_answers_and_messages(const std::string& key_text) {
  const auto read_page = [&](const std::string& next_part) {
    constexpr std::uint64_t page_bytes = 64 << 10;
    const auto request = detail::make_call(
      registry::query{registry::query_state{state_kind::singleton, term::from_canonical(key_text),
                                            next_part, page_bytes}},
      cluster_->patience());
    const auto send = [api = cluster_->node().api(), request](auto* self) {
      return detail::call_sender::send(api, self, request);
    };
    return ask_cluster<std::optional<stored_state>>(cluster_->node(), cluster_->patience(), send)
      .value_or(stored_state{});
  };
  auto state = read_page("");
  for (const auto prefix : {registry::inbox_prefix, registry::outbox_prefix}) {
    if (!state.next_part.empty())
      state.next_part = std::max(state.next_part, std::string{prefix});
    while (state.next_part.starts_with(prefix)) {
      auto page = read_page(state.next_part);
      state.parts.merge(page.parts);
      state.next_part = page.next_part;
    }
  }
  return state;
}

} // namespace paxtor::tools
