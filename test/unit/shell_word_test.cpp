// Advice that people paste into a shell.

#include <doctest/doctest.h>

#include "libpaxtor/base/text.hpp"

TEST_CASE("shell_word: a word has quotes only if a shell would split or expand it") {
  using paxtor::shell_word;
  CHECK(shell_word("web-1.example") == "web-1.example");
  CHECK(shell_word("a=127.0.0.1:4800") == "a=127.0.0.1:4800");
  CHECK(shell_word("") == "''");
  CHECK(shell_word("web 1") == "'web 1'");
  CHECK(shell_word("$(id);*") == "'$(id);*'");
  CHECK(shell_word("\"42\"") == "'\"42\"'");
  CHECK(shell_word("it's") == R"('it'\''s')");
  CHECK(shell_word("a\nb") == R"('a\x0ab')");
}
