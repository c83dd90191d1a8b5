#include "tools/state/state_messages.hpp"

#include <algorithm>
#include <span>
#include <thread>
#include <utility>

#include <caf/scoped_actor.hpp>
#include <paxtor/admin.hpp>

#include "actors/client/call.hpp"
#include "actors/durable/save_messages.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

// The answers share a link with this node's lease renewals, and each may have 1 MiB.
constexpr std::size_t senders_per_batch = 8;
constexpr std::size_t messages_per_order = 1000;
constexpr std::size_t bytes_per_order = std::size_t{1} << 20U;
/// Between two tries of an order whose sender starts or ends just now.
constexpr std::chrono::milliseconds order_pause{50};

key key_of_text(const std::string& key_text) {
  return nlohmann::json::parse(key_text);
}

/// Why the sender cannot try anything. Empty: it can, as far as the cluster knows.
std::string hindrance_of(const stored_state& sender) {
  if (sender.stopped)
    return "its sender is stopped";
  return sender.problem.empty() ? "" : "its sender cannot run: " + sender.problem;
}

std::vector<listed_message> messages_in(const stored_state& state) {
  const session::row_table rows{registry::cell_of(state).parts};
  std::vector<listed_message> found;
  std::map<std::string, std::string> error_by_receiver;
  // The text of a sender with refused messages may be about those.
  bool is_oldest = std::ranges::none_of(rows.all(), [&rows](const auto& row) {
    const auto message = session::read_message(rows, row.first);
    return message && message->is_refused;
  });
  for (const auto& [name, row] : rows.all()) {
    auto message = session::read_message(rows, name);
    if (!message)
      continue;
    listed_message listed{name, std::move(*message)};
    listed.error = listed.message.error;
    // A state that was saved below feature level 3 has only this one error.
    if (std::exchange(is_oldest, false) && listed.error.empty() && !state.stuck.empty()) {
      listed.error = join_text(registry::causes_in(state.stuck), "; also: ");
      listed.error_is_guessed = true;
    }
    if (registry::singleton_spec spec; registry::decode(listed.message.spec.view(), spec)) {
      listed.receiver_type = spec.type;
      listed.receiver_labels = spec.labels;
    }
    // It is in no lane, and nothing is tried for it.
    if (listed.message.is_refused) {
      found.push_back(std::move(listed));
      continue;
    }
    if (!listed.receiver_type.empty()) {
      auto& earlier = error_by_receiver[listed.message.receiver];
      // A lane tries its oldest message, so a later one's error is out of date.
      if (earlier.empty())
        earlier = listed.error;
      else if (listed.message.is_waiting())
        listed.blocked_by = earlier;
    }
    // Nothing is tried, so the errors of earlier tries are out of date.
    if (const auto hindrance = hindrance_of(state); !hindrance.empty()) {
      listed.error = hindrance;
      listed.error_is_guessed = false;
      listed.blocked_by.clear();
    } else if (!listed.blocked_by.empty()) {
      listed.error.clear();
    }
    if (!listed.message.answered || !listed.error.empty())
      found.push_back(std::move(listed));
  }
  return found;
}

/// Splits the order into parts whose rows fit into one save.
std::vector<session::message_order> parts_of_order(const listed_sender& sender,
                                                   const session::message_order& order) {
  std::vector<session::message_order> parts;
  std::size_t bytes = 0;
  for (const auto& listed : sender.messages) {
    if (!order.ids.contains(listed.name))
      continue;
    if (parts.empty() || parts.back().ids.size() >= messages_per_order
        || bytes >= bytes_per_order) {
      parts.push_back({order.action, {}, order.labels});
      bytes = 0;
    }
    parts.back().ids.emplace(listed.name, listed.message.id);
    bytes += session::content_of_message(listed.message).size();
  }
  return parts;
}

} // namespace

std::string show_message(const session::outgoing_message& message) {
  const auto types = message.types.empty() ? "" : "(" + message.types + ")";
  if (message.is_job())
    return "the job " + message.receiver + (types.empty() ? "" : " " + types);
  return (types.empty() ? "a message" : types) + " to " + registry::brief(message.receiver);
}

std::string show_message_order(const event& order, const std::string& asks) {
  constexpr auto prefix = registry::record_order::report_prefix;
  const auto node = printable(order.who.node);
  if (order.detail.starts_with(prefix))
    return "node " + node + " reports that " + printable(order.detail.substr(prefix.size()));
  return "an operator on node " + node + " " + asks + " " + printable(order.detail);
}

// -- reading --------------------------------------------------------------------------------------

listed_sender message_source::read_rest(stored_state first_page) const {
  auto state = std::move(first_page);
  // The rows of the maps come first, and may have 64 MiB.
  if (!state.next_part.empty())
    state.next_part = std::max(state.next_part, std::string{registry::outbox_prefix});
  while (state.next_part.starts_with(registry::outbox_prefix)) {
    // A busy sender changes between two pages. That is harmless, since an order names ids.
    auto page = ask_cluster<std::optional<stored_state>>(*node_, patience_, [&](auto* self) {
                  return admin{node_->api()}.get_state_page(self, state, {.deadline = patience_});
                }).value_or(stored_state{});
    state.parts.merge(page.parts);
    state.next_part = page.next_part;
  }
  auto messages = messages_in(state);
  state.parts.clear();
  return {std::move(state), std::move(messages)};
}

