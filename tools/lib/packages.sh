# shellcheck shell=bash
# Part of setup.sh: finds out what a machine lacks, and installs it. packages/README.md explains the lists.
packages_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")/packages" && pwd)

has_command() { command -v "$1" >/dev/null; }

has_apt() { has_command dpkg-query && has_command apt-get; }

# shellcheck disable=SC2016 # dpkg-query expands it
is_installed() { [ "$(dpkg-query -W -f '${Status}' "$1" 2>/dev/null)" = 'install ok installed' ]; }

# is_offered PACKAGE: by the lists that apt has fetched.
is_offered() { [[ $(LC_ALL=C apt-cache policy "$1" 2>/dev/null) =~ Candidate:\ [0-9] ]]; }

# An older CMake cannot read the presets, so it would not reach the checks in cmake/PaxtorPlatform.cmake.
refuse_old_cmake() {
  [[ $(cmake --version 2>/dev/null) =~ ([0-9]+)\.([0-9]+) ]] || return 0
  [ $((BASH_REMATCH[1] * 1000 + BASH_REMATCH[2])) -ge 3025 ] ||
    die "Paxtor needs CMake 3.25, but this is ${BASH_REMATCH[0]}. Put a newer one first in PATH: pipx install cmake"
}

# listed LIST...: the entries of packages/LIST.txt.
listed() {
  local list
  for list in "$@"; do awk '/^[^#]/ { print $1 }' "$packages_dir/$list.txt"; done
}

# missing_tools LIST...: the packages that are missing, except for libraries.
missing_tools() {
  local entry name
  for entry in $(listed "$@"); do
    case $entry in
      *=library) continue ;;
      *=c++) name=${CXX:-c++}; ! has_command "${name%% *}" || continue ;;
      *=*) ! has_command "${entry#*=}" || continue ;;
      *) has_apt || continue ;; # Only dpkg could tell.
    esac
    name=${entry%%=*}
    ! is_installed "${name%|*}" || continue
    if [[ $name == *'|'* ]] && is_offered "${name%|*}"; then name=${name%|*}; fi
    is_installed "${name#*|}" || echo "${name#*|}"
  done
}

# missing_libraries LIST...: those that neither dpkg knows nor CMake finds. If CMake cannot run, it prints all that dpkg
# does not know, and fails.
missing_libraries() {
  local name unknown=() folder generator='Unix Makefiles' status=0
  for name in $(listed "$@" | sed -n 's/=library$//p'); do is_installed "$name" || unknown+=("$name"); done
  [ "${#unknown[@]}" -gt 0 ] || return 0
  ! has_command ninja || generator=Ninja
  folder=$(mktemp -d)
  cmake -S "$packages_dir/../probe" -B "$folder" -G "$generator" &>/dev/null || status=1
  for name in "${unknown[@]}"; do
    if [ "$status" -ne 0 ] || grep -qF ";$name;" "$folder/missing.txt"; then echo "$name"; fi
  done
  rm -rf "$folder"
  return "$status"
}

# run_apt ARGUMENT...: as root, and with no terminal, so that nothing asks.
run_apt() {
  local said as_root=()
  [ "$(id -u)" -eq 0 ] || as_root=(sudo)
  said=$("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o Acquire::Retries=3 "$@" \
         </dev/null 2>&1) && return 0
  tail -n 20 <<<"$said" >&2
  return 1
}

# install_missing KIND LIST...: installs what missing_KIND prints.
install_missing() {
  local missing
  mapfile -t missing < <("missing_$1" "${@:2}")
  [ "${#missing[@]}" -gt 0 ] || return 0
  say "Installing ${#missing[@]} Debian packages: ${missing[*]}"
  run_apt --no-install-recommends install "${missing[@]}"
}

# install_packages LIST...: installs what is missing. If it cannot, it names all of that, and ends the script.
# It also tries to install the list `optional`, or the one that a first argument --optional=LIST names.
install_packages() {
  local libraries missing optional=optional unchecked=
  if [[ $1 == --optional=* ]]; then
    optional=${1#*=}
    shift
  fi
  refuse_old_cmake
  libraries=$(missing_libraries "$@") ||
    unchecked=" You may have some of these libraries: it takes CMake 3.25, Ninja and a compiler to look for them."
  missing=$({ missing_tools "$@"; echo "$libraries"; } | xargs)
  if [ -n "$missing" ]; then
    has_apt || die "these are missing, by their names in Debian: $missing.$unchecked" \
                   "Install them. If a library is in an unusual place, put its prefix into CMAKE_PREFIX_PATH."
    [ "$(id -u)" -eq 0 ] || has_command sudo ||
      die "packages are missing.$unchecked Install them as root: apt-get install $missing"
    # Tools first: only then can CMake look for the libraries.
    { run_apt update && install_missing tools "$@" && refuse_old_cmake && install_missing libraries "$@"; } ||
      die "apt-get could not install all of: $missing. Its last lines are above"
  elif has_apt && [ "$(id -u)" -eq 0 ] && [ -n "$(missing_tools "$optional")" ]; then
    run_apt update || true
  else
    return 0
  fi
  install_missing tools "$optional" || say "These are optional, so the build goes on."
}
