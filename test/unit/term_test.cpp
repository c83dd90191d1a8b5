#include <doctest/doctest.h>

#include <functional>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/term.hpp"

namespace term_test {

using paxtor::term;

namespace {

/// The canonical text of JSON text, or of what is typed; what is wrong if it is refused.
std::string parsed(std::string_view text) {
  const auto x = term::parse(text);
  return x ? x->text() : x.why();
}

std::string typed(std::string_view text) {
  const auto x = term::from_user(text);
  return x ? x->text() : x.why();
}

bool refused(const std::string& said, const char* what) {
  return said.find(what) != std::string::npos && said.find('\n') == std::string::npos;
}

} // namespace

TEST_CASE("a term's text is the compact dump of its value, also for the simplest values") {
  using nlohmann::json;
  std::vector<json> values{0,       -1, INT64_MIN, UINT64_MAX,   true,
                           nullptr, "", "\u00e9",  json::array()};
  for (int letter = 0; letter < 0x80; ++letter)
    values.emplace_back(std::string(1, static_cast<char>(letter)));
  for (const auto& value : values)
    for (const auto& whole : {value, json::array({value}), json::array({"a", value, 7})})
      CHECK(term::from_json(whole)->text() == whole.dump());
}

TEST_CASE("equal values have one canonical form") {
  CHECK(parsed(R"({"b": 1, "a": [1, 2.5, "x"]})") == R"({"a":[1,2.5,"x"],"b":1})");
  CHECK(parsed(R"( {"a":[1,2.5,"x"],"b":1} )") == R"({"a":[1,2.5,"x"],"b":1})");
}

TEST_CASE("what an operator types is JSON if it can be, else a string") {
  CHECK(typed("stock/42") == "\"stock/42\"");
  CHECK(typed("\"stock/42\"") == "\"stock/42\"");
  CHECK(typed("42") == "42");
  CHECK(refused(typed(""), "key is empty"));
  // A typo in JSON is no name.
  for (auto* text : {"{\"a\":", "[1, 2", "\"apple", "[\"invoice\", 7]]"})
    CHECK(refused(typed(text), "not valid JSON: error at byte"));
  CHECK(typed("a{b") == "\"a{b\"");
}

TEST_CASE("bad terms are refused with a reason") {
  const auto made = [](const nlohmann::json& value) {
    const auto x = term::from_json(value);
    CHECK(bool{x} == x.why().empty());
    return x.why();
  };
  CHECK(refused(parsed("{\"a\":"), "not valid JSON"));
  CHECK_FALSE(term::parse("apple"));
  // Not 42: a zero byte does not end the text.
  CHECK(refused(parsed(std::string_view{"42\0", 3}), "byte 3"));
  CHECK_FALSE(term::from_user(std::string_view{"42\0\"", 4}));
  CHECK(refused(made(std::string(paxtor::max_term_bytes, 'x')), "4096"));
  CHECK(made(std::string(paxtor::max_term_bytes - 2, 'x')).empty());
  CHECK(refused(made(std::numeric_limits<double>::infinity()), "NaN or infinity"));
  CHECK(refused(made(std::string("\xff\xfe")), "UTF-8"));
  std::string deep(paxtor::max_term_depth + 1, '[');
  deep += std::string(paxtor::max_term_depth + 1, ']');
  CHECK(refused(parsed(deep), "flatter"));
  CHECK_FALSE(term::parse(std::string(1 << 20, '[')));
}

TEST_CASE("numbers that are equal are one term, however they are written") {
  for (auto* one : {"1", "1.0", "1e0", "10e-1", "0.1e1", "100000e-5", "1.000000000000000000000"})
    CHECK(parsed(one) == "1");
  for (auto* zero : {"0", "-0", "0.0", "-0.0", "0e7", "-0e-999999999999999999999"})
    CHECK(parsed(zero) == "0");
  CHECK(parsed("12e4") == parsed("120e3"));
  CHECK(parsed("1.50") == "1.5");
  CHECK(parsed("-7.0") == "-7");
  CHECK(parsed("[0.10, 2.5e1]") == "[0.1,25]");
  CHECK(parsed("9007199254740993.0") == "9007199254740993");
  CHECK(parsed("18446744073709551615.0") == "18446744073709551615");
  CHECK(parsed("-9223372036854775808.0") == "-9223372036854775808");
  CHECK(parsed("1e300") == "1e+300");
  // What C++ gives.
  for (const nlohmann::json& one : {nlohmann::json(1.0), nlohmann::json(1), nlohmann::json(1U)})
    CHECK(term::from_json(one)->text() == "1");
  CHECK(term::from_json({{"n", {-0.0, 1e18, 0.5}}})->text()
        == R"({"n":[0,1000000000000000000,0.5]})");
}

TEST_CASE("a number that cannot be held exactly is refused, not rounded") {
  for (auto* text : {"18446744073709551616", "18446744073709551617", "-9223372036854775809",
                     "[0.1000000000000000055]", "{\"a\":123456789012345678901234567890}", "1e-400",
                     "9007199254740993.5"}) {
    CHECK(refused(parsed(text), "quote it"));
  }
  CHECK(refused(parsed("1e999"), "too large"));
  CHECK(refused(typed("18446744073709551616"), "quote it"));
}

TEST_CASE(
  "a term's text is a term, also where a double is written with more digits than it takes") {
  CHECK(parsed("0.0887142") == "0.08871419999999999");
  paxtor::generator random{11};
  for (int i = 0; i < 20'000; ++i) {
    const auto text =
      std::to_string(random.below(1'000'000'000'000)) + "e-" + std::to_string(random.below(30));
    const auto canonical = parsed(text);
    REQUIRE_MESSAGE(parsed(canonical) == canonical, text << " is " << canonical);
  }
  CHECK(parsed("5e-324") == parsed(parsed("5e-324")));
}

TEST_CASE("a word is a number only if it is written as a plain decimal") {
  CHECK(typed("-7") == "-7");
  CHECK(typed("1.5") == "1.5");
  CHECK(typed("100") == "100");
  CHECK(typed("0.00001") == "1e-05");
  CHECK(typed("0.0887142") == typed("0.08871419999999999"));
  CHECK(typed("true") == "true");
  CHECK(typed(" [1, 2] ") == "[1,2]");
  for (auto* text : {"12e4", "1e0", "007", "-007", "00", "1.", ".5", "-", "+1", "0x10", "1 2",
                     "nul", "1_000", "--7", "NaN"})
    CHECK(typed(text) == nlohmann::json(text).dump());
}

TEST_CASE("a word that would lose characters is refused, with both spellings") {
  CHECK(typed("1.10")
        == R"(the word "1.10" is ambiguous: write '"1.10"' for the text, )"
           "or 1.1 for the JSON value");
  for (auto* text : {"1.0", "-0", "-0.0", "0.000010", " 42", "42\r", "true "})
    CHECK_MESSAGE(refused(typed(text), "ambiguous"), text);
  CHECK(typed(R"("1.10")") == R"("1.10")");
  CHECK(typed("[1.10]") == "[1.1]");
}

TEST_CASE("an object that names a member twice is refused, however deep") {
  CHECK(refused(parsed(R"({"a":1,"a":1})"), R"("a" twice)"));
  CHECK(refused(parsed(R"([{"x":{"b":[{"k":1,"\u006b":2}]}}])"), R"("k" twice)"));
  CHECK(parsed(R"([{"a":1},{"a":1}])") == R"([{"a":1},{"a":1}])");
}

TEST_CASE("random values written at random: one term if and only if the values are equal") {
  // Numbers by their value, and ways to write each.
  const std::vector<std::vector<std::string>> numbers{
    {"0", "-0", "0.0", "0e3"},
    {"1", "1.0", "10e-1", "0.01E2"},
    {"-7", "-7.00", "-0.7e1"},
    {"1.5", "1.50", "15e-1"},
    {"9007199254740993", "9007199254740993.0"},
    {"9007199254740992", "9007199254740992.000"},
    {"0.1", "1e-1", "0.10"},
  };
  const std::vector<std::string> texts{"a", "1", "1.0", "", "[1]", "null"};
  paxtor::generator random{7};
  const auto pick = [&](std::size_t n) { return static_cast<std::size_t>(random.below(n)); };
  const auto blank = [&] { return std::string(pick(3), ' '); };
  // A value as a name that is equal only for equal values, and as text in one of its ways.
  std::function<void(std::size_t, std::string&, std::string&)> make =
    [&](std::size_t depth, std::string& name, std::string& text) {
      const auto kind = pick(depth == 0 ? 3 : 5);
      text += blank();
      if (kind == 0) {
        const auto which = pick(numbers.size());
        name += "#" + std::to_string(which);
        text += numbers[which][pick(numbers[which].size())];
      } else if (kind == 1) {
        const auto which = pick(texts.size());
        name += "s" + std::to_string(which);
        text += nlohmann::json(texts[which]).dump();
      } else if (kind == 2) {
        const bool yes = pick(2) == 0;
        name += yes ? "t" : "f";
        text += yes ? "true" : "false";
      } else if (kind == 3) {
        const auto count = pick(3);
        name += "[";
        text += "[";
        for (std::size_t i = 0; i < count; ++i) {
          text += i == 0 ? "" : ",";
          make(depth - 1, name, text);
          name += ",";
        }
        name += "]";
        text += blank() + "]";
      } else {
        std::map<std::string, std::string> members;
        std::vector<std::string> parts;
        for (auto* member : {"x", "y"}) {
          if (pick(2) == 0)
            continue;
          std::string value;
          make(depth - 1, members[member], value);
          parts.push_back("\"" + std::string{member} + "\"" + blank() + ":" + value);
        }
        if (parts.size() == 2 && pick(2) == 0)
          std::swap(parts[0], parts[1]);
        name += "{";
        for (const auto& [member, value] : members)
          name += member + value + ",";
        name += "}";
        text += "{";
        for (std::size_t i = 0; i < parts.size(); ++i)
          text += (i == 0 ? "" : ",") + parts[i];
        text += blank() + "}";
      }
      text += blank();
    };
  std::map<std::string, std::string> term_of;
  std::map<std::string, std::string> name_of;
  std::size_t again = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string name;
    std::string text;
    make(2, name, text);
    const auto x = term::parse(text);
    REQUIRE_MESSAGE(x, text << ": " << x.why());
    again += term_of.count(name);
    REQUIRE_MESSAGE(term_of.emplace(name, x->text()).first->second == x->text(), text);
    REQUIRE_MESSAGE(name_of.emplace(x->text(), name).first->second == name, text);
  }
  CHECK(again > 1000);
  CHECK(term_of.size() > 1000);
}

} // namespace term_test
