# Shared by tools/demo and tools/check, which source it: packages, configuring and building, with a sign of life for
# people. Expects `root`, the project's folder.

say() { printf '%s\n' "$*" >&2; }

die() {
  say "$0: $*"
  exit 1
}

is_installed() { [ "$(dpkg-query -W -f '${Status}' "$1" 2>/dev/null)" = 'install ok installed' ]; }

# is_offered PACKAGE: by the lists that apt has fetched.
is_offered() { [[ $(LC_ALL=C apt-cache policy "$1" 2>/dev/null) =~ Candidate:\ [0-9] ]]; }

# missing_packages LIST...: those of packages/LIST.txt that dpkg does not know as installed. NAME=COMMAND: nor is there
# such a command from elsewhere, beside which the package may be refused. NAME|OTHER: OTHER where apt has no NAME.
missing_packages() {
  local list name command
  for list in "$@"; do sed 's/#.*//' "$root/tools/lib/packages/$list.txt"; done | while read -r name _; do
    [ -n "$name" ] || continue
    command=${name#*=}
    if [ "$command" != "$name" ] && command -v "$command" >/dev/null; then continue; fi
    name=${name%%=*}
    if is_installed "${name%|*}"; then continue; fi
    if [[ $name == *'|'* ]] && is_offered "${name%|*}"; then name=${name%|*}; fi
    is_installed "${name#*|}" || echo "${name#*|}"
  done
}

# install_packages LIST...: installs what is missing of packages/LIST. Without apt (not Debian), leaves it to CMake to
# say what it does not find.
install_packages() {
  command -v dpkg-query >/dev/null && command -v apt-get >/dev/null || return 0
  local missing log as_root=()
  mapfile -t missing < <(missing_packages "$@")
  [ "${#missing[@]}" -gt 0 ] || return 0
  if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null ||
      die "these packages are missing: ${missing[*]}. Install them as root: apt-get install ${missing[*]}"
    as_root=(sudo)
  fi
  say "Installing ${#missing[@]} Debian packages: ${missing[*]}"
  log=$(mktemp)
  # noninteractive, and no stdin: nothing may ask.
  if ! { "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=3 update &&
         # Only the new lists tell which of two names this release of Debian has.
         mapfile -t missing < <(missing_packages "$@") &&
         "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
           apt-get -qq -y --no-install-recommends -o Acquire::Retries=3 install "${missing[@]}"
       } </dev/null >"$log" 2>&1; then
    tail -n 20 "$log" >&2
    rm -f "$log"
    die "apt-get failed; its last lines are above"
  fi
  rm -f "$log"
}

# quietly WHAT COMMAND...: runs it with its output in a log; shows progress (ninja's counter) on a terminal, a line
# every 20 s elsewhere; the log's end if it fails.
quietly() {
  local what=$1 log status=0 started=$SECONDS shown=$SECONDS pid progress
  shift
  log=$(mktemp)
  # A process group of its own, so that an interrupted script leaves no compiler and no test behind.
  setsid "$@" </dev/null >"$log" 2>&1 &
  pid=$!
  # `|| true`: under `set -e` the end of what was interrupted would be the end of this trap too.
  trap 'kill -- "-$pid" 2>/dev/null || true; wait "$pid" 2>/dev/null || true; rm -f "$log"; exit 130' INT TERM
  while kill -0 "$pid" 2>/dev/null; do
    progress=$(grep -oE '^\[[0-9]+/[0-9]+\]|^ *[0-9]+/[0-9]+ Test' "$log" | tail -n 1 || true)
    if [ -t 2 ]; then
      printf '\r\033[K%s %s %d s' "$what" "$progress" $((SECONDS - started)) >&2
    elif [ $((SECONDS - shown)) -ge 20 ]; then
      say "$what $progress $((SECONDS - started)) s"
      shown=$SECONDS
    fi
    sleep 0.3
  done
  wait "$pid" || status=$?
  trap - INT TERM
  if [ -t 2 ]; then printf '\r\033[K' >&2; fi
  if [ "$status" -eq 0 ]; then
    say "$what: done in $((SECONDS - started)) s"
  else
    grep -E -A 12 'FAILED:|error:|CMake Error|\*\*\*Failed|\*\*\*Timeout|\*\*\*Exception' "$log" | head -n 80 >&2 ||
      tail -n 40 "$log" >&2
    # ctest's own list, which the excerpt above may have cut off.
    sed -n '/The following tests FAILED/,$p' "$log" | head -n 60 >&2
    say "$what: FAILED after $((SECONDS - started)) s"
  fi
  rm -f "$log"
  return "$status"
}

# For compilers that cmake/PaxtorMemory.cmake does not limit: one per core, and at least 3 GiB of memory for each.
jobs_for_machine() {
  local cores memory
  cores=$(nproc)
  memory=$(awk '/MemAvailable/ { print int($2 / 3145728) }' /proc/meminfo)
  [ "$memory" -ge 1 ] || memory=1
  echo $((cores < memory ? cores : memory))
}

# configure PRESET
configure() {
  quietly "Configuring $1" cmake --preset "$1" -S "$root"
}

# build PRESET [TARGET...]: the targets of the preset, unless others are named. From the project's folder.
build() {
  local preset=$1
  shift
  quietly "Building $preset" cmake --build --preset "$preset" -j "$(nproc)" ${1:+--target "$@"}
}
