#!/bin/bash
# Writes archive-FORMAT.tar.xz: an archive with three moments, and the cluster's own export at each.
# Run it once for each new format. Usage: make_archive.sh PAXTOR ACCOUNT FORMAT, where ACCOUNT is the example.
set -euo pipefail
paxtor=$(realpath "$1") account=$(realpath "$2") result=$(realpath "$(dirname "$0")")/archive-$3.tar.xz
work=$(mktemp -d)
cd "$work"
export PAXTOR_VOTERS=a=127.0.0.1:4801
"$paxtor" node --name a --memory --first-start >a.log 2>&1 &
voter=$!
"$account" --role=host --paxtor.listen=127.0.0.1:0 >host.log 2>&1 &
host=$!
trap 'kill -9 $host $voter; rm -r "$work"' EXIT

# rows KEY COUNT VALUE: 20 rows stay in the cell's row, and 100 are spilled.
rows() {
  echo "{\"kind\":\"singleton\",\"key\":$1,\"type\":\"event\",\"schema\":2,\"tag\":\"open\",\"value\":$3}"
  for row in $(seq "$2"); do
    echo "{\"kind\":\"row\",\"key\":$1,\"map\":\"seats\",\"row\":$row,\"value\":$((row == 1 ? $3 : 0))}"
  done
}
moment() {
  "$paxtor" state archive past --until-current
  "$paxtor" state export >"$1.jsonl"
}

"$account" --who=alice --deposit=500
{ rows 7 20 1; rows '["hall",1]' 100 1; } | "$paxtor" state import -
moment 1
"$account" --who=alice --deposit=200
"$paxtor" lock backup --once 2026-01-31 -- true
{ rows 7 19 2; rows '["hall",1]' 99 2; } | "$paxtor" state import - --overwrite
moment 2
"$paxtor" state erase 7
"$paxtor" singleton stop alice
moment 3
tar --owner=0 --group=0 --numeric-owner -cJf "$result" past {1,2,3}.jsonl
