# shellcheck shell=bash
# Sourced by package-deb.sh and package-rpm.sh. Reads their arguments, and stages the files that both packages have in
# the temporary folder $root. Sets name, version, corosync, cpu (x64 or arm64), folder (for the result), work,
# has_libraries, interpreter (the installed path of Node.js) and node_version (empty without --node).
set -euo pipefail

fail() {
  echo "$(basename "$0"): $1" >&2
  exit "${2:-1}"
}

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
[ -e dist/.built ] || fail "not built yet: run 'npm run build' first"

if $has_libraries; then
  case $cpu in x64) triplet=x86_64-linux-gnu ;; arm64) triplet=aarch64-linux-gnu ;; esac
  if [ "$cpu" = "$host_cpu" ]; then compiler=${CC:-cc}; else compiler=${CC:-$triplet-gcc}; fi
  for tool in make readelf "${compiler%% *}"; do command -v "$tool" >/dev/null || fail "--libraries needs $tool"; done
  target=$($compiler -dumpmachine)
  [ "${target%%-*}" = "${triplet%%-*}" ] || fail "$compiler compiles for $target, not for $triplet; set CC"
fi

name=corosync-ts
interpreter=/usr/bin/node
node_version=
if [ -n "$node_release" ]; then
  # shellcheck source=scripts/package-node.sh
  . scripts/package-node.sh
  check_node
  interpreter=/usr/lib/$name/node/bin/node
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
program=$root/usr/lib/$name
documents=$root/usr/share/doc/$name

# The commands, and every entry point that package.json exports.
stage_program() {
  mkdir -p "$program"/{conf,dist/programs}
  cp -r bin package.json "$program/"
  install -m 755 packaging/kill-leftovers "$program/"
  cp conf/*.html conf/corosync.conf.example.one-node "$program/conf/"
  cp -r --parents dist/{exports,types,src/sim/timeline/page} "$program/"
  # A daemon that runs as root must not take the first Node.js on the caller's PATH.
  sed -i "1s|^#!.*|#!$interpreter|" "$program"/bin/*
}

# What Node.js loads of the run-time dependencies, with the binding for this architecture and glibc alone.
stage_dependencies() (
  if [ "$cpu" != "$host_cpu" ]; then
    mkdir "$work/foreign"
    cp package.json package-lock.json "$work/foreign/"
    cd "$work/foreign"
    npm ci --omit=dev --os=linux --cpu="$cpu" --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null
  fi
  mapfile -t modules < <(node -e '
    for (const [path, { dev, os, cpu }] of Object.entries(require("./package-lock.json").packages)) {
      const isForTarget = (os?.includes("linux") ?? true) && (cpu?.includes(process.argv[1]) ?? true)
      if (path !== "" && !dev && isForTarget && !/@types\/|undici-types/.test(path)) console.log(path)
    }' "$cpu")
  # npm does not fail when it cannot fetch an optional package, such as the binding.
  for module in "${modules[@]}"; do [ -d "$module" ] || fail "npm has not installed $module"; done
  find "${modules[@]}" -mindepth 1 \( -name node_modules -o -name vendor -o -name test -o -name example -o -name 'musl_*' \
    -o -name cnoke.cjs -o -name trampolines.cjs \) -prune \
    -o \( -name '*.js' -o -name '*.cjs' -o -name '*.mjs' -o -name package.json -o -name '*.node' \) -print0 \
    | xargs -0 cp --parents -t "$program"
  find "$program/node_modules" -type f -exec chmod 644 {} +
  for module in "${modules[@]}"; do
    printf '\n\n%s: %s\n\n' "/usr/lib/$name/$module" "$(node -p 'require(process.argv[1]).license' "./$module/package.json")"
    find "$module" -maxdepth 1 -iname 'LICENSE*' -exec cat {} +
  done >>"$documents/copyright"
)

stage_commands() {
  local path command page to
  mkdir -p "$root"/usr/{bin,sbin} "$root"/usr/share/man/man{1,5,7,8}
  for path in bin/*; do
    command=$(basename "$path")
    # What the programs share.
    case $command in *.*) continue ;; esac
    page=$(echo man/"$command".[18])
    cp "$page" "$root/usr/share/man/man${page##*.}/"
    # The same paths as in the distributions' packages, because scripts call tools by their paths.
    case $page in */corosync-blackbox.8 | */corosync-node.8) to='bin' ;; *.8) to='sbin' ;; *) to='bin' ;; esac
    ln -s "../lib/$name/bin/$command" "$root/usr/$to/$command"
  done
  cp man/*.5 "$root/usr/share/man/man5/"
  # Section 7, because the -dev packages of the C libraries have pages with some of these names in section 3.
  cp man/*.7 "$root/usr/share/man/man7/"
  cp man/*_overview.8 "$root/usr/share/man/man8/"
  gzip -9n "$root"/usr/share/man/man*/*
}

