#include "libpaxtor/registry/image.hpp"

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"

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

} // namespace

std::uint64_t version_of_image(std::string_view bytes) {
  image_reader in{bytes};
  return read_version(in);
}

bool is_image(std::string_view bytes) {
  return is_readable(version_of_image(bytes));
}

std::string machine::impl::save(std::size_t most_bytes) const {
  image_writer out{most_bytes};
  out.text(magic);
  if (level == 0 && phase == cluster_phase::serving && !canary("IMAGE_ABOVE_LEVEL")) {
    out.number(level_0_image);
    out.version_is(level_0_image);
  } else {
    const auto version = level >= own_ttl_level ? level_2_image : level_1_image;
    out.number(version);
    out.version_is(version);
    out.number(level);
    out.number(static_cast<std::uint64_t>(phase));
  }
  if (out.has(level_2_image)) {
    out.number(ttls.shared_ms);
    out.number(ttls.longest_ms);
    out.number(restored_time_ms);
  }
  out.id(last);
  out.number(epoch.round);
  out.id(epoch.voter);
  events.save(out);
  for_each_table(*this, [&out](const auto& table) { table.save(out); });
  return out.take();
}

bool machine::impl::load(const blob& image, bool share) {
  image_reader in{image.view()};
  if (share)
    in.share(image);
  const auto version = read_version(in);
  if (!is_readable(version))
    return false;
  in.version_is(version);
  if (in.has(level_1_image)) {
    level = in.number_upto(newest_level);
    if ((level >= own_ttl_level) != in.has(level_2_image))
      return false;
    singletons.use_level(level);
    states.use_level(level);
    enter(static_cast<cluster_phase>(
      in.number_upto(static_cast<std::uint64_t>(cluster_phase::restored))));
    if ((level == 0) != (phase == cluster_phase::legacy) && !canary("IMAGE_ABOVE_LEVEL"))
      return false;
  } else if (!in.has(level_0_image)) {
    enter(cluster_phase::legacy);
  }
  if (in.has(level_2_image)) {
    ttls.shared_ms = in.number_upto(max_logged_ttl_ms);
    ttls.longest_ms = in.number_upto(max_logged_ttl_ms);
    restored_time_ms = in.number();
  }
  last = in.id<index>();
  epoch.round = in.number();
  epoch.voter = in.id<voter_id>();
  if (in.has(level_0_image))
    events.load(in);
  // The bytes came from a peer or a disk: every reference is checked, then every invariant.
  bool loaded = in.ok();
  for_each_table(*this, [&](auto& table) { loaded = loaded && table.load(in); });
  if (!loaded || !in.done())
    return false;
  for (const auto& [id, x] : who.all()) {
    if (!x.open)
      entries.end({id, {}});
  }
  return held.counts_agree() && audit() == nullptr;
}

} // namespace paxtor::registry
