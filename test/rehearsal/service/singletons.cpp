/// \file
/// The singletons of the service. A request is (get_atom, id, ...), and a one-way message is
/// (put_atom, id, ...).

#include <algorithm>
#include <memory>
#include <thread>

#include <paxtor/durable.hpp>

#include "test/rehearsal/service/ledger.hpp"
#include "test/rehearsal/service/service.hpp"

namespace rehearsal {

namespace {

constexpr std::chrono::milliseconds query_time{50};
constexpr std::chrono::seconds long_poll_time{2};
constexpr std::chrono::milliseconds news_interval{250};
constexpr int worker_count = 3;

/// Stands for a database or a queue outside the cluster. It answers one request, late.
caf::behavior outside_service(caf::event_based_actor* self, std::chrono::milliseconds delay) {
  const auto reply = std::make_shared<caf::response_promise>();
  return {
    [=](caf::get_atom) {
      *reply = self->make_response_promise();
      self->delayed_send(self, delay, caf::tick_atom_v);
      return caf::delegated<bool>{};
    },
    [=](caf::tick_atom) {
      reply->deliver(true);
      self->quit();
    },
  };
}

void call_outside(caf::event_based_actor* self, std::chrono::milliseconds delay,
                  const std::function<void()>& done) {
  self->request(self->spawn(outside_service, delay), caf::infinite, caf::get_atom_v)
    .then([done](bool) { done(); });
}

std::string own_key(caf::event_based_actor* self) {
  return paxtor::singleton_context::of(self).key();
}

/// Takes plain requests and one-way messages.
caf::behavior clerk() {
  return {
    [](caf::get_atom, const std::string& id) {
      record("handled", id);
      return id;
    },
    [](caf::put_atom, const std::string& id) { record("handled", id); },
  };
}

/// A room or a user. A request that names a peer is answered after a query and a call of that peer.
caf::behavior chat(caf::event_based_actor* self, const std::function<void()>& on_post) {
  const auto out = std::make_shared<outbox>(self);
  return {
    [=](caf::get_atom, const std::string& id, const std::string& peer) {
      record("handled", id);
      const std::function<void(bool)> answer =
        [id, reply = self->make_response_promise()](bool has_posted) mutable {
          if (has_posted)
            reply.deliver(id);
          else
            reply.deliver(paxtor::make_app_error("peer_failed"));
        };
      call_outside(self, query_time, [=] {
        out->tell(peer);
        out->ask(peer, answer);
      });
      return caf::delegated<std::string>{};
    },
    [=](caf::get_atom, const std::string& id) {
      record("handled", id);
      on_post();
      return id;
    },
    [](caf::put_atom, const std::string& id) { record("handled", id); },
    [=](caf::put_atom, const std::string& id, caf::close_atom) {
      record("handled", id);
      paxtor::singleton_context::of(self).retire();
    },
  };
}

caf::behavior plain_chat(caf::event_based_actor* self) {
  record("activated", own_key(self));
  return chat(self, [] {});
}

caf::behavior durable_chat(paxtor::durable<std::int64_t>* self) {
  record("activated", own_key(self));
  return chat(self, [self] { record("counted", own_key(self), std::to_string(++self->edit())); });
}

/// Keeps its state outside, and saves it when its exit message comes.
caf::behavior cart(caf::event_based_actor* self) {
  record("loaded", own_key(self));
  self->set_exit_handler([self](const caf::exit_msg& exit) {
    call_outside(self, query_time, [self, reason = exit.reason] {
      record("saved", own_key(self));
      self->quit(reason);
    });
  });
  return clerk();
}

void poll_for_ever(caf::event_based_actor* self) {
  call_outside(self, long_poll_time, [self] { poll_for_ever(self); });
}

/// Always has a request open, and saves its position as a cart does.
caf::behavior poller(caf::event_based_actor* self) {
  poll_for_ever(self);
  return cart(self);
}

caf::behavior supervisor(caf::event_based_actor* self) {
  std::vector<caf::actor> workers(worker_count);
  for (auto& worker : workers) {
    worker = self->spawn<caf::linked>(clerk);
#if HAS_RELEASE_0_6
    paxtor::adopt(self, worker);
#endif
  }
  // A sender always gets the same worker, which keeps its order.
  const auto worker_for = [workers](const std::string& id) {
    return workers[std::hash<std::string>{}(id.substr(0, id.find('#'))) % workers.size()];
  };
  return {
    [=](caf::get_atom get, const std::string& id) {
      self->delegate(worker_for(id), get, id);
      return caf::delegated<std::string>{};
    },
    [=](caf::put_atom put, const std::string& id) { self->send(worker_for(id), put, id); },
  };
}

/// Pushes news to its subscribers. It answers a subscription with the instance, for a monitor.
caf::behavior topic(caf::event_based_actor* self) {
  const auto out = std::make_shared<outbox>(self);
  const auto readers = std::make_shared<std::map<std::string, caf::actor>>();
  self->send(self, caf::tick_atom_v);
  return {
    [=](caf::get_atom, const std::string& id, const std::string& name, const caf::actor& reader) {
      record("handled", id);
      (*readers)[name] = reader;
      return caf::actor_cast<caf::actor>(self);
    },
    [=](caf::get_atom, const std::string& id, const std::string& name) {
      record("handled", id);
      readers->erase(name);
      return id;
    },
    [=](caf::tick_atom tick) {
      for (const auto& [name, reader] : *readers)
        self->send(reader, caf::put_atom_v, out->next_id("push", name));
      self->delayed_send(self, news_interval, tick);
    },
  };
}

/// Passes the handles that it gets on to the renderer, and keeps none.
caf::behavior dispatcher(caf::event_based_actor* self) {
  const auto out = std::make_shared<outbox>(self);
  return {
    [=](caf::put_atom, const std::string& id, const caf::actor& client, std::int32_t bytes) {
      record("handled", id);
      out->tell("renderer", client, bytes);
    },
    [=](caf::get_atom get, const std::string& id, std::int32_t bytes) {
      self->delegate(out->named("renderer"), get, id, bytes);
      return caf::delegated<std::string>{};
    },
  };
}

std::string padding(std::int32_t bytes) {
  return std::string(static_cast<std::size_t>(bytes), ' ');
}

caf::behavior renderer(caf::event_based_actor* self) {
  const auto out = std::make_shared<outbox>(self);
  return {
    [=](caf::put_atom put, const std::string& id, const caf::actor& client, std::int32_t bytes) {
      record("handled", id);
      const auto result =
        out->next_id("push", "client." + std::to_string(std::hash<std::string>{}(id)));
      if (client)
        self->send(client, put, result, padding(bytes));
    },
    [](caf::get_atom, const std::string& id, std::int32_t bytes) {
      record("handled", id);
      return id + padding(bytes);
    },
  };
}

/// Keeps each gateway's members. It answers with those of all gateways, the caller's first.
caf::behavior roster(caf::event_based_actor* /*self*/) {
  const auto lists = std::make_shared<std::map<std::string, std::vector<caf::actor>>>();
  return {[=](caf::get_atom, const std::string& id, const std::string& node,
              const std::vector<caf::actor>& members) {
    record("handled", id);
    auto everybody = (*lists)[node] = members;
    for (const auto& [other, list] : *lists)
      if (other != node)
        everybody.insert(everybody.end(), list.begin(), list.end());
    return everybody;
  }};
}

caf::behavior indexer(caf::event_based_actor* /*self*/) {
  const auto index = [](const std::string& id, const article& text) {
    record("handled", id);
    if (now_us() < text.useful_until_us)
      std::this_thread::sleep_for(indexing_time);
    return id;
  };
  return {
    [=](caf::get_atom, const std::string& id, const article& text) { return index(id, text); },
    [=](caf::put_atom, const std::string& id, const article& text) { index(id, text); },
  };
}

caf::behavior quiet(caf::event_based_actor* /*self*/) {
  return clerk();
}

} // namespace

void add_singleton_types(caf::actor_system_config& config) {
  const std::map<std::string, caf::behavior (*)(caf::event_based_actor*)> types{
    {"room", plain_chat},   {"user", plain_chat},
    {"cart", cart},         {"supervisor", supervisor},
    {"topic", topic},       {"dispatcher", dispatcher},
    {"renderer", renderer}, {"roster", roster},
    {"indexer", indexer},   {"quiet", quiet}};
  for (const auto& [name, function] : types)
    paxtor::add_actor_type(config, name, function);
  for (const auto* name : {"durable_room", "durable_user"})
    paxtor::add_durable_type(config, name, durable_chat, {.transactional = true});
#if HAS_RELEASE_0_7
  paxtor::add_actor_type(config, "poller", poller, {.quits_when_ready = true});
#else
  paxtor::add_actor_type(config, "poller", poller);
#endif
}

} // namespace rehearsal
