#!/usr/bin/env bash
# Runs programs of two builds, one with CAF 0.17 and one with CAF 1.x, in one cluster.
# Usage: mixed.sh BUILD BUILD
set -euo pipefail
[ $# -eq 2 ] || { echo "usage: mixed.sh BUILD BUILD" >&2; exit 64; }
unset "${!PAXTOR_@}"
work=$(mktemp -d)
pids=()

stop_all() {
  [ "${#pids[@]}" -gt 0 ] || return 0
  kill "${pids[@]}" 2>/dev/null || true
  wait "${pids[@]}" || true
  pids=()
}
trap 'stop_all; rm -rf "$work"' EXIT

fail() {
  echo "error: $*" >&2
  tail -n 5 "$work"/* >&2 || true
  exit 1
}

# start NAME PATTERN COMMAND...: starts the command, and waits until its output in $work/NAME matches the pattern.
start() {
  local name=$1 pattern=$2 deadline=$((SECONDS + 60))
  shift 2
  : >"$work/$name"
  "$@" >"$work/$name" 2>&1 &
  pids+=($!)
  until grep -q "$pattern" "$work/$name"; do
    [ "$SECONDS" -lt "$deadline" ] || fail "the $name did not start"
    sleep 0.1
  done
}

# check ONE OTHER: the voter and a caller are of the build ONE, the host of the build OTHER.
check() {
  local one=$1 other=$2 address output
  start voter '"address"' "$one/tools/paxtor" node --name a --voters a=127.0.0.1:0 --memory --json
  address=$(sed -nE 's/.*"address":"([^"]*)".*/\1/p' "$work/voter" | head -n 1)
  export PAXTOR_VOTERS=a=$address

  # The voter serves nodes of either version.
  "$other/examples/quickstart" >"$work/quickstart" 2>&1 || fail "quickstart of $other failed"
  "$one/tools/paxtor" history report | grep . >/dev/null || fail "quickstart did not use the cluster"
  start host '^ticket ' "$other/examples/tickets" --count=100000 --paxtor.name=host
  "$other/examples/tickets" --count=1 >"$work/caller" 2>&1 || fail "a caller of the host's version failed"
  "$one/tools/paxtor" whereis tickets --type dispenser | grep host >/dev/null || fail "whereis of $one failed"

  if output=$("$one/examples/tickets" --count=1 2>&1); then
    fail "a caller of the other version succeeded: $output"
  fi
  grep -qE "^invalid: .*'host' was built with CAF [0-9.]+, this one .* with CAF [0-9.]+" <<<"$output" ||
    fail "the error does not name both versions: $output"
  stop_all
}

versions=$("$1/tools/paxtor" --version; "$2/tools/paxtor" --version)
[[ $versions == *"(CAF 0.17."* && $versions == *"(CAF 1."* ]] || fail "the builds need one CAF each: $versions"
check "$1" "$2"
check "$2" "$1"
echo "mixed: both versions of CAF work in one cluster"
