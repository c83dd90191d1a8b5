#include <paxtor/error.hpp>

#include <algorithm>
#include <string_view>

#include <caf/actor_system_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/message.hpp>
#include <caf/sec.hpp>

#include "libpaxtor/base/errc_texts.hpp"
#include "net/caf/runtime/exit_note.hpp"
#include "net/caf/runtime/types.hpp"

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

/// An error of `make_app_error` is one of CAF's with three texts: this mark, a code, and a text.
/// So it needs no registration, and nodes of every release pass it on and can store it.
constexpr std::string_view app_error_mark = "paxtor.app_error";
constexpr std::size_t max_app_code_bytes = 64;

bool is_app_code(std::string_view code) {
  constexpr std::string_view letters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
  return !code.empty() && code.size() <= max_app_code_bytes
         && code.find_first_not_of(letters) == std::string_view::npos;
}

std::string render(std::uint8_t code, const caf::message& context) {
  const auto& known = errc_text_of(static_cast<errc>(code));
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
  return std::string{errc_text_of(code).name};
}

#if CAF_VERSION_MAJOR >= 1
bool from_string(std::string_view name, errc& code) {
  const auto known = std::find_if(errc_texts.begin(), errc_texts.end(),
                                  [&](const auto& one) { return one.name == name; });
  return known != errc_texts.end()
         && from_integer(static_cast<std::uint8_t>(known - errc_texts.begin()), code);
}

bool from_integer(std::uint8_t number, errc& code) {
  if (number >= errc_texts.size())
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

caf::error make_app_error(std::string code, std::string text) {
  if (!is_app_code(code))
    return make_error(errc::invalid,
                      "'" + code + "' cannot be an error's code: give make_app_error 1 to "
                        + std::to_string(max_app_code_bytes) + " letters, digits, '_' and '-'");
  return caf::make_error(caf::sec::invalid_argument, std::string{app_error_mark}, std::move(code),
                         std::move(text));
}

std::string app_code_of(const caf::error& err) {
  if (err != caf::sec::invalid_argument)
    return {};
  const auto& context = err.context();
  return context.match_elements<std::string, std::string, std::string>()
             && context.get_as<std::string>(0) == app_error_mark
           ? context.get_as<std::string>(1)
           : std::string{};
}

caf::error net::exit_note(std::string note) {
  auto context = caf::make_message(std::move(note));
#if CAF_VERSION_MAJOR < 1
  const caf::error reason = caf::exit_reason::user_shutdown;
  return caf::error{reason.code(), reason.category(), std::move(context)};
#else
  return caf::error{caf::exit_reason::user_shutdown, std::move(context)};
#endif
}

errc code_of(const caf::error& err) {
  // CAF 0.17 allocates an error for each comparison.
  if (!err)
    return errc::none;
  // CAF's own word for a message that a mailbox did not take, or still held when its actor ended.
  if (err == caf::sec::request_receiver_down)
    return errc::not_delivered;
#if CAF_VERSION_MAJOR >= 1
  if (err == caf::sec::broken_promise)
    return errc::outcome_unknown;
#endif
  if (err.category() != category || err.code() >= errc_texts.size())
    return errc::none;
  return static_cast<errc>(err.code());
}

std::string describe(const caf::error& err) {
  if (!err)
    return "no error";
  if (err.category() == category)
    return render(err.code(), err.context());
  if (const auto code = app_code_of(err); !code.empty()) {
    const auto& text = err.context().get_as<std::string>(2);
    return text.empty() ? code : code + ": " + text;
  }
  if (err == caf::exit_reason::user_shutdown && err.context().match_elements<std::string>())
    return err.context().get_as<std::string>(0);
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
