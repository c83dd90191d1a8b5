// A host with a blocked I/O thread fails its probes and loses its singletons. A busy one does not.

#include <atomic>
#include <string>
#include <thread>

#include "test/actors/http/web.hpp"

namespace io_stall_test {

namespace {

/// While it is set, a `parcel` takes its time.
std::atomic<bool> hindering = false;
/// A handle may weigh a message on its sender's thread, and that must not hold up the test.
thread_local bool is_sender = false;

struct parcel {
  /// Reading it blocks. Otherwise writing it is slow.
  bool blocks = false;
};

void hinder(const parcel& value, bool is_read) {
  using namespace std::chrono_literals;
  if (value.blocks && is_read)
    hindering.wait(true);
  else if (!value.blocks && !is_read && hindering && !is_sender)
    std::this_thread::sleep_for(250ms);
}

template <class Inspector>
auto inspect(Inspector& archive, parcel& value) {
#if CAF_VERSION_MAJOR < 1
  if constexpr (std::is_void_v<typename Inspector::result_type>) {
    archive(value.blocks);
  } else {
    auto result = archive(value.blocks);
    hinder(value, Inspector::writes_state);
    return result;
  }
#else
  const auto result = archive.object(value).fields(archive.field("blocks", value.blocks));
  hinder(value, Inspector::is_loading);
  return result;
#endif
}

} // namespace
} // namespace io_stall_test

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(io_stall_test::parcel)
#endif

namespace io_stall_test {

using namespace test;

namespace {

std::atomic<int> instances = 0;
std::atomic<bool> overlapped = false;

caf::behavior sole_instance(caf::event_based_actor* self) {
  if (++instances > 1)
    overlapped = true;
  self->attach_functor([] { --instances; });
  return {[](const parcel&) { return 1; }};
}

caf::behavior parcel_sink(caf::event_based_actor*) {
  return {[](const parcel&) {}, [](int number) { return number; }};
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
#if CAF_VERSION_MAJOR < 1
    cfg.add_message_type<parcel>("parcel");
#endif
    paxtor::add_actor_type(cfg, "sole-instance", sole_instance);
    paxtor::add_actor_type(cfg, "parcel-sink", parcel_sink);
  });
  return true;
}();

void stop_hindering() {
  hindering = false;
  hindering.notify_all();
}

} // namespace

TEST_CASE("a host with a blocked I/O thread fails its probes and loses its singletons") {
  REQUIRE(added);
  nodes cluster{1, 4000ms};
  const auto add_host = [&](const std::string& name) -> node& {
    auto options = cluster.client_options(name);
    options.http = "127.0.0.1:0";
    return cluster.add(options);
  };
  auto& voter = cluster[0];
  caf::scoped_actor self{*voter.sys};
  const auto host_of = [&](const std::string& name, const std::string& type) {
    return wait<paxtor::whereabouts>(voter.api.whereis(self, name, type)).value.node;
  };
  REQUIRE(host_of("sink", "parcel-sink") == "a");
  auto& blocked = add_host("blocked");
  const auto sole = voter.api.name("sole", "sole-instance");
  REQUIRE(wait<int>(self->request(sole, patience, parcel{})).ok());
  REQUIRE(host_of("sole", "sole-instance") == "blocked");
  auto& busy = add_host("busy");
  caf::scoped_actor sender{*busy.sys};
  const auto sink = busy.api.name("sink", "parcel-sink");
  REQUIRE(wait<int>(sender->request(sink, patience, 1)).ok());

  is_sender = true;
  hindering = true;
  // No actor system could end otherwise.
  const std::shared_ptr<void> at_last{nullptr, [](void*) { stop_hindering(); }};
  for (int i = 0; i < 1000; ++i)
    sender->send(sink, parcel{});
  CHECK(wait<int>(self->request(sole, patience, parcel{true})).code
        == paxtor::errc::outcome_unknown);
  for (const auto* path : {"/livez", "/readyz"}) {
    const auto probe = get(http_port(blocked.api), path);
    CHECK(probe.status == 503);
    CHECK(probe.body.find("I/O thread has been blocked") != std::string::npos);
  }
  CHECK(eventually([&] { return host_of("sole", "sole-instance") == "busy"; }));
  CHECK(!overlapped);
  CHECK(get(http_port(busy.api), "/livez").status == 200);
  CHECK(get(http_port(busy.api), "/readyz").status == 200);
  CHECK(busy.api.status().lease.fences == 0);

  stop_hindering();
  CHECK(eventually([&] { return get(http_port(blocked.api), "/readyz").status == 200; }));
  CHECK(get(http_port(blocked.api), "/livez").status == 200);
  CHECK(wait<int>(self->request(sole, patience, parcel{})).ok());
  caf::scoped_actor recovered{*blocked.sys};
  CHECK(wait<int>(recovered->request(blocked.api.name("sink", "parcel-sink"), patience, 1)).ok());
}

} // namespace io_stall_test
