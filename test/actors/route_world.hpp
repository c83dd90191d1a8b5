#pragma once

/// \file
/// Members and clients whose actors do what a test tells them, and note what they get.

#include <pthread.h>

#include <array>
#include <condition_variable>
#include <map>
#include <mutex>
#include <set>

#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>

#include "net/caf/remoting/broker.hpp"
#include "test/actors/nodes.hpp"

namespace route_world {

/// The events that have happened. Any thread.
class journal {
public:
  static void note(const std::string& event) {
    const std::lock_guard guard{mutex_};
    events_.insert(event);
    changed_.notify_all();
  }

  static bool has(const std::string& event) {
    const std::lock_guard guard{mutex_};
    return events_.contains(event);
  }

  static bool awaits(const std::string& event, const std::string& or_else = "") {
    std::unique_lock guard{mutex_};
    return changed_.wait_for(guard, test::patience,
                             [&] { return events_.contains(event) || events_.contains(or_else); });
  }

  static void clear() {
    const std::lock_guard guard{mutex_};
    events_.clear();
  }

private:
  static inline std::mutex mutex_;
  static inline std::condition_variable changed_;
  static inline std::set<std::string> events_;
};

struct parcel {
  std::string name{};
  /// Each receiver takes the first name off, and delegates to its handle of that name.
  std::vector<std::string> path{};
  /// The last receiver keeps `handle` under this name.
  std::string handle_name{};
  caf::actor handle{};
  bool is_reply = false;
};

/// Only our broker's thread reads from wires, so any other reader shows a program's connection.
inline void note_reader(const parcel& read) {
  std::array<char, 16> thread{};
  ::pthread_getname_np(::pthread_self(), thread.data(), thread.size());
  if (std::string_view{thread.data()} != "paxtor.wires")
    journal::note(read.name + " was outside");
}

#if CAF_VERSION_MAJOR < 1
template <class Inspector>
typename Inspector::result_type inspect(Inspector& archive, parcel& value) {
  return archive(value.name, value.path, value.handle_name, value.handle, value.is_reply,
                 caf::meta::load_callback([&] {
                   note_reader(value);
                   return caf::error{};
                 }));
}
#else
template <class Inspector>
bool inspect(Inspector& archive, parcel& value) {
  return archive.object(value)
    .on_load([&] {
      note_reader(value);
      return true;
    })
    .fields(archive.field("name", value.name), archive.field("path", value.path),
            archive.field("handle_name", value.handle_name), archive.field("handle", value.handle),
            archive.field("is_reply", value.is_reply));
}
#endif

using handle_map = std::map<std::string, caf::actor>;

struct job {
  std::function<void(caf::event_based_actor*, handle_map&)> run;
};

} // namespace route_world

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(route_world::parcel)
#endif
PAXTOR_MESSAGE_TYPE(route_world::job)

