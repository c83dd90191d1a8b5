// Finds the changes of the struct that no `edit()` has announced.

#include <string>
#include <utility>

#include "actors/durable/durable_core.hpp"
#include "libpaxtor/base/cbor.hpp"

namespace paxtor::detail {

bool image_pass::make_room(std::size_t count) {
  if (mode_ == mode::compare)
    give_up();
  else if (ok_)
    image_->resize(size_ + count + size_ / 8);
  return ok_;
}

void image_pass::add_tree(const nlohmann::json& tree, std::size_t depth) {
  using kind = nlohmann::json::value_t;
  // A member that is not saved has no limit of its own.
  constexpr std::size_t deepest = 256;
  if (depth > deepest || !ok_)
    return give_up();
  add(tree.type());
  switch (tree.type()) {
    case kind::null:
    case kind::discarded:
      return;
    case kind::boolean:
      return add(tree.get<bool>());
    case kind::number_integer:
      return add(tree.get<std::int64_t>());
    case kind::number_unsigned:
      return add(tree.get<std::uint64_t>());
    case kind::number_float:
      return add(tree.get<double>());
    case kind::string:
      return add_to_image(*this, tree.get_ref<const std::string&>());
    case kind::binary:
      add(tree.get_binary().subtype());
      return add_to_image<nlohmann::json::binary_t::container_type>(*this, tree.get_binary());
    case kind::array:
      add(tree.size());
      for (const auto& item : tree.get_ref<const nlohmann::json::array_t&>())
        add_tree(item, depth + 1);
      return;
    case kind::object:
      add(tree.size());
      for (const auto& [name, item] : tree.get_ref<const nlohmann::json::object_t&>()) {
        add_to_image(*this, name);
        add_tree(item, depth + 1);
      }
      return;
  }
}

blob durable_core::fingerprint(bool omits_default) const {
  auto format = format_of_struct();
  auto why = format.check_enums(self_->state_enum_check(), struct_);
  format.verifies = false;
  format.write_schema = format.options.schema;
  const enum_watch enums;
  auto bytes = format.encode_directly(struct_, omits_default);
  try {
    if (!bytes) {
      auto value = self_->state_to_json();
      if (omits_default && is_default(value))
        bytes.emplace();
      else if (auto encoded = encode_cbor(std::move(value)))
        bytes.emplace(encoded.take());
      else
        why += encoded.why();
    }
  } catch (...) {
    why += "to_json threw: " + actors::text_of_exception();
  }
  why += enums.why();
  return why.empty() ? *bytes : blob{why + std::string{bytes.value_or(blob{}).view()}};
}

bool durable_core::copy_to_image() {
  image_pass pass{image_, image_pass::mode::copy};
  walk_struct_(pass, struct_);
  image_.resize(pass.ok() ? pass.size() : 0);
  if (image_.size() < image_.capacity() / 2)
    image_.shrink_to_fit();
  return has_image_ = pass.ok();
}

void durable_core::remember_struct(const blob& encoded, bool is_fingerprint) {
  if (!verifies_saves_)
    return;
  // Beside an image, other bytes will do: at worst, a changed cache then counts as an edit.
  fingerprint_ = copy_to_image() || is_fingerprint ? encoded : fingerprint(false);
}

bool durable_core::has_unannounced_edit() {
  if (!verifies_saves_)
    return false;
  if (has_image_) {
    image_pass pass{image_, image_pass::mode::compare};
    walk_struct_(pass, struct_);
    if (pass.ok())
      return false;
  }
  // A member that is not saved, such as a cache, may change freely.
  if (fingerprint(fingerprint_.empty()) != fingerprint_) {
    has_written_ = true;
    return true;
  }
  if (has_image_)
    (void)copy_to_image();
  return false;
}

void durable_core::after_callback() {
  const auto earlier_changes = turns_.changes();
  turns_.notice_edit();
  if (turns_.changes() != earlier_changes)
    settle_soon();
}

} // namespace paxtor::detail
