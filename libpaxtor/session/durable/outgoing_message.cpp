#include "libpaxtor/session/durable/outgoing_message.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

outgoing_message as_withdrawn(outgoing_message message, withdrawal why) {
  message.body = {};
  message.deadline_ms = 0;
  message.withdrawn = why;
  return message;
}

outgoing_message as_one_way(outgoing_message message) {
  message.answer_handler.clear();
  message.answer_id.clear();
  return message;
}

outgoing_message as_answered(const outgoing_message& message, std::uint64_t now_ms) {
  return {.receiver = message.receiver,
          .spec = message.spec,
          .queued_ms = now_ms,
          .id = message.id,
          .answered = true};
}

bool have_same_receiver_type(const outgoing_message& one, const outgoing_message& other) {
  if (one.spec == other.spec)
    return true;
  registry::singleton_spec first;
  registry::singleton_spec second;
  return registry::decode(one.spec.view(), first) && registry::decode(other.spec.view(), second)
         && first.type == second.type;
}

blob spec_with_labels_of(const outgoing_message& message, const outgoing_message& newer) {
  registry::singleton_spec spec;
  registry::singleton_spec newer_spec;
  if (message.spec == newer.spec || !registry::decode(message.spec.view(), spec)
      || !registry::decode(newer.spec.view(), newer_spec) || spec.type != newer_spec.type)
    return message.spec;
  spec.labels = newer_spec.labels;
  return blob{registry::encode(spec)};
}

std::string name_of_message(std::uint64_t number) {
  return std::string{outbox_prefix} + hex_text(number);
}

blob content_of_message(const outgoing_message& message) {
  if (!message.is_refused)
    return encode_blob(message);
  auto stored = message;
  stored.receiver += '\n' + std::exchange(stored.error, {});
  return encode_blob(stored);
}

std::optional<outgoing_message> message_in(std::string_view content) {
  outgoing_message message;
  if (!paxtor::decode(content, message))
    return std::nullopt;
  if (const auto end = message.receiver.find('\n'); end != std::string::npos && !message.is_job()) {
    // 0.9.0 withdraws it at an operator's drop.
    message.is_refused = message.is_waiting();
    message.error = message.receiver.substr(end + 1);
    message.receiver.resize(end);
  }
  return message;
}

std::optional<outgoing_message> read_message(const row_table& rows, const std::string& name) {
  const auto* row = name.starts_with(outbox_prefix) ? rows.find(name) : nullptr;
  auto message = row != nullptr ? message_in(row->content.view()) : std::nullopt;
  if (message && row->is_imported)
    message->is_imported = true;
  return message;
}

void mark_as_imported(registry::cell_parts& parts) {
  for (auto& [name, bytes] : parts) {
    stored_row row;
    if (!name.starts_with(outbox_prefix) || !paxtor::decode(bytes.view(), row))
      continue;
    row.is_imported = !canary("IMPORT_LEAVES_NO_MARK");
    bytes = encode_blob(row);
  }
}

} // namespace paxtor::session
