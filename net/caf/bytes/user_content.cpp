#include "net/caf/bytes/user_content.hpp"

#include <algorithm>
#include <cstdint>

#include <caf/message_builder.hpp>

#include <paxtor/error.hpp>

#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/bytes/named_types.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/own_actor.hpp"

#if CAF_VERSION_MAJOR < 1
#include <caf/detail/pretty_type_name.hpp>
#include <caf/uniform_type_info_map.hpp>
#endif

namespace paxtor::net {

void lost_message::refuse(log_limiter& log, executor* context) const {
  const auto fault = "(" + types + ") cannot be " + how + ": " + why;
  const auto text = "a message " + fault;
  log.log(level::error, text);
  const auto answers = id.is_response();
  const auto& waiting = answers ? to : from;
  if (!waiting || !(answers || id.is_request()))
    return;
  // A peer has caused it, so it counts as read from a wire: for 0.17 the builder sees to that.
  const from_afar mark{waiting};
  caf::message_builder answer;
  answer.append(answers || is_reply_to_stage ? lost_reply(fault) : make_error(errc::invalid, text));
  waiting->enqueue(make_element(nullptr, answers ? id : id.response_id(), answer.move_to_message()),
                   context);
}

std::string text_of(const std::exception_ptr& problem) {
  try {
    std::rethrow_exception(problem);
  } catch (const std::exception& ex) {
    return std::string{"inspect() threw: "} + ex.what();
  } catch (...) {
    return "inspect() threw an exception that is not a std::exception";
  }
}

std::string text_of(const caf::error& problem) {
  if (code_of(problem) == errc::invalid && problem.context().match_elements<std::string>())
    return problem.context().get_as<std::string>(0);
  return "its inspect() returned an error: " + describe(problem);
}

std::string too_long(std::size_t bytes) {
  return "it has " + std::to_string(bytes >> 20) + " MiB, but the limit is "
         + std::to_string(max_user_message >> 20)
         + ": send it in parts, or send a reference to the data";
}

std::string name_of([[maybe_unused]] caf::actor_system& sys, const content& what, std::size_t at) {
#if CAF_VERSION_MAJOR < 1
  return sys.types().portable_name(what.type(at));
#else
  return std::string{caf::query_type_name(what.type_at(at))};
#endif
}

std::string names_of(caf::actor_system& sys, const caf::message& what) {
  std::string result;
  for (std::size_t i = 0; i < what.size(); ++i)
    result += (i > 0 ? "+" : "") + name_of(sys, what, i);
  return result;
}

std::string readable_types(caf::actor_system& sys, const caf::message& what) {
  std::string result;
  for (std::size_t i = 0; i < what.size(); ++i) {
    auto name = name_of(sys, what, i);
#if CAF_VERSION_MAJOR < 1
    if (what.match_element<caf::atom_value>(i))
      name = to_string(what.get_as<caf::atom_value>(i));
#endif
    result.append(i > 0 ? ", " : "").append(name, name.starts_with('@') ? 1 : 0);
  }
  return result;
}

#if CAF_VERSION_MAJOR < 1

std::string unknown_type(caf::actor_system& sys, const caf::message& what) {
  const auto& types = sys.types();
  for (std::size_t i = 0; i < what.size(); ++i)
    if (const auto type = what.type(i);
        type.second != nullptr && &types.portable_name(type) == &types.default_type_name())
      return caf::detail::pretty_type_name(*type.second);
  return {};
}

namespace {

/// Of the types of a message that cannot be read: it begins with them.
std::string names_in(caf::binary_deserializer& source) {
  std::uint16_t number = 0;
  std::string types;
  skip_float_prefix(source);
  const auto are_there = !source.begin_object(number, types) && types.starts_with("@<>+");
  return are_there ? types.substr(4) : "?";
}

} // namespace

#else

std::string unknown_type(caf::actor_system&, const caf::message&) {
  return {};
}

namespace {

/// Of the types of a message that cannot be read: it begins with their numbers.
std::string names_in(caf::binary_deserializer& sent) {
  const auto head = sent.remainder().first(std::min<std::size_t>(sent.remaining(), 64));
  byte_buffer bytes{head.begin(), head.end()};
  convert_type_ids(release_prefix(sent.context()->config()), bytes, 0, type_numbers::local);
  caf::binary_deserializer source{bytes};
  std::size_t count = 0;
  std::string result;
  if (!source.begin_sequence(count))
    return "?";
  count = std::min<std::size_t>(count, 16); // As a peer says.
  for (caf::type_id_t id = 0; count > 0 && source.value(id); --count) {
    const auto name = caf::query_type_name(id);
    result += (result.empty() ? "" : "+")
              + (name.empty() ? "number " + std::to_string(id) : std::string{name});
  }
  return result;
}

} // namespace

#endif

namespace {

std::string problem_in(caf::binary_deserializer& source, caf::message& content) {
  const auto problem = read_message(source, content);
  if (!problem)
    return {};
  if (problem == caf::sec::unknown_type)
    return "that node does not know a type: deploy a release there that has its "
           "PAXTOR_MESSAGE or "
           + std::string{caf_type_call};
  if (code_of(problem) == errc::invalid)
    return text_of(problem);
  return text_of(problem) + "; perhaps " + std::string{changed_type_text};
}

} // namespace

caf::message read_content(caf::binary_deserializer& source, [[maybe_unused]] stages& behind,
                          lost_message& one) {
  caf::message result;
#if CAF_VERSION_MAJOR < 1
  if (source(behind))
    one.why = "it is truncated";
#endif
  const auto all = source.remainder();
  try {
    if (one.why.empty())
      one.why = problem_in(source, result);
  } catch (...) {
    one.why = text_of(std::current_exception());
  }
  if (one.why.empty())
    return result;
  source.reset(all);
  one.types = names_in(source);
  return {};
}

} // namespace paxtor::net
