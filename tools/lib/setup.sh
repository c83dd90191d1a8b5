# Shared by tools/demo, tools/check and tools/install, which source it: packages, configuring and building, with a sign
# of life for people. Expects `root`, the project's folder.

say() { printf '%s\n' "$*" >&2; }

die() {
  say "$0: $*"
  exit 1
}

[ "$(uname -s)" = Linux ] || die "Paxtor runs on Linux only, not on $(uname -s): use a virtual machine or a container"

# shellcheck source=packages.sh
. "$root/tools/lib/packages.sh"

# compiling SESSION: the targets that the processes of this session are compiling, and how long the large ones take.
# Ninja names a step only when it has ended, unless it has the terminal.
compiling() {
  cat /proc/[0-9]*/stat 2>/dev/null | awk -v session="$1" '$6 == session { print "/proc/" $1 "/cmdline" }' |
    xargs -r cat 2>/dev/null | tr '\0' '\n' | sed -n 's|^[^ ]*CMakeFiles/\([^/]*\)\.dir/[^ ]*\.o$|\1|p' | sort -u |
    awk -v column="${usual_column:-2}" 'NR == FNR { if ($column) usual[$1] = $column; next }
         { printf "%s%s%s", (FNR == 1 ? ": " : ", "), $1, ($1 in usual ? " (usually " usual[$1] " s)" : "") }' \
      "$root/tools/lib/usual-seconds.txt" -
}

# progress_line WHAT SECONDS LOG SESSION
progress_line() {
  local counter
  counter=$(grep -aoE '^\[[0-9]+/[0-9]+\]|^ *[0-9]+/[0-9]+ Test' "$3" | tail -n 1 || true)
  echo "$1 ${counter% Test} $2 s$(compiling "$4" || true)"
}

# quietly WHAT COMMAND...: runs it with its output in a log; shows progress on a terminal, a line
# every 20 s elsewhere; the log's end if it fails.
quietly() {
  local what=$1 log status=0 started=$SECONDS shown=$SECONDS pid
  shift
  log=$(mktemp)
  # A process group of its own, so that an interrupted script leaves no compiler and no test behind.
  setsid "$@" </dev/null >"$log" 2>&1 &
  pid=$!
  # `|| true`: under `set -e` the end of what was interrupted would be the end of this trap too.
  trap 'kill -- "-$pid" 2>/dev/null || true; wait "$pid" 2>/dev/null || true; rm -f "$log"; exit 130' INT TERM
  while kill -0 "$pid" 2>/dev/null; do
    if [ -t 2 ] && [ "$SECONDS" -gt "$shown" ]; then
      # Without wrapping, so that the next line replaces all of it.
      printf '\r\033[K\033[?7l%s\033[?7h' "$(progress_line "$what" $((SECONDS - started)) "$log" "$pid")" >&2
      shown=$SECONDS
    elif [ $((SECONDS - shown)) -ge 20 ]; then
      say "$(progress_line "$what" $((SECONDS - started)) "$log" "$pid")"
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
    grep -E -A 24 'FAILED:|error:|CMake Error|\*\*\*Failed|\*\*\*Timeout|\*\*\*Exception' "$log" | head -n 120 >&2 ||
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

# configure PRESET [OPTION...]
configure() {
  quietly "Configuring $1" cmake --preset "$1" -S "$root" "${@:2}"
}

# quick_has_clang: whether cmake/quick.cmake has found it, or the user has named it.
quick_has_clang() { grep -qs '^CMAKE_CXX_COMPILER:.*clang' "$root/build/quick/CMakeCache.txt"; }

# remove_stale_headers FOLDER: Clang refuses a precompiled header if a file in it has changed. Ninja does not notice a
# change by a package upgrade, because the new file's time of modification is in the past.
remove_stale_headers() {
  local header changed
  for header in "$1"/CMakeFiles/*/*.pch; do
    [ -f "$header" ] || continue
    changed=$(ninja -C "$1" -t deps "${header#"$1"/}" | sed -n 's|^  */|/|p' | xargs -rd '\n' stat -Lc %Z 2>/dev/null |
      sort -n | tail -n 1) || true
    [ "${changed:-0}" -le "$(stat -c %Y "$header")" ] || rm "$header"
  done
}

# build PRESET [TARGET...]: the targets of the preset, unless others are named. From the project's folder.
build() {
  local preset=$1 usual_column=2
  shift
  if [ "$preset" = quick ] && quick_has_clang; then usual_column=3; fi
  remove_stale_headers "$root/build/$preset"
  # With huge pages for its heap, a compiler is about a tenth faster.
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1${GLIBC_TUNABLES:+:$GLIBC_TUNABLES} \
    quietly "Building $preset" cmake --build --preset "$preset" -j "$(nproc)" ${1:+--target "$@"}
}
