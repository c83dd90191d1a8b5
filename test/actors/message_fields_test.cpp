// Fields that PAXTOR_MESSAGE does not list, and a char that another kind of processor has written.

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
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

/// It has padding at each place, and its first member lies in that of its base.
struct built : marker, forgetful {
  built() = default;
  explicit built(char letter) : first(letter) {}

  char first = 0;
  letters inner;
  std::map<int, std::string> names;
  long double real = 0;
  bool last = false;
};

struct served {
  virtual ~served() = default;

  int listed = 0;
};

/// It is as large as without `forgotten`.
struct padded {
  explicit padded(std::int64_t first = 0) : wide(first) {}

  std::int64_t wide;
  bool narrow = false;
  bool forgotten = false;
};

class secretive {
public:
  [[nodiscard]] int forgotten() const { return forgotten_; }

  int listed = 0;

private:
  int forgotten_ = 0;
};

struct padded_heir : padded {
  int own = 0;
};

} // namespace message_fields_test

PAXTOR_MESSAGE(message_fields_test::letters, pair, list, mark)
PAXTOR_MESSAGE(message_fields_test::marked, listed)
PAXTOR_PARTIAL_MESSAGE(message_fields_test::cached)
PAXTOR_MESSAGE(message_fields_test::built, listed, forgotten, first, inner, names, real, last)
PAXTOR_MESSAGE(message_fields_test::served, listed)
// With PAXTOR_MESSAGE, no test could join.
PAXTOR_PARTIAL_MESSAGE(message_fields_test::padded, wide, narrow)
PAXTOR_PARTIAL_MESSAGE(message_fields_test::secretive, listed)
PAXTOR_PARTIAL_MESSAGE(message_fields_test::padded_heir, wide, narrow, own)

namespace message_fields_test {

namespace detail = paxtor::detail;

// PAXTOR_MESSAGE has to list so many fields. test/docs/mistakes.cpp.txt has the error.
static_assert(detail::least_fields<forgetful>() == 2);
static_assert(detail::least_fields<heir>() == 3);
static_assert(detail::least_fields<marked>() == 1);

TEST_CASE_TEMPLATE("message fields: a complete class passes", Class, built, served, marked) {
  CHECK_FALSE(detail::member_check_of<Class, true>()());
}

TEST_CASE_TEMPLATE("message fields: an unlisted member is found", Class, padded, secretive,
                   padded_heir) {
  CHECK(detail::member_check_of<Class, true>()());
}

TEST_CASE("message fields: join refuses an unlisted member") {
  // A type cannot be taken off the list again.
  static std::atomic<bool> is_incomplete = false;
  detail::named_type type{};
  type.name = detail::named_fields<padded>::name;
  type.shape = detail::shape_of<padded>;
  type.has_unlisted_member = [] { return is_incomplete.load(); };
#if CAF_VERSION_MAJOR < 1
  type.info = &typeid(padded);
  type.make = &caf::make_type_erased_value<padded>;
#endif
  detail::add_named_type(type);
  test::config config;
  caf::actor_system sys{config};
  is_incomplete = true;
  const auto joined = paxtor::join(sys, paxtor::node_options{.alone = true});
  is_incomplete = false;
  REQUIRE_FALSE(joined);
  CHECK(paxtor::describe(joined.error()).find("padded has a field that would be neither sent")
        != std::string::npos);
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