# corosync.conf is in neither package: see packaging/deb/common.sh.
stage_system_files() {
  mkdir -p "$root"/etc/corosync/uidgid.d "$root"/var/{lib,log}/corosync
  install -D -m 644 packaging/corosync.logrotate "$root/etc/logrotate.d/corosync"
  install -D -m 644 -t "$root/usr/share/snmp/mibs" conf/COROSYNC-MIB.txt
  install -D -m 644 -t "$root/usr/share/dbus-1/system.d" conf/org.corosync.conf
  install -D -m 644 -t "$root/usr/share/augeas/lenses" packaging/augeas/corosync.aug
  install -D -m 644 -t "$root/usr/share/augeas/lenses/tests" packaging/augeas/test_corosync.aug
}

stage_documents() {
  mkdir -p "$documents/examples"
  cp -r conf/corosync.conf.example.* examples/* "$documents/examples/"
  rm -rf "$documents/examples/languages/__pycache__"
  cp -r docs/* "$documents/"
  mv "$documents/README.md" "$documents/index.md"
  cp README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE NOTICE "$documents/"
  # The package has the contents of docs/ beside the top-level pages, and conf/ merged into examples/.
  sed -i 's#](docs/README\.md#](index.md#g' "$documents"/*.md
  sed -Ei 's#\]\(docs/#](#g; s#\]\((\.\./)?(conf|examples)/#](examples/#g; s#\]\(\.\./([A-Z]+\.md)#](\1#g' "$documents"/*.md
  sed -Ei 's#\]\(\.\./\.\./conf/(COROSYNC-MIB)#](../../../snmp/mibs/\1#g; s#\]\(\.\./\.\./(conf|examples)/#](../examples/#g
    s#\]\(\.\./\.\./([A-Z]+\.md)#](../\1#g' "$documents"/{how-to,reference,internals,spec}/*.md
  { cat LICENSE && printf '\n\n' && cat NOTICE; } >"$documents/copyright"
}

# stage_units UNITS DEFAULTS: the folders of the systemd units, and of the files with their options.
stage_units() {
  local path
  install -D -m 644 -t "$root$1" packaging/*.service
  for path in packaging/*.default; do install -D -m 644 "$path" "$root$2/$(basename "$path" .default)"; done
  sed -i "s|/etc/default/|$2/|g; s|/usr/bin/node|$interpreter|g" "$root$1"/*.service
}

# stage_libraries LIBDIR UNITS: compiles the C libraries, and stages their two packages in $work/libs and $work/dev.
stage_libraries() {
  LDFLAGS="-s -Wl,-z,relro,-z,now,--hash-style=both ${LDFLAGS:-}" make -s -j"$(nproc)" -C c BUILD="$work/c" CC="$compiler" \
    install DESTDIR="$work/dev" PREFIX=/usr LIBDIR="$1" >&2
  mkdir -p "$work/libs$1/$name" "$work/libs$2/corosync.service.wants"
  mv "$work/dev$1"/*.so.* "$work/libs$1/"
  mv "$work/dev$1/$name"/*.so.* "$work/libs$1/$name/"
  gzip -9n "$work"/dev/usr/share/man/man3/*
  # This link enables the coordination server, for systemd and for the init script.
  ln -s ../corosync-services.service "$work/libs$2/corosync.service.wants/"
}

stage_program
stage_commands
stage_system_files
stage_documents
stage_dependencies
[ -z "$node_version" ] || stage_node
mkdir -p "$folder"
