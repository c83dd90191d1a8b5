#!/usr/bin/env bash
# Makes the Debian packages of the build BUILD, installs them into an empty root below WORK, and uses them.
# Usage: run.sh BUILD WORK
set -euo pipefail
shopt -s inherit_errexit
build=$1 work=$2 root=$2/root
fail() {
  echo "$*" >&2
  exit 1
}
unset "${!PAXTOR_@}"
rm -rf "$work"
mkdir -p "$root"
cpack --config "$build/CPackConfig.cmake" -B "$work" &>"$work/cpack.log" || fail "cpack: $(cat "$work/cpack.log")"
# The empty root has no libraries: this machine's packages must be what ours depend on.
for package in "$work"/*.deb; do
  dpkg-checkbuilddeps -d "$(dpkg-deb -f "$package" Depends | sed 's/, paxtor (.*//')" /dev/null ||
    fail "$package depends on what it was not built with"
done
dpkg_in_root() {
  PATH=$PATH:/usr/sbin:/sbin dpkg --root "$root" --log /dev/null --path-include '*' \
    --force-depends,not-root,script-chrootless "$@" &>"$work/dpkg.log" || fail "dpkg $1: $(cat "$work/dpkg.log")"
}
mkdir -p "$root/var/lib/dpkg" "$root/etc"
dpkg_in_root --install "$work"/*.deb
PATH=$root/usr/bin:$PATH
[[ $(command -v paxtor) == "$root/usr/bin/paxtor" ]] || fail "the package has no program"
grep -q '^libpaxtor_c 1 paxtor (>= ' "$root/var/lib/dpkg/info/paxtor.shlibs" || fail "no shlibs for the C library"
grep -q ldconfig "$root/var/lib/dpkg/info/paxtor.triggers" || fail "the package does not run ldconfig"
logged=$(zcat "$root/usr/share/doc/paxtor/changelog.gz" | dpkg-parsechangelog -l - -S Version 2>&1 || true)
[[ $logged == "$(dpkg-deb -f "$work"/paxtor_*.deb Version)" ]] || fail "the changelog is not Debian's: $logged"

cmake -S "$root/usr/share/doc/paxtor/examples" -B "$work/examples" "-DCMAKE_PREFIX_PATH=$root/usr" \
  &>"$work/cmake.log" ||
  fail "find_package: $(cat "$work/cmake.log")"

# The unit's own command starts a node, a cluster of one: on a free port, with its files below WORK.
unit=$root/usr/lib/systemd/system/paxtor@.service
read -ra command < <(sed -n 's|^ExecStart=||p' "$unit")
# Word by word: the folders' names may have blanks.
command=("${command[@]//%i/a}")
command=("${command[@]/#%S/$work/state}")
command=("${command[@]/#\/etc/$root/etc}")
start_node() {
  coproc node { exec "${command[@]}" --voters a=127.0.0.1:0 --json 2>"$work/node.log"; }
  # shellcheck disable=SC2154 # set by coproc
  pid=$node_PID
  read -rt 20 ready <&"${node[0]}" || fail "no node: ${command[*]}: $(cat "$work/node.log")"
  address=$(sed -E 's/.*"address":"([^"]*)".*/\1/' <<<"$ready")
}
stop_node() {
  kill "$pid"
  wait "$pid" || fail "the node ended with $?: $(cat "$work/node.log")"
}
trap 'kill "${pid:-}" 2>/dev/null || true' EXIT

# With a dynamic user, the data directory is a link, which the manual's `mv` and `cp` would take for the data.
! grep -q ^DynamicUser "$unit" || fail "the unit has a dynamic user"
if command -v systemd-sysusers >/dev/null; then
  grep -q "^$(sed -n 's/^User=//p' "$unit"):" "$root/etc/passwd" || fail "the package does not create the unit's user"
fi
# Up to 0.2.0 the unit had one. systemd moves such a directory to the link's place, and changes its owner.
mkdir -p "$work"/state/{paxtor,private/paxtor/a}
ln -s ../private/paxtor/a "$work/state/paxtor/a"
start_node
paxtor put kept key 7 --voters "a=$address" >/dev/null
stop_node
rm "$work/state/paxtor/a"
mv "$work"/state/{private/paxtor/a,paxtor/a}
chown -R "$(id -u)" "$work/state/paxtor/a"
start_node
[[ $(paxtor get kept key --voters "a=$address") == 7 ]] || fail "the moved directory has lost its entry"

