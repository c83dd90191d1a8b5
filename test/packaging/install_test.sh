#!/usr/bin/env bash
# What ./tools/install leaves on a machine whose umask is 027. The project is a stub, and sudo is a mock.
# Usage: install_test.sh ROOT
set -euo pipefail
root=${1:?usage: install_test.sh ROOT}
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"

mkdir -p bin project/tools/lib
cp "$root/CMakePresets.json" project
cp "$root/tools/install" project/tools
cp "$root/tools/lib/setup.sh" project/tools/lib
cat >project/tools/lib/packages.sh <<'SHELL'
has_command() { command -v "$1" >/dev/null; }
install_packages() { :; }
SHELL
touch project/tools/lib/usual-seconds.txt
cat >project/CMakeLists.txt <<'CMAKE'
cmake_minimum_required(VERSION 3.25)
project(stub LANGUAGES NONE)
foreach(target IN ITEMS paxtor_testing paxtor_c_if_possible paxtor_program paxtor_manual)
  add_custom_target(${target})
endforeach()
install(FILES CMakeLists.txt DESTINATION lib/cmake/paxtor)
CMAKE
# As with "Defaults umask=0027" in sudoers. Only root may replace the manifest's content afterwards.
cat >bin/sudo <<SHELL
#!/bin/sh
chmod u+w '$work/system' && umask 027 && "\$@" && chmod a-w build/release/install_manifest.txt
SHELL
chmod +x bin/sudo
mkdir -m 555 system

# Root can write anywhere, so the script would not call sudo.
as_user=()
if [ "$(id -u)" -eq 0 ] && setpriv --bounding-set=-dac_override true; then
  as_user=(setpriv --bounding-set=-dac_override)
fi

umask 027
for prefix in system home; do
  PATH=$work/bin:$PATH "${as_user[@]}" project/tools/install --prefix "$prefix"
  [ -f "$prefix/lib/cmake/paxtor/CMakeLists.txt" ]
  hidden=$(find "$prefix" project/build/release/install_manifest.txt ! -perm -o=r -o -type d ! -perm -o=x)
  [ -z "$hidden" ] || { echo "FAILED: other users cannot read: $hidden"; exit 1; }
done
