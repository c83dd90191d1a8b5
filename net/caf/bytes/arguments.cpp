#include "net/caf/bytes/arguments.hpp"

#include <algorithm>
#include <exception>
#include <string>
#include <string_view>

#include <caf/actor_cast.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/sec.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/base/codec.hpp"
#include "net/caf/bytes/handle_bytes.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

/// What follows the message. It is read as `packed_times`, which skips the last field. That field
/// ends the bytes, as `write_message` demands.
struct arguments_tail {
  packed_times times;
  std::string trailer;
  void fields(auto& archive) { archive(times.min_ms, times.max_ms, times.idle_ms, trailer); }
};

bool are_times(std::string_view bytes) {
  packed_times times;
  return decode(bytes, times);
}

bool has_unnamed_handle(const caf::message& args, std::size_t at) {
  const auto is_unnamed = [](const auto& handle) {
    const auto actor = caf::actor_cast<caf::strong_actor_ptr>(handle);
    return !actor || has_ended(actor.get()) || dynamic_cast<named_handle*>(actor->get()) == nullptr;
  };
  if (args.match_element<caf::actor>(at))
    return is_unnamed(args.get_as<caf::actor>(at));
  if (args.match_element<caf::strong_actor_ptr>(at))
    return is_unnamed(args.get_as<caf::strong_actor_ptr>(at));
  if (args.match_element<std::vector<caf::actor>>(at))
    return std::ranges::any_of(args.get_as<std::vector<caf::actor>>(at), is_unnamed);
  return args.match_element<caf::actor_addr>(at) || args.match_element<caf::weak_actor_ptr>(at);
}

caf::error unsendable_arguments(const std::string& why) {
  return make_error(errc::invalid, "the arguments cannot be sent to another node (" + why
                                     + "): declare their types with PAXTOR_MESSAGE, or with "
                                       "inspect and "
                                     + caf_type_call + " on all nodes");
}

} // namespace

caf::error pack_arguments(caf::actor_system& sys, const caf::message& args, blob& out,
                          const packed_times& times, bool* has_spawned_actor) {
  if (args.empty() && times == packed_times{}) {
    out = {};
    return {};
  }
  // Another node could not read them, and that one may be the first to start it.
  for (std::size_t i = 0; i < args.size(); ++i)
    if (has_unnamed_handle(args, i))
      return make_error(errc::invalid, "argument " + std::to_string(i + 1)
                                         + " is an actor handle, which other nodes cannot use: "
                                         + handle_argument_advice);
  byte_buffer bytes;
  bytes.reserve(128); // Each saved reply passes here.
  std::string trailer;
  written_handles handles;
  try {
    auto problem = write_message(sys, args, bytes, trailer, &handles);
    if (code_of(problem) == errc::invalid)
      return problem;
    if (problem)
      return unsendable_arguments(describe(problem));
  } catch (const std::exception& ex) {
    return unsendable_arguments(ex.what());
  } catch (...) {
    return make_error(errc::invalid, "the arguments cannot be sent to another node");
  }
  if (has_spawned_actor != nullptr)
    *has_spawned_actor = std::ranges::any_of(handles, [&sys](const written_handle& handle) {
      return handle.id != 0 && !named_handle_at(sys, handle);
    });
  // Callers compare their arguments with those of the running singleton.
  blank_named_handles(sys, bytes, handles);
  if (times != packed_times{} || !trailer.empty()) {
    const auto behind = trailer.empty() ? encode(times) : encode(arguments_tail{times, trailer});
    const auto* const first = reinterpret_cast<const byte_buffer::value_type*>(behind.data());
    bytes.insert(bytes.end(), first, first + behind.size());
  }
  if (bytes.size() > max_argument_bytes)
    return make_error(errc::invalid, "the arguments have " + std::to_string(bytes.size())
                                       + " bytes, more than " + std::to_string(max_argument_bytes));
  out = blob::copy_of(text_view(bytes));
  return {};
}

caf::error unpack_arguments(caf::actor_system& sys, const blob& bytes, caf::message& out,
                            packed_times* times) {
  out.reset();
  if (bytes.empty())
    return {};
  const auto view = bytes.view();
  // CAF 0.17 begins a message with two zero bytes. CAF 1.x begins with the number of elements, and
  // the times behind an empty message do not begin with zero.
  const auto is_caf0 = view.starts_with(std::string_view{"\0\0", 2});
  if (is_caf0 != (caf_version < 10000))
    return make_error(errc::invalid,
                      std::string{"the caller was built with CAF "}
                        + (is_caf0 ? "0.17, this host with 1.x" : "1.x, this host with 0.17")
                        + ": build a singleton's callers and hosts with one version");
  caf::binary_deserializer source{sys, view.data(), view.size()};
  try {
    auto problem = read_message(source, out, are_times);
    if (problem == caf::sec::no_proxy_registry)
      return make_error(errc::invalid, std::string{"they have an actor handle of another node: "}
                                         + handle_argument_advice);
    if (problem && !out.empty())
      return make_error(errc::invalid, "(" + names_of(sys, out) + "): " + text_of(problem));
    if (problem == caf::sec::unknown_type && problem.context().match_elements<std::string>())
      return make_error(errc::invalid, "this node has no message type '"
                                         + problem.context().get_as<std::string>(0)
                                         + "': register it with " + caf_type_call);
    if (problem == caf::sec::unknown_type)
      return make_error(errc::invalid,
                        std::string{"this node lacks a type: give it the PAXTOR_MESSAGE or "}
                          + caf_type_call);
    if (problem)
      return problem;
  } catch (const std::exception& ex) {
    return make_error(errc::invalid, ex.what());
  } catch (...) {
    return make_error(errc::invalid, "the arguments cannot be read here");
  }
  packed_times found;
  if (times != nullptr && source.remaining() > 0
      && decode(view.substr(view.size() - source.remaining()), found))
    *times = found;
  return {};
}

} // namespace paxtor::net
