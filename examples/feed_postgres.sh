#!/usr/bin/env bash
# Keeps the tables of feed_postgres.sql current. Its arguments go to `paxtor state follow`.
set -euo pipefail
cursor=$(psql -XAtc 'SELECT cursor FROM feed')
# `sed -u` would also pass on each line at once, but it reads one byte at a time.
paxtor state follow --after "$cursor" "$@" |
  LC_ALL=C stdbuf -oL sed -e "1i CALL claim_feed('$cursor');" \
                          -e "s/['\\]/&&/g; s/.*/CALL apply_line(E'&');/" \
                          -e '/^CALL apply_line(E.{"kind":"current"/a COMMIT;' |
  PGCLIENTENCODING=UTF8 psql -Xq -v ON_ERROR_STOP=1 -v AUTOCOMMIT=off
