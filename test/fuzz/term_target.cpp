// Terms as operators type them and as programs send them: a term is canonical, bounded, and parses
// as itself.

#include "libpaxtor/base/term.hpp"

#include "test/fuzz/fuzz.hpp"
#include <nlohmann/json.hpp>

namespace paxtor::fuzz {

namespace {

void check(const term& what) {
  ++fuzz::taken;
  fuzz::require(what.text().size() <= max_term_bytes, "a term is bounded");
  const auto again = term::parse(what.text());
  fuzz::require(bool{again}, "a term's text is a term");
  fuzz::require(*again == what, "a term parses as itself");
  const auto value = term::from_json(what.to_json());
  fuzz::require(value && *value == what, "a term's value is that term");
}

void refused(const std::string& why) {
  fuzz::require(!why.empty() && why.find('\n') == std::string::npos,
                "what is refused is refused with one line");
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text{reinterpret_cast<const char*>(data), size};
  for (auto* parse : {&term::parse, &term::from_user}) {
    if (const auto what = parse(text))
      check(*what);
    else
      refused(what.why());
  }
  return 0;
}

} // namespace paxtor::fuzz
