#!/usr/bin/env bash
# Writes the data directories of three voters with a released build, for test/system/cluster/old_data_test.cpp.
# Usage: make.sh RELEASE KIND FOLDER
#   FOLDER  has that release's programs, and from 0.3.0 on its example ticket_shop. From 0.5.0 on it also has
#           `handles`, which is ../stored/handles_5a0aec43.cpp linked with that release. From 0.6.0 on, the same
#           holds for `gauges` and ../stored/gauges_d251aed4.cpp.
#   KIND    log: no snapshot. snapshot: a snapshot, and a log after it. drained: likewise, with a drained node.
#           killed: as snapshot, but the voters end by kill -9, and leave their write-ahead logs.
# The result is RELEASE-KIND.tar.xz, beside this script. From 0.2.0 on, `snapshot` also writes the backup
# RELEASE.snap and the export RELEASE.jsonl, and the script needs faketime and unshare. From 0.3.0 on, it needs cc.
# From 0.4.0 on, the archive also has the folder `feed`, with a mirror and cursors. From 0.7.0 on, `feed`
# also has a file of `paxtor state archive`, and what the release exports from it. From 0.9.0 on, it needs curl.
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
gateway=127.77.0.1:4880
# It hosts the sample type `counter`.
host=paxtor-bench
[ "$release" != 19d7842 ] || host=paxtor
durable=false
if [[ $(paxtor state --help) == *export* ]]; then
  durable=true
  # A restore waits out the ttl of its backup.
  export PAXTOR_TTL=3s
fi
level2=false
if [[ $(paxtor lock --help) == *--holders* ]]; then level2=true; fi
level3=false
if [[ $(paxtor state --help) == *mirror* ]]; then level3=true; fi
named_handles=false
if [[ $(paxtor node --help) == *--alone* ]]; then named_handles=true; fi
level4=false
if [[ $(paxtor state import --help) == *--restart* ]]; then level4=true; fi
archives=false
if [[ $(paxtor state export --help) == *--keys* ]]; then archives=true; fi
level5=false
if [[ $(paxtor node --help) == *--rebalance-after* ]]; then level5=true; fi
level6=false
if [[ $(paxtor node --help) == *--shutdown-delay* ]]; then level6=true; fi

# start_voters [FLAG...]
start_voters() {
  voters=()
  for name in a b c; do
    "$host" node --name $name --data-dir $name "$@" &
    voters+=($!)
  done
  paxtor status --join-timeout 60s
}

