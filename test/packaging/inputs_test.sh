#!/usr/bin/env bash
# A part of ./tools/check stays passed until one of its own inputs changes.
# Usage: inputs_test.sh ROOT
set -euo pipefail
# shellcheck source=../../tools/lib/inputs.sh
. "$1/tools/lib/inputs.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
git init -q .

fingerprints() {
  for part in quick lint canaries tsan campaign caf1; do echo "$part $(fingerprint "$part")"; done
}

append() {
  mkdir -p "$(dirname "$1")"
  printf '%b\n' "${2:-word}" >>"$1"
}

# voids PARTS COMMAND...
voids() {
  local before changed
  before=$(fingerprints)
  "${@:2}"
  changed=$(fingerprints | { grep -vxF "$before" || true; } | cut -d' ' -f1 | xargs)
  [ "$changed" = "$1" ] || { echo "'${*:2}' should void '$1', but voids '$changed'" >&2; exit 1; }
}

all='quick lint canaries tsan campaign caf1'
voids "$all" append libpaxtor/base/term.cpp
voids "$all" append unknown/file
voids 'quick lint canaries tsan caf1' append actors/node/node.cpp
voids 'quick lint canaries caf1' append test/system/cluster/lock_test.cpp
voids 'quick' append docs/start.md
voids 'quick lint canaries campaign caf1' append test/sim/world.cpp
voids 'quick lint' append .ci/run
voids 'quick' append libpaxtor/README.md
voids 'quick' append tools/lib/usual-minutes.txt
voids 'quick canaries' append test/sim/canaries/canaries.md
# shellcheck disable=SC2016 # The backquotes are Markdown's.
voids 'quick caf1' append docs/start.md '<!-- test: run -->\n```sh\npaxtor status\n```'
voids 'quick' append docs/start.md
voids '' git add libpaxtor
voids "$all" rm libpaxtor/base/term.cpp
