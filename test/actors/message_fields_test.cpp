// Fields that PAXTOR_MESSAGE does not list, and a char that another kind of processor has written.

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/cbor.hpp"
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

struct heir : forgetful {
  int own = 0;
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

namespace message_fields_test {

namespace detail = paxtor::detail;

// PAXTOR_MESSAGE has to list so many fields. test/docs/mistakes.cpp.txt has the error.
static_assert(detail::least_fields<forgetful>() == 2);
static_assert(detail::least_fields<heir>() == 3);
static_assert(detail::least_fields<marked>() == 1);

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
