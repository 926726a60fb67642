# shellcheck shell=bash
# Sourced by package-common.sh, for --node: checks the release of Node.js in $node_release, and stages it as
# $interpreter. It is never run, because it may be for another architecture.

# needed_libraries FILE
needed_libraries() {
  LC_ALL=C readelf --dynamic "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'
}

# Sets node_version.
check_node() {
  local binary=$node_release/bin/node header=include/node/node_version.h file machine library
  local advice="unpack node-vVERSION-linux-$cpu.tar.xz from nodejs.org, and name that folder"
  command -v readelf >/dev/null || fail "--node needs readelf"
  for file in bin/node LICENSE $header; do
    [ -s "$node_release/$file" ] || fail "--node: $node_release has no $file; $advice"
  done
  node_version=$(sed -En 's/^#define NODE_(MAJOR|MINOR|PATCH)_VERSION ([0-9]+)$/\2/p' "$node_release/$header" | paste -sd.)
  case $node_version in
    20.19.* | 20.[2-9][0-9].* | 22.[3-9].* | 22.[1-9][0-9].* | 2[3-9].* | [3-9][0-9].*) ;;
    *) fail "--node: $node_release has Node.js '$node_version'; 20.19, or 22.3 or newer, is needed" ;;
  esac
  machine=$(LC_ALL=C readelf --file-header "$binary" 2>/dev/null | sed -n 's/^ *Machine: *//p') \
    || fail "--node: $binary is not a Linux executable; $advice"
  case $cpu:$machine in
    x64:*X86-64 | arm64:AArch64) ;;
    *) fail "--node: $binary is for $machine, but the package is for $cpu; $advice" ;;
  esac
  # The binding needs glibc, and a static executable cannot load it.
  [[ $(needed_libraries "$binary") = *libc.so.6* ]] || fail "--node: $binary is not linked dynamically with glibc; $advice"
  for library in $(needed_libraries "$binary"); do
    case ${library%%.so*} in
      ld-linux-* | libc | libdl | libm | libpthread | librt | libstdc++ | libgcc_s | libatomic) ;;
      *) fail "--node: $binary needs $library, which the package would lack; $advice" ;;
    esac
  done
}

stage_node() {
  install -D -m 755 "$node_release/bin/node" "$root$interpreter"
  printf '\n\n%s: Node.js %s\n\n' "$interpreter" "$node_version" |
    cat - "$node_release/LICENSE" >>"$root$docdir/copyright"
}