# The command ends once it sees the guardian of `paxtor lock`, which must be the installed one.
export GUARDIAN=$root/usr/bin/paxtor-guardian
# shellcheck disable=SC2016 # for that shell
paxtor lock door --voters "a=$address" -- timeout 20 sh -c \
  'until readlink /proc/[0-9]*/exe | grep -qxF "$GUARDIAN"; do sleep 0.05; done' || fail "paxtor lock ended with $?"

# The loader would find the library in the real root. The library finds the guardian.
LD_LIBRARY_PATH=$(dirname "$(find "$root/usr" -name libpaxtor_c.so.1)") \
  PYTHONPATH=$root/usr/lib/python3/dist-packages PAXTOR_VOTERS=a=$address python3 -c '
import paxtor
with paxtor.join() as cluster, cluster.lock("door") as held:
    assert held.valid' || fail "Python took no lock"

# The archive's unit, with its default for KEEP.
archive_unit=$root/usr/lib/systemd/system/paxtor-archive.service
keep=$(sed -n 's/^Environment=KEEP=//p' "$archive_unit")
read -ra archive < <(sed -n "s/[$]{KEEP}/$keep/; s/^ExecStart=//p" "$archive_unit")
archive=("${archive[@]/#%S/$work/state}")
mkdir "$work/state/$(sed -n 's/^StateDirectory=//p' "$archive_unit")"
"${archive[@]/#\/etc/$root/etc}" --voters "a=$address" --until-current || fail "the archive ended with $?"
stop_node

# completes WORD LINE..: bash offers WORD for the end of the line.
# shellcheck disable=SC1091 # made by the build
source "$root/usr/share/bash-completion/completions/paxtor"
completes() {
  COMP_WORDS=("${@:2}") COMP_CWORD=$(($# - 2))
  _paxtor
  [[ " ${COMPREPLY[*]} " == *" $1 "* ]] || fail "bash completes '${*:2}' with: ${COMPREPLY[*]}"
}
completes members paxtor mem
completes run paxtor ru
completes sleep paxtor run -- slee
completes replace paxtor members rep
completes --data-dir paxtor node --standby --da
completes off paxtor node --guardian o
completes "" paxtor node --data-dir "" # nothing, so that bash offers files
if command -v fish >/dev/null; then
  fish -c "source $root/usr/share/fish/vendor_completions.d/paxtor.fish; complete -C 'paxtor members rep'" |
    grep ^replace >/dev/null || fail "fish does not complete"
fi
if command -v zsh >/dev/null; then zsh -n "$root/usr/share/zsh/vendor-completions/_paxtor"; fi

# Every command has its page, with its own options.
for command in lock run members-add store-inspect guardian; do
  [[ -f $root/usr/share/man/man1/paxtor-$command.1.gz ]] || fail "no man page of $command"
done
zcat "$root"/usr/share/man/man1/paxtor-node.1.gz | grep -F '\-\-data\-dir DIR' >/dev/null ||
  fail "no options in a man page"

if command -v systemd-analyze >/dev/null; then
  sed "s|^ExecStart=paxtor|ExecStart=\"$root/usr/bin/paxtor\"|" "$unit" >"$work/paxtor@a.service"
  # It warns, but succeeds: a word about the unit is the failure.
  said=$(systemd-analyze verify --man=no "$work/paxtor@a.service" 2>&1 | grep -F paxtor@ || true)
  [[ -z $said ]] || fail "$said"
fi

# The settings outlive the program, and only the user outlives a purge.
dpkg_in_root --remove libpaxtor-dev paxtor
[[ -f $root/etc/paxtor/paxtor.json && ! -e $root/usr/bin/paxtor ]] || fail "the removal took the wrong files"
dpkg_in_root --purge paxtor
left=$(find "$root" -type f -not -path '*/var/lib/dpkg/*' -regextype egrep \
  -not -regex '.*/etc/(passwd|group|g?shadow|\.pwd\.lock)-?')
[[ -z $left ]] || fail "left after the purge: $left"
