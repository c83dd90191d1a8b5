#include "libpaxtor/registry/singletons/host_crashes.hpp"

#include <algorithm>
#include <string_view>

#include "libpaxtor/registry/image.hpp"

namespace paxtor::registry {

namespace {

/// Guardians of all releases tell the exit status only in these words (net/guardian/ward.hpp). All
/// voters must agree on the result, so it changes only with a feature level.
bool is_ordinary_exit(std::string_view detail) {
  // The first process of a container cannot die of SIGINT or SIGTERM, and exits with 130 or 143.
  return detail == "exited with status 0" || detail == "exited with status 130"
         || detail == "exited with status 143" || detail.ends_with("(SIGTERM)")
         || detail.ends_with("(SIGINT)");
}

} // namespace

void host_crashes::on_end(index at, const session& host, end_reason reason,
                          const std::string& detail) {
  if (host.types.empty())
    return;
  if (host.drained || reason == end_reason::left || is_ordinary_exit(detail)) {
    all_.erase(host.name);
    return;
  }
  auto& known = all_[host.name];
  known = {known.in_a_row + 1, at, reason == end_reason::process_died ? detail : std::string{}};
  if (all_.size() > max_names)
    all_.erase(std::ranges::min_element(all_, {}, [](const auto& one) { return one.second.at; }));
}

void host_crashes::save(image_writer& out) const {
  out.number(all_.size());
  for (const auto& [name, known] : all_) {
    out.text(name);
    out.number(known.in_a_row);
    out.id(known.at);
    out.text(known.detail);
  }
}

void host_crashes::load(image_reader& in) {
  for (auto left = in.number_upto(max_names); left > 0 && in.ok(); --left) {
    auto& known = all_[std::string{in.text(max_text_bytes)}];
    known.in_a_row = in.number();
    known.at = in.id<index>();
    known.detail = in.text(max_text_bytes);
  }
}

} // namespace paxtor::registry
