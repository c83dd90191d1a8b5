/// \file
/// The singletons of the service. A request is (get_atom, id, ...), and a one-way message is
/// (put_atom, id, ...).

#include <algorithm>
#include <memory>
#include <thread>
#include <utility>

#include <paxtor/durable.hpp>
#include <paxtor/subscription.hpp>

#include "test/rehearsal/service/ledger.hpp"
#include "test/rehearsal/service/service.hpp"

namespace rehearsal {

namespace {

constexpr std::chrono::milliseconds query_time{50};
constexpr std::chrono::seconds long_poll_time{2};
constexpr std::chrono::milliseconds news_interval{250};
constexpr std::chrono::seconds compaction_time{3};
constexpr int worker_count = 3;
/// With three threads, a host can serve 30 requests a second. bad_day.py counts on that.
constexpr std::chrono::milliseconds order_time{100};
constexpr std::size_t order_job_threads = 64;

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
  return nlohmann::json::parse(paxtor::singleton_context::of(self).key()).get<std::string>();
}

/// Records the start and the end of each instance, so that the judge knows which keys a fault hits.
template <auto Function, class Self = caf::event_based_actor>
caf::behavior tracked(Self* self) {
  const auto actor = std::to_string(self->id());
  record("activated", own_key(self), actor);
  self->attach_functor([actor, key = own_key(self), context = paxtor::singleton_context::of(self)] {
    record("stopped", key, actor + ' ' + to_string(context.reason()));
  });
  return Function(self);
}

/// Its state counts the messages that have taken effect.
using durable_counter = paxtor::durable<std::int64_t>;

void count_message(durable_counter* self, const std::string& id) {
  record("applied", id, std::to_string(++self->edit()));
}

/// Takes plain requests and one-way messages.
caf::behavior clerk() {
  return {
    [](caf::get_atom, const std::string& id) {
      record("handled", id);
      return id;
    },
    [](caf::put_atom, const std::string& id) { record("handled", id); },
    [](caf::put_atom, const std::string& id, const std::string&) { record("handled", id); },
  };
}

/// A room or a user. A request that names a peer is answered after a query and a call of that peer.
/// If that call fails, the ledger has its error, and the request is answered all the same.
caf::behavior chat(caf::event_based_actor* self,
                   const std::function<void(const std::string&)>& on_post) {
  const auto out = std::make_shared<outbox>(self);
  return {
    [=](caf::get_atom, const std::string& id, const std::string& peer) {
      record("handled", id);
      const std::function<void()> answer = [id, reply = self->make_response_promise()]() mutable {
        reply.deliver(id);
      };
      call_outside(self, query_time, [=] {
        out->tell(peer);
        out->ask(peer, answer);
      });
      return caf::delegated<std::string>{};
    },
    [=](caf::get_atom, const std::string& id) {
      on_post(id);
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
  return chat(self, [](const std::string& id) { record("handled", id); });
}

caf::behavior durable_chat(durable_counter* self) {
  return chat(self, [self](const std::string& id) { count_message(self, id); });
}

/// Takes payments, and reports each to the journal. The reports' numbers outlast an instance.
caf::behavior account(durable_counter* self) {
  return {[self, journal = outbox{self}.named("journal")](caf::get_atom, const std::string& id) {
    count_message(self, id);
    const auto entry = own_key(self) + ">journal#" + std::to_string(self->state());
    record("mail", entry);
    self->send_durably(journal, caf::put_atom_v, entry);
    return id;
  }};
}

caf::behavior journal(durable_counter* self) {
  return {[self](caf::put_atom, const std::string& id) { count_message(self, id); }};
}

using durable_queue = paxtor::durable<task_queue>;

/// Gives each task to one poller.
caf::behavior queue(durable_queue* self) {
  const auto count = [self](const std::string& id) {
    record("applied", id, std::to_string(++self->edit().count));
  };
  // A handler that waits runs often, so the ledger gets only its first run in each instance.
  const auto latest_of_sender = std::make_shared<std::map<std::string, std::string>>();
  const auto not_yet = [=](const std::string& id) {
    if (std::exchange((*latest_of_sender)[id.substr(0, id.find('>'))], id) != id)
      record("waiting", id);
    return self->not_yet();
  };
  return {
    [=](caf::get_atom, const std::string& id) {
      count(id);
      self->edit().tasks.push_back(id);
      return id;
    },
    [=](take_atom, const std::string& id) -> caf::result<std::string> {
      if (self->state().tasks.empty())
        return not_yet(id);
      count(id);
      auto& tasks = self->edit().tasks;
      if (tasks.empty())
        return std::string{};
      auto task = tasks.front();
      tasks.erase(tasks.begin());
      return task;
    },
    [=](reach_atom, [[maybe_unused]] const std::string& id,
        std::int64_t goal) -> caf::result<std::int64_t> {
      if (self->state().count >= goal)
        return self->state().count;
      return not_yet(id);
    },
  };
}

caf::expected<int> long_job(const paxtor::once& /*once*/, const std::string& id) {
  record("job", id);
  jobs_may_end.wait(false);
  return 0;
}

/// A request only reads, but occupies one of the host's threads. A one-way message starts a job.
caf::behavior slow_order(durable_counter* self) {
  self->on_answer(
    "long_job", [](int) { record("done", "job"); },
    [](const caf::error& error) { record("finding", "job_failed", paxtor::describe(error)); });
  return {
    [](caf::get_atom, const std::string& id) {
      record("handled", id);
      std::this_thread::sleep_for(order_time);
      return id;
    },
    [self](caf::put_atom, const std::string& id) {
      record("handled", id);
      self->run_job("long_job", id);
    },
  };
}

caf::behavior row_writer(caf::event_based_actor* self, const caf::actor& target) {
  return {[=](const std::string& id) {
    self->send(target, caf::put_atom_v, id);
    return true;
  }};
}

/// Lets an ordinary actor send a row, and then commits it through the same handle. A handle is one
/// queue, so the messages of both are numbered together.
caf::behavior importer(caf::event_based_actor* self) {
  const auto out = std::make_shared<outbox>(self);
  const auto writer = self->spawn(row_writer, out->named("store"));
  return {[=](caf::get_atom, const std::string& id) {
    record("handled", id);
    self->request(writer, caf::infinite, out->next_id("tell", "store")).await([out](bool) {
      out->ask("store", {});
    });
    return id;
  }};
}

/// A move waits for its compaction, and lets the importer's requests pass meanwhile.
caf::behavior store(caf::event_based_actor* self) {
  const caf::message_handler compact{[self](caf::get_atom, const std::string& id, caf::flush_atom) {
    record("handled", id);
    call_outside(self, compaction_time, [] {});
    return id;
  }};
  return compact.or_else(clerk());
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
    paxtor::adopt(self, worker);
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

/// A topic for `paxtor::subscribe`. Only its subscribers keep it from being passivated.
caf::behavior bulletin(caf::event_based_actor* self) {
  const auto out = std::make_shared<outbox>(self);
  const auto readers = std::make_shared<paxtor::subscribers>();
  self->send(self, caf::tick_atom_v);
  return {
    [=](caf::subscribe_atom, const caf::actor& reader) { readers->add(reader); },
    [=](caf::tick_atom tick) {
      if (paxtor::singleton_context::of(self).reason() != paxtor::stop_reason::idle)
        readers->publish(out->next_id("published", "bulletin"));
      self->delayed_send(self, news_interval, tick);
    },
  };
}

/// Nobody calls it after its start. Only its subscription keeps it from being passivated.
caf::behavior board(caf::event_based_actor* self) {
  return watcher(self, own_key(self));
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
      const auto result = out->next_id(
        "push", "client." + std::to_string(std::hash<std::string>{}(id)), "dispatcher");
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
  const auto index = [](const std::string& id) {
    record("handled", id);
    if (indexes_slowly)
      std::this_thread::sleep_for(indexing_time);
    return id;
  };
  return {
    [=](caf::get_atom, const std::string& id, const article&) { return index(id); },
    [=](caf::put_atom, const std::string& id, const article&) { index(id); },
  };
}

caf::behavior quiet(caf::event_based_actor* /*self*/) {
  return clerk();
}

paxtor::actor_type_options options_of(const std::string& type) {
  paxtor::actor_type_options options;
  options.quits_when_ready = type == "poller";
  // A flood and a cache need these to stay where they are.
  options.rebalance = type != "indexer" && type != "quiet" && type != "renderer";
  return options;
}

} // namespace

caf::behavior watcher([[maybe_unused]] caf::event_based_actor* self, const std::string& name) {
  record("subscribed", name);
  paxtor::subscribe(self, outbox{self}.named("bulletin"));
  const caf::message_handler hear{[name](const std::string& id) { record("heard", id, name); }};
  return hear.or_else(clerk());
}

void add_singleton_types(caf::actor_system_config& config) {
  const std::map<std::string, caf::behavior (*)(caf::event_based_actor*)> types{
    {"room", tracked<plain_chat>},
    {"user", tracked<plain_chat>},
    {"cart", tracked<cart>},
    {"supervisor", tracked<supervisor>},
    {"topic", tracked<topic>},
    {"board", tracked<board>},
    {"importer", tracked<importer>},
    {"store", tracked<store>},
    {"dispatcher", tracked<dispatcher>},
    {"renderer", tracked<renderer>},
    {"roster", tracked<roster>},
    {"indexer", tracked<indexer>},
    {"quiet", tracked<quiet>}};
  const std::map<std::string, caf::behavior (*)(durable_counter*)> durable_types{
    {"durable_room", tracked<durable_chat, durable_counter>},
    {"durable_user", tracked<durable_chat, durable_counter>},
    {"journal", tracked<journal, durable_counter>}};
  for (const auto& [name, function] : durable_types)
    paxtor::add_durable_type(config, name, function, {.transactional = true});
  paxtor::add_durable_type(
    config, "account", &tracked<account, durable_counter>,
    {.calls = {{"pay", paxtor::json_call<std::string(caf::get_atom, std::string)>}},
     .transactional = true});
  paxtor::add_durable_type(
    config, "queue", &tracked<queue, durable_queue>,
    {.calls = {{"take", paxtor::json_call<std::string(take_atom, std::string)>}},
     .transactional = true});
  paxtor::add_durable_type(
    config, "order", &tracked<slow_order, durable_counter>,
    {.jobs = {{"long_job", long_job}}, .job_threads = order_job_threads, .transactional = true});
  for (const auto& [name, function] : types)
    paxtor::add_actor_type(config, name, function, options_of(name));
  paxtor::add_actor_type(config, "bulletin", &tracked<bulletin>, options_of("bulletin"));
  paxtor::add_actor_type(config, "poller", &tracked<poller>, options_of("poller"));
}

void add_unrelated_type(caf::actor_system_config& config) {
  paxtor::add_actor_type(config, "unrelated", &tracked<quiet>);
}

} // namespace rehearsal
