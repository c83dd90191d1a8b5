// Fields that PAXTOR_MESSAGE does not list, and a char that another kind of processor has written.

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/cbor.hpp"
#include "test/actors/folder.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"

namespace message_fields_test {

enum class grade : char {};

struct letters {
  std::array<char, 2> pair{};
  std::vector<char> list;
  std::optional<grade> mark;
};

struct forgetful {
  nlohmann::json listed;
  std::optional<int> forgotten;
};

struct cached {
  int cache = 0;
};

struct marker {};

struct marked : marker {
  int listed = 0;
};

} // namespace message_fields_test

PAXTOR_MESSAGE(message_fields_test::letters, pair, list, mark)
PAXTOR_MESSAGE(message_fields_test::marked, listed)
PAXTOR_PARTIAL_MESSAGE(message_fields_test::cached)

// Its test registers it, so that the nodes of other tests do not warn.
template <>
inline bool paxtor::detail::register_named<message_fields_test::forgetful>() {
  return false;
}
PAXTOR_MESSAGE(message_fields_test::forgetful, listed)

namespace message_fields_test {

using namespace test;
namespace detail = paxtor::detail;

TEST_CASE("message fields: join names a struct with an unlisted field, and no other") {
  detail::named_type type{};
  type.name = detail::named_fields<forgetful>::name;
  type.has_unlisted_field = detail::has_unlisted_field<forgetful>();
#if CAF_VERSION_MAJOR < 1
  type.info = &typeid(forgetful);
  type.make = &caf::make_type_erased_value<forgetful>;
#endif
  detail::add_named_type(type);
  const auto log_of_join = [](const char* level) {
    const folder data;
    node alone{false};
    paxtor::node_options options{.guardian = false, .alone = true};
    options.log_level = level;
    options.data_dir = data.path;
    return logged_by([&] { REQUIRE(paxtor::join(*alone.sys, options)); });
  };
  CHECK(log_of_join("error").find("forgetful") == std::string::npos);
  const auto log = log_of_join("warn");
  CAPTURE(log);
  CHECK(log.find("inodes") == std::string::npos);
  CHECK(log.find("message_fields_test::forgetful") != std::string::npos);
  CHECK(log.find("message_fields_test::") == log.rfind("message_fields_test::"));
}

TEST_CASE("message fields: a char is read with either sign") {
  letters read;
  const auto unpack = [&read](const char* json) {
    return detail::unpack_named(*paxtor::encode_cbor(nlohmann::json::parse(json)), read);
  };
  for (const auto* json : {R"({"pair": [-61, 97], "list": [-128, -1], "mark": -2})",
                           R"({"pair": [195, 97], "list": [128, 255], "mark": 254})"}) {
    REQUIRE(!unpack(json));
    CHECK(read.pair == std::array{'\xc3', 'a'});
    CHECK(read.list == std::vector{'\x80', '\xff'});
    CHECK((read.mark == grade{'\xfe'}));
  }
  for (const auto* json : {R"({"list": [256]})", R"({"list": [-129]})", R"({"list": [1.5]})",
                           R"({"mark": 18446744073709551615})"})
    CHECK(paxtor::code_of(unpack(json)) == paxtor::errc::invalid);
}

} // namespace message_fields_test
