// Finds the changes that the user's code makes through a reference from an earlier `edit()`.

#include <optional>

#include "actors/durable/durable_core.hpp"

namespace paxtor::detail {

durable_core::edit_watch::edit_watch(durable_core& core, bool is_continuation) {
  const auto lent = core.lent_;
  if (lent != lent_to::function && (lent != lent_to::handler || !is_continuation))
    return;
  core_ = &core;
  // The turn must keep the value for its undo now. Later it would find the changed one.
  if (core.has_unencoded_edit_)
    core.turns_.on_edit();
  else if (!core.last_encoded_)
    if (auto bytes = core.encode_struct(true))
      core.last_encoded_ = bytes.take();
}

durable_core::edit_watch::~edit_watch() {
  // Without these bytes there has been an edit, so the whole struct will be saved.
  if (core_ == nullptr || !core_->last_encoded_)
    return;
  const auto bytes = core_->encode_struct(core_->last_encoded_->empty());
  if (!bytes || *bytes != *core_->last_encoded_)
    core_->note_edit();
}

} // namespace paxtor::detail
