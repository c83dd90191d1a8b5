#!/usr/bin/env bash
# Writes the data directories of three voters with a released build, for test/system/cluster/old_data_test.cpp.
# Usage: make.sh RELEASE KIND FOLDER
#   FOLDER  has that release's programs
#   KIND    log: no snapshot. snapshot: a snapshot, and a log after it. drained: likewise, with a drained node.
# The result is RELEASE-KIND.tar.xz, beside this script.
set -euo pipefail
release=$1 kind=$2
PATH=$(realpath "$3"):$PATH
archive=$(dirname "$(realpath "$0")")/$release-$kind.tar.xz
work=$(mktemp -d)
cd "$work"
voters=() others=()
trap 'kill -9 "${voters[@]}" "${others[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
# No test listens at this address.
export PAXTOR_VOTERS=a=127.77.0.1:4801,b=127.77.0.1:4802,c=127.77.0.1:4803 PAXTOR_TTL=30s
# It hosts the sample type `counter`.
host=paxtor-bench
[ "$release" != 19d7842 ] || host=paxtor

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