# ask KEY [FLAG...]: returns when a client without a guardian holds the lock, or waits for it.
ask() {
  local name=holder${#others[@]}
  paxtor lock --name "$name" --guardian off "$@" -- sleep 600 &
  others+=($!)
  until paxtor why "$1" --json | grep -q "\"$name\""; do sleep 0.1; done
}

# with_clock CLOCK COMMAND...: replaces this subshell with a command whose time of day is shifted.
with_clock() {
  # faketime names its shared memory after its pid, and leaves it behind when it is killed.
  DONT_FAKE_MONOTONIC=1 exec unshare --map-root-user --pid --kill-child --mount \
    sh -c 'mount -t tmpfs none /dev/shm && exec "$@"' sh faketime -f "$@"
}

# kill_last NODE: kills the latest of the other processes, and waits until its session has ended.
kill_last() {
  kill -9 "${others[-1]}"
  unset 'others[-1]'
  while paxtor status --json | grep -q "\"$1\":"; do sleep 0.1; done
}

# transfer CLOCK PAYER PAYEE: leaves 30 cents in the payer's outbox, with its alarm set and the idempotency key
# "order-17". A host holds a payment back by its pid. In a namespace, that is a pid which no host of a test can have.
transfer() {
  local name=host-of-$2 orders
  mkfifo "$name.in"
  with_clock "$1" paxtor-bench demo-node --name "$name" --listen 127.0.0.1:0 --guardian off <"$name.in" >"$name.out" &
  others+=($!)
  exec {orders}>"$name.in"
  until grep -q '"ready":true' "$name.out"; do sleep 0.1; done
  printf '{"op":"bank","id":1,"account":"%s","to":"%s","cents":30,"key":"order-17","held_in":%s}\n' \
    "$2" "$3" "$(grep -oP '"pid":\K\d+' "$name.out")" >&"$orders"
  until grep -q '"value":1' "$name.out"; do sleep 0.1; done
}

# shop_host NODE CLOCK [FLAG...]: starts a ticket shop whose payments never end.
shop_host() {
  # The shop's payment is a sleep of 50 ms.
  [ -e no_payment.so ] || cc -shared -fPIC -o no_payment.so -x c - <<'C'
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int nanosleep(const struct timespec* time, struct timespec* left) {
  while (time->tv_sec == 0 && time->tv_nsec == 50000000)
    pause();
  return syscall(SYS_nanosleep, time, left);
}
C
  LD_PRELOAD=$work/no_payment.so with_clock "$2" ticket_shop --role=host --paxtor.name="$1" \
    --paxtor.listen=127.0.0.1:0 --paxtor.guardian=off "${@:3}" >"$1.out" &
  others+=($!)
  until grep -q serving "$1.out"; do sleep 0.1; done
}

# place TYPE KEY NODE: starts a singleton on this node.
place() {
  paxtor whereis "$2" --type "$1" --json | grep -q "\"node\":\"$3\"" || paxtor singleton move "$2" "$3"
}

# buy ORDER EVENT TEXT: orders seat 7, and waits until the order's saved state has the text.
# From 0.9.0 on, its messages and jobs belong to a sampled trace.
buy() {
  local purchase="{\"event\":\"$2\",\"seat\":7,\"card\":\"4242\"}"
  place order "$1" past
  if $level6; then
    curl -fsS --noproxy '*' "http://$gateway/api/v1/call/order/$1/buy" --json "$purchase" \
      -H 'traceparent: 00-5f0c7e1a9b3d4c628e7f10a2b4c6d8e0-1a2b3c4d5e6f7081-01'
  else
    paxtor call order "$1" buy "$purchase"
  fi
  until paxtor state export --key "$1" | grep "$3" >/dev/null; do sleep 0.1; done
}

# Leaves these singletons of the ticket shop:
#   stadium  an event with 200 sold seats, which take more than one row of state.db
#   paying   an order whose job runs. It holds a seat of `concert`, whose alarm is a hundred years away.
#   waiting  an order whose message has not reached the event `opera`
#   matinee  an event whose alarm is due, and frees a seat
#   dropped  from 0.4.0 on: like `waiting`, but an operator has dropped its message, and it has not heard that yet
leave_orders() {
  {
    # No host reads this schema, so the message to `opera` waits.
    echo '{"kind":"singleton","key":"opera","type":"event","schema":2,"value":{}}'
    echo '{"kind":"singleton","key":"stadium","type":"event","schema":1,"value":{}}'
    for seat in {1..200}; do
      printf '{"kind":"row","key":"stadium","map":"seats","row":%d,"value":{"order":"fan-%d","sold":true}}\n' \
        "$seat" "$seat"
    done
  } | paxtor state import -
  # Whatever the host `past` sets is due when a test runs.
  shop_host past -10y
  shop_host future +100y
  if $level6; then
    paxtor node --name gateway --guardian off --http "$gateway" --http-calls &
    others+=($!)
    until paxtor health "$gateway"; do sleep 0.1; done
  fi
  place event concert future
  place event matinee past
  buy paying concert '"job":"charge"'
  buy gone matinee '"job":"charge"'
  buy waiting opera '"to":"opera"'
  if $level3; then buy dropped opera '"to":"opera"'; fi
  if $level6; then kill_last gateway; fi
  kill_last future
  kill_last past
  paxtor state erase gone
}

# Leaves named handles in the arguments of `donor` and `payer`, and in a message that waits in `payer`.
leave_handles() {
  handles store &
  others+=($!)
  until paxtor messages --from payer --json | grep -q '"to":"relay"'; do sleep 0.1; done
  until paxtor why donor --json | grep -q '"always_on":true'; do sleep 0.1; done
  kill_last handles
}

# Leaves two singletons that are always on. One was redefined, and an import that has died holds the other.
leave_gauges() {
  gauges store >gauges.out &
  others+=($!)
  until grep -q stored gauges.out; do sleep 0.1; done
  local state='{"kind":"singleton","key":"%s","type":"gauge","schema":1,"value":0}'
  # The log also gets a hold that is released.
  paxtor state import - --restart <<<"${state/\%s/gauge/released}"
  paxtor state erase gauge/released
  # This import waits for the instance on the stopped host.
  kill -STOP "${others[-1]}"
  paxtor state import - --restart --name importer <<<"${state/\%s/gauge/held}" &
  others+=($!)
  until paxtor names gauge/held --json | grep -q '"state":"stopping"'; do sleep 0.1; done
  kill_last importer
  kill_last gauges
}

# counter_host NODE CAPACITY: starts a host, which takes orders at the descriptor `orders`.
counter_host() {
  mkfifo "$1.in"
  paxtor-bench demo-node --name "$1" --capacity "$2" --listen 127.0.0.1:0 --guardian off <"$1.in" >"$1.out" &
  others+=($!)
  exec {orders}>"$1.in"
  until grep -q '"ready":true' "$1.out"; do sleep 0.1; done
}

# count_up NODE FIRST LAST: lets the latest host increment these durable counters.
count_up() {
  local number id
  for number in $(seq "$2" "$3"); do
    id=$((++last_id))
    printf '{"op":"increment","id":%d,"name":"share/%d","durable":true}\n' "$id" "$number" >&"$orders"
    until grep "\"id\":${id}[,}]" "$1.out" | grep -q '"value"'; do sleep 0.1; done
  done
}

# Leaves offers that a host has declined, because the jobs of its orders run. The host `looper` has crashed three times.
leave_offers() {
  local number
  shop_host busy +0
  for number in {1..30}; do
    paxtor call order "busy/$number" buy "{\"event\":\"busy/fair\",\"seat\":$number}"
  done
  until [ "$(paxtor messages --job charge --json | wc -l)" = 30 ]; do sleep 0.1; done
  shop_host idle +0
  until paxtor status --json | grep -q declined; do sleep 0.1; done
  kill_last idle
  kill_last busy
  for number in {1..30} fair; do paxtor state erase "busy/$number"; done
  for number in 1 2 3; do
    rm -f looper.in looper.out
    counter_host looper 100
    kill_last looper
  done
}

# Leaves 24 counters at 2. The leader has moved some of them between their saves, and has placed others by capacity.
# A replay that chose other hosts would refuse their saves.
leave_shares() {
  local orders last_id=0
  start_voters --rebalance-after 1s
  counter_host small 100
  count_up small 1 16
  counter_host large 300
  until [ "$(paxtor names share/ --node large --json | grep -c '"state":"running"')" -ge 11 ]; do sleep 0.1; done
  count_up large 17 24
  count_up large 1 24
  kill_last large
  kill_last small
  if $level6; then leave_offers; fi
  # The other steps choose their hosts, so the voters go on without a rebalance.
  kill "${voters[@]}"
  wait "${voters[@]}" || true
}

# first_cursor KIND [FILTER...]: prints the cursor of the feed's first page that ends with this kind of line.
first_cursor() {
  paxtor state follow --until-current "${@:2}" >pages
  grep -m1 -oP '^\{"kind":"'"$1"'".*"cursor":"\K\w+' pages
}

# Leaves a mirror and three cursors, which have yet to see that `bulk` and `opera` are erased.
leave_readers() {
  mkdir feed
  if $archives; then paxtor state archive feed/past --until-current; fi
  # It fills the first page of a copy.
  printf '{"kind":"singleton","key":"bulk","type":"bulk","schema":1,"value":"%0600000d"}\n' 0 | paxtor state import -
  paxtor state mirror feed/mirror.db --until-current
  first_cursor cursor >feed/mid-copy.cursor
  first_cursor current op --type event >feed/filtered.cursor
  first_cursor current --key opera >feed/key.cursor
  paxtor state erase bulk
}

# Adds to the archive of `leave_readers` that `opera` is erased and `sync` is saved. undo.jsonl takes both back.
leave_archive() {
  paxtor state archive feed/past &
  local writer=$! moment
  others+=("$writer")
  until paxtor state get sync --from feed/past &>/dev/null; do sleep 0.1; done
  if [ "$kind" = killed ]; then kill -9 "$writer"; else kill "$writer"; fi
  wait "$writer" || true
  unset 'others[-1]'
  # The exports read a copy, so that the files stay as their writer has left them.
  cp feed/past* .
  for moment in oldest latest; do paxtor state export --from past --at $moment >feed/$moment.jsonl; done
  paxtor state export --from past --at oldest --key opera --key sync >feed/undo.jsonl
}

if $level5; then leave_shares; fi
start_voters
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
if $level5; then
  # The image remembers the host that an operator chose.
  place counter apple a
  place counter apple b
fi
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
  kill_last host-of-carol
  transfer +0 alice bob
fi
if $level2; then
  ask pool --strict --holders 3
  ask pool --strict --holders 3
  ask prices --strict --shared
  ask prices --strict --shared
  ask prices
  ask delayed --lock-delay 10min
  leave_orders
fi
if $named_handles; then leave_handles; fi
if $level4; then leave_gauges; fi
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
if $level3; then
  leave_readers
  paxtor messages drop --from dropped
fi
if $level2; then paxtor state erase opera; fi
if $durable; then
  # shellcheck disable=SC2016
  paxtor lock sync --state -- sh -c 'echo 17 > "$PAXTOR_STATE"'
  if [ "$kind" = snapshot ]; then
    paxtor snapshot save "$here/$release.snap"
    paxtor state export >"$here/$release.jsonl"
  fi
fi
if $archives; then leave_archive; fi

# On a slow machine, the hold may have ended by now.
if $level4; then paxtor why gauge/held --json | grep -q 'an operator holds it'; fi

# The holders go without a word, so their sessions are still open.
kill -9 "${others[@]}"
if [ "$kind" = killed ]; then kill -9 "${voters[@]}"; else kill "${voters[@]}"; fi
wait "${voters[@]}" || true

python3 - "$kind" <<'PYTHON'
import os, sqlite3, sys

left_open = []

def run(file, statement, keep_wal=False):
    db = sqlite3.connect(file, isolation_level=None)
    db.executescript(f"PRAGMA locking_mode = EXCLUSIVE; PRAGMA wal_autocheckpoint = 0; {statement}")
    # Closing moves the write-ahead log into the database.
    if keep_wal:
        left_open.append(db)
    else:
        db.close()

for name in "abc":
    # These facts name the inodes of the files. With them, a voter would refuse the unpacked copy.
    run(f"{name}/voter.db", "DELETE FROM facts WHERE name IN ('home', 'note', 'placed')", sys.argv[1] == "killed")
    # Voters delete events after 30 days, so these look a hundred years younger.
    if os.path.exists(f"{name}/history.db"):
        run(f"{name}/history.db", "UPDATE events SET at = at + 3155760000000")
os._exit(0)
PYTHON
shopt -s nullglob
XZ_OPT=-9e tar --owner=0 --group=0 --numeric-owner -cJf "$archive" ./[abc]/*.{db,sums}* ./feed/*
