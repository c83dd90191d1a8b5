#!/usr/bin/env bash
# Prints a Secret with certificates from `paxtor certs`, for `kubectl apply --server-side -f -`.
# Usage: secrets.sh SECRET FOLDER...
# The files of one folder keep their names. Those of several are named after their folders: NAME.pem and NAME.key.
set -euo pipefail
if [ $# -lt 2 ]; then
  sed -n '2,4s/^# //p' "$0" >&2
  exit 64
fi
secret=$1
shift

data=
add() { data+="  $1: $(base64 <"$2" | tr -d '\n')"$'\n'; }

add ca.pem "$1/ca.pem"
add crl.pem "$1/crl.pem"
for folder in "$@"; do
  name=node
  [ $# -eq 1 ] || name=$(basename "$folder")
  add "$name.pem" "$folder/node.pem"
  add "$name.key" "$folder/node.key"
done
printf 'apiVersion: v1\nkind: Secret\nmetadata: {name: %s, namespace: paxtor}\ndata:\n%s' "$secret" "$data"
