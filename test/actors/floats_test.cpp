// A floating-point value arrives as it was sent, or its message fails with an error that says why.

#include <cmath>
#include <limits>
#include <sstream>
#include <string>
#include <vector>

#include <paxtor/durable.hpp>

#include "net/caf/bytes/arguments.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "test/actors/nodes.hpp"

namespace floats_test {

/// Each kind of value: alone, and between zeros in a container.
struct sample {
  float single = 0;
  std::vector<double> series;
  /// On the heap, because CAF 1.1 aligns the elements of a message to 8 bytes only.
  std::vector<long double> extended{0};
};

template <class Inspector>
auto inspect(Inspector& archive, sample& value) {
#if CAF_VERSION_MAJOR < 1
  return archive(value.single, value.series, value.extended);
#else
  return archive.object(value).fields(archive.field("single", value.single),
                                      archive.field("series", value.series),
                                      archive.field("extended", value.extended));
#endif
}

} // namespace floats_test

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(floats_test::sample)
#endif

namespace floats_test {

using namespace test;
using paxtor::errc;

namespace {

constexpr bool is_caf0 = paxtor::net::caf_version < 10000;
constexpr double infinity = std::numeric_limits<double>::infinity();

template <class Float>
std::vector<Float> edge_values() {
  using limits = std::numeric_limits<Float>;
  return {Float{1.5},
          Float{0},
          -Float{0},
          limits::max(),
          limits::min(),
          limits::infinity(),
          -limits::infinity(),
          limits::quiet_NaN(),
          limits::denorm_min(),
          -limits::min() / 1024};
}

/// Differs for any two values that a program can tell apart.
std::string exact_text(long double value) {
  std::ostringstream text;
  text << std::hexfloat << value;
  return text.str();
}

std::string exact_text(const sample& value) {
  auto text = exact_text(value.single) + " " + exact_text(value.extended.at(0));
  for (const auto number : value.series)
    text += " " + exact_text(number);
  return text;
}

struct trial {
  sample value;
  /// A part of the error with CAF 1.x. Empty: it arrives.
  std::string refusal;
};

std::vector<trial> all_trials() {
  const auto if_subnormal = [](auto number) {
    return std::fpclassify(number) == FP_SUBNORMAL ? "subnormal" : "";
  };
  std::vector<trial> all;
  for (const auto number : edge_values<float>())
    all.push_back({{number, {}, {0}}, if_subnormal(number)});
  for (const auto number : edge_values<double>()) {
    std::vector<double> series(20);
    series[0] = series[9] = number;
    series[18] = -0.0;
    all.push_back({{0, series, {0}}, if_subnormal(number)});
  }
  for (const auto number : edge_values<long double>())
    all.push_back({{0, {}, {number}}, std::isfinite(number) ? "" : "long double"});
  return all;
}

caf::behavior mirror(paxtor::durable<>* self, const sample& argument) {
  return {
    [](const sample& value) { return exact_text(value); },
    [argument](caf::get_atom) { return exact_text(argument); },
    [](int index) { return all_trials().at(static_cast<std::size_t>(index)).value; },
    // If a repeat ran, it would get another answer.
    [last = std::make_shared<int>(-1)](const paxtor::once&, int index) {
      const bool is_repeat = std::exchange(*last, index) == index;
      return all_trials().at(static_cast<std::size_t>(is_repeat ? 0 : index)).value;
    },
    [self](caf::spawn_atom) {
      return self->spawn([](caf::event_based_actor* child) -> caf::behavior {
        return {
          [child](stop_atom) { child->quit(caf::make_error(caf::sec::runtime_error, infinity)); }};
      });
    },
  };
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
#if CAF_VERSION_MAJOR < 1
    cfg.add_message_type<sample>("sample");
#endif
    paxtor::add_durable_type(cfg, "float-mirror", mirror);
  });
  return true;
}();

