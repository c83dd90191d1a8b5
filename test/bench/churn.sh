#!/usr/bin/env bash
# Runs three voters, a host and a caller under a steady load. Every five seconds, another client
# joins, runs one round, and leaves. DIR/NODE.heap gets the sizes of each node's heap.
set -euo pipefail
if [ $# != 3 ]; then
  echo "usage: churn.sh PAXTOR_CHURN_BENCH NEW_DIR MINUTES" >&2
  exit 2
fi
program=$(realpath "$1")
mkdir "$2"
cd "$2"
export PAXTOR_VOTERS=v1=127.0.0.1:4811,v2=127.0.0.1:4812,v3=127.0.0.1:4813
export PAXTOR_TTL=10s PAXTOR_JOIN_TIMEOUT=60s PAXTOR_GUARDIAN=off

nodes=()
trap 'kill "${nodes[@]}"' EXIT
node() {
  "$program" --paxtor.name="$1" "${@:2}" >"$1.heap" 2>"$1.log" &
  nodes+=($!)
}
node v1 --paxtor.listen=127.0.0.1:4811 --paxtor.data-dir=v1
node v2 --paxtor.listen=127.0.0.1:4812 --paxtor.data-dir=v2
# A small cache is soon full, and then hides no other growth.
node v3 --paxtor.listen=127.0.0.1:4813 --paxtor.data-dir=v3 --paxtor.state-cache=1MiB
node host --paxtor.listen=127.0.0.1:4814
# New voters grant nothing for a ttl.
sleep 15
node caller --role=caller

end=$((SECONDS + $3 * 60))
while [ "$SECONDS" -lt "$end" ]; do
  sleep 5
  timeout 60 "$program" --paxtor.name="visitor$SECONDS" --role=visitor 2>>visitors.log ||
    echo "a visitor has failed: see visitors.log" >&2
done
tail -n 1 ./*.heap