namespace route_world {

/// Notes "PARCEL reached NAME", "PARCEL was urgent", "PARCEL was answered", "NAME heard down of
/// ADDRESS", the same for an exit message, and "NAME ended".
// NOLINTNEXTLINE(performance-unnecessary-value-param): CAF 0.17 starts no type with a reference
inline caf::behavior puppet(caf::event_based_actor* self, std::string name) {
  const auto handles = std::make_shared<handle_map>();
  self->attach_functor([name] { journal::note(name + " ended"); });
  self->set_down_handler([name](caf::down_msg& down) {
    journal::note(name + " heard down of " + to_string(down.source));
  });
  self->set_exit_handler([name](caf::exit_msg& exit) {
    journal::note(name + " heard exit of " + to_string(exit.source));
  });
  self->set_error_handler([](caf::error&) {});
  return {
    [self, handles](const job& given) {
      given.run(self, *handles);
      return true;
    },
    [self, handles, name](parcel& got) -> caf::result<parcel> {
      if (got.is_reply) {
        journal::note(got.name + " was answered");
        return caf::delegated<parcel>{};
      }
      if (!got.path.empty()) {
        const auto next = handles->at(got.path.front());
        got.path.erase(got.path.begin());
        self->delegate(next, got);
        return caf::delegated<parcel>{};
      }
      if (got.handle)
        (*handles)[got.handle_name] = got.handle;
      if (self->current_mailbox_element()->mid.is_urgent_message())
        journal::note(got.name + " was urgent");
      journal::note(got.name + " reached " + name);
      return parcel{.name = got.name, .is_reply = true};
    },
    [handles](caf::get_atom, const std::string& wanted) { return (*handles)[wanted]; },
    [](double dividend, double divisor) { return dividend / divisor; },
    [](caf::get_atom) -> caf::result<int> {
      return paxtor::make_error(paxtor::errc::full, "no room");
    },
  };
}

/// Runs `work` in a puppet, and waits for that. REQUIRES: the handle is from the puppet's own node.
inline void run_in(const caf::actor& actor, decltype(job::run) work) {
  const caf::scoped_actor self{actor.home_system()};
  REQUIRE(test::wait<bool>(self->request(actor, test::patience, job{std::move(work)})).ok());
}

inline void give(const caf::actor& actor, const std::string& name, const caf::actor& handle) {
  run_in(actor, [&](auto*, handle_map& handles) { handles[name] = handle; });
}

enum class manner { send, request, urgent_request };

/// The puppet sends the parcel along its path. A `handle_name` that it lacks stands for itself.
inline void post(const caf::actor& actor, const parcel& original, manner how = manner::request) {
  run_in(actor, [&](caf::event_based_actor* self, handle_map& handles) {
    auto sent = original;
    const auto first = handles[sent.path.front()];
    sent.path.erase(sent.path.begin());
    if (!sent.handle_name.empty())
      sent.handle = handles.contains(sent.handle_name) ? handles[sent.handle_name]
                                                       : caf::actor_cast<caf::actor>(self);
    const auto on_reply = [](const parcel& reply) { journal::note(reply.name + " was answered"); };
    const auto on_error = [name = sent.name](const caf::error& error) {
      test::note_error(error);
      journal::note(name + " failed");
    };
    // A timeout would keep the actor alive.
    if (how == manner::send)
      self->send(first, sent);
    else if (how == manner::request)
      self->request(first, caf::infinite, sent).then(on_reply, on_error);
    else
      self->request<caf::message_priority::high>(first, caf::infinite, sent)
        .then(on_reply, on_error);
  });
}

inline bool is_answered(const std::string& name) {
  return journal::awaits(name + " was answered", name + " failed")
         && journal::has(name + " was answered");
}

/// With `cluster` it is a member, and hosts the singleton that has its name. Else it has no Paxtor.
class site {
public:
  explicit site(test::nodes* cluster = nullptr, const std::string& name = "", bool listens = true,
                const std::function<void(paxtor::node_options&)>& tune = {})
      : cfg_(cluster != nullptr, name) {
    if (cluster == nullptr)
      return;
    auto options = cluster->client_options(name, listens);
    if (tune)
      tune(options);
    auto joined = paxtor::join(sys_, options);
    REQUIRE(joined);
    api_ = *joined;
  }

  site(const site&) = delete;
  site& operator=(const site&) = delete;

  ~site() {
    for (const auto& address : spawned_)
      if (const auto actor = caf::actor_cast<caf::actor>(address))
        caf::anon_send(actor, job{[](auto* self, auto&) { self->quit(); }});
  }

  caf::actor spawn(const std::string& name) {
    auto actor = sys_.spawn(puppet, name);
    spawned_.push_back(actor.address());
    return actor;
  }

  [[nodiscard]] caf::actor named(const std::string& host) const {
    return api_.name(host, host, caf::make_message(host));
  }

  /// `actor` is published by its own system.
  caf::actor connect_to(const caf::actor& actor) {
    const auto port = actor.home_system().middleman().publish(actor, 0, "127.0.0.1");
    REQUIRE(port);
    const auto proxy = sys_.middleman().remote_actor("127.0.0.1", *port);
    REQUIRE(proxy);
    return *proxy;
  }

  [[nodiscard]] caf::actor_system& system() { return sys_; }
  [[nodiscard]] paxtor::cluster& api() { return api_; }

private:
  struct config : caf::actor_system_config {
    config(bool is_member, const std::string& name) {
      using paxtor::net::option_prefix;
#if CAF_VERSION_MAJOR < 1
      add_message_type<parcel>("parcel");
      set("scheduler.policy", caf::atom("sharing"));
#else
      caf::io::middleman::init_global_meta_objects();
      set("caf.scheduler.policy", "sharing");
#endif
      load<caf::io::middleman>();
      set(option_prefix + "scheduler.max-threads", std::size_t{2});
#ifdef __SANITIZE_THREAD__
      // The sanitizer does not see how libcaf hands a message to a worker.
      set(option_prefix + "middleman.workers", std::size_t{0});
#endif
      if (is_member) {
        paxtor::load(*this);
        paxtor::add_actor_type(*this, name, puppet);
      }
    }
  };

  config cfg_;
  caf::actor_system sys_{cfg_};
  paxtor::cluster api_;
  std::vector<caf::actor_addr> spawned_;
};

inline caf::io::basp_broker& wires_of(site& member) {
  return dynamic_cast<caf::io::basp_broker&>(
    *caf::actor_cast<caf::abstract_actor*>(paxtor::net::broker_of(member.system())));
}

} // namespace route_world
