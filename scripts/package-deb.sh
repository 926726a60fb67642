#!/usr/bin/env bash
# Makes a Debian package of the built project, for the architecture of this machine, and prints its path.
# usage: scripts/package-deb.sh [FOLDER]     where to put it; dist/ unless told
# DEBFULLNAME and DEBEMAIL name the maintainer, who otherwise is who builds it.
set -euo pipefail

cd "$(dirname "$0")/.."
folder=$(realpath -m "${1:-dist}")
[ -e dist/.built ] || { echo "not built yet: run 'npm run build' first" >&2; exit 1; }

name=corosync-ts
version=$(node -p 'require("./package.json").version')
# The release of corosync whose behaviour it has, for packages that depend on one.
corosync=$(node --input-type=module -e 'import { COROSYNC_VERSION } from "./dist/src/daemon/version.js"; console.log(COROSYNC_VERSION)')
architecture=$(dpkg --print-architecture)
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(date +%s)}
export SOURCE_DATE_EPOCH

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
umask 022

# The program: what npm would install, without what only compilers read.
program=$root/usr/lib/$name
mkdir -p "$program"/{conf,dist}
cp -r bin package.json "$program/"
install -m 755 packaging/kill-leftovers "$program/"
cp conf/*.html conf/corosync.conf.example.one-node "$program/conf/"
cp -r dist/src "$program/dist/"
mkdir "$program/dist/programs"
cp dist/programs/*.{js,json,map} "$program/dist/programs/"
find "$program/dist/src" \( -name '*.map' -o -name '*.d.ts' \) -delete
find "$program/dist/src" -name '*.js' -exec sed -i '/^\/\/# sourceMappingURL=/d' {} +
# A daemon that runs as root takes the system's Node.js, not the first one in somebody's path.
sed -i '1s|^#!.*|#!/usr/bin/node|' "$program"/bin/*

# Dependencies at run time: what Node.js loads of them, with bindings for this architecture and C library alone.
mapfile -t modules < <(npm ls --omit=dev --all --parseable | sed "1d; s|^$PWD/||; /@types\/\|undici-types/d")
find "${modules[@]}" -mindepth 1 \( -name node_modules -o -name vendor -o -name test -o -name example -o -name 'musl_*' \) -prune \
  -o \( -name '*.js' -o -name '*.cjs' -o -name '*.mjs' -o -name package.json -o -name '*.node' \) -print0 \
  | xargs -0 cp --parents -t "$program"
find "$program/node_modules" -type f -exec chmod 644 {} +

# dpkg knows files by name: a unit has to lie where the corosync of this release has its own, since Debian 13 below
# /usr.
units=/lib/systemd/system
if dpkg --compare-versions "$(dpkg-query -W -f '${Version}' base-files)" ge 13; then units=/usr$units; fi

# Programs and what belongs to each: manual page, unit, defaults, init script, rotation of logs.
mkdir -p "$root"/usr/{bin,sbin} "$root"/usr/share/man/man{1,5,8} "$root$units" "$root"/etc/{default,init.d,logrotate.d}
replaces=()
for path in bin/*; do
  each=$(basename "$path")
  # What the programs share.
  case $each in *.*) continue ;; esac
  page=$(echo man/"$each".[18])
  cp "$page" "$root/usr/share/man/man${page##*.}/"
  # As Debian has it: scripts call tools by their paths.
  case $page in */corosync-blackbox.8) to=bin ;; *.8) to=sbin ;; *) to=bin ;; esac
  ln -s "../lib/$name/bin/$each" "$root/usr/$to/$each"
  [ ! -e "packaging/$each.service" ] || cp "packaging/$each.service" "$root$units/"
  [ ! -e "packaging/$each.default" ] || cp "packaging/$each.default" "$root/etc/default/$each"
  [ ! -e "packaging/$each.logrotate" ] || cp "packaging/$each.logrotate" "$root/etc/logrotate.d/$each"
  [ ! -e "packaging/$each.init" ] || install -m 755 "packaging/$each.init" "$root/etc/init.d/$each"
  # Debian has packages of these names.
  case $each in corosync | corosync-notifyd) replaces+=("$each") ;; esac
