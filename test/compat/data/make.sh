#!/usr/bin/env bash
# Writes the data directories of three voters with a released build, for test/system/cluster/old_data_test.cpp.
# Usage: make.sh RELEASE KIND FOLDER
#   FOLDER  has that release's programs
#   KIND    log: no snapshot. snapshot: a snapshot, and a log after it. drained: likewise, with a drained node.
# The result is RELEASE-KIND.tar.xz, beside this script. From 0.2.0 on, `snapshot` also writes the backup
# RELEASE.snap and the export RELEASE.jsonl, and the script needs faketime and unshare.
set -euo pipefail
release=$1 kind=$2
PATH=$(realpath "$3"):$PATH
here=$(dirname "$(realpath "$0")")
archive=$here/$release-$kind.tar.xz
work=$(mktemp -d)
cd "$work"
voters=() others=()
trap 'kill -9 "${voters[@]}" "${others[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
# No test listens at this address.
export PAXTOR_VOTERS=a=127.77.0.1:4801,b=127.77.0.1:4802,c=127.77.0.1:4803 PAXTOR_TTL=30s
# It hosts the sample type `counter`.
host=paxtor-bench
[ "$release" != 19d7842 ] || host=paxtor
durable=false
if paxtor state --help | grep -q export; then
  durable=true
  # A restore waits out the ttl of its backup.
  export PAXTOR_TTL=3s
fi

for name in a b c; do
  "$host" node --name $name --data-dir $name &
  voters+=($!)
done
paxtor status --join-timeout 60s

# ask KEY [FLAG...]: returns when a client without a guardian holds the lock, or waits for it.
ask() {
  local name=holder${#others[@]}
  paxtor lock --name "$name" --guardian off "$@" -- sleep 600 &
  others+=($!)
  until paxtor why "$1" --json | grep -q "\"$name\""; do sleep 0.1; done
}

# transfer CLOCK PAYER PAYEE: leaves 30 cents in the payer's outbox, with its alarm set and the idempotency key
# "order-17". A host holds a payment back by its pid. In a namespace, that is a pid which no host of a test can have.
transfer() {
  local name=host-of-$2 orders
  mkfifo "$name.in"
  # faketime names its shared memory after its pid, and leaves it behind when it is killed.
  DONT_FAKE_MONOTONIC=1 unshare --map-root-user --pid --kill-child --mount \
    sh -c 'mount -t tmpfs none /dev/shm && exec "$@"' sh faketime -f "$1" \
    paxtor-bench demo-node --name "$name" --listen 127.0.0.1:0 --guardian off <"$name.in" >"$name.out" &
  others+=($!)
  exec {orders}>"$name.in"
  until grep -q '"ready":true' "$name.out"; do sleep 0.1; done
  printf '{"op":"bank","id":1,"account":"%s","to":"%s","cents":30,"key":"order-17","held_in":%s}\n' \
    "$2" "$3" "$(grep -oP '"pid":\K\d+' "$name.out")" >&"$orders"
  until grep -q '"value":1' "$name.out"; do sleep 0.1; done
}

paxtor lock finished -- true
paxtor put kinds text '"text"'
paxtor put kinds 42 1.5
paxtor put kinds 2.5 null
paxtor put kinds 1e2 '"hundred"'
paxtor put kinds '["v",1.0]' '{"price":0.1}'
paxtor put kinds 1 '"integer"'
# To a24e44a this is the key 1 again.
[ "$release" != 19d7842 ] || paxtor put kinds 1.0 '"float"'
paxtor whereis apple --type counter
ask plain --strict
ask plain
ask 3.0 --strict
ask bounded
if $durable; then
  paxtor put kinds erased 1
  paxtor erase kinds erased
  paxtor state quota 100MiB
  paxtor lock job --once monday -- true
  # By this host's clock, carol's idempotency key lasts a hundred years, and her alarm is as far away.
  transfer +100y carol dave
  kill -9 "${others[-1]}"
  unset 'others[-1]'
  while paxtor status --json | grep -q '"host-of-carol":'; do sleep 0.1; done
  transfer +0 alice bob
fi
[ "$kind" != drained ] || paxtor drain a
if [ "$kind" != log ]; then
  # A change of the voters makes a snapshot.
  paxtor node --name d --standby --listen 127.77.0.1:4804 --data-dir d &
  others+=($!)
  paxtor members add d
  paxtor members remove d
fi
paxtor put kinds 7.0 '"tail"'
ask '{"shard":2.0}' --strict
if $durable; then
  # shellcheck disable=SC2016
  paxtor lock sync --state -- sh -c 'echo 17 > "$PAXTOR_STATE"'
  if [ "$kind" = snapshot ]; then
    paxtor snapshot save "$here/$release.snap"
    paxtor state export >"$here/$release.jsonl"
  fi
fi

# The holders go without a word, so their sessions are still open.
kill -9 "${others[@]}"
kill "${voters[@]}"
wait "${voters[@]}" || true

python3 - <<'PYTHON'
import contextlib, os, sqlite3

def run(file, statement):
    with contextlib.closing(sqlite3.connect(file)) as db, db:
        db.execute(statement)

for name in "abc":
    # These facts name the inodes of the files. With them, a voter would refuse the unpacked copy.
    run(f"{name}/voter.db", "DELETE FROM facts WHERE name IN ('home', 'note', 'placed')")
    # Voters delete events after 30 days, so these look a hundred years younger.
    if os.path.exists(f"{name}/history.db"):
        run(f"{name}/history.db", "UPDATE events SET at = at + 3155760000000")
PYTHON
tar --owner=0 --group=0 --numeric-owner -cJf "$archive" ./[abc]/*.db
