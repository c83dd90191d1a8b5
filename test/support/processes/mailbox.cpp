#include "test/support/processes/mailbox.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <utility>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/message_type.hpp>
#include <paxtor/testing.hpp>

#include "test/support/processes/poison.hpp"

namespace paxtor::tools {

namespace {

using mail_order_atom = paxtor::detail::atom<"mailorder">;
using mail_note_atom = paxtor::detail::atom<"note">;
using mail_parcel_atom = paxtor::detail::atom<"parcel">;

std::atomic<std::uint64_t> tries_of_bad_notes{0};

struct mailbox_state {
  std::int64_t count = 0;
  std::vector<std::string> received;
  std::vector<std::pair<std::string, std::string>> outcomes;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(mailbox_state, count, received, outcomes)

void obey_mail_order(durable<mailbox_state>* self, const nlohmann::json& order) {
  if (order.contains("add"))
    self->edit().count += order["add"].get<std::int64_t>();
  if (const auto text = order.value("print", ""); !text.empty())
    self->run_job({"print", text}, text);
  if (!order.contains("to"))
    return;
  name_options options;
  options.labels = order.value("labels", options.labels);
  const auto receiver =
    cluster::of(self->system()).name(order["to"].get<std::string>(), "mailbox", {}, options);
  if (const auto text = order.value("note", ""); !text.empty())
    self->request_durably({"sent", text}, receiver, mail_note_atom::value, text);
  if (const auto text = order.value("post", ""); !text.empty())
    self->send_durably(receiver, mail_note_atom::value, text);
  if (const auto text = order.value("parcel", ""); !text.empty())
    self->request_durably({"sent", text}, receiver, mail_parcel_atom::value, text);
}

std::string word_of_mail_error(const caf::error& why) {
  if (code_of(why) == errc::not_delivered)
    return "not_delivered";
  return code_of(why) == errc::outcome_unknown ? "outcome_unknown" : describe(why);
}

caf::behavior mailbox_behavior(durable<mailbox_state>* self, const std::string& release) {
  const auto record = [self](const std::string& outcome) {
    if (self->answer_id() == "private" && self->state().count == 0)
      throw std::runtime_error{"it takes this answer only after an add"};
    self->edit().outcomes.emplace_back(self->answer_id(), outcome);
  };
  for (const auto* handler : {"sent", "print"})
    self->on_answer(
      handler, [record] { record("answered"); },
      [record](const caf::error& why) { record(word_of_mail_error(why)); });
  const auto on_order = [self](const once&, mail_order_atom, const std::string& order) {
    obey_mail_order(self, nlohmann::json::parse(order));
    nlohmann::json state = self->state();
    state["tries"] = tries_of_bad_notes.load();
    return state.dump();
  };
  const auto on_note = [self, release](mail_note_atom, const std::string& text) {
    if (text == "crash")
      crash_process("abort");
    if (text.starts_with("bad")) {
      ++tries_of_bad_notes;
      throw std::runtime_error{"no such product"};
    }
    if (text == "unwanted" && self->state().count == 0)
      throw make_app_error("unwanted", "no advertising"); // NOLINT: that is how to refuse.
    if (text == "for old" && release != "old")
      throw std::runtime_error{"only the old release takes it"};
    self->edit().received.push_back(text);
  };
  if (release != "new")
    return {on_order, on_note};
  return {on_order, on_note, [self](mail_parcel_atom, const std::string& text) {
            self->edit().received.push_back(text);
          }};
}

} // namespace

void add_mailbox(caf::actor_system_config& config, const std::string& release) {
  testing::use_release(config, release);
  const auto print = [](const once&, const std::string&) -> bool {
    throw std::runtime_error{"the printer is offline"};
  };
  add_durable_type(
    config, "mailbox",
    [release](durable<mailbox_state>* self) { return mailbox_behavior(self, release); },
    {.jobs = {{"print", print}}, .transactional = true});
}

void take_mailbox_order(client& node, const nlohmann::json& order,
                        const std::function<void(const nlohmann::json&)>& say) {
  node.system().spawn([api = node.api(), order, say](caf::event_based_actor* self) {
    const auto mailbox = api.name(order["key"].get<std::string>(), "mailbox");
    api.request_once(self, mailbox, std::chrono::seconds{50}, mail_order_atom::value, order.dump())
      .then(
        [=](const std::string& state) {
          say({{"id", order["id"]}, {"value", nlohmann::json::parse(state)}});
        },
        [=](const caf::error& why) {
          say({{"id", order["id"]}, {"error", describe(why)}});
        });
  });
}

} // namespace paxtor::tools