done
cp man/*.5 "$root/usr/share/man/man5/"
if [ -e bin/corosync-notifyd ]; then
  install -D -m 644 -t "$root/usr/share/snmp/mibs" conf/COROSYNC-MIB.txt
  install -D -m 644 -t "$root/usr/share/dbus-1/system.d" conf/org.corosync.conf
fi

# Directories for configuration, state and log; documents. corosync.conf is not in the package: see packaging/deb/common.sh.
mkdir -p "$root"/etc/corosync/uidgid.d "$root"/var/{lib,log}/corosync "$root/usr/share/doc/$name/examples"
cp -r conf/corosync.conf.example.* examples/* "$root/usr/share/doc/$name/examples/"
cp -r docs/* README.md CONTRIBUTING.md SECURITY.md LICENSE NOTICE "$root/usr/share/doc/$name/"
# The package has the contents of docs/ beside the top-level pages, and conf/ merged into examples/.
sed -Ei 's#\]\(docs/#](#g; s#\]\((\.\./)?(conf|examples)/#](examples/#g; s#\]\(\.\./([A-Z]+\.md)#](\1#g' \
  "$root/usr/share/doc/$name/"*.md
sed -Ei 's#\]\(\.\./\.\./conf/(COROSYNC-MIB)#](../../../snmp/mibs/\1#g; s#\]\(\.\./\.\./(conf|examples)/#](../examples/#g
  s#\]\(\.\./\.\./([A-Z]+\.md|test/)#](../\1#g' "$root/usr/share/doc/$name/"{how-to,reference,internals,spec}/*.md
# Test data that the specification links to.
cp -r --parents test/data/{captures/README.md,config,flight-data,services,tools} "$root/usr/share/doc/$name/"
find "$root/usr/share/doc/$name/test" -name '*.md' -exec sed -i 's#](../../../docs/#](../../../#g' {} +
{
  cat LICENSE
  printf '\n\n'
  cat NOTICE
  for module in "${modules[@]}"; do
    printf '\n\n%s: %s\n\n' "/usr/lib/$name/$module" "$(node -p 'require(process.argv[1]).license' "./$module/package.json")"
    find "$module" -maxdepth 1 -iname 'LICENSE*' -exec cat {} +
  done
} >"$root/usr/share/doc/$name/copyright"
maintainer="${DEBFULLNAME:-corosync-ts} <${DEBEMAIL:-$(id -un)@$(hostname -f 2>/dev/null || hostname)}>"
printf '%s (%s) unstable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' \
  "$name" "$version" "$version" "$maintainer" "$(date -uRd "@$SOURCE_DATE_EPOCH")" >"$root/usr/share/doc/$name/changelog"
gzip -9n "$root"/usr/share/man/man*/* "$root/usr/share/doc/$name/changelog"

mkdir "$root/DEBIAN"
list() { local IFS=,; echo "$*" | sed 's/,/, /g'; }
sed -e "s|@VERSION@|$version|; s|@ARCHITECTURE@|$architecture|; s|@MAINTAINER@|$maintainer|" \
  -e "s|@SIZE@|$(du -sk --exclude=DEBIAN "$root" | cut -f1)|" \
  -e "s|@PROVIDES@|$(list "${replaces[@]/%/ (= $corosync)}")|; s|@REPLACES@|$(list "${replaces[@]}")|" \
  packaging/deb/control >"$root/DEBIAN/control"
example_sum=$(grep -v '^#' conf/corosync.conf.example.one-node | md5sum)
for script in preinst postinst prerm postrm; do
  sed -e '/^#COMMON#$/{r packaging/deb/common.sh' -e 'd}' "packaging/deb/$script" | sed "s|@EXAMPLE_SUM@|$example_sum|" >"$root/DEBIAN/$script"
  chmod 755 "$root/DEBIAN/$script"
done
(cd "$root" && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles)
(cd "$root" && find . \( -path ./DEBIAN -o -path ./etc \) -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum >DEBIAN/md5sums)

mkdir -p "$folder"
package=$folder/${name}_${version}_$architecture.deb
dpkg-deb --root-owner-group --build "$root" "$package" >/dev/null
echo "$package"
