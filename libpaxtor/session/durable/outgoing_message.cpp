#include "libpaxtor/session/durable/outgoing_message.hpp"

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
  return encode_blob(message);
}

std::optional<outgoing_message> read_message(const row_table& rows, const std::string& name) {
  const auto* row = name.starts_with(outbox_prefix) ? rows.find(name) : nullptr;
  outgoing_message message;
  if (row == nullptr || !paxtor::decode(row->content.view(), message))
    return std::nullopt;
  message.is_imported = message.is_imported || row->is_imported;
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
