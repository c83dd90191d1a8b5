#!/usr/bin/env bash
# Unpacks Debian's arm64 libraries into a folder. It needs no root, and changes none of the machine's packages.
# Usage: sysroot.sh FOLDER PACKAGE...
set -euo pipefail
folder=${1:?usage: sysroot.sh FOLDER PACKAGE...}
shift
[ "$(cat "$folder/packages.txt" 2>/dev/null)" != "$*" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # As root, apt downloads as another user.
mkdir -p "$folder" "$work/lists/partial" "$work/archives/partial"
: >"$work/status"
apt=(apt-get -qq -y -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Acquire::Retries=3
     -o "Dir::State=$work" -o "Dir::State::status=$work/status" -o "Dir::Cache=$work")
# One of the machine's sources may have nothing for arm64. The next command fails if that matters.
"${apt[@]}" update || true
"${apt[@]}" --download-only --no-install-recommends install "$@"
for package in "$work"/archives/*.deb; do dpkg-deb -x "$package" "$folder"; done
# An absolute link would lead out of the folder.
find "$folder" -type l -lname '/*' | while read -r link; do ln -sfnr "$folder$(readlink "$link")" "$link"; done
echo "$*" >"$folder/packages.txt"
