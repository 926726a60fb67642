#!/usr/bin/env bash
# The targets of the Makefile, for the settings that ./configure has written to build/config.sh.
# usage: scripts/package-source.sh all|install|uninstall
# `all` builds, and stages the complete installation in build/root. `install` copies that below $DESTDIR, and builds
# only if a source has changed, so root neither compiles nor downloads after a user's `make`.
set -euo pipefail

cd "$(dirname "$0")/.."
# shellcheck source=scripts/package-files.sh
. scripts/package-files.sh
[ -e build/config.sh ] || fail 'run ./configure first'
# shellcheck source=/dev/null
. build/config.sh
[ -x "$interpreter" ] || fail "$interpreter no longer exists; run ./configure again"
# build/bin has the Node.js and npm that ./configure has checked. su and sudo change PATH.
PATH=$PWD/build/bin:$PATH
umask 022

# Any difference counts, because a checkout or a copy may bring older files.
state_of_sources() {
  local sources=(bin c conf docs examples man packaging scripts spec ./*.md ./package*.json build/config.sh)
  [ ! -d src ] || sources+=(src)
  find "${sources[@]}" -path c/build -prune -o -type f -printf '%p %s %T@\n' | LC_ALL=C sort | cksum
}

# The npm archive is already compiled, but has no lock file and no dependencies.
fetch_dependencies() (
  mkdir -p build/dependencies
  node -p 'JSON.stringify({ dependencies: require("./package.json").dependencies })' >build/dependencies/package.json
  cd build/dependencies
  npm install --prefer-offline --ignore-scripts --no-audit --no-fund --loglevel=error
)

# The libraries that programs for corosync 1.x can use with no other flag than -lNAME.
STANDARD_LIBRARIES=(cpg sam)

# A program that links through these names records our soname, so no soname of C corosync is on the loader's path.
stage_standard_names() {
  local library
  ln -s "../$name/corosync/corotypes.h" "$root$includedir/corosync/"
  for library in "${STANDARD_LIBRARIES[@]}"; do
    ln -s "../$name/corosync/$library.h" "$root$includedir/corosync/"
    ln -s "$name/lib$name-$library.so.1" "$root$libdir/"
    ln -s "lib$name-$library.so.1" "$root$libdir/lib$library.so"
  done
}

# Prints the paths that must all be free for the standard names of one library. Our header does not work with the
# library of C corosync, nor its header with ours. Compilers search both of the folders below, and would mix the two.
standard_paths() {
  local paths=("$includedir/corosync/$1.h" "$includedir/corosync/corotypes.h" "$libdir/lib$1.so") IFS=:
  case $includedir in
    /usr/include) paths+=(/usr/local/include/corosync/corotypes.h) ;;
    /usr/local/include) paths+=(/usr/include/corosync/corotypes.h) ;;
  esac
  echo "${paths[*]}"
}

build() {
  local state root cpu run_path=yes dependencies=. advice='the first build downloads packages with npm'
  state=$(state_of_sources)
  rm -rf build/staged build/root
  mkdir build/root
  root=$PWD/build/root
  cpu=$(node -p process.arch)
  if [ -d src ]; then
    node scripts/build.mjs --shipped || fail "the build failed; $advice"
  elif [ ! -e package-lock.json ] || [ ! -d node_modules ]; then
    dependencies=build/dependencies
    fetch_dependencies || fail "cannot get the dependencies; $advice"
  fi
  stage_files "$dependencies"
  if [ -n "$CC" ]; then
    echo "$name: compiling the C libraries"
    # A cross compiler's own folder is a standard one of the target.
    if is_system_libdir || [ "$libdir" = "/usr/lib/$($CC -dumpmachine)" ]; then run_path=no; fi
    MAKEFLAGS='' stage_libraries BUILD=../build/c WARNINGS="$WARNINGS" RUN_PATH=$run_path
    stage_standard_names
    enable_coordination_server
  fi
  # The installation guide of corosync 1.x writes the options of corosync-notifyd there, which Debian lacks.
  mkdir -p "$root$sysconfdir/sysconfig"
  finish_tree
  echo "$state" >build/staged
}

# Root builds as the user who ran ./configure, so that npm has no privileges, and the user can still clean the tree.
build_if_needed() {
  local user uid gid home
  [ ! -e build/staged ] || [ "$(cat build/staged)" != "$(state_of_sources)" ] || return 0
  if [ "$EUID" -ne 0 ] || [ -O build/config.sh ]; then
    build
    return
  fi
  if ! IFS=: read -r user _ uid gid _ home _ < <(getent passwd "$(stat -c %u build/config.sh)") ||
    ! setpriv --reuid "$uid" --regid "$gid" --init-groups true; then
    fail 'run make as the user who ran ./configure first, or run ./configure as root'
  fi
  echo "$name: building as $user"
  setpriv --reuid "$uid" --regid "$gid" --init-groups env -u TMPDIR HOME="$home" scripts/package-source.sh all
}

# The dynamic linker finds the libraries of its own directories through a cache.
is_system_libdir() {
  sh c/linker-searches.sh "$libdir"
}

# musl has no cache, and may have no ldconfig.
update_linker_cache() (
  PATH=$PATH:/sbin:/usr/sbin
  ! command -v ldconfig >/dev/null || ldconfig
)

# A host that has had corosync keeps the configuration it has, even if that is none. So does one with Proxmox VE.
is_new_host() {
  local path
  for path in "$programdir" "$sysconfdir"/{corosync/corosync.conf,ais,pve}; do
    [ ! -e "$destdir$path" ] && [ ! -L "$destdir$path" ] || return 1
  done
}

install_files() {
  local configuration=$sysconfdir/corosync/corosync.conf is_new=false has_old_defaults=false library optional=()
  local settings=("$sysconfdir/logrotate.d/corosync" "$initconfigdir"/corosync{,-notifyd})
  [ -z "$initddir" ] || settings+=("$initddir"/corosync{,-notifyd})
  for library in "${STANDARD_LIBRARIES[@]}"; do optional+=("--if-free=$(standard_paths "$library")"); done
  if is_new_host; then is_new=true; fi
  # The releases that encrypt by default have this file.
  $is_new || [ -e "$programdir/may-restart" ] || has_old_defaults=true
  node scripts/package-install.mjs install "$destdir" "$programdir" build/root "${optional[@]}" "${settings[@]}"
  if $is_new; then
    install -m 644 "build/root$programdir/conf/corosync.conf.example.one-node" "$destdir$configuration"
    echo "$name: created $destdir$configuration, for a cluster of one node"
  fi
  [ -z "$destdir" ] || return 0
  node "$programdir/bin/compile.cjs"
  if ! is_system_libdir; then
    [ -z "$CC" ] || echo "$name: link C programs with the flags of PKG_CONFIG_PATH=$libdir/pkgconfig pkg-config"
  elif [ "$EUID" -eq 0 ]; then
    update_linker_cache
  elif [ -n "$CC" ]; then
    echo "$name: run ldconfig as root, so that programs find the libraries in $libdir"
  fi
  ! $has_old_defaults || node "$programdir/bin/upgrade-check.cjs" || true
  echo "$name: no service was started or restarted; see $docdir/how-to/install.md"
}

uninstall_files() {
  node scripts/package-install.mjs uninstall "$destdir" "$programdir"
  if [ -z "$destdir" ] && [ "$EUID" -eq 0 ] && is_system_libdir; then update_linker_cache; fi
}

destdir=${DESTDIR:-}
# sh does not expand the tilde in `make install DESTDIR=~/stage`.
[[ $destdir != '~'* ]] || fail "DESTDIR=$destdir: write \$HOME instead of the tilde" 2
case ${1:-} in
  all)
    build_if_needed
    echo "$name: built; now run make install"
    ;;
  install)
    build_if_needed
    install_files
    ;;
  uninstall) uninstall_files ;;
  *) fail "usage: $0 all|install|uninstall" 2 ;;
esac
