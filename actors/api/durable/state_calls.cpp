// The public calls about saved state: each checks its arguments, and builds its command or query.

#include "actors/api/durable/state_calls.hpp"

#include <memory>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>

#include <paxtor/detail/requests.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"

namespace paxtor {

namespace {

/// A save that replaces the whole state with nothing.
registry::save empty_save(state_kind kind, term name) {
  registry::save command;
  command.kind = kind;
  command.key = std::move(name);
  command.replace = true;
  return command;
}

detail::call holder_call(const grant* held, detail::call_body body) {
  if (held != nullptr)
    body.on_behalf_of = held->owner();
  return {std::make_shared<const detail::call_body>(std::move(body))};
}

} // namespace

result<registry::save> actors::import_command(const stored_state& state) {
  const auto name = term::parse(state.key);
  if (!name)
    return problem{"the key: " + name.why()};
  if (state.parts.empty() && !state.alarm && !state.tidy_at)
    return problem{"the state has no value; keep one of its values or rows, which an export has "
                   "and a list lacks, or delete the key with paxtor state erase"};
  for (const auto& time : {state.alarm, state.tidy_at, state.wake_at})
    if (time && *time <= wall_time{})
      return problem{"an alarm must be after the start of 1970"};
  auto content = registry::cell_of(state);
  auto command = empty_save(state.kind, *name);
  command.by_operator = true;
  command.parts = std::move(content.parts);
  command.schema = content.schema;
  command.alarm_ms = content.alarm_ms;
  command.tidy_ms = content.tidy_ms;
  command.extension = content.extension;
  command.type = state.type;
  command.spec = blob{state.spec};
  if (state.kind == state_kind::singleton) {
    command.stopped = state.stopped;
    if (state.type.empty() || state.schema == 0)
      return problem{"a singleton's state needs its type, and a schema from 1"};
    registry::singleton_spec spec;
    if ((state.alarm || state.tidy_at || state.wake_at)
        && (!registry::decode(state.spec, spec) || spec.type != state.type
            || spec.activate == registry::activation::always))
      return problem{"an alarm needs the spec of its type, as an export has it"};
  }
  auto numbered = command;
  numbered.from = {session_id{1}, seq{1}, seq{1}};
  if (std::string why; !registry::validate(numbered, why))
    return problem{why};
  return command;
}

namespace detail {

call load_call(const grant* held, const key& k, const ask_options& options) {
  if (!k.ok())
    return invalid_call(k.problem());
  call_body body{
    registry::query{registry::query_state{state_kind::lock, term::from_canonical(k.text())}},
    options.deadline};
  body.wants_document = true;
  return holder_call(held, std::move(body));
}

call save_call(const grant* held, const key& k, const nlohmann::json& value,
               const ask_options& options) {
  if (!k.ok())
    return invalid_call(k.problem());
  auto command = empty_save(state_kind::lock, term::from_canonical(k.text()));
  if (!value.is_null()) {
    constexpr auto max_bytes =
      registry::max_cell_bytes - registry::part_size(registry::value_part, 0);
    const auto bytes = encode_cbor(value);
    if (!bytes)
      return invalid_call(bytes.why());
    if (bytes->size() > max_bytes)
      return invalid_call("the value takes " + std::to_string(bytes->size())
                          + " bytes, but the limit is " + std::to_string(max_bytes)
                          + ": spread it over several keys");
    command.parts.emplace(registry::value_part, blob{*bytes});
  }
  return holder_call(held, {registry::command{std::move(command)}, options.deadline,
                            "only the actor that holds the lock can save its state: send the "
                            "request from that actor, or pass its grant"});
}

call get_state_call(state_kind kind, const key& k, const ask_options& options) {
  if (!k.ok())
    return invalid_call(k.problem());
  return make_call(registry::query{registry::query_state{kind, term::from_canonical(k.text())}},
                   options.deadline);
}

call get_state_page_call(const stored_state& page, const ask_options& options) {
  const auto name = term::parse(page.key);
  if (!name || page.next_part.empty())
    return invalid_call("this state has no next page");
  return make_call(registry::query{registry::query_state{page.kind, *name, page.next_part}},
                   options.deadline);
}

call list_states_call(state_kind kind, bool with_parts, const list_options& page) {
  if (!is_utf8(page.prefix))
    return invalid_call("the prefix is not UTF-8");
  const bool only_value = page.values && !with_parts;
  call_body body{registry::query{registry::query_states{kind,
                                                        with_parts || only_value,
                                                        page.prefix,
                                                        page.after,
                                                        page.limit,
                                                        {page.type, page.tag, page.warnings},
                                                        only_value}},
                 page.deadline};
  body.wants_document = only_value;
  return {std::make_shared<const call_body>(std::move(body))};
}

call import_state_call(const stored_state& state, const state_options& options) {
  if (!state.next_part.empty() && !options.page)
    return invalid_call("this is only a page of the state: import each with state_options::page");
  const auto checked = actors::import_command(state);
  if (!checked)
    return invalid_call(checked.why());
  auto command = *checked;
  session::mark_as_imported(command.parts);
  command.if_version = options.if_version.value_or(0);
  command.replace = options.page.value_or(0) == 0;
  if (!state.next_part.empty()) {
    command.schema = registry::unfinished_import_schema;
    command.alarm_ms = command.tidy_ms = 0;
    command.extension.emplace();
  }
  return make_call(registry::command{std::move(command)}, options.deadline);
}

call erase_state_call(state_kind kind, const key& k, const state_options& options) {
  if (!k.ok())
    return invalid_call(k.problem());
  auto command = empty_save(kind, term::from_canonical(k.text()));
  command.by_operator = true;
  command.if_version = options.if_version;
  if (kind == state_kind::singleton)
    return erasing_call(command.key, command, options.deadline);
  return make_call(registry::command{std::move(command)}, options.deadline);
}

call set_state_quota_call(std::uint64_t bytes, const ask_options& options) {
  return make_call(registry::command{registry::set_quota{{}, bytes}}, options.deadline);
}

} // namespace detail

} // namespace paxtor
