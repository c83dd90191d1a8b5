#include "libpaxtor/registry/image.hpp"

#include <optional>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

namespace {

constexpr std::string_view magic = "paxtor registry";

std::uint64_t read_version(image_reader& in) {
  return in.text(magic.size()) == magic ? in.number() : 0;
}

/// Versions 4 to 7 were never released.
bool is_readable(std::uint64_t version) {
  return (version >= oldest_image && version <= legacy_image)
         || (version >= level_0_image && version <= image_version);
}

/// The version that is written at a feature level, unless a cluster serves at level 0.
std::uint64_t image_of_level(std::uint64_t level) {
  if (level >= nested_locks_level)
    return level_7_image;
  if (level >= offer_level)
    return level_6_image;
  if (level >= balance_level)
    return level_5_image;
  if (level >= hold_level)
    return level_4_image;
  if (level >= save_credit_level)
    return level_3_image;
  return level >= own_ttl_level ? level_2_image : level_1_image;
}

/// What an image has before its tables.
struct image_front {
  std::uint64_t level = 0;
  cluster_phase phase = cluster_phase::serving;
  ttl_record ttls;
  std::uint64_t restored_time_ms = 0;
  std::uint64_t last_backup_ms = 0;
  index last;
  std::optional<cell_section> cells;
};

/// None if the bytes are malformed. Without `with_rows`, `in` is of no further use.
std::optional<image_front> load_front(image_reader& in, bool with_rows) {
  const auto version = read_version(in);
  if (!is_readable(version))
    return std::nullopt;
  in.version_is(version);
  image_front front;
  if (in.has(level_1_image)) {
    front.level = in.number_upto(newest_level);
    front.phase = static_cast<cluster_phase>(
      in.number_upto(static_cast<std::uint64_t>(cluster_phase::restored)));
    if (image_of_level(front.level) != version)
      return std::nullopt;
    if ((front.level == 0) != (front.phase == cluster_phase::legacy)
        && !canary("IMAGE_ABOVE_LEVEL"))
      return std::nullopt;
  } else if (!in.has(level_0_image)) {
    front.phase = cluster_phase::legacy;
  }
  if (in.has(level_2_image)) {
    front.ttls.shared_ms = in.number_upto(max_logged_ttl_ms);
    front.ttls.longest_ms = in.number_upto(max_logged_ttl_ms);
    front.restored_time_ms = in.number();
    front.last_backup_ms = in.number();
  }
  front.last = in.id<index>();
  if (in.has(level_2_image))
    front.cells = load_section(in, front.last, with_rows);
  return in.ok() ? std::optional{std::move(front)} : std::nullopt;
}

} // namespace

std::optional<cell_section> cells_of_image(const blob& image, bool with_rows) {
  image_reader in{image.view()};
  in.share(image);
  auto front = load_front(in, with_rows);
  return front ? std::move(front->cells) : std::nullopt;
}

bool needs_cell_store(const blob& image) {
  const auto section = cells_of_image(image, false);
  return section && section->stored_upto.valid();
}

std::uint64_t version_of_image(std::string_view bytes) {
  image_reader in{bytes};
  return read_version(in);
}

bool is_image(std::string_view bytes) {
  return is_readable(version_of_image(bytes));
}

std::string machine::impl::save(image_scope scope, std::size_t most_bytes) const {
  image_writer out{most_bytes};
  out.text(magic);
  if (level == 0 && phase == cluster_phase::serving && !canary("IMAGE_ABOVE_LEVEL")) {
    out.number(level_0_image);
    out.version_is(level_0_image);
  } else {
    const auto version = image_of_level(level);
    out.number(version);
    out.version_is(version);
    out.number(level);
    out.number(static_cast<std::uint64_t>(phase));
  }
  if (out.has(level_2_image)) {
    out.number(ttls.shared_ms);
    out.number(ttls.longest_ms);
    out.number(restored_time_ms);
    out.number(last_backup_ms);
  }
  out.id(last);
  if (out.has(level_2_image))
    states.cache().save_section(out, scope == image_scope::whole);
  out.number(epoch.round);
  out.id(epoch.voter);
  events.save(out);
  for_each_table(*this, [&out](const auto& table) { table.save(out); });
  return out.take();
}

bool machine::impl::load(const blob& image, bool share) {
  image_reader in{image.view()};
  // The rows are only looked at here, so they need no copy.
  if (share || version_of_image(image.view()) >= level_2_image)
    in.share(image);
  const auto front = load_front(in, true);
  if (!front)
    return false;
  if (!share)
    in.share({});
  level = front->level;
  held.use_level(level);
  singletons.use_level(level);
  states.use_level(level);
  entries.use_level(level);
  enter(front->phase);
  ttls = front->ttls;
  restored_time_ms = front->restored_time_ms;
  last_backup_ms = front->last_backup_ms;
  last = front->last;
  epoch.round = in.number();
  epoch.voter = in.id<voter_id>();
  if (in.has(level_0_image))
    events.load(in);
  // The bytes came from a peer or a disk: every reference is checked, then every invariant.
  bool loaded = in.ok();
  for_each_table(*this, [&](auto& table) { loaded = loaded && table.load(in); });
  // Last, because the singletons tell which cells are awake.
  if (!loaded || !in.done() || (front->cells && !states.cache().load_section(*front->cells)))
    return false;
  for (const auto& [id, x] : who.all()) {
    if (!x.open)
      entries.end({id, {}});
  }
  return held.counts_agree() && audit() == nullptr;
}

} // namespace paxtor::registry
