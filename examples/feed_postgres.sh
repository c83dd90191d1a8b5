#!/usr/bin/env bash
# Keeps the tables of feed_postgres.sql current. Its arguments go to `paxtor state follow`.
set -euo pipefail
cursor=$(psql -XAtc 'SELECT cursor FROM feed')
paxtor state follow --after "$cursor" "$@" |
  LC_ALL=C sed -u -e "1i CALL claim_feed('$cursor');" \
                  -e "s/['\\]/&&/g; s/.*/CALL apply_line(E'&');/" \
                  -e '/^CALL apply_line(E.{"kind":"current"/a COMMIT;' |
  PGCLIENTENCODING=UTF8 psql -Xq -v ON_ERROR_STOP=1 -v AUTOCOMMIT=off
