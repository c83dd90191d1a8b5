#!/usr/bin/env bash
# Restarts the voters one at a time, each with the StatefulSet's current template. It evicts them, so the disruption
# budget keeps it from stopping a second voter while one is down.
# Usage: restart.sh [SECONDS [PAUSE]]
#   SECONDS  how long to wait for each eviction, and for each new pod (default: 300)
#   PAUSE    seconds to wait after each voter, until no DNS cache has its old address (default: 35)
set -euo pipefail
namespace=paxtor
patience=${1:-300}
pause=${2:-35}
if [ $# -gt 2 ] || [[ ! $patience =~ ^[1-9][0-9]{0,8}$ || ! $pause =~ ^[0-9]{1,9}$ ]]; then
  sed -n '2,6s/^# //p' "$0" >&2
  exit 64
fi

get() { kubectl --namespace "$namespace" get "$@"; }
readiness='{.status.conditions[?(@.type=="Ready")].status}'

# await PROBLEM COMMAND...: repeats the command until it succeeds. At the timeout, the script ends with its last words.
await() {
  local problem=$1 deadline=$((SECONDS + patience)) said
  shift
  until said=$("$@" 2>&1); do
    if [ "$SECONDS" -ge "$deadline" ]; then
      echo "error: $problem after $patience s${said:+: $said}" >&2
      echo "No more voters were stopped. Find the cause with 'kubectl -n $namespace get pods', and try again." >&2
      exit 1
    fi
    sleep 1
  done
}

# Until the controller has seen the latest template, it would make a new pod from the one before.
is_observed() {
  local both
  both=$(get statefulset paxtor -o 'jsonpath={.metadata.generation} {.status.observedGeneration}') &&
    [ "${both% *}" = "${both#* }" ]
}

# evict POD
evict() {
  kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f - \
    <<<"{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}"
}

# is_replaced POD OLD_UID
is_replaced() {
  local now
  now=$(get pod "$1" -o "jsonpath={.metadata.uid} $readiness") && [[ $now != "$2 "* && $now == *' True' ]]
}

get statefulset paxtor >/dev/null
await "Kubernetes has not seen the StatefulSet's last change" is_observed
# A pod that is not ready comes first: it uses up the budget, and the new template may be its cure.
pods=$(get pods --selector app.kubernetes.io/name=paxtor \
  -o "jsonpath={range .items[*]}$readiness {.metadata.name}{'\n'}{end}" |
  sed -e 's/^True/1/' -e t -e 's/^[^ ]*/0/' | sort | cut -d' ' -f2)
if [ -z "$pods" ]; then
  echo "error: the StatefulSet has no pods: see 'kubectl -n $namespace describe statefulset paxtor'" >&2
  exit 1
fi
for pod in $pods; do
  echo "Restarting $pod"
  uid=$(get pod "$pod" -o 'jsonpath={.metadata.uid}')
  await "$pod cannot be evicted" evict "$pod"
  await "the new $pod is not ready" is_replaced "$pod" "$uid"
  # A node that starts finds a voter only by its name.
  echo "Waiting $pause s for the name of $pod to resolve everywhere"
  sleep "$pause"
done
echo "All voters have restarted."