std::optional<listed_sender> message_source::read(const std::string& key_text) const {
  const auto name = key_of_text(key_text);
  auto page = ask_cluster<std::optional<stored_state>>(*node_, patience_, [&](auto* self) {
    return admin{node_->api()}.get_state(self, state_kind::singleton, name,
                                         {.deadline = patience_});
  });
  if (!page)
    return std::nullopt;
  const auto report = ask_cluster<lock_report>(*node_, patience_, [&](auto* self) {
    return node_->api().why(self, name, {.deadline = patience_});
  });
  for (const auto& outline : report.saved)
    if (outline.kind == state_kind::singleton)
      page->problem = outline.problem;
  return read_rest(std::move(*page));
}

void message_source::for_each(list_options which, const visitor& visit,
                              const std::function<bool(std::size_t keys)>& on_page) const {
  const auto get = [this](caf::scoped_actor& self, const stored_state& outline) {
    return admin{node_->api()}.get_state(self, state_kind::singleton, key_of_text(outline.key),
                                         {.deadline = patience_});
  };
  which.limit = registry::max_listed;
  which.deadline = patience_;
  std::size_t keys = 0;
  do {
    auto page = ask_cluster<state_list>(*node_, patience_, [&](auto* self) {
      return node_->api().list_states(self, state_kind::singleton, which);
    });
    keys += page.states.size();
    // A singleton with messages has a wake time.
    std::erase_if(page.states, [](const stored_state& outline) { return !outline.wake_at; });
    for (std::span rest{page.states}; !rest.empty();) {
      const auto batch = rest.first(std::min(rest.size(), senders_per_batch));
      rest = rest.subspan(batch.size());
      auto outline = batch.begin();
      for (auto& answer : ask_all<std::optional<stored_state>>(*node_, batch, get)) {
        if (!answer)
          throw failure{answer.error()};
        auto first_page = std::move(*answer).value_or(stored_state{});
        first_page.problem = (outline++)->problem;
        if (const auto sender = read_rest(std::move(first_page));
            !sender.messages.empty() && !visit(sender))
          return;
      }
    }
    which.after = page.next;
  } while (on_page(keys) && !which.after.empty());
}

// -- orders ---------------------------------------------------------------------------------------

std::size_t message_source::carry_out(listed_sender sender, const session::message_order& order,
                                      bool starts_sender) const {
  std::size_t done = 0;
  for (const auto& part : parts_of_order(sender, order)) {
    const auto deadline = std::chrono::steady_clock::now() + patience_;
    for (;;) {
      // A save needs no host, and starts no singleton that is stopped or in quarantine.
      auto found = starts_sender ? send_order(sender.state, part) : save_order(sender, part);
      if (!found && code_of(found.error()) == errc::busy)
        found = send_order(sender.state, part);
      if (found) {
        done += *found;
        break;
      }
      const auto code = code_of(found.error());
      const bool may_pass = code == errc::conflict || code == errc::not_delivered
                            || code == errc::outcome_unknown || code == errc::overloaded;
      if (!may_pass || std::chrono::steady_clock::now() >= deadline)
        throw failure{"the sender " + registry::brief(sender.state.key) + ": "
                        + describe(found.error()),
                      status_of(found.error())};
      std::this_thread::sleep_for(order_pause);
      auto current = read(sender.state.key);
      if (!current)
        return done;
      sender = std::move(*current);
    }
  }
  return done;
}

caf::expected<std::size_t> message_source::save_order(listed_sender& sender,
                                                      const session::message_order& order) const {
  std::map<std::string, session::outgoing_message> messages;
  for (const auto& listed : sender.messages)
    if (order.ids.contains(listed.name))
      messages.emplace(listed.name, listed.message);
  auto command = session::save_of_order(sender.state, messages, order);
  const auto found = command.parts.size();
  if (found == 0 || !command.extension)
    return std::size_t{0};
  const auto now_ms = static_cast<std::uint64_t>(now().time_since_epoch().count());
  command.extension->wake_ms = registry::wake_time(command.extension->wake_ms, now_ms);
  if (found == sender.messages.size()
      && std::ranges::all_of(command.parts, [](const auto& part) { return part.second.empty(); }))
    command.extension->stuck.clear();
  const auto request = detail::make_call(registry::command{std::move(command)}, patience_);
  const auto answer = await<save_report>(node_->system(), patience_ + std::chrono::seconds{1},
                                         [api = node_->api(), request](auto* self) {
                                           return detail::call_sender::send(api, self, request);
                                         });
  if (!answer)
    return answer.error();
  sender.state.version = answer->version;
  return found;
}

caf::expected<std::size_t> message_source::send_order(const stored_state& sender,
                                                      const session::message_order& order) const {
  const auto instance =
    node_->api().name(key_of_text(sender.key), sender.type, {}, {.provisional = true});
  caf::scoped_actor self{node_->system()};
  caf::expected<std::size_t> found{std::size_t{0}};
  detail::request_within(detail::self_pointer(self), instance, patience_,
                         actors::message_order_atom::value, session::encode_order(order))
    .receive([&](actors::message_order_atom,
                 std::uint64_t count) { found = static_cast<std::size_t>(count); },
             [&](const caf::error& error) { found = error; });
  return found;
}

} // namespace paxtor::tools
