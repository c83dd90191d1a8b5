#include <doctest/doctest.h>

#include <limits>
#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/paxos/messages.hpp"

namespace codec_test {

using namespace paxtor;

namespace {

struct old_point {
  int x = 0;
  void fields(auto& archive) { archive(x); }
};

struct point {
  int x = 0;
  int y = 7;
  void fields(auto& archive) { archive(x, y); }
};

using shape = std::variant<point, std::string>;

bool within_budget(std::string_view bytes) {
  detail::value_reader in{bytes};
  in.skip();
  return in.done();
}

/// What msgpack's own reader makes of exactly these bytes.
std::optional<msgpack::object_handle> unpacked(const std::string& bytes) {
  const auto most = bytes.size();
  try {
    std::size_t read = 0;
    auto value = msgpack::unpack(bytes.data(), bytes.size(), read, nullptr, nullptr,
                                 msgpack::unpack_limit{most, most, most, most, most});
    return read == bytes.size() ? std::optional{std::move(value)} : std::nullopt;
  } catch (const std::exception&) {
    return std::nullopt;
  }
}

/// `decode` gives the same value as msgpack's own reader, or both refuse.
template <class T>
bool agrees(const std::string& bytes, const std::optional<msgpack::object_handle>& theirs) {
  T ours{};
  const bool taken = decode(bytes, ours);
  try {
    return theirs ? theirs->get().as<T>() == ours && taken : !taken;
  } catch (const msgpack::type_error&) {
    return !taken;
  }
}

} // namespace

TEST_CASE("structs and variants come back as they went") {
  point p;
  REQUIRE(decode(encode(point{3, 4}), p));
  CHECK(p.x == 3);
  CHECK(p.y == 4);
  shape s;
  REQUIRE(decode(encode(shape{std::string{"x"}}), s));
  CHECK(std::get<std::string>(s) == "x");
}

TEST_CASE("a struct has the same bytes as a blob, whatever its size") {
  for (std::string text; text.size() < 600; text += 'x') {
    const std::vector<std::string> value{text, "end"};
    REQUIRE(encode_blob(value).view() == encode(value));
  }
}

TEST_CASE("fields at the end may be missing or surplus") {
  point p;
  REQUIRE(decode(encode(old_point{3}), p));
  CHECK(p.x == 3);
  CHECK(p.y == 7);
  old_point q;
  REQUIRE(decode(encode(point{5, 6}), q));
  CHECK(q.x == 5);
}

TEST_CASE("anything else is refused: short, long, unknown, of another shape") {
  point p;
  shape s;
  const auto good = encode(point{3, 4});
  CHECK_FALSE(decode("", p));
  CHECK_FALSE(decode(good + "x", p));
  CHECK_FALSE(decode(good.substr(0, good.size() - 1), p));
  CHECK_FALSE(decode(encode(std::string{"x"}), p));
  CHECK_FALSE(decode(std::string("\x92\x02\xa1x", 4), s));
  CHECK_FALSE(decode(good, s));
  // A string that claims four gigabytes.
  std::string huge{"\xdb\xff\xff\xff\xff", 5};
  std::string text;
  CHECK_FALSE(decode(huge, text));
  CHECK_FALSE(decode(std::string(100, '\x91'), p));
}

TEST_CASE("random bytes never get past the codec alive") {
  generator random{1};
  std::uint64_t taken = 0;
  for (int i = 0; i < 20000; ++i) {
    std::string bytes = "\x92";
    bytes += static_cast<char>(random.below(18));
    for (auto n = random.below(40); n > 0; --n)
      bytes += static_cast<char>(random.next());
    paxos::message what;
    taken += decode(bytes, what) ? 1 : 0;
  }
  CHECK(taken < 20000);
}

TEST_CASE("what claims more elements than it has is refused before anything is made of it") {
  // Arrays in arrays, each claiming as many elements as there are bytes: each claim alone is
  // possible, together they are not.
  std::string nested;
  for (int i = 0; i < 20; ++i)
    nested += std::string("\xdd\x00\x10\x00\x00", 5);
  nested += std::string(std::size_t{1} << 20, '\xc0');
  CHECK_FALSE(within_budget(nested));
  std::vector<std::vector<std::uint64_t>> numbers;
  CHECK_FALSE(decode(nested, numbers));
  // A map counts twice.
  CHECK(within_budget(std::string("\x81\x01\x02", 3)));
  CHECK_FALSE(within_budget(std::string("\xde\x00\x02\x01\x02", 5)));
}

TEST_CASE("a frame has at most max_frame_elements, at all levels together") {
  std::vector<std::uint64_t> most(max_frame_elements);
  std::vector<std::uint64_t> back;
  CHECK(decode(encode(most), back));
  CHECK(back.size() == max_frame_elements);
  most.push_back(0);
  CHECK_FALSE(decode(encode(most), back));
  std::vector<std::vector<std::uint64_t>> halves(2);
  halves[0].resize(max_frame_elements / 2);
  halves[1].resize(max_frame_elements / 2);
  CHECK_FALSE(decode(encode(halves), halves));
}

TEST_CASE("nesting is bounded, also of empty arrays one after the other") {
  auto nested = [](std::size_t depth) { return std::string(depth - 1, '\x91') + '\x90'; };
  CHECK(within_budget(nested(max_frame_depth)));
  CHECK_FALSE(within_budget(nested(max_frame_depth + 1)));
  CHECK(within_budget(encode(std::vector<std::vector<int>>(1000))));
}

TEST_CASE("every first byte is read as msgpack's own reader reads it") {
  generator random{2};
  constexpr unsigned char edges[] = {0, 0, 0, 0, 1, 1, 2, 0x7f, 0x80, 0xa0, 0xc0, 0xc3, 0x90, 0xff};
  std::set<int> taken;
  for (int first = 0; first < 256; ++first) {
    // The types with a size or a value behind the first byte need more tries.
    for (int round = 0; round < (first >= 0xc4 && first < 0xe0 ? 12 : 2); ++round) {
      std::string bytes(1, static_cast<char>(first));
      for (; bytes.size() < 34; bytes += round == 0 ? '\0' : char(edges[random.below(14)])) {
        const auto theirs = unpacked(bytes);
        CAPTURE(to_hex(bytes));
        REQUIRE(within_budget(bytes) == theirs.has_value());
        REQUIRE((agrees<std::uint8_t>(bytes, theirs) && agrees<std::uint64_t>(bytes, theirs)
                 && agrees<std::int16_t>(bytes, theirs) && agrees<std::int64_t>(bytes, theirs)
                 && agrees<bool>(bytes, theirs) && agrees<std::string>(bytes, theirs)
                 && agrees<std::optional<int>>(bytes, theirs)
                 && agrees<std::vector<int>>(bytes, theirs) && agrees<std::set<int>>(bytes, theirs)
                 && agrees<std::map<int, int>>(bytes, theirs)));
        if (theirs)
          taken.insert(first);
      }
    }
  }
  CHECK(taken.size() == 255); // 0xc1 is never used.
}

TEST_CASE("integers keep their value up to the limits of their type") {
  using limits = std::numeric_limits<std::int64_t>;
  std::int64_t wide = 0;
  CHECK((decode(encode(limits::min()), wide) && wide == limits::min()));
  CHECK((decode(encode(limits::max()), wide) && wide == limits::max()));
  CHECK_FALSE(decode(encode(std::uint64_t{1} << 63), wide));
  std::int8_t narrow = 0;
  CHECK((decode(encode(-128), narrow) && narrow == -128));
  CHECK_FALSE(decode(encode(-129), narrow));
  CHECK_FALSE(decode(encode(128), narrow));
}

TEST_CASE("the bounds hold in unknown fields, which may have any type") {
  const auto with_surplus = [](const std::string& value) { return "\x92\x05" + value; };
  const auto nested = [](std::size_t depth) { return std::string(depth - 1, '\x91') + '\x90'; };
  old_point read;
  CHECK(decode(with_surplus(encode(std::map<std::string, double>{{"pi", 3.14}})), read));
  CHECK(read.x == 5);
  CHECK(decode(with_surplus(nested(max_frame_depth - 1)), read));
  CHECK_FALSE(decode(with_surplus(nested(max_frame_depth)), read));
  CHECK_FALSE(decode(with_surplus(nested(1'000'000)), read));
  CHECK_FALSE(decode(with_surplus(encode(std::vector<int>(max_frame_elements - 1))), read));
  CHECK_FALSE(decode(with_surplus("\xc1"), read));
}

TEST_CASE("a count that the input cannot hold reserves no memory") {
  std::vector<point> points;
  CHECK_FALSE(decode(std::string("\xdd\x00\x0f\x00\x00\x90", 6), points));
  CHECK(points.capacity() == 0);
}

} // namespace codec_test
