#include "test/actors/babbler.hpp"

#include <utility>

#include <caf/all.hpp>
#include <caf/io/all.hpp>

#include "actors/common/local_messages.hpp"
#include "actors/roles/role_messages.hpp"
#include "actors/roles/voter_actor.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/links/hub.hpp"

namespace test {

namespace {

caf::behavior silent(caf::event_based_actor* self) {
  self->set_default_handler(caf::drop);
  self->set_error_handler([](caf::error&) {});
  self->set_exit_handler([](caf::exit_msg&) {});
  return {[](int) {}};
}

void add_word(caf::message_builder& to, const caf::message& word) {
#if CAF_VERSION_MAJOR < 1
  to.append(word.get_as<caf::atom_value>(0));
#else
  to.append_from(word, 0, 1);
#endif
}

} // namespace

babbler::babbler(std::uint64_t seed, std::vector<caf::actor> known, caf::actor_id users,
                 caf::actor_system& sys)
    : random_(seed), known_(std::move(known)), users_(users), own_(sys.spawn(silent)) {}

babbler::~babbler() {
  caf::anon_send_exit(own_, caf::exit_reason::kill);
}

std::uint64_t babbler::number() {
  // Small ones mean something: numbers of actors, requests, grants.
  return random_.chance(80) ? random_.below(64) : random_.next();
}

std::string babbler::text() {
  using namespace paxtor;
  switch (random_.below(4)) {
    case 0:
      return {};
    case 1:
      return "\"apple\"";
    case 2: {
      // Of another cluster: what a frame of this one may do is the fuzzers' business (test/fuzz).
      const auto cluster = random_.make_id<cluster_id>();
      auto bytes = random_.chance(50)
                     ? encode_frame(session::paxos_frame{
                       cluster, voter_id{number()}, voter_id{number()}, paxos::role::proposer, {}})
                     : encode_frame(session::node_frame{cluster, node_id{number()}, {}, {}});
      if (random_.chance(50))
        bytes[random_.below(bytes.size())] ^= static_cast<char>(1 + random_.below(255));
      return bytes;
    }
    default: {
      std::string bytes(random_.below(40), '\0');
      for (auto& byte : bytes)
        byte = static_cast<char>(random_.next());
      return bytes;
    }
  }
}

template <class... Atoms>
std::vector<caf::message> words() {
  return {caf::make_message(Atoms{})...};
}

caf::message babbler::atom() {
  using namespace paxtor;
  using namespace paxtor::actors;
  static const auto all =
    words<net::link_up_atom, net::link_down_atom, net::refused_atom, net::link_to_atom,
          net::cluster_is_atom, net::hindered_atom, net::two_clusters_atom, net::voters_atom,
          outsider_atom, net::status_atom, net::stop_atom, net::frame_atom, net::host_atom,
          net::users_again_atom, actors::tick_atom, overdue_atom, flush_atom, leave_atom, quit_atom,
          formed_atom, let_go_atom, ask_atom, given_atom, not_given_atom, caf::add_atom,
          caf::close_atom, caf::connect_atom, caf::delete_atom, caf::forward_atom, caf::get_atom,
          caf::join_atom, caf::leave_atom, caf::link_atom, caf::migrate_atom, caf::monitor_atom,
          caf::ok_atom, caf::open_atom, caf::pending_atom, caf::publish_atom, caf::put_atom,
          caf::redirect_atom, caf::spawn_atom, caf::subscribe_atom, caf::sys_atom, caf::tick_atom,
          caf::unlink_atom, caf::unpublish_atom, caf::unsubscribe_atom, caf::update_atom>();
  return all[random_.below(all.size())];
}

caf::actor babbler::anybody() {
  return random_.chance(20) ? own_ : known_[random_.below(known_.size())];
}

caf::error babbler::reason() {
  return random_.chance(50) ? caf::make_error(static_cast<caf::exit_reason>(random_.below(8)))
                            : caf::make_error(static_cast<caf::sec>(random_.below(30)), text());
}

void babbler::add_value(caf::message_builder& to) {
  switch (random_.below(18)) {
    case 0:
    case 1:
    case 2:
      add_word(to, atom());
      break;
    case 3:
    case 4:
      to.append(text());
      break;
    case 5:
      to.append(number());
      break;
    case 6:
      to.append(static_cast<std::int32_t>(number()));
      break;
    case 7:
      to.append(random_.chance(50));
      break;
    case 8:
      to.append(anybody());
      break;
    case 9:
      to.append(caf::actor_cast<caf::strong_actor_ptr>(anybody()));
      break;
    case 10:
      to.append(anybody().address());
      break;
    case 11:
      to.append(anybody().node());
      break;
    case 12:
      to.append(std::vector<caf::actor>{anybody(), anybody()});
      break;
    case 13:
      to.append(std::set<std::string>{text()});
      break;
    case 14:
      to.append(reason());
      break;
    case 15:
      to.append(caf::down_msg{anybody().address(), reason()});
      break;
    case 16:
      to.append(caf::exit_msg{anybody().address(), reason()});
      break;
    default:
      to.append(anything());
  }
}

caf::message babbler::anything() {
  caf::message_builder result;
  for (auto left = random_.below(4); left > 0; --left)
    add_value(result);
  return result.move_to_message();
}

caf::message babbler::order() {
  using namespace paxtor;
  using namespace paxtor::actors;
  const auto pointer = [&] { return caf::actor_cast<caf::strong_actor_ptr>(anybody()); };
  switch (random_.below(22)) {
    case 0:
      return caf::make_message(caf::link_atom{}, pointer());
    case 1:
      return caf::make_message(caf::unlink_atom{}, pointer());
    case 2:
      return caf::make_message(caf::sys_atom{}, caf::get_atom{}, std::string{"info"});
    case 3:
      return caf::make_message(ask_atom::value, number(), text(), number());
    case 4:
      return caf::make_message(let_go_atom::value, text(), number());
    case 5:
      return caf::make_message(let_go_atom::value);
    case 6:
      return caf::make_message(given_atom::value, number(), pointer(),
                               std::set<std::string>{text()});
    case 7:
      return caf::make_message(net::host_atom::value, number(), pointer());
    case 8:
      return caf::make_message(pointer());
    case 9:
      return caf::make_message(net::frame_atom::value, text());
    case 10:
      return caf::make_message(actors::tick_atom::value, number());
    case 11:
      return caf::make_message(overdue_atom::value, number());
    case 12:
      return caf::make_message(formed_atom::value, number(), text());
    case 13:
      return caf::make_message(net::cluster_is_atom::value, number());
#if CAF_VERSION_MAJOR < 1
    case 14:
      return caf::make_message(caf::timeout_msg{caf::atom("receive"), number()});
    case 15:
      return caf::make_message(caf::open_stream_msg{static_cast<caf::stream_slot>(number()),
                                                    anything(), pointer(), pointer(),
                                                    caf::stream_priority::normal});
    case 16:
      return caf::make_message(
        caf::upstream_msg{caf::stream_slots{1, 1}, anybody().address(), caf::upstream_msg::drop{}});
    case 17:
      return caf::make_message(caf::downstream_msg{caf::stream_slots{1, 1}, anybody().address(),
                                                   caf::downstream_msg::close{}});
#else
    case 14:
      return caf::make_message(caf::timeout_msg{number()});
    case 15:
      return caf::make_message(caf::stream_open_msg{
        number(), caf::actor_cast<caf::strong_actor_ptr>(anybody()), number()});
    case 16:
      return caf::make_message(caf::stream_demand_msg{number(), 1});
    case 17:
      return caf::make_message(caf::stream_cancel_msg{number()});
#endif
    case 18:
      return caf::make_message(caf::down_msg{anybody().address(), reason()});
    case 19:
      return caf::make_message(caf::exit_msg{anybody().address(), reason()});
    case 20:
      return caf::make_message(not_given_atom::value, number());
    default:
      return atom();
  }
}

caf::message_id babbler::kind() {
  const auto id = 1 + random_.below(200);
  switch (random_.below(6)) {
    case 0:
      return caf::make_message_id();
    case 1:
      return caf::message_id{id}.with_normal_priority();
    case 2:
      return caf::message_id{id};
    case 3:
      return caf::message_id{id}.with_normal_priority().response_id();
    case 4:
      return caf::message_id{id}.response_id();
    default:
      return caf::message_id{random_.next()};
  }
}

void babbler::say(caf::io::basp_broker& broker) {
  const auto& to = known_[random_.below(known_.size())];
  const auto number = random_.chance(70) ? to.id() : 1 + random_.below(users_ - 1);
  const auto from = random_.chance(30) ? caf::strong_actor_ptr{}
                                       : caf::actor_cast<caf::strong_actor_ptr>(anybody());
  const auto what = random_.chance(60) ? order() : anything();
#if CAF_VERSION_MAJOR < 1
  std::vector<caf::strong_actor_ptr> stages;
  if (random_.chance(5))
    stages.push_back(caf::actor_cast<caf::strong_actor_ptr>(anybody()));
  broker.instance.dispatch(broker.context(), from, stages, to.node(), number, 0, kind(), what);
#else
  broker.instance.dispatch(broker.context(), from, to.node(), number, 0, kind(), what);
#endif
}

} // namespace test