template <class T>
void check_trial(const trial& sent, const outcome<T>& got) {
  const auto why = paxtor::describe(got.error);
  INFO(why);
  if (!is_caf0 && !sent.refusal.empty()) {
    CHECK(got.code == (std::is_same_v<T, sample> ? errc::outcome_unknown : errc::invalid));
    CHECK(why.find(sent.refusal) != std::string::npos);
  } else if constexpr (std::is_same_v<T, sample>) {
    CHECK(exact_text(got.value) == exact_text(sent.value));
  } else {
    CHECK(got.value == exact_text(sent.value));
  }
}

} // namespace

TEST_CASE("floats: requests, replies, kept replies and arguments have the value that was sent") {
  REQUIRE(added);
  nodes cluster{1};
  cluster.add("host");
  auto& caller = cluster[0];
  caf::scoped_actor self{*caller.sys};
  const auto remote = caller.api.name("mirror", "float-mirror", caf::make_message(sample{}));
  int index = 0;
  for (const auto& sent : all_trials()) {
    INFO(exact_text(sent.value));
    const auto name = std::to_string(index);
    check_trial(sent, wait<std::string>(self->request(remote, patience, sent.value)));
    check_trial(sent, wait<sample>(self->request(remote, patience, index)));
    check_trial(sent, wait<sample>(self->request(remote, patience, paxtor::once{name}, index)));
    const auto repeat = wait<sample>(self->request(remote, patience, paxtor::once{name}, index));
    if (is_caf0 || sent.refusal.empty())
      check_trial(sent, repeat);
    else
      CHECK(repeat.code == errc::outcome_unknown);
    const auto started = caller.api.name(name, "float-mirror", caf::make_message(sent.value));
    check_trial(sent, wait<std::string>(self->request(started, patience, caf::get_atom_v)));
    ++index;
  }
  CHECK(wait<paxtor::lock_report>(caller.api.why(self, "mirror")).value.singleton->node == "host");
}

TEST_CASE("floats: an infinity in an exit reason does not block the node") {
  nodes cluster{1};
  cluster.add("host");
  caf::scoped_actor self{*cluster[0].sys};
  const auto remote = cluster[0].api.name("mirror", "float-mirror", caf::make_message(sample{}));
  const auto child = wait<caf::actor>(self->request(remote, patience, caf::spawn_atom_v)).value;
  REQUIRE(child.node() != self->node());
  self->monitor(child);
  // The host has heard of the monitor when it answers this.
  REQUIRE(wait<sample>(self->request(remote, patience, 0)).ok());
  self->send(child, stop_atom::value);
  caf::error reason;
  self->receive([&](const caf::down_msg& down) { reason = down.reason; },
                caf::after(patience) >> [] {});
  CHECK(reason == caf::sec::runtime_error);
  CHECK(wait<sample>(self->request(remote, patience, 0)).ok());
}

#if CAF_VERSION_MAJOR < 1
TEST_CASE("floats: special values fit before a singleton's times, and others have CAF's bytes") {
  node any;
  for (const auto number : {-0.0, infinity, std::nan(""), 1e-310}) {
    paxtor::blob bytes;
    const auto sent = caf::make_message(number);
    REQUIRE(!paxtor::net::pack_arguments(*any.sys, sent, bytes, {.idle_ms = 7}));
    caf::message got;
    paxtor::net::packed_times times;
    REQUIRE(!paxtor::net::unpack_arguments(*any.sys, bytes, got, &times));
    CHECK(exact_text(got.get_as<double>(0)) == exact_text(number));
    CHECK(times.idle_ms == 7);
  }

  const auto usual = caf::make_message(sample{0.1F, {0, -1e300, 3e-308, 1.0 / 3}, {0.1L}}, "text");
  paxtor::net::byte_buffer ours;
  paxtor::net::byte_buffer theirs;
  std::string trailer;
  caf::binary_serializer sink{*any.sys, theirs};
  REQUIRE(!paxtor::net::write_message(*any.sys, usual, ours, trailer));
  REQUIRE(!usual.save(sink));
  CHECK(ours == theirs);
}
#endif

} // namespace floats_test
