#!/usr/bin/env bash
# house.sh must pass a tree that keeps the rules and fail, with the right rule at the right place, on each planted
# violation of them; canaries.sh too. CXX: the compiler (c++).
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
tree=$(mktemp -d)
kept=$(mktemp -d) # the tree that keeps the rules
trap 'rm -rf "$tree" "$kept"' EXIT
failures=0
cases=0
durable_list=test/lint/house/durable_includes.txt
durable_entry='libpaxtor/storage/a.cpp libpaxtor/storage/durable/a.hpp'

put() { # put FILE LINE...
  [[ $1 != */* || -d "$tree/${1%/*}" ]] || mkdir -p "$tree/${1%/*}"
  printf '%s\n' "${@:2}" >"$tree/$1"
}

reset() { # one copy, not a process or two for each file
  rm -rf "$tree"
  cp -r "$kept" "$tree"
}

make_tree() {
  local folder
  for folder in base paxos registry storage session/wire; do
    put libpaxtor/$folder/a.hpp '#pragma once' '#include <map>' 'inline int a() { return 1; }'
    put libpaxtor/$folder/README.md "# $folder"
  done
  for folder in net actors examples tools test libpaxtor libpaxtor/include; do
    put $folder/README.md "# $folder"
  done
  put net/links/a.hpp '#pragma once' '#include "net/caf/a.hpp"' '#include "libpaxtor/base/a.hpp"' \
      '#include <mutex>'
  put net/caf/a.hpp '#pragma once' '#include <caf/io/all.hpp>'
  put net/caf/README.md '# caf'
  put actors/api/a.cpp '#include <thread>' '#include "net/links/a.hpp"' '#include <paxtor/a.hpp>'
  put libpaxtor/include/paxtor/a.hpp '#pragma once' '#include <paxtor/b.hpp>' '#include <caf/all.hpp>'
  put libpaxtor/include/paxtor/b.hpp '#pragma once'
  put test/a_test.cpp '#include "actors/api/a.cpp"'
  put libpaxtor/storage/durable/a.hpp '#pragma once'
  put libpaxtor/storage/durable/b.hpp '#pragma once' '#include "libpaxtor/storage/durable/a.hpp"'
  put libpaxtor/storage/a.cpp '#include "libpaxtor/storage/durable/a.hpp"'
  put actors/http/routes/a.hpp '#pragma once' '#include "libpaxtor/storage/durable/a.hpp"'
  put $durable_list '# A comment.' "$durable_entry"
  # Mentions that are no use.
  put libpaxtor/base/b.cpp '// std::mutex, steady_clock' '/* std::thread' 'random_device */' \
      'auto text = "std::mutex \" system_clock";' "auto n = 1'000'000; auto c = '\"'; auto run_time(int);" \
      'struct x { void open(int); int time; };' 'using time_point = std::chrono::microseconds;'
}

fails_with() { # fails_with PATTERN [SCRIPT ARG...]: the tree as it stands is refused with a line that matches
  cases=$((cases + 1))
  local out
  if out=$("$here/${2:-house.sh}" "$tree" "${@:3}"); then
    echo "FAILED: not refused, wanted: $1"
    failures=$((failures + 1))
  elif ! grep -qE "^$1" <<<"$out"; then
    printf 'FAILED: wanted %s, got:\n%s\n' "$1" "$out"
    failures=$((failures + 1))
  fi
  reset
}

make_tree
cp -r "$tree/." "$kept"
if ! out=$("$here/house.sh" "$tree"); then
  printf 'FAILED: a tree that keeps the rules was refused:\n%s\n' "$out"
  failures=1
fi

put net/README.md '# net' '[a](links/a.hpp) [b](../test/README.md#words) [c](https://example.org/x.md)' \
    '[d](gone/README.md)'
fails_with 'net/README.md:3: link:'

# Who may include whom.
for pair in base:paxos paxos:registry registry:paxos paxos:session/wire session/wire:storage storage:session/wire; do
  put "libpaxtor/${pair%:*}/bad.hpp" '#pragma once' '' "#include \"libpaxtor/${pair#*:}/a.hpp\""
  fails_with "libpaxtor/${pair%:*}/bad.hpp:3: floor:"
done
put libpaxtor/session/wire/bad.cpp '#include "net/links/a.hpp"'
fails_with 'libpaxtor/session/wire/bad.cpp:1: floor:'
put net/links/bad.cpp '#include "actors/api/a.cpp"'
fails_with 'net/links/bad.cpp:1: floor:'
put actors/api/bad.cpp '#  include  "test/a_test.cpp"'
fails_with 'actors/api/bad.cpp:1: floor:'
put actors/roles/learner_actor.cpp '#include "libpaxtor/paxos/acceptor.hpp"'
fails_with 'actors/roles/learner_actor.cpp:1: rule:'
put actors/api/bad.cpp 'bool holds(int level) { return level >= registry::hold_level; }'
fails_with 'actors/api/bad.cpp:1: level:'
put actors/api/bad.cpp '#include <caf/io/middleman.hpp>'
fails_with 'actors/api/bad.cpp:1: floor:'
put net/links/bad.cpp '#include <caf/detail/private_thread.hpp>'
fails_with 'net/links/bad.cpp:1: floor:'
put libpaxtor/paxos/bad.cpp '#include <paxtor/a.hpp>'
fails_with 'libpaxtor/paxos/bad.cpp:1: floor:'
put libpaxtor/storage/bad.cpp '#include <caf/actor.hpp>'
fails_with 'libpaxtor/storage/bad.cpp:1: floor:'
put libpaxtor/attic/a.hpp '#pragma once' '#include "libpaxtor/base/a.hpp"'
put libpaxtor/attic/README.md '# attic'
fails_with 'libpaxtor/attic/a.hpp:2: floor:'
put examples/bad.cpp '#include "libpaxtor/base/a.hpp"'
fails_with 'examples/bad.cpp:1: floor:'
put libpaxtor/include/paxtor/bad.hpp '#pragma once' '#include "libpaxtor/base/a.hpp"'
fails_with 'libpaxtor/include/paxtor/bad.hpp:2: api:'
put net/links/bad.cpp '#include "a.hpp"'
fails_with 'net/links/bad.cpp:1: path:'
put net/caf/bad.cpp '#include "net/links/a.hpp"'
fails_with 'net/caf/bad.cpp:1: room:'
put libpaxtor/registry/locks/a.hpp '#pragma once'
put libpaxtor/registry/bad.cpp '#include "libpaxtor/registry/locks/a.hpp"'
fails_with 'libpaxtor/registry/bad.cpp:1: room:'
put actors/http/server/bad.cpp '#include "actors/http/routes/a.hpp"'
fails_with 'actors/http/server/bad.cpp:1: room:'
put actors/attic/bad.cpp 'int a;'
fails_with 'actors/attic/bad.cpp:1: room:'

# The core's includes of durable state.
for file in libpaxtor/registry/cells/a.hpp libpaxtor/session/voter/durable/a.hpp actors/durable/a.hpp; do
  put $file '#pragma once'
  put actors/api/bad.cpp '' "#include \"$file\""
  fails_with 'actors/api/bad.cpp:2: durable:'
done
put libpaxtor/storage/bad.cpp '#include "libpaxtor/storage/durable/a.hpp"' # Listed only for another file.
fails_with 'libpaxtor/storage/bad.cpp:1: durable:'
put libpaxtor/storage/a.cpp '#include "libpaxtor/storage/durable/a.hpp"' '#include "libpaxtor/storage/durable/b.hpp"'
fails_with 'libpaxtor/storage/a.cpp:2: durable:'
put libpaxtor/storage/a.cpp '// #include "libpaxtor/storage/durable/a.hpp"'
fails_with "$durable_list:2: durable:"
rm "$tree/libpaxtor/storage/a.cpp"
fails_with "$durable_list:2: durable:"
put $durable_list "$durable_entry" "$durable_entry"
fails_with "$durable_list:2: durable:"
rm "$tree/$durable_list"
fails_with 'libpaxtor/storage/a.cpp:1: durable:'

# What the pure floors may not use.
for header in thread mutex atomic shared_mutex condition_variable random fstream iostream filesystem unordered_map \
              unordered_set sys/socket.h unistd.h time.h future; do
  put libpaxtor/paxos/bad.cpp "#include <$header>"
  fails_with 'libpaxtor/paxos/bad.cpp:1: purity:'
done
put libpaxtor/base/bad.cpp '#include <caf/actor.hpp>'
fails_with 'libpaxtor/base/bad.cpp:1: floor:'
while read -r use; do
  put libpaxtor/registry/bad.cpp 'int before();' "$use"
  fails_with 'libpaxtor/registry/bad.cpp:2: purity:'
done <<'USES'
auto now = std::chrono::steady_clock::now();
using clock = std::chrono::system_clock;
std::random_device source;
std::mutex guard;
std::atomic<int> count;
  std::thread worker{run};
thread_local int depth = 0;
std::unordered_map<int, int> table;
auto t = std::time(nullptr);
auto t = ::time(nullptr);
auto fd = ::socket(1, 2, 3);
std::ifstream file{"name"};
std::cout << 1;
caf::actor self;
char* home = std::getenv("HOME");
/* a comment */ std::mutex after_a_comment;
auto text = "a string"; std::mutex after_a_string;
USES

# Public headers of plain values: for all floors, and pure.
put libpaxtor/include/paxtor/reports.hpp '#pragma once' '#include <paxtor/b.hpp>'
fails_with 'libpaxtor/include/paxtor/reports.hpp:2: floor: values includes paxtor/b.hpp, which is api'
put libpaxtor/base/c.hpp '#pragma once' '#include <paxtor/reports.hpp>' '#include <paxtor/b.hpp>'
fails_with 'libpaxtor/base/c.hpp:3: floor: base includes paxtor/b.hpp, which is api'

# Size and form.
put net/links/bad.cpp "// $(printf '%0100d' 0)"
fails_with 'net/links/bad.cpp:1: columns:'
put net/links/bad.hpp '// no guard'
fails_with 'net/links/bad.hpp:1: once:'
put net/links/bad.cpp '// TO''DO: later'
fails_with 'net/links/bad.cpp:1: marker:'
put net/links/bad.cpp 'int a = std::tolower(b);'
fails_with 'net/links/bad.cpp:1: locale:'
put net/links/bad.cpp 'int a; '
fails_with 'net/links/bad.cpp:1: space:'

# Canaries.
canaries() { # canaries ROW...: a protocol of two rules, a source that asks for two, and this table
  put docs/internals/protocol.md '- **L1 Durable before said.** x' '- **F1** grants nothing'
  put libpaxtor/paxos/b.cpp '#include "libpaxtor/base/canary.hpp"' \
      'int planted() { return paxtor::canary("NOT_DURABLE") ? 1 : paxtor::canary("NO_FENCE") ? 2 : 3; }'
  put test/sim/canaries/canaries.md "$@"
}
one='| L1 | `NOT_DURABLE` | x | y | - | 1 | 1 |'
two='| F1 | `NO_FENCE` | x | y | - | 1 | 1 |'
table='test/sim/canaries/canaries.md:1:'
canaries "$one" "${two/F1/L1}"
fails_with "$table rule: no canary takes F1 out" canaries.sh
canaries "$one" "$two" '| L7 | `NO_FENCE` | x | y | - | 1 | 1 |'
fails_with "$table rule: .* has no rule L7" canaries.sh
canaries "$one" "${two/NO_FENCE/NO_FENCES}"
fails_with "$table name: NO_FENCE is in the sources" canaries.sh
canaries "$one" "${two/NO_FENCE/NO_FENCES}"
fails_with "$table name: NO_FENCES is in no source" canaries.sh
canaries "$one" "$two" "$two"
fails_with "$table name: NO_FENCE has two rows" canaries.sh
canaries "$one" "$two"
put libpaxtor/paxos/bad.hpp '#pragma once' 'inline bool bad() { return canary("NO_FENCE"); }'
fails_with 'libpaxtor/paxos/bad.hpp:2: header:' canaries.sh

# What a source asks for is in the object if it is compiled as a canary, and only then.
canaries "$one" "$two"
compile() {
  "${CXX:-c++}" -std=c++20 -O0 -g "-I$here/../../.." -c "$tree/libpaxtor/paxos/b.cpp" -o "$tree/$1.o" "${@:2}"
}
compile product
compile canary -DPAXTOR_CANARIES
if ! out=$("$here/canaries.sh" "$tree" product.o); then
  printf 'FAILED: a table with a canary for every rule, and an object without any, were refused:\n%s\n' "$out"
  failures=$((failures + 1))
fi
fails_with 'canary.o:1: binary: holds the canary NO_FENCE' canaries.sh product.o canary.o

# Quotes, on every page.
quotes() { # quotes LINE...: a source, a README that quotes it, and a page of the manual with these lines
  put examples/a.cpp 'int main() {' '  return 0;' '}'
  put README.md '<!-- from examples/a.cpp -->' '```cpp' 'return 0;' '```'
  put docs/guide/a.md "$@"
}
quotes '<!-- from examples/a.cpp -->' '```cpp' 'return 1;' '```'
fails_with 'docs/guide/a.md:1: quotes: the block does not stand' quotes.sh
quotes '# a' '```cpp' 'return 0;' '```'
fails_with 'docs/guide/a.md:2: quotes: C.. that is from no file' quotes.sh
quotes '<!-- from examples/a.cpp -->' '```cpp' 'return 0;'
fails_with 'docs/guide/a.md:1: quotes: no code block' quotes.sh

branches() { # branches PAGE TEXT CODE [CONDITION]: the page quotes a line from a source with a branch for each CAF
  quotes
  put examples/b.cpp "${4:-#ifdef CAF_VERSION_MAJOR}" '#if 1' '#endif' 'mail();' '#else // 0.17' 'send();' '#endif'
  put "$1" 'CAF 1.x and CAF 0.17' '## b' "$2" '<!-- from examples/b.cpp -->' '```cpp' "$3" '```'
}
branches docs/start.md 'With CAF 1.x:' 'mail();'
fails_with 'docs/start.md:4: quotes: only CAF 1.x .* both versions' quotes.sh
branches docs/guide/a.md 'Write:' 'mail();'
fails_with 'docs/guide/a.md:4: quotes: only CAF 1.x .* say so' quotes.sh
branches docs/guide/a.md 'With CAF 1.x:' 'send();'
fails_with 'docs/guide/a.md:4: quotes: only CAF 0.17 .* say so' quotes.sh
branches docs/guide/a.md 'With CAF 1.x:' 'mail();' '#if CAF_VERSION > 1800'
fails_with 'docs/guide/a.md:4: quotes: cannot tell' quotes.sh
quotes '<!-- from examples/b_caf1.cpp -->' '```cpp' 'mail();' '```'
put examples/b_caf1.cpp 'mail();'
fails_with 'docs/guide/a.md:1: quotes: only CAF 1.x' quotes.sh

echo "house selftest: $cases planted violations, $failures missed"
[ "$failures" -eq 0 ] && [ "$cases" -gt 50 ]
