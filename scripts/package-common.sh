# shellcheck shell=bash
# Sourced by package-deb.sh and package-rpm.sh. Reads their arguments, and defines how they stage package-files.sh in
# the temporary folder $root. Sets version, corosync, cpu (x64 or arm64), folder (for the result), work, has_libraries,
# interpreter (the installed path of Node.js) and node_version (empty without --node).
set -euo pipefail

# shellcheck source=scripts/package-files.sh
. "$(dirname "$0")/package-files.sh"

usage="usage: $0 [--arch amd64|arm64] [--libraries] [--node RELEASE] [FOLDER]"
host_cpu=$(node -p process.arch)
cpu=$host_cpu
folder=
has_libraries=false
node_release=
while [ $# -gt 0 ]; do
  case $1 in
    --arch)
      [ $# -gt 1 ] || fail "--arch needs a value; $usage" 2
      cpu=$2
      shift
      ;;
    --node)
      [[ ${2:--} != -* ]] || fail "--node needs the folder of a Node.js release; $usage" 2
      node_release=$(realpath -m "$2")
      shift
      ;;
    --libraries) has_libraries=true ;;
    -h | --help) echo "$usage" && exit ;;
    -*) fail "unknown option '$1'; $usage" 2 ;;
    *)
      [ -z "$folder" ] || fail "more than one folder; $usage" 2
      folder=$1
      ;;
  esac
  shift
done
case $cpu in
  amd64 | x86_64 | x64) cpu=x64 ;;
  arm64 | aarch64) cpu=arm64 ;;
  *) fail "the daemon runs on amd64 and arm64, not on '$cpu'" 2 ;;
esac

cd "$(dirname "$0")/.."
folder=$(realpath -m "${folder:-dist}")
[ -e dist/.shipped ] || fail "not built yet: run 'npm run build' first"

if $has_libraries; then
  case $cpu in x64) triplet=x86_64-linux-gnu ;; arm64) triplet=aarch64-linux-gnu ;; esac
  if [ "$cpu" = "$host_cpu" ]; then compiler=${CC:-cc}; else compiler=${CC:-$triplet-gcc}; fi
  for tool in make readelf "${compiler%% *}"; do command -v "$tool" >/dev/null || fail "--libraries needs $tool"; done
  target=$($compiler -dumpmachine)
  [ "${target%%-*}" = "${triplet%%-*}" ] || fail "$compiler compiles for $target, not for $triplet; set CC"
fi

node_version=
if [ -n "$node_release" ]; then
  # shellcheck source=scripts/package-node.sh
  . scripts/package-node.sh
  check_node
  interpreter=$programdir/node/bin/node
fi
version=$(node -p 'require("./package.json").version')
# The release of corosync whose behaviour it has, for packages that depend on one.
corosync=$(node --input-type=module -e 'import { COROSYNC_VERSION } from "./dist/src/daemon/version.js"; console.log(COROSYNC_VERSION)')
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(date +%s)}
export SOURCE_DATE_EPOCH

umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

stage_package() {
  local dependencies=.
  if [ "$cpu" != "$host_cpu" ]; then
    dependencies=$work/foreign
    mkdir "$dependencies"
    cp package.json package-lock.json "$dependencies/"
    (cd "$dependencies" && npm ci --omit=dev --os=linux --cpu="$cpu" --ignore-scripts --no-audit --no-fund \
      --loglevel=error >/dev/null)
  fi
  stage_files "$dependencies"
  finish_tree
  [ -z "$node_version" ] || stage_node
  mkdir -p "$folder"
}

# stage_library_packages LIBDIR: stages the two packages of the C libraries in $work/libs and $work/dev.
stage_library_packages() {
  local root=$work/dev libdir=$1
  LDFLAGS="-s -Wl,-z,relro,-z,now,--hash-style=both ${LDFLAGS:-}" \
    stage_libraries -j"$(nproc)" BUILD="$work/c" CC="$compiler" RUN_PATH=no >&2
  finish_tree
  mkdir -p "$work/libs$libdir/$name"
  mv "$root$libdir"/*.so.* "$work/libs$libdir/"
  # Bindings load the libraries with the standard names at run time, even by the names without a version.
  mv "$root$libdir/$name"/{*.so.*,standard} "$work/libs$libdir/$name/"
  root=$work/libs
  enable_coordination_server
}
