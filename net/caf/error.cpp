#include <paxtor/error.hpp>

#include <algorithm>
#include <array>
#include <string_view>

#include <caf/actor_system_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/message.hpp>
#include <caf/sec.hpp>

#include "net/caf/types.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/init_global_meta_objects.hpp>
#endif

namespace paxtor {

namespace {

#if CAF_VERSION_MAJOR < 1
constexpr auto category = caf::atom("paxtor");
#else
constexpr auto category = caf::type_id_v<errc>;
#endif

#if CAF_VERSION_MAJOR >= 1
/// Errors hold messages, also those of a program that has not called `load` yet.
[[maybe_unused]] const bool has_types = [] {
  caf::core::init_global_meta_objects();
  return true;
}();
#endif

struct entry {
  std::string_view name;
  /// What happened and what to do, where the error itself carries no text.
  std::string_view advice;
};

constexpr std::array<entry, 16> table{{
  {"none", "no error"},
  {"deadlock", "waiting would never end: take locks in one order, or lock all keys in one call"},
  {"timed_out", "the deadline passed and nothing is held: retry if you still need it"},
  {"busy", "another owner holds or waits for the key"},
  {"no_host", "no node hosts this actor type: start one that calls add_actor_type for it"},
  {"type_mismatch",
   "the singleton already runs with another actor type: use another name, or that type"},
  {"start_failed", "the host could not start the actor"},
  {"not_delivered",
   "the singleton moved or ended before it received the message: it is safe to resend"},
  {"overloaded", "too many messages or requests are waiting: reduce the send rate"},
  {"ownership_lost", "the node lost its session: it no longer holds its locks and singletons"},
  {"outcome_unknown", "the request may or may not have taken effect: check before you retry"},
  {"not_joined", "this node is not in the cluster: join again"},
  {"name_taken", "another node in the cluster has this node's name: choose another name"},
  {"wrong_cluster", "the other side belongs to another cluster, or is configured differently"},
  {"invalid", "a key, value or option is out of range or malformed"},
  {"cannot_open", "an address cannot be listened on, or a file cannot be read"},
}};

const entry& row(errc code) {
  const auto i = static_cast<std::size_t>(code);
  return i < table.size() ? table[i] : table[0];
}

std::string render(std::uint8_t code, const caf::message& context) {
  const auto& known = row(static_cast<errc>(code));
  std::string line{known.name};
  line += ": ";
  if (!context.match_elements<std::string>() || context.get_as<std::string>(0).empty())
    return line.append(known.advice);
  // A text that came from another node may be the description of the same error there.
  const auto& text = context.get_as<std::string>(0);
  return text.starts_with(line) ? text : line + text;
}

} // namespace

namespace detail {

/// For config.cpp: how CAF prints our errors.
void add_error_renderer(caf::actor_system_config& cfg) {
#if CAF_VERSION_MAJOR < 1
  cfg.add_error_category(category,
                         [](std::uint8_t code, caf::atom_value, const caf::message& context) {
                           return render(code, context);
                         });
#else
  (void)cfg; // It asks to_string.
#endif
}

} // namespace detail

std::string to_string(errc code) {
  return std::string{row(code).name};
}

#if CAF_VERSION_MAJOR >= 1
bool from_string(std::string_view name, errc& code) {
  const auto known =
    std::find_if(table.begin(), table.end(), [&](const entry& one) { return one.name == name; });
  return known != table.end()
         && from_integer(static_cast<std::uint8_t>(known - table.begin()), code);
}

bool from_integer(std::uint8_t number, errc& code) {
  if (number >= table.size())
    return false;
  code = static_cast<errc>(number);
  return true;
}
#endif

caf::error make_error(errc code, std::string text) {
  if (code == errc::none)
    return {};
  auto context = text.empty() ? caf::message{} : caf::make_message(std::move(text));
#if CAF_VERSION_MAJOR < 1
  return caf::error{static_cast<std::uint8_t>(code), category, std::move(context)};
#else
  return caf::error{code, std::move(context)};
#endif
}

errc code_of(const caf::error& err) {
  // CAF's own word for a message that a mailbox did not take, or still held when its actor ended.
  if (err == caf::sec::request_receiver_down)
    return errc::not_delivered;
#if CAF_VERSION_MAJOR >= 1
  if (err == caf::sec::broken_promise)
    return errc::outcome_unknown;
#endif
  if (!err || err.category() != category || err.code() >= table.size())
    return errc::none;
  return static_cast<errc>(err.code());
}

std::string describe(const caf::error& err) {
  if (!err)
    return "no error";
  if (err.category() == category)
    return render(err.code(), err.context());
  if (err == caf::sec::request_receiver_down)
    return "not_delivered: the actor ended before it received the message: it is safe to resend";
  if (err == caf::sec::request_timeout)
    return "timed out: no answer came in time; the request may or may not have taken effect";
  try {
#if CAF_VERSION_MAJOR < 1
    return caf::actor_system_config::render(err);
#else
    // A promise that was dropped, or whose actor has ended (R8).
    if (err == caf::sec::broken_promise)
      return "outcome_unknown: the actor got the request, and ended or dropped it without an "
             "answer: check before you resend it";
    return to_string(err);
#endif
  } catch (...) {
    // A user's type is part of it.
    return "error " + std::to_string(err.code()) + ", which cannot be shown";
  }
}

} // namespace paxtor
