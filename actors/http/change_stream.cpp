#include "actors/http/change_stream.hpp"

#include <chrono>
#include <string>
#include <utility>

#include <caf/after.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

/// How soon an idle stream sees that its client has gone, or that the server ends.
constexpr std::chrono::milliseconds change_stream_wakes_every{1000};

std::string event_of_page(change_list page) {
  // The feed ends with this node, but the client's cursor is good on the next one.
  page.ended = page.ended && page.error != errc::not_joined;
  const auto head = page.error == errc::none ? "id: " + page.cursor : "event: problem";
  return head + "\ndata: " + printable_json(json_text(page)) + "\n\n";
}

} // namespace

// The actor is hidden: an actor system that ends does not wait for it.
change_stream::change_stream(caf::actor_system& sys, const cluster& node,
                             const follow_options& options, bool streams)
    : reader_(std::make_shared<caf::scoped_actor>(sys, true)) {
  node.follow(*reader_, options);
  (*reader_)->receive([this, streams](change_list& page) -> caf::result<void> {
    first_ = std::move(page);
    if (streams)
      return caf::unit;
    return make_error(errc::invalid, "one page was enough");
  });
}

std::optional<change_list> change_stream::wait_for_page() {
  std::optional<change_list> next;
  (*reader_)->receive([&next](change_list& page) { next = std::move(page); },
                      caf::after(change_stream_wakes_every) >> [] {});
  return next;
}

bool change_stream::operator()(const writer& write) {
  const bool is_first = !std::exchange(begun_, true);
  auto page = is_first ? std::exchange(first_, {}) : wait_for_page();
  if (!page)
    return write("");
  const bool goes_on = !page->ended;
  return write(std::string{is_first ? reconnect_advice : ""} + event_of_page(std::move(*page)))
         && goes_on;
}

} // namespace paxtor::http
