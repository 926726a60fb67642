#!/usr/bin/env bash
# Runs the README's `npm start` and `npm test` as a new user would: without root, on a clean copy of the last commit, in
# a minimal Debian or Ubuntu system that has only the oldest supported Node.js and npm added. With --all,
# `npm run test:all` takes the place of `npm test`, which it includes.
#
# It needs root and debootstrap. The system has no network: downloads happen first, with the host's configuration of apt
# and npm, and are kept in /var/cache/corosync-ts. The tests run in a copy, so they cannot change that cache.
set -euo pipefail

# The release of npm that comes with Node.js 20.19.
npm_version=10.8.2
cache=/var/cache/corosync-ts/minimal-system
user=tester
home=/home/$user

fail() {
  echo "$(basename "$0"): $1" >&2
  exit 2
}

case "$*" in
  '') tests='npm test' ;;
  --all) tests='npm run test:all' ;;
  *) fail 'the only option is --all' ;;
esac
[ "$(id -u)" -eq 0 ] || fail 'needs root'
command -v debootstrap >/dev/null || fail 'needs debootstrap: apt install debootstrap'
cd "$(dirname "$0")/.."
umask 022

mkdir -p "$cache"
work=$(mktemp -d "$cache/run.XXXXXX")
# All mounts are in other namespaces, so this removes only our own files.
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root

# Runs a command whose mounts and processes end with it.
contained() {
  setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child "$@"
}

# cached NAME FUNCTION: FUNCTION fills the folder that it is given, unless the cache has NAME already.
cached() {
  [ ! -d "$cache/$1" ] || return 0
  echo "minimal system: fetching $1"
  mkdir "$work/$1"
  "$2" "$work/$1"
  # Another run may have finished first.
  mv --no-target-directory "$work/$1" "$cache/$1" || [ -d "$cache/$1" ]
}

# The address from which the host gets the packages of its own release.
mirror() {
  # shellcheck disable=SC2016 # apt expands this format.
  apt-get indextargets --format '$(ORIGIN) $(REPO_URI)' "Codename: $suite" 'Component: main' |
    awk '!found && $1 ~ /^(Debian|Ubuntu)$/ { print $2; found = 1 }'
}

fetch_system() {
  local address
  [ -n "$(mirror)" ] || apt-get update -qq
  address=$(mirror)
  [ -n "$address" ] || fail "apt has no source for $suite"
  [[ $address != mirror+file:* ]] || address=$(awk '/^[a-z]/ { print $1; exit }' "${address#mirror+file:}")
  contained --mount-proc debootstrap --variant=minbase "$suite" "$1" "$address" >"$work/log" 2>&1 ||
    fail "debootstrap failed: $(tail "$work/log")"
  rm -f "$1"/var/cache/apt/archives/*.deb "$1"/var/lib/apt/lists/*_*
}

fetch_node() {
  npm install --loglevel=error --no-audit --no-fund --prefix "$work/node" "node@$node_version" "npm@$npm_version"
  mkdir -p "$1/bin" "$1/lib/node_modules"
  cp "$work/node/node_modules/node/bin/node" "$1/bin/"
  cp -R "$work/node/node_modules/npm" "$1/lib/node_modules/"
  ln -s ../lib/node_modules/npm/bin/npm-cli.js "$1/bin/npm"
  ln -s ../lib/node_modules/npm/bin/npx-cli.js "$1/bin/npx"
}

# Fills a cache of npm with the packages of the lock file.
fetch_packages() {
  mkdir "$work/project"
  git archive HEAD package.json package-lock.json | tar -x -C "$work/project"
  (cd "$work/project" && PATH=$cache/$runtime/bin:$PATH npm ci --loglevel=error --no-audit --no-fund --include=dev \
    --ignore-scripts --registry "$registry" --cache "$1")
}

# shellcheck source=/dev/null
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
node_version=$(node -p "require('./package.json').engines.node.match(/[0-9.]+/)[0]").0
runtime=node-$node_version-npm-$npm_version
registry=$(npm config get registry)
packages=packages-$({ echo "$registry" && git show HEAD:package-lock.json; } | sha256sum | cut -c1-12)
cached "$suite" fetch_system
cached "$runtime" fetch_node
cached "$packages" fetch_packages

cp -a "$cache/$suite" "$root"
cp -a "$cache/$runtime/." "$root/usr/local/"
printf '127.0.0.1 localhost minimal\n::1 localhost\n' >"$root/etc/hosts"
chroot "$root" useradd --create-home "$user"
cp -R "$cache/$packages" "$root$home/.npm"
printf 'offline=true\nupdate-notifier=false\nregistry=%s\n' "$registry" >"$root$home/.npmrc"
git archive --prefix=corosync-ts/ HEAD | tar -x -C "$root$home"
chroot "$root" chown -R "$user:" "$home"

# This is process 1 of the minimal system. The shell stays, to collect orphans.
run_inside() {
  local root=$1 user=$2 home=$3 command
  shift 3
  mount --bind "$root" "$root"
  mount -t proc proc "$root/proc"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t devpts -o ptmxmode=666 devpts "$root/dev/pts"
  mount -t tmpfs shm "$root/dev/shm"
  hostname minimal
  ip link set lo up
  for command in "$@"; do
    echo "minimal system: $command"
    chroot "$root" setpriv --reuid "$user" --regid "$user" --init-groups \
      env --ignore-environment --chdir "$home/corosync-ts" HOME="$home" USER="$user" PATH=/usr/local/bin:/usr/bin:/bin \
      sh -c "$command" </dev/null
  done
  echo 'minimal system: passed'
}

contained --net --ipc --uts bash -euc "$(declare -f run_inside); run_inside \"\$@\"" init \
  "$root" "$user" "$home" 'npm start' "$tests"
